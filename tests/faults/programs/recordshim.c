/* LD_PRELOAD shim: copies what a server receives and sends to a file in the directory $RECORD_DIR, for
 * tests/http/npm/recording.mjs. Each call adds a line "SOCKET DIRECTION LENGTH", followed by that many bytes. SOCKET is the inode,
 * and DIRECTION is < for received or > for sent. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define EXPORT __attribute__((visibility("default")))

static int file = -1;

__attribute__((constructor)) static void open_file(void) {
    const char *directory = getenv("RECORD_DIR");
    char path[PATH_MAX];

    if (!directory)
        return;
    snprintf(path, sizeof path, "%s/XXXXXX", directory);
    if ((file = mkostemp(path, O_APPEND | O_CLOEXEC)) < 0) {
        perror(path);
        exit(1);
    }
    unsetenv("RECORD_DIR"); /* not the tools that the server runs */
}

static void record(int fd, char direction, const void *bytes, ssize_t len) {
    int saved = errno;
    struct stat s;
    char line[64];

    if (file >= 0 && len > 0 && fstat(fd, &s) == 0) {
        int line_len = snprintf(line, sizeof line, "%llu %c %zd\n", (unsigned long long)s.st_ino, direction, len);
        struct iovec parts[] = {{line, (size_t)line_len}, {(void *)bytes, (size_t)len}};

        if (writev(file, parts, 2) != line_len + len)
            abort();
    }
    errno = saved;
}

EXPORT ssize_t recv(int fd, void *bytes, size_t room, int flags) {
    ssize_t len = syscall(SYS_recvfrom, fd, bytes, room, flags, NULL, NULL);

    if (!(flags & MSG_PEEK))
        record(fd, '<', bytes, len);
    return len;
}

EXPORT ssize_t send(int fd, const void *bytes, size_t len, int flags) {
    ssize_t sent = syscall(SYS_sendto, fd, bytes, len, flags, NULL, 0);

    record(fd, '>', bytes, sent);
    return sent;
}

EXPORT ssize_t sendmsg(int fd, const struct msghdr *message, int flags) {
    ssize_t sent = syscall(SYS_sendmsg, fd, message, flags), rest = sent;

    for (const struct iovec *part = message->msg_iov; rest > 0; part++) {
        ssize_t len = part->iov_len < (size_t)rest ? (ssize_t)part->iov_len : rest;

        record(fd, '>', part->iov_base, len);
        rest -= len;
    }
    return sent;
}

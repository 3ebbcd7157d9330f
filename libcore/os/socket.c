/* Local sockets of calls.h. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"

int es_connect_local(int dir, const char *name) {
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    /* by way of the directory: its own path may be longer than an address can be */
    int n = snprintf(a.sun_path, sizeof a.sun_path, "/proc/self/fd/%d/%s", dir, name);
    if (n < 0 || (size_t)n >= sizeof a.sun_path)
        return -ENAMETOOLONG;
    int fd = es_above_stdio(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd < 0)
        return -errno;
    if (connect(fd, (struct sockaddr *)&a, sizeof a) < 0) {
        int rc = -errno;
        close(fd);
        return rc;
    }
    return fd;
}

/* Waits until fd is ready for `events`. */
static int await(int fd, short events, uint64_t deadline) {
    for (;;) {
        uint64_t now = es_monotonic_ms();
        struct pollfd p = {fd, events, 0};
        if (now >= deadline)
            return -ETIMEDOUT;
        int n = poll(&p, 1, deadline - now > 60000 ? 60000 : (int)(deadline - now));
        if (n > 0)
            return 0;
        if (n < 0 && errno != EINTR)
            return -errno;
    }
}

/* After a call has failed: 0 if it is to be repeated, which this waits for, else -errno. */
static int await_again(int fd, short events, uint64_t deadline) {
    if (errno == EAGAIN)
        return await(fd, events, deadline);
    return errno == EINTR ? 0 : -errno;
}

int es_send_all(int fd, const void *at, size_t len, uint64_t deadline) {
    for (size_t done = 0; done < len;) {
        ssize_t n = send(fd, (const char *)at + done, len - done, MSG_NOSIGNAL);
        int rc = n < 0 ? await_again(fd, POLLOUT, deadline) : 0;
        if (rc < 0)
            return rc;
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

ssize_t es_receive_some(int fd, void *at, size_t room, uint64_t deadline) {
    for (;;) {
        int rc = await(fd, POLLIN, deadline);
        if (rc < 0)
            return rc;
        ssize_t n = recv(fd, at, room, 0);
        if (n > 0)
            return n;
        if (n == 0)
            return -EPIPE;
        if (errno != EAGAIN && errno != EINTR)
            return -errno;
    }
}

int es_receive_all(int fd, void *at, size_t len, uint64_t deadline) {
    for (size_t done = 0; done < len;) {
        ssize_t n = recv(fd, (char *)at + done, len - done, 0);
        if (n == 0)
            return -EPIPE;
        int rc = n < 0 ? await_again(fd, POLLIN, deadline) : 0;
        if (rc < 0)
            return rc;
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

#include "libcore/os/name_by_name.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int fail(int code) {
    errno = code;
    return -1;
}

static int open_name(int dir, const char *name, int flags, mode_t mode) {
    struct stat st;
    if (strcmp(name, "..") == 0)
        return fail(EXDEV);
    const int fd = openat(dir, name, flags | O_NOFOLLOW, mode);
    if (fd >= 0 || errno != ENOTDIR)
        return fd;
    /* With O_DIRECTORY, the kernel does not tell a link from a file. */
    return fail(fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(st.st_mode) ? ELOOP : ENOTDIR);
}

static void close_keeping_errno(int fd) {
    const int code = errno;
    close(fd);
    errno = code;
}

/* Each directory is held open while the next name is looked up in it, so a link that is put in its place comes too late. */
int es_open_name_by_name(int dir, const char *path, int flags, mode_t mode) {
    char name[NAME_MAX + 1];
    if (path[0] == '/')
        return fail(EXDEV);
    for (int parent = dir;;) {
        const size_t len = strcspn(path, "/");
        const bool is_last = path[len] == '\0';
        int fd = fail(ENAMETOOLONG);
        if (len < sizeof name) {
            memcpy(name, path, len);
            name[len] = '\0';
            fd = open_name(parent, name, is_last ? flags : O_PATH | O_DIRECTORY | O_CLOEXEC, mode);
        }
        if (parent != dir)
            close_keeping_errno(parent);
        if (fd < 0 || is_last)
            return fd;
        parent = fd;
        path += len + strspn(path + len, "/");
        if (path[0] == '\0') /* it ends with a slash */
            path = ".";
    }
}

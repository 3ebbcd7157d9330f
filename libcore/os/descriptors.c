#include "libcore/os/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <unistd.h>

int es_above_stdio(int fd) {
    if (fd < 0 || fd >= ES_STDIO_COUNT)
        return fd;
    int moved = fcntl(fd, F_DUPFD_CLOEXEC, ES_STDIO_COUNT);
    int error = errno;
    close(fd);
    errno = error;
    return moved;
}

int es_pair_above_stdio(int fds[2]) {
    for (int i = 0; i < 2; i++) {
        fds[i] = es_above_stdio(fds[i]);
        if (fds[i] < 0) {
            int rc = -errno;
            close(fds[1 - i]);
            fds[1 - i] = -1;
            return rc;
        }
    }
    return 0;
}

static bool is_stdio_open(void) {
    struct pollfd p[ES_STDIO_COUNT] = {{.fd = STDIN_FILENO}, {.fd = STDOUT_FILENO}, {.fd = STDERR_FILENO}};
    return poll(p, ES_STDIO_COUNT, 0) >= 0 && !((p[0].revents | p[1].revents | p[2].revents) & POLLNVAL);
}

void es_stdio_guard_init(struct es_stdio_guard *g) {
    g->count = 0;
    if (is_stdio_open())
        return;
    while (g->count < ES_STDIO_COUNT) {
        int fd = open("/", O_PATH | O_CLOEXEC);
        if (fd < 0)
            return;
        if (fd >= ES_STDIO_COUNT) {
            close(fd);
            return;
        }
        g->fds[g->count++] = fd;
    }
}

void es_stdio_guard_release(struct es_stdio_guard *g) {
    while (g->count > 0)
        close(g->fds[--g->count]);
}

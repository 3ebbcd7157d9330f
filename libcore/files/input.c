#include "libcore/files/input.h"

#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/child.h"

int es_read_all(int fd, size_t max, struct es_buffer *out) {
    while (out->len <= max) {
        if (es_buffer_reserve(out, 512) < 0)
            return -ENOMEM;
        const ssize_t len = es_pipe_read(fd, out->at + out->len, out->room - out->len);
        if (len > 0)
            out->len += (size_t)len;
        else if (len == -EAGAIN)
            (void)es_poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, -1);
        else if (len != -EINTR)
            return (int)len;
    }
    return -EFBIG;
}

int es_read_input(const char *path, size_t max, struct es_buffer *out) {
    int fd = strcmp(path, "-") == 0 ? es_dup(STDIN_FILENO) : es_open_input(path);
    const int rc = fd < 0 ? fd : es_read_all(fd, max, out);
    es_close(&fd);
    return rc;
}

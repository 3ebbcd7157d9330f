#include "libcore/base/buffer.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/memory_budget.h"
#include "libcore/os/tiny_sizes.h"

/* Many buffers never hold more, and a server has several for each idle follower. */
#define FIRST_ROOM ES_SIZE(120u, ES_TINY_BUFFERS, 1u)
/* From here on, unused room costs more than growing often. */
#define LARGE ES_SIZE(4u << 20, ES_TINY_BUFFERS, 4u)

static int fail(struct es_buffer *b) {
    b->failed = true;
    return -ENOMEM;
}

int es_buffer_grow(struct es_buffer *b, size_t more) {
    size_t room = b->room ? b->room : FIRST_ROOM;
    while (room - b->len < more) {
        if (room > SIZE_MAX / 2)
            return fail(b);
        room += room < LARGE ? room : room / 4;
    }
    unsigned char *at = es_realloc(b->at, room);
    if (!at)
        return fail(b);
    b->at = at;
    b->room = room;
    return 0;
}

int es_buffer_add_string(struct es_buffer *b, const char *string) {
    return es_buffer_add(b, string, strlen(string));
}

int es_buffer_vprintf(struct es_buffer *b, const char *format, va_list args) {
    for (size_t wanted = 1; es_buffer_reserve(b, wanted) == 0;) {
        va_list copy;
        va_copy(copy, args);
        int n = vsnprintf(b->chars + b->len, b->room - b->len, format, copy);
        va_end(copy);
        if (n < 0)
            break;
        wanted = (size_t)n + 1;
        if (wanted <= b->room - b->len) {
            b->len += (size_t)n;
            return 0;
        }
    }
    return fail(b);
}

int es_buffer_printf(struct es_buffer *b, const char *format, ...) {
    va_list args;
    va_start(args, format);
    int rc = es_buffer_vprintf(b, format, args);
    va_end(args);
    return rc;
}

char *es_buffer_take(struct es_buffer *b) {
    char *string = NULL;
    es_buffer_add(b, "", 1);
    if (!b->failed) {
        string = b->chars;
        b->chars = NULL;
    }
    es_buffer_release(b);
    return string;
}

void es_buffer_release(struct es_buffer *b) {
    free(b->at);
    *b = (struct es_buffer){0};
}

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

/* decompress.c: see decompress.h. */
#include "cmd/append/decompress.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"

#define INPUT_SIZE (128u << 10)

bool cmd_input_ready(const struct cmd_input *in) {
    return in->d && (in->rest.len > 0 || sv_is_output_pending(in->d));
}

static ssize_t fail(struct cmd_input *in, int code, const char *what) {
    snprintf(in->wrong, sizeof in->wrong, "%s", what);
    errno = code;
    return -1;
}

static ssize_t read_some(struct cmd_input *in, void *at, size_t room) {
    uint64_t left = in->end > in->read ? in->end - in->read : 0;
    ssize_t n =
        in->end > 0 ? pread(in->fd, at, left < room ? (size_t)left : room, (off_t)in->read) : read(in->fd, at, room);

    if (n < 0 && errno != EINTR)
        snprintf(in->wrong, sizeof in->wrong, "%s", strerror(errno));
    in->read += n > 0 ? (size_t)n : 0;
    return n;
}

static ssize_t decompress(struct cmd_input *in, char *at, size_t room) {
    const char *wrong;
    size_t made;

    if (!cmd_input_ready(in)) {
        ssize_t n = read_some(in, in->compressed, INPUT_SIZE);

        if (n == 0 && (wrong = sv_check_truncation(in->d)) != NULL)
            return fail(in, EBADMSG, wrong);
        if (n <= 0)
            return n;
        in->rest = (struct esdb_text){in->compressed, (size_t)n};
    }
    if ((wrong = sv_decompress(in->d, &in->rest, at, room, &made)) != NULL)
        return fail(in, EBADMSG, wrong);
    if (made == 0)
        errno = EINTR;
    return made == 0 ? -1 : (ssize_t)made;
}

/* Starts decompression. The first `len` bytes of the input are at `at`. */
static ssize_t begin(struct cmd_input *in, enum sv_compression kind, const char *at, size_t len) {
    if (sv_unsupported_compression(kind))
        return fail(in, EBADMSG, sv_unsupported_compression(kind));
    if (!(in->d = sv_open_decompressor(kind)))
        return fail(in, ENOMEM, strerror(ENOMEM));
    in->compressed = memcpy(cmd_alloc(INPUT_SIZE), at, len);
    in->rest = (struct esdb_text){in->compressed, len};
    errno = EINTR;
    return -1;
}

ssize_t cmd_input_read(struct cmd_input *in, char *at, size_t room) {
    size_t len = 0, most = room < INPUT_SIZE ? room : INPUT_SIZE;
    enum sv_compression kind = SV_UNDECIDED;

    if (in->d)
        return decompress(in, at, room);
    if (in->plain || in->read > 0)
        return read_some(in, at, room);
    while (kind == SV_UNDECIDED) {
        ssize_t n = read_some(in, at + len, most - len);

        if (n < 0 && errno == EINTR && len > 0 && !cmd_stopped)
            continue;
        if (n <= 0)
            return len > 0 ? (ssize_t)len : n;
        len += (size_t)n;
        kind = sv_detect_compression((struct esdb_text){at, len});
    }
    return kind == SV_PLAIN ? (ssize_t)len : begin(in, kind, at, len);
}

void cmd_input_release(struct cmd_input *in) {
    sv_close_decompressor(in->d);
    free(in->compressed);
    in->d = NULL;
    in->compressed = NULL;
}

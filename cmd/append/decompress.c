/* decompress.c: see decompress.h. Concatenated members or frames are one text, as for gzip and zstd. */
#include "cmd/append/decompress.h"

#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>

#include "cmd/common/cmd.h"

#define MAGIC_MAX 4u
#define INPUT_SIZE (128u << 10)

struct cmd_decompressor {
    bool is_gzip;
    bool has_ended;  /* the last member is complete */
    bool is_pending; /* the last call filled its buffer: there may be more output without further input */
    z_stream gzip;
    ZSTD_DStream *zstd;
    size_t at, len; /* of input */
    unsigned char input[INPUT_SIZE];
};

static const unsigned char gzip_magic[] = {0x1f, 0x8b}, zstd_magic[] = {0x28, 0xb5, 0x2f, 0xfd};

static bool begins(const char *at, size_t len, const unsigned char *magic, size_t magic_len) {
    return memcmp(at, magic, len < magic_len ? len : magic_len) == 0;
}

/* zstd data may begin with a skippable frame (RFC 8878, 3.1.2), as that of pzstd does. */
static bool may_be_compressed(const char *at, size_t len) {
    return begins(at, len, gzip_magic, sizeof gzip_magic) || begins(at, len, zstd_magic, sizeof zstd_magic) ||
           ((*at & 0xf0) == 0x50 && begins(at + 1, len - 1, (const unsigned char *)"\x2a\x4d\x18", 3));
}

/* Returns why input that begins like this is refused, or NULL. */
static const char *unsupported(const char *at, size_t len) {
    if (len >= 6 && memcmp(at, "\3757zXZ", 6) == 0)
        return "xz data is not supported; pipe it through xz -dc";
    if (len >= 10 && memcmp(at, "BZh", 3) == 0 && memcmp(at + 4, "1AY&SY", 6) == 0)
        return "bzip2 data is not supported; pipe it through bzip2 -dc";
    return NULL;
}

bool cmd_input_ready(const struct cmd_input *in) {
    return in->d && (in->d->is_pending || in->d->at < in->d->len);
}

static ssize_t fail(struct cmd_input *in, int code, const char *what) {
    snprintf(in->wrong, sizeof in->wrong, "%s", what);
    errno = code;
    return -1;
}

static ssize_t read_some(struct cmd_input *in, void *at, size_t room) {
    ssize_t n = read(STDIN_FILENO, at, room);

    if (n < 0 && errno != EINTR)
        snprintf(in->wrong, sizeof in->wrong, "%s", strerror(errno));
    in->read += n > 0 ? (size_t)n : 0;
    return n;
}

/* Returns NULL, or what is wrong. */
static const char *inflate_some(struct cmd_decompressor *d, char *at, size_t room, size_t *made) {
    int rc;

    d->gzip.next_in = d->input + d->at;
    d->gzip.avail_in = (uInt)(d->len - d->at);
    d->gzip.next_out = (unsigned char *)at;
    d->gzip.avail_out = room < UINT32_MAX ? (uInt)room : UINT32_MAX;
    if (d->has_ended && d->at < d->len && inflateReset(&d->gzip) != Z_OK)
        return "cannot reset the decompressor";
    rc = inflate(&d->gzip, Z_NO_FLUSH);
    d->at = d->len - d->gzip.avail_in;
    *made = (size_t)((char *)d->gzip.next_out - at);
    d->has_ended = rc == Z_STREAM_END;
    if (rc == Z_OK || rc == Z_STREAM_END || rc == Z_BUF_ERROR)
        return NULL;
    return d->gzip.msg ? d->gzip.msg : "invalid data";
}

static const char *unzstd_some(struct cmd_decompressor *d, char *at, size_t room, size_t *made) {
    ZSTD_inBuffer in = {d->input, d->len, d->at};
    ZSTD_outBuffer out = {at, room, 0};
    size_t rc = ZSTD_decompressStream(d->zstd, &out, &in);

    d->at = in.pos;
    *made = out.pos;
    d->has_ended = rc == 0;
    return ZSTD_isError(rc) ? ZSTD_getErrorName(rc) : NULL;
}

static ssize_t decompress(struct cmd_input *in, char *at, size_t room) {
    struct cmd_decompressor *d = in->d;
    const char *wrong, *name = d->is_gzip ? "gzip" : "zstd";
    size_t made;
    char text[120];

    if (!cmd_input_ready(in)) {
        ssize_t n = read_some(in, d->input, sizeof d->input);

        if (n == 0 && !d->has_ended) {
            snprintf(text, sizeof text, "the %s data is truncated", name);
            return fail(in, EBADMSG, text);
        }
        if (n <= 0)
            return n;
        d->at = 0;
        d->len = (size_t)n;
    }
    wrong = d->is_gzip ? inflate_some(d, at, room, &made) : unzstd_some(d, at, room, &made);
    if (wrong) {
        snprintf(text, sizeof text, "the %s data is damaged: %s", name, wrong);
        return fail(in, EBADMSG, text);
    }
    d->is_pending = made == room && !d->has_ended;
    if (made == 0)
        errno = EINTR;
    return made == 0 ? -1 : (ssize_t)made;
}

/* Starts decompression. The first `len` bytes of the input are at `at`, and begin like a compressed file. */
static ssize_t begin(struct cmd_input *in, const char *at, size_t len) {
    struct cmd_decompressor *d = cmd_alloc(sizeof *d);

    in->d = d;
    d->is_gzip = begins(at, len, gzip_magic, sizeof gzip_magic);
    if (d->is_gzip ? inflateInit2(&d->gzip, 15 + 16) != Z_OK : !(d->zstd = ZSTD_createDStream()))
        return fail(in, ENOMEM, strerror(ENOMEM));
    memcpy(d->input, at, len);
    d->len = len;
    errno = EINTR;
    return -1;
}

ssize_t cmd_input_read(struct cmd_input *in, char *at, size_t room) {
    size_t len = 0, most = room < INPUT_SIZE ? room : INPUT_SIZE;

    if (in->d)
        return decompress(in, at, room);
    if (in->plain || in->read > 0)
        return read_some(in, at, room);
    while (len < MAGIC_MAX) {
        ssize_t n = read_some(in, at + len, most - len);

        if (n < 0 && errno == EINTR && len > 0 && !cmd_stopped)
            continue;
        if (n <= 0)
            return len > 0 ? (ssize_t)len : n;
        len += (size_t)n;
        if (!may_be_compressed(at, len))
            return unsupported(at, len) ? fail(in, EBADMSG, unsupported(at, len)) : (ssize_t)len;
    }
    return begin(in, at, len);
}

void cmd_input_release(struct cmd_input *in) {
    if (in->d && in->d->is_gzip)
        inflateEnd(&in->d->gzip);
    else if (in->d)
        ZSTD_freeDStream(in->d->zstd);
    free(in->d);
    in->d = NULL;
}

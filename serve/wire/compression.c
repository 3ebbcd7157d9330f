/* compression.c: see compression.h. */
#include "serve/wire/compression.h"

#define ZLIB_CONST
#include <assert.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define GZIP_WINDOW_BITS 15
#define GZIP_ONLY 16 /* added to the bits: expect the header of gzip, not that of zlib */

/* ---- recognizing ---- */

static const struct magic {
    enum sv_compression kind;
    const char *bytes;
    size_t len;
    size_t varying; /* the index of a byte whose low four bits may be anything; len: none */
} magics[] = {
    {SV_GZIP, "\x1f\x8b", 2, 2},         {SV_ZSTD, "\x28\xb5\x2f\xfd", 4, 4},
    {SV_ZSTD, "\x50\x2a\x4d\x18", 4, 0}, /* a skippable frame (RFC 8878, 3.1.2), with which pzstd begins */
    {SV_XZ, "\3757zXZ\0", 6, 6},         {SV_BZIP2, "BZh01AY&SY", 10, 3},
};

static bool agrees(struct esdb_text start, const struct magic *m) {
    for (size_t i = 0; i < start.len && i < m->len; i++)
        if ((start.at[i] ^ m->bytes[i]) & (i == m->varying ? 0xf0 : 0xff))
            return false;
    return true;
}

enum sv_compression sv_detect_compression(struct esdb_text start) {
    for (const struct magic *m = magics; m < magics + sizeof magics / sizeof *magics; m++)
        if (agrees(start, m))
            return start.len < m->len ? SV_UNDECIDED : m->kind;
    return SV_PLAIN;
}

const char *sv_unsupported_compression(enum sv_compression kind) {
    if (kind == SV_XZ)
        return "xz data is not supported; pipe it through xz -dc";
    return kind == SV_BZIP2 ? "bzip2 data is not supported; pipe it through bzip2 -dc" : NULL;
}

/* ---- decompressing ---- */

/* Each of the two is set up when a member needs it. */
struct sv_decompressor {
    z_stream gzip;
    bool has_gzip;
    ZSTD_DStream *zstd;
    bool is_zstd;    /* the current member */
    bool has_ended;  /* the last member is complete */
    bool is_pending; /* the last call filled its buffer */
    char wrong[120];
};

/* False: out of memory. */
static bool begin_member(struct sv_decompressor *d, bool is_zstd) {
    d->is_zstd = is_zstd;
    d->has_ended = false;
    if (is_zstd)
        return d->zstd || (d->zstd = ZSTD_createDStream()) != NULL;
    if (d->has_gzip)
        return inflateReset(&d->gzip) == Z_OK;
    d->has_gzip = inflateInit2(&d->gzip, GZIP_WINDOW_BITS + GZIP_ONLY) == Z_OK;
    return d->has_gzip;
}

struct sv_decompressor *sv_open_decompressor(enum sv_compression kind) {
    struct sv_decompressor *d = calloc(1, sizeof *d);

    assert(kind == SV_GZIP || kind == SV_ZSTD);
    if (d && begin_member(d, kind == SV_ZSTD))
        return d;
    free(d);
    return NULL;
}

void sv_close_decompressor(struct sv_decompressor *d) {
    if (d && d->zstd)
        ZSTD_freeDStream(d->zstd);
    if (d && d->has_gzip)
        inflateEnd(&d->gzip);
    free(d);
}

static const char *damaged(struct sv_decompressor *d, const char *how) {
    snprintf(d->wrong, sizeof d->wrong, "the %s data is damaged: %s", d->is_zstd ? "zstd" : "gzip", how);
    return d->wrong;
}

/* These return NULL, or what is wrong. */
static const char *inflate_some(struct sv_decompressor *d, ZSTD_inBuffer *in, ZSTD_outBuffer *out) {
    uInt len = in->size < UINT32_MAX ? (uInt)in->size : UINT32_MAX;
    uInt room = out->size < UINT32_MAX ? (uInt)out->size : UINT32_MAX;
    int rc;

    d->gzip.next_in = in->src;
    d->gzip.avail_in = len;
    d->gzip.next_out = out->dst;
    d->gzip.avail_out = room;
    rc = inflate(&d->gzip, Z_NO_FLUSH);
    in->pos = len - d->gzip.avail_in;
    out->pos = room - d->gzip.avail_out;
    d->has_ended = rc == Z_STREAM_END;
    if (rc == Z_OK || rc == Z_STREAM_END || rc == Z_BUF_ERROR)
        return NULL;
    return damaged(d, d->gzip.msg ? d->gzip.msg : "invalid data");
}

static const char *unzstd_some(struct sv_decompressor *d, ZSTD_inBuffer *in, ZSTD_outBuffer *out) {
    size_t rc = ZSTD_decompressStream(d->zstd, out, in);

    d->has_ended = rc == 0;
    switch (ZSTD_getErrorCode(rc)) {
    case ZSTD_error_no_error:
        return NULL;
    case ZSTD_error_frameParameter_windowTooLarge: /* zstd(1) has the same limit, against input that exhausts the memory */
        return "the zstd data needs a window of more than 128 MiB; pipe it through zstd -dc --long=31";
    case ZSTD_error_dictionary_wrong:
        return "the zstd data needs a dictionary; pipe it through zstd -dc -D DICTIONARY";
    default:
        return damaged(d, ZSTD_getErrorName(rc));
    }
}

/* Skips the zeros with which tapes and dd(1) fill the last block, as gzip(1) does. A member of the other kind may follow, as
 * for zstd(1). False: out of memory. */
static bool find_member(struct sv_decompressor *d, struct esdb_text *input) {
    while (input->len > 0 && *input->at == '\0')
        *input = (struct esdb_text){input->at + 1, input->len - 1};
    if (input->len == 0)
        return true;
    return begin_member(d, *input->at == '\x28' || (d->is_zstd && *input->at != '\x1f'));
}

const char *sv_decompress(struct sv_decompressor *d, struct esdb_text *input, char *out, size_t room, size_t *made) {
    assert(room > 0 && (input->len > 0 || d->is_pending));
    *made = 0;
    if (d->has_ended && !find_member(d, input))
        return "out of memory";
    if (d->has_ended)
        return NULL;
    ZSTD_inBuffer from = {input->at, input->len, 0};
    ZSTD_outBuffer to = {out, room, 0};
    const char *wrong = d->is_zstd ? unzstd_some(d, &from, &to) : inflate_some(d, &from, &to);

    *input = (struct esdb_text){input->at + from.pos, input->len - from.pos};
    *made = wrong ? 0 : to.pos;
    d->is_pending = *made == room && !d->has_ended;
    return wrong;
}

bool sv_is_output_pending(const struct sv_decompressor *d) {
    return d->is_pending;
}

const char *sv_check_truncation(const struct sv_decompressor *d) {
    if (d->has_ended)
        return NULL;
    return d->is_zstd ? "the zstd data is truncated" : "the gzip data is truncated";
}

size_t sv_decompressor_size(const struct sv_decompressor *d) {
    return d->zstd ? ZSTD_sizeof_DStream(d->zstd) : (size_t)1 << GZIP_WINDOW_BITS;
}

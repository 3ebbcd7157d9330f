/* compressor.c: see compressor.h. With valid parameters and enough room, the libraries fail only for lack of memory. */
#include "cmd/backup/compressor.h"

#include <errno.h>
#include <lz4frame.h>
#include <stdlib.h>
#include <zstd.h>

#define PIECE (256u << 10) /* passed to lz4 at a time */

static int put_lz4(struct cmd_compressor *c, size_t result) {
    return LZ4F_isError(result) ? -ENOMEM : c->put(c->context, c->buffer, result);
}

static int run_zstd(struct cmd_compressor *c, const void *bytes, size_t len, ZSTD_EndDirective mode) {
    ZSTD_inBuffer in = {bytes, len, 0};
    size_t left;
    int rc;
    do {
        ZSTD_outBuffer out = {c->buffer, c->room, 0};
        left = ZSTD_compressStream2(c->zstd, &out, &in, mode);
        rc = ZSTD_isError(left) ? -ENOMEM : c->put(c->context, c->buffer, out.pos);
    } while (rc == 0 && (mode == ZSTD_e_end ? left > 0 : in.pos < in.size));
    return rc;
}

int cmd_compressor_init(struct cmd_compressor *c, const struct esdb_codec *codec, cmd_compressed *put, void *context) {
    const LZ4F_preferences_t frame = {
        .frameInfo = {.blockSizeID = LZ4F_max256KB, .contentChecksumFlag = LZ4F_contentChecksumEnabled},
        .compressionLevel = (int)codec->level};
    size_t room = LZ4F_compressBound(PIECE, &frame);
    *c = (struct cmd_compressor){.buffer = cmd_grow(NULL, room), .room = room, .put = put, .context = context};
    if (codec->kind == ESDB_LZ4) {
        if (LZ4F_isError(LZ4F_createCompressionContext(&c->lz4, LZ4F_VERSION)))
            return -ENOMEM;
        return put_lz4(c, LZ4F_compressBegin(c->lz4, c->buffer, room, &frame));
    }
    c->zstd = ZSTD_createCCtx();
    if (!c->zstd || ZSTD_isError(ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_compressionLevel, (int)codec->level)))
        return -ENOMEM;
    return ZSTD_isError(ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_checksumFlag, 1)) ? -ENOMEM : 0;
}

int cmd_compressor_add(struct cmd_compressor *c, const void *bytes, size_t len) {
    int rc = 0;
    if (c->zstd)
        return run_zstd(c, bytes, len, ZSTD_e_continue);
    for (size_t at = 0; rc == 0 && at < len; at += PIECE)
        rc = put_lz4(c, LZ4F_compressUpdate(c->lz4, c->buffer, c->room, (const char *)bytes + at,
                                            len - at < PIECE ? len - at : PIECE, NULL));
    return rc;
}

int cmd_compressor_end(struct cmd_compressor *c) {
    return c->zstd ? run_zstd(c, NULL, 0, ZSTD_e_end) : put_lz4(c, LZ4F_compressEnd(c->lz4, c->buffer, c->room, NULL));
}

void cmd_compressor_release(struct cmd_compressor *c) {
    ZSTD_freeCCtx(c->zstd);
    LZ4F_freeCompressionContext(c->lz4);
    free(c->buffer);
    *c = (struct cmd_compressor){0};
}

#include "libcore/files/compress.h"

#include <errno.h>
#include <lz4.h>
#include <lz4hc.h>
#include <stdlib.h>
#include <zstd.h>

#include "format/bytes.h"
#include "libcore/os/calls.h"

#define MATCH_MIN 6 /* for zstd: longer matches make reading a tenth faster */
#define WRITE_SIZE (1u << 20)

/* Both return the compressed length, or 0 if out of memory. */
static size_t encode_zstd(struct es_block_encoder *e, const void *from, size_t len, void *to, size_t room) {
    if (!e->zstd &&
        (!(e->zstd = ZSTD_createCCtx()) ||
         ZSTD_isError(ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_compressionLevel, (int)es_codec_level(e->codec))) ||
         ZSTD_isError(ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_minMatch, MATCH_MIN))))
        return 0;
    size_t stored = ZSTD_compress2(e->zstd, to, room, from, len);
    return ZSTD_isError(stored) ? 0 : stored;
}

static size_t encode_lz4(struct es_block_encoder *e, const void *from, size_t len, void *to, size_t room) {
    int level = (int)es_codec_level(e->codec);
    if (level < LZ4HC_CLEVEL_MIN)
        return (size_t)LZ4_compress_default(from, to, (int)len, (int)room);
    if (!e->lz4 && !(e->lz4 = malloc((size_t)LZ4_sizeofStateHC())))
        return 0;
    return (size_t)LZ4_compress_HC_extStateHC(e->lz4, from, to, (int)len, (int)room, level);
}

int es_block_encode(struct es_block_encoder *e, const unsigned char *bytes, size_t len, struct es_buffer *out) {
    bool is_lz4 = e->codec.kind == ESDB_LZ4;
    size_t room = is_lz4 ? (size_t)LZ4_compressBound((int)len) : ZSTD_compressBound(len);
    if (es_buffer_reserve(out, room) < 0)
        return -ENOMEM;
    size_t stored = (is_lz4 ? encode_lz4 : encode_zstd)(e, bytes, len, out->at + out->len, room);
    if (stored == 0)
        return -ENOMEM;
    if (stored >= len)
        return es_buffer_add(out, bytes, len);
    out->len += stored;
    return 0;
}

void es_block_encoder_release(struct es_block_encoder *e) {
    ZSTD_freeCCtx(e->zstd);
    free(e->lz4);
    *e = (struct es_block_encoder){.codec = e->codec};
}

static int begin(struct es_compressor *p, const unsigned char *bytes, size_t len) {
    bool newer;
    if (fmt_segment_decode(bytes, len, &p->header, &newer) || fmt_is_compressed(&p->header))
        return -EINVAL;
    p->header.features_required |= FMT_FEATURE_COMPRESSED | (p->encoder.codec.kind == ESDB_LZ4 ? FMT_FEATURE_LZ4 : 0);
    p->header.block_size = FMT_COMPRESSED_BLOCK;
    p->header.level = p->encoder.codec.level;
    if (es_buffer_reserve(&p->block, FMT_COMPRESSED_BLOCK) < 0)
        return -ENOMEM;
    p->written = p->header.header_len; /* written at the end */
    return 0;
}

static int flush(struct es_compressor *p) {
    int rc = es_pwrite(p->fd, p->pending.at, p->pending.len, p->written - p->pending.len);
    if (rc == 0) {
        es_write_ahead(p->fd, p->written - p->pending.len, p->pending.len);
        p->pending.len = 0;
    }
    return rc;
}

/* Compresses the collected content into the next block. */
static int end_block(struct es_compressor *p) {
    uint32_t i = (uint32_t)(p->table.len / FMT_COMPRESSED_ENTRY_SIZE);
    size_t before = i == 0 ? p->header.header_len : 0, at = p->pending.len;
    unsigned char entry[FMT_COMPRESSED_ENTRY_SIZE];
    int rc = es_block_encode(&p->encoder, p->block.at + before, p->block.len - before, &p->pending);
    if (rc < 0)
        return rc;
    const unsigned char *to = p->pending.at + at;
    size_t stored = p->pending.len - at;
    struct fmt_compressed_block b = {
        .offset = p->written, .stored_len = (uint32_t)stored, .checksum = fmt_compressed_checksum(to, stored, i)};
    fmt_compressed_entry_encode(&b, entry);
    p->header.content_size += p->block.len;
    p->block.len = 0;
    p->written += stored;
    rc = es_buffer_add(&p->table, entry, sizeof entry);
    return rc == 0 && p->pending.len >= WRITE_SIZE ? flush(p) : rc;
}

int es_compressor_put(struct es_compressor *p, const unsigned char *bytes, size_t len) {
    int rc = p->written > 0 ? 0 : begin(p, bytes, len);
    while (rc == 0 && len > 0) {
        size_t room = FMT_COMPRESSED_BLOCK - p->block.len, step = len < room ? len : room;
        rc = es_buffer_add(&p->block, bytes, step);
        bytes += step;
        len -= step;
        if (rc == 0 && p->block.len == FMT_COMPRESSED_BLOCK)
            rc = end_block(p);
    }
    return rc;
}

int es_compressor_end(struct es_compressor *p) {
    unsigned char header[FMT_SEGMENT_HEADER_SIZE], checksum[8];
    int rc = p->block.len > 0 ? end_block(p) : 0;
    if (rc < 0)
        return rc;
    p->header.table_offset = p->written;
    fmt_segment_encode(&p->header, header);
    fmt_put64(checksum,
              fmt_compressed_table_checksum(p->table.at, p->table.len, fmt_get64(header + sizeof header - 8)));
    es_buffer_add(&p->pending, p->table.at, p->table.len);
    es_buffer_add(&p->pending, checksum, sizeof checksum);
    p->written += p->table.len + sizeof checksum;
    rc = p->pending.failed ? -ENOMEM : flush(p);
    return rc == 0 ? es_pwrite(p->fd, header, sizeof header, 0) : rc;
}

void es_compressor_release(struct es_compressor *p) {
    es_block_encoder_release(&p->encoder);
    es_buffer_release(&p->block);
    es_buffer_release(&p->table);
    es_buffer_release(&p->pending);
}

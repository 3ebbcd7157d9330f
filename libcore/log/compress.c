#include "libcore/log/compress.h"

#include <errno.h>
#include <zstd.h>

#include "format/bytes.h"
#include "libcore/base/os.h"

/* Compresses segments of words to 0.295 of their size at 180 MB/s (level 1: 0.311). Longer matches make reading a tenth
 * faster. */
#define LEVEL 6
#define MATCH_MIN 6
#define WRITE_SIZE (1u << 20)

static int begin(struct es_packer *p, const unsigned char *bytes, size_t len) {
    bool newer;
    if (fmt_segment_decode(bytes, len, &p->header, &newer) || fmt_is_compressed(&p->header))
        return -EINVAL;
    p->header.features_required |= FMT_FEATURE_COMPRESSED;
    p->header.block_size = FMT_COMPRESSED_BLOCK;
    p->compressor = ZSTD_createCCtx();
    if (!p->compressor || ZSTD_isError(ZSTD_CCtx_setParameter(p->compressor, ZSTD_c_compressionLevel, LEVEL)) ||
        ZSTD_isError(ZSTD_CCtx_setParameter(p->compressor, ZSTD_c_minMatch, MATCH_MIN)) ||
        es_buffer_reserve(&p->block, FMT_COMPRESSED_BLOCK) < 0)
        return -ENOMEM;
    p->written = p->header.header_len; /* written at the end */
    return 0;
}

static int flush(struct es_packer *p) {
    int rc = es_pwrite(p->fd, p->pending.at, p->pending.len, p->written - p->pending.len);
    if (rc == 0) {
        es_write_ahead(p->fd, p->written - p->pending.len, p->pending.len);
        p->pending.len = 0;
    }
    return rc;
}

/* Compresses the collected content into the next block. */
static int end_block(struct es_packer *p) {
    uint32_t i = (uint32_t)(p->table.len / FMT_COMPRESSED_ENTRY_SIZE);
    size_t before = i == 0 ? p->header.header_len : 0, len = p->block.len - before, bound = ZSTD_compressBound(len);
    const unsigned char *from = p->block.at + before;
    unsigned char entry[FMT_COMPRESSED_ENTRY_SIZE];
    int rc = es_buffer_reserve(&p->pending, bound);
    if (rc < 0)
        return rc;
    unsigned char *to = p->pending.at + p->pending.len;
    size_t stored = ZSTD_compress2(p->compressor, to, bound, from, len);
    if (ZSTD_isError(stored)) /* `bound` is sufficient, so zstd itself ran out of memory */
        return -ENOMEM;
    if (stored >= len) {
        memcpy(to, from, len);
        stored = len;
    }
    struct fmt_compressed_block b = {
        .offset = p->written, .stored_len = (uint32_t)stored, .checksum = fmt_compressed_checksum(to, stored, i)};
    fmt_compressed_entry_encode(&b, entry);
    p->header.content_size += p->block.len;
    p->block.len = 0;
    p->pending.len += stored;
    p->written += stored;
    rc = es_buffer_add(&p->table, entry, sizeof entry);
    return rc == 0 && p->pending.len >= WRITE_SIZE ? flush(p) : rc;
}

int es_packer_put(struct es_packer *p, const unsigned char *bytes, size_t len) {
    int rc = p->compressor ? 0 : begin(p, bytes, len);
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

int es_packer_end(struct es_packer *p) {
    unsigned char header[FMT_SEGMENT_HEADER_SIZE], checksum[8];
    int rc = p->block.len > 0 ? end_block(p) : 0;
    if (rc < 0)
        return rc;
    p->header.table_offset = p->written;
    fmt_segment_encode(&p->header, header);
    fmt_put64(checksum,
              fmt_compressed_table_checksum(p->table.at, p->table.len, fmt_get64(header + sizeof header - 8)));
    rc = es_buffer_add(&p->pending, p->table.at, p->table.len);
    if (rc == 0)
        rc = es_buffer_add(&p->pending, checksum, sizeof checksum);
    if (rc == 0) {
        p->written += p->table.len + sizeof checksum;
        rc = flush(p);
    }
    return rc == 0 ? es_pwrite(p->fd, header, sizeof header, 0) : rc;
}

void es_packer_release(struct es_packer *p) {
    ZSTD_freeCCtx(p->compressor);
    p->compressor = NULL;
    es_buffer_release(&p->block);
    es_buffer_release(&p->table);
    es_buffer_release(&p->pending);
}

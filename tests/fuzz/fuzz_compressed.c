/* Fuzzes the body of a compressed segment. The first five bytes select whether checksums are fixed up (so that the
 * fuzzer gets past them), whether the input includes the header, the codec, the content length, and the table's offset. Reads
 * the header, each block and the table, as a reader would. */
#include <assert.h>
#include <lz4.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/compressed_blocks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { BEGIN = 5, MAX = 1 << 20 };

static void read_blocks(const struct fmt_segment *s, const unsigned char *file, size_t size) {
    ZSTD_DCtx *d = ZSTD_createDCtx();
    uint32_t count = fmt_compressed_count(s);
    assert(d);
    for (uint32_t i = 0; i < count && i < 64; i++) {
        struct fmt_compressed_block b;
        if (fmt_compressed_find(s, file, size, i, &b))
            continue;
        assert(b.len > 0 && b.len <= s->block_size && b.stored_len <= b.len &&
               b.content_offset + b.len <= s->content_size);
        assert(b.offset >= s->header_len && b.offset + b.stored_len <= size);
        unsigned char *out = malloc(b.len);
        assert(out);
        if (fmt_is_lz4(s)) {
            int n = LZ4_decompress_safe((const char *)file + b.offset, (char *)out, (int)b.stored_len, (int)b.len);
            assert(n <= (int)b.len);
        } else {
            size_t n = ZSTD_decompressDCtx(d, out, b.len, file + b.offset, b.stored_len);
            assert(ZSTD_isError(n) || n <= b.len);
        }
        free(out);
    }
    struct fmt_compressed_block none;
    assert(!fmt_compressed_entry(s, file, size, count, &none));
    fmt_compressed_table_check(s, file, size);
    ZSTD_freeDCtx(d);
}

/* Fixes up the checksum of each entry that points to valid bytes. */
static void put_right(const struct fmt_segment *s, unsigned char *file, size_t size) {
    for (uint32_t i = 0; i < fmt_compressed_count(s) && i < 64; i++) {
        struct fmt_compressed_block b;
        if (!fmt_compressed_entry(s, file, size, i, &b) || !fmt_inside(b.offset, b.stored_len, size))
            continue;
        size_t at = (size_t)s->table_offset + (size_t)i * FMT_COMPRESSED_ENTRY_SIZE;
        fmt_put64(file + at + 8, fmt_compressed_checksum(file + b.offset, b.stored_len, i));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    bool newer;
    if (size < BEGIN || size > MAX)
        return 0;
    size_t len = size - BEGIN + (data[0] & 2 ? 0 : FMT_SEGMENT_HEADER_SIZE);
    unsigned char *file = malloc(len + 1);
    struct fmt_segment s = {.header_len = FMT_SEGMENT_HEADER_SIZE,
                            .version = FMT_VERSION,
                            .features_required = FMT_FEATURE_COMPRESSED | (data[0] & 4 ? FMT_FEATURE_LZ4 : 0),
                            .first_index = 1,
                            .content_size = FMT_SEGMENT_HEADER_SIZE + 1 + (uint64_t)fmt_get16(data + 1) * 16,
                            .table_offset = FMT_SEGMENT_HEADER_SIZE + fmt_get16(data + 3),
                            .block_size = FMT_COMPRESSED_BLOCK_MIN};
    assert(file);
    memcpy(file + len - (size - BEGIN), data + BEGIN, size - BEGIN);
    if (!(data[0] & 2))
        fmt_segment_encode(&s, file);
    else if (len >= FMT_SEGMENT_HEADER_SIZE && data[0] & 1)
        fmt_put64(file + 120, fmt_checksum(file, 120));
    if (!fmt_segment_decode(file, len, &s, &newer) && fmt_is_compressed(&s)) {
        assert(fmt_compressed_count(&s) > 0 &&
               fmt_compressed_count(&s) <= FMT_SEGMENT_FILE_MAX / FMT_COMPRESSED_BLOCK_MIN);
        struct fmt_segment plain = fmt_compressed_plain(&s);
        assert(plain.features_required == 0 && plain.content_size == 0 && plain.level == 0);
        if (data[0] & 1)
            put_right(&s, file, len);
        read_blocks(&s, file, len);
    }
    free(file);
    return 0;
}

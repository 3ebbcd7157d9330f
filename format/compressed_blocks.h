/* compressed_blocks.h: the blocks of a compressed segment. FORMAT.md section 3.
 *
 * A compressed segment represents a plain one, its content. It consists of a header, the blocks, and a table. Block i
 * holds bytes i * block_size .. (i + 1) * block_size of the content; without the header in the first block, and up to
 * the end in the last. It is a zstd frame, with FMT_FEATURE_LZ4 an lz4 block, or the plain bytes if compression does
 * not help. The table, at table_offset:
 *
 *   0  16 each  blocks
 *        0  u32  offset      in the file, immediately after the previous block
 *        4  u32  stored_len
 *        8  u64  checksum   fold(XXH3-64 of the stored bytes, i)
 *      u64      checksum    fold(XXH3-64 of all entries, checksum of the segment header)
 *
 * The checksum of a block also covers its entry, so a damaged table affects only the blocks whose entries are damaged.
 * Unreadable blocks read as zeros. */
#ifndef FMT_COMPRESSED_BLOCKS_H
#define FMT_COMPRESSED_BLOCKS_H

#include "format/segment_format.h"

#define FMT_COMPRESSED_BLOCK_MIN (16u << 10)
#define FMT_COMPRESSED_BLOCK_MAX (1u << 20)
/* For new files. Compared with 64 KiB blocks: 2.5 % larger, but scattered events take only 60 % of the time to read. */
#define FMT_COMPRESSED_BLOCK (32u << 10)
#define FMT_COMPRESSED_ENTRY_SIZE 16u

static inline bool fmt_is_compressed(const struct fmt_segment *s) {
    return (s->features_required & FMT_FEATURE_COMPRESSED) != 0;
}

static inline bool fmt_is_lz4(const struct fmt_segment *s) {
    return (s->features_required & FMT_FEATURE_LZ4) != 0;
}

/* The header of the content. */
struct fmt_segment fmt_compressed_plain(const struct fmt_segment *s);

/* Of a compressed segment: the number of blocks, and the size of the table in bytes. */
uint32_t fmt_compressed_count(const struct fmt_segment *s);
size_t fmt_compressed_table_size(const struct fmt_segment *s);

struct fmt_compressed_block {
    uint64_t offset; /* in the file */
    uint32_t stored_len;
    uint64_t checksum;
    uint64_t content_offset; /* offset in the content */
    uint32_t len;            /* length in the content */
};

/* Locates block i using only its own table entry; `file` holds all `size` bytes of the file. False: the entry is
 * damaged or missing. */
bool fmt_compressed_entry(const struct fmt_segment *s, const unsigned char *file, size_t size, uint32_t i,
                          struct fmt_compressed_block *out);

/* Locates and verifies block i. stored_len == len: it is not compressed. Returns NULL, or a description of the fault. */
const char *fmt_compressed_find(const struct fmt_segment *s, const unsigned char *file, size_t size, uint32_t i,
                                struct fmt_compressed_block *out);

/* Checks the table and the file size. Returns NULL, or a description of the fault, in which case individual blocks may
 * still be intact. */
const char *fmt_compressed_table_check(const struct fmt_segment *s, const unsigned char *file, size_t size);

/* For writing: the table entry of block number i, stored at offset, and the checksum of the table. */
void fmt_compressed_entry_encode(const struct fmt_compressed_block *b, unsigned char out[FMT_COMPRESSED_ENTRY_SIZE]);
uint64_t fmt_compressed_checksum(const unsigned char *stored, size_t len, uint32_t i);
uint64_t fmt_compressed_table_checksum(const unsigned char *entries, size_t len, uint64_t header_checksum);

#endif

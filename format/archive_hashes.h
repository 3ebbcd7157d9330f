/* archive_hashes.h: one record of the index of archives. ARCHIVE.md section 10.
 *
 *    0  u64  checksum   XXH3-64 of the rest of the record
 *    8  u64  key        XXH3-64 of the archive's key
 *   16  u64  stamp      changes with the archive's file; 0: the hashes say nothing
 *   24  u32  count
 *   28  u32  hashes[count], ascending */
#ifndef FMT_ARCHIVE_HASHES_H
#define FMT_ARCHIVE_HASHES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fmt_archive_hashes {
    uint64_t key, stamp;
    uint32_t count;
    const unsigned char *bytes; /* of the whole record; borrowed */
};

size_t fmt_archive_hashes_size(uint32_t count);

/* Writes fmt_archive_hashes_size(count) bytes. */
void fmt_archive_hashes_encode(uint64_t key, uint64_t stamp, const uint32_t *hashes, uint32_t count,
                               unsigned char *out);

/* Returns false unless the bytes begin with a whole record. */
bool fmt_archive_hashes_decode(const unsigned char *bytes, size_t len, struct fmt_archive_hashes *out);

/* Returns whether the record has any of the wanted hashes, which ascend. */
bool fmt_archive_hashes_have_any(const struct fmt_archive_hashes *r, const uint32_t *wanted, size_t count);

/* Like fmt_archive_hashes_decode(), but does not read the hashes, which may then be damaged. */
bool fmt_archive_hashes_peek(const unsigned char *bytes, size_t len, struct fmt_archive_hashes *out);

/* Returns whether such a record passes its checksum, and has none of the wanted hashes. */
bool fmt_archive_hashes_lack_all(const struct fmt_archive_hashes *r, const uint32_t *wanted, size_t count);

#endif

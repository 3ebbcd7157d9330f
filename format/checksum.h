/* checksum.h: the checksum of all esdb structures, XXH3-64 (xxhash, doc/xxhash_spec.md). Header only. */
#ifndef FMT_CHECKSUM_H
#define FMT_CHECKSUM_H

#include <stdbool.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "format/bytes.h"

/* ---- checksum_wide.c ---- */

/* Returns whether this processor supports fmt_checksum_wide(). */
bool fmt_checksum_can_be_wide(void);
uint64_t fmt_checksum_wide(const void *at, size_t len);
#define FMT_CHECKSUM_WIDE_MIN 256u /* XXH3 handles shorter inputs differently, without benefit from wide vectors */

/* Returns the XXH3-64 of len bytes, with seed 0. */
static inline uint64_t fmt_checksum(const void *at, size_t len) {
    if (len >= FMT_CHECKSUM_WIDE_MIN) {
        static signed char wide = -1; /* a harmless race: all threads find the same */
        if (__builtin_expect(wide < 0, 0))
            wide = fmt_checksum_can_be_wide();
        if (wide)
            return fmt_checksum_wide(at, len);
    }
    return XXH3_64bits(at, len);
}

/* Adds a 64-bit value to a chained checksum: XXH3-64 of the value (8 bytes, little-endian) with the chain so far as
 * seed. */
static inline uint64_t fmt_fold(uint64_t chain, uint64_t value) {
    unsigned char bytes[8];
    fmt_put64(bytes, value);
    return XXH3_64bits_withSeed(bytes, sizeof bytes, chain);
}

#endif

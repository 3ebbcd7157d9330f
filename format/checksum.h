/* checksum.h: the checksum of all esdb structures, XXH3-64 (xxhash, doc/xxhash_spec.md). */
#ifndef FMT_CHECKSUM_H
#define FMT_CHECKSUM_H

#include <stdbool.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "format/bytes.h"

/* Returns the XXH3-64 of len bytes, with seed 0. */
uint64_t fmt_checksum(const void *at, size_t len);

/* The same, only for a processor that has AVX2. */
uint64_t fmt_checksum_avx2(const void *at, size_t len);

/* Adds a 64-bit value to a chained checksum: XXH3-64 of the value (8 bytes, little-endian) with the chain so far as
 * seed. */
static inline uint64_t fmt_fold(uint64_t chain, uint64_t value) {
    unsigned char bytes[8];
    fmt_put64(bytes, value);
    return XXH3_64bits_withSeed(bytes, sizeof bytes, chain);
}

#endif

/* checksum_avx2.c: xxHash picks its vector instructions when it is compiled, so on x86-64 the Makefile compiles this one file
 * with -mavx2. That saves a quarter of the time of a scan. xxHash's own dispatcher is missing from Debian's static library. */
#include "format/checksum.h"

uint64_t fmt_checksum_avx2(const void *at, size_t len) {
    return XXH3_64bits(at, len);
}

#include "format/checksum.h"

#include "format/processor.h"

#define VECTOR_INPUT_MIN 256u /* XXH3 uses no vectors for shorter inputs */

uint64_t fmt_checksum(const void *at, size_t len) {
    if (len >= VECTOR_INPUT_MIN && fmt_has_avx2())
        return fmt_checksum_avx2(at, len);
    return XXH3_64bits(at, len);
}

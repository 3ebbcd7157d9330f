/* hashed_names.c: see hashed_names.h. */
#include "libcore/store/hashed_names.h"

#include <stdlib.h>

#include "format/checksum.h"

uint64_t es_origin_name(const unsigned char store_id[16], struct esdb_text stream) {
    /* 53 bits, so that every JSON parser keeps the number */
    return fmt_fold(fmt_checksum(store_id, 16), fmt_checksum(stream.at, stream.len)) >> 11 | 1;
}

bool es_json_hash(struct esdb_text value, uint64_t *out) {
    if (value.len != FMT_LEN("\"0123456789abcdef\"") || value.at[0] != '"')
        return false;
    *out = strtoull(value.at + 1, NULL, 16);
    return true;
}

/* stream_hash.c: hashes of a stream's name. See esdb/subscriptions.h. */
#include "format/checksum.h"
#include "libcore/esdb.h"

static uint64_t fnv1a(struct esdb_text text) {
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < text.len; i++)
        hash = (hash ^ (unsigned char)text.at[i]) * UINT64_C(0x100000001b3);
    return hash;
}

void esdb_stream_hashes(struct esdb_text stream_id, struct esdb_hashes *out) {
    *out = (struct esdb_hashes){.xxh64 = XXH64(stream_id.at, stream_id.len, 0),
                                .xxh3 = fmt_checksum(stream_id.at, stream_id.len),
                                .fnv1a = fnv1a(stream_id)};
}

uint32_t esdb_partition(struct esdb_text stream_id, uint32_t partitions) {
    return partitions ? (uint32_t)(fmt_checksum(stream_id.at, stream_id.len) % partitions) + 1 : 0;
}

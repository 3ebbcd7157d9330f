/* stream_order.c: see stream_order.h. */
#include "libcore/import/stream_order.h"

#include <errno.h>

#include "format/checksum.h"

struct stream {
    uint64_t hash, rank;
};

int es_stream_order_add(struct es_stream_order *o, struct esdb_text stream_id, uint64_t rank, bool *is_late) {
    struct stream next = {.hash = fmt_checksum(stream_id.at, stream_id.len), .rank = rank};
    struct stream *streams = (void *)o->streams.at;
    uint32_t key = (uint32_t)next.hash, number;

    for (uint32_t at = key; es_hash_index_next(&o->by_hash, key, &at, &number);) {
        if (streams[number].hash != next.hash)
            continue;
        if (rank < streams[number].rank)
            *is_late = true;
        else
            streams[number].rank = rank;
        return 0;
    }
    if (es_hash_index_reserve(&o->by_hash) != 0 || es_buffer_add(&o->streams, &next, sizeof next) != 0)
        return -ENOMEM;
    es_hash_index_add(&o->by_hash, key, o->by_hash.count);
    return 0;
}

void es_stream_order_release(struct es_stream_order *o) {
    es_buffer_release(&o->streams);
    es_hash_index_release(&o->by_hash);
}

/* time_cache.h: remembers what es_find_time() has found, for work that asks for the same few times once for each stream. */
#ifndef ES_INDEX_TIME_CACHE_H
#define ES_INDEX_TIME_CACHE_H

#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"
#include "libcore/esdb.h"

/* All zero: empty. */
struct es_time_cache {
    struct es_buffer found;
    struct es_hash_index by_time;
};

/* Like es_find_time(). Events that were appended since the first call for a time do not count as older than that. */
int es_time_cache_find(struct es_time_cache *c, esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err);
void es_time_cache_release(struct es_time_cache *c);

#endif

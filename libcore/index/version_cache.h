/* version_cache.h: caches the versions of streams that this handle has appended to, so that a bulk import does not look
 * up in the index and the log what it has just written. The cache is complete from a place in the log on, its base:
 * streams that it does not contain have not changed since. So an import needs no index of its own events; the live
 * index is updated later (live.h). Valid only as long as no other process appends. */
#ifndef ES_INDEX_VERSION_CACHE_H
#define ES_INDEX_VERSION_CACHE_H

#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"

#define ES_CACHED_NAME_MAX 36u /* longer names are stored elsewhere: a slot is one cache line */

struct es_cached_stream {
    uint64_t hash;
    int64_t version;
    uint32_t last;    /* in the live index, as in struct es_batch_stream */
    uint8_t name_len; /* 0: an empty slot */
    char name[ES_CACHED_NAME_MAX];
};

/* Returns whether the cache is complete since its base, because no other process has appended; otherwise clears it.
 * Append lock held, *tail is the end of the log. */
bool es_version_cache_holds(esdb *db, const struct fmt_mark *tail);

/* Makes *tail the base of an empty cache; append lock held. The live index covers everything up to it. */
void es_version_cache_start(esdb *db, const struct fmt_mark *tail);

/* Returns the base. Valid while es_version_cache_holds. */
const struct fmt_mark *es_version_cache_base(const esdb *db);

/* Finds a stream; NULL: not cached. Valid until the next es_version_cache_keep. */
struct es_cached_stream *es_version_cache_find(const esdb *db, uint64_t hash, struct esdb_text name);

/* Prefetches the slot of a stream that will be looked up soon. */
void es_version_cache_expect(const esdb *db, uint64_t hash);

/* Caches the streams of a batch that was written; append lock held, *tail is the new end of the log. If this is
 * impossible (memory, too many streams), clears the cache. `cached` of each stream in the batch must be the result of
 * es_version_cache_find since the last call. */
void es_version_cache_keep(esdb *db, const esdb_batch *b, const struct fmt_mark *tail);

/* Forgets all places in the live index, because it was rebuilt. */
void es_version_cache_forget_places(esdb *db);

/* Append lock held, the live index contains the frames up to this one. Forgets all places in it unless this handle has
 * added the last of these frames: another process may have updated the index without an append of its own. */
void es_version_cache_places_at(esdb *db, uint64_t frames);

/* Records that this handle has added the frames up to this one. */
void es_version_cache_places_pass(esdb *db, uint64_t frames);

void es_version_cache_release(esdb *db);

#endif

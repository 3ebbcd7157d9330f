/* archive_hashed_ids.h: recognizes the archived events that an unfinished erasure is looking for, without keeping their ids. */
#ifndef ES_ARCHIVE_HASHED_IDS_H
#define ES_ARCHIVE_HASHED_IDS_H

#include "libcore/files/handle.h"

#define ES_HASHED_SOURCE_MAX 4096 /* bytes; an erasure with a longer source can only be repeated */

struct es_hashed_id {
    uint64_t hash;       /* es_erasure_hash() of the id; first, for es_by_number() */
    uint32_t index_hash; /* what finds the id in archive_index.h */
    uint64_t source;     /* es_erasure_hash() of the source; 0: any */
    uint64_t before;     /* an event from this position on is newer than the erasure, and stays */
    struct esdb_text reason;
};

/* Returns a hash that differs from store to store; never 0. */
uint64_t es_erasure_hash(const esdb *db, struct esdb_text text);

/* Sets `hash` and `index_hash`. */
void es_hashed_id_set(struct es_hashed_id *out, const esdb *db, struct esdb_text id);

/* Returns the member of a sorted list that wants the event, or NULL. *is_spared: none does, but only because of its source. */
const struct es_hashed_id *es_hashed_id_find(const esdb *db, const struct es_hashed_id *ids, size_t count,
                                             const struct esdb_event *e, bool *is_spared);

#endif

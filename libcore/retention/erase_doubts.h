/* erase_doubts.h: finds the copies on which an erasure by source and id cannot decide.
 *
 * A link's program may drop metadata.source, and a parked record never has it. Once the original is gone, nothing tells
 * which source such a copy is from. It is not erased on a guess, but reported. */
#ifndef ES_RETENTION_ERASE_DOUBTS_H
#define ES_RETENTION_ERASE_DOUBTS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Begins as all zeros. */
struct es_doubts {
    struct es_buffer sightings;
};

/* Takes note of an event or copy that has a wanted id, and was not erased. */
void es_doubts_take(struct es_doubts *d, const struct esdb_event *e);

/* Does so for those in the log. */
int es_doubts_search(struct es_doubts *d, esdb *db, struct esdb_text event_id, struct esdb_error *err);

/* ESDB_EINCOMPLETE: there is such a copy. */
int es_doubts_check(const struct es_doubts *d, esdb *db, struct esdb_error *err);

void es_doubts_release(struct es_doubts *d);

#endif

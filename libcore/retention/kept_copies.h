/* kept_copies.h: chooses the copies of a kept state that outlast an erasure (query/kept_states.h).
 *
 * They are those from which its reader goes on: the newest state of a projection, or the latest snapshot of a kind and the latest that
 * fits the schemas. A program's snapshot that has corrected the latest one takes the place of both. Whatever the reader saves between
 * this choice and the record of the erasure is kept too. */
#ifndef ES_RETENTION_KEPT_COPIES_H
#define ES_RETENTION_KEPT_COPIES_H

#include "libcore/query/kept_states.h"

/* Fails only for a shortage: a copy that cannot be read is of no use to its reader, and must not prevent the erasure. */
int es_kept_copies_choose(esdb *db, struct es_saved_state state, struct es_kept_copies *out, struct esdb_error *err);

#endif

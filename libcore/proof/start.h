/* start.h: the events of "$proofs", which turn proofs on.
 *
 * Until then, compaction keeps no entries, and each node compacts at its own time. One node may thus still have an event
 * of which another has no trace. So that all compute the same tree, the log lists the events that were gone for good at
 * the start, and every node leaves them out.
 *
 *   $proofs-requested   from now on, compaction keeps entries
 *   $proofs-exempt      ranges of versions that are left out; there may be any number of these events
 *   $proofs-started     the list is complete, and later events of the stream are ignored */
#ifndef ES_PROOF_START_H
#define ES_PROOF_START_H

#include "libcore/proof/slots.h"

/* All zero: not started. */
struct es_proof_start {
    uint64_t position;       /* of "$proofs-started" */
    struct es_buffer exempt; /* the ranges; sorted and without overlaps once `position` is set */
};

/* Appends those events. If it is interrupted, it can be repeated. */
int es_start_write(esdb *db, struct esdb_error *err);

/* Takes them one by one, with a struct es_proof_start as the context; or reads them all. */
int es_start_take(void *context, const struct esdb_event *e);
int es_start_load(esdb *db, struct es_proof_start *out, struct esdb_error *err);

/* Returns whether the event with this position and entry is left out of the tree. */
bool es_start_exempts(const struct es_proof_start *s, uint64_t position, const struct fmt_entry *e);

#endif

/* start.h: the events of "$proofs". They list what was gone for good when proofs were turned on, so that all nodes leave
 * the same events out of the tree, whatever each has compacted. */
#ifndef ES_PROOF_START_H
#define ES_PROOF_START_H

#include "libcore/proof/slots.h"

/* All zero: not started. */
struct es_proof_start {
    uint64_t position; /* of "$proofs-started" */
    struct es_buffer exempt;
};

/* Appends those events. If it is interrupted, it can be repeated. */
int es_start_write(esdb *db, struct esdb_error *err);

/* Takes them one by one, with a struct es_proof_start as the context; or reads them all. */
int es_start_take(void *context, const struct esdb_event *e);
int es_start_load(esdb *db, struct es_proof_start *out, struct esdb_error *err);

bool es_start_exempts(const struct es_proof_start *s, uint64_t position, const struct fmt_entry *e);

#endif

/* ledger.h: all streams and tombstones, as a walk over the log finds them, and which tombstone covers an event.
 *
 * Replacing an event by its entry changes no root, so the tree alone cannot tell retention from tampering. But every
 * proper removal follows a tombstone, which is in the tree too and is called a decision here. The entry has the hash of
 * the stream's name and the version, which are enough to find that decision after the event is gone. */
#ifndef ES_PROOF_LEDGER_H
#define ES_PROOF_LEDGER_H

#include "libcore/base/hash_index.h"
#include "libcore/base/pool.h"
#include "libcore/index/tombstones.h"
#include "libcore/proof/slots.h"

struct es_decision {
    struct es_decision *older;  /* about the same stream */
    struct fmt_tombstone state; /* without `erased` */
    uint64_t position, epoch_us, erased_version;
    struct esdb_text reason; /* JSON; may be absent */
    /* for the caller: the events that it covers */
    uint64_t hidden, removed, archived;
    uint64_t first_version, last_version;
    uint64_t first_position, last_position;
};

struct es_ledger_stream {
    uint64_t hash;
    struct esdb_text name;                  /* absent: it was forgotten */
    struct es_decision *newest, *forgotten; /* in "$meta:NAME", and in "$meta:$closed:HASH" */
    struct es_decision *last_truncation;    /* that was found */
    uint64_t sum;                           /* for the caller */
};

/* All zero: empty. */
struct es_ledger {
    struct es_buffer streams;
    struct es_hash_index by_hash;
    struct es_tombstones *tombstones;
    struct es_pool memory;
};

/* Takes the events in order. ESDB_ECORRUPT: two names have the same hash, and could pass for one another. */
int es_ledger_take(struct es_ledger *l, const struct es_slot *s, struct esdb_error *err);
void es_ledger_release(struct es_ledger *l);

/* These return NULL if there is none. */
struct es_ledger_stream *es_ledger_at(const struct es_ledger *l, size_t nth);
struct es_ledger_stream *es_ledger_find(const struct es_ledger *l, uint64_t hash);

/* Returns the decision by which an event is hidden, or NULL. *is_final: it may also be removed. Ask in order of position. */
struct es_decision *es_ledger_cover(const struct es_ledger *l, const struct es_slot *s, bool *is_final);

#endif

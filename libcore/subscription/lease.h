/* lease.h: the two sides of a lease in a replicated store. Correctness does not depend on comparing the clocks of two
 * hosts: the holder counts from before it sent the event that began the lease, a contender from when it first saw it.
 *
 *   holder      |-- 1/3: renews --|-- tries again --|-- 4/5: delivers no more --|
 *   contender      |-------------- has seen no newer event for the whole length ---| takes over */
#ifndef ES_SUBSCRIPTION_LEASE_H
#define ES_SUBSCRIPTION_LEASE_H

#include "libcore/esdb.h"

/* Finds the raft id of this node; 0: the store is not replicated. */
int es_lease_find_node(esdb *db, uint64_t *out, struct esdb_error *err);

/* ---- the contender ---- */

/* Which lease of another node was seen last, and since when (es_monotonic_ms). All zero: none. */
struct es_lease_seen {
    uint64_t node, version, since_ms;
};

/* A holder's claim, as in struct esdb_subscription_info. A holder that has stopped delivering on one node may name it on
 * another, and then need not wait for its own lease. Epoch 0: none. */
struct es_claim {
    uint64_t epoch, since_us;
};

/* Returns how much longer the lease that began with the event of this version may last; 0: it has expired. */
uint64_t es_lease_left_ms(struct es_lease_seen *seen, uint64_t node, uint64_t version, uint64_t lease_ms);

/* ---- the holder of a subscription ---- */

struct es_lease {
    esdb_subscription *sub; /* a second handle, which the caller closes; NULL: there is no lease */
    uint64_t epoch, ms;
    uint64_t began_ms; /* es_boottime_ms */
};

/* Prepares to renew, through `db`, the lease of a subscription that is held or joined, and has one. */
int es_lease_open(struct es_lease *l, esdb *db, const esdb_subscription *held, struct esdb_error *err);

/* Renews it if it began at least after_ms ago. Can be repeated after a failure, unless es_lease_is_lost(). */
int es_lease_renew(struct es_lease *l, uint64_t after_ms, struct esdb_error *err);

static inline bool es_lease_is_lost(int rc) {
    return rc == ESDB_ECONFLICT || rc == ESDB_ENOTFOUND;
}

/* The ages at which it is renewed, and at which no more events may be delivered. */
static inline uint64_t es_lease_renewal_ms(const struct es_lease *l) {
    return l->ms / 3;
}

static inline uint64_t es_lease_usable_ms(const struct es_lease *l) {
    return l->ms * 4 / 5;
}

#endif

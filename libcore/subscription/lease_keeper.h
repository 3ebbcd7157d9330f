/* lease_keeper.h: keeps the lease of a subscription of a replicated store (subscription/lease.h). A thread with its own handle
 * renews it, even while the program waits for a slow reader. The program sees to it that it ends in time if that fails. */
#ifndef ES_SUBSCRIPTION_LEASE_KEEPER_H
#define ES_SUBSCRIPTION_LEASE_KEEPER_H

#include <stdatomic.h>

#include "libcore/os/thread.h"
#include "libcore/subscription/lease.h"

struct es_lease_keeper {
    /* Set by the caller. Runs, on either thread, when one of the next three has changed. */
    void (*changed)(void);

    /* A signal handler may use these. */
    _Atomic uint64_t soft_ms; /* from when no more events may be delivered (es_boottime_ms) */
    _Atomic uint64_t hard_ms; /* shortly before another node may take over */
    atomic_bool is_taken;     /* by another process, or removed */
    atomic_bool is_over;      /* set by the caller: it is no longer renewed */

    struct esdb_error why; /* once it is stopped: the last renewal that failed */

    /* internal */
    esdb *db;
    struct es_lease lease;
    pthread_t thread;
    _Atomic uint32_t is_closing;
};

/* For es_consumer_hooks.keep_lease. After an error there is nothing to stop. */
int es_lease_keeper_start(struct es_lease_keeper *k, const esdb_subscription *held, struct esdb_error *err);
void es_lease_keeper_stop(struct es_lease_keeper *k);

#endif

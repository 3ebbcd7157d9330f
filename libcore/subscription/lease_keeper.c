#include "libcore/subscription/lease_keeper.h"

#include "libcore/base/wait.h"
#include "libcore/index/replaced_files.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"
#include "libcore/subscription/subscription.h"

enum { LOOKS = 12 /* in the time of a lease */, LOOK_MIN_MS = 50 };

static void announce(struct es_lease_keeper *k) {
    k->hard_ms = k->lease.began_ms + k->lease.ms * 19 / 20;
    k->soft_ms = k->lease.began_ms + es_lease_usable_ms(&k->lease);
    k->changed();
}

/* Renews the lease if it is due. */
static void look(struct es_lease_keeper *k) {
    uint64_t now = es_boottime_ms(), end = k->hard_ms;
    struct esdb_error err = {0};

    esdb_set_lock_timeout(k->db, end > now + LOOK_MIN_MS ? (int)(end - now) : LOOK_MIN_MS);

    int rc = es_lease_renew(&k->lease, es_lease_renewal_ms(&k->lease), &err);

    if (rc == 0)
        announce(k);
    else
        k->why = err;
    if (es_lease_is_lost(rc)) {
        k->is_taken = true;
        k->changed();
    }
}

static void *run(void *context) {
    struct es_lease_keeper *k = context;
    int tick_ms = k->lease.ms / LOOKS > LOOK_MIN_MS ? (int)(k->lease.ms / LOOKS) : LOOK_MIN_MS;

    es_fix_wait_limits(true); /* a renewal is of no use after the end of the lease */
    for (;;) {
        es_futex_wait(&k->is_closing, 0, UINT32_MAX, tick_ms);
        if (k->is_closing || k->is_over)
            return NULL;
        es_release_replaced(k->db);
        look(k);
    }
}

static void release(struct es_lease_keeper *k) {
    esdb_subscription_close(k->lease.sub);
    esdb_close(k->db);
}

int es_lease_keeper_start(struct es_lease_keeper *k, const esdb_subscription *held, struct esdb_error *err) {
    int rc = es_open(esdb_path(held->db), ESDB_APPEND, &k->db, err);

    if (rc != 0)
        return rc;
    if ((rc = es_lease_open(&k->lease, k->db, held, err)) == 0 && (rc = es_lease_renew(&k->lease, 0, err)) == 0) {
        announce(k);
        if ((rc = es_thread_start(&k->thread, run, k)) == 0)
            return 0;
        es_fail(err, rc, "cannot keep a lease");
    }
    release(k);
    return rc == ESDB_ECONFLICT ? ESDB_EUNAVAILABLE : rc;
}

void es_lease_keeper_stop(struct es_lease_keeper *k) {
    k->is_closing = 1;
    es_futex_wake(&k->is_closing, 1, UINT32_MAX);
    pthread_join(k->thread, NULL);
    release(k);
}

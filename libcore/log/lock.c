#include "libcore/log/lock.h"

#include <errno.h>
#include <sys/param.h>

#include "libcore/base/wait.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/moved.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define LOCK_SLICE_MS 20 /* waiters check again after this long even without a wake-up: the holder may have died */
#define TURN_US 40u      /* about the time that it takes to fall asleep and be woken */
#define LOOK_MS 200      /* interval for checking whether waiting still makes sense */

/* Sleeps for a slice, unless the lock was released since `seen`. *next: this waiter is probably the next holder, so it
 * spins first: falling asleep would take longer. */
static void sleep_for(const _Atomic uint32_t *wake, uint32_t seen, bool *next, int slice_ms) {
    uint64_t begin = es_monotonic_us();
    while (*next && *wake == seen && es_monotonic_us() - begin < TURN_US)
        ;
    *next = false;
    if (*wake == seen && es_futex_wait(wake, seen, ES_WAKE_EVERYBODY, slice_ms) == 0)
        *next = *wake != seen;
}

/* Takes the lock, or sleeps for a slice and returns -EAGAIN. */
static int try_or_sleep(esdb *db, uint64_t byte, const _Atomic uint32_t *wake, bool *next, int slice_ms) {
    uint32_t seen = wake ? *wake : 0;
    int rc = es_try_lock(db->lock, byte);
    if (rc != -EAGAIN)
        return rc;
    if (wake)
        sleep_for(wake, seen, next, slice_ms);
    else
        es_sleep_ms(1);
    return rc;
}

/* Waits for a file lock with a time-out, which file locks do not support. Waiters sleep on a futex in the head page;
 * the process that releases the lock bumps it if `waiters` is not 0, so `waiters` is raised before the last try. */
static int wait_for(esdb *db, uint64_t byte, _Atomic uint32_t *wake, _Atomic uint32_t *waiters, const char *what,
                    bool (*moot)(const esdb *db), struct esdb_error *err) {
    int rc = es_try_lock(db->lock, byte);
    bool next = rc == -EAGAIN && waiters && atomic_fetch_add(waiters, 1) == 0;
    bool waits = rc == -EAGAIN;
    const struct es_wait wait = waits ? es_wait_begin((uint64_t)db->lock_timeout_ms) : (struct es_wait){0};
    uint64_t deadline = wait.began_ms + wait.limit_ms;
    uint64_t look = 0;
    int alone = 0;
    while (rc == -EAGAIN && !(moot && moot(db))) {
        uint64_t now = es_monotonic_ms();
        if (now >= look && (alone = es_check_stands_alone(db, err)) < 0)
            break; /* the daemon of a replicated store holds it permanently */
        if (!es_wait_goes_on(&wait, "%s: %s", db->path, what))
            break;
        if (now >= deadline)
            deadline = now + LOCK_SLICE_MS;
        if (now >= look)
            look = now + LOOK_MS;
        int slice_ms = deadline - now < LOCK_SLICE_MS ? (int)(deadline - now) : LOCK_SLICE_MS;
        rc = try_or_sleep(db, byte, wake, &next, slice_ms);
    }
    if (waits && waiters) {
        atomic_fetch_sub(waiters, 1);
        db->contentions++;
    }
    if (alone < 0)
        return alone;
    if (rc == -EAGAIN && moot && moot(db))
        return -ECANCELED;
    if (rc == -EAGAIN)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: %s, held by another process for %d ms; nothing was written",
                       db->path, what, (int)(MIN(deadline, es_monotonic_ms()) - wait.began_ms));
    return rc < 0 ? es_fail(err, rc, "%s/lock", db->path) : 0;
}

/* Checks whether this handle may use the append lock, which it has just taken. */
static int look_around(esdb *db, struct esdb_error *err) {
    int rc = es_check_stands_alone(db, err);
    if (rc == 0)
        rc = es_head_refresh(db, err);
    if (rc == 0)
        rc = es_begin_appending(db, err);
    if (rc < 0)
        es_unlock_append(db);
    return rc;
}

static bool has_head_file(const esdb *db) {
    struct stat st;
    return es_fstatat(db->dir, "head", &st) == 0 && st.st_size == FMT_HEAD_SIZE;
}

/* Without a head page a waiter polls, so it does that only until the holder of the lock has created one. */
static int wait_for_append(esdb *db, bool (*moot)(const esdb *db), struct esdb_error *err) {
    static const char busy[] = "the append lock is busy";
    if (!db->head && !moot) {
        int rc = wait_for(db, ES_LOCK_APPEND, NULL, NULL, busy, has_head_file, err);
        if (rc != -ECANCELED)
            return rc;
        es_head_look_again(db);
    }
    struct fmt_head *h = db->head;
    return wait_for(db, ES_LOCK_APPEND, h ? &h->appender_wake : NULL, h ? &h->appenders : NULL, busy, moot, err);
}

int es_claim_mappings(esdb *db, struct esdb_error *err) {
    if (!db->is_on_btrfs)
        return 0;
    const struct es_live *live = &db->live;
    int rc = db->head ? es_claim_pages(db->head, FMT_HEAD_SIZE) : 0;
    if (rc < 0 && !has_head_file(db)) /* it was cut short, which es_head_refresh() mends */
        rc = 0;
    if (rc == 0 && live->map && live->writable)
        rc = es_claim_pages_if_scarce(live->fd, live->map, live->size);
    if (rc < 0)
        return es_fail_at(err, rc, "head", 0, "%s: btrfs needs free space for any change; nothing was written",
                          db->path);
    return 0;
}

int es_lock_append_unless(esdb *db, bool (*moot)(const esdb *db), struct esdb_error *err) {
    assert(!db->holds_sync);
    int rc = es_claim_mappings(db, err);
    if (rc == 0)
        rc = wait_for_append(db, moot, err);
    if (rc < 0)
        return rc;
    db->holds_append++;
    return look_around(db, err);
}

int es_lock_append(esdb *db, struct esdb_error *err) {
    return es_lock_append_unless(db, NULL, err);
}

int es_lock_bare(esdb *db, struct esdb_error *err) {
    assert(!db->holds_sync);
    int rc = wait_for(db, ES_LOCK_APPEND, NULL, NULL, "the append lock is busy", NULL, err);
    if (rc == 0)
        db->holds_append++;
    return rc;
}

bool es_try_lock_bare(esdb *db) {
    if (es_try_lock(db->lock, ES_LOCK_APPEND) != 0)
        return false;
    db->holds_append++;
    return true;
}

void es_unlock_bare(esdb *db) {
    assert(db->holds_append == 1);
    db->holds_append = 0;
    es_unlock(db->lock, ES_LOCK_APPEND);
}

void es_unlock_append(esdb *db) {
    es_live_share(db);
    if (db->holds_append > 1) {
        db->holds_append--;
        return;
    }
    es_end_appending(db);
    es_unlock_bare(db);
    struct fmt_head *h = db->head;
    if (h && h->appenders != 0) {
        atomic_fetch_add(&h->appender_wake, 1);
        es_futex_wake(&h->appender_wake, 1, ES_WAKE_EVERYBODY);
    }
}

int es_try_lock_sync(esdb *db) {
    assert(!db->holds_sync);
    int rc = es_try_lock(db->lock, ES_LOCK_SYNC);
    db->holds_sync = rc == 0;
    return rc;
}

int es_lock_sync(esdb *db, struct esdb_error *err) {
    assert(!db->holds_sync);
    int rc = wait_for(db, ES_LOCK_SYNC, db->head ? &db->head->wake : NULL, NULL, "the sync lock is busy", NULL, err);
    db->holds_sync = rc == 0;
    return rc;
}

int es_lock_sync_untimed(esdb *db, struct esdb_error *err) {
    assert(!db->holds_sync);
    bool next = false;
    int rc = -EAGAIN;
    while (rc == -EAGAIN)
        rc = try_or_sleep(db, ES_LOCK_SYNC, db->head ? &db->head->wake : NULL, &next, LOCK_SLICE_MS);
    db->holds_sync = rc == 0;
    return rc < 0 ? es_fail(err, rc, "%s/lock", db->path) : 0;
}

int es_lock_compaction(esdb *db, struct esdb_error *err) {
    int rc = wait_for(db, ES_LOCK_COMPACTION, NULL, NULL, "the compaction lock is busy", NULL, err);
    if (rc == 0 && (rc = es_check_place(db, err)) < 0)
        es_unlock(db->lock, ES_LOCK_COMPACTION);
    db->holds_compaction = rc == 0;
    return rc;
}

void es_unlock_compaction(esdb *db) {
    assert(db->holds_compaction);
    db->holds_compaction = false;
    es_unlock(db->lock, ES_LOCK_COMPACTION);
}

void es_unlock_sync_quietly(esdb *db) {
    assert(db->holds_sync);
    db->holds_sync = false;
    es_unlock(db->lock, ES_LOCK_SYNC);
}

void es_unlock_sync(esdb *db) {
    es_unlock_sync_quietly(db);
    es_head_wake(db);
}

#include "libcore/log/commit.h"

#include <errno.h>

#include "libcore/base/wait.h"
#include "libcore/files/active_segment.h"
#include "libcore/log/channels.h"
#include "libcore/log/lock.h"
#include "libcore/log/moved.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

#define SLICE_MS 20 /* a leader may die: waiters check again after this long */
#define TIMEOUTS 6  /* number of lock time-outs to wait: a disk may stall for long, and "unknown" is a poor result */

/* Returns the mark of the `synced` watermark or, if that mark is lost, the beginning of the active segment: everything
 * before it is durable, because segments are synced before they are closed. */
static struct fmt_mark synced_mark(const esdb *db, const struct fmt_mark *appended) {
    struct fmt_mark m;
    if (es_mark_find(db->head->synced_mark, es_head_synced(db), &m) && m.segment == appended->segment)
        return m;
    const struct fmt_segment *s = &db->active.header;
    return (struct fmt_mark){.index = s->first_index - 1,
                             .segment = appended->segment,
                             .end_offset = s->header_len,
                             .end_position = s->first_position,
                             .checksum = s->prev_checksum};
}

/* The frames that a sync has made visible, as offsets in the active segment. All zero: none. */
struct shown {
    uint64_t from, to;
};

static void notify(esdb *db, struct shown frames) {
    if (frames.to != 0)
        es_channels_notify(db, frames.from, frames.to);
}

static int lead(esdb *db, uint32_t *round, struct shown *frames, struct esdb_error *err) {
    assert(db->holds_sync);
    struct fmt_mark to;
    uint64_t in_progress = 0;
    int rc = es_head_refresh(db, err); /* never lead with a replaced head page: other processes sync with the new one */
    if (rc < 0)
        return rc;
    if (!es_head_valid(db))
        return 0;
    if (es_head_poisoned(db))
        return es_check_poison(db, err);
    if (!es_mark_find(db->head->appended_mark, es_head_appended(db), &to))
        return 0; /* being published right now, or damaged: the caller checks again */
    if (to.index <= es_head_synced(db))
        return 0;
    rc = es_active_open(db, to.segment, err);
    if (rc == 0)
        rc = es_check_active(db, err);
    if (rc < 0)
        return rc;
    const struct fmt_mark from = synced_mark(db, &to);
    if (!es_word_get(&db->head->in_progress, &in_progress) ||
        in_progress) {           /* a leader died between its sync and publishing the result */
        if (!es_may_recover(db)) /* readers never write */
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: its newest events are not known to be durable", db->path);
        rc = es_rewrite(db, &from, to.index, err);
        if (rc < 0)
            return rc;
    }
    uint32_t bit = es_round_begin(db, to.index);
    if (round)
        *round = bit;
    es_word_set(&db->head->in_progress, 1);
    if (db->settings.user.durability == ESDB_DURABLE)
        rc = es_fdatasync(db->active.fd);
    if (rc < 0)
        rc = es_poison(db, "syncing the log", rc, err); /* never retried: the next sync would falsely return 0 */
    else
        es_publish_synced(db, &to);
    es_word_set(&db->head->in_progress, 0);
    if (rc == 0 && !db->settings.replicated)
        *frames = (struct shown){from.end_offset, to.end_offset};
    return rc;
}

int es_lead(esdb *db, uint32_t *round, struct esdb_error *err) {
    struct shown frames = {0};
    int rc = lead(db, round, &frames, err);
    notify(db, frames);
    return rc;
}

/* Makes an invalid head page valid, as an append does. */
static int revive(esdb *db, struct esdb_error *err) {
    int rc = es_lock_append(db, err);
    if (rc < 0)
        return rc;
    if (!es_head_valid(db))
        rc = es_rebuild(db, err);
    es_unlock_append(db);
    return rc;
}

static int unknown(esdb *db, const char *why, struct esdb_error *err) {
    return es_fail(err, ESDB_EUNKNOWN,
                   "%s: %s: whether the event was stored is unknown (a retry with the same event_id "
                   "and --idempotent is safe)",
                   db->path, why);
}

/* Even a time-out of 0 allows an attempt. */
static bool is_time_up(const esdb *db, const struct es_wait *wait) {
    return es_monotonic_ms() > wait->began_ms &&
           !es_wait_goes_on(wait, "%s: another process is still syncing the log", db->path);
}

int es_commit(esdb *db, uint64_t index, uint64_t generation, struct esdb_error *err) {
    assert(!db->holds_sync);
    struct es_wait wait = es_wait_begin((uint64_t)db->lock_timeout_ms * TIMEOUTS);
    wait.grace_ms = ES_USUAL_WAIT_MS * (TIMEOUTS - 1);
    for (;;) {
        int rc = 0;
        if (!es_head_valid(db)) {
            rc = revive(db, err);
            if (rc < 0)
                return rc;
        }
        uint32_t wake = db->head->wake;
        if (es_head_poisoned(db))
            return es_check_poison(db, err);
        if (es_head_valid(db) && es_head_generation(db) != generation)
            return unknown(db, "the log was rebuilt", err);
        uint64_t synced = 0;
        if (es_word_get(&db->head->synced, &synced) && synced >= index && es_head_generation(db) == generation)
            return 0;
        if (is_time_up(db, &wait))
            return unknown(db, "the disk did not confirm in time", err);
        rc = es_try_lock_sync(db);
        if (rc == 0) {
            uint32_t round = 0;
            struct shown frames = {0};
            rc = es_head_synced(db) >= index ? 0 : lead(db, &round, &frames, err);
            es_unlock_sync_quietly(db);
            es_head_wake_round(db, round);
            /* This comes last, so that the next sync does not wait for it. */
            notify(db, frames);
        } else if (rc == -EAGAIN) { /* woken, timed out or interrupted: check again */
            es_futex_wait(&db->head->wake, wake, es_round_for(db, index), SLICE_MS);
            rc = 0;
        }
        if (rc < 0)
            return es_fail(err, rc, "%s/lock: the sync lock", db->path); /* keeps an existing error text */
    }
}

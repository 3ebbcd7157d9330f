/* read_horizon.c: how far a reader may read.
 *
 * A frame is visible only if no crash can take it back: it is durable and, on a node, committed by the cluster. A reader knows that
 * from the first of these that applies:
 *
 *   1. The head page is valid, and the log does not show it to be an old copy. Its watermark "committed" is the horizon.
 *   2. On a node, the frames or raft's state record what is committed.
 *   3. Nobody can be between writing and syncing, as in a backup or after a reboot. Every whole frame is visible.
 *   4. Otherwise a frame counts once a later one records its sync, or this reader has synced it after a remount.
 *
 * Damage is no error here. What is intact stays visible, and the horizon says what follows it, so that a reader that gets there
 * reports it. A reader never changes the log, and waits for a writer only briefly. */
#include "libcore/log/read_horizon.h"

#include <stdlib.h>

#include "libcore/base/wait.h"
#include "libcore/files/backup_end.h"
#include "libcore/files/lock_probe.h"
#include "libcore/log/commit.h"
#include "libcore/log/installation.h"
#include "libcore/log/lock.h"
#include "libcore/log/log_tail.h"
#include "libcore/log/moved.h"
#include "libcore/log/poison.h"
#include "libcore/log/quarantine.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"

#define READER_TIMEOUT_MS 100 /* readers never wait long for writers, which may be stopped */
#define POLL_MS 10            /* interval for checking while other processes sync */

static struct es_horizon up_to(const struct fmt_mark *m) {
    return (struct es_horizon){.index = m->index,
                               .segment = m->segment,
                               .end_offset = m->end_offset,
                               .end_position = m->end_position,
                               .checksum = m->checksum,
                               .last_epoch_us = m->last_epoch_us};
}

/* Finds the end of frame `index` without a mark, by a walk from the beginning of the segment that contains it. */
static int walk_to(esdb *db, uint64_t index, struct es_horizon *out, struct esdb_error *err) {
    struct es_segment *seg;
    int rc = es_segment_of_frame(db, index, &seg, err);
    if (rc == 0)
        rc = es_segment_map(db, seg, err);
    if (rc < 0)
        return rc;
    struct fmt_mark m = es_mark_after(seg, index);
    *out = up_to(&m);
    return 0;
}

/* A file that could be read beyond the horizon contains all visible events, so the reader need not ask for its size. It must still
 * ask where the file may have been exchanged for another one: on a node, and on an overlay file system. */
static void note_length(const esdb *db, struct es_segment *seg, const struct es_horizon *v, bool is_longer) {
    if (!is_longer)
        seg->covered_position = 0;
    else if (!db->settings.replicated && !db->copies_up && seg->covered_position < v->end_position)
        es_segment_covers(seg, v->end_offset, v->end_position);
}

/* Returns whether head is an old copy, put over the file during the same boot: intact, but wrong. Frames after what it
 * calls synced show this: one of them records a later sync, or is beyond what head calls appended (which is also true,
 * for a moment, of a frame that is being written under the append lock). Usually there are no such frames, or a few
 * that wait for a sync. */
static bool head_is_old(esdb *db, const struct es_horizon *v) {
    struct es_segment *seg;
    unsigned char header[FMT_FRAME_HEADER_SIZE];
    struct fmt_frame f;
    uint64_t at = v->end_offset, index = v->index;
    if (es_segment_open(db, v->segment, &seg, NULL) < 0 || seg->is_compressed)
        return false;
    int fd = es_segment_descriptor(db, seg, NULL);
    if (fd < 0)
        return false;
    bool has_header = es_pread(fd, header, sizeof header, at) == (ssize_t)sizeof header;
    note_length(db, seg, v, has_header);
    while (has_header && !fmt_frame_decode(header, sizeof header, &f) && f.index == index + 1) {
        if ((f.synced_index > v->index && f.synced_index > es_head_synced(db)) || f.index > es_head_appended(db))
            return true;
        at += f.frame_len;
        index = f.index;
        has_header = es_pread(fd, header, sizeof header, at) == (ssize_t)sizeof header;
    }
    return false;
}

/* Returns what changes when a writer uses the head page, which it has found to be current. 0: no writer can use it. */
static uint64_t head_progress(esdb *db) {
    return es_head_valid(db) || es_head_of_other_mount(db) ? 1 + es_head_appended(db) + es_head_synced(db) : 0;
}

static int visible_by_head(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    struct fmt_mark m;
    for (int tries = 0; tries < 100; tries++) { /* a writer may be publishing right now */
        uint64_t committed = es_head_committed(db);
        if (es_mark_find(db->head->synced_mark, committed, &m) ||
            es_mark_find(db->head->committed_mark, committed, &m)) {
            *out = up_to(&m);
            return 0;
        }
        if (es_mark_find(db->head->synced_mark, es_head_synced(db), &m) && committed == es_head_committed(db))
            break; /* it lags behind, without a mark */
    }
    return walk_to(db, es_head_committed(db), out, err);
}

/* Opens the newest segment with an intact header; *lost: the segment after it, whose header is damaged, or 0. */
static int last_readable(esdb *db, struct es_segment **seg, uint64_t *lost, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_some(db, &names, &count, err);
    if (rc < 0)
        return rc;
    size_t at = count;
    while (at > 1 && es_segment_get(db, names[at - 1], seg, NULL) == ESDB_ECORRUPT)
        at--;
    *lost = at < count ? names[at] : 0;
    rc = es_segment_get_current(db, names[at - 1], seg, err);
    free(names);
    return rc;
}

/* For a log that is damaged after s->end, or whose next segment is: everything intact is visible, and readers that
 * continue reach the damage. */
static struct es_horizon up_to_damage(const struct es_tail_scan *s, uint64_t lost) {
    bool told = lost || s->last.index > s->end.index || s->bad.index != 0;
    struct es_horizon v = up_to(s->last.index > s->end.index || lost || !s->bad.index ? &s->last : &s->bad);
    v.lost_segment = lost;
    if (!told) {
        v.damage = es_what_is_lost(s);
        v.damage_offset = s->fault ? s->fault_offset : s->end.end_offset;
    }
    return v;
}

/* After a remount, the last frames have either survived on the disk, or a writer that still uses the old head page is about to sync
 * them. A sync makes them durable in both cases, and needs no permission to write. */
static void confirm_after_remount(esdb *db, struct es_segment *seg, const struct es_tail_scan *s) {
    if (db->settings.replicated || db->confirmed_index >= s->end.index)
        return;
    int fd = es_segment_descriptor(db, seg, NULL);
    if (fd >= 0 && es_fdatasync(fd) == 0 && es_check_poison(db, NULL) == 0)
        db->confirmed_index = s->end.index;
}

/* Returns the newest frame that the scan, or a head page of another mount, shows to be committed. A daemon may still be using
 * that page, and the frames lag behind it. */
static uint64_t committed_on_node(esdb *db, const struct es_tail_scan *s) {
    struct es_horizon by_head, in_log;
    bool is_in_log = es_head_of_other_mount(db) && visible_by_head(db, &by_head, NULL) == 0 &&
                     by_head.index > s->committed && walk_to(db, by_head.index, &in_log, NULL) == 0 &&
                     in_log.checksum == by_head.checksum;
    return is_in_log ? by_head.index : s->committed;
}

/* Finds the newest whole frame by reading the log. */
static int scan_for_newest(esdb *db, uint64_t *index, struct esdb_error *err) {
    struct es_segment *seg;
    struct es_tail_scan s = {0};
    uint64_t lost;
    int rc = last_readable(db, &seg, &lost, err);
    if (rc == 0)
        rc = es_scan_tail_unlocked(db, seg, &s, err);
    *index = s.end.index;
    return rc;
}

/* A frame that is written during a scan can look like damage, even before the head page tells of it. */
static bool has_grown(esdb *db, const struct es_tail_scan *s) {
    uint64_t newest;
    return scan_for_newest(db, &newest, NULL) == 0 && newest > s->end.index;
}

/* Determines the visible part without a valid head page. If head is absent, or of another boot or place, no process has
 * written since the machine booted or the store was copied here: writers make it valid first. If it is damaged or of
 * another mount, a writer may be between writing and syncing: frames count once they are proven durable. */
static int visible_by_walk(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    uint64_t lost = 0, progress = head_progress(db);
    struct es_segment *seg;
    int rc = last_readable(db, &seg, &lost, err);
    if (rc < 0)
        return rc;
    const bool was_remounted = es_head_of_other_mount(db);
    bool at_rest = db->settings.backup || es_head_excludes_writers(db) || es_fs_of(db->dir) == ES_FS_READ_ONLY;
    at_rest = at_rest && es_check_poison(db, NULL) == 0; /* otherwise the newest frames may never have been durable */
    struct es_tail_scan s;
    rc = es_scan_tail_unlocked(db, seg, &s, err);
    if (rc < 0)
        return rc;
    es_head_look_again(db);                         /* it may have become valid meanwhile */
    bool damaged = lost || es_tail_damaged(db, &s); /* a later segment proves that this one was complete */
    if (es_head_valid(db) && visible_by_head(db, out, err) == 0 &&
        (head_progress(db) != progress || !head_is_old(db, out)))
        return 0; /* frames that a writer has synced since the walk are not missing */
    const bool met_writer = was_remounted && es_head_of_other_mount(db) &&
                            (head_progress(db) != progress || (damaged && has_grown(db, &s))) &&
                            visible_by_head(db, out, NULL) == 0;
    if (met_writer && out->index >= s.end.index)
        return 0; /* the same for a writer that has not noticed the remount */
    if (met_writer)
        damaged = false; /* all that it has committed is intact, and the rest has changed since the walk */
    if (was_remounted && !at_rest)
        confirm_after_remount(db, seg, &s);
    if (!damaged && !met_writer && !s.newer && !db->settings.replicated &&
        (at_rest || db->confirmed_index >= s.end.index))
        es_notice_hidden_frames(db, &s);
    if (damaged && !s.newer)
        *out = up_to_damage(&s, lost);
    else if (db->settings.replicated && !s.newer) /* frames that are durable here may not be committed */
        return walk_to(db, es_known_committed(db, seg, committed_on_node(db, &s), s.end.index), out, err);
    else if (at_rest || s.newer || s.proof >= s.end.index || db->confirmed_index >= s.end.index)
        *out = up_to(&s.end);
    else
        return walk_to(db, s.proof, out, err);
    if (!damaged && es_backup_is_unfinished(db)) {
        out->damage = es_unfinished_backup;
        out->damage_offset = out->end_offset;
    }
    out->newer = s.newer ? s.fault : NULL;
    out->newer_offset = s.fault_offset;
    return 0;
}

/* Returns whether a writer has synced through a head page of another mount since this handle walked the log. The walk has found
 * what was committed before, and the page tells what was committed since. */
static bool is_old_page_in_use(const esdb *db) {
    return db->remounted.has_walked && es_head_valid_but_for_mount(db) && es_head_synced(db) > db->remounted.synced;
}

/* Determines the visible part with a head page of another mount. A walk may have shown frames that the page does not call
 * committed yet, and those stay visible. */
static int visible_after_remount(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    struct es_remounted *r = &db->remounted;
    int rc;
    if (is_old_page_in_use(db)) {
        rc = visible_by_head(db, out, err);
        if (rc == 0 && out->index < r->shown_index)
            rc = walk_to(db, r->shown_index, out, err);
    } else {
        r->synced = es_head_synced(db);
        rc = visible_by_walk(db, out, err);
        r->has_walked = rc == 0;
    }
    if (rc == 0 && r->shown_index < out->index)
        r->shown_index = out->index;
    return rc;
}

/* Makes the head page valid as an appender does, but without changing the log, which only appenders do. Waits only
 * briefly: readers can do without it. */
static void revive(esdb *db) {
    int timeout_ms = db->lock_timeout_ms;
    unsigned flags = db->flags;
    struct es_tail tail;
    const bool were_fixed = es_fix_wait_limits(true);
    db->lock_timeout_ms = READER_TIMEOUT_MS;
    db->flags &= ~(unsigned)ESDB_APPEND; /* es_may_recover: this handle only reads for now */
    if (es_claim_mappings(db, NULL) == 0 && es_lock_bare(db, NULL) == 0) {
        es_head_look_again(db); /* an absent one is created once it can become valid */
        bool good = es_check_stands_alone(db, NULL) == 0 && es_tail_load(db, &tail, NULL) == 0;
        uint64_t generation = es_head_valid(db) ? es_head_generation(db) : 0;
        es_unlock_append(db);
        if (good)
            (void)es_commit(db, tail.mark.index, generation,
                            NULL); /* on failure, the reader keeps to what is durable */
    }
    db->flags = flags;
    db->lock_timeout_ms = timeout_ms;
    es_fix_wait_limits(were_fixed);
}

bool es_horizon_stamp_head(esdb *db) {
    if (!es_writable(db) || db->settings.replicated)
        return false;
    const bool is_due = es_head_lacks_stamp(db) || (es_head_of_other_mount(db) && !es_may_recover(db));
    if (is_due)
        revive(db);
    return is_due && es_head_valid(db) && !es_head_lacks_stamp(db);
}

int es_horizon_is_whole(esdb *db, const struct es_horizon *v, struct esdb_error *err) {
    struct es_segment *lost;
    if (v->newer)
        return es_fail_newer(db, v->segment, v->newer_offset, v->newer, err);
    if (v->damage)
        return es_fail_offset(err, ESDB_ECORRUPT, db, v->segment, v->damage_offset, "%s", v->damage);
    int rc = v->lost_segment ? es_segment_get(db, v->lost_segment, &lost, err) : 0;
    return rc == 0 && v->lost_segment ? es_fail_unconnected(db, v->lost_segment, v->index, err) : rc;
}

static int find_horizon(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    if (db->copies_up || !es_head_valid(db))
        es_head_look_again(db);
    int rc = es_head_valid(db) ? 0 : es_check_read(db, err);
    if (rc < 0)
        return rc;
    if (!es_head_valid(db) && es_writable(db) && !(db->settings.replicated && is_old_page_in_use(db)))
        revive(db);
    if (!es_head_valid(db))
        return es_head_of_other_mount(db) ? visible_after_remount(db, out, err) : visible_by_walk(db, out, err);
    uint64_t progress = head_progress(db);
    rc = visible_by_head(db, out, err);
    if (rc < 0 || !head_is_old(db, out))
        return rc;
    if (es_writable(db))
        revive(db);
    if (!es_head_valid(db))
        return visible_by_walk(db, out, err);
    rc = visible_by_head(db, out, err);
    if (rc < 0 || head_progress(db) != progress || !head_is_old(db, out))
        return rc;
    struct es_horizon walked; /* even an old head page is right about what it calls synced */
    if (visible_by_walk(db, &walked, NULL) == 0 && walked.index > out->index)
        *out = walked;
    return 0;
}

/* A node may replace a segment that the handle has open with a peer's (replica/segment_install.c). The head page is invalid
 * meanwhile. Then it has another generation, and hides the whole segment for a while. The handle keeps to the abandoned file until
 * the new one shows more, so that no event that it has seen disappears. */
static int follow_replacement(esdb *db, struct es_horizon *v, struct esdb_error *err) {
    if (!db->settings.replicated)
        return 0;
    struct es_replaced *r = &db->replaced;
    const uint64_t generation = es_head_valid(db) ? es_head_generation(db) : 0;
    struct es_segment *old = generation != 0 && generation == r->generation ? NULL : es_segment_find_abandoned(db);
    if (!old) {
        r->generation = generation;
    } else if (v->index <= r->seen_index) {
        return walk_to(db, r->seen_index, v, err);
    } else if (generation != 0 || v->segment != old->name) { /* otherwise a walk has found *v in the old file */
        es_segment_set_aside(db, old);
        return es_horizon(db, v, err);
    }
    if (r->seen_index < v->index)
        r->seen_index = v->index;
    return 0;
}

int es_horizon(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    uint64_t generation;
    int rc;
    do { /* an installation that begins after the wait changes the generation */
        generation = es_head_generation(db);
        rc = es_installation_await(db, err);
        if (rc == 0)
            rc = find_horizon(db, out, err);
    } while (rc == 0 && db->settings.replicated && es_head_generation(db) != generation);
    return rc == 0 ? follow_replacement(db, out, err) : rc;
}

/* Even an old head page is right about what it calls synced, so this usually needs no system call. */
int es_horizon_reaching(esdb *db, uint64_t end_position, struct es_horizon *out, struct esdb_error *err) {
    if (!db->copies_up && es_head_valid(db) && visible_by_head(db, out, NULL) == 0 && out->end_position >= end_position)
        return follow_replacement(db, out, err);
    return es_horizon(db, out, err);
}

/* Syncs what was appended, unless another process is doing so. If a writer died during its sync, this writes its frames back
 * first, as an appender does, which changes none of their bytes. */
static int help_to_commit(esdb *db, struct esdb_error *err) {
    unsigned flags = db->flags;
    uint32_t round = 0;
    if (!es_writable(db) || !es_head_valid(db) || es_claim_mappings(db, NULL) < 0 || es_try_lock_sync(db) != 0)
        return 0;
    db->flags |= ESDB_APPEND;
    int rc = es_lead(db, &round, err);
    db->flags = flags;
    es_unlock_sync_quietly(db);
    es_head_wake_round(db, round);
    return rc;
}

static bool is_time_up(const esdb *db, const struct es_wait *wait) {
    return !es_wait_goes_on(wait, "%s: its newest events are not durable yet", db->path);
}

static int fail_unsettled(esdb *db, struct esdb_error *err) {
    if (es_lock_is_held(db, ES_LOCK_SYNC))
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is still syncing the log; try again", db->path);
    return es_fail(err, ESDB_EUNAVAILABLE,
                   "%s: a writer has left events that are not durable yet; they appear with the next append%s",
                   db->path, es_writable(db) ? "" : ", or when a user who may write reads with --consistent");
}

int es_horizon_settle(esdb *db, int timeout_ms, struct esdb_error *err) {
    const struct es_wait wait = es_wait_begin((uint64_t)timeout_ms);
    uint64_t newest = 0;
    struct es_horizon v;
    int rc = es_horizon(db, &v, err);
    if (rc < 0)
        return rc;
    if (es_head_valid(db) && !head_is_old(db, &v))
        newest = es_head_appended(db);
    else
        rc = scan_for_newest(db, &newest, err);
    for (unsigned tries = 0; rc == 0 && v.index < newest; tries++) {
        if (tries > 0 && is_time_up(db, &wait))
            return fail_unsettled(db, err);
        if (tries > 0)
            es_sleep_ms(POLL_MS);
        rc = es_check_poison(db, err);
        if (rc == 0)
            rc = help_to_commit(db, err);
        if (rc == 0)
            rc = es_horizon(db, &v, err);
    }
    return rc;
}

int es_horizon_all(esdb *db, struct es_horizon *out, struct esdb_error *err) {
    const struct es_wait wait = es_wait_begin((uint64_t)db->lock_timeout_ms);
    uint64_t newest;
    for (;;) {
        const bool page_tells_all = is_old_page_in_use(db);
        int rc = es_horizon(db, out, err);
        if (rc == 0)
            rc = es_horizon_is_whole(db, out, err);
        if (rc < 0 || es_head_valid(db) || page_tells_all || db->settings.replicated)
            return rc;
        rc = scan_for_newest(db, &newest, err);
        if (rc < 0 || out->index >= newest)
            return rc;
        rc = es_check_poison(db, err);
        if (rc < 0)
            return rc;
        if (is_time_up(db, &wait))
            return es_fail(err, ESDB_EUNAVAILABLE, "%s: its newest events are not known to be durable", db->path);
        es_sleep_ms(POLL_MS);
    }
}

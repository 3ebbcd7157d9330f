#include "libcore/log/recover.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/files/active_segment.h"
#include "libcore/files/raft_state.h"
#include "libcore/files/seams.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/quarantine.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"

int es_rewrite(esdb *db, const struct fmt_mark *from, uint64_t upto, struct esdb_error *err) {
    assert(db->holds_sync && es_may_recover(db));
    struct es_buffer b = {0};
    struct fmt_mark m = *from;
    int rc = 0;
    while (rc == 0 && m.index < upto) {
        struct fmt_frame f;
        size_t bad;
        const char *wrong;
        b.len = 0;
        if ((rc = es_buffer_reserve(&b, FMT_FRAME_HEADER_SIZE)) < 0)
            break;
        ssize_t n = es_pread(db->active.fd, b.at, FMT_FRAME_HEADER_SIZE, m.end_offset);
        wrong = n < 0 ? "cannot be read" : fmt_frame_decode(b.at, (size_t)n, &f);
        if (!wrong && (rc = es_buffer_reserve(&b, f.frame_len)) < 0)
            break;
        if (!wrong && es_pread(db->active.fd, b.at, f.frame_len, m.end_offset) != (ssize_t)f.frame_len)
            wrong = "cannot be read";
        if (!wrong) /* the bytes may have changed between the two reads: the second ones count */
            wrong = fmt_frame_decode(b.at, f.frame_len, &f);
        if (!wrong && (f.index != m.index + 1 || f.prev_checksum != m.checksum))
            wrong = "does not chain";
        if (!wrong)
            wrong = fmt_frame_check(&f, b.at, &bad);
        if (wrong) {
            rc = es_poison(db, "an appended frame is no longer intact", -EIO, err);
            break;
        }
        rc = es_pwrite(db->active.fd, b.at, f.frame_len, m.end_offset);
        if (rc < 0)
            rc = es_write_failed(db, "writing back the log", rc, err);
        m.index = f.index;
        m.checksum = f.checksum;
        m.end_offset += f.frame_len;
        if (fmt_frame_is_hole(&f)) { /* the last segment of a node that was installing fetched ones */
            struct fmt_hole hole;
            fmt_hole_decode(b.at + f.header_len, &hole);
            m.index = hole.last_index;
            m.checksum = hole.carried_checksum;
        }
    }
    es_buffer_release(&b);
    return rc == -ENOMEM ? es_fail(err, rc, "%s", db->path) : rc;
}

uint64_t es_known_committed(esdb *db, const struct es_segment *seg, uint64_t by_frames, uint64_t end_index) {
    struct es_raft_state state;
    uint64_t committed = by_frames, *names;
    size_t count;
    if (es_raft_state_load(db, &state, NULL) == 0 && state.committed > committed)
        committed = state.committed;
    /* The segment may be new: check the previous one too. */
    if (by_frames == 0 && es_segment_list_until(db, seg->name - 1, &names, &count, NULL) == 0) {
        struct es_segment *before;
        struct es_tail_scan s;
        if (count > 0 && es_segment_get_current(db, names[count - 1], &before, NULL) == 0) {
            es_scan_tail(before, db->settings.incarnation, &s);
            if (s.committed > committed)
                committed = s.committed;
        }
        free(names);
    }
    return committed < end_index ? committed : end_index;
}

/* For appenders: quarantines and zeroes what an unfinished append left, and rewrites frames that may have been only in
 * the page cache. */
static int recover_log(esdb *db, struct es_segment *seg, const struct es_tail_scan *s, struct esdb_error *err) {
    struct fmt_mark begin = es_mark_after(seg, 0);
    bool durable = db->settings.user.durability == ESDB_DURABLE; /* otherwise nothing is proven: rewrite everything */
    int rc = es_set_aside(db, s, err);
    if (rc < 0)
        return rc;
    rc = es_zero_rest(db, s->end.end_offset);
    if (rc < 0)
        return es_write_failed(db, "zeroing an incomplete append", rc, err);
    rc = es_rewrite(db, durable ? &s->from : &begin, s->end.index, err);
    if (rc < 0 || !durable) /* after a bad frame nothing is published, head stays invalid (model: OLD_REBUILDPOISON) */
        return rc;
    rc = es_fdatasync(db->active.fd);
    return rc < 0 ? es_poison(db, "syncing the log", rc, err) : 0;
}

/* For readers, which write nothing: the same frames must be there after the page cache was written to disk and read
 * back. This is certain if no process can have written since the machine booted or the store was copied. */
static int confirm_log(esdb *db, struct es_segment *seg, const struct es_tail_scan *s, bool at_rest,
                       struct esdb_error *err) {
    struct es_tail_scan again;
    if (db->settings.user.durability == ESDB_NOT_DURABLE)
        return 0;
    int rc = es_fdatasync(db->active.fd);
    if (rc < 0)
        return es_poison(db, "syncing the log", rc, err);
    if (at_rest)
        return 0;
    es_drop_cache(db->active.fd);
    rc = es_scan_tail_unlocked(db, seg, &again, err);
    if (rc == 0 && (again.end.index != s->end.index || again.end.checksum != s->end.checksum))
        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s: the log on disk is incomplete", db->path);
    return rc;
}

/* For readers, if an unfinished append follows, which only a writer may remove: the head page stays as it is, but the
 * complete frames before it become durable, so that they may be returned. */
static int confirm_before_rest(esdb *db, struct es_segment *seg, const struct es_tail_scan *s, bool at_rest,
                               struct esdb_error *err) {
    int rc = es_active_open(db, seg->name, err);
    if (rc == 0)
        rc = confirm_log(db, seg, s, at_rest, err);
    if (rc < 0)
        return rc;
    db->confirmed_index = s->end.index;
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: the log ends with an incomplete append", db->path);
}

/* A new generation tells the writers that wait for a sync that their frames may be gone, and they fail. A page that is rebuilt
 * only for its stamp spares them that, so that neither an upgrade nor a clean remount interrupts a running writer. */
static uint64_t choose_generation(const esdb *db, const struct es_tail_scan *s) {
    bool is_for_stamp = es_head_lacks_stamp(db) || (es_head_valid_but_for_mount(db) && !es_head_poisoned(db));
    bool may_stay = is_for_stamp && es_head_has_other_writers(db) && s->end.index >= es_head_appended(db);
    return may_stay ? es_head_generation(db) : ES_NEW_GENERATION;
}

/* The disk may still hold a page without a stamp, which readers would trust after the next mount. */
static int sync_stamp(const esdb *db, struct esdb_error *err) {
    if (db->mount == 0 || db->settings.user.durability == ESDB_NOT_DURABLE)
        return 0;
    int rc = es_fsync(db->head_fd);
    return rc < 0 ? es_fail(err, rc, "%s/head", db->path) : 0;
}

/* Rebuilds the head page after a scan that found no damage. The sync lock is held too. */
static int rebuild_from(esdb *db, struct es_segment *seg, const struct es_tail_scan *s, bool poisoned,
                        struct esdb_error *err) {
    bool at_rest = es_head_excludes_writers(db);
    if (!es_may_recover(db) && s->rest_end > s->end.end_offset)
        return confirm_before_rest(db, seg, s, at_rest, err);
    int rc = es_head_refresh(db, err);
    if (rc < 0)
        return rc;
    const uint64_t generation = choose_generation(db, s);
    es_head_invalidate(db);
    rc = es_active_open(db, seg->name, err);
    if (rc == 0)
        rc = es_may_recover(db) ? recover_log(db, seg, s, err) : confirm_log(db, seg, s, at_rest, err);
    if (rc < 0)
        return rc;
    if (s->end.frame_offset == 0 && (rc = es_fsync(db->log)) < 0) /* its creator may have died before this sync */
        return es_write_failed(db, "syncing the log's directory", rc, err);
    if (generation != ES_NEW_GENERATION)
        es_live_retire_file(db, seg->name);
    es_live_discard(db, seg->name);
    uint64_t committed =
        db->settings.replicated ? es_known_committed(db, seg, s->committed, s->end.index) : FMT_COMMITTED_IS_SYNCED;
    rc = es_head_renew(db, &s->end, committed, poisoned, generation, err);
    return rc == 0 ? sync_stamp(db, err) : rc;
}

int es_rebuild(esdb *db, struct esdb_error *err) {
    assert(db->holds_append);
    int rc = es_check_poison(db, err);
    if (rc == 0)
        rc = es_lock_sync(db, err);
    if (rc < 0)
        return rc;
    rc = es_renew(db, NULL, err);
    es_unlock_sync(db);
    return rc;
}

/* Returns whether damage that a person has asked to repair may be quarantined: nothing proves that it was durable, and
 * either no complete frames follow, or it looks like the result of a power cut, or the head page shows that it was
 * never acknowledged. */
static bool may_set_aside(const esdb *db, const struct es_repair *repair, const struct es_tail_scan *s) {
    return repair && es_tail_proof(db, s) <= s->end.index && !es_next_is_missing(db, s) &&
           (repair->head_was_valid || s->unfinished || s->last.index == s->end.index);
}

int es_renew(esdb *db, const struct es_repair *repair, struct esdb_error *err) {
    assert(db->holds_append && db->holds_sync);
    struct es_segment *seg;
    struct es_tail_scan s;
    int rc = es_segment_of_frame(db, UINT64_MAX, &seg, err);
    if (rc < 0)
        return rc;
    rc = es_scan_tail_unlocked(db, seg, &s, err);
    if (rc < 0)
        return rc;
    if (s.newer)
        return es_fail_newer(db, seg->name, s.fault_offset, s.fault, err);
    if (es_tail_damaged(db, &s) && !may_set_aside(db, repair, &s))
        return es_fail_lost(db, &s, err);
    rc = es_note_covered_files(db, err); /* with a valid head page, nothing else shows that the store is a copy */
    if (rc < 0)
        return rc;
    if (!db->settings.replicated && (rc = es_check_chain(db, err)) < 0)
        return rc;
    return rebuild_from(db, seg, &s, repair != NULL, err);
}

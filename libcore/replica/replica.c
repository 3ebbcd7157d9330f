#include "libcore/replica/replica_internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/event.h"
#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/append/remote.h"
#include "libcore/append/roll.h"
#include "libcore/files/active_segment.h"
#include "libcore/index/directory.h"
#include "libcore/index/live.h"
#include "libcore/index/version_cache.h"
#include "libcore/index/zone_file.h"
#include "libcore/log/channels.h"
#include "libcore/log/commit.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/lock.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"
#include "libcore/store/store.h"

#define LOCK_TIMEOUT_MS 500 /* the daemon answers nobody while it waits */

/* ---- finding frames ---- */

void es_replica_remember(struct es_replica *r, uint8_t kind) {
    const struct es_tail *t = &r->tail;
    r->ring[t->mark.index % ES_REPLICA_RING] =
        (struct es_replica_frame){.mark = t->mark, .term = t->term, .kind = kind, .rolls = t->rolled};
    if (r->ring_first == 0 || r->ring_first > t->mark.index)
        r->ring_first = t->mark.index;
    if (t->mark.index - r->ring_first >= ES_REPLICA_RING)
        r->ring_first = t->mark.index - ES_REPLICA_RING + 1;
}

/* Advances w to frame `index`, or to the hole that has replaced it. False: the segment ends earlier. */
static bool seek(struct fmt_walk *w, uint64_t index) {
    struct fmt_frame f;
    while (w->index < index && fmt_walk_peek(w, &f) == FMT_OK) {
        struct fmt_hole hole = {0};
        if (fmt_frame_is_hole(&f))
            fmt_hole_decode(w->base + w->offset + f.header_len, &hole);
        if (hole.last_index >= index)
            return true;
        fmt_walk_pass(w, &f);
    }
    return w->index == index;
}

/* Positions a walk before frame `index` or its hole, in the segment that contains it. */
static int walk_to(struct es_replica *r, uint64_t index, struct es_segment **out, struct fmt_walk *w,
                   struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    if (r->reading.segment && r->reading.walk.index <= index && !r->reading.walk.rolled) {
        *out = r->reading.segment;
        *w = r->reading.walk;
        if (es_segment_grow(r->db, *out, err) == 0)
            w->size = (size_t)(*out)->size;
        if (seek(w, index) && !w->rolled)
            return 0;
    }
    int rc = es_segment_list(r->db, &names, &count, err);
    if (rc < 0)
        return rc;
    while (count > 1 && names[count - 1] > index)
        count--;
    rc = count ? es_segment_get(r->db, names[count - 1], out, err) : ESDB_ECORRUPT;
    free(names);
    if (rc == 0)
        rc = es_segment_grow(r->db, *out, err);
    if (rc < 0)
        return rc;
    es_segment_walk(*out, w);
    return seek(w, index) ? 0 : ESDB_ENOTFOUND;
}

/* Reads the frame at w, and advances w past it. For a hole, *out describes the last frame that it replaces. */
static int take(struct es_replica *r, struct es_segment *seg, struct fmt_walk *w, struct es_replica_frame *out,
                struct fmt_frame *f) {
    size_t at = w->offset;
    if (fmt_walk_peek(w, f) != FMT_OK)
        return ESDB_ENOTFOUND;
    fmt_walk_pass(w, f);
    *out = (struct es_replica_frame){.mark = {.index = w->index - 1,
                                              .segment = seg->name,
                                              .frame_offset = at,
                                              .end_offset = w->offset,
                                              .end_position = w->position,
                                              .last_epoch_us = w->last_epoch_us,
                                              .checksum = w->prev_checksum},
                                     .term = w->term,
                                     .kind = f->kind,
                                     .rolls = w->rolled};
    r->reading.segment = seg;
    r->reading.walk = *w;
    r->reading.frame = *out;
    if (fmt_frame_is_hole(f) && out->mark.index > r->compacted)
        r->compacted = out->mark.index;
    return 0;
}

int es_replica_search(struct es_replica *r, uint64_t index, struct es_segment **seg, struct es_replica_frame *out,
                      struct esdb_error *err) {
    struct fmt_walk w;
    struct fmt_frame f;
    int rc = walk_to(r, index, seg, &w, err);
    return rc == 0 ? take(r, *seg, &w, out, &f) : rc;
}

bool es_replica_look(struct es_replica *r, uint64_t index, struct es_replica_frame *out) {
    struct es_segment *seg;
    struct es_replica_frame f;
    if (index == 0 || index > r->tail.mark.index)
        return false;
    int rc = 0;
    if (es_replica_in_ring(r, index))
        f = r->ring[index % ES_REPLICA_RING];
    else
        rc = es_replica_search(r, index, &seg, &f, NULL);
    if (rc != 0) {
        es_replica_pass_damage(r, index, rc == ESDB_ENOTFOUND ? ESDB_ECORRUPT : rc);
        return es_replica_look_behind(r, index, out);
    }
    if (f.mark.index == index) /* otherwise it is inside a hole */
        *out = f;
    return f.mark.index == index;
}

/* Checks a frame before it is used. Damage on this disk must not reach other nodes. */
static int check_frame(const struct es_replica *r, struct es_segment *seg, const struct fmt_mark *m, size_t len,
                       struct esdb_error *err) {
    const unsigned char *at = seg->map + m->frame_offset;
    es_segment_need(seg, m->frame_offset, len);
    struct fmt_frame f;
    size_t bad = 0;
    const char *wrong = fmt_frame_decode(at, len, &f);
    if (!wrong)
        wrong = fmt_frame_check(&f, at, &bad);
    return wrong ? es_fail_offset(err, ESDB_ECORRUPT, r->db, m->segment, m->frame_offset + bad, "%s", wrong) : 0;
}

int es_replica_walk_on(struct es_replica *r, uint64_t *index, es_replica_walk_fn *fn, void *context,
                       struct esdb_error *err) {
    struct es_segment *seg;
    struct fmt_walk w;
    while (*index <= r->tail.mark.index) {
        struct es_replica_frame found;
        struct fmt_frame f;
        int rc = walk_to(r, *index, &seg, &w, err);
        while (rc == 0 && *index <= r->tail.mark.index && (rc = take(r, seg, &w, &found, &f)) == 0) {
            const unsigned char *payload = seg->map + found.mark.frame_offset + f.header_len;
            bool membership = f.kind == FMT_FRAME_CONFIGURATION;
            if (membership || !fn)
                rc = check_frame(r, seg, &found.mark, f.frame_len, err);
            if (rc == 0 && fn)
                rc = fn(context, &f, membership ? payload : NULL, membership ? f.frame_len - f.header_len : 0);
            if (rc == 0)
                *index = w.index; /* after a hole, by more than one */
            if (w.rolled)
                break;
        }
        if (rc == ESDB_ENOTFOUND)
            return es_fail_offset(err, ESDB_ECORRUPT, r->db, seg->name, w.offset, "frame %llu is missing, or damaged",
                                  (unsigned long long)*index);
        if (rc != 0)
            return rc;
        es_segment_forget(seg, 0, (size_t)seg->size); /* a long walk would fill memory */
    }
    return 0;
}

int es_replica_walk(struct es_replica *r, uint64_t first, es_replica_walk_fn *fn, void *context,
                    struct esdb_error *err) {
    return es_replica_walk_on(r, &first, fn, context, err);
}

int es_replica_check(struct es_replica *r, uint64_t first, struct esdb_error *err) {
    return es_replica_walk(r, first, NULL, NULL, err);
}

int es_replica_check_trail(struct es_replica *r, uint64_t *first, struct esdb_error *err) {
    return es_replica_walk_past_damage(r, first, NULL, NULL, err);
}

/* ---- opening ---- */

static int fill_ring(void *context, const struct fmt_frame *f, const unsigned char *payload, size_t len) {
    struct es_replica *r = context;
    (void)payload;
    (void)len;
    struct es_replica_frame *slot = &r->ring[r->reading.frame.mark.index % ES_REPLICA_RING];
    *slot = r->reading.frame;
    if (f->committed_index > r->committed)
        r->committed = f->committed_index;
    if (slot->mark.segment <= r->compacted && slot->mark.index > r->committed)
        r->committed = slot->mark.index; /* a segment with a hole is completely committed */
    return 0;
}

/* Makes the whole log durable: everything that raft counts as stored must be. */
int es_replica_sync_all(struct es_replica *r, struct esdb_error *err) {
    int rc = es_lock_sync_untimed(r->db, err);
    if (rc < 0)
        return rc;
    rc = es_lead(r->db, NULL, err);
    if (rc == 0 && es_head_synced(r->db) < r->tail.mark.index)
        rc = es_fail(err, ESDB_EUNAVAILABLE, "%s: the log could not be made durable", r->db->path);
    es_unlock_sync(r->db);
    return rc;
}

/* Returns the newest frame that readers are shown already; index 0: none. The frames and raft/state lag behind that, so without
 * it, events would vanish until a leader commits them again. */
static struct fmt_mark find_published(const esdb *db) {
    struct fmt_mark m = {0};
    if (es_head_valid(db))
        es_mark_find(db->head->committed_mark, es_head_committed(db), &m);
    return m;
}

static bool is_in_log(struct es_replica *r, const struct fmt_mark *m) {
    struct es_replica_frame f;
    return es_replica_look(r, m->index, &f) && f.mark.checksum == m->checksum;
}

static int load(struct es_replica *r, struct esdb_error *err) {
    esdb *db = r->db;
    const struct fmt_mark published = find_published(db); /* first, because a rebuild of the head page forgets it */
    int rc = es_tail_load(db, &r->tail, err);
    if (rc == 0)
        rc = es_replica_sync_all(r, err);
    if (rc == 0)
        rc = es_raft_state_load(db, &r->state, err);
    if (rc == 0)
        rc = es_raft_state_renew(db, &r->state, err);
    if (rc < 0)
        return rc;
    uint64_t last = r->tail.mark.index, first = last > ES_REPLICA_RING ? last - ES_REPLICA_RING + 1 : 1;
    r->committed = r->state.committed;
    if (last > 0)
        rc = es_replica_walk_past_damage(r, &first, fill_ring, r, err);
    if (rc < 0)
        return rc;
    r->ring_first = first <= last ? first : 0;
    if (published.index > r->committed && is_in_log(r, &published))
        r->committed = published.index;
    if (r->committed > last)
        return es_fail(err, ESDB_ECORRUPT, "%s: frames up to %llu were committed, but the log ends at frame %llu",
                       db->path, (unsigned long long)r->committed, (unsigned long long)last);
    struct es_replica_frame f;
    if (r->committed > 0 && es_replica_look(r, r->committed, &f))
        es_publish_committed(db, &f.mark);
    else
        es_word_set(&db->head->committed, 0);
    es_head_wake(db);
    if (r->state.cut != 0 && r->state.cut <= last) /* a truncation was interrupted */
        return es_replica_cut(r, r->state.cut, err);
    if (r->state.cut != 0) {
        r->state.cut = 0;
        rc = es_replica_save(r, err);
    }
    return rc;
}

/* Another daemon will keep the lock. Any other holder, such as a reader that rebuilds the head page, needs as long as the disk
 * does, and gets the usual time-out. */
static int lock_log(esdb *db, struct esdb_error *err) {
    int other_daemon = es_connect_local(db->dir, ES_SOCKET);
    if (other_daemon >= 0)
        esdb_set_lock_timeout(db, LOCK_TIMEOUT_MS);
    es_close(&other_daemon);
    const int rc = es_lock_append(db, err);
    esdb_set_lock_timeout(db, LOCK_TIMEOUT_MS);
    return rc;
}

int es_replica_open(const char *path, struct es_replica **out, struct esdb_error *err) {
    struct es_replica *r = calloc(1, sizeof *r);
    if (!r)
        return es_fail(err, -ENOMEM, "%s", path);
    es_leave_reads_unchecked(); /* this process would wait for itself */
    int rc = es_open(path, ESDB_APPEND, &r->db, err);
    if (rc < 0)
        goto err_closed;
    if (!r->db->settings.replicated)
        rc = es_fail(err, ESDB_ENOTFOUND, "%s: is not a replicated store", path);
    if (rc == 0)
        rc = lock_log(r->db, err);
    if (rc < 0)
        goto err_open;
    r->db->borrowers++; /* because of r->reading */
    rc = load(r, err);
    if (rc < 0)
        goto err_locked;
    *out = r;
    return 0;
err_locked:
    es_unlock_append(r->db);
err_open:
    esdb_close(r->db);
err_closed:
    free(r);
    return rc;
}

void es_replica_close(struct es_replica *r) {
    if (!r)
        return;
    es_unlock_append(r->db);
    esdb_close(r->db);
    free(r);
}

esdb *es_replica_db(struct es_replica *r) {
    return r->db;
}

struct es_raft_state *es_replica_state(struct es_replica *r) {
    return &r->state;
}

int es_replica_save(struct es_replica *r, struct esdb_error *err) {
    return es_raft_state_save(r->db, &r->state, err);
}

uint64_t es_replica_last(const struct es_replica *r) {
    return r->tail.mark.index;
}

uint64_t es_replica_committed(const struct es_replica *r) {
    return r->committed;
}

/* ---- writing ---- */

/* Creates the next segment if the last frame has ended one. That needs the sync lock, which `lock` takes. */
static int begin_segment(struct es_replica *r, int (*lock)(esdb *, struct esdb_error *), struct esdb_error *err) {
    if (!r->tail.rolled)
        return 0;
    int rc = lock(r->db, err);
    if (rc < 0)
        return rc;
    rc = es_next_segment(r->db, &r->tail, err);
    es_unlock_sync(r->db);
    return rc;
}

/* Gives a time-out a code of its own, because other causes of ESDB_EUNAVAILABLE do not pass by themselves. */
static int lock_sync_unless_busy(esdb *db, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = es_lock_sync(db, &why);
    if (rc == ESDB_EUNAVAILABLE)
        return es_fail(err, -EAGAIN, "%s: the log is still being synced", db->path);
    return es_pass_on(err, rc, &why);
}

int es_replica_reserve(struct es_replica *r, size_t len, struct esdb_error *err) {
    int rc = begin_segment(r, lock_sync_unless_busy, err);
    if (rc == 0)
        rc = es_active_open(r->db, r->tail.mark.segment, err);
    if (rc < 0)
        return rc;
    rc = es_active_allocate(r->db, r->tail.mark.end_offset + len);
    return rc < 0 ? es_write_failed(r->db, "allocating space for the log", rc, err) : 0;
}

int es_replica_prepare(struct es_replica *r, esdb_batch *b, unsigned flags, uint64_t term, const unsigned char **frame,
                       size_t *len, struct esdb_receipt *receipt, struct esdb_error *err) {
    struct fmt_frame f;
    r->prepared = NULL;
    int rc = begin_segment(r, es_lock_sync, err);
    if (rc == 0)
        rc = es_prepare_frame(r->db, b, flags, &r->tail, term, &f, receipt, err);
    if (rc != 0)
        return rc;
    fmt_frame_encode(&f, b->frame.at);
    r->prepared = b;
    *frame = b->frame.at;
    *len = b->frame.len;
    return 0;
}

void es_replica_forget_prepared(struct es_replica *r, const esdb_batch *b) {
    if (r->prepared == b)
        r->prepared = NULL;
}

/* Records in the head page that the frame contains tombstones, so that readers look for them. */
static void note_tombstones(struct es_replica *r, const struct fmt_frame *f, const unsigned char *frame) {
    struct fmt_event e;
    size_t at = f->header_len;
    for (uint32_t i = 0; i < f->count; i++) {
        if (fmt_event_decode(frame + at, f->frame_len - at, &e) != NULL)
            return;
        if (fmt_is_meta(e.stream_id)) {
            es_head_set_tombstones(r->db, f->first_position + f->count);
            return;
        }
        at += e.event_len;
    }
}

/* Sets bytes 96 .. 112 of a frame, which describe this disk. */
static void set_local(const struct es_replica *r, const struct fmt_frame *f, unsigned char *frame) {
    uint64_t synced = es_known_synced(r->db);
    fmt_put64(frame + 96, synced);
    fmt_put64(frame + 104, fmt_fold(f->checksum, synced));
}

int es_replica_append(struct es_replica *r, const unsigned char *frame, size_t len, struct esdb_error *err) {
    struct es_tail *t = &r->tail;
    struct fmt_frame f;
    esdb_batch *b = r->prepared && r->prepared->frame.at == frame ? r->prepared : NULL;
    unsigned char *copy;
    const char *wrong = fmt_frame_decode(frame, len, &f);
    if (!wrong && f.frame_len != len)
        wrong = "frame length does not match";
    if (!wrong &&
        (f.index != t->mark.index + 1 || f.prev_checksum != t->mark.checksum ||
         f.first_position != t->mark.end_position || f.last_epoch_us < t->mark.last_epoch_us || f.term < t->term))
        wrong = "frame does not continue the log";
    if (wrong)
        return es_fail(err, ESDB_ECORRUPT, "%s: frame %llu: %s", r->db->path, (unsigned long long)t->mark.index + 1,
                       wrong);
    int rc = begin_segment(r, es_lock_sync_untimed, err);
    if (rc == 0)
        rc = es_replica_reserve(r, len, err);
    if (rc < 0)
        return rc;
    if (f.kind == FMT_FRAME_EVENTS && !b)
        note_tombstones(r, &f, frame);
    else if (b && es_batch_has_tombstones(b))
        es_head_set_tombstones(r->db, f.first_position + f.count);
    copy = b ? b->frame.at : malloc(len);
    if (!copy)
        return es_fail(err, -ENOMEM, "%s", r->db->path);
    if (!b)
        memcpy(copy, frame, len);
    set_local(r, &f, copy);
    rc = es_write_frame(r->db, copy, &f, b, t, err);
    if (!b)
        free(copy);
    r->prepared = NULL;
    if (rc == 0)
        es_replica_remember(r, f.kind);
    return rc;
}

int es_replica_append_made(struct es_replica *r, uint8_t kind, uint8_t flags, uint64_t term,
                           const unsigned char *payload, size_t len, struct esdb_error *err) {
    struct fmt_frame f = fmt_frame_after(&r->tail.mark, term, r->db->settings.incarnation, r->committed, es_clock_us());
    f.kind = kind;
    f.flags = flags;
    f.frame_len = (uint32_t)(FMT_FRAME_HEADER_SIZE + len);
    f.payload_checksum = fmt_checksum(payload, len);
    unsigned char *frame = malloc(f.frame_len);
    if (!frame)
        return es_fail(err, -ENOMEM, "%s", r->db->path);
    if (len)
        memcpy(frame + FMT_FRAME_HEADER_SIZE, payload, len);
    fmt_frame_encode(&f, frame);
    int rc = es_replica_append(r, frame, f.frame_len, err);
    free(frame);
    return rc;
}

/* ---- truncating ---- */

/* Removes the segments after the one that is kept, newest first, so that the log has no gap if this is interrupted. */
static int remove_segments(struct es_replica *r, uint64_t after, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(r->db, &names, &count, err);
    if (rc < 0)
        return rc;
    bool some = count > 0 && names[count - 1] > after;
    if (some) {
        es_active_close(r->db);
        es_live_close(r->db);
    }
    for (; rc == 0 && count > 0 && names[count - 1] > after; count--) {
        char name[ES_NAME_SIZE];
        es_segment_name(names[count - 1], ES_NAME_INDEX, name);
        if ((rc = es_unlink_if_present(r->db->log, name)) < 0)
            break;
        es_live_discard(r->db, names[count - 1]);
        es_zone_file_remove(r->db, names[count - 1]);
        es_segment_name(names[count - 1], ES_NAME_LOG, name);
        rc = es_unlinkat(r->db->log, name);
    }
    free(names);
    if (rc == 0 && some)
        rc = es_fsync(r->db->log);
    return rc < 0 ? es_write_failed(r->db, "removing uncommitted segments", rc, err) : 0;
}

static void remove_indexes(esdb *db, uint64_t segment) {
    char name[ES_NAME_SIZE];
    es_segment_name(segment, ES_NAME_INDEX, name);
    (void)es_unlinkat(db->log, name);
    es_live_discard(db, segment);
    es_zone_file_remove(db, segment);
}

/* Makes the segment of *m the last one, and opens it. The head page is invalid afterwards. */
static int go_back_to(struct es_replica *r, const struct fmt_mark *m, struct esdb_error *err) {
    int rc = es_head_lower(r->db, m); /* first: an old head page must not prove frames that are being removed */
    if (rc < 0)
        return es_write_failed(r->db, "syncing head", rc, err);
    rc = remove_segments(r, m->segment, err);
    return rc == 0 ? es_active_open(r->db, m->segment, err) : rc;
}

/* Truncates the log after *m; append lock held. The end, followed by zeros, is durable before anything is
 * written after it. */
static int cut_to(struct es_replica *r, const struct fmt_mark *m, struct esdb_error *err) {
    assert(r->db->holds_sync);
    esdb *db = r->db;
    int rc = go_back_to(r, m, err);
    if (rc < 0)
        return rc;
    rc = es_ftruncate(db->active.fd, m->end_offset);
    db->active.allocated = m->end_offset;
    if (rc == 0)
        rc = es_active_allocate(db, m->end_offset + 1);
    if (rc == -ENOSPC || rc == -EDQUOT)
        rc = 0; /* nothing follows the end */
    if (rc == 0)
        rc = es_fdatasync(db->active.fd);
    if (rc < 0)
        return es_poison(db, "truncating uncommitted frames", rc, err);
    remove_indexes(db, m->segment);
    return es_head_renew(db, m, r->committed, false, ES_NEW_GENERATION, err);
}

/* Discards what this handle has cached about removed frames. */
static void forget(struct es_replica *r) {
    esdb *db = r->db;
    r->reading.segment = NULL;
    r->prepared = NULL;
    es_version_cache_release(db);
    es_live_close(db);
    es_segments_close(db);
    es_directory_close(db->directory);
    db->directory = NULL;
    db->directory_until = 0;
    db->checked_index = 0;
}

int es_replica_cut(struct es_replica *r, uint64_t index, struct esdb_error *err) {
    struct es_replica_frame keep, committed;
    if (index <= r->committed || index > r->tail.mark.index)
        return es_fail(err, ESDB_ECORRUPT, "%s: cannot truncate from frame %llu: %llu frames are committed, %llu exist",
                       r->db->path, (unsigned long long)index, (unsigned long long)r->committed,
                       (unsigned long long)r->tail.mark.index);
    if (index == 1) { /* nothing remains */
        struct es_segment *seg;
        int rc = es_segment_get(r->db, 1, &seg, err);
        if (rc < 0)
            return rc;
        memset(&keep, 0, sizeof keep);
        keep.mark = es_mark_after(seg, 0);
    } else if (!es_replica_look(r, index - 1, &keep))
        return es_fail(err, ESDB_ECORRUPT, "%s: frame %llu is missing", r->db->path, (unsigned long long)index - 1);
    bool has_committed = r->committed > 0 && es_replica_look(r, r->committed, &committed);
    r->state.cut = index; /* an incomplete truncation looks like damage: old frames prove others that are gone */
    int rc = es_replica_save(r, err);
    if (rc == 0)
        rc = es_lock_sync_untimed(r->db, err);
    if (rc < 0)
        return rc;
    forget(r);
    r->cuts++;
    rc = cut_to(r, &keep.mark, err);
    if (rc == 0 && has_committed)
        es_publish_committed(r->db, &committed.mark);
    es_unlock_sync(r->db);
    if (rc < 0)
        return rc;
    r->tail = (struct es_tail){.mark = keep.mark, .term = keep.term, .rolled = keep.rolls};
    if (r->ring_first > r->tail.mark.index)
        r->ring_first = 0;
    r->state.cut = 0;
    return es_replica_save(r, err);
}

int es_replica_abandon(struct es_replica *r, const struct fmt_mark *start, struct esdb_error *err) {
    assert(r->db->holds_sync && start->index + 1 == start->segment);
    esdb *db = r->db;
    forget(r);
    r->cuts++;
    int rc = go_back_to(r, start, err);
    if (rc < 0)
        return rc;
    (void)es_set_mode(db->active.fd, db->mode | ES_MODE_ABANDONED); /* otherwise its readers report missing frames */
    es_active_close(db);
    remove_indexes(db, start->segment);
    return 0;
}

/* ---- publishing ---- */

int es_replica_index(struct es_replica *r, struct esdb_error *err) {
    return r->tail.rolled ? 0 : es_live_prepare(r->db, &r->tail, 0, 0, false, err);
}

/* Wakes those who wait for the frames from `first` up to *last. */
static void wake_followers(struct es_replica *r, uint64_t first, const struct fmt_mark *last) {
    const struct fmt_mark *from = es_replica_in_ring(r, first) ? &r->ring[first % ES_REPLICA_RING].mark : NULL;
    es_head_wake_round(r->db, 0);
    if (from && from->index == first && from->segment == r->db->active.name && last->segment == from->segment)
        es_channels_notify(r->db, from->frame_offset, last->end_offset);
    else
        es_channels_notify_all(r->db);
}

int es_replica_publish(struct es_replica *r, uint64_t committed, struct esdb_error *err) {
    struct es_replica_frame f;
    if (committed <= r->committed)
        return 0;
    if (!es_replica_look(r, committed, &f))
        return es_fail(err, ESDB_ECORRUPT, "%s: committed frame %llu is missing", r->db->path,
                       (unsigned long long)committed);
    const uint64_t first = es_head_committed(r->db) + 1;
    r->committed = r->state.committed = committed;
    es_publish_committed(r->db, &f.mark);
    wake_followers(r, first, &f.mark);
    return 0;
}

void es_replica_stamp(struct es_replica *r, uint64_t until_ms) {
    es_head_set_in_touch_until(r->db, until_ms);
}

/* ---- reading ---- */

int es_replica_read(struct es_replica *r, uint64_t first, uint32_t count, size_t bytes_max, struct es_buffer *out,
                    uint32_t *got, struct esdb_error *err) {
    uint32_t n = 0;
    size_t begin = out->len;
    struct esdb_error why = {0};
    for (uint64_t index = first; n < count && index <= r->tail.mark.index; index++, n++) {
        struct es_replica_frame f;
        struct es_segment *seg;
        int rc = es_replica_locate(r, index, &seg, &f, &why);
        size_t len = rc == 0 ? (size_t)(f.mark.end_offset - f.mark.frame_offset) : 0;
        if (rc == ESDB_END || (rc == 0 && n > 0 && out->len - begin + len > bytes_max))
            break;
        if (rc == 0)
            rc = check_frame(r, seg, &f.mark, len, &why);
        if (rc == 0)
            rc = es_buffer_add(out, seg->map + f.mark.frame_offset, len);
        if (rc < 0 && es_replica_pass_damage(r, index, rc))
            break;
        if (rc < 0)
            return es_fail(err, es_pass_on(err, rc, &why), "%s: reading frame %llu", r->db->path,
                           (unsigned long long)index);
    }
    *got = n;
    return 0;
}

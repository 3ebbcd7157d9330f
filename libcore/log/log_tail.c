#include "libcore/log/log_tail.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "libcore/files/active_segment.h"
#include "libcore/log/poison.h"
#include "libcore/log/quarantine.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"

/* Listing all segments before creating each new one would slow down an import as the number of segments grows. */
#define SEGMENTS_A_LOOK 16u
#define LOOK_BEHIND_MS 1000u

int es_zero_rest(esdb *db, uint64_t from) {
    assert(db->holds_append);
    static const unsigned char zeros[64 << 10];
    unsigned char block[sizeof zeros];
    for (uint64_t at = from;; at += sizeof block) {
        ssize_t n = es_pread(db->active.fd, block, sizeof block, at);
        if (n <= 0)
            return (int)n;
        if (memcmp(block, zeros, (size_t)n) != 0) {
            int rc = es_pwrite(db->active.fd, zeros, (size_t)n, at);
            if (rc < 0)
                return rc;
        }
    }
}

void es_tail_pass(struct es_tail *t, const struct fmt_frame *f) {
    assert(f->index == t->mark.index + 1 && f->prev_checksum == t->mark.checksum);
    struct fmt_mark *m = &t->mark;
    *m = (struct fmt_mark){.index = f->index,
                           .segment = m->segment,
                           .frame_offset = m->end_offset,
                           .end_offset = m->end_offset + f->frame_len,
                           .end_position = f->first_position + f->count,
                           .last_epoch_us = f->last_epoch_us,
                           .checksum = f->checksum};
    t->rolled = f->flags & FMT_FRAME_ROLLS;
    t->term = f->term;
}

/* Bytes of the active segment around its tail: one read covers the last frame and what follows it, if that is small. */
struct window {
    uint64_t at;
    size_t len;
    unsigned char bytes[4096];
};

/* Points *out to the bytes at `offset` and returns how many there are, at most `want`; -errno. */
static ssize_t look(esdb *db, struct window *w, uint64_t offset, size_t want, const unsigned char **out) {
    if (offset < w->at || !fmt_inside(offset - w->at, want, w->len)) {
        ssize_t n = es_pread(db->active.fd, w->bytes, sizeof w->bytes, offset);
        if (n < 0)
            return n;
        w->at = offset;
        w->len = (size_t)n;
    }
    *out = w->bytes + (offset - w->at);
    size_t have = w->len - (size_t)(offset - w->at);
    return (ssize_t)(have < want ? have : want);
}

/* Reads the frame at `offset`, whose header was decoded before, and sets *wrong as fmt_frame_check does. That header still
 * counts, so another frame that was copied there meanwhile fails the check. Returns 0 or -ENOMEM. */
static int read_and_check(const esdb *db, const struct fmt_frame *f, uint64_t offset, const char **wrong, size_t *bad) {
    unsigned char *bytes = malloc(f->frame_len);
    if (!bytes)
        return -ENOMEM;
    bool is_there = es_pread(db->active.fd, bytes, f->frame_len, offset) == (ssize_t)f->frame_len;
    *wrong = is_there ? fmt_frame_check(f, bytes, bad) : "truncated frame";
    free(bytes);
    return 0;
}

/* Returns the index, term and checksum that follow from frame f at `offset`; index 0: it cannot be read. The log ends
 * with a hole while a node installs fetched segments. */
static struct fmt_hole end_of(const esdb *db, const struct fmt_frame *f, uint64_t offset) {
    unsigned char bytes[FMT_HOLE_SIZE];
    struct fmt_hole end = {0};
    if (!fmt_frame_is_hole(f))
        end = (struct fmt_hole){.last_index = f->index, .last_term = f->term, .carried_checksum = f->checksum};
    else if (es_pread(db->active.fd, bytes, sizeof bytes, offset + f->header_len) == (ssize_t)sizeof bytes)
        fmt_hole_decode(bytes, &end);
    return end;
}

/* A node was killed after it had renamed a fetched segment into its log. */
static int pass_hole(const esdb *db, struct es_tail *t, const struct fmt_frame *f, struct esdb_error *err) {
    const struct fmt_hole end = end_of(db, f, t->mark.frame_offset);
    if (end.last_index == 0)
        return es_fail(err, -EIO, "%s: reading the log", db->path);
    t->mark.index = end.last_index;
    t->mark.end_position = end.end_position;
    t->mark.checksum = end.carried_checksum;
    t->term = end.last_term;
    return 0;
}

/* Reads the frame after the tail and, if it is complete and continues the chain, advances the tail past it. ESDB_END:
 * there is no such frame; *dirty is set if the bytes there are not all zeros. */
static int adopt_one(esdb *db, struct window *w, struct es_tail *t, bool *dirty, struct esdb_error *err) {
    const unsigned char *header;
    struct fmt_mark *m = &t->mark;
    ssize_t n = look(db, w, m->end_offset, FMT_FRAME_HEADER_SIZE, &header);
    if (n < 0)
        return es_fail(err, (int)n, "%s: reading the log", db->path);
    *dirty = !fmt_all_zero(header, (size_t)n);
    struct fmt_frame f;
    const char *wrong = *dirty ? fmt_frame_decode(header, (size_t)n, &f) : "none";
    if (wrong == fmt_newer_frame)
        return es_fail_newer(db, m->segment, m->end_offset, wrong, err);
    if (wrong || f.index != m->index + 1 || f.prev_checksum != m->checksum)
        return ESDB_END;
    size_t bad = 0;
    if (read_and_check(db, &f, m->end_offset, &wrong, &bad) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    if (wrong == fmt_newer_event)
        return es_fail_newer(db, m->segment, m->end_offset + bad, wrong, err);
    if (wrong)
        return ESDB_END;
    es_tail_pass(t, &f);
    db->checked_index = f.index;
    return fmt_frame_is_hole(&f) ? pass_hole(db, t, &f, err) : 0;
}

/* Moves the tail to the next segment if the last frame closed its segment and the next one exists already, because its
 * creator died or the head page is old. ESDB_END: it does not exist. */
static int adopt_segment(esdb *db, struct es_tail *t, struct esdb_error *err) {
    uint64_t next = t->mark.index + 1;
    if (!t->rolled || es_segment_stat(db, next, ES_NAME_LOG, NULL) == -ENOENT)
        return ESDB_END;
    int rc = es_active_open(db, next, err);
    if (rc < 0)
        return rc;
    if (db->active.header.prev_checksum != t->mark.checksum)
        return es_fail_segment(err, ESDB_ECORRUPT, db, next, 0, "does not continue the previous segment");
    rc = es_fsync(db->log); /* whoever created it may have died before its name was durable */
    if (rc < 0)
        return es_write_failed(db, "syncing the log's directory", rc, err);
    t->mark.segment = next;
    t->mark.frame_offset = 0;
    t->mark.end_offset = db->active.header.header_len;
    t->rolled = false;
    return 0;
}

/* Checks the frame that the next one will chain to: its header always, its events once per handle. */
static int check_tail(esdb *db, struct window *w, struct es_tail *t, struct esdb_error *err) {
    const struct fmt_mark *m = &t->mark;
    if (m->frame_offset == 0) {
        t->term = db->active.header.last_term;
        return 0;
    }
    const unsigned char *header;
    struct fmt_frame f;
    size_t bad;
    ssize_t n = look(db, w, m->frame_offset, FMT_FRAME_HEADER_SIZE, &header);
    bool whole = n == (ssize_t)FMT_FRAME_HEADER_SIZE && !fmt_frame_decode(header, (size_t)n, &f) &&
                 f.frame_len == m->end_offset - m->frame_offset;
    struct fmt_hole end = whole ? end_of(db, &f, m->frame_offset) : (struct fmt_hole){0};
    whole = whole && end.last_index == m->index && end.carried_checksum == m->checksum;
    if (whole && db->checked_index != m->index && f.frame_len <= w->len)
        whole = !fmt_frame_check(&f, header, &bad); /* the window begins with this frame */
    else if (whole && db->checked_index != m->index) {
        const char *wrong = NULL;
        if (read_and_check(db, &f, m->frame_offset, &wrong, &bad) < 0)
            return es_fail(err, -ENOMEM, "%s", db->path);
        whole = !wrong;
    }
    if (!whole)
        return es_poison(db, "the last frame of the log is no longer intact", -EIO, err);
    t->rolled = f.flags & FMT_FRAME_ROLLS;
    t->term = end.last_term;
    db->checked_index = m->index;
    return 0;
}

static int load_mark(esdb *db, struct fmt_mark *m, struct esdb_error *err) {
    for (int tries = 0; tries < 2; tries++) {
        if (es_head_valid(db) && es_head_poisoned(db))
            return es_check_poison(db, err);
        bool is_trusted = es_head_valid(db) && !es_head_lacks_stamp(db);
        if (is_trusted && es_mark_find(db->head->appended_mark, es_head_appended(db), m))
            return 0;
        int rc = es_rebuild(db, err);
        if (rc < 0)
            return rc;
    }
    return es_fail(err, ESDB_EUNAVAILABLE, "%s/head: changed while it was being rebuilt", db->path);
}

/* Zeroes the bytes after the tail. The head page is valid, so none of them were acknowledged. What a dead writer left
 * of a frame is zeroed; other bytes are quarantined first. Complete frames among them belong to a log that the head
 * page does not know. */
static int clear_rest(esdb *db, const struct es_tail *t, struct esdb_error *err) {
    struct es_segment *seg;
    struct es_tail_scan s;
    if (!es_may_recover(db))
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: the log ends with an incomplete append", db->path);
    int rc = es_segment_get_current(db, t->mark.segment, &seg, err);
    if (rc < 0)
        return rc;
    es_scan_behind(seg, &t->mark, t->term, db->settings.incarnation, &s);
    if (es_tail_damaged(db, &s) && (s.last.index > s.end.index || es_tail_proof(db, &s) > s.end.index))
        return es_fail_lost(db, &s, err);
    if (!s.unfinished && (rc = es_set_aside(db, &s, err)) < 0)
        return rc;
    rc = es_zero_rest(db, t->mark.end_offset);
    return rc < 0 ? es_write_failed(db, "zeroing an incomplete append", rc, err) : 0;
}

int es_tail_load(esdb *db, struct es_tail *tail, struct esdb_error *err) {
    assert(db->holds_append);
    struct es_tail t = {0};
    struct window w;
    w.at = w.len = 0;
    int rc = load_mark(db, &t.mark, err);
    bool looks = rc == 0 && db->tail_generation != es_head_generation(db);
    if (looks) /* the head page may not know of the poison file, which was copied or outlived its head page */
        rc = es_check_poison(db, err);
    if (rc == 0)
        rc = es_active_open(db, t.mark.segment, err);
    if (rc == 0)
        rc = check_tail(db, &w, &t, err);
    uint64_t had = t.mark.index;
    bool dirty = false;
    while (rc == 0) { /* frames, then segments, left by dead writers */
        while ((rc = adopt_one(db, &w, &t, &dirty, err)) == 0)
            ;
        if (rc == ESDB_END && !dirty && (rc = adopt_segment(db, &t, err)) == 0)
            w.len = 0; /* the window is of another file */
    }
    if (rc < 0)
        return rc;
    if (looks)
        db->looks_saved = 0;
    if (looks && (rc = es_check_last_segment(db, t.mark.segment, t.mark.index, err)) < 0)
        return rc;
    db->tail_generation = es_head_generation(db);
    if (dirty && (rc = clear_rest(db, &t, err)) < 0)
        return rc;
    if (t.mark.index != had) {
        es_head_forget_tombstones(db); /* the head page is older than these frames */
        es_publish_appended(db, &t.mark);
    }
    *tail = t;
    return 0;
}

int es_check_last_segment(esdb *db, uint64_t segment, uint64_t index, struct esdb_error *err) {
    uint64_t *names, next = 0, now = es_monotonic_ms();
    size_t count;
    if (db->settings.replicated) /* nodes install segments themselves */
        return 0;
    if (db->looks_saved > 0 && now - db->looked_behind_ms < LOOK_BEHIND_MS) {
        db->looks_saved--;
        return 0;
    }
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    db->looks_saved = count / SEGMENTS_A_LOOK;
    db->looked_behind_ms = now;
    if (count > 0 && names[0] != 1)
        rc = es_fail_unconnected(db, names[0], 0, err);
    while (count > 0 && names[count - 1] > segment)
        next = names[--count];
    free(names);
    return rc == 0 && next ? es_fail_unconnected(db, next, index, err) : rc;
}

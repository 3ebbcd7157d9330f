#include "libcore/log/tail_scan.h"

#include <stdlib.h>

#include "format/bytes.h"
#include "libcore/files/backup_end.h"
#include "libcore/files/raft_state.h"
#include "libcore/log/segment_chain.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/archive_calls.h"

static struct fmt_mark mark_of(const struct fmt_walk *w, uint64_t segment, uint64_t frame_offset) {
    return (struct fmt_mark){.index = w->index - 1,
                             .segment = segment,
                             .frame_offset = frame_offset,
                             .end_offset = w->offset,
                             .end_position = w->position,
                             .last_epoch_us = w->last_epoch_us,
                             .checksum = w->prev_checksum};
}

/* ---- after the last intact frame ---- */

#define SECTOR 512u /* unit that a disk writes atomically */

/* Returns whether some sector, or its part after `from`, is still all zeros, as before it was written. */
static bool lacks_sector(struct fmt_walk *w, size_t from, size_t to) {
    for (size_t end; from < to; from = end) {
        end = (from | (SECTOR - 1)) + 1;
        fmt_walk_need(w, from, SECTOR);
        if (end <= to && fmt_all_zero(w->base + from, end - from))
            return true;
    }
    return false;
}

/* Returns whether the frame at the walk's offset was written only in part. The last bytes of a frame are never all
 * zeros. */
static bool lacks_end(struct fmt_walk *w, size_t rest_end) {
    size_t from = w->offset, len = rest_end - from;
    struct fmt_frame f;
    if (len < FMT_FRAME_HEADER_SIZE)
        return true;
    fmt_walk_need(w, from, FMT_FRAME_HEADER_SIZE);
    if (!fmt_frame_decode(w->base + from, w->size - from, &f)) /* a frame that does not belong here is stale */
        return f.index != w->index || f.prev_checksum != w->prev_checksum || f.frame_len > len + 7 ||
               from + f.frame_len > w->size;
    uint32_t told = fmt_get32(w->base + from + 8); /* a damaged header: does its length match the bytes present? */
    return (told < len || told > len + 7) &&
           (rest_end == w->size || rest_end % SECTOR == 0 || rest_end % SECTOR > SECTOR - 8);
}

/* Examines everything after the walk. Intact frames there prove what they record. They also prove that the bytes before
 * them are damaged, unless a power cut can have kept those from the disk. */
static void look_beyond(struct es_tail_scan *s, struct fmt_walk *w, uint64_t segment, uint64_t incarnation) {
    struct fmt_frame f;
    size_t at = w->offset, behind = 0;
    s->rest_end = fmt_walk_rest_end(w);
    if (s->rest_end == at)
        return;
    while ((at = fmt_walk_resync(w, at + 8, w->index + 1, &f)) != 0) {
        if (f.incarnation != incarnation)
            continue; /* bytes inside an event may look like a frame */
        if (f.synced_index > s->proof)
            s->proof = f.synced_index;
        s->last = (struct fmt_mark){f.index,         segment,    at, at + f.frame_len, f.first_position + f.count,
                                    f.last_epoch_us, f.checksum, 0};
        behind = behind ? behind : at;
        at += f.frame_len - 8;
    }
    s->unfinished = lacks_sector(w, w->offset, behind ? behind : s->rest_end) || (!behind && lacks_end(w, s->rest_end));
}

/* ---- the segment ---- */

static void scan(const struct es_segment *seg, struct fmt_walk *walk, uint64_t incarnation, struct es_tail_scan *s) {
    struct fmt_walk w = *walk;
    uint64_t segment = seg->name;
    *s = (struct es_tail_scan){.end = mark_of(&w, segment, 0), .size = w.size};
    s->from = s->end;
    struct fmt_mark next = s->end; /* becomes `from` once it is proven */
    struct fmt_frame f;
    int step, rc;
    while ((step = rc = fmt_walk_peek(&w, &f)) == FMT_OK && (rc = fmt_walk_check(&w, &f)) == FMT_OK) {
        size_t at = w.offset;
        fmt_walk_pass(&w, &f);
        s->end = mark_of(&w, segment, at);
        if (f.committed_index > s->committed)
            s->committed = f.committed_index;
        if (f.synced_index > s->proof)
            s->proof = f.synced_index;
        if (s->proof >= next.index) {
            s->from = next;
            next = s->end;
        }
    }
    s->last = s->end;
    s->closed = w.rolled && (seg->is_compressed || seg->header.rewritten_us != 0 || w.offset == w.size);
    if (rc == FMT_BAD) {
        s->fault = w.fault;
        s->newer = w.newer;
        s->fault_offset = w.fault_offset;
    }
    if (step == FMT_OK && fmt_frame_has_events(&f)) { /* some of its events are damaged */
        struct fmt_walk past = w;
        fmt_walk_pass(&past, &f);
        s->bad = mark_of(&past, segment, w.offset);
    }
    look_beyond(s, &w, segment, incarnation);
}

void es_scan_tail(struct es_segment *seg, uint64_t incarnation, struct es_tail_scan *s) {
    struct fmt_walk w;
    es_segment_walk(seg, &w);
    scan(seg, &w, incarnation, s);
}

void es_scan_behind(struct es_segment *seg, const struct fmt_mark *m, uint64_t term, uint64_t incarnation,
                    struct es_tail_scan *s) {
    struct fmt_walk w;
    es_segment_walk(seg, &w);
    w.offset = m->end_offset;
    w.index = m->index + 1;
    w.position = m->end_position;
    w.prev_checksum = m->checksum;
    w.last_epoch_us = m->last_epoch_us;
    w.term = term;
    scan(seg, &w, incarnation, s);
}

/* ---- without the append lock ---- */

static int read_and_scan(esdb *db, struct es_segment *seg, struct es_tail_scan *s, struct esdb_error *err) {
    struct es_reader bytes = {0};
    struct fmt_walk w;
    int fd = seg->is_compressed ? -1 : es_segment_descriptor(db, seg, NULL);
    if (fd < 0) { /* it was replaced, and therefore closed and truncated before */
        int rc = es_segment_map(db, seg, err);
        if (rc == 0)
            es_scan_tail(seg, db->settings.incarnation, s);
        return rc;
    }
    int rc = es_segment_read_walk(seg, &bytes, &w);
    if (rc < 0)
        return es_fail(err, rc, "%s: reading the end of the log", db->path);
    scan(seg, &w, db->settings.incarnation, s);
    rc = es_reader_result(&bytes, 0, err);
    es_reader_close(&bytes);
    return rc;
}

/* A backup has no head page, so every look-up in it needs a scan. Nobody appends to it, so one serves while the file is the same. */
struct es_kept_scan {
    struct stat file;
    struct es_tail_scan scan;
};

static bool is_unchanged(const struct stat *was, const struct stat *now) {
    return was->st_dev == now->st_dev && was->st_ino == now->st_ino && was->st_size == now->st_size &&
           was->st_ctim.tv_sec == now->st_ctim.tv_sec && was->st_ctim.tv_nsec == now->st_ctim.tv_nsec;
}

int es_scan_tail_unlocked(esdb *db, struct es_segment *seg, struct es_tail_scan *s, struct esdb_error *err) {
    struct stat file;
    const int fd = db->settings.backup ? es_segment_descriptor(db, seg, NULL) : -1;
    const bool may_keep = fd >= 0 && es_fstat_with_times(fd, &file) == 0 && (uint64_t)file.st_size == seg->file_size;
    if (may_keep && db->kept_scan && is_unchanged(&db->kept_scan->file, &file)) {
        *s = db->kept_scan->scan;
        return 0;
    }
    const int rc = read_and_scan(db, seg, s, err);
    if (rc == 0 && may_keep && (db->kept_scan || (db->kept_scan = malloc(sizeof *db->kept_scan))))
        *db->kept_scan = (struct es_kept_scan){file, *s};
    return rc;
}

struct fmt_mark es_mark_after(struct es_segment *seg, uint64_t index) {
    struct fmt_walk w;
    struct fmt_frame f;
    size_t at = 0;
    es_segment_walk(seg, &w);
    while (w.index <= index && fmt_walk_peek(&w, &f) == FMT_OK) {
        at = w.offset;
        fmt_walk_pass(&w, &f);
    }
    return mark_of(&w, seg->name, at);
}

uint64_t es_limit_proof(const esdb *db, uint64_t proof) {
    struct es_raft_state state;
    if (!db->settings.replicated || proof == 0 || es_raft_state_load(db, &state, NULL) != 0 || state.cut == 0)
        return proof;
    return proof < state.cut ? proof : state.cut - 1;
}

/* Returns the newest frame that this node knows to be committed: it was durable here. */
static uint64_t proof_of_raft(const esdb *db) {
    struct es_raft_state state;
    return db->settings.replicated && es_raft_state_load(db, &state, NULL) == 0 ? state.committed : 0;
}

/* Returns the newest frame that a copied head page proves to be missing, or 0. Normally such a page proves nothing,
 * because it may have been copied after the log. But then the copied segment would end with preallocated space. */
static uint64_t proof_of_copy(const esdb *db, const struct es_tail_scan *s) {
    struct fmt_mark newest;
    bool truncated = !db->settings.replicated && s->size - s->rest_end < FMT_FRAME_HEADER_SIZE &&
                     es_head_was_copied(db) && es_head_newest(db, &newest) && newest.segment == s->end.segment &&
                     newest.end_offset > s->size && !s->closed;
    return truncated ? newest.index : 0;
}

uint64_t es_tail_proof(const esdb *db, const struct es_tail_scan *s) {
    uint64_t proof = es_head_proof(db), by_raft = proof_of_raft(db);
    uint64_t by_copy = db->settings.backup ? es_backup_end(db) : proof_of_copy(db, s);
    if (by_copy > s->end.index) /* whatever the durability of the original */
        return by_copy;
    if (db->settings.user.durability == ESDB_NOT_DURABLE)
        return 0;
    proof = proof > s->proof ? proof : s->proof;
    return es_limit_proof(db, proof > by_raft ? proof : by_raft);
}

bool es_tail_damaged(const esdb *db, const struct es_tail_scan *s) {
    uint64_t next = s->end.index + 1;
    bool copied = !db->settings.replicated && es_head_was_copied(db); /* nodes have other proofs, and other nodes */
    bool unfinished = s->unfinished && !(copied && s->last.index > s->end.index);
    bool odd = s->rest_end > s->end.end_offset && !unfinished && !s->newer;
    return es_tail_proof(db, s) >= next || es_next_is_missing(db, s) || (odd && es_limit_proof(db, next) == next);
}

int es_fail_newer(const esdb *db, uint64_t segment, uint64_t offset, const char *what, struct esdb_error *err) {
    return es_fail_offset(err, ESDB_EUSAGE, db, segment, offset, "%s", what);
}

int es_fail_unconnected(const esdb *db, uint64_t segment, uint64_t last, struct esdb_error *err) {
    static const char why[] = "was an older copy put over the store?";
    unsigned long long first = segment;
    if (last + 1 == segment)
        return es_fail_segment(err, ESDB_ECORRUPT, db, segment, 0, "does not continue the previous segment; %s", why);
    if (last >= segment)
        return es_fail_segment(err, ESDB_ECORRUPT, db, segment, 0, "the previous segment contains frame %llu too; %s",
                               first, why);
    return es_fail_segment(err, ESDB_ECORRUPT, db, segment, 0, "frames %llu to %llu before it are missing; %s",
                           (unsigned long long)last + 1, first - 1, why);
}

const char *es_what_is_lost(const struct es_tail_scan *s) {
    if (s->fault)
        return s->fault;
    if (s->rest_end > s->end.end_offset)
        return "zeros followed by other data";
    return s->closed ? "the segment after it is missing" : "the log ends too early";
}

int es_fail_lost(const esdb *db, const struct es_tail_scan *s, struct esdb_error *err) {
    uint64_t segment = s->end.segment, at = s->fault ? s->fault_offset : s->end.end_offset;
    unsigned long long proof = es_tail_proof(db, s), intact = s->end.index;
    const char *what = es_what_is_lost(s);
    if (!s->fault && es_next_is_missing(db, s))
        return es_fail_segment(err, ESDB_ECORRUPT, db, segment, at, "the segment after it is missing");
    if (proof > intact)
        return es_fail_offset(err, ESDB_ECORRUPT, db, segment, at,
                              "%s; frames up to %llu were durable, but only those up to %llu are intact", what, proof,
                              intact);
    return es_fail_offset(err, ESDB_ECORRUPT, db, segment, at, "%s; frame %llu is damaged", what, intact + 1);
}

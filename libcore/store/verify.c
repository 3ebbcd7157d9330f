/* verify.c: esdb_verify, which checks every checksum and invariant of the log and of the derived files. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/bytes.h"
#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/json.h"
#include "format/tombstone_record.h"
#include "libcore/base/repeated_version.h"
#include "libcore/files/backup_end.h"
#include "libcore/files/damage_report.h"
#include "libcore/files/lock_probe.h"
#include "libcore/files/seams.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"
#include "libcore/store/verify_indexes.h"

#define PROGRESS_BYTES (16u << 20)
#define MANY_SLOTS 65536u /* smaller tables fit into the processor's cache */
#define WRITER_MS 50      /* for a living writer to finish its frame, in case this user cannot see its lock */

/* The next version of each stream, identified by the 64-bit hash of its name, which is sufficient to detect gaps. */
struct versions {
    struct version {
        uint64_t hash, next; /* next version; 0: empty slot */
    } *slot;
    size_t slots, used; /* slots: a power of two */
};

struct check {
    esdb *db;
    const struct esdb_verify_options *o;
    struct esdb_verify_result r;
    struct versions versions;
    struct es_buffer gaps; /* struct gap */
    struct es_horizon visible;
    uint64_t total, told;
    struct fmt_walk walk;   /* over the current segment */
    struct es_reader bytes; /* of the current segment */
    struct es_segment *seg;
    uint64_t want_index, want_checksum; /* what the next segment must continue; 0: it is the first */
    uint64_t end, proof;                /* of the active segment: examine_tail */
    bool active;                        /* the current segment is the active one */
    struct esdb_error *err;
    uint64_t incarnation; /* of the previous frame; 0: there is none */
    bool holes;           /* retention has removed frames: versions may skip */
};

static int find(struct check *c, int kind, const char *file, uint64_t offset, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
static int find(struct check *c, int kind, const char *file, uint64_t offset, const char *format, ...) {
    struct esdb_finding f = {.offset = offset};
    va_list args;
    if (c->bytes.rc < 0) /* zeros in place of unreadable data are not a finding */
        return c->bytes.rc;
    if (kind == ESDB_FINDING_DERIVED && strcmp(file, "head") != 0 && es_seams_behind(c->db) != 0)
        return 0; /* a merge has replaced indexes and tables since the check began */
    f.kind = kind;
    c->r.damaged += kind == ESDB_FINDING_DAMAGE;
    c->r.torn += kind == ESDB_FINDING_TORN;
    c->r.derived += kind == ESDB_FINDING_DERIVED;
    snprintf(f.file, sizeof f.file, "%s", file);
    va_start(args, format);
    vsnprintf(f.text, sizeof f.text, format, args);
    va_end(args);
    return c->o->finding ? c->o->finding(c->o->context, &f) : 0;
}

static void progress(struct check *c, uint64_t done) {
    if (c->o->progress && done - c->told >= PROGRESS_BYTES) {
        c->told = done;
        c->o->progress(c->o->context, done, c->total);
    }
}

/* ---- versions ---- */

static int grow(struct versions *v) {
    struct versions bigger = {.slots = v->slots ? v->slots * 2 : 1024, .used = v->used};
    void *memory;
    size_t size = bigger.slots * sizeof *v->slot;
    if (!es_memory_grants(size) || es_map_memory(size, true, &memory) < 0)
        return -ENOMEM;
    bigger.slot = memory;
    for (size_t i = 0; i < v->slots; i++) {
        if (v->slot[i].next == 0)
            continue;
        size_t at = v->slot[i].hash & (bigger.slots - 1);
        while (bigger.slot[at].next)
            at = (at + 1) & (bigger.slots - 1);
        bigger.slot[at] = v->slot[i];
    }
    es_munmap(v->slot, v->slots * sizeof *v->slot);
    *v = bigger;
    return 0;
}

/* Finds the slot of a stream's next version. For a new stream this is 0, and the slot is used once it is set. */
static int slot_of(struct versions *v, uint64_t hash, uint64_t **out) {
    if (v->used * 4 >= v->slots * 3 && grow(v) < 0)
        return -ENOMEM;
    size_t at = hash & (v->slots - 1);
    while (v->slot[at].next && v->slot[at].hash != hash)
        at = (at + 1) & (v->slots - 1);
    v->used += v->slot[at].next == 0;
    v->slot[at].hash = hash;
    *out = &v->slot[at].next;
    return 0;
}

/* ---- the log ---- */

/* Records the first version of a restored stream, which an event before it in the same frame contains. */
static int note_beginning(struct check *c, const struct fmt_event *e) {
    struct fmt_tombstone l;
    uint64_t *next;
    if (!fmt_is_meta(e->stream_id) || !fmt_tombstone_decode(e, &l) || l.truncated_before == 0)
        return 0;
    struct esdb_text name = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    if (slot_of(&c->versions, fmt_checksum(name.at, name.len), &next) < 0)
        return -ENOMEM;
    if (*next == 0)
        *next = l.truncated_before;
    return 0;
}

/* Versions that a stream skips. In check.gaps, the stream's name follows. */
struct gap {
    uint64_t segment, offset, from, before;
    size_t name_len;
};

static int note_gap(struct check *c, uint64_t offset, const struct fmt_event *e, uint64_t from) {
    const struct gap gap = {c->seg->name, offset, from, e->version, e->stream_id.len};
    if (fmt_is_system(e->stream_id))
        return 0;
    es_buffer_add(&c->gaps, &gap, sizeof gap);
    es_buffer_add_text(&c->gaps, e->stream_id);
    return es_buffer_check(&c->gaps);
}

/* Compaction removes only what a tombstone hides, so any other gap comes from a segment of a later state of the store. This
 * comes after the walk, because a look-up may map the segments anew. */
static int check_gaps(struct check *c) {
    int rc = 0;
    struct gap gap;
    for (size_t at = 0; rc == 0 && at < c->gaps.len; at += sizeof gap + gap.name_len) {
        struct es_stream_tombstones tombstones;
        char path[ES_NAME_SIZE];
        memcpy(&gap, c->gaps.at + at, sizeof gap);
        const struct esdb_text stream = {c->gaps.chars + at + sizeof gap, gap.name_len};
        if (es_tombstones_of(c->db, stream, UINT64_MAX, &tombstones, NULL) < 0 ||
            tombstones.first_version >= gap.before)
            continue;
        es_segment_path(gap.segment, ES_NAME_LOG, path);
        rc = find(c, ESDB_FINDING_NOTE, path, gap.offset,
                  "%.*s: versions %llu to %llu are missing, and no removal is on record; the segments may be from "
                  "before and after a scavenge",
                  (int)stream.len, stream.at,
                  (unsigned long long)(gap.from > tombstones.first_version ? gap.from : tombstones.first_version),
                  (unsigned long long)gap.before - 1);
    }
    return rc;
}

static int check_version(struct check *c, const char *path, uint64_t offset, const struct fmt_event *e) {
    uint64_t *next;
    if (slot_of(&c->versions, fmt_checksum(e->stream_id.at, e->stream_id.len), &next) < 0)
        return -ENOMEM;
    int rc = 0;
    bool gap = e->version > *next && (c->holes || c->r.damaged > 0); /* after damage, gaps are its consequence */
    bool is_repeated = e->version < *next && c->r.damaged == 0;
    if (gap)
        rc = note_gap(c, offset, e, *next);
    else if (e->version != *next)
        rc = find(c, ESDB_FINDING_DAMAGE, path, offset, "%.*s: found version %llu, expected %llu%s",
                  (int)e->stream_id.len, e->stream_id.at, (unsigned long long)e->version, (unsigned long long)*next,
                  is_repeated ? ES_REPEATED_VERSION_ADVICE : "");
    *next = e->version + 1;
    return rc;
}

/* Older versions took any text from programs. That is no damage, but it spoils output, and filters may miss it. */
static int check_json(struct check *c, const char *path, uint64_t offset, uint64_t position, const struct fmt_event *e,
                      const char *field, struct esdb_text json) {
    struct fmt_json_error why;
    struct fmt_json_value v;
    const char *wrong = "is not valid JSON";
    if (fmt_json_scan(json.at, json.len, &v, &why) == FMT_JSON_OK) {
        if (!v.has_space && v.len == json.len)
            return 0;
        wrong = "has white space between its tokens";
    }
    return find(c, ESDB_FINDING_NOTE, path, offset, "position %llu: %s %s (event %.*s of %.*s)",
                (unsigned long long)position, field, wrong, (int)e->event_id.len, e->event_id.at, (int)e->stream_id.len,
                e->stream_id.at);
}

static int check_content(struct check *c, const char *path, uint64_t offset, uint64_t position,
                         const struct fmt_event *e) {
    int rc = 0;
    if (e->flags & FMT_EVENT_HAS_DATA && !(e->flags & FMT_EVENT_BINARY))
        rc = check_json(c, path, offset, position, e, "data", e->data);
    if (rc == 0 && e->flags & FMT_EVENT_HAS_METADATA)
        rc = check_json(c, path, offset, position, e, "metadata", e->metadata);
    return rc;
}

/* Prefetches the slots of the frame's streams, which are scattered in memory. */
static void expect_streams(const struct check *c, const struct fmt_frame *f, size_t at, size_t end) {
    const struct versions *v = &c->versions;
    struct fmt_event e;
    for (uint32_t i = 0; v->slots >= MANY_SLOTS && i < f->count; i++, at += e.event_len) {
        if (fmt_event_decode(c->walk.base + at, end - at, &e))
            return;
        __builtin_prefetch(&v->slot[fmt_checksum(e.stream_id.at, e.stream_id.len) & (v->slots - 1)], 1);
    }
}

static int check_events(struct check *c, const char *path, const struct fmt_frame *f,
                        const struct fmt_frame_events *events, size_t frame_at) {
    size_t at = frame_at + events->at;
    uint64_t epoch_us = c->walk.last_epoch_us;
    int rc = 0;
    expect_streams(c, f, at, frame_at + f->frame_len);
    for (uint32_t i = 0; rc == 0 && i < f->count; i++) {
        struct fmt_event e;
        const char *wrong = fmt_event_decode(c->walk.base + at, frame_at + f->frame_len - at, &e);
        if (!wrong && !fmt_event_intact(c->walk.base + at, &e))
            wrong = "event checksum is wrong";
        if (wrong) {
            rc = find(c, ESDB_FINDING_DAMAGE, path, at, "position %llu: %s",
                      (unsigned long long)(f->first_position + fmt_frame_ordinal(events, i)), wrong);
            if (fmt_event_decode(c->walk.base + at, frame_at + f->frame_len - at, &e))
                break;
            at += e.event_len;
            continue;
        }
        if (e.epoch_us < epoch_us || e.epoch_us > f->last_epoch_us)
            rc = find(c, ESDB_FINDING_DAMAGE, path, at, "position %llu: time is out of order",
                      (unsigned long long)(f->first_position + fmt_frame_ordinal(events, i)));
        epoch_us = e.epoch_us;
        if (rc == 0)
            rc = check_version(c, path, at, &e);
        if (rc == 0)
            rc = note_beginning(c, &e);
        if (rc == 0)
            rc = check_content(c, path, at, f->first_position + fmt_frame_ordinal(events, i), &e);
        c->r.events++;
        at += e.event_len;
    }
    return rc;
}

/* Returns whether the bytes at the walk are an unfinished append: they follow the last intact frame of the active
 * segment, and nothing proves that they were ever durable. */
static bool is_unfinished(const struct check *c) {
    return c->active && c->walk.index == c->end + 1 && c->proof <= c->end;
}

static int find_unfinished(struct check *c, const char *path) {
    uint64_t offset = c->walk.fault ? c->walk.fault_offset : c->walk.offset;
    c->walk.offset = c->walk.size;
    return find(c, ESDB_FINDING_TORN, path, offset, "incomplete append: %s",
                c->walk.fault ? c->walk.fault : "bytes after the last frame");
}

/* Reports bytes that are not a frame, or a frame that does not belong here. */
static int check_bad(struct check *c, const char *path) {
    struct fmt_frame f;
    if (c->walk.newer)
        return es_fail_newer(c->db, c->seg->name, c->walk.fault_offset, c->walk.fault, c->err);
    if (is_unfinished(c))
        return find_unfinished(c, path);
    size_t at = fmt_walk_resync(&c->walk, c->walk.offset + 8, c->walk.index + 1, &f);
    int rc = find(c, ESDB_FINDING_DAMAGE, path, c->walk.fault_offset, "frame %llu: %s",
                  (unsigned long long)c->walk.index, c->walk.fault);
    c->walk.offset = c->walk.size;
    if (at)
        fmt_walk_resume(&c->walk, at, &f);
    else if (c->active && c->proof >= c->walk.index) /* everything lost was reported */
        c->walk.index = c->proof + 1;
    return rc;
}

static int check_frame(struct check *c, const char *path, const struct fmt_frame *f) {
    size_t at = c->walk.offset;
    int rc = 0;
    struct fmt_frame_events events = {.at = f->header_len};
    bool good = fmt_walk_check(&c->walk, f) == FMT_OK;
    if (!good && c->walk.newer)
        return es_fail_newer(c->db, c->seg->name, c->walk.fault_offset, c->walk.fault, c->err);
    if (!good && is_unfinished(c))
        return find_unfinished(c, path);
    if (fmt_frame_has_events(f) && fmt_frame_find_events(f, c->walk.base + at, &events))
        return check_bad(c, path);
    c->holes |= fmt_frame_is_hole(f) && (good || fmt_frame_has_events(f));
    if (!good && !fmt_frame_has_events(f))
        rc = find(c, ESDB_FINDING_DAMAGE, path, c->walk.fault_offset, "%s", c->walk.fault);
    uint64_t before = c->r.damaged;
    if (rc == 0)
        rc = check_events(c, path, f, &events, at);
    if (rc == 0 && !good && c->r.damaged == before) /* events are intact, but not the checksum over them */
        rc = find(c, ESDB_FINDING_DAMAGE, path, at, "frame %llu: %s", (unsigned long long)f->index, c->walk.fault);
    if (rc == 0 && !f->synced_intact)
        rc = find(c, ESDB_FINDING_DAMAGE, path, at + 96, "frame %llu: checksum of synced_index is wrong",
                  (unsigned long long)f->index);
    if (rc == 0 && f->incarnation != c->db->settings.incarnation && f->incarnation != c->incarnation)
        rc = find(c, ESDB_FINDING_NOTE, path, at, "frame %llu: from an earlier incarnation",
                  (unsigned long long)f->index);
    c->incarnation = f->incarnation; /* reported once, where it begins */
    c->r.frames++;
    fmt_walk_pass(&c->walk, f);
    return rc;
}

/* Returns whether a dead writer has left bytes after the last frame. Under a valid head page, such bytes belong to a
 * writer that is active, or was when it died; only in the latter case they stay unchanged. They are read, not mapped,
 * because a writer may close and truncate the segment meanwhile. */
static bool is_left_over(const struct check *c) {
    unsigned char before[FMT_FRAME_HEADER_SIZE], after[sizeof before];
    if (c->seg->is_compressed) /* no process writes to it */
        return false;
    int fd = es_segment_descriptor(c->db, c->seg, NULL);
    ssize_t n = fd < 0 ? fd : es_pread(fd, before, sizeof before, c->walk.offset);
    if (n <= 0 || fmt_all_zero(before, (size_t)n))
        return false;
    if (!c->db->holds_append && es_lock_is_held(c->db, ES_LOCK_APPEND))
        return false;
    es_sleep_ms(WRITER_MS);
    return es_pread(fd, after, sizeof after, c->walk.offset) == n && memcmp(before, after, (size_t)n) == 0 &&
           es_head_valid(c->db) && es_head_appended(c->db) == c->visible.index;
}

/* Checks the end of a segment. *more: frames follow all the same. */
static int check_end(struct check *c, const char *path, bool *more) {
    size_t from = c->walk.offset;
    bool clean = fmt_walk_rest_is_zero(&c->walk);
    uint64_t durable = c->proof > c->visible.index ? c->proof : c->visible.index;
    struct fmt_frame f;
    size_t behind = clean ? 0 : fmt_walk_resync(&c->walk, from + 8, c->walk.index + 1, &f);
    if (behind && !is_unfinished(c)) {
        int rc = find(c, ESDB_FINDING_DAMAGE, path, from, "frame %llu: zeros followed by other data",
                      (unsigned long long)c->walk.index);
        fmt_walk_resume(&c->walk, behind, &f);
        *more = true;
        return rc;
    }
    if (c->active && c->walk.index <= durable && c->walk.rolled)
        return find(c, ESDB_FINDING_DAMAGE, path, from,
                    "the log ends with frame %llu, and the segment after it is missing",
                    (unsigned long long)c->walk.index - 1);
    if (c->active && c->walk.index <= durable)
        return find(c, ESDB_FINDING_DAMAGE, path, from, "the log ends with frame %llu; frame %llu was durable",
                    (unsigned long long)c->walk.index - 1, (unsigned long long)durable);
    if ((!clean && is_unfinished(c)) || (c->active && es_head_valid(c->db) && is_left_over(c)))
        return find_unfinished(c, path);
    return clean ? 0 : find(c, ESDB_FINDING_DAMAGE, path, from, "bytes after the last frame");
}

static int check_join(struct check *c, const char *path) {
    const struct fmt_segment *s = &c->seg->header;
    unsigned long long first = s->first_index, want = c->want_index;
    if (want == 0 && first == 1)
        return 0;
    if (want == 0 && c->r.damaged) /* an earlier segment could not be read, which was reported */
        return find(c, ESDB_FINDING_NOTE, path, 0, "the log begins with frame %llu", first);
    if (want == 0)
        return find(c, ESDB_FINDING_DAMAGE, path, 0, "frames 1 to %llu are missing", first - 1);
    if (first != want)
        es_report_damage(c->db, want);
    if (first != want)
        return find(c, ESDB_FINDING_DAMAGE, path, 0, "frames %llu to %llu are missing", want, first - 1);
    if (s->prev_checksum != c->want_checksum)
        return find(c, ESDB_FINDING_DAMAGE, path, 48, "does not continue the previous segment");
    return 0;
}

/* Checks each block of a compressed segment, and its table. Offsets are those in the file; the text has the lost
 * offsets of the segment, which are those of its frames. */
static int check_blocks(struct check *c, const char *path) {
    const struct es_compressed *p = &c->seg->compressed;
    const struct fmt_segment *s = &p->header;
    struct es_block_memory *memory = es_block_memory_of(c->db);
    int rc = memory ? 0 : -ENOMEM;
    for (uint32_t i = 0; rc == 0 && i < fmt_compressed_count(s); i++) {
        struct fmt_compressed_block b = {0};
        uint64_t from = (uint64_t)i * s->block_size, to = from + s->block_size;
        const char *wrong = es_compressed_check(p, memory, i);
        if (wrong == es_no_memory)
            return -ENOMEM;
        if (!wrong)
            continue;
        bool placed = fmt_compressed_entry(s, p->map, p->map_len, i, &b) && b.offset >= s->header_len &&
                      fmt_inside(b.offset, b.stored_len, p->map_len);
        to = to < s->content_size ? to : s->content_size;
        rc = find(c, ESDB_FINDING_DAMAGE, path, placed ? b.offset : s->table_offset + i * FMT_COMPRESSED_ENTRY_SIZE,
                  "compressed block %u, %u bytes: %s; offsets %llu to %llu of the segment are lost", i,
                  placed ? b.stored_len : 0, wrong, (unsigned long long)from, (unsigned long long)to - 1);
    }
    const char *wrong = fmt_compressed_table_check(s, p->map, p->map_len);
    return rc == 0 && wrong ? find(c, ESDB_FINDING_DAMAGE, path, s->table_offset, "%s", wrong) : rc;
}

/* Finds the last frame of the unbroken chain in the active segment, and the newest frame that must have existed. If the
 * latter is larger, the log is damaged; otherwise the bytes after the end are an unfinished append. */
static int examine_tail(struct check *c) {
    struct es_tail_scan s;
    int rc = es_scan_tail_unlocked(c->db, c->seg, &s, c->err);
    if (rc < 0)
        return rc;
    c->end = s.end.index;
    c->proof = es_tail_proof(c->db, &s);
    if (c->proof <= c->end && es_tail_damaged(c->db, &s))
        c->proof = s.last.index > c->end ? s.last.index : c->end + 1;
    return 0;
}

static int check_segment(struct check *c, uint64_t name) {
    struct esdb_error err = {0};
    char path[ES_NAME_SIZE];
    es_segment_path(name, ES_NAME_LOG, path);
    int rc = es_segment_open(c->db, name, &c->seg, &err);
    if (rc == 0 && c->seg->is_compressed)
        rc = es_segment_map(c->db, c->seg, &err);
    if (rc < 0 && rc != ESDB_ECORRUPT && rc != ESDB_EDENIED)
        return es_fail(c->err, rc, "%s", err.text);
    if (rc < 0) {
        c->want_index = 0;
        return find(c, ESDB_FINDING_DAMAGE, path, err.offset, "%s", err.text);
    }
    if ((rc = es_segment_grow(c->db, c->seg, c->err)) < 0)
        return rc;
    if (c->active && es_head_valid(c->db)) { /* later bytes are just being written */
        if (c->visible.segment == name && c->visible.end_offset < c->seg->size)
            c->seg->size = c->visible.end_offset;
        c->end = c->proof = c->visible.index;
    } else if (c->active)
        rc = examine_tail(c);
    if (rc == 0)
        rc = check_join(c, path);
    if (rc == 0 && c->seg->is_compressed)
        rc = check_blocks(c, path);
    if (rc == 0 && (rc = es_segment_read_walk(c->seg, &c->bytes, &c->walk)) < 0)
        es_fail(c->err, rc, "%s", c->db->path);
    uint64_t base = c->r.bytes;
    while (rc == 0) {
        struct fmt_frame f;
        int step = fmt_walk_peek(&c->walk, &f);
        if (step == FMT_END) {
            bool more = false;
            rc = check_end(c, path, &more);
            if (!more)
                break;
            continue;
        }
        rc = step == FMT_OK ? check_frame(c, path, &f) : check_bad(c, path);
        progress(c, base + c->walk.offset);
    }
    rc = es_reader_result(&c->bytes, rc, c->err);
    if (rc == 0 && c->r.damaged == 0 && fmt_is_merged(&c->seg->header) && c->walk.index != c->seg->header.next_index)
        rc = find(c, ESDB_FINDING_DAMAGE, path, 0, "the merged segment does not end where its header says");
    c->r.bytes += c->seg->size;
    c->r.segments++;
    c->want_index = c->walk.index;
    c->want_checksum = c->walk.prev_checksum;
    return rc;
}

/* ---- derived files ---- */

static int check_derived(struct check *c, uint64_t name, int (*verify)(struct es_index_check *, uint64_t)) {
    struct es_index_check x = {.db = c->db, .log_is_damaged = c->r.damaged > 0, .err = c->err};
    const struct esdb_finding *f = &x.finding;
    int rc = verify(&x, name);
    return rc == 0 && x.has_finding ? find(c, f->kind, f->file, f->offset, "%s", f->text) : rc;
}

static int check_index(struct check *c, uint64_t name) {
    return check_derived(c, name, es_verify_index);
}

static int check_head(struct check *c) {
    enum esdb_head_state state = es_head_state(c->db);
    if (state == ESDB_HEAD_BAD)
        return find(c, ESDB_FINDING_DERIVED, "head", 0, "is damaged (the next append rebuilds it)");
    if (state == ESDB_HEAD_STALE)
        return find(c, ESDB_FINDING_NOTE, "head", 0,
                    "is from another boot, mount or location (the next append rebuilds it)");
    return 0;
}

/* Closes each segment after its check, because there may be any number of them. */
static int check_one(struct check *c, uint64_t name, int (*check)(struct check *, uint64_t)) {
    bool was_open = es_segment_is_open(c->db, name);
    uint64_t damaged = c->r.damaged;
    int rc = check(c, name);
    if (c->r.damaged > damaged || rc == -EIO)
        es_report_damage(c->db, name);
    if (!was_open && !c->active)
        es_segment_close(c->db, name);
    return rc;
}

static int add_size(struct check *c, uint64_t name) {
    struct es_segment *seg;
    c->total += es_segment_open(c->db, name, &seg, NULL) == 0 ? seg->size : 0;
    return 0;
}

static int run(struct check *c, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_horizon(c->db, &c->visible, err);
    if (rc == 0)
        rc = es_segment_list(c->db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++)
        (void)check_one(c, names[i], add_size); /* only for the sum of the sizes */
    if (count == 0 && c->visible.index > 0)
        rc = find(c, ESDB_FINDING_DAMAGE, "log", 0, "frames 1 to %llu are missing",
                  (unsigned long long)c->visible.index);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        c->active = i + 1 == count;
        rc = check_one(c, names[i], check_segment);
    }
    c->active = false;
    for (size_t i = 0; rc == 0 && i + 1 < count; i++)
        rc = check_one(c, names[i], check_index);
    if (rc == 0 && count > 0)
        rc = check_derived(c, c->visible.segment, es_verify_zones);
    if (rc == 0 && count > 0)
        rc = check_derived(c, names[count - 1], es_verify_directory);
    if (rc == 0)
        rc = check_head(c);
    if (rc == 0 && c->r.damaged == 0)
        rc = check_gaps(c);
    if (rc == 0 && es_backup_is_unfinished(c->db))
        rc = find(c, ESDB_FINDING_DAMAGE, "store.yaml", 0, "%s", es_unfinished_backup);
    free(names);
    c->r.streams = c->versions.used;
    return rc;
}

int esdb_verify(esdb *db, const struct esdb_verify_options *o, struct esdb_verify_result *out, struct esdb_error *err) {
    struct check c = {.db = db, .o = o, .err = err};
    struct esdb_error poison = {0};
    (void)es_require_merges(db, NULL);
    int rc = run(&c, err);
    es_reader_close(&c.bytes);
    es_buffer_release(&c.gaps);
    es_munmap(c.versions.slot, c.versions.slots * sizeof *c.versions.slot);
    if (rc == -ENOMEM)
        es_fail(err, rc, "%s", db->path);
    if (rc == 0 && es_check_poison(db, &poison) < 0)
        rc = find(&c, ESDB_FINDING_NOTE, "poison", 0, "%s", poison.text);
    if (rc != 0)
        return rc;
    *out = c.r;
    if (c.r.damaged)
        return es_fail(err, ESDB_ECORRUPT, "%s: damaged in %llu places", db->path, (unsigned long long)c.r.damaged);
    return 0;
}

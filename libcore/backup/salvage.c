/* salvage.c: finds the intact events of a damaged log; see salvage.h.
 *
 * Every event has its own checksum, and every frame header states a position. So the log is scanned for both:
 *
 *   gap     unreadable bytes between two events
 *   loss    the gaps between two known positions; the positions tell how many events they contained
 *   need    versions of a stream that are missing, and the gaps that can have contained them
 *
 * The first pass collects these. Then each missing version gets a blank event in a gap, so that versions stay
 * consecutive, and the remaining positions of a loss become a hole in its first gap. The second pass writes the result.
 * All events keep their versions. They keep their positions too, except between two gaps of the same loss.
 *
 * A damaged frame with bookkeeping is left out whole, so that its writer can write it again. But if that writer has gone on,
 * it never will, and the intact events are kept. Only a whole pass shows that, so the first one is then made twice.
 *
 * A node learns that a frame is committed only after the leader may have acknowledged it, and a copy of its store knows even
 * less. So the log of a node is taken to its very end, and not only as far as readers see it. */
#include "libcore/backup/salvage.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/bookkeeping.h"
#include "format/bytes.h"
#include "format/checksum.h"
#include "format/entry.h"
#include "format/snapshot_record.h"
#include "format/system_streams.h"
#include "libcore/base/hash_index.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/recover.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"

#define ITEMS(buffer, type) ((type *)(void *)(buffer).at)
#define COUNT(buffer, type) ((buffer).len / sizeof(type))
#define UNKNOWN UINT64_MAX

struct loss {
    uint64_t segment, offset, position; /* of its first gap */
    uint64_t count;                     /* lost positions; UNKNOWN: at the end of the log */
    uint64_t unused;                    /* positions without a blank event */
};

struct stream {
    size_t name_at, name_len;
    uint64_t next;         /* version */
    uint64_t used_before;  /* an index, a snapshot or a copy names the version before this one */
    size_t gap;            /* the first gap after its newest event */
    uint64_t intact_index; /* of the newest intact frame with one of its events, in any pass */
};

/* Versions from .. before - 1. As a need they can go into gaps gap .. end_gap - 1, as blanks they go into `gap`. */
struct versions {
    uint32_t stream;
    uint64_t from, before;
    size_t gap, end_gap;
};

/* State of one pass. */
struct pass {
    uint64_t segment;
    uint64_t position; /* of the next event; within a loss, a lower bound */
    uint64_t epoch_us;
    uint64_t index, checksum;      /* of the last frame header; checksum 0: unknown */
    uint64_t incarnation, earlier; /* of that frame, and the incarnation before */
    size_t gaps, blanks;           /* passed so far */
    bool in_gap, in_loss;
    bool unreadable; /* the current loss has bytes other than zeros */
};

struct salvage {
    esdb *from;
    struct es_tombstones *tombstones; /* owned; NULL: unknown */
    struct es_horizon visible;        /* where to stop; segment UNKNOWN: at the end of the files */
    uint64_t committed_index;         /* of a node: the newest frame that is known to be committed */
    uint64_t committed_end;           /* the position after that frame, or an earlier one */
    struct pass pass;
    struct es_salvage_writer *writer; /* NULL in the first pass */
    struct es_buffer losses;          /* struct loss */
    struct es_buffer gaps;            /* size_t: the number of its loss */
    struct es_buffer needs, blanks;   /* struct versions */
    struct es_buffer streams, names;  /* struct stream */
    struct es_hash_index by_name;
    bool has_damaged_bookkeeping;
    bool knows_streams; /* a pass is complete */
    struct esdb_error *err;
};

/* ---- streams ---- */

static struct esdb_text name_of(const struct salvage *s, uint32_t number) {
    const struct stream *stream = &ITEMS(s->streams, struct stream)[number];
    return (struct esdb_text){(const char *)s->names.at + stream->name_at, stream->name_len};
}

/* Finds a stream or adds it. NULL: out of memory. */
static struct stream *find_stream(struct salvage *s, struct esdb_text name) {
    uint32_t n, hash = (uint32_t)fmt_checksum(name.at, name.len);
    for (uint32_t at = hash; es_hash_index_next(&s->by_name, hash, &at, &n);)
        if (fmt_text_equal(name_of(s, n), name))
            return &ITEMS(s->streams, struct stream)[n];
    const struct stream stream = {.name_at = s->names.len, .name_len = name.len};
    n = (uint32_t)COUNT(s->streams, struct stream);
    if (es_hash_index_reserve(&s->by_name) < 0 || es_buffer_add(&s->names, name.at, name.len) < 0 ||
        es_buffer_add(&s->streams, &stream, sizeof stream) < 0)
        return NULL;
    es_hash_index_add(&s->by_name, hash, n);
    return &ITEMS(s->streams, struct stream)[n];
}

/* Records the versions that are missing below `before`, except those that compaction may have removed. */
static int add_need(struct salvage *s, const struct stream *stream, uint64_t before) {
    struct versions need = {(uint32_t)(stream - ITEMS(s->streams, struct stream)), stream->next, before, stream->gap,
                            s->pass.gaps};
    struct esdb_text name = name_of(s, need.stream);
    struct es_stream_tombstones tombstones = {0};
    if (need.from >= before || need.gap == need.end_gap || (fmt_is_system(name) && need.from == 0))
        return 0;
    if (s->tombstones)
        es_tombstones_find(s->tombstones, name, &tombstones);
    if (tombstones.truncated_before > need.from)
        need.from = tombstones.truncated_before;
    return tombstones.closed || need.from >= before ? 0 : es_buffer_add(&s->needs, &need, sizeof need);
}

/* Notes that a user's stream had this version. If its event is lost, the version must not be handed out again. */
static int note_used(struct salvage *s, struct esdb_text name, uint64_t version) {
    if (name.len == 0 || fmt_is_system(name) || version > INT64_MAX)
        return 0;
    struct stream *stream = find_stream(s, name);
    if (stream && stream->used_before <= version)
        stream->used_before = version + 1;
    return stream ? 0 : -ENOMEM;
}

/* Notes the version that a snapshot, a link's copy or a parked record names. */
static int note_named(struct salvage *s, const struct fmt_event *e) {
    struct fmt_snapshot snapshot;
    struct es_copy_source o;
    if (fmt_name_has_prefix(e->stream_id, FMT_SNAPSHOT_PREFIX) && fmt_snapshot_decode(e, &snapshot) &&
        !snapshot.deletes)
        return note_used(s, fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX), snapshot.version);
    bool is_parked = fmt_name_has_prefix(e->stream_id, FMT_PARKED_PREFIX) && !(e->flags & FMT_EVENT_BINARY);
    bool names = is_parked ? es_copy_source_read(e->data, &o) : es_copy_source_of(e->stream_id, e->metadata, &o);
    return names ? note_used(s, es_copy_source_stream(&o), o.version) : 0;
}

/* Notes the last versions that the indexes know, as far as they work. */
static int note_indexed(struct salvage *s) {
    struct es_horizon v = s->visible;
    struct es_view active;
    struct esdb_text *names;
    size_t count;
    int rc = 0;
    bool may_be_unindexed = v.segment == UNKNOWN || s->from->settings.replicated;
    if ((may_be_unindexed && es_horizon(s->from, &v, NULL) < 0) ||
        es_readable_stream_names(s->from, (struct esdb_text){"", 0}, &names, &count, NULL) < 0)
        return 0;
    if (es_view_open(s->from, v.segment, v.end_position, &active, NULL) < 0)
        count = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        uint64_t last;
        if (es_stream_version(&active, names[i], &last, NULL, NULL) == 0)
            rc = note_used(s, names[i], last);
    }
    free(names);
    return rc;
}

/* ---- gaps and losses ---- */

static struct loss *loss_of(const struct salvage *s, size_t gap) {
    return &ITEMS(s->losses, struct loss)[ITEMS(s->gaps, size_t)[gap]];
}

/* With proofs, an entry without a digest tells lost positions from those that never had an entry. */
static int skip_lost(struct salvage *s, uint64_t count) {
    const struct fmt_kept_entry mark = {s->writer->end.position + s->writer->count, {.version = FMT_ENTRY_PERMANENT}};
    const size_t len = s->from->settings.features_required & ES_FEATURE_PROOFS ? sizeof mark : 0;
    return es_salvage_skip(s->writer, count, 0, (struct esdb_text){(const char *)&mark, len});
}

/* Returns whether a blank of this gap does not follow the last event of its stream, as after a truncation. */
static bool skips_versions(const struct salvage *s, size_t gap) {
    const struct versions *b = ITEMS(s->blanks, struct versions);
    for (size_t i = s->pass.blanks; i < COUNT(s->blanks, struct versions) && b[i].gap == gap; i++)
        if (b[i].from > ITEMS(s->streams, struct stream)[b[i].stream].next)
            return true;
    return false;
}

static int put_blanks(struct salvage *s, size_t gap) {
    const struct versions *b = ITEMS(s->blanks, struct versions);
    int rc = 0;
    for (size_t *i = &s->pass.blanks; *i < COUNT(s->blanks, struct versions) && b[*i].gap == gap; ++*i)
        for (uint64_t version = b[*i].from; rc == 0 && version < b[*i].before; version++)
            rc = es_salvage_put_blank(s->writer, name_of(s, b[*i].stream), version);
    return rc;
}

/* A stream may skip versions only after a hole, and the damage may have taken the one that compaction had left. */
static int fill_gap(struct salvage *s, size_t gap, bool first) {
    if (gap >= COUNT(s->gaps, size_t))
        return -ESTALE;
    const uint64_t unused = first && loss_of(s, gap)->count != UNKNOWN ? loss_of(s, gap)->unused : 0;
    const uint64_t before = skips_versions(s, gap) ? unused : 0;
    int rc = skip_lost(s, before);
    if (rc == 0)
        rc = put_blanks(s, gap);
    return rc == 0 ? skip_lost(s, unused - before) : rc;
}

static int on_gap(struct salvage *s, uint64_t offset) {
    struct pass *p = &s->pass;
    const struct loss loss = {p->segment, offset, p->position, UNKNOWN, UINT32_MAX};
    bool first = !p->in_loss;
    assert(p->in_loss || !p->in_gap);
    if (p->in_gap)
        return 0;
    p->in_gap = p->in_loss = true;
    p->gaps++;
    if (s->writer)
        return fill_gap(s, p->gaps - 1, first);
    int rc = first ? es_buffer_add(&s->losses, &loss, sizeof loss) : 0;
    size_t number = COUNT(s->losses, struct loss) - 1;
    return rc == 0 ? es_buffer_add(&s->gaps, &number, sizeof number) : rc;
}

static int mixed(const struct salvage *s, uint64_t offset) {
    return es_fail_offset(s->err, ESDB_ECORRUPT, s->from, s->pass.segment, offset,
                          "belongs to a different history than the preceding frames; move the segments of one of the "
                          "histories away");
}

/* Called where the position is known again. Ends the current loss. */
static int on_position(struct salvage *s, uint64_t position, uint64_t offset) {
    struct pass *p = &s->pass;
    if (position < p->position)
        return mixed(s, offset);
    int rc = position > p->position && !p->in_loss ? on_gap(s, offset) : 0;
    if (rc == 0 && p->in_loss && !s->writer) {
        struct loss *loss = loss_of(s, p->gaps - 1);
        loss->count = loss->unused = position - p->position;
    }
    p->position = position;
    p->in_gap = p->in_loss = p->unreadable = false;
    if (rc == 0 && s->writer)
        rc = es_salvage_end_frame(s->writer);
    return rc == 0 && s->writer && s->writer->end.position != position ? -ESTALE : rc;
}

/* ---- events and frames ---- */

static int on_event(struct salvage *s, struct stream *stream, const unsigned char *bytes, const struct fmt_event *e) {
    if (!stream)
        return -ENOMEM;
    int rc = s->writer ? es_salvage_put(s->writer, bytes, e) : add_need(s, stream, e->version);
    stream->next = e->version + 1;
    stream->gap = s->pass.gaps;
    s->pass.position++;
    s->pass.epoch_us = e->epoch_us;
    s->pass.in_gap = false;
    return rc == 0 && !s->writer ? note_named(s, e) : rc;
}

/* Passes over positions that compaction has removed. */
static int on_removed(struct salvage *s, uint64_t end_position, uint64_t epoch_us, struct esdb_text *entries) {
    uint64_t count = end_position - s->pass.position;
    (void)fmt_entries_take(entries, s->pass.position);
    s->pass.position = end_position;
    return s->writer ? es_salvage_skip(s->writer, count, epoch_us, fmt_entries_take(entries, end_position)) : 0;
}

static int on_intact_frame(struct salvage *s, const struct fmt_frame *f, const unsigned char *frame) {
    struct fmt_frame_events events = {0};
    struct fmt_hole hole;
    struct esdb_text entries = fmt_frame_entries(f, frame);
    int rc = 0;
    if (fmt_frame_has_events(f))
        (void)fmt_frame_find_events(f, frame, &events);
    for (uint32_t i = 0; rc == 0 && fmt_frame_has_events(f) && i < f->count; i++) {
        struct fmt_event e;
        (void)fmt_event_decode(frame + events.at, f->frame_len - events.at, &e);
        struct stream *stream = find_stream(s, e.stream_id);
        if (stream && stream->intact_index < f->index)
            stream->intact_index = f->index;
        rc = on_removed(s, f->first_position + fmt_frame_ordinal(&events, i), 0, &entries);
        if (rc == 0)
            rc = on_event(s, stream, frame + events.at, &e);
        events.at += e.event_len;
    }
    if (rc < 0 || !fmt_frame_is_hole(f))
        return rc;
    fmt_hole_decode(frame + f->header_len, &hole);
    s->pass.index = hole.last_index;
    s->pass.checksum = hole.carried_checksum;
    return on_removed(s, hole.end_position, hole.last_epoch_us, &entries);
}

/* Takes the event at the walk's offset if it is intact and in order; otherwise skips 8 bytes. */
static int try_event(struct salvage *s, struct fmt_walk *w) {
    size_t at = w->offset, room = w->size - at;
    struct fmt_event e;
    fmt_walk_need(w, at, FMT_EVENT_HEADER_SIZE);
    bool zero = fmt_all_zero(w->base + at, room < 8 ? room : 8);
    uint32_t len = zero || room < FMT_EVENT_HEADER_SIZE ? 0 : fmt_event_len(w->base + at);
    if (len > 0 && len <= room && len <= FMT_EVENT_SIZE_MAX) {
        fmt_walk_need(w, at, len);
        if (!fmt_event_decode(w->base + at, len, &e) && fmt_event_intact(w->base + at, &e)) {
            struct stream *stream = find_stream(s, e.stream_id);
            if (!stream || (e.version >= stream->next && e.epoch_us >= s->pass.epoch_us)) {
                w->offset += len;
                return on_event(s, stream, w->base + at, &e);
            }
        }
    }
    s->pass.unreadable |= !zero;
    w->offset += 8;
    return on_gap(s, at);
}

/* Returns whether the damaged frame at the walk's offset must be left out whole. */
static bool is_left_out(struct salvage *s, const struct fmt_walk *w, const struct fmt_frame *f) {
    size_t at = w->offset + f->header_len;
    size_t end = f->frame_len < w->size - w->offset ? w->offset + f->frame_len : w->size;
    bool has_gone_on = false;
    struct fmt_event e;
    if (!fmt_has_bookkeeping(f->flags, w->base, at, end))
        return false;
    s->has_damaged_bookkeeping = true;
    while (!has_gone_on && fmt_bookkeeping_next(w->base, &at, end, &e)) {
        const struct stream *stream = find_stream(s, e.stream_id);
        has_gone_on = stream && stream->intact_index > f->index;
    }
    return s->knows_streams && !has_gone_on;
}

static int on_frame(struct salvage *s, struct fmt_walk *w, const struct fmt_frame *f) {
    struct pass *p = &s->pass;
    size_t at = w->offset, end = at + f->frame_len;
    if (f->index <= p->index || (f->index == p->index + 1 && p->checksum && f->prev_checksum != p->checksum))
        return mixed(s, at);
    if (f->incarnation != p->incarnation) {
        if (f->incarnation == p->earlier) /* a history never returns to an incarnation */
            return mixed(s, at);
        p->earlier = p->incarnation;
        p->incarnation = f->incarnation;
    }
    int rc = on_position(s, f->first_position, at);
    p->index = f->index;
    p->checksum = fmt_frame_is_hole(f) ? 0 : f->checksum;
    if (s->writer) {
        s->writer->incarnation = f->incarnation;
        s->writer->clock_us = f->clock_us;
    }
    fmt_walk_need(w, at, f->frame_len);
    if (rc == 0 && end <= w->size && fmt_walk_check(w, f) == FMT_OK) {
        w->offset = end;
        return on_intact_frame(s, f, w->base + at);
    }
    if (rc == 0 && is_left_out(s, w, f)) {
        rc = on_gap(s, at);
        w->offset = end;
    } else {
        w->offset += f->header_len;
    }
    while (rc == 0 && w->offset < end && w->offset < w->size)
        rc = try_event(s, w);
    return rc == 0 && f->kind == FMT_FRAME_EVENTS ? on_position(s, f->first_position + f->count, w->offset) : rc;
}

static int scan_bytes(struct salvage *s, struct fmt_walk *w) {
    int rc = 0;
    if (s->pass.segment == s->visible.segment && s->visible.end_offset < w->size)
        w->size = (size_t)s->visible.end_offset;
    while (rc == 0 && w->offset < w->size) {
        struct fmt_frame f;
        size_t room = w->size - w->offset;
        fmt_walk_need(w, w->offset, FMT_FRAME_HEADER_SIZE);
        const unsigned char *at = w->base + w->offset;
        bool magic = room >= FMT_FRAME_HEADER_SIZE && fmt_get32(at) == FMT_FRAME_MAGIC;
        const char *wrong = magic ? fmt_frame_decode(at, room, &f) : "";
        if (wrong == fmt_newer_frame)
            return es_fail(s->err, ESDB_EUSAGE, "%s: %s", s->from->path, wrong);
        rc = wrong ? try_event(s, w) : on_frame(s, w, &f);
        if (!wrong && f.index <= s->committed_index && s->pass.position > s->committed_end)
            s->committed_end = s->pass.position;
    }
    return rc;
}

/* Scans the raw bytes of a file whose header is damaged. */
static int scan_headless(struct salvage *s, int fd, size_t size) {
    void *map;
    int rc = size > FMT_SEGMENT_HEADER_SIZE ? es_mmap(fd, size, false, &map) : ESDB_END;
    if (rc != 0)
        return rc == ESDB_END ? on_gap(s, 0) : rc;
    rc = scan_bytes(s, &(struct fmt_walk){.base = map, .size = size, .offset = FMT_SEGMENT_HEADER_SIZE});
    es_munmap(map, size);
    return rc;
}

static int scan_file(struct salvage *s, struct es_segment_file *file) {
    struct fmt_walk w;
    if (memcmp(file->header.store_id, s->from->settings.user.store_id, sizeof file->header.store_id) != 0)
        return mixed(s, 0);
    es_segment_file_walk(file, &w);
    int rc = on_position(s, file->header.first_position, 0);
    return rc == 0 ? scan_bytes(s, &w) : rc;
}

static int scan_segment(struct salvage *s, uint64_t name) {
    struct es_segment_file file = {0};
    struct stat st;
    const char *wrong = NULL;
    int fd, rc = es_segment_open_file(s->from, name, O_RDONLY, &fd, &st, s->err);
    if (rc < 0)
        return rc;
    s->pass.segment = name;
    rc = es_segment_file_open(fd, (uint64_t)st.st_size, &file, &wrong);
    if (rc == 0) {
        rc = scan_file(s, &file);
        es_segment_file_close(&file);
    } else if (wrong) {
        rc = rc == ESDB_EUSAGE ? es_fail(s->err, rc, "%s: %s", s->from->path, wrong)
                               : scan_headless(s, fd, (size_t)st.st_size);
    }
    es_close(&fd);
    return rc == 0 && s->writer ? es_salvage_end_segment(s->writer) : rc;
}

static int scan_log(struct salvage *s, const uint64_t *names, size_t count, uint64_t known_end) {
    int rc = 0;
    s->pass = (struct pass){0};
    for (size_t i = 0; i < COUNT(s->streams, struct stream); i++) {
        ITEMS(s->streams, struct stream)[i].next = 0;
        ITEMS(s->streams, struct stream)[i].used_before = 0;
        ITEMS(s->streams, struct stream)[i].gap = 0;
    }
    for (size_t i = 0; rc == 0 && i < count && names[i] <= s->visible.segment; i++)
        rc = scan_segment(s, names[i]);
    if (rc == 0 && known_end >= s->pass.position && (known_end > s->pass.position || s->visible.segment != UNKNOWN))
        rc = on_position(s, known_end, 0);
    return rc;
}

/* ---- between the passes ---- */

/* Puts a need into the earliest gaps with room. Needs are ordered by their last gap, so this finds room for all of
 * them if there is any. Otherwise the lowest versions are left out. */
static int place(struct salvage *s, struct versions *need) {
    uint64_t room = 0;
    int rc = 0;
    for (size_t g = need->gap; g < need->end_gap; g++)
        room += g > need->gap && loss_of(s, g) == loss_of(s, g - 1) ? 0 : loss_of(s, g)->unused;
    if (need->before - need->from > room)
        need->from = need->before - room;
    struct versions b = {.stream = need->stream, .before = need->from};
    for (b.gap = need->gap; rc == 0 && b.before < need->before; b.gap++) {
        uint64_t *unused = &loss_of(s, b.gap)->unused;
        b.from = b.before;
        b.before = need->before - b.from > *unused ? b.from + *unused : need->before;
        *unused -= b.before - b.from;
        rc = b.before > b.from ? es_buffer_add(&s->blanks, &b, sizeof b) : 0;
    }
    return rc;
}

static int by_gap(const void *a, const void *b) {
    const struct versions *x = a, *y = b;
    int order = (x->gap > y->gap) - (x->gap < y->gap);
    return order ? order : (x->from > y->from) - (x->from < y->from);
}

static int place_all(struct salvage *s) {
    assert(s->knows_streams && !s->writer); /* between the passes */
    int rc = note_indexed(s);
    for (size_t i = 0; rc == 0 && i < COUNT(s->streams, struct stream); i++) {
        const struct stream *stream = &ITEMS(s->streams, struct stream)[i];
        rc = add_need(s, stream, stream->used_before);
    }
    for (size_t i = 0; rc == 0 && i < COUNT(s->needs, struct versions); i++)
        rc = place(s, &ITEMS(s->needs, struct versions)[i]);
    if (rc == 0 && s->blanks.len > 0)
        qsort(s->blanks.at, COUNT(s->blanks, struct versions), sizeof(struct versions), by_gap);
    return rc;
}

/* Records that take back what an older one says. If one is lost, the older one counts again. */
static const struct revival {
    const char *prefix; /* of their streams */
    const char *note;
} revivals[] = {
    {FMT_META_PREFIX,
     "a lost event may have recorded an erasure, a deletion or a truncation, so erased or deleted events "
     "may be back; check, and repeat any such operation"},
    {FMT_POLICY_PREFIX, "a lost event may have changed a retention policy, so an older one may apply again; check the "
                        "policies with esdb-stream set before the next scavenge"},
    {FMT_SUB_PREFIX, "a lost event may have created or changed a subscription, so a scavenge may remove events that it "
                     "needs; check with esdb-sub list before the next scavenge"},
    {FMT_TOKENS_STREAM,
     "a lost event may have revoked a token or removed a trusted key, so these may be accepted again; "
     "check with esdb-token revocations and esdb-token trust before you serve the store"},
};

/* Returns whether a lost event was in a stream whose name has the prefix, or its stream is unknown. */
static bool may_have_lost(const struct salvage *s, const char *prefix) {
    for (size_t i = 0; i < COUNT(s->losses, struct loss); i++)
        if (ITEMS(s->losses, struct loss)[i].unused > 0)
            return true;
    for (size_t i = 0; i < COUNT(s->needs, struct versions); i++) {
        const struct versions *v = &ITEMS(s->needs, struct versions)[i];
        if (v->from < v->before && fmt_text_begins(name_of(s, v->stream), prefix))
            return true;
    }
    return false;
}

static int report(const struct salvage *s, bool end_is_lost, const struct esdb_verify_options *o) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < COUNT(s->losses, struct loss); i++) {
        const struct loss *l = &ITEMS(s->losses, struct loss)[i];
        struct esdb_finding f = {.kind = ESDB_FINDING_DAMAGE, .offset = l->offset};
        if (l->count == 0 || l->count == UNKNOWN)
            continue;
        es_segment_path(l->segment, ES_NAME_LOG, f.file);
        snprintf(f.text, sizeof f.text, "lost %" PRIu64 " event%s at position %" PRIu64, l->count,
                 l->count == 1 ? "" : "s", l->position);
        rc = o->finding(o->context, &f);
    }
    for (size_t i = 0; rc == 0 && i < COUNT(s->needs, struct versions); i++) {
        const struct versions *v = &ITEMS(s->needs, struct versions)[i];
        struct esdb_finding f = {.kind = ESDB_FINDING_NOTE};
        struct esdb_text name = name_of(s, v->stream);
        if (v->from == v->before)
            continue;
        snprintf(f.text, sizeof f.text, "%.*s: lost versions %" PRIu64 "..%" PRIu64, (int)name.len, name.at, v->from,
                 v->before - 1);
        rc = o->finding(o->context, &f);
    }
    if (rc == 0 && end_is_lost) {
        struct esdb_finding f = {.kind = ESDB_FINDING_DAMAGE};
        snprintf(f.text, sizeof f.text, "the end of the log is damaged; an unknown number of events may be lost");
        rc = o->finding(o->context, &f);
    }
    for (size_t i = 0; rc == 0 && i < sizeof revivals / sizeof *revivals; i++) {
        struct esdb_finding f = {.kind = ESDB_FINDING_NOTE};
        snprintf(f.text, sizeof f.text, "%s", revivals[i].note);
        if (end_is_lost || may_have_lost(s, revivals[i].prefix))
            rc = o->finding(o->context, &f);
    }
    return rc;
}

/* ---- both passes ---- */

/* Moves the place to stop from the known commit of a node to the end of its log. */
static void include_uncommitted(struct salvage *s, uint64_t last_segment) {
    struct es_segment *seg;
    struct es_tail_scan tail;
    bool scanned = es_segment_get_current(s->from, last_segment, &seg, NULL) == 0 &&
                   es_scan_tail_unlocked(s->from, seg, &tail, NULL) == 0;
    if (s->visible.segment != UNKNOWN) {
        s->committed_index = s->visible.index;
        s->committed_end = s->visible.end_position;
    } else if (scanned) {
        s->committed_index = es_known_committed(s->from, seg, tail.committed, tail.last.index);
    }
    if (!scanned || tail.rest_end > tail.end.end_offset) {
        s->visible.segment = UNKNOWN;
    } else if (s->visible.segment != UNKNOWN && tail.end.index > s->visible.index) {
        s->visible.segment = tail.end.segment;
        s->visible.end_offset = tail.end.end_offset;
    }
}

static int run(struct salvage *s, uint64_t known_end, struct es_salvage_writer *writer,
               const struct esdb_verify_options *o) {
    uint64_t *names;
    size_t count;
    bool bounded = es_horizon_all(s->from, &s->visible, NULL) == 0 && s->visible.end_position >= known_end;
    if (bounded)
        known_end = s->visible.end_position;
    else
        s->visible.segment = UNKNOWN;
    int rc = es_segment_list(s->from, &names, &count, s->err);
    if (rc < 0)
        return rc;
    if (s->from->settings.replicated && count > 0)
        include_uncommitted(s, names[count - 1]);
    if (es_tombstones_open(s->from, UINT64_MAX, &s->tombstones, NULL) < 0)
        s->tombstones = NULL;
    rc = scan_log(s, names, count, known_end);
    s->knows_streams = true;
    if (rc == 0 && s->has_damaged_bookkeeping) {
        s->losses.len = s->gaps.len = s->needs.len = 0;
        rc = scan_log(s, names, count, known_end);
    }
    bool end_is_lost = s->visible.segment == UNKNOWN && (known_end == 0 || s->pass.unreadable);
    if (rc == 0)
        rc = place_all(s);
    s->writer = writer;
    if (rc == 0)
        rc = scan_log(s, names, count, known_end);
    free(names);
    if (rc == 0)
        rc = es_salvage_end_log(writer);
    if (rc == 0 && s->from->settings.replicated && writer->end.position > s->committed_end)
        es_warn(ES_WARN_INCOMPLETE_BACKUP,
                "%s: the events from position %" PRIu64 " on are included, but may never have been acknowledged: "
                "this node's store does not show that they were committed",
                s->from->path, s->committed_end);
    return rc == 0 && o->finding ? report(s, end_is_lost, o) : rc;
}

int es_salvage(esdb *from, uint64_t known_end, int log, const struct esdb_verify_options *o, struct es_log_end *end,
               struct esdb_backup_result *r, struct esdb_error *err) {
    struct salvage s = {.from = from, .err = err};
    struct es_salvage_writer writer = {.like = from, .log = log, .result = r};
    struct es_buffer *buffers[] = {&s.losses, &s.gaps, &s.needs, &s.blanks, &s.streams, &s.names};
    int rc = run(&s, known_end, &writer, o);
    *end = writer.end;
    es_salvage_writer_release(&writer);
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++)
        es_buffer_release(buffers[i]);
    es_hash_index_release(&s.by_name);
    es_tombstones_close(s.tombstones);
    if (rc == -ESTALE)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: changed while it was being salvaged; try again", from->path);
    return rc < 0 ? es_fail(err, rc, "salvaging %s", from->path) : 0;
}

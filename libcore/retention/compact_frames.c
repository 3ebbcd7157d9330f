#include "libcore/retention/compact_frames.h"

#include "format/bytes.h"
#include "format/checksum.h"
#include "libcore/os/clock.h"

/* Collects the entries that a frame has, and those of the events that it loses now. */
static int keep_entry(void *context, const struct es_slot *s) {
    struct es_frame_compactor *t = context;
    struct fmt_kept_entry kept = {.position = s->position};
    if (!s->has_entry || (s->stored && t->fates.at[s->nth] != ES_REMOVE))
        return 0;
    int rc = es_slot_entry(s, &t->preimage, &kept.entry);
    return rc == 0 ? es_buffer_add(&t->entries, &kept, sizeof kept) : rc;
}

/* ---- runs of frames without events ---- */

/* Returns the values that the frame after `f` continues and chains to. */
static struct fmt_hole hole_of(const struct es_frame_compactor *t, const struct fmt_frame *f) {
    struct fmt_hole h = fmt_hole_of(f, t->w.base + t->w.offset);
    h.decision_index = t->c->visible.index;
    return h;
}

static int put_hole(struct es_frame_compactor *t) {
    struct es_thin_run *r = &t->run;
    unsigned char bytes[FMT_FRAME_HEADER_SIZE + FMT_HOLE_SIZE] = {0};
    struct fmt_frame f = r->first;
    t->frame.len = 0;
    es_buffer_add(&t->frame, bytes, sizeof bytes);
    es_buffer_add_text(&t->frame, es_buffer_text(&t->run_entries));
    if (t->frame.failed)
        return -ENOMEM;
    f.flags = r->flags;
    fmt_hole_frame_encode(&f, &r->hole, t->frame.at, t->frame.len);
    return t->put(t->context, t->frame.at, t->frame.len);
}

/* Writes the current run. A single hole or barrier is copied unchanged, so that compacting again changes nothing. */
static int end_run(struct es_frame_compactor *t) {
    const struct es_thin_run r = t->run;
    t->run.frames = 0;
    if (r.frames == 0)
        return 0;
    if (r.removed || r.holes > 1)
        return put_hole(t);
    fmt_walk_need(&t->w, r.from, r.to - r.from); /* the walk has advanced since */
    return t->put(t->context, t->w.base + r.from, r.to - r.from);
}

static int add_to_run(struct es_frame_compactor *t, const struct fmt_frame *f) {
    struct es_thin_run *r = &t->run;
    if (r->frames == 0) {
        *r = (struct es_thin_run){.first = *f, .from = t->w.offset};
        t->run_entries.len = 0;
    }
    assert(r->frames == 0 || r->to == t->w.offset); /* a run has no gaps */
    r->frames++;
    r->holes += f->kind == FMT_FRAME_HOLE;
    r->removed |= fmt_frame_has_events(f);
    r->hole = hole_of(t, f);
    r->flags = f->flags;
    if (f->kind != FMT_FRAME_HOLE)
        r->flags |= FMT_FRAME_UNFORKED;
    r->to = t->w.offset + f->frame_len;
    return es_buffer_add_text(&t->run_entries, es_buffer_text(&t->entries));
}

/* ---- frames with remaining events ---- */

static int add_blank(struct es_frame_compactor *t, const struct fmt_event *e, uint64_t position) {
    static const unsigned char no_salt[FMT_SALT_SIZE];
    struct fmt_event blank = {.salt = no_salt, .flags = FMT_EVENT_ERASED, .stream_id = e->stream_id};
    struct es_buffer *out = &t->frame;
    struct fmt_entry entry;
    struct es_slot s;
    int rc = 0;
    es_slot_of(e, position, &s);
    if (t->c->has_proofs && s.has_entry) {
        rc = es_slot_entry(&s, &t->preimage, &entry);
        blank.flags |= FMT_EVENT_HAS_DATA | FMT_EVENT_BINARY;
        blank.data = (struct esdb_text){(const char *)entry.digest, sizeof entry.digest};
    }
    size_t size = fmt_event_size(&blank);
    if (rc == 0)
        rc = es_buffer_reserve(out, size);
    if (rc < 0)
        return rc;
    fmt_event_encode(&blank, out->at + out->len);
    fmt_event_seal(out->at + out->len, e->version, e->epoch_us);
    out->len += size;
    return 0;
}

/* Counts the runs of consecutive events that remain. */
static uint32_t count_runs(const struct es_frame_compactor *t, const struct fmt_frame *f,
                           const struct fmt_frame_events *events) {
    uint32_t runs = 0, next = UINT32_MAX;
    for (uint32_t i = 0; i < f->count; i++) {
        if (t->fates.at[i] == ES_REMOVE)
            continue;
        uint32_t ordinal = fmt_frame_ordinal(events, i);
        runs += ordinal != next;
        next = ordinal + 1;
    }
    return runs;
}

/* Adds the remaining events, and the runs with their original ordinals. */
static int add_events(struct es_frame_compactor *t, const struct fmt_frame *f, const struct fmt_frame_events *events) {
    const unsigned char *frame = t->w.base + t->w.offset;
    uint32_t runs = 0, next = UINT32_MAX, n = 0;
    size_t at = events->at;
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < f->count; i++) {
        struct fmt_event e;
        (void)fmt_event_decode(frame + at, f->frame_len - at, &e); /* already checked */
        if (t->fates.at[i] != ES_REMOVE) {
            uint32_t ordinal = fmt_frame_ordinal(events, i);
            if (ordinal != next)
                fmt_thinned_run(t->frame.at + FMT_FRAME_HEADER_SIZE, runs++, n, ordinal);
            next = ordinal + 1;
            n++;
        }
        if (t->fates.at[i] == ES_BLANK)
            rc = add_blank(t, &e, f->first_position + fmt_frame_ordinal(events, i));
        else if (t->fates.at[i] == ES_KEEP)
            rc = es_buffer_add(&t->frame, frame + at, e.event_len);
        at += e.event_len;
    }
    return rc;
}

static int put_thinned(struct es_frame_compactor *t, const struct fmt_frame *f, const struct fmt_frame_events *events,
                       uint32_t kept) {
    uint32_t runs = count_runs(t, f, events);
    size_t first = FMT_FRAME_HEADER_SIZE + fmt_thinned_head_size(runs) + t->entries.len; /* of the events */
    assert(0 < runs && runs <= kept && kept <= f->count);
    assert(t->run.frames == 0); /* frames stay in order */
    t->frame.len = 0;
    int rc = es_buffer_reserve(&t->frame, first);
    if (rc < 0)
        return rc;
    t->frame.len = first;
    rc = add_events(t, f, events);
    if (rc < 0)
        return rc;
    if (t->frame.len > FMT_THINNED_SIZE_MAX(kept)) /* only a frame that esdb did not write */
        return -EFBIG;
    struct fmt_hole h = hole_of(t, f);
    uint64_t fold = fmt_thinned_head_seal(&h, runs, es_buffer_text(&t->entries), t->frame.at + FMT_FRAME_HEADER_SIZE);
    for (size_t p = first; p < t->frame.len; p += fmt_event_len(t->frame.at + p))
        fold = fmt_fold(fold, fmt_get64(t->frame.at + p));
    struct fmt_frame out = *f;
    out.kind = FMT_FRAME_THINNED;
    out.has_entries = t->entries.len > 0;
    out.count = kept;
    out.frame_len = (uint32_t)t->frame.len;
    out.payload_checksum = fold;
    fmt_frame_encode(&out, t->frame.at);
    return t->put(t->context, t->frame.at, t->frame.len);
}

/* Determines the fate of each event. *kept: number that remain, blanked or not; *whole: all remain unchanged. */
static int ask(struct es_frame_compactor *t, const struct fmt_frame *f, const struct fmt_frame_events *events,
               uint32_t *kept, bool *whole) {
    const unsigned char *frame = t->w.base + t->w.offset;
    size_t at = events->at;
    *kept = 0;
    *whole = true;
    t->fates.len = 0;
    int rc = es_buffer_reserve(&t->fates, f->count);
    for (uint32_t i = 0; rc >= 0 && i < f->count; i++) {
        struct fmt_event e;
        (void)fmt_event_decode(frame + at, f->frame_len - at, &e);
        rc = t->c->fate ? t->c->fate(t->c, &e, f->clock_us) : es_compaction_fate(t->c, &e);
        if (rc < 0)
            return rc;
        assert(rc == ES_KEEP || rc == ES_BLANK || rc == ES_REMOVE);
        if (rc == ES_BLANK && e.flags & FMT_EVENT_ERASED)
            rc = ES_KEEP;
        t->fates.at[i] = (unsigned char)rc;
        *kept += rc != ES_REMOVE;
        *whole = *whole && rc == ES_KEEP;
        t->events += rc != ES_KEEP;
        at += e.event_len;
        if (rc != ES_KEEP && !t->c->fate)
            rc = es_leaving_ids_add(&t->ids, &e, f->first_position + fmt_frame_ordinal(events, i), f->clock_us);
    }
    return rc < 0 ? rc : 0;
}

/* ---- whole segments ---- */

static int take_frame(struct es_frame_compactor *t, const struct fmt_frame *f) {
    const unsigned char *frame = t->w.base + t->w.offset;
    struct fmt_frame_events events = {0};
    uint32_t kept = 0;
    bool whole = true;
    int rc = 0;
    bool is_empty = f->kind == FMT_FRAME_HOLE || f->kind == FMT_FRAME_BARRIER;
    if (fmt_frame_has_events(f)) {
        (void)fmt_frame_find_events(f, frame, &events);
        rc = ask(t, f, &events, &kept, &whole);
        is_empty = rc == 0 && kept == 0;
    }
    t->entries.len = 0;
    if (rc == 0 && (is_empty || !whole) && (t->c->has_proofs || f->has_entries))
        rc = es_frame_slots(f, frame, 0, hole_of(t, f).end_position, keep_entry, t);
    const bool is_full = t->entries.len > 0 && t->run_entries.len + t->entries.len > FMT_HOLE_ENTRIES_MAX;
    const bool is_fork = f->incarnation != t->run.first.incarnation; /* bookmarks need to see it */
    if (rc == 0 && (!is_empty || is_full || is_fork))
        rc = end_run(t);
    if (rc != 0)
        return rc;
    fmt_walk_need(&t->w, t->w.offset, f->frame_len); /* copying a large hole may have displaced it */
    if (is_empty)
        return add_to_run(t, f);
    return whole ? t->put(t->context, frame, f->frame_len) : put_thinned(t, f, &events, kept);
}

int es_thin(struct es_frame_compactor *t, struct es_segment_file *old, uint64_t next, struct esdb_error *err) {
    struct fmt_segment header = old->header;
    struct fmt_frame f;
    unsigned char bytes[FMT_SEGMENT_HEADER_SIZE];
    size_t forgotten = 0;
    uint64_t now = es_clock_us();
    es_segment_file_walk(old, &t->w);
    header.header_len = FMT_SEGMENT_HEADER_SIZE;
    header.rewritten_us = now > header.rewritten_us ? now : header.rewritten_us + 1;
    fmt_segment_encode(&header, bytes);
    int rc = t->put(t->context, bytes, sizeof bytes), step = FMT_OK;
    while (rc == 0 && (step = fmt_walk_peek(&t->w, &f)) == FMT_OK) {
        if ((step = fmt_walk_check(&t->w, &f)) != FMT_OK)
            break;
        rc = take_frame(t, &f);
        fmt_walk_pass(&t->w, &f);
        bool needs_run = t->run.frames > 0 && !t->run.removed; /* its bytes may still be copied */
        es_segment_file_passed(old, &forgotten, needs_run ? t->run.from : t->w.offset);
    }
    if (rc == 0 && step == FMT_BAD)
        return es_fail_at(err, ESDB_ECORRUPT, "", t->w.fault_offset, "offset %zu: %s", t->w.fault_offset, t->w.fault);
    if (rc == 0 && (t->w.index != next || !fmt_walk_rest_is_zero(&t->w)))
        return es_fail_at(err, ESDB_ECORRUPT, "", t->w.offset, "offset %zu: frames are missing or unreadable",
                          t->w.offset);
    if (rc == 0)
        rc = end_run(t);
    return rc < 0 ? es_fail(err, rc, "rewriting a segment") : 0;
}

void es_thin_release(struct es_frame_compactor *t) {
    es_leaving_ids_release(&t->ids);
    es_buffer_release(&t->fates);
    es_buffer_release(&t->frame);
    es_buffer_release(&t->entries);
    es_buffer_release(&t->run_entries);
    es_preimages_release(&t->preimage);
}

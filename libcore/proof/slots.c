#include "libcore/proof/slots.h"

#include <assert.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/text/hex.h"
#include "libcore/files/first_segment.h"

/* No segment ever had more events. Without this limit, a forged hole could keep a walk busy for years. */
#define SEGMENT_POSITIONS_MAX (FMT_SEGMENT_APPENDED_MAX / FMT_EVENT_HEADER_SIZE)

static int add_preimage(struct es_preimages *p, const struct esdb_event *e, const unsigned char *salt) {
    struct esdb_event valid = *e;
    if (es_event_mend(&valid, &p->room) < 0)
        return -ENOMEM;

    char prefix[ES_PREIMAGE_LINE_AT];
    fmt_hex_print(salt, FMT_SALT_SIZE, prefix);
    prefix[sizeof prefix - 1] = ' ';
    if (es_buffer_add(&p->text, prefix, sizeof prefix) < 0)
        return -ENOMEM;

    p->mended = valid.binary != e->binary || valid.data.len != e->data.len || valid.metadata.len != e->metadata.len;
    return es_event_json(&valid, &p->text);
}

int es_digest(struct es_preimages *p, const struct esdb_event *e, const unsigned char *salt, struct fmt_entry *out) {
    p->text.len = 0;
    int rc = add_preimage(p, e, salt);
    if (rc == 0)
        crypto_hash_sha256(out->digest, p->text.at, p->text.len);
    return rc;
}

void es_preimages_release(struct es_preimages *p) {
    es_buffer_release(&p->text);
    es_event_room_release(&p->room);
}

void es_slot_of(const struct fmt_event *e, uint64_t position, struct es_slot *out) {
    out->position = position;
    out->stored = e;
    out->is_present = !(e->flags & FMT_EVENT_ERASED);
    out->has_entry = fmt_entry_begin(e->stream_id, e->version, &out->entry);
    es_event_show(e, position, &out->event);
    if (!out->is_present && e->data.len == FMT_HASH_SIZE)
        memcpy(out->entry.digest, e->data.at, FMT_HASH_SIZE);
}

int es_frame_slots(const struct fmt_frame *f, const unsigned char *frame, uint64_t from, uint64_t end,
                   es_slot_visitor *fn, void *context) {
    struct esdb_text entries = fmt_frame_entries(f, frame);
    struct fmt_frame_events events = {0};
    uint32_t nth = 0;
    int rc = 0;
    if (fmt_frame_has_events(f))
        (void)fmt_frame_find_events(f, frame, &events);
    for (uint64_t position = f->first_position; rc == 0 && position < end; position++) {
        const struct esdb_text kept = fmt_entries_take(&entries, position + 1);
        struct es_slot s = {.position = position, .nth = nth, .has_entry = kept.len > 0};
        struct fmt_event e;
        const bool is_stored = nth < f->count && position == f->first_position + fmt_frame_ordinal(&events, nth);
        if (is_stored) {
            (void)fmt_event_decode(frame + events.at, f->frame_len - events.at, &e);
            es_slot_of(&e, position, &s);
            events.at += e.event_len;
            nth++;
        } else if (s.has_entry) {
            memcpy(&s.entry, kept.at + offsetof(struct fmt_kept_entry, entry), sizeof s.entry);
        }
        if (position >= from)
            rc = fn(context, &s);
    }
    return rc;
}

int es_slot_entry(const struct es_slot *s, struct es_preimages *scratch, struct fmt_entry *out) {
    *out = s->entry;
    if (!s->has_entry || !s->is_present)
        return 0;
    assert(s->stored);
    return es_digest(scratch, &s->event, s->stored->salt, out);
}

struct visit {
    esdb *db;
    struct es_horizon visible;
    uint64_t next, end; /* positions */
    es_slot_visitor *fn;
    void *context;
    struct es_reader reader;
    struct fmt_walk walk;
    struct esdb_error *err;
};

/* Skips to the frame of the next position, if the index knows it. */
static void seek(struct visit *v, struct es_segment *seg) {
    const uint64_t ordinal = v->next - seg->header.first_position;
    if (ordinal == 0)
        return;
    struct es_view view;
    if (es_view_visible(v->db, &v->visible, seg->name, &view, NULL) != 0 || ordinal >= view.events)
        return;
    uint64_t offset;
    if (es_view_frame(&view, (uint32_t)ordinal, &offset, NULL) != 0)
        return;
    struct fmt_frame f;
    if (es_segment_frame(v->db, seg, offset, &f) && f.first_position <= v->next)
        fmt_walk_resume(&v->walk, offset, &f);
}

static int visit_segment(struct visit *v, struct es_segment *seg) {
    const struct fmt_segment *h = &seg->header;
    struct fmt_walk *w = &v->walk;
    const bool follows_another = w->index > 0;
    const bool continues = h->first_position == w->position && h->last_epoch_us == w->last_epoch_us;
    if (h->first_position > v->next || (follows_another && !continues))
        return es_fail_segment(v->err, ESDB_ECORRUPT, v->db, seg->name, 0, "does not continue the previous segment");

    int rc = es_segment_read_walk(seg, &v->reader, w);
    if (rc == 0)
        seek(v, seg);
    while (rc == 0 && v->next < v->end) {
        struct fmt_frame f;
        if (fmt_walk_peek(w, &f) != FMT_OK || fmt_walk_check(w, &f) != FMT_OK)
            break;
        const unsigned char *frame = w->base + w->offset;
        fmt_walk_pass(w, &f);
        if (w->position - h->first_position > SEGMENT_POSITIONS_MAX)
            return es_fail_segment(v->err, ESDB_ECORRUPT, v->db, seg->name, 0, "has a hole that is too large");
        rc = es_frame_slots(&f, frame, v->next, MIN(w->position, v->end), v->fn, v->context);
        v->next = MAX(v->next, w->position);
    }
    if (rc == 0 && w->fault) {
        const int code = w->newer ? ESDB_EUSAGE : ESDB_ECORRUPT;
        rc = es_fail_offset(v->err, code, v->db, seg->name, w->fault_offset, "%s", w->fault);
    }
    return es_reader_result(&v->reader, rc, v->err);
}

int es_slots_each(esdb *db, uint64_t from, uint64_t end, es_slot_visitor *fn, void *context, struct esdb_error *err) {
    struct visit v = {.db = db, .next = from, .end = end, .fn = fn, .context = context, .err = err};
    uint64_t *names = NULL;
    size_t count = 0;
    int rc = es_horizon(db, &v.visible, err);
    if (rc == 0)
        rc = es_segment_list_until(db, v.visible.segment, &names, &count, err);
    const size_t first = es_first_segment(db, names, count, from);

    db->borrowers++;
    for (size_t i = first; rc == 0 && i < count && v.next < end; i++) {
        const bool was_open = es_segment_is_open(db, names[i]);
        struct es_segment *seg;
        rc = es_segment_get_current(db, names[i], &seg, err);
        if (rc == 0)
            rc = visit_segment(&v, seg);
        if (!was_open && i + 1 < count)
            es_segment_close(db, names[i]);
    }
    db->borrowers--;
    es_reader_close(&v.reader);
    free(names);

    if (rc == 0 && v.next < end)
        return es_fail(err, ESDB_ECORRUPT, "%s: the log lacks position %" PRIu64, db->path, v.next);
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : 0;
}

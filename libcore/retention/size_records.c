#include "libcore/retention/size_records.h"

#include <stdlib.h>

#include "format/system_streams.h"
#include "format/tombstone_record.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"
#include "libcore/retention/size_limit.h"
#include "libcore/store/store.h"
#include "libcore/stream/delete.h"

/* The records in one segment. */
struct tally {
    struct es_view view;
    uint64_t events, truncations;
    uint64_t bytes; /* before compression */
};

static uint64_t share_of(uint64_t bytes, uint64_t part, uint64_t whole) {
    return part >= whole ? bytes : (uint64_t)((double)bytes * (double)part / (double)whole);
}

static int tally_event(struct tally *t, struct es_event_place place, struct esdb_error *err) {
    struct fmt_event e;
    const int rc = es_view_event_at(&t->view, place, &e, err);
    if (rc == 0 && fmt_text_is(e.event_type, fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED))) {
        t->truncations++;
        t->bytes += e.event_len;
    }
    return rc;
}

static int tally_stream(struct tally *t, struct esdb_text name, struct esdb_error *err) {
    struct es_view_stream stream;
    int rc = es_view_stream(&t->view, name, &stream, err);
    for (uint64_t nth = 0; rc == 0 && nth < stream.count; nth++) {
        struct es_event_place place;
        rc = es_view_places(&t->view, &stream, nth, nth + 1, &place, err);
        if (rc == 0)
            rc = tally_event(t, place, err);
    }
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

static int tally_truncations(struct tally *t, struct esdb_error *err) {
    struct es_buffer names = {0};
    int rc = es_view_names(&t->view, FMT_TEXT(FMT_META_PREFIX), &names, err);
    for (size_t at = 0; rc == 0 && at < names.len; at += 1u + names.at[at])
        rc = tally_stream(t, (struct esdb_text){(const char *)names.at + at + 1, names.at[at]}, err);
    es_buffer_release(&names);
    return rc;
}

/* Adds the holes, the entries of removed events, and the truncations' share of the other frames' headers. */
static int tally_frames(struct tally *t, struct esdb_error *err) {
    struct fmt_walk w;
    struct fmt_frame f;
    uint64_t headers = 0;
    const int rc = es_segment_map(t->view.db, t->view.seg, err);
    if (rc < 0)
        return rc;
    es_segment_walk(t->view.seg, &w);
    while (fmt_walk_peek(&w, &f) == FMT_OK) {
        if (fmt_frame_is_hole(&f) && fmt_walk_check(&w, &f) != FMT_OK)
            break;
        if (fmt_frame_has_events(&f)) {
            headers += FMT_FRAME_HEADER_SIZE;
            t->bytes += fmt_frame_entries(&f, w.base + w.offset).len;
        } else {
            t->bytes += f.frame_len;
        }
        fmt_walk_pass(&w, &f);
    }
    t->bytes += share_of(headers, t->truncations, t->events);
    return 0;
}

/* Going through the frames reads the whole segment, so this is done only where they can make a difference. */
static int tally_segment(struct tally *t, bool has_proofs, struct esdb_error *err) {
    const struct fmt_section *postings = fmt_table_find(&t->view.seg->index.table, FMT_SECTION_POSTINGS);
    t->events = postings ? postings->entry_count : t->view.events;
    const int rc = tally_truncations(t, err);
    const bool may_have_entries = has_proofs && t->events < t->view.events;
    const bool has_mostly_truncations = 2 * t->truncations >= t->events;
    return rc == 0 && (may_have_entries || has_mostly_truncations) ? tally_frames(t, err) : rc;
}

static int add_segment(esdb *db, uint64_t name, bool has_proofs, uint64_t *size, struct esdb_error *err) {
    struct tally t = {0};
    struct esdb_error why = {0};
    const bool was_open = es_segment_is_open(db, name);
    int rc = es_view_open(db, name, UINT64_MAX, &t.view, &why);
    if (rc == 0) {
        uint64_t index;
        const uint64_t log = es_size_of_segment(db, name, &index);
        rc = tally_segment(&t, has_proofs, &why);
        *size += share_of(log, t.bytes, t.view.seg->size) + share_of(index, t.truncations, t.events);
        es_segment_leave(db, t.view.seg, !was_open);
    }
    return rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}

int es_size_of_removal_records(esdb *db, uint64_t *size, struct esdb_error *err) {
    struct es_horizon visible;
    uint64_t *names = NULL, sum = 0;
    size_t count = 0;
    bool has_proofs = false;
    int rc = es_has_proofs(db, &has_proofs, err);
    if (rc == 0)
        rc = es_horizon(db, &visible, err);
    if (rc == 0 && (has_proofs || !es_may_replace_truncations(db)))
        rc = es_segment_list_until(db, visible.segment - 1, &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_segment(db, names[i], has_proofs, &sum, err);
    free(names);
    if (rc == 0)
        *size = sum;
    return rc;
}

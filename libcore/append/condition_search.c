/* Two kinds of events change a result: those that the query selects, and those in "$meta:STREAM" that hide or show
 * events of a selected stream. An event that was appended and then removed again needs no search: it was hidden first,
 * and the newest record of that is always kept, if only as "$meta:$closed:HASH". For a query that upcasts, any
 * change of schemas counts too. */
#include "libcore/append/condition_search.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/event_keys.h"
#include "format/system_streams.h"
#include "format/tombstone_record.h"
#include "libcore/batch/batch.h"
#include "libcore/index/point_read.h"
#include "libcore/index/sealed_index.h"

#define SCAN_EVENTS 128u /* reading this many events is faster than walking the postings of a frequent key */

int es_watched_init(struct es_watched *w, const struct esdb_query *q, struct esdb_error *err) {
    w->has_system = q->flags & ESDB_WITH_SYSTEM;
    for (size_t i = 0; i < q->stream_count; i++)
        w->has_system |= fmt_is_system(q->streams[i]);
    int rc = es_stream_filter_init(&w->streams, q, err);
    if (rc == 0 && (rc = es_filter_init(&w->filter, q, err)) < 0)
        es_stream_filter_release(&w->streams);
    w->upcasts = q->flags & ESDB_UPCAST;
    return rc;
}

void es_watched_release(struct es_watched *w) {
    es_stream_filter_release(&w->streams);
    es_filter_release(&w->filter);
}

/* A search in progress. */
struct walk {
    struct es_watched *watched;
    struct es_condition_search *search;
    struct esdb_text *names; /* all selected streams; NULL: there are patterns. Owned */
    uint64_t *keys;          /* a selected event has one of them, if key_count > 0. Owned */
    size_t name_count, key_count;
    struct es_view view;
    uint32_t first; /* first ordinal to search in the view */
    struct es_window window;
    struct es_buffer ordinals;
};

/* ---- one event ---- */

static bool is_selected(struct es_watched *w, const struct fmt_event *e) {
    struct esdb_event event = {.event_type = e->event_type};
    if (e->flags & FMT_EVENT_HAS_METADATA)
        event.metadata = e->metadata;
    return es_stream_filter_wants(&w->streams, e->stream_id) && es_filter_judge(&w->filter, &event) != ES_VERDICT_NO;
}

/* Returns whether the event hides or shows events of a selected stream, which is *stream. If only a hash of the name is
 * left, it may have been any stream. */
static bool changes_selected(struct es_watched *w, const struct fmt_event *e, struct esdb_text *stream) {
    struct fmt_tombstone tombstone;
    if (!fmt_is_meta(e->stream_id) || !fmt_tombstone_decode(e, &tombstone))
        return false;
    *stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
    bool is_hash = e->stream_id.len == FMT_CLOSED_LEN && fmt_text_begins(e->stream_id, FMT_CLOSED_PREFIX);
    bool hides_copies =
        w->has_system && (tombstone.kind == FMT_TOMBSTONE_ERASED || tombstone.kind == FMT_TOMBSTONE_CLOSED);
    return is_hash || hides_copies || es_stream_filter_wants(&w->streams, *stream);
}

static int conflict(const struct fmt_event *e, struct esdb_text stream, uint64_t position, struct esdb_error *err) {
    if (!err || err->code != 0)
        return ESDB_ECONFLICT;
    snprintf(err->stream_id, sizeof err->stream_id, "%s", ESDB_SEEN_STREAM);
    err->expected = ESDB_ANY;
    err->actual = -1;
    return es_fail(err, ESDB_ECONFLICT, "what was read has changed: %.*s in %.*s at position %" PRIu64 "; read again",
                   (int)e->event_type.len, e->event_type.at, (int)stream.len, stream.at, position);
}

static int examine(struct walk *w, uint32_t ordinal, struct esdb_error *err) {
    struct es_condition_search *s = w->search;
    struct fmt_event e;
    if (s->left == 0)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "%s: too many events arrived while a condition was checked; nothing was written", s->db->path);
    s->left--;
    int rc = es_view_read(&w->view, ordinal, &w->window, &e, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc; /* removed */
    struct esdb_text stream = e.stream_id;
    if (!is_selected(w->watched, &e) && !changes_selected(w->watched, &e, &stream) &&
        !(w->watched->upcasts && fmt_text_is(e.stream_id, FMT_SCHEMAS_STREAM)))
        return 0;
    s->found = w->view.seg->header.first_position + ordinal;
    return conflict(&e, stream, s->found, err);
}

/* ---- one segment ---- */

static int scan(struct walk *w, struct esdb_error *err) {
    int rc = 0;
    for (uint64_t ordinal = w->first; rc == 0 && ordinal < w->view.events;
         ordinal = es_view_gap_end(&w->view, ordinal, false) + 1)
        rc = examine(w, (uint32_t)ordinal, err);
    return rc;
}

static int by_key(struct walk *w, uint64_t key, struct esdb_error *err) {
    int rc = es_view_keys(&w->view, key, &w->ordinals, err);
    const uint32_t *ordinals = (const uint32_t *)(const void *)w->ordinals.at;
    for (size_t i = w->ordinals.len / sizeof *ordinals; rc == 0 && i > 0 && ordinals[i - 1] >= w->first; i--)
        rc = examine(w, ordinals[i - 1], err);
    return rc;
}

static int by_name(struct walk *w, struct esdb_text name, struct esdb_error *err) {
    struct es_view_stream stream;
    int rc = es_view_stream(&w->view, name, &stream, err);
    if (rc < 0)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    for (uint64_t nth = stream.count; rc == 0 && nth > 0; nth--) {
        uint32_t ordinal;
        if ((rc = es_view_ordinal(&w->view, &stream, nth - 1, &ordinal, err)) < 0 || ordinal < w->first)
            break;
        rc = examine(w, ordinal, err);
    }
    return rc;
}

static int search_view(struct walk *w, struct esdb_error *err) {
    int rc = 0;
    if (w->view.events <= (uint64_t)w->first + SCAN_EVENTS || (!w->names && w->key_count == 0))
        return scan(w, err);
    for (size_t i = 0; rc == 0 && i < w->name_count; i++)
        rc = by_name(w, w->names[i], err);
    for (size_t i = 0; rc == 0 && i < w->key_count; i++)
        rc = by_key(w, w->keys[i], err);
    if (rc == 0 && w->watched->upcasts)
        rc = by_name(w, FMT_TEXT(FMT_SCHEMAS_STREAM), err);
    for (enum fmt_tombstone_kind kind = 0; rc == 0 && kind < FMT_TOMBSTONE_KINDS; kind++)
        rc = by_key(w, fmt_event_key_hash(FMT_EVENT_KEY_TYPE, fmt_text(fmt_tombstone_type(kind))), err);
    return rc;
}

static int missing(const esdb *db, uint64_t before, struct esdb_error *err) {
    return es_fail_at(err, ESDB_ECORRUPT, "log", 0, "%s/log: events before position %" PRIu64 " are missing", db->path,
                      before);
}

/* Searches a segment, which must extend to *end, and moves *end to its beginning. */
static int search_segment(struct walk *w, uint64_t name, uint64_t from, uint64_t *end, struct esdb_error *err) {
    esdb *db = w->search->db;
    bool is_newest = name == w->search->segment, was_open = es_segment_is_open(db, name);
    int rc = es_view_open(db, name, is_newest ? *end : UINT64_MAX, &w->view, err);
    if (rc < 0)
        return rc;
    uint64_t first = w->view.seg->header.first_position;
    w->first = from > first ? (uint32_t)(from - first) : 0;
    rc = first + w->view.events < *end ? missing(db, *end, err) : search_view(w, err);
    if (rc == 0 && !w->view.live)
        rc = es_segment_is_whole(db, w->view.seg, err);
    *end = first;
    es_segment_leave(db, w->view.seg, !was_open && !is_newest);
    return rc;
}

/* ---- all segments, newest first ---- */

static int search_older(struct walk *w, uint64_t from, uint64_t end, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_until(w->search->db, w->search->segment - 1, &names, &count, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && end > from && count > 0)
        rc = search_segment(w, names[--count], from, &end, err);
    free(names);
    return rc == 0 && end > from ? missing(w->search->db, end, err) : rc;
}

int es_watched_search(struct es_watched *watched, struct es_condition_search *s, uint64_t from,
                      struct esdb_error *err) {
    struct walk w = {.watched = watched, .search = s};
    uint64_t end = s->end_position;
    const char *index;
    int rc = es_stream_filter_names(&watched->streams, &w.names, &w.name_count);
    if (rc == 0 && !w.names)
        rc = es_filter_keys(&watched->filter, &w.keys, &w.key_count, &index);
    rc = rc < 0 ? es_fail(err, rc, "a condition") : search_segment(&w, s->segment, from, &end, err);
    if (rc == 0 && end > from)
        rc = search_older(&w, from, end, err);
    free(w.names);
    free(w.keys);
    es_window_release(&w.window);
    es_buffer_release(&w.ordinals);
    return rc;
}

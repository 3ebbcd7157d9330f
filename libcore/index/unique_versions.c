#include "libcore/index/unique_versions.h"

#include <stdlib.h>

#include "libcore/base/repeated_version.h"
#include "libcore/index/point_read.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"

/* The events of a stream in one segment. */
struct span {
    uint64_t count; /* 0: none, or unknown */
    uint64_t first_version, last_version;
    uint64_t segment_position, last_position;
};

static int read_version(struct es_view *v, struct es_view_stream *s, uint64_t nth, uint64_t *out,
                        struct esdb_error *err) {
    struct es_window window = {.lone = true};
    struct es_event_place place;
    struct fmt_event e;
    int rc = es_view_places(v, s, nth, nth + 1, &place, err);
    if (rc == 0)
        rc = es_view_read_at(v, place, &window, &e, err);
    if (rc == 0)
        *out = e.version;
    es_window_release(&window);
    return rc;
}

static int read_span(struct es_view *v, struct esdb_text stream, struct span *out, struct esdb_error *err) {
    struct es_view_stream s = {0};
    int rc = es_view_stream(v, stream, &s, err);
    uint64_t first = s.first_version;
    if (rc == 0 && (s.live || es_segment_is_whole(v->db, v->seg, NULL) < 0))
        rc = read_version(v, &s, 0, &first, err);
    uint64_t last = first;
    if (rc == 0 && s.count > 1)
        rc = read_version(v, &s, s.count - 1, &last, err);
    const uint64_t position = v->seg->header.first_position;
    if (rc == 0)
        *out = (struct span){s.count, first, last, position, position + s.newest.ordinal};
    return rc;
}

static int find_span(esdb *db, const struct es_horizon *visible, uint64_t segment, struct esdb_text stream,
                     struct span *out, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct es_view v;
    const bool was_open = es_segment_is_open(db, segment);
    int rc = es_view_visible(db, visible, segment, &v, &why);
    if (rc == 0) {
        rc = read_span(&v, stream, out, &why);
        es_segment_leave(db, v.seg, !was_open && segment != visible->segment);
    }
    return rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
}

/* During a merge, two segments may show the same events, so positions are compared too. */
static bool repeats_version(const struct span *previous, const struct span *s) {
    const bool follows = previous->count > 0 && previous->last_position < s->segment_position;
    return s->first_version + s->count > s->last_version + 1 || (follows && s->first_version <= previous->last_version);
}

int es_versions_check_unique(esdb *db, struct esdb_text stream, uint64_t from, uint64_t before,
                             struct esdb_error *err) {
    struct es_horizon visible;
    struct es_place *places = NULL;
    struct span previous = {0};
    size_t count = 0;
    int rc = es_horizon(db, &visible, err);
    if (rc == 0)
        rc = es_stream_places(db, visible.segment, stream, &places, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct es_place *p = &places[i];
        struct span span = {0};
        if (p->segment == visible.segment || (p->first_version < before && from < p->first_version + p->count))
            rc = find_span(db, &visible, p->segment, stream, &span, err);
        if (span.count == 0)
            continue;
        if (repeats_version(&previous, &span))
            rc = es_fail(err, ESDB_ECORRUPT,
                         "%.*s: cannot remove events, because some share a version" ES_REPEATED_VERSION_ADVICE,
                         (int)stream.len, stream.at);
        previous = span;
    }
    free(places);
    return rc;
}

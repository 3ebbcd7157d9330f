/* time_search.c: finds a position by time. Times never decrease along positions, so a binary search works: over the
 * segments by their headers, then over events. */
#include "libcore/index/time_search.h"

#include <stdlib.h>

#include "format/frame.h"
#include "libcore/base/printed_time.h"
#include "libcore/base/rfc3339.h"
#include "libcore/base/warning.h"
#include "libcore/index/bookmark.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/recover.h"
#include "libcore/os/clock.h"

/* Finds the first readable event from `ordinal` up to `end`, and its time. ESDB_END: there is none. Skips damaged events,
 * which reading reports, and events removed by retention. */
static int readable(struct es_view *v, uint64_t *ordinal, uint64_t end, uint64_t *epoch_us, struct esdb_error *err) {
    for (; *ordinal < end; *ordinal = es_view_gap_end(v, *ordinal, false) + 1) {
        struct fmt_event e;
        struct esdb_error damage = {0};
        int rc = es_view_event(v, (uint32_t)*ordinal, &e, &damage);
        if (rc == 0) {
            *epoch_us = e.epoch_us;
            return 0;
        }
        if (rc != ESDB_ECORRUPT && rc != ESDB_ENOTFOUND)
            return es_pass_on(err, rc, &damage);
    }
    return ESDB_END;
}

/* Returns 1 if the event at `ordinal`, which retention has removed, was certainly not older than the time. The times
 * of removed events are not kept, but the clock at their append is. This does not decide about events that kept an
 * earlier time (esdb-append --preserve). */
static int is_surely_later(struct es_view *v, uint64_t ordinal, uint64_t time_us, struct esdb_error *err) {
    struct es_frame_at at;
    struct esdb_error why = {0};
    uint64_t offset;
    int rc = es_view_frame(v, (uint32_t)ordinal, &offset, &why); /* ESDB_ENOTFOUND: a hole has replaced its frame */
    if (rc == 0)
        rc = es_frame_at(v->db, v->seg->header.first_position + ordinal, &at, &why);
    if (rc == 0)
        return at.frame.clock_us >= time_us && at.frame.last_epoch_us >= at.frame.clock_us;
    return rc == ESDB_ECORRUPT || rc == ESDB_ENOTFOUND ? 0 : es_pass_on(err, rc, &why);
}

/* Finds the ordinal of the first event in the view at or after the time; v->events if there is none. Removed events
 * that may be older count as older: then a reader of the store as of that time learns that they are missing. */
static int search_view(struct es_view *v, uint64_t time_us, uint64_t *out, struct esdb_error *err) {
    uint64_t low = 0, high = v->events, first = high; /* events before low are older; `first` is the result so far */
    while (low < high) {
        uint64_t middle = low + (high - low) / 2, at = middle, epoch_us = 0;
        int rc = readable(v, &at, high, &epoch_us, err); /* from there up to `first`, none is */
        if (rc < 0)
            return rc;
        if (rc == 0 && epoch_us < time_us) {
            low = at + 1;
            continue;
        }
        high = middle;
        first = rc == 0 ? at : first;
    }
    const int later = low < first ? is_surely_later(v, low, time_us, err) : 0;
    if (later < 0)
        return later;
    *out = later ? low : first;
    return 0;
}

/* Opens the first segment from names[*at] up to `end` whose header is not damaged. ESDB_END: there is none. */
static int open_intact(esdb *db, const uint64_t *names, size_t *at, size_t end, struct es_segment **out,
                       struct esdb_error *err) {
    for (; *at < end; ++*at) {
        struct esdb_error why = {0};
        const int rc = es_segment_open(db, names[*at], out, &why);
        if (rc != ESDB_ECORRUPT)
            return es_pass_on(err, rc, &why);
    }
    return ESDB_END;
}

/* Finds the segment that contains the first event at or after the time, if there is one: the newest that begins after
 * an older event. Skips segments with damaged headers. */
static int find_segment(esdb *db, uint64_t time_us, const struct es_horizon *vis, uint64_t *out,
                        struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_until(db, vis->segment, &names, &count, err);
    if (rc < 0)
        return rc;
    size_t low = 0, high = count; /* segments before low begin before the time, those from high on do not */
    uint64_t found = 0;
    while (rc >= 0 && low < high) {
        size_t middle = low + (high - low) / 2, at = middle;
        struct es_segment *s = NULL;
        rc = open_intact(db, names, &at, high, &s, err);
        if (rc == 0 && s->header.last_epoch_us < time_us) {
            found = names[at];
            low = at + 1;
        } else
            high = middle;
    }
    if (found == 0 && count > 0)
        found = names[0];
    free(names);
    if (rc < 0)
        return rc;
    *out = found;
    return found ? 0 : es_fail_at(err, ESDB_ECORRUPT, "log", 0, "%s/log: contains no segment", db->path);
}

int es_find_time(esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err) {
    struct es_horizon vis;
    struct es_view v;
    uint64_t name, ordinal;
    int rc = es_horizon(db, &vis, err);
    if (rc == 0 && epoch_us > vis.last_epoch_us) {
        *out = vis.end_position;
        return 0;
    }
    if (rc == 0)
        rc = find_segment(db, epoch_us, &vis, &name, err);
    if (rc == 0)
        rc = es_view_visible(db, &vis, name, &v, err);
    if (rc == 0)
        rc = search_view(&v, epoch_us, &ordinal, err);
    if (rc == 0)
        *out = v.seg->header.first_position + ordinal;
    return rc;
}

#define LEAVES_OUT_FUTURE \
    "the time or age leaves out events that are dated in the future, up to %s; see " ES_FUTURE_TIME_SECTION

void es_warn_of_future_events(esdb *db, uint64_t before_us) {
    struct es_horizon vis;
    char newest[ES_RFC3339_ROOM];
    if (es_horizon(db, &vis, NULL) != 0 || vis.last_epoch_us < before_us ||
        vis.last_epoch_us <= es_clock_us() + ES_CLOCK_FAR_US)
        return;
    if (es_event_time_is_ahead(vis.last_epoch_us))
        es_warn_once(ES_WARN_CLOCK, LEAVES_OUT_FUTURE, es_rfc3339(vis.last_epoch_us, ES_TO_SECONDS, newest));
    else /* an import may set such a time */
        es_hint_once(LEAVES_OUT_FUTURE, es_rfc3339(vis.last_epoch_us, ES_TO_SECONDS, newest));
}

int esdb_position_at(esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err) {
    const int rc = es_find_time(db, epoch_us, out, err);
    if (rc == 0)
        es_warn_of_future_events(db, epoch_us);
    return rc;
}

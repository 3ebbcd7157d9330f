#include "libcore/stream/copies.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "format/json_path.h"
#include "format/snapshot_record.h"
#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/erased_event.h"
#include "libcore/stream/fold.h"
#include "libcore/stream/subscription.h"

bool es_copies_are_in(struct esdb_text stream) {
    return fmt_system_stream_has(stream, FMT_HOLDS_COPIES);
}

/* ---- parked events ---- */

bool es_parked_is_stale(const struct es_tombstones *life, struct esdb_text data) {
    struct es_copy_source o;
    return life->count > 0 && es_copy_source_read(data, &o) && es_copy_source_is_gone(life, &o);
}

/* A parked copy of a link is stale once that copy can no longer be read. */
static int parked_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct es_copy_source o;
    struct esdb_event copy;
    esdb_cursor *cursor;
    *out = es_parked_is_stale(c->life, e->data);
    if (*out || !es_copy_source_read(e->data, &o) || !fmt_is_link_stream(es_copy_source_stream(&o)) ||
        o.version > INT64_MAX)
        return 0;
    int rc = es_one_event(c->db, es_copy_source_stream(&o), (int64_t)o.version, &cursor, &copy, err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    *out = rc == ESDB_END;
    return rc < 0 ? rc : 0;
}

/* ---- snapshots ---- */

struct saved {
    uint64_t version, of; /* in "$snapshot:STREAM", and of the stream */
    bool stale;
};

/* Processes the next event of "$snapshot:STREAM" or "$meta:STREAM". */
static int follow(struct es_buffer *all, const struct esdb_event *e) {
    struct saved *s = (struct saved *)(void *)all->at;
    struct fmt_event f = {.event_type = {e->event_type.at, e->event_type.len},
                          .metadata = {e->metadata.at, e->metadata.len},
                          .flags = e->metadata.at ? FMT_EVENT_HAS_METADATA : 0};
    struct fmt_snapshot snapshot;
    struct es_erased_event erased;
    if (fmt_is_meta(e->stream_id)) {
        if (es_erased_event_read(e, &erased))
            for (size_t i = 0; i < all->len / sizeof *s; i++)
                s[i].stale |= s[i].of >= erased.version;
        return 0;
    }
    f.data = e->data;
    f.flags |= (uint16_t)((e->data.at ? FMT_EVENT_HAS_DATA : 0) | (e->binary ? FMT_EVENT_BINARY : 0));
    if (!fmt_snapshot_decode(&f, &snapshot) || snapshot.deletes)
        return 0;
    return es_buffer_add(all, &(struct saved){e->version, snapshot.version, false}, sizeof *s);
}

static int read_all(esdb *db, struct esdb_text stream, struct es_buffer *all, struct esdb_error *err) {
    char names[2][FMT_STREAM_NAME_MAX];
    static const struct esdb_text prefixes[2] = {{FMT_SNAPSHOT_PREFIX, FMT_LEN(FMT_SNAPSHOT_PREFIX)},
                                                 {FMT_META_PREFIX, FMT_LEN(FMT_META_PREFIX)}};
    struct esdb_text streams[2];
    struct esdb_event e;
    esdb_cursor *c;
    for (int i = 0; i < 2; i++) {
        memcpy(names[i], prefixes[i].at, prefixes[i].len);
        memcpy(names[i] + prefixes[i].len, stream.at, stream.len);
        streams[i] = (struct esdb_text){names[i], prefixes[i].len + stream.len};
    }
    int rc = es_open_streams(db, streams, 2, &c, err);
    if (rc < 0)
        return rc;
    while ((rc = esdb_cursor_next(c, &e, err)) == 0)
        if ((rc = follow(all, &e)) < 0) {
            es_fail(err, rc, "%s", db->path);
            break;
        }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

int es_snapshots_stale(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err) {
    struct es_buffer all = {0};
    int rc = read_all(db, stream, &all, err);
    const struct saved *s = (const struct saved *)(const void *)all.at;
    for (size_t i = 0; rc == 0 && i < all.len / sizeof *s; i++)
        if (s[i].stale && es_buffer_add(out, &s[i].version, sizeof s[i].version) < 0)
            rc = es_fail(err, -ENOMEM, "%s", db->path);
    es_buffer_release(&all);
    return rc;
}

bool es_version_is_in(const struct es_buffer *versions, uint64_t version) {
    const uint64_t *v = (const uint64_t *)(const void *)versions->at;
    for (size_t i = 0; i < versions->len / sizeof *v; i++)
        if (v[i] == version)
            return true;
    return false;
}

/* ---- projections ---- */

/* Returns whether the filter names the stream of a link, whose copies may come from any stream. */
static bool wants_copies(const struct es_stream_filter *filter) {
    for (size_t i = 0; i < filter->stream_count; i++)
        if (fmt_is_link_stream((struct esdb_text){filter->streams[i].text, filter->streams[i].len}))
            return true;
    return false;
}

/* Sets *out if an erasure or permanent deletion affects a selected event before the position. */
static int is_affected(esdb *db, struct es_stream_filter *filter, uint64_t position, bool *out,
                       struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_open_erasures(db, position, &c, err); /* since the events were read, not since the state was saved */
    if (rc < 0)
        return rc;
    while (!*out && (rc = esdb_cursor_next(c, &e, err)) == 0) {
        struct esdb_text stream = fmt_name_after(e.stream_id, FMT_META_PREFIX);
        struct es_erased_event erased = {0}; /* of a permanent deletion: version 0 */
        struct es_event_trace trace;
        (void)es_erased_event_read(&e, &erased);
        if (stream.len > 0 && !fmt_is_system(stream) &&
            (wants_copies(filter) || es_stream_filter_wants(filter, stream)))
            *out = es_stream_trace(db, stream, erased.version, &trace, NULL) != 0 || trace.position < position;
    }
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}

int es_projection_is_stale(esdb *db, struct esdb_text data, bool *out, struct esdb_error *err) {
    struct es_stream_filter filter;
    struct esdb_text json;
    esdb_selector *selector;
    uint64_t position;
    *out = false;
    if (!es_json_number(data, "position", &position) || !fmt_json_find(data, "selector", &json))
        return 0;
    int rc = esdb_selector_read(json, &selector, err);
    if (rc < 0)
        return rc;
    rc = es_stream_filter_init(&filter, esdb_selector_query(selector), err);
    if (rc == 0) {
        rc = is_affected(db, &filter, position, out, err);
        es_stream_filter_release(&filter);
    }
    esdb_selector_close(selector);
    return rc;
}

/* ---- any copy ---- */

static int snapshot_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    size_t ranges;
    es_tombstones_ranges(c->life, stream, &ranges);
    if (ranges == 0)
        return 0;
    if (c->stream_len != stream.len || memcmp(c->stream, stream.at, stream.len) != 0) {
        c->stale.len = c->stream_len = 0;
        int rc = es_snapshots_stale(c->db, stream, &c->stale, err);
        if (rc < 0)
            return rc;
        memcpy(c->stream, stream.at, c->stream_len = stream.len);
    }
    *out = es_version_is_in(&c->stale, e->version);
    return 0;
}

static int state_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    return e->flags & FMT_EVENT_BINARY ? 0 : es_projection_is_stale(c->db, e->data, out, err);
}

static int link_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    (void)err;
    *out = es_tombstones_hides_copy(c->life, e);
    return 0;
}

/* One for each row with FMT_HOLDS_COPIES. */
static const struct {
    const char *prefix;
    int (*is_stale)(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err);
} judges[] = {{FMT_SNAPSHOT_PREFIX, snapshot_is_stale},
              {FMT_FOLD_PREFIX, state_is_stale},
              {FMT_PARKED_PREFIX, parked_is_stale},
              {FMT_LINK_SKIPS_PREFIX, parked_is_stale},
              {FMT_LINK_PREFIX, link_copy_is_stale}};

int es_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    const struct fmt_system_stream *row = fmt_system_stream_of(e->stream_id);
    *out = false;
    if (!row || !(row->flags & FMT_HOLDS_COPIES) || c->life->count == 0 || e->flags & FMT_EVENT_ERASED)
        return 0;
    for (size_t i = 0; i < sizeof judges / sizeof *judges; i++)
        if (strcmp(row->prefix, judges[i].prefix) == 0)
            return judges[i].is_stale(c, e, out, err);
    assert(!"erasure cannot reach this kind of copy");
    return 0;
}

void es_copies_release(struct es_copies *c) {
    es_buffer_release(&c->stale);
    c->stream_len = 0;
}

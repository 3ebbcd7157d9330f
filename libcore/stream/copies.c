#include "libcore/stream/copies.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/snapshot_record.h"
#include "format/system_streams.h"
#include "libcore/append/condition.h"
#include "libcore/index/copy_source.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/erased_event.h"
#include "libcore/stream/projection.h"

bool es_copies_are_in(struct esdb_text stream) {
    return fmt_system_stream_has(stream, FMT_HOLDS_COPIES);
}

/* Has only what tells whether a copy is stale. */
static struct fmt_event as_stored(const struct esdb_event *e) {
    unsigned flags = (e->data.at ? FMT_EVENT_HAS_DATA : 0) | (e->metadata.at ? FMT_EVENT_HAS_METADATA : 0) |
                     (e->binary ? FMT_EVENT_BINARY : 0);
    return (struct fmt_event){.stream_id = e->stream_id,
                              .version = e->version,
                              .event_type = e->event_type,
                              .data = e->data,
                              .metadata = e->metadata,
                              .flags = (uint16_t)flags};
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
    struct fmt_event f = as_stored(e);
    struct fmt_snapshot snapshot;
    struct es_erased_event erased;
    if (fmt_is_meta(e->stream_id)) {
        if (es_erased_event_read(e, &erased))
            for (size_t i = 0; i < all->len / sizeof *s; i++)
                s[i].stale |= s[i].of >= erased.version;
        return 0;
    }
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

/* ---- any copy ---- */

static int snapshot_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    size_t ranges;
    *out = es_tombstones_first(c->life, stream) == UINT64_MAX;
    es_tombstones_ranges(c->life, stream, &ranges);
    if (*out || ranges == 0)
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
    return e->flags & FMT_EVENT_BINARY ? 0 : es_projection_is_erased(c->db, e->data, out, err);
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

int es_shown_copy_is_stale(struct es_copies *c, const struct esdb_event *e, bool *out, struct esdb_error *err) {
    struct fmt_event stored = as_stored(e);
    return es_copy_is_stale(c, &stored, out, err);
}

void es_copies_release(struct es_copies *c) {
    es_buffer_release(&c->stale);
    c->stream_len = 0;
}

/* ---- making copies ---- */

int es_copies_expect_no_erasure(esdb_batch *b, esdb *db, uint64_t position, struct esdb_error *err) {
    struct esdb_query q = es_erasures_query(position);
    char *condition;
    int rc = es_condition_write(db, &q, position, &condition, err);
    if (rc < 0)
        return rc;
    rc = esdb_batch_expect_seen(b, (struct esdb_text){condition, strlen(condition)}, err);
    free(condition);
    return rc;
}

bool es_copies_met_erasure(const struct esdb_error *err) {
    return err->code == ESDB_ECONFLICT && strcmp(err->stream_id, ESDB_SEEN_STREAM) == 0;
}

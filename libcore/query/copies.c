#include "libcore/query/copies.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/snapshot_record.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/condition.h"
#include "libcore/base/each.h"
#include "libcore/base/pool.h"
#include "libcore/index/copy_source.h"
#include "libcore/log/shared_head.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/query/one_event.h"
#include "libcore/query/projection.h"

bool es_copies_are_in(struct esdb_text stream) {
    return fmt_system_stream_has(stream, FMT_HOLDS_COPIES);
}

/* Has only what tells whether a copy is stale. */
static struct fmt_event as_stored(const struct esdb_event *e) {
    unsigned flags = (e->data.at ? FMT_EVENT_HAS_DATA : 0) | (e->metadata.at ? FMT_EVENT_HAS_METADATA : 0) |
                     (e->binary ? FMT_EVENT_BINARY : 0);
    return (struct fmt_event){.stream_id = e->stream_id,
                              .version = e->version,
                              .epoch_us = e->epoch_us,
                              .event_type = e->event_type,
                              .data = e->data,
                              .metadata = e->metadata,
                              .flags = (uint16_t)flags};
}

/* ---- parked events ---- */

static int source_is_gone(struct es_copies *c, const struct es_copy_source *o, bool *out, struct esdb_error *err) {
    if (!c->tombstones)
        return es_version_is_gone(c->db, es_copy_source_stream(o), o->version, out, err);
    *out = es_copy_source_is_gone(c->tombstones, o);
    return 0;
}

/* While *o is a parked or skipped record, replaces it by the event that this names. ESDB_END: a record is gone. */
static int pass_records(esdb *db, struct es_copy_source *o, struct esdb_error *err) {
    uint64_t before = UINT64_MAX; /* a record follows its event, so there is no circle */
    bool goes_on = true;
    while (goes_on && fmt_name_has_prefix(es_copy_source_stream(o), FMT_PARKED_PREFIX)) {
        struct es_copy_source next;
        struct esdb_event record;
        esdb_cursor *cursor;
        int rc = es_stored_event(db, es_copy_source_stream(o), o->version, &cursor, &record, err);
        if (rc != 0)
            return rc;
        goes_on = record.position < before && !record.binary && es_copy_source_read(record.data, &next);
        before = record.position;
        esdb_cursor_close(cursor);
        if (goes_on)
            *o = next;
        else
            o->name_len = 0;
    }
    return 0;
}

/* The record of a copy is stale once that copy can no longer be read: no erasure could be traced to it after that. */
static int parked_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct es_copy_source o;
    struct esdb_event copy;
    esdb_cursor *cursor;
    if (!es_copy_source_read(e->data, &o) || o.version > INT64_MAX)
        return 0;
    if (fmt_json_get(e->data, ES_PARKED_NOTICE_KEY).at) { /* all that it has of the stream is the name */
        *out = c->tombstones && es_tombstones_is_forgotten(c->tombstones, es_copy_source_stream(&o));
        return 0;
    }
    int rc = pass_records(c->db, &o, err);
    if (rc == 0 && !es_copies_are_in(es_copy_source_stream(&o)))
        return source_is_gone(c, &o, out, err);
    if (rc == 0)
        rc = es_one_event(c->db, es_copy_source_stream(&o), (int64_t)o.version, &cursor, &copy, err);
    if (rc == 0)
        esdb_cursor_close(cursor);
    *out = rc == ESDB_END;
    return rc < 0 ? rc : 0;
}

/* ---- snapshots ---- */

struct saved {
    uint64_t version, of;       /* in "$snapshot:STREAM", and of the stream */
    struct es_saved_state kind; /* only during the search */
    bool stale;
};

struct snapshot_search {
    struct esdb_text stream;
    struct es_buffer *all; /* struct saved */
    struct es_pool folds;
};

static void apply_erasure(const struct snapshot_search *search, const struct esdb_event *record) {
    struct es_erased_event erased;
    if (!es_erased_event_read(record, &erased))
        return;
    const struct esdb_text kept = es_kept_states_of(record);
    for (ES_EACH(saved, s, *search->all))
        s->stale |= s->of >= erased.version && !es_kept_states_include_copy(kept, s->kind, s->version);
}

/* Processes the next event of "$snapshot:STREAM" or "$meta:STREAM". */
static int follow(void *context, const struct esdb_event *e) {
    struct snapshot_search *search = context;
    struct fmt_event f = as_stored(e);
    struct fmt_snapshot snapshot;
    if (fmt_is_meta(e->stream_id)) {
        apply_erasure(search, e);
        return 0;
    }
    if (!fmt_snapshot_decode(&f, &snapshot) || snapshot.deletes)
        return 0;
    struct saved s = {e->version, snapshot.version, es_state_of_snapshot(search->stream, snapshot.metadata), false};
    const int rc = s.kind.name.len > 0 ? es_pool_keep(&search->folds, &s.kind.name) : 0;
    return rc == 0 ? es_buffer_add(search->all, &s, sizeof s) : rc;
}

/* Fills *out (struct saved) with the snapshots that were saved before an erasure and cover the erased version, unless it keeps them. */
static int find_stale_snapshots(esdb *db, struct esdb_text stream, struct es_buffer *out, struct esdb_error *err) {
    char names[2][FMT_NAME_ROOM];
    const struct esdb_text streams[] = {fmt_name_join(names[0], FMT_SNAPSHOT_PREFIX, stream),
                                        fmt_name_join(names[1], FMT_META_PREFIX, stream)};
    struct esdb_query q = es_stream_query(streams, ESDB_WITH_SYSTEM | ES_WITH_HIDDEN);
    q.stream_count = 2;
    struct snapshot_search search = {.stream = stream, .all = out};
    int rc = es_each_event(db, &q, follow, &search, err);
    es_pool_release(&search.folds);
    struct saved *s = (struct saved *)(void *)out->at;
    size_t kept = 0;
    for (size_t i = 0; i < out->len / sizeof *s; i++)
        if (s[i].stale)
            s[kept++] = s[i];
    out->len = kept * sizeof *s;
    return rc;
}

static bool is_in(const struct es_buffer *snapshots, uint64_t version) {
    const struct saved *s = (const struct saved *)(const void *)snapshots->at;
    for (size_t i = 0; i < snapshots->len / sizeof *s; i++)
        if (s[i].version == version)
            return true;
    return false;
}

static int load_stream(struct es_copies *c, struct esdb_text stream, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    c->stale.len = c->stream_len = 0;
    int rc = es_tombstones_of(c->db, stream, UINT64_MAX, &tombstones, err);
    if (rc == 0 && !tombstones.closed && tombstones.erased.len > 0)
        rc = find_stale_snapshots(c->db, stream, &c->stale, err);
    if (rc < 0)
        return rc;
    c->is_closed = tombstones.closed;
    c->stream_len = stream.len;
    memcpy(c->stream, stream.at, stream.len);
    return 0;
}

static int snapshot_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct esdb_text stream = fmt_name_after(e->stream_id, FMT_SNAPSHOT_PREFIX);
    if (fmt_is_link_stream(stream))
        return es_link_snapshot_is_stale(c->db, e, out, err);
    if (c->tombstones) { /* saves a search for most streams */
        size_t ranges;
        *out = es_tombstones_first(c->tombstones, stream) == UINT64_MAX;
        es_tombstones_ranges(c->tombstones, stream, &ranges);
        if (*out || ranges == 0)
            return 0;
    }
    int rc = fmt_text_equal(stream, (struct esdb_text){c->stream, c->stream_len}) ? 0 : load_stream(c, stream, err);
    *out = rc == 0 && (c->is_closed || is_in(&c->stale, e->version));
    return rc;
}

/* ---- any copy ---- */

static int state_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    const struct esdb_text name = fmt_name_after(e->stream_id, FMT_FOLD_PREFIX);
    return e->flags & FMT_EVENT_BINARY ? 0 : es_projection_is_erased(c->db, name, e->data, e->epoch_us, out, err);
}

static int link_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    struct es_copy_source o;
    return es_copy_source_of(e->stream_id, e->metadata, &o) ? source_is_gone(c, &o, out, err) : 0;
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

static bool has_tombstones(const struct es_copies *c) {
    uint64_t end;
    if (c->tombstones)
        return c->tombstones->count > 0;
    return !es_head_tombstones(c->db, 0, &end) || end > 0;
}

int es_copy_is_stale(struct es_copies *c, const struct fmt_event *e, bool *out, struct esdb_error *err) {
    const struct fmt_system_stream *row = fmt_system_stream_of(e->stream_id);
    *out = false;
    if (!row || !(row->flags & FMT_HOLDS_COPIES) || !has_tombstones(c) || e->flags & FMT_EVENT_ERASED)
        return 0;
    for (size_t i = 0; i < sizeof judges / sizeof *judges; i++)
        if (strcmp(row->prefix, judges[i].prefix) == 0)
            return judges[i].is_stale(c, e, out, err);
    assert(!"erasure cannot reach this kind of copy");
    return 0;
}

int es_shown_copy_is_stale(struct es_copies *c, const struct esdb_event *e, bool *out, struct esdb_error *err) {
    struct fmt_event stored = as_stored(e);
    struct esdb_error why;
    why.code = 0;
    int rc = es_copy_is_stale(c, &stored, out, &why);
    return rc == 0 || rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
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
    rc = esdb_batch_expect_seen(b, fmt_text(condition), err);
    free(condition);
    return rc;
}

bool es_copies_met_erasure(const struct esdb_error *err) {
    return err->code == ESDB_ECONFLICT && strcmp(err->stream_id, ESDB_SEEN_STREAM) == 0;
}

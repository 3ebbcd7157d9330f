/* kind_change.c: see kind_change.h. Such a record is a deletion of no version, so whoever does not know it can pass over it. */
#include "libcore/snapshot/kind_change.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/warning.h"
#include "libcore/index/stream_names.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/kinds.h"

#define STREAMS_PER_FRAME 64u

/* One change to many streams. */
struct change {
    esdb *db;
    struct esdb_text deleted_kind; /* at == NULL: discarded kinds are noted instead */
    bool spares_newest;
    const struct es_snapshot_kind
        *only; /* this kind is deleted even if none of its snapshots counts any more; may be NULL */
    struct es_snapshot_kinds kinds;
    esdb_batch *batch;
    size_t changed_streams, spared_streams;
    char first_spared[FMT_STREAM_NAME_MAX + 1];
};

/* How many streams of a frame are changed, and how many keep their newest state. */
struct counts {
    size_t changed, spared;
};

/* Sets the highest version that has a snapshot after the change. */
static int find_latest(const struct change *c, struct esdb_text stream, struct fmt_snapshot *record,
                       struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = es_snapshot_walk_init(&w, c->db, stream, UINT64_MAX, err);
    if (rc == 0 && c->deleted_kind.at)
        rc = es_snapshot_walk_skip_kind(&w, c->deleted_kind, err);
    while (rc == 0 && (rc = es_snapshot_walk_next(&w, &e, &s, err)) == 0) {
        record->has_latest = true;
        record->latest = MAX(record->latest, s.version);
    }
    es_snapshot_walk_release(&w);
    return rc == ESDB_END ? 0 : rc;
}

static int add_record(struct change *c, struct esdb_text records, const struct es_snapshot_kind *kind,
                      struct esdb_error *err) {
    struct es_buffer identity = {0}, metadata = {0};
    struct fmt_snapshot record = {.deletes = true,
                                  .first = 1,
                                  .last = 0,
                                  .deletes_kind = c->deleted_kind.at != NULL,
                                  .is_discarded = c->deleted_kind.at == NULL,
                                  .version = kind->discarded.end - 1,
                                  .from = c->kinds.begin,
                                  .saved_us = kind->saved_us};
    if (kind->fold.len > 0)
        es_buffer_printf(&identity, "{\"fold\":%.*s}", (int)kind->fold.len, kind->fold.at);
    else
        es_buffer_add_string(&identity, kind->is_aggregate ? "{\"$aggregate\":{}}" : "{}");
    record.metadata = es_buffer_text(&identity);
    int rc = find_latest(c, fmt_name_after(records, FMT_SNAPSHOT_PREFIX), &record, err);
    if (rc == 0 && (identity.failed || es_buffer_reserve(&metadata, FMT_SNAPSHOT_ROOM + identity.len) < 0))
        rc = es_fail(err, -ENOMEM, "snapshots");
    if (rc == 0) {
        const struct esdb_new_event e = {.stream_id = records,
                                         .event_type = FMT_TEXT(FMT_SNAPSHOT_DELETED),
                                         .metadata = {metadata.chars, fmt_snapshot_encode(&record, metadata.chars)},
                                         .system = true};
        rc = esdb_batch_add(c->batch, &e, err);
    }
    es_buffer_release(&identity);
    es_buffer_release(&metadata);
    return rc;
}

static bool needs_record(const struct change *c, const struct es_snapshot_kind *kind) {
    if (!c->deleted_kind.at)
        return kind->discarded.end > 0 && !kind->is_discard_noted && !es_snapshot_is_followed(&c->kinds, kind->latest);
    return (kind->latest.end > 0 || kind->discarded.end > 0) &&
           fmt_text_equal(es_snapshot_name_of(kind), c->deleted_kind);
}

/* Sets *out if the kind to delete has the newest state of the stream, which can go on but could not be computed again. */
static int must_spare(const struct change *c, struct esdb_text stream, bool *out, struct esdb_error *err) {
    const struct es_snapshot_kind *newest = es_snapshot_kinds_newest(&c->kinds);
    bool has_all_events;
    *out = false;
    if (!c->spares_newest || !newest || !needs_record(c, newest))
        return 0;
    const int rc = es_snapshot_kinds_have_events(&c->kinds, stream, c->kinds.begin, &has_all_events, err);
    return rc != 0 || has_all_events ? rc
                                     : es_snapshot_kinds_have_events(&c->kinds, stream, newest->latest.end, out, err);
}

/* `records` is the name "$snapshot:STREAM". Its version is read first, so that any later change is a conflict. */
static int add_stream(struct change *c, struct esdb_text records, struct counts *streams, struct esdb_error *err) {
    const struct esdb_text stream = fmt_name_after(records, FMT_SNAPSHOT_PREFIX);
    const size_t count = esdb_batch_count(c->batch);
    bool is_spared = false;
    int64_t version;
    int rc = es_stream_version_before(c->db, records, UINT64_MAX, &version, err);
    if (rc == 0)
        rc = es_snapshot_kinds_load_all(&c->kinds, stream, err);
    if (rc == 0)
        rc = must_spare(c, stream, &is_spared, err);
    if (is_spared && streams->spared++ + c->spared_streams == 0)
        snprintf(c->first_spared, sizeof c->first_spared, "%.*s", (int)stream.len, stream.at);
    if (rc == 0 && c->only)
        rc = add_record(c, records, c->only, err);
    for (ES_EACH(es_snapshot_kind, kind, c->kinds.list))
        if (rc == 0 && !c->only && !is_spared && needs_record(c, kind))
            rc = add_record(c, records, kind, err);
    if (rc != 0 || esdb_batch_count(c->batch) == count)
        return rc;
    streams->changed++;
    return esdb_batch_expect(c->batch, records, version, err);
}

static int try_frame(struct change *c, const struct esdb_text *names, size_t count, struct esdb_error *err) {
    struct esdb_receipt receipt;
    struct counts streams = {0};
    int rc = 0;
    if (esdb_batch_open(&c->batch) < 0)
        return es_fail(err, -ENOMEM, "snapshots");
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_stream(c, names[i], &streams, err);
    if (rc == 0 && streams.changed > 0)
        rc = esdb_append(c->db, c->batch, ESDB_USE_RESERVE, &receipt, err);
    if (rc == 0) {
        c->changed_streams += streams.changed;
        c->spared_streams += streams.spared;
    }
    esdb_batch_close(c->batch);
    return rc;
}

static int write_frame(struct change *c, const struct esdb_text *names, size_t count, struct esdb_error *err) {
    const uint64_t deadline = es_monotonic_ms() + (uint64_t)c->db->lock_timeout_ms;
    do {
        struct esdb_error why = {0};
        const int rc = try_frame(c, names, count, &why);
        if (rc != ESDB_ECONFLICT)
            return es_pass_on(err, rc, &why);
    } while (es_monotonic_ms() <= deadline);
    return es_fail(err, ESDB_EUNAVAILABLE, "the snapshots are being changed by other processes; try again");
}

typedef bool stream_test_fn(const void *context, struct esdb_text stream);

static int change_streams(struct change *c, stream_test_fn *is_concerned, const void *context, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count, chosen = 0;
    int rc = es_readable_stream_names(c->db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++) {
        const struct esdb_text stream = fmt_name_after(names[i], FMT_SNAPSHOT_PREFIX);
        if (es_snapshot_check_name(stream, NULL) == 0 && is_concerned(context, stream))
            names[chosen++] = names[i];
    }
    c->kinds = (struct es_snapshot_kinds){.db = c->db, .as_of = UINT64_MAX};
    for (size_t i = 0; rc == 0 && i < chosen; i += STREAMS_PER_FRAME)
        rc = write_frame(c, names + i, MIN(chosen - i, STREAMS_PER_FRAME), err);
    es_snapshot_kinds_release(&c->kinds);
    free(names);
    return rc;
}

/* ---- deleting ---- */

/* Patterns such as "*" do not match the streams of links. */
static bool matches(const void *context, struct esdb_text stream) {
    const struct esdb_text *pattern = context;
    return fmt_is_system(stream) == fmt_is_system(*pattern) && esdb_pattern_match(*pattern, stream);
}

static int tell_of_spared(const struct change *c, struct esdb_error *err) {
    return es_fail_stream(err, ESDB_EINCOMPLETE, fmt_text(c->first_spared),
                          "the kind '%.*s' stays%s, because it has the newest state, and older events were removed; "
                          "--no-require-snapshot gives that state up",
                          (int)c->deleted_kind.len, c->deleted_kind.at,
                          c->spared_streams > 1 ? " here and in other streams" : "");
}

int esdb_snapshot_delete_kind(esdb *db, struct esdb_text pattern, struct esdb_text kind, bool without_snapshot,
                              size_t *streams, struct esdb_error *err) {
    struct change c = {.db = db, .deleted_kind = kind, .spares_newest = !without_snapshot};
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    if (kind.len == 0 || pattern.len == 0)
        return es_fail(err, ESDB_EUSAGE, "the kind of snapshot and the pattern must not be empty");
    /* A node that is behind would pass over the snapshots that it has not got yet. */
    int rc = db->settings.replicated ? esdb_confirm(db, db->lock_timeout_ms, err) : 0;
    if (rc == 0)
        rc = change_streams(&c, matches, &pattern, err);
    if (rc == 0 && c.changed_streams + c.spared_streams == 0)
        rc = es_fail(err, ESDB_ENOTFOUND, "%.*s: no snapshot of the kind '%.*s'", (int)pattern.len, pattern.at,
                     (int)kind.len, kind.at);
    if (streams)
        *streams = c.changed_streams;
    return rc == 0 && c.spared_streams > 0 ? tell_of_spared(&c, err) : rc;
}

int es_snapshots_delete_state(esdb *db, struct es_saved_state state, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text records = fmt_name_join(room, FMT_SNAPSHOT_PREFIX, state.stream);
    const struct es_snapshot_kind kind = {.fold = state.name, .is_aggregate = state.is_aggregate};
    struct change c = {
        .db = db, .deleted_kind = es_snapshot_name_of(&kind), .only = &kind, .kinds = {.db = db, .as_of = UINT64_MAX}};
    const int rc = write_frame(&c, &records, 1, err);
    es_snapshot_kinds_release(&c.kinds);
    return rc;
}

/* ---- what erasures have discarded ---- */

static bool may_have_erasures(const void *tombstones, struct esdb_text stream) {
    return fmt_is_link_stream(stream) || es_tombstones_any_erased(tombstones, stream, 0, UINT64_MAX);
}

bool es_snapshots_note_discarded(esdb *db, const struct es_tombstones *tombstones) {
    struct change c = {.db = db};
    struct esdb_error why = {0};
    if (!es_tombstones_have_erasures(tombstones))
        return false;
    const int rc = change_streams(&c, may_have_erasures, tombstones, &why);
    if (rc != 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "a fold or program whose snapshots were erased may not hold its events back, so run it before the "
                "next scavenge: %s",
                why.text);
    return rc != 0 || c.changed_streams > 0;
}

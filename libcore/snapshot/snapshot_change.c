/* snapshot_change.c: saves and deletes snapshots. Each change is an event in "$snapshot:STREAM", which also records the
 * highest remaining snapshot. It is based on the visible state, and written only if no other event was added to that
 * stream. */
#include <errno.h>
#include <string.h>
#include <zstd.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/append/second_look.h"
#include "libcore/base/event_json.h"
#include "libcore/index/link_stream.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/query/copies.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/snapshot/snapshot_schemas.h"
#include "libcore/snapshot/spared.h"

#define ZSTD_LEVEL 3
#define WORTH_COMPRESSING 256u /* for smaller states, the overhead of zstd exceeds its benefit */

static int fail(struct esdb_text stream, int code, const char *why, struct esdb_error *err) {
    return es_fail(err, code, "%.*s: %s", (int)stream.len, stream.at, why);
}

/* A summary of a stream's deletions and erasures. */
struct removals {
    uint64_t deleted_before;
    uint64_t erased;      /* a checksum of the versions */
    int64_t meta_version; /* of the event that says so */
    uint64_t end;         /* of the store then; erasures in the sources of a link are not summarized */
};

static struct removals removals_of(struct esdb_text stream, const struct es_stream_tombstones *tombstones,
                                   uint64_t end) {
    return (struct removals){es_stream_begin(stream, tombstones),
                             fmt_checksum(tombstones->erased.at, tombstones->erased.len), tombstones->meta_version,
                             end};
}

/* Adds the event, and expects that nothing has changed concurrently and that `removals` is not outdated (NULL: not checked). */
static int add_event(esdb *db, esdb_batch *b, struct esdb_text stream, const struct fmt_snapshot *s,
                     struct esdb_text data, int64_t stream_version, const struct removals *removals,
                     struct esdb_error *err) {
    char name[FMT_NAME_ROOM], meta[FMT_NAME_ROOM];
    struct es_buffer metadata = {0};
    struct esdb_new_event e = {.stream_id = fmt_name_join(name, FMT_SNAPSHOT_PREFIX, stream),
                               .event_type = fmt_text(s->deletes ? FMT_SNAPSHOT_DELETED : FMT_SNAPSHOT_SAVED),
                               .data = data,
                               .binary = data.at && (s->zstd || !s->json),
                               .system = true};
    if (e.binary)
        e.data_content_type = fmt_text(s->zstd ? "application/zstd" : "application/octet-stream");
    if (es_buffer_reserve(&metadata, FMT_SNAPSHOT_ROOM + s->metadata.len + s->sources.len) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    e.metadata = (struct esdb_text){metadata.chars, fmt_snapshot_encode(s, metadata.chars)};
    int rc = esdb_batch_expect(b, e.stream_id, stream_version, err);
    if (rc == 0 && removals)
        rc = esdb_batch_expect(b, fmt_name_join(meta, FMT_META_PREFIX, stream), removals->meta_version, err);
    if (rc == 0 && removals && fmt_is_link_stream(stream))
        rc = es_copies_expect_no_erasure(b, db, removals->end, err);
    if (rc == 0)
        rc = esdb_batch_add(b, &e, err);
    es_buffer_release(&metadata);
    return rc;
}

/* Appends the event by itself. Returns ESDB_ECONFLICT, without setting *err, if one of those expectations fails. */
static int write_event(esdb *db, struct esdb_text stream, const struct fmt_snapshot *s, struct esdb_text data,
                       int64_t stream_version, const struct removals *removals, struct esdb_receipt *out,
                       struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_batch *b;
    if (esdb_batch_open(&b) < 0)
        return es_fail(err, -ENOMEM, "%s", db->path);
    int rc = add_event(db, b, stream, s, data, stream_version, removals, &why);
    if (rc == 0)
        rc = esdb_append(db, b, s->deletes ? ESDB_USE_RESERVE : 0, out, &why);
    esdb_batch_close(b);
    return rc == ESDB_ECONFLICT ? rc : es_pass_on(err, rc, &why);
}

/* ---- saving ---- */

struct saving {
    uint64_t as_of_end, read_end; /* see es_snapshot_save() */
    esdb_batch *batch;            /* NULL: the snapshot is appended at once */
};

/* Checks that the stream has reached the version. Visible events are never rolled back, so this stays true. */
static int check_version(esdb *db, struct esdb_text stream, uint64_t wanted, struct removals *now,
                         struct esdb_error *err) {
    struct es_horizon visible;
    struct es_view active;
    struct es_stream_tombstones tombstones;
    uint64_t version = 0;
    int rc = es_horizon(db, &visible, err);
    if (rc == 0)
        rc = es_view_open(db, visible.segment, visible.end_position, &active, err);
    if (rc < 0)
        return rc;
    rc = es_stream_version(&active, stream, &version, NULL, err);
    if (rc == ESDB_ENOTFOUND)
        return fail(stream, rc, "no such stream", err);
    if (rc == 0)
        rc = es_tombstones_in_view(&active, stream, visible.end_position, &tombstones, err);
    if (rc < 0)
        return rc;
    if (!es_tombstones_exists(&tombstones, (int64_t)version))
        return fail(stream, ESDB_ENOTFOUND, "no such stream: it was deleted", err);
    if (wanted > version)
        return es_fail(err, ESDB_ECONFLICT,
                       "%.*s: cannot save a snapshot of version %llu: the stream is at version %llu", (int)stream.len,
                       stream.at, (unsigned long long)wanted, (unsigned long long)version);
    if (wanted < es_stream_begin(stream, &tombstones))
        return es_fail(err, ESDB_ECONFLICT, "%.*s: cannot save a snapshot of version %llu: that version was deleted",
                       (int)stream.len, stream.at, (unsigned long long)wanted);
    *now = removals_of(stream, &tombstones, visible.end_position);
    return 0;
}

/* Rejects a state that may contain events that were erased or deleted after they were read. */
static int check_state(esdb *db, struct esdb_text stream, struct esdb_text sources, const struct removals *then,
                       const struct removals *now, struct esdb_error *err) {
    if (now->deleted_before != then->deleted_before)
        return fail(stream, ESDB_ECONFLICT, "the stream was deleted or undeleted in the meantime", err);
    bool is_erased = now->erased != then->erased;
    int rc = fmt_is_link_stream(stream) ? es_link_state_is_erased(db, sources, then->end, &is_erased, err) : 0;
    if (rc == 0 && is_erased)
        rc = fail(stream, ESDB_ECONFLICT, "an event was erased in the meantime; the state was not saved", err);
    return rc;
}

/* Reads the newest event of "$snapshot:STREAM". */
static int look(esdb *db, struct esdb_text stream, struct es_snapshot_walk *w, struct esdb_error *err) {
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc = es_snapshot_walk_init(w, db, stream, UINT64_MAX, err);
    if (rc == 0)
        rc = es_snapshot_walk_next(w, &e, &s, err);
    es_snapshot_walk_release(w);
    return rc == ESDB_END ? 0 : rc;
}

/* Spares the usual save a walk over all snapshots: it has a new version, or the stream has its first events. */
static bool may_replace_fold(const struct fmt_snapshot *s, const struct es_snapshot_walk *w) {
    return w->has_latest && w->latest >= s->version && w->tombstones.truncated_before > 0 &&
           es_snapshot_identify(s->metadata).saver == ES_SAVER_UNNAMED;
}

static int out_of_time(struct esdb_text stream, uint64_t deadline, struct esdb_error *err) {
    return es_monotonic_ms() <= deadline
               ? 0
               : fail(stream, ESDB_EUNAVAILABLE, "its snapshots are being changed by other processes; try again", err);
}

static int save(esdb *db, struct esdb_text stream, struct fmt_snapshot *s, const struct removals *then,
                struct esdb_text data, esdb_batch *batch, struct esdb_receipt *out, struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    int rc;
    do {
        struct es_snapshot_walk w;
        struct removals now = {0};
        struct es_change_look attempt = {.db = db};
        do
            rc = check_version(db, stream, s->version, &now, &attempt.why);
        while (es_needs_second_look(&attempt, &rc));
        if (es_pass_on(err, rc, &attempt.why) == 0)
            rc = check_state(db, stream, s->sources, then, &now, err);
        if (rc == 0)
            rc = look(db, stream, &w, err);
        if (rc == 0 && may_replace_fold(s, &w))
            rc = es_snapshot_check_replacement(db, stream, s->version, err);
        if (rc < 0)
            return rc;
        s->from = now.deleted_before;
        s->checked = fmt_is_link_stream(stream) ? now.end : 0;
        s->has_latest = true;
        s->latest = w.has_latest && w.latest > s->version ? w.latest : s->version;
        if (batch)
            return add_event(db, batch, stream, s, data, w.stream_version, &now, err);
        rc = write_event(db, stream, s, data, w.stream_version, &now, out, err);
    } while (rc == ESDB_ECONFLICT && (rc = out_of_time(stream, deadline, err)) == 0);
    return rc;
}

static int check_sizes(struct esdb_text stream, const struct esdb_new_snapshot *s, struct esdb_error *err) {
    if (s->version > INT64_MAX)
        return fail(stream, ESDB_EUSAGE, "version is out of range", err);
    if (s->state.len > FMT_SNAPSHOT_STATE_MAX)
        return es_fail(err, ESDB_EINVALID, "%.*s: the state has %zu bytes, the maximum is %u MiB", (int)stream.len,
                       stream.at, s->state.len, FMT_SNAPSHOT_STATE_MAX >> 20);
    return 0;
}

/* Leaves `out` empty unless that makes the state at least an eighth smaller. 0 or -ENOMEM. */
static int compress(struct esdb_text state, struct es_buffer *out) {
    if (state.len < WORTH_COMPRESSING)
        return 0;
    if (es_buffer_reserve(out, ZSTD_compressBound(state.len)) < 0)
        return -ENOMEM;
    size_t len = ZSTD_compress(out->at, out->room, state.at, state.len, ZSTD_LEVEL);
    if (ZSTD_isError(len)) /* cannot fail for lack of room, only of memory */
        return -ENOMEM;
    out->len = len <= state.len - state.len / 8 ? len : 0;
    return 0;
}

static int too_large(struct esdb_text stream, size_t size, size_t stored, struct esdb_error *err) {
    return es_fail(err, ESDB_EINVALID,
                   "%.*s: the state has %zu bytes, %zu compressed; the maximum for an event is %u MiB", (int)stream.len,
                   stream.at, size, stored, FMT_EVENT_SIZE_MAX >> 20);
}

int esdb_snapshot_save(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s,
                       struct esdb_receipt *out, struct esdb_error *err) {
    return es_snapshot_save(db, stream_id, s, UINT64_MAX, UINT64_MAX, out, err);
}

int esdb_snapshot_save_of(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s,
                          uint64_t end_position, struct esdb_receipt *out, struct esdb_error *err) {
    return es_snapshot_save(db, stream_id, s, end_position, end_position, out, err);
}

static int encode_and_save(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s, struct saving how,
                           struct esdb_receipt *out, struct esdb_error *err) {
    struct es_stream_tombstones tombstones, shown;
    struct es_buffer compressed = {0}, sources = {0};
    uint64_t end = 0;
    struct esdb_receipt r = {0};
    int rc = db->flags & ESDB_APPEND ? es_snapshot_check_name(stream_id, err)
                                     : es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    if (rc == 0)
        rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream_id, how.as_of_end, &shown, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream_id, how.read_end, &tombstones, err);
    if (rc < 0)
        return rc;
    struct removals then = removals_of(stream_id, &tombstones, how.read_end < end ? how.read_end : end);
    then.deleted_before = es_stream_begin(stream_id, &shown);
    if (compress(s->state, &compressed) < 0)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    struct fmt_snapshot f = {.version = s->version,
                             .size = s->state.len,
                             .json = s->json,
                             .zstd = compressed.len > 0,
                             .metadata = s->metadata};
    struct esdb_text data = f.zstd ? es_buffer_text(&compressed) : s->state;
    if (rc == 0 && !data.at)
        data.at = "";
    if (rc == 0 && fmt_is_link_stream(stream_id))
        rc = es_link_snapshot_sources(db, stream_id, &sources, &f.sources, err);
    if (rc == 0 && data.len + s->metadata.len + f.sources.len + 2 * FMT_EVENT_HEADER_SIZE + 1024 > FMT_EVENT_SIZE_MAX)
        rc = too_large(stream_id, s->state.len, data.len, err);
    if (rc == 0)
        rc = save(db, stream_id, &f, &then, data, how.batch, &r, err);
    es_buffer_release(&compressed);
    es_buffer_release(&sources);
    r.streams = NULL;
    r.stream_count = 0;
    if (rc == 0 && out)
        *out = r;
    return rc;
}

/* Validates the JSON first: the state may be compressed, and its size is recorded. */
static int check_and_save(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s, struct saving how,
                          struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_new_snapshot valid = *s;
    struct es_event_room room = {0};
    struct es_buffer metadata = {0};
    int rc = check_sizes(stream_id, s, err);
    if (rc == 0 && s->json)
        rc = es_json_take(&valid.state, "the state", &room.data, err);
    if (rc == 0)
        rc = es_json_take(&valid.metadata, "metadata", &room.metadata, err);
    if (rc == 0 && valid.metadata.at && *valid.metadata.at != '{')
        rc = fail(stream_id, ESDB_EINVALID, "the metadata of a snapshot must be an object", err);
    if (rc == 0)
        rc = es_snapshot_add_schemas(db, stream_id, &valid, &metadata, err);
    if (rc == 0)
        rc = encode_and_save(db, stream_id, &valid, how, out, err);
    es_buffer_release(&metadata);
    es_event_room_release(&room);
    return rc;
}

int es_snapshot_save(esdb *db, struct esdb_text stream_id, const struct esdb_new_snapshot *s, uint64_t as_of_end,
                     uint64_t read_end, struct esdb_receipt *out, struct esdb_error *err) {
    struct esdb_span span = {.op = "snapshot_save", .store = db->path, .stream = stream_id};
    esdb_span_start(&span);
    int rc = check_and_save(db, stream_id, s, (struct saving){as_of_end, read_end, NULL}, out, err);
    return esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("bytes", s->state.len)));
}

int es_snapshot_add(esdb *db, esdb_batch *b, struct esdb_text stream, const struct esdb_new_snapshot *s,
                    uint64_t as_of_end, uint64_t read_end, struct esdb_error *err) {
    return check_and_save(db, stream, s, (struct saving){as_of_end, read_end, b}, NULL, err);
}

/* ---- deleting ---- */

/* Applies a deletion: counts the deleted snapshots and finds the highest remaining one. `list` is sorted, highest
 * first. */
static size_t split(const struct esdb_snapshot *list, size_t count, struct fmt_snapshot *s) {
    size_t gone = 0;
    s->has_latest = false;
    for (size_t i = 0; i < count; i++) {
        bool goes = list[i].version >= s->first && list[i].version <= s->last;
        gone += goes;
        if (!goes && !s->has_latest) {
            s->has_latest = true;
            s->latest = list[i].version;
        }
    }
    return gone;
}

/* A single attempt to delete the snapshots in a range. With keep > 0 it prunes: it leaves that many, and deletes only the highest
 * run of the others that has no spared one. *range then becomes that run. ESDB_END: there is none. */
static int delete_once(esdb *db, struct esdb_text stream, struct es_snapshot_range *range, uint64_t keep, size_t *gone,
                       struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_snapshot *list = NULL;
    struct esdb_receipt r;
    struct es_snapshot_range run = *range;
    size_t count = 0;
    int rc = look(db, stream, &w, err); /* first: detects conflicts with later events */
    if (rc == 0)
        rc = esdb_snapshots_list(db, stream, UINT64_MAX, &list, &count, err);
    if (rc < 0)
        return rc;
    if (keep > 0)
        rc = count > keep ? es_snapshot_narrow_pruning(db, stream, list + keep, count - keep, &run, err) : ESDB_END;
    struct fmt_snapshot s = {.deletes = true, .first = run.first, .last = run.last < INT64_MAX ? run.last : INT64_MAX};
    *gone = rc == 0 ? split(list, count, &s) : 0;
    esdb_snapshots_free(list, count);
    if (rc != 0)
        return rc;
    if (*gone == 0)
        return ESDB_ENOTFOUND;
    rc = write_event(db, stream, &s, (struct esdb_text){NULL, 0}, w.stream_version, NULL, &r, err);
    if (rc == 0)
        *range = run;
    return rc;
}

static int delete_all(esdb *db, struct esdb_text stream, struct es_snapshot_range *range, uint64_t keep, size_t *count,
                      struct esdb_error *err) {
    uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    size_t gone = 0;
    int rc;
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    struct es_change_look attempt = {.db = db};
    do
        rc = delete_once(db, stream, range, keep, &gone, &attempt.why);
    while (rc == ESDB_ECONFLICT ? (rc = out_of_time(stream, deadline, err)) == 0 : es_needs_second_look(&attempt, &rc));
    rc = rc == ESDB_END ? 0 : es_pass_on(err, rc, &attempt.why);
    if (rc == 0 && count)
        *count = gone;
    return rc;
}

/* Reports that there is no snapshot, or no such stream. */
static int no_snapshot(esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct esdb_stream_info info;
    bool missing = esdb_stream_info(db, stream, &info, NULL) == ESDB_ENOTFOUND;
    return fail(stream, ESDB_ENOTFOUND, missing ? "no such stream" : "no snapshot", err);
}

int es_snapshot_delete(esdb *db, struct esdb_text stream_id, uint64_t first, uint64_t last, size_t *count,
                       struct esdb_error *err) {
    int rc = delete_all(db, stream_id, &(struct es_snapshot_range){first, last}, 0, count, err);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    if (first != last)
        return no_snapshot(db, stream_id, err);
    return es_fail(err, rc, "%.*s: no snapshot of version %llu", (int)stream_id.len, stream_id.at,
                   (unsigned long long)first);
}

int esdb_snapshot_prune(esdb *db, struct esdb_text stream_id, uint64_t keep, size_t *count, struct esdb_error *err) {
    struct esdb_stream_info info;
    if (keep == 0)
        return es_fail(err, ESDB_EUSAGE, "at least one snapshot must be kept");
    size_t gone = 0;
    int rc = 0;
    for (uint64_t below = UINT64_MAX; rc == 0 && below > 0;) { /* a deletion records only one range */
        struct es_snapshot_range range = {0, below - 1};
        size_t more = 0;
        rc = delete_all(db, stream_id, &range, keep, &more, err);
        gone += more;
        below = range.first;
    }
    if (rc == 0 && count)
        *count = gone;
    if (rc == 0 && gone == 0 && esdb_stream_info(db, stream_id, &info, NULL) == ESDB_ENOTFOUND)
        return fail(stream_id, ESDB_ENOTFOUND, "no such stream", err);
    return rc;
}

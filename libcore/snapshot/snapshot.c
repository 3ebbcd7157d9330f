/* snapshot.c: finds snapshots; snapshot_change.c saves and deletes them. */
#include "libcore/snapshot/snapshot.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "format/system_streams.h"
#include "format/text/json.h"
#include "libcore/append/in_touch.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/observe/spans.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/choose.h"

int es_snapshot_check_name(struct esdb_text stream, struct esdb_error *err) {
    if (!es_is_data_stream(stream))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream", (int)stream.len, stream.at);
    if (stream.len == 0 || stream.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "stream_id: must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    return 0;
}

/* ---- walking ---- */

static int begin_walk(struct es_snapshot_walk *w, esdb *db, struct esdb_text stream, uint64_t as_of, unsigned flags,
                      struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    uint64_t end = as_of < UINT64_MAX ? as_of + 1 : UINT64_MAX;
    *w = (struct es_snapshot_walk){.db = db, .stream = stream, .stream_version = -1, .after_gap = UINT64_MAX};
    int rc = es_snapshot_check_name(stream, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream, end, &w->tombstones, err);
    if (rc < 0)
        return rc;
    struct esdb_text name = fmt_name_join(room, FMT_SNAPSHOT_PREFIX, stream);
    struct esdb_query q = es_stream_query(&name, ESDB_REVERSE | ESDB_WITH_SYSTEM | flags);
    q.as_of = as_of;
    rc = es_stream_version_before(db, name, end, &w->stream_version, err);
    w->read_from = (uint64_t)(w->stream_version + 1);
    if (rc == 0)
        rc = esdb_cursor_open(db, &q, &w->cursor, err);
    return rc;
}

int es_snapshot_walk_init(struct es_snapshot_walk *w, esdb *db, struct esdb_text stream, uint64_t as_of,
                          struct esdb_error *err) {
    return begin_walk(w, db, stream, as_of, 0, err);
}

int es_snapshot_walk_init_with_stale(struct es_snapshot_walk *w, esdb *db, struct esdb_text stream,
                                     struct esdb_error *err) {
    return begin_walk(w, db, stream, UINT64_MAX, ES_WITH_HIDDEN, err);
}

void es_snapshot_walk_release(struct es_snapshot_walk *w) {
    esdb_cursor_close(w->cursor);
    es_buffer_release(&w->deleted);
    es_buffer_release(&w->deleted_kinds);
    es_pool_release(&w->texts);
    w->cursor = NULL;
}

bool es_snapshot_decode(const struct esdb_event *e, struct fmt_snapshot *out) {
    struct fmt_event f = {.event_type = e->event_type,
                          .data = e->data,
                          .metadata = e->metadata,
                          .flags = (uint16_t)((e->data.at ? FMT_EVENT_HAS_DATA : 0) |
                                              (e->metadata.at ? FMT_EVENT_HAS_METADATA : 0) |
                                              (e->binary ? FMT_EVENT_BINARY : 0))};
    return fmt_snapshot_decode(&f, out);
}

/* A state computed while the stream's first events were deleted becomes invalid when they are undeleted. */
static bool is_deleted(const struct es_snapshot_walk *w, uint64_t version, uint64_t from) {
    const struct es_snapshot_range *r = (const struct es_snapshot_range *)(const void *)w->deleted.at;
    const uint64_t begin = es_stream_begin(w->stream, &w->tombstones);
    if (w->tombstones.closed || version < begin || from != begin)
        return true;
    for (size_t i = 0; i < w->deleted.len / sizeof *r; i++)
        if (version >= r[i].first && version <= r[i].last)
            return true;
    return false;
}

/* The cursor also skips versions that are emptied or stale, so only the index can tell of a gap. */
static int next_record(struct es_snapshot_walk *w, struct esdb_event *e, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    int rc = esdb_cursor_next(w->cursor, e, err);
    if (rc != 0)
        return rc;
    if (w->after_gap == UINT64_MAX && e->version + 1 < w->read_from)
        rc = es_stream_after_gap(w->db, fmt_name_join(room, FMT_SNAPSHOT_PREFIX, w->stream), &w->after_gap, err);
    w->read_from = e->version;
    return rc == 0 && w->after_gap != UINT64_MAX && e->version < w->after_gap ? ESDB_END : rc;
}

static int skip_versions(struct es_snapshot_walk *w, uint64_t first, uint64_t last, struct esdb_error *err) {
    const struct es_snapshot_range r = {first, last};
    return es_buffer_add(&w->deleted, &r, sizeof r) < 0 ? es_fail(err, -ENOMEM, "%s", esdb_path(w->db)) : 0;
}

int es_snapshot_walk_skip_kind(struct es_snapshot_walk *w, struct esdb_text name, struct esdb_error *err) {
    if (es_pool_keep(&w->texts, &name) < 0 || es_buffer_add(&w->deleted_kinds, &name, sizeof name) < 0)
        return es_fail(err, -ENOMEM, "%s", esdb_path(w->db));
    return 0;
}

/* Returns 1 if the kind of the record was not deleted, 0, or an error. A snapshot whose saver is unnamed has replaced the earlier ones
 * of its version, perhaps to correct them, so they go with it. */
static int has_live_kind(struct es_snapshot_walk *w, const struct fmt_snapshot *s, struct esdb_error *err) {
    if (w->deleted_kinds.len == 0)
        return 1;
    const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
    for (ES_EACH(esdb_text, name, w->deleted_kinds))
        if (fmt_text_equal(*name, es_snapshot_kind_name(&id)))
            return id.saver == ES_SAVER_UNNAMED && !s->deletes ? skip_versions(w, s->version, s->version, err) : 0;
    return 1;
}

/* Returns 1 if the walk gives the record, 0, or an error. */
static int take_record(struct es_snapshot_walk *w, const struct fmt_snapshot *s, struct esdb_error *err) {
    if (s->deletes_kind) {
        const struct es_snapshot_identity id = es_snapshot_identify(s->metadata);
        return es_snapshot_walk_skip_kind(w, es_snapshot_kind_name(&id), err);
    }
    if (s->is_discarded) { /* no deletion of versions has meant it, since it is no snapshot */
        const bool counts = !w->tombstones.closed && s->from == es_stream_begin(w->stream, &w->tombstones);
        return w->gives_discarded && counts ? has_live_kind(w, s, err) : 0;
    }
    if (s->deletes)
        return skip_versions(w, s->first, s->last, err);
    return is_deleted(w, s->version, s->from) ? 0 : has_live_kind(w, s, err);
}

int es_snapshot_walk_next(struct es_snapshot_walk *w, struct esdb_event *e, struct fmt_snapshot *s,
                          struct esdb_error *err) {
    int rc;
    while ((rc = next_record(w, e, err)) == 0) {
        if (!es_snapshot_decode(e, s))
            continue;
        if (!w->begun) {
            w->begun = true;
            w->has_latest = s->has_latest;
            w->latest = s->latest;
        }
        rc = take_record(w, s, err);
        if (rc != 0)
            return rc < 0 ? rc : 0;
    }
    return rc;
}

/* ---- one of them ---- */

/* Copies the snapshot. The state is decompressed later. */
static int keep(const struct esdb_event *e, const struct fmt_snapshot *s, bool state, struct esdb_snapshot *out) {
    size_t metadata_len = s->metadata.at ? s->metadata.len : 0, state_len = state ? e->data.len : 0;
    char *memory = malloc(metadata_len + state_len + 1);
    if (!memory)
        return -ENOMEM;
    memcpy(memory, s->metadata.at ? s->metadata.at : "", metadata_len);
    memcpy(memory + metadata_len, state ? e->data.at : "", state_len);
    *out = (struct esdb_snapshot){.version = s->version,
                                  .position = e->position,
                                  .epoch_us = e->epoch_us,
                                  .size = s->size,
                                  .stored_size = e->data.len,
                                  .json = s->json,
                                  .memory = memory};
    if (s->metadata.at)
        out->metadata = (struct esdb_text){memory, metadata_len};
    if (state)
        out->state = (struct esdb_text){memory + metadata_len, state_len};
    return 0;
}

static int corrupt(const struct es_snapshot_walk *w, uint64_t version, struct esdb_error *err) {
    return es_fail(err, ESDB_ECORRUPT, "%.*s: the snapshot of version %llu does not match its description",
                   (int)w->stream.len, w->stream.at, (unsigned long long)version);
}

/* Uncompressed states were validated when they were appended. */
static bool is_json(const char *at, size_t len) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    return fmt_json_scan(at, len, &value, &wrong) == FMT_JSON_OK && value.len == len && !value.has_space;
}

int es_snapshot_decompress(struct esdb_text bytes, char *out, size_t size) {
    if (ZSTD_getFrameContentSize(bytes.at, bytes.len) != size)
        return ESDB_ECORRUPT;
    size_t len = ZSTD_decompress(out, size, bytes.at, bytes.len);
    if (ZSTD_isError(len) && ZSTD_getErrorCode(len) == ZSTD_error_memory_allocation)
        return -ENOMEM;
    return len == size ? 0 : ESDB_ECORRUPT;
}

static int decompress(const struct es_snapshot_walk *w, struct esdb_snapshot *s, struct esdb_error *err) {
    if (s->size > FMT_SNAPSHOT_STATE_MAX)
        return corrupt(w, s->version, err);
    char *memory = malloc(s->metadata.len + s->size + 1);
    if (!memory)
        return es_fail(err, -ENOMEM, "%s", esdb_path(w->db));
    int rc = es_snapshot_decompress(s->state, memory + s->metadata.len, s->size);
    if (rc == 0 && s->json && !is_json(memory + s->metadata.len, s->size))
        rc = ESDB_ECORRUPT;
    if (rc < 0) {
        free(memory);
        return rc == ESDB_ECORRUPT ? corrupt(w, s->version, err) : es_fail(err, rc, "%s", esdb_path(w->db));
    }
    if (s->metadata.at)
        memcpy(memory, s->metadata.at, s->metadata.len);
    free(s->memory);
    s->memory = memory;
    s->metadata.at = s->metadata.at ? memory : NULL;
    s->state = (struct esdb_text){memory + s->metadata.len, s->size};
    return 0;
}

static int find(struct es_snapshot_walk *w, const struct esdb_snapshot_query *q, es_snapshot_filter_fn *accept,
                void *context, struct esdb_snapshot *best, bool *zstd, struct esdb_error *err) {
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc;
    while ((rc = es_snapshot_walk_next(w, &e, &s, err)) == 0) {
        struct esdb_snapshot found;
        if (s.version < q->min_version || s.version > q->max_version || (best->memory && s.version <= best->version))
            continue;
        const struct es_snapshot_identity id = es_snapshot_identify(s.metadata);
        if (accept && !accept(context, &id))
            continue;
        if (keep(&e, &s, !q->no_state, &found) < 0)
            return es_fail(err, -ENOMEM, "%s", esdb_path(w->db));
        esdb_snapshot_release(best);
        *best = found;
        *zstd = s.zstd;
        if (s.version == q->max_version || (w->has_latest && s.version >= w->latest))
            return 0; /* older events cannot contain a better one */
    }
    return rc == ESDB_END ? 0 : rc;
}

int es_snapshot_find(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *q,
                     es_snapshot_filter_fn *accept, void *context, struct esdb_snapshot *out, struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct esdb_snapshot best = {0};
    bool zstd = false;
    struct esdb_span span = {.op = "snapshot_load", .store = esdb_path(db), .stream = stream};
    esdb_span_start(&span);
    int rc = es_snapshot_walk_init(&w, db, stream, q->as_of, err);
    if (rc == 0)
        rc = find(&w, q, accept, context, &best, &zstd, err);
    if (rc == 0 && best.memory && zstd && !q->no_state)
        rc = decompress(&w, &best, err);
    es_snapshot_walk_release(&w);
    esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("found", best.memory != NULL), ES_COUNT("bytes", best.size)));
    if (rc == 0 && !best.memory)
        rc = ESDB_ENOTFOUND;
    if (rc == 0)
        *out = best;
    else
        esdb_snapshot_release(&best);
    return rc;
}

int es_snapshot_find_aggregate(esdb *db, struct esdb_text stream, uint64_t min_version, uint64_t as_of,
                               struct esdb_snapshot *out, struct esdb_error *err) {
    const struct esdb_snapshot_query q = {
        .min_version = min_version, .max_version = UINT64_MAX, .as_of = as_of, .no_state = true};
    const int rc = es_snapshot_find(db, stream, &q, es_snapshot_is_programs, NULL, out, err);
    if (rc < 0 || es_snapshot_identify(out->metadata).saver == ES_SAVER_AGGREGATE)
        return rc;
    esdb_snapshot_release(out);
    return ESDB_ENOTFOUND;
}

/* Reports what was not found: the requested snapshot, any snapshot, or the stream. */
static int missing(esdb *db, struct esdb_text stream, const struct esdb_snapshot_query *q, struct esdb_error *err) {
    struct esdb_stream_info info;
    int len = (int)stream.len;
    if (q->as_of == UINT64_MAX && esdb_stream_info(db, stream, &info, NULL) == ESDB_ENOTFOUND)
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: no such stream", len, stream.at);
    if (q->min_version == q->max_version && q->min_version > 0)
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: no snapshot of version %llu", len, stream.at,
                       (unsigned long long)q->max_version);
    if (q->max_version < UINT64_MAX)
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: no snapshot up to version %llu", len, stream.at,
                       (unsigned long long)q->max_version);
    return es_fail(err, ESDB_ENOTFOUND, "%.*s: no snapshot%s", len, stream.at,
                   q->as_of < UINT64_MAX ? " at that time" : "");
}

int esdb_snapshot_load(esdb *db, struct esdb_text stream_id, const struct esdb_snapshot_query *q,
                       struct esdb_snapshot *out, struct esdb_error *err) {
    int rc = es_begin_read(db, stream_id, err);
    if (rc == 0)
        rc = es_snapshot_choose_for_program(db, stream_id, q, out, err);
    return rc == ESDB_ENOTFOUND ? missing(db, stream_id, q, err) : rc;
}

void esdb_snapshot_release(struct esdb_snapshot *s) {
    free(s->memory);
    *s = (struct esdb_snapshot){0};
}

/* ---- all of them ---- */

/* The highest version first, and of these the newest. */
static int by_version(const void *a, const void *b) {
    const struct esdb_snapshot *x = a, *y = b;
    if (x->version != y->version)
        return x->version < y->version ? 1 : -1;
    return (x->position < y->position) - (x->position > y->position);
}

void esdb_snapshots_free(struct esdb_snapshot *list, size_t count) {
    for (size_t i = 0; i < count; i++)
        esdb_snapshot_release(&list[i]);
    free(list);
}

static int gather(struct es_snapshot_walk *w, struct es_buffer *all, struct esdb_error *err) {
    struct esdb_event e;
    struct fmt_snapshot s;
    int rc;
    while ((rc = es_snapshot_walk_next(w, &e, &s, err)) == 0) {
        struct esdb_snapshot found = {0};
        if (keep(&e, &s, false, &found) < 0 || es_buffer_add(all, &found, sizeof found) < 0) {
            esdb_snapshot_release(&found);
            return es_fail(err, -ENOMEM, "%s", esdb_path(w->db));
        }
    }
    return rc == ESDB_END ? 0 : rc;
}

/* Sorts by version, highest first, and keeps only the newest of each version. */
static size_t sort(struct esdb_snapshot *list, size_t count) {
    size_t kept = 0;
    if (count > 1)
        qsort(list, count, sizeof *list, by_version);
    for (size_t i = 0; i < count; i++) {
        if (kept == 0 || list[kept - 1].version != list[i].version)
            list[kept++] = list[i];
        else
            esdb_snapshot_release(&list[i]);
    }
    return kept;
}

int esdb_snapshots_list(esdb *db, struct esdb_text stream_id, uint64_t as_of, struct esdb_snapshot **out, size_t *count,
                        struct esdb_error *err) {
    struct es_snapshot_walk w;
    struct es_buffer all = {0};
    int rc = es_begin_read(db, stream_id, err);
    if (rc < 0)
        return rc;
    rc = es_snapshot_walk_init(&w, db, stream_id, as_of, err);
    if (rc == 0)
        rc = gather(&w, &all, err);
    es_snapshot_walk_release(&w);
    struct esdb_snapshot *list = (struct esdb_snapshot *)(void *)all.at;
    size_t n = all.len / sizeof *list;
    if (rc < 0) {
        esdb_snapshots_free(list, n);
        return rc;
    }
    *count = sort(list, n);
    *out = list;
    return 0;
}

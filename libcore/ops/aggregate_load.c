/* aggregate_load.c: a stream's snapshot and all later events in one call, or an error if one of them is missing.
 *
 * The result is judged by its versions: each one after the snapshot must be there, whatever may have removed it. The
 * stream's tombstones only say where the state begins, and why a version is missing. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/archive/archive_evidence.h"
#include "libcore/os/calls.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/choose.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/snapshot/snapshot_schemas.h"

#define ALL_FLAGS \
    (ESDB_AGGREGATE_UPCAST | ESDB_AGGREGATE_SKIP_ERASED | ESDB_AGGREGATE_WITH_ARCHIVE | ESDB_SEARCH_ARCHIVES)

struct request {
    esdb *db;
    struct esdb_text stream;
    unsigned flags;
    const char *archive;
};

/* One attempt. */
struct loading {
    const struct request *request;
    struct es_stream_tombstones tombstones; /* when it began */
    struct es_buffer erased;                /* a copy of tombstones.erased, whose segment may be closed meanwhile */
    esdb_archive *archive;                  /* while it is read; borrowed */
    struct esdb_snapshot snapshot;
    uint64_t unfit_before;   /* lower versions are in a snapshot that does not fit the schemas */
    struct es_buffer events; /* a JSON array */
    uint64_t next;           /* all lower versions are accounted for */
    int64_t last;            /* the stream's version */
};

static void release_loading(struct loading *l) {
    es_buffer_release(&l->erased);
    es_buffer_release(&l->events);
    esdb_snapshot_release(&l->snapshot);
}

/* ---- missing versions ---- */

/* Returns the first version from `version` on that was not erased. */
static uint64_t first_not_erased(const struct loading *l, uint64_t version) {
    struct esdb_text ranges = es_buffer_text(&l->erased);
    for (uint64_t from, to; ranges.len > 0 && fmt_tombstone_next_erased(&ranges, &from, &to);)
        if (from <= version && version <= to)
            version = to + 1;
    return version;
}

static const char *why_missing(const struct loading *l, uint64_t version) {
    if (first_not_erased(l, version) > version)
        return "was erased";
    if (version >= l->tombstones.truncated_before)
        return "is not in the log";
    if (version < l->tombstones.archived_from)
        return "was truncated";
    if (l->request->flags & ESDB_AGGREGATE_WITH_ARCHIVE)
        return "was removed by retention and is not in this archive";
    return "was removed by retention";
}

/* Fails unless the versions from l->next up to `before`, of which no event was read, may be left out. */
static int check_gap(const struct loading *l, uint64_t before, struct esdb_error *err) {
    uint64_t missing = l->next;
    for (uint64_t tried = UINT64_MAX; missing < before && missing != tried;) {
        if (l->request->flags & ESDB_AGGREGATE_SKIP_ERASED)
            missing = first_not_erased(l, missing);
        tried = missing;
        const int rc = l->archive ? es_archive_skip_unused(l->archive, l->request->stream, &missing, before, err) : 0;
        if (rc < 0)
            return rc;
    }
    if (missing >= before)
        return 0;
    return es_fail_stream(err, ESDB_EINCOMPLETE, l->request->stream, "version %" PRIu64 " %s, and %s", missing,
                          why_missing(l, missing),
                          missing < l->unfit_before ? "the snapshot that covers it was made with other schemas"
                                                    : "no snapshot of a program covers it");
}

/* ---- events ---- */

static int add_event(struct loading *l, const struct esdb_event *e, struct esdb_error *err) {
    struct es_buffer *b = &l->events;
    if (es_buffer_reserve(b, 1 + esdb_event_json_room(e)) < 0)
        return es_fail(err, -ENOMEM, "%s", esdb_path(l->request->db));
    if (b->len > FMT_LEN("["))
        b->chars[b->len++] = ',';
    b->len += esdb_event_json(e, b->chars + b->len);
    const int rc = check_gap(l, e->version, err); /* last, since it may read the log, into which the event points */
    l->next = e->version + 1;
    return rc;
}

static int add_events(struct loading *l, esdb_cursor *cursor, struct esdb_error *err) {
    int rc = 0;
    while (rc == 0 && l->next <= (uint64_t)l->last) {
        struct esdb_event e;
        rc = esdb_cursor_next(cursor, &e, err);
        if (rc == 0)
            rc = add_event(l, &e, err);
    }
    return rc == ESDB_END ? check_gap(l, (uint64_t)l->last + 1, err) : rc;
}

/* Reads the versions from l->next to l->last, which lie before the position `end`. */
static int read_events(struct loading *l, uint64_t end, struct esdb_error *err) {
    const struct request *r = l->request;
    struct esdb_query q = es_stream_query(&r->stream, r->flags & ESDB_AGGREGATE_UPCAST ? ESDB_UPCAST : 0);
    esdb_cursor *stored;
    q.from_version = l->next;
    q.to_position = end - 1;
    int rc = esdb_cursor_resume(r->db, &q, NULL, 0, &stored, err);
    if (rc < 0)
        return rc;
    if (r->flags & ESDB_AGGREGATE_WITH_ARCHIVE && l->next < l->tombstones.truncated_before)
        rc = esdb_archive_open(r->db, r->archive, r->flags & ESDB_SEARCH_ARCHIVES, &l->archive, err);
    if (rc == 0 && l->archive)
        rc = esdb_cursor_add_archives(stored, &q, l->archive, err);
    if (rc == 0)
        rc = add_events(l, stored, err);
    esdb_cursor_close(stored);
    esdb_archive_close(l->archive);
    l->archive = NULL;
    return rc;
}

/* ---- one attempt ---- */

/* Returns 1 if the snapshot fits, 0, or an error. */
static int check_snapshot(void *loading, const struct esdb_snapshot *s, struct esdb_error *err) {
    struct loading *l = loading;
    const int rc = es_aggregate_snapshot_fits(l->request->db, s, l->request->flags & ESDB_AGGREGATE_UPCAST, err);
    if (rc == 0)
        l->unfit_before = MAX(l->unfit_before, s->version + 1);
    return rc;
}

static bool is_of_aggregate(void *unused, const struct es_snapshot_identity *id) {
    (void)unused;
    return id->saver == ES_SAVER_AGGREGATE;
}

/* Returns 1 if no event that the load needs is missing from the versions first .. last, 0, or an error. */
static int has_events(void *loading, uint64_t first, uint64_t last, struct esdb_error *err) {
    const struct loading *l = loading;
    const struct request *r = l->request;
    struct esdb_query q = es_stream_query(&r->stream, 0);
    struct esdb_text ranges = es_buffer_text(&l->erased);
    struct esdb_error why = {0};
    if (first < l->tombstones.truncated_before)
        return 0;
    for (uint64_t from, to; ranges.len > 0 && fmt_tombstone_next_erased(&ranges, &from, &to);)
        if (from <= last && to >= first && !(r->flags & ESDB_AGGREGATE_SKIP_ERASED))
            return 0;
    q.from_version = first;
    q.to_version = last;
    const int rc = es_lost_versions_check(r->db, &q, (struct es_needed_versions){0}, &why);
    return rc == 0 || rc == ESDB_EINCOMPLETE ? rc == 0 : es_pass_on(err, rc, &why);
}

static int load_snapshot(struct loading *l, struct esdb_error *err) {
    const struct esdb_snapshot_query all = {.max_version = UINT64_MAX, .as_of = UINT64_MAX};
    const struct es_snapshot_reader reader = {.context = l,
                                              .is_concerned = es_snapshot_is_programs,
                                              .is_own = is_of_aggregate,
                                              .fits = check_snapshot,
                                              .has_events = has_events};
    const int rc = es_snapshot_choose(l->request->db, l->request->stream, &all, &reader, &l->snapshot, err);
    l->next = l->snapshot.memory ? l->snapshot.version + 1 : l->tombstones.deleted_before;
    return rc;
}

static int load_once(struct loading *l, struct esdb_error *err) {
    const struct request *r = l->request;
    uint64_t end;
    int rc = es_tombstones_of(r->db, r->stream, UINT64_MAX, &l->tombstones, err);
    if (rc < 0)
        return rc;
    if (es_buffer_add_text(&l->erased, l->tombstones.erased) < 0 || es_buffer_add_string(&l->events, "[") < 0)
        return es_fail(err, -ENOMEM, "%s", esdb_path(r->db));
    rc = load_snapshot(l, err); /* before the version, which therefore cannot be lower than the snapshot's */
    if (rc == 0)
        rc = esdb_end_position(r->db, &end, err);
    if (rc == 0)
        rc = esdb_stream_version_at(r->db, r->stream, end, &l->last, err);
    if (rc == 0 && (int64_t)l->next <= l->last)
        rc = read_events(l, end, err);
    if (rc == 0 && es_buffer_add_string(&l->events, "]") < 0)
        rc = es_fail(err, -ENOMEM, "%s", esdb_path(r->db));
    return rc;
}

/* ---- races ---- */

/* The versions of the system streams that record what happens to a stream. */
struct records {
    int64_t tombstones, snapshots;
};

static int count_records(const struct request *r, struct records *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_stream_tombstones tombstones;
    uint64_t end;
    int rc = esdb_end_position(r->db, &end, err);
    if (rc == 0)
        rc = es_tombstones_of(r->db, r->stream, end, &tombstones, err);
    if (rc < 0)
        return rc;
    out->tombstones = tombstones.meta_version;
    return es_stream_version_before(r->db, fmt_name_join(room, FMT_SNAPSHOT_PREFIX, r->stream), end, &out->snapshots,
                                    err);
}

/* Returns 1 if the attempt must be repeated. After an erasure, deletion or truncation, its parts may not fit together. A
 * new snapshot cannot spoil a result, but may cover what was missing, or have let compaction remove the one that was sought. */
static int load_undisturbed(struct loading *l, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct records before, after;
    int rc = count_records(l->request, &before, err);
    if (rc < 0)
        return rc;
    const int result = load_once(l, &why);
    if (result < 0 && result != ESDB_EINCOMPLETE)
        return es_pass_on(err, result, &why);
    rc = count_records(l->request, &after, err);
    if (rc < 0)
        return rc;
    if (after.tombstones != before.tombstones || (result < 0 && after.snapshots != before.snapshots))
        return 1;
    if (result == 0 && l->snapshot.memory &&
        (rc = check_snapshot(l, &l->snapshot, err)) != 1) /* a schema may have changed meanwhile */
        return rc < 0 ? rc : 1;
    return es_pass_on(err, result, &why);
}

static int hand_over(struct loading *l, struct esdb_aggregate *out, struct esdb_error *err) {
    char *events = es_buffer_take(&l->events);
    if (!events)
        return es_fail(err, -ENOMEM, "%s", esdb_path(l->request->db));
    *out = (struct esdb_aggregate){.snapshot = l->snapshot, .events = events, .version = l->last};
    l->snapshot = (struct esdb_snapshot){0};
    return 0;
}

int esdb_aggregate_load(esdb *db, struct esdb_text stream_id, unsigned flags, const char *archive,
                        struct esdb_aggregate *out, struct esdb_error *err) {
    const struct request r = {.db = db, .stream = stream_id, .flags = flags, .archive = archive};
    const uint64_t deadline = es_monotonic_ms() + (uint64_t)db->lock_timeout_ms;
    if (flags & ~(unsigned)ALL_FLAGS)
        return es_fail(err, ESDB_EUSAGE,
                       "loading an aggregate takes only enum esdb_aggregate_flags and ESDB_SEARCH_ARCHIVES");
    if (fmt_is_system(stream_id))
        return es_fail_stream(err, ESDB_EUSAGE, stream_id, "is a system stream");
    int rc = es_snapshot_check_name(stream_id, err);
    if (rc == 0)
        rc = es_begin_read(db, stream_id, err);
    if (rc < 0)
        return rc;
    do {
        struct loading l = {.request = &r};
        rc = load_undisturbed(&l, err);
        if (rc == 0)
            rc = hand_over(&l, out, err);
        release_loading(&l);
    } while (rc == 1 && es_monotonic_ms() <= deadline);
    if (rc == 1)
        return es_fail_stream(err, ESDB_EUNAVAILABLE, stream_id, "events were removed while it was loaded; try again");
    return rc;
}

void esdb_aggregate_release(struct esdb_aggregate *a) {
    esdb_snapshot_release(&a->snapshot);
    free(a->events);
    a->events = NULL;
}

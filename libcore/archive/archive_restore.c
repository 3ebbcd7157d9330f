/* archive_restore.c: appends the events of an archive to a log again, with their original versions.
 *
 * Versions of a stream have no gaps in a log. Events that were erased from the archive are replaced by events without
 * content, and "$meta:STREAM" records them as erased in the same frame. If the stream begins at a version above 0,
 * "$meta:STREAM" likewise records it as truncated up to there.
 *
 * Events that the store has erased, and streams that it has permanently deleted, are not restored from an older
 * archive; such events are only replaced by events without content. Copies that get another name or time are linked to
 * their originals for that purpose (origin.h). */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/archive_erasure_records.h"
#include "libcore/archive/archive_set.h"
#include "libcore/base/each.h"
#include "libcore/base/event_json.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/erased_event.h"
#include "libcore/query/one_event.h"
#include "libcore/stream/delete.h"
#include "libcore/stream/origin.h"

#define TRIES 10 /* attempts while other processes erase events of the stream */
#define FRAME_BYTES (4u << 20)
#define FRAME_EVENTS 1000u
#define GAP_MAX 100000u /* maximum number of missing events in a frame; archives made by esdb have fewer */

/* A line in the scratch file. */
struct place {
    uint64_t version, at, epoch_us;
    uint32_t len;
    bool erased; /* this event was erased since */
};

struct restoring {
    esdb_archive *archives;
    esdb *db;
    struct esdb_text stream;
    bool new_times;
    struct es_scratch lines;
    struct es_buffer places;
    struct es_archive_manifest m;
    bool own;            /* the archive is of this store: */
    int64_t source_meta; /* then es_stream_tombstones.meta_version of its stream when erased events were flagged */
    int64_t last;        /* newest version of the stream in the store; -1: it never existed */
    struct es_stream_tombstones tombstones;
    struct es_buffer erased; /* ranges, including those of the store */
    esdb_batch *batch;
    struct esdb_archive_restored done;
};

static struct place *place_at(const struct restoring *r, size_t i) {
    return (struct place *)(void *)r->places.at + i;
}

static size_t place_count(const struct restoring *r) {
    return r->places.len / sizeof(struct place);
}

static int take(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct restoring *r = context;
    struct place p = {e->version, r->lines.len, e->epoch_us, (uint32_t)line.len, false};
    if (es_buffer_add(&r->places, &p, sizeof p) < 0)
        return es_fail(err, -ENOMEM, "an archive");
    return es_scratch_add(&r->lines, line.at, line.len, err);
}

static int read_event(struct restoring *r, size_t i, struct esdb_event *out, struct esdb_error *err) {
    assert(i < place_count(r));
    return es_scratch_event(&r->lines, place_at(r, i)->at, place_at(r, i)->len, out, err);
}

/* ---- events erased since ---- */

/* Returns whether the events erased with this version all differ from this one. In the archive's own store, an erasure
 * that records no time counts as a match; in another store, only an equal time does. */
static bool is_spared(const struct place *p, const struct es_buffer *events, bool own) {
    const struct es_erased_event *x = (const struct es_erased_event *)(const void *)events->at;
    bool known = false;
    for (size_t i = 0; i < events->len / sizeof *x; i++)
        if (x[i].version == p->version && (own || x[i].epoch_us) && es_erased_event_is(&x[i], p->epoch_us, 0))
            return false;
        else
            known |= x[i].version == p->version;
    return known || !own;
}

/* Flags the events of which `by` has erased a copy. */
static int flag_erased_copies(struct restoring *r, esdb *by, struct esdb_error *err) {
    struct es_buffer origins = {0};
    struct place *p = place_at(r, 0);
    uint64_t name = es_origin_name(r->m.store_id, ES_ARCHIVE_STREAM(&r->m));
    int rc = es_origins_load(by, &origins, err);
    for (size_t i = 0; rc == 0 && i < place_count(r); i++)
        p[i].erased |= es_origin_is_erased(&origins, name, p[i].version, p[i].epoch_us);
    es_buffer_release(&origins);
    return rc;
}

/* Flags the events with a version in `ranges`, unless `by` has erased another event of that version. */
static int flag_erased_versions(struct restoring *r, esdb *by, struct esdb_text ranges, struct esdb_error *err) {
    struct es_buffer events = {0}, erased = {0}; /* a copy: reading may remap the log */
    int rc = es_buffer_add_text(&erased, ranges) < 0 ? es_fail(err, -ENOMEM, "an archive") : 0;
    if (rc == 0)
        rc = es_erased_events(by, ES_ARCHIVE_STREAM(&r->m), &events, err);
    for (size_t i = 0; rc == 0 && i < place_count(r); i++) {
        struct place *p = place_at(r, i);
        if (es_tombstones_in_ranges(es_buffer_text(&erased), p->version) &&
            !is_spared(p, &events, es_archive_is_of(by, &r->m)))
            p->erased = true;
    }
    es_buffer_release(&events);
    es_buffer_release(&erased);
    return rc;
}

static int flag_hashed_ids(struct restoring *r, const esdb *by, const struct es_buffer *ids, struct esdb_error *err) {
    const struct es_hashed_id *all = (const struct es_hashed_id *)(const void *)ids->at;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < place_count(r); i++) {
        struct esdb_event e;
        bool is_spared;
        rc = read_event(r, i, &e, err);
        if (rc == 0 && es_hashed_id_find(by, all, ids->len / sizeof *all, &e, &is_spared))
            place_at(r, i)->erased = true;
    }
    return rc;
}

/* Only the erasures by id say what they are looking for. */
static bool may_have_selected(const struct restoring *r, const esdb *by, const struct es_erasure_records *records) {
    struct es_archive_entry entry = {.stream_len = r->m.stream_len, .from = r->m.from, .to = r->m.to};
    memcpy(entry.stream, r->m.stream, entry.stream_len);
    for (ES_EACH(es_erasure_record, x, records->all))
        if (x->kind != ES_ERASURE_BY_IDS && r->m.first_position < x->backlog.before &&
            es_unsearched_may_have(&x->backlog, by, &entry))
            return true;
    return false;
}

/* Flags the events that the unfinished erasures of `by` are looking for. They would spare the copies as newer events. */
static int flag_unfinished(struct restoring *r, esdb *by, struct esdb_error *err) {
    struct es_erasure_records records;
    struct es_buffer ids = {0};
    if (!es_archive_is_of(by, &r->m))
        return 0;
    int rc = es_erasure_records_load(by, &records, err);
    if (rc == 0)
        rc = es_erasure_records_ids(&records, &ids, err);
    if (rc == 0 && ids.len > 0)
        rc = flag_hashed_ids(r, by, &ids, err);
    if (rc == 0 && may_have_selected(r, by, &records))
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "an unfinished erasure of %s may have yet to search this archive; repeat it for the restored "
                "stream %.*s too",
                by->path, (int)r->stream.len, r->stream.at);
    es_buffer_release(&ids);
    es_erasure_records_release(&records);
    return rc;
}

/* Flags the events that `by` has erased, or is about to. */
static int flag_erased(struct restoring *r, esdb *by, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    struct esdb_text source = ES_ARCHIVE_STREAM(&r->m);
    bool own = es_archive_is_of(by, &r->m);
    int rc = flag_unfinished(r, by, err);
    if (rc == 0)
        rc = flag_erased_copies(r, by, err);
    if (rc == 0)
        rc = es_tombstones_of(by, source, UINT64_MAX, &tombstones, err);
    if (rc == 0 && own && tombstones.closed)
        return es_fail_stream(err, ESDB_ECONFLICT, source, "was permanently deleted; its events cannot be restored");
    if (rc == 0 && tombstones.erased.len > 0)
        rc = flag_erased_versions(r, by, tombstones.erased, err);
    if (rc == 0 && own && by == r->db) {
        r->own = true;
        r->source_meta = tombstones.meta_version;
    }
    return rc;
}

/* Flags the events erased by the store itself and by another one, all of whose erasures must be readable. */
static int flag_all_erased(struct restoring *r, esdb *erasures, struct esdb_error *err) {
    struct es_horizon all;
    int rc = flag_erased(r, r->db, err);
    if (rc < 0 || !erasures)
        return rc;
    if (!es_archive_is_of(erasures, &r->m))
        return es_fail(err, ESDB_EUSAGE, "%s: is not the store that wrote the archive", erasures->path);
    rc = es_horizon_all(erasures, &all, err);
    return rc == 0 ? flag_erased(r, erasures, err) : rc;
}

/* ---- checking the order ---- */

static int look(struct restoring *r, struct esdb_error *err) {
    struct es_horizon vis;
    struct es_view active;
    uint64_t version = 0;
    int rc = es_horizon(r->db, &vis, err);
    if (rc == 0)
        rc = es_view_open(r->db, vis.segment, vis.end_position, &active, err);
    if (rc == 0)
        rc = es_stream_version(&active, r->stream, &version, NULL, err);
    r->last = rc == 0 ? (int64_t)version : -1;
    r->erased.len = 0;
    if (rc != 0 && rc != ESDB_ENOTFOUND)
        return rc;
    rc = es_tombstones_in_view(&active, r->stream, vis.end_position, &r->tombstones, err);
    if (rc == 0 && es_buffer_add_text(&r->erased, r->tombstones.erased) < 0)
        return es_fail(err, -ENOMEM, "%s", r->db->path);
    return rc;
}

static bool same_text(struct esdb_text a, struct esdb_text b) {
    return (a.at == NULL) == (b.at == NULL) && fmt_text_equal(a, b);
}

static bool same_event(const struct restoring *r, const struct esdb_event *a, const struct esdb_event *b) {
    return a->version == b->version && a->binary == b->binary && fmt_text_equal(a->event_id, b->event_id) &&
           fmt_text_equal(a->event_type, b->event_type) && same_text(a->data, b->data) &&
           same_text(a->metadata, b->metadata) && fmt_text_equal(a->data_content_type, b->data_content_type) &&
           fmt_text_equal(a->metadata_content_type, b->metadata_content_type) &&
           (r->new_times || a->epoch_us == b->epoch_us);
}

/* Sets *out if an event of the store equals event i of the archive, in the form in which either would be written now. */
static int is_same(struct restoring *r, struct esdb_event there, size_t i, bool *out, struct esdb_error *err) {
    struct es_event_room rooms[2] = {0};
    struct esdb_event e;
    int rc = read_event(r, i, &e, err);
    if (rc == 0 && (es_event_mend(&there, &rooms[0]) < 0 || es_event_mend(&e, &rooms[1]) < 0))
        rc = es_fail(err, -ENOMEM, "an archive");
    *out = rc == 0 && same_event(r, &there, &e);
    es_event_room_release(&rooms[0]);
    es_event_room_release(&rooms[1]);
    return rc;
}

/* Sets *out if the stream shows this event of the archive. A different event can have its version. */
static int is_restored(struct restoring *r, size_t i, bool *out, struct esdb_error *err) {
    struct esdb_event there;
    esdb_cursor *c;
    int rc = es_one_event(r->db, r->stream, (int64_t)place_at(r, i)->version, &c, &there, err);
    *out = false;
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    rc = is_same(r, there, i, out, err);
    esdb_cursor_close(c);
    return rc;
}

/* Erases events that were restored before they were erased. *changed: there were some. */
static int erase_restored(struct restoring *r, bool *changed, struct esdb_error *err) {
    const struct esdb_text erased = es_buffer_text(&r->erased); /* not r->tombstones.erased: the log may be remapped */
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < place_count(r) && (int64_t)place_at(r, i)->version <= r->last; i++) {
        uint64_t version = place_at(r, i)->version;
        bool there = false;
        if (place_at(r, i)->erased && version >= r->tombstones.first_version &&
            !es_tombstones_in_ranges(erased, version))
            rc = is_restored(r, i, &there, err);
        if (rc == 0 && there)
            rc = es_version_erase(r->db, r->stream, version, 0, FMT_TEXT("restored"), err);
        *changed |= there;
    }
    return rc;
}

static int differs(const struct restoring *r, uint64_t version, struct esdb_error *err) {
    return es_fail_stream(err, ESDB_ECONFLICT, r->stream,
                          "version %" PRIu64 " already exists, but is hidden or has different content", version);
}

/* Compares the events of the archive that the stream already has. *next: the first one that it lacks. */
static int compare(struct restoring *r, size_t *next, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&r->stream, 0);
    struct esdb_event there;
    bool same = false;
    esdb_cursor *c;
    q.from_version = r->m.from;
    q.to_version = r->m.to < (uint64_t)r->last ? r->m.to : (uint64_t)r->last;
    int rc = esdb_cursor_open(r->db, &q, &c, err);
    if (rc < 0)
        return rc;
    *next = 0;
    while (rc == 0 && *next < place_count(r) && place_at(r, *next)->version <= q.to_version) {
        if (place_at(r, *next)->erased) { /* also in the stream, but hidden */
            ++*next;
            continue;
        }
        rc = esdb_cursor_next(c, &there, err);
        if (rc == ESDB_END)
            rc = differs(r, place_at(r, *next)->version, err);
        if (rc == 0)
            rc = is_same(r, there, *next, &same, err);
        if (rc == 0 && !same)
            rc = differs(r, place_at(r, *next)->version, err);
        ++*next;
    }
    esdb_cursor_close(c);
    return rc;
}

/* Refuses to continue a stream whose last event is newer than the archive of this store and was not restored itself: the
 * store was restored from an older copy, and the archive continues different events. */
static int check_history(struct restoring *r, struct esdb_error *err) {
    struct es_buffer origins = {0};
    struct es_event_trace last;
    if (!r->own || !fmt_text_equal(r->stream, ES_ARCHIVE_STREAM(&r->m)))
        return 0;
    int rc = es_stream_trace(r->db, r->stream, (uint64_t)r->last, &last, err);
    if (rc < 0 || last.epoch_us <= r->m.first_epoch_us)
        return rc == ESDB_ENOTFOUND ? 0 : rc;
    rc = es_origins_load(r->db, &origins, err);
    if (rc == 0 && !es_origin_is_copy(&origins, es_origin_name(r->m.store_id, r->stream), (uint64_t)r->last))
        rc = es_fail_stream(err, ESDB_EHISTORY, r->stream,
                            "has diverged from the history of the archive; restore it into another stream");
    es_buffer_release(&origins);
    return rc;
}

/* Returns whether all versions between the stream's last one and the archive were erased from it, or from the archive
 * before it. */
static bool gap_was_erased(struct restoring *r) {
    struct es_archive_manifest before = {0};
    struct es_archive_entry *list = NULL;
    size_t count = 0;
    uint64_t version = (uint64_t)r->last + 1;
    (void)es_archive_entries(r->archives, NULL, &list, &count, NULL);
    for (size_t i = 0; i < count && before.count == 0; i++)
        if (fmt_text_equal(ES_ARCHIVE_STREAM(&list[i]), ES_ARCHIVE_STREAM(&r->m)) && list[i].to == (uint64_t)r->last &&
            es_archive_load(r->archives, list[i].key, NULL, NULL, &before, NULL) < 0)
            before.erased.len = 0;
    if (memcmp(before.store_id, r->m.store_id, sizeof before.store_id) != 0)
        before.erased.len = 0;
    while (version < r->m.from && (es_archive_has_erased(&before, version) || es_archive_has_erased(&r->m, version)))
        version++;
    es_archive_manifest_release(&before);
    free(list);
    return version == r->m.from;
}

/* Checks that the archive fits the stream. *next: the first event to append. */
static int check_order(struct restoring *r, size_t *next, struct esdb_error *err) {
    *next = 0;
    if (r->tombstones.closed)
        return es_fail_stream(err, ESDB_ECONFLICT, r->stream, "was permanently deleted; its name cannot be reused");
    if (r->last < 0)
        return 0;
    if ((uint64_t)r->last + 1 < r->m.from && !gap_was_erased(r))
        return es_fail_stream(err, ESDB_ECONFLICT, r->stream,
                              "ends at version %" PRId64 ", the archive begins at %" PRIu64, r->last, r->m.from);
    return (uint64_t)r->last >= r->m.from ? compare(r, next, err) : check_history(r, err);
}

/* ---- writing ---- */

static int add_range(struct restoring *r, uint64_t from, uint64_t to) {
    es_put_array(&r->erased, NULL);
    es_put_number(&r->erased, NULL, from);
    es_put_number(&r->erased, NULL, to);
    es_put_array_end(&r->erased);
    return es_buffer_check(&r->erased);
}

static int expect_meta(struct restoring *r, struct esdb_text stream, int64_t version, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    return esdb_batch_expect(r->batch, fmt_name_join(name, FMT_META_PREFIX, stream), version, err);
}

/* Adds the event of "$meta:STREAM" that applies from this frame on. */
static int add_tombstones(struct restoring *r, uint64_t epoch_us, struct esdb_error *err) {
    const enum fmt_tombstone_kind kind = r->erased.len ? FMT_TOMBSTONE_ERASED : FMT_TOMBSTONE_TRUNCATED;
    int rc = expect_meta(r, r->stream, r->tombstones.meta_version++, err);
    r->tombstones.erased = es_buffer_text(&r->erased);
    return rc == 0 ? es_tombstone_add(r->batch, r->stream, kind, &r->tombstones, epoch_us, err) : rc;
}

/* Makes the append fail with a conflict if events were erased since they were checked. */
static int expect_source(struct restoring *r, bool has_tombstones, struct esdb_error *err) {
    bool same = fmt_text_equal(ES_ARCHIVE_STREAM(&r->m), r->stream);
    if (!r->own || (same && has_tombstones)) /* add_tombstones already does this */
        return 0;
    return expect_meta(r, ES_ARCHIVE_STREAM(&r->m), same ? r->tombstones.meta_version : r->source_meta, err);
}

static int add_event(struct restoring *r, const struct esdb_event *e, struct esdb_error *err) {
    struct esdb_new_event n = {.stream_id = r->stream,
                               .event_type = e->event_type,
                               .event_id = e->event_id,
                               .data = e->data,
                               .metadata = e->metadata,
                               .data_content_type = e->data_content_type,
                               .metadata_content_type = e->metadata_content_type,
                               .binary = e->binary,
                               .system = fmt_is_system(r->stream),
                               .epoch_us = r->new_times ? 0 : e->epoch_us};
    return esdb_batch_add(r->batch, &n, err);
}

static int add_blank(struct restoring *r, uint64_t epoch_us, struct esdb_error *err) {
    struct esdb_new_event n = {
        .stream_id = r->stream, .event_type = FMT_TEXT(ES_PLACEHOLDER_TYPE), .epoch_us = r->new_times ? 0 : epoch_us};
    return esdb_batch_add(r->batch, &n, err);
}

/* Finds the end of a frame that begins with event `next`, when the stream continues at `version`. Records gaps as
 * erased. */
static int measure(struct restoring *r, size_t next, uint64_t version, size_t *end, struct esdb_error *err) {
    size_t size = 0, i = next;
    uint64_t events = 0;
    for (; i < place_count(r) && i - next < FRAME_EVENTS && size < FRAME_BYTES; i++) {
        const struct place *p = place_at(r, i);
        events += p->version - version;
        if (events > GAP_MAX)
            return es_fail(err, ESDB_EUSAGE,
                           "%.*s: more than %u events are missing in the archive before version %" PRIu64,
                           (int)r->stream.len, r->stream.at, GAP_MAX, p->version);
        uint64_t kept = p->erased ? p->version + 1 : p->version; /* the versions before it are replaced */
        if (kept > version && add_range(r, version, kept - 1) < 0)
            return es_fail(err, -ENOMEM, "%s", r->db->path);
        size += p->len;
        version = p->version + 1;
    }
    assert(i > next); /* each frame makes progress */
    *end = i;
    return 0;
}

static int add_events(struct restoring *r, size_t next, size_t end, uint64_t version, struct esdb_error *err) {
    struct esdb_event e = {0};
    int rc = 0;
    for (; rc == 0 && next < end; next++, version = e.version + 1) {
        rc = read_event(r, next, &e, err);
        for (; rc == 0 && version < e.version; version++) /* those that the archive lacks */
            rc = add_blank(r, e.epoch_us, err);
        if (rc == 0)
            rc = place_at(r, next)->erased ? add_blank(r, e.epoch_us, err) : add_event(r, &e, err);
    }
    return rc;
}

/* Links the events next .. end - 1 to their originals, unless their stream and times already do. */
static int add_origin(struct restoring *r, size_t next, size_t end, struct esdb_error *err) {
    const struct esdb_text source = ES_ARCHIVE_STREAM(&r->m);
    const struct place *first = place_at(r, next), *last = place_at(r, end - 1);
    const struct es_origin o = {.origin = es_origin_name(r->m.store_id, source),
                                .into = es_origin_name(r->db->settings.user.store_id, r->stream),
                                .from = first->version,
                                .to = last->version,
                                .first_epoch_us = first->epoch_us,
                                .last_epoch_us = last->epoch_us};
    if (!r->new_times && fmt_text_equal(source, r->stream))
        return 0;
    return es_origin_add(r->batch, &o, r->new_times ? 0 : last->epoch_us, err);
}

/* Makes a frame of the events from *next on, and advances *next. */
static int fill(struct restoring *r, size_t *next, struct esdb_error *err) {
    bool begins = r->last < 0 && r->m.from > 0;
    uint64_t version = r->last < 0 ? r->m.from : (uint64_t)r->last + 1;
    size_t erased = r->erased.len, end = *next;
    struct esdb_event first = {0};
    int rc = measure(r, *next, version, &end, err);
    esdb_batch_clear(r->batch);
    if (rc == 0)
        rc = esdb_batch_expect(r->batch, r->stream, r->last < 0 ? ESDB_NO_STREAM : r->last, err);
    if (rc == 0 && begins)
        rc = esdb_batch_begin(r->batch, r->stream, version, err);
    if (rc == 0)
        rc = read_event(r, *next, &first, err);
    if (begins)
        r->tombstones.truncated_before = version;
    if (rc == 0)
        rc = expect_source(r, begins || r->erased.len > erased, err);
    if (rc == 0 && (begins || r->erased.len > erased)) /* before the events that it applies to: FORMAT.md, I8 */
        rc = add_tombstones(r, r->new_times ? 0 : first.epoch_us, err);
    if (rc == 0)
        rc = add_events(r, *next, end, version, err);
    if (rc == 0)
        rc = add_origin(r, *next, end, err);
    *next = end;
    return rc;
}

static int append_all(struct restoring *r, size_t next, struct esdb_error *err) {
    int rc = esdb_batch_open(&r->batch);
    if (rc < 0)
        return es_fail(err, rc, "%s", r->db->path);
    while (rc == 0 && next < place_count(r)) {
        struct esdb_receipt receipt;
        size_t first = next;
        rc = fill(r, &next, err);
        if (rc == 0)
            rc = esdb_append(r->db, r->batch, 0, &receipt, err);
        if (rc == 0) {
            r->last = (int64_t)place_at(r, next - 1)->version;
            r->done.count += next - first;
        }
    }
    esdb_batch_close(r->batch);
    return rc;
}

/* ---- the whole archive ---- */

static int check_target(const esdb *db, struct esdb_text stream, struct esdb_error *err) {
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    if (stream.len > FMT_STREAM_ID_MAX || fmt_is_system(stream))
        return es_fail(err, ESDB_EUSAGE, "%.*s: cannot restore into a system stream or an invalid name",
                       (int)stream.len, stream.at);
    return 0;
}

/* Compares the events that already exist, and appends the others. */
static int put_back(struct restoring *r, esdb *erasures, struct esdb_error *err) {
    bool changed = false;
    size_t next = 0;
    int rc = flag_all_erased(r, erasures, err);
    if (rc == 0)
        rc = look(r, err);
    if (rc == 0)
        rc = erase_restored(r, &changed, err);
    if (rc == 0 && changed)
        rc = look(r, err);
    if (rc == 0)
        rc = check_order(r, &next, err);
    return rc == 0 ? append_all(r, next, err) : rc;
}

/* Retries if events were erased meanwhile. */
static int put_back_retrying(struct restoring *r, esdb *erasures, struct esdb_error *err) {
    for (int tries = 1;; tries++) {
        struct esdb_error why = {0};
        int rc = put_back(r, erasures, &why);
        if (rc != ESDB_ECONFLICT || tries == TRIES || !fmt_is_meta(fmt_text(why.stream_id)))
            return es_pass_on(err, rc, &why);
    }
}

int esdb_archive_restore(esdb_archive *a, const char *key, esdb *to, struct esdb_text stream_id, bool new_times,
                         esdb *erasures, struct esdb_archive_restored *out, struct esdb_error *err) {
    struct restoring r = {.archives = a, .db = to, .new_times = new_times, .lines = ES_SCRATCH_NONE};
    int rc = check_target(to, stream_id, err);
    if (rc == 0)
        rc = es_archive_holder(a, key, &r.archives, err);
    if (rc == 0)
        rc = es_archive_load(r.archives, key, take, &r, &r.m, err);
    if (rc == 0)
        rc = es_scratch_flush(&r.lines, err);
    if (rc == 0 && fmt_is_link_stream(ES_ARCHIVE_STREAM(&r.m)))
        rc = es_fail_stream(err, ESDB_EUSAGE, ES_ARCHIVE_STREAM(&r.m),
                            "the copies of a link cannot be restored; esdb-read prints them");
    r.stream = stream_id.len > 0 ? stream_id : ES_ARCHIVE_STREAM(&r.m);
    if (rc == 0)
        rc = check_target(to, r.stream, err);
    if (rc == 0)
        rc = put_back_retrying(&r, erasures, err);
    r.done.from = r.m.from;
    r.done.to = r.m.to;
    if (rc == 0)
        *out = r.done;
    es_archive_manifest_release(&r.m);
    es_scratch_release(&r.lines);
    es_buffer_release(&r.places);
    es_buffer_release(&r.erased);
    return rc;
}

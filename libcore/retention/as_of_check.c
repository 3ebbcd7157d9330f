/* Checks whether a query of the past (as_of) is still complete, or compaction has removed events that were visible
 * then. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/tombstone_record.h"
#include "libcore/archive/archive_check.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/fold/fold.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/link_snapshot.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/store/range_check.h"

/* One check. */
struct past {
    esdb *db;
    const struct esdb_query *q;
    struct es_stream_filter filter;
    struct es_tombstones *then, *now;
    esdb_archive *place; /* may be NULL */
    struct es_archive_catalog archived;
    const esdb_fold *fold; /* what its snapshots cover is not needed; may be NULL */
    bool but_erased;       /* ignore erased events */
};

/* Sets *out if a segment with events up to as_of was compacted. */
static int was_compacted(const struct past *p, bool *out, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(p->db, &names, &count, err);
    *out = false;
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && !*out && i < count; i++) {
        struct es_segment *s;
        rc = es_segment_open(p->db, names[i], &s, NULL);
        if (rc == 0 && s->header.first_position > p->q->as_of)
            break;
        *out = rc == 0 && s->header.rewritten_us != 0;
        rc = rc == ESDB_ECORRUPT ? 0 : rc; /* reading the segment reports the damage */
    }
    free(names);
    return rc < 0 ? es_fail(err, rc, "%s: looking at segments", p->db->path) : 0;
}

/* Sets *out if that version, as of then, still exists. */
static int is_there(const struct past *p, struct esdb_text stream, uint64_t version, bool *out,
                    struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.as_of = p->q->as_of;
    q.from_version = q.to_version = version;
    int rc = es_newest_event(p->db, stream, &q, &c, &e, err);
    *out = rc == 0;
    if (rc == 0)
        esdb_cursor_close(c);
    return rc < 0 && rc != ESDB_ECORRUPT ? rc : 0;
}

/* Sets *out if a version that was not visible at as_of was appended later. Without a trace, it counts as earlier. */
static int came_later(const struct past *p, struct esdb_text stream, uint64_t version, bool *out,
                      struct esdb_error *err) {
    struct es_event_trace trace;
    int rc = es_stream_trace(p->db, stream, version, &trace, err);
    *out = rc == 0 && trace.position > p->q->as_of;
    return rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT ? 0 : rc;
}

static uint64_t first_needed(const struct past *p, struct esdb_text stream) {
    uint64_t first = p->fold ? es_fold_first_needed(p->fold, stream) : 0;
    return first > p->q->from_version ? first : p->q->from_version;
}

static int stop_at_any(void *unused, const struct es_removal *r, struct esdb_error *err) {
    (void)unused, (void)r, (void)err;
    return ESDB_END;
}

/* Returns whether a version that has left no trace may have existed at as_of, judging by the record of its removal. */
static bool may_have_existed(const struct past *p, struct esdb_text stream, uint64_t version) {
    struct esdb_query q = es_stream_query(&stream, 0);
    struct es_stream_filter filter;
    struct es_event_trace trace;
    q.from_version = q.to_version = version;
    q.to_position = p->q->as_of;
    if (es_stream_trace(p->db, stream, version, &trace, NULL) == 0)
        return false;
    if (es_stream_filter_init(&filter, &q, NULL) < 0)
        return true;
    const int rc = es_removals_each(p->db, &filter, &q, 0, UINT64_MAX, stop_at_any, NULL, NULL);
    es_stream_filter_release(&filter);
    return rc != 0;
}

/* Sets *gone if an event was erased since. The trace that an erased event leaves shows when it was appended. */
static int erased_since(const struct past *p, struct esdb_text stream, bool *gone, struct esdb_error *err) {
    size_t count;
    int64_t last;
    bool there = true;
    const struct es_version_range *r = es_tombstones_ranges(p->now, stream, &count);
    int rc = count > 0 ? es_stream_version_before(p->db, stream, p->q->as_of + 1, &last, err) : 0;
    for (size_t i = 0; rc == 0 && there && i < count; i++)
        for (uint64_t v = r[i].from; rc == 0 && there && v <= MIN(r[i].to, p->q->to_version); v++) {
            if ((int64_t)v > last && !may_have_existed(p, stream, v))
                break;
            if (v >= first_needed(p, stream) && !es_tombstones_hides(p->then, stream, v))
                rc = is_there(p, stream, v, &there, err);
        }
    *gone = !there;
    return rc;
}

/* Returns the first version >= `first` that is not erased. */
static uint64_t not_erased(const struct es_tombstones *tombstones, struct esdb_text stream, uint64_t first) {
    size_t count;
    const struct es_version_range *r = es_tombstones_ranges(tombstones, stream, &count);
    for (size_t i = 0; i < count; i++)
        if (first >= r[i].from && first <= r[i].to)
            first = r[i].to + 1;
    return first;
}

/* Returns whether archives contain all versions from .. before - 1, according to their keys. */
static bool is_archived(const struct past *p, struct esdb_text stream, uint64_t from, uint64_t before) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    for (size_t i = 0; i < p->archived.count && from < before; i++) {
        const struct es_listed_archive *a = &p->archived.archives[i];
        if (fmt_text_equal(a->stream, stream) && a->from <= from && a->to >= from &&
            !es_archive_is_foreign(a->location, es_listed_archive_key(a, key)))
            from = not_erased(p->then, stream, a->to + 1);
    }
    return from >= before;
}

/* Clears *there if compaction has removed a version from *first on that is below `before`, and makes that *first. Each segment
 * loses the lowest versions of a stream first, but an older segment may have been compacted less than a newer one. */
static int find_removed(const struct past *p, struct esdb_text stream, uint64_t *first, uint64_t before, bool *there,
                        struct esdb_error *err) {
    int rc = is_there(p, stream, *first, there, err);
    while (rc == 0 && *there) {
        uint64_t next;
        bool is_later = false;
        rc = es_stream_after_segment(p->db, stream, *first, &next, err);
        if (rc == 0 && next < before)
            rc = came_later(p, stream, next - 1, &is_later, err);
        if (rc < 0)
            return rc == ESDB_ECORRUPT ? 0 : rc;
        next = not_erased(p->now, stream, next);
        if (is_later || next >= before || next > p->q->to_version)
            return 0;
        *first = next;
        rc = is_there(p, stream, next, there, err);
    }
    return rc;
}

/* Returns whether the records of the stream's removals show that the query would have selected none of their events. */
static bool are_removals_unselected(const struct past *p, struct esdb_text stream) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_query today = *p->q;
    today.flags = (today.flags & ~(unsigned)(ESDB_ALL | ESDB_REGEX)) | ESDB_LITERAL;
    today.streams = &stream;
    today.stream_count = 1;
    today.to_position = MIN(today.to_position, today.as_of);
    today.as_of = UINT64_MAX;
    return es_range_check(p->db, &today, &check, NULL) == 0 && !check.has_met_damage;
}

/* Sets *out if events of one stream that were visible at as_of are known to be missing now. */
static int stream_lacks(const struct past *p, struct esdb_text stream, bool *out, struct esdb_error *err) {
    struct es_stream_tombstones then, now;
    bool there = true;
    int rc = 0;
    es_tombstones_find(p->then, stream, &then);
    es_tombstones_find(p->now, stream, &now);
    if (then.closed || (now.closed && p->but_erased))
        return 0;
    uint64_t first = not_erased(p->then, stream, MAX(then.first_version, first_needed(p, stream)));
    if (first > p->q->to_version)
        return 0;
    if (now.closed || now.truncated_before > first)
        rc = find_removed(p, stream, &first, now.truncated_before, &there, err);
    if (rc == 0 && !there)
        rc = came_later(p, stream, first, &there, err);
    if (rc == 0 && !now.closed && !there) {
        bool later; /* the newest event leaves a trace, even if it was erased and never archived */
        rc = came_later(p, stream, now.truncated_before - 1, &later, err);
        uint64_t before = now.truncated_before - later;
        there = is_archived(p, stream, first, before > p->q->to_version ? p->q->to_version + 1 : before);
    }
    if (rc == 0 && !there && !now.closed && now.deleted_before == then.deleted_before && !p->but_erased)
        there = are_removals_unselected(p, stream);
    *out = !there;
    return rc == 0 && there && !p->but_erased ? erased_since(p, stream, out, err) : rc;
}

/* Returns whether the query may select a stream that was permanently deleted since, and of which only a hash of the
 * name is left. */
static bool forgotten_wanted(const struct past *p, struct esdb_text closed) {
    char name[FMT_CLOSED_LEN];
    for (size_t i = 0; i < p->filter.stream_count; i++) {
        const struct es_pattern *w = &p->filter.streams[i];
        if (!w->literal || fmt_text_equal(es_tombstones_hashed((struct esdb_text){w->text, w->len}, name), closed))
            return true;
    }
    return p->filter.stream_count == 0;
}

static bool is_forgotten(struct esdb_text stream) {
    const size_t prefix = sizeof FMT_CLOSED_PREFIX - 1 - FMT_LEN(FMT_META_PREFIX);
    return stream.len > prefix && memcmp(stream.at, &FMT_CLOSED_PREFIX[FMT_LEN(FMT_META_PREFIX)], prefix) == 0;
}

static int tell(struct esdb_error *err, const char *what, struct esdb_text stream) {
    if (err)
        snprintf(err->text, sizeof err->text, "%.*s%s", (int)stream.len, stream.len ? stream.at : "", what);
    return 1;
}

static int tell_removed(const struct past *p, struct esdb_text stream, struct esdb_error *err) {
    char searched[ES_SEARCHED_ROOM];
    tell(err, ": some events of that time have since been removed", stream);
    if (err && p->place && p->place->set) {
        const size_t len = strlen(err->text);
        snprintf(err->text + len, sizeof err->text - len, ", and are not in %s",
                 es_archive_searched(p->place, searched));
    }
    return 1;
}

/* Finds the first stream with missing events. Returns 1 if there is one. */
static int look(const struct past *p, struct esdb_error *err) {
    struct es_stream_filter filter = p->filter; /* only its cache changes */
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < p->now->slots; i++) {
        const struct es_tombstones_entry *e = &p->now->slot[i];
        struct esdb_text stream = es_tombstones_name(p->now, e);
        bool lacks = false;
        if (!e->name_len)
            continue;
        if (is_forgotten(stream)) {
            if (p->but_erased || es_tombstones_knows(p->then, stream) || !forgotten_wanted(p, stream))
                continue;
            return tell(err, "a stream that was permanently deleted later may be missing", (struct esdb_text){0});
        }
        if (es_stream_filter_wants(&filter, stream))
            rc = stream_lacks(p, stream, &lacks, err);
        if (rc == 0 && lacks)
            return tell_removed(p, stream, err);
    }
    return rc;
}

/* ---- links: a copy goes with its source, and the tombstones of its own stream do not tell of that ---- */

static int pass_if_next(void *context, const struct esdb_event *e) {
    uint64_t *next = context;
    if (e->version != *next)
        return ESDB_END;
    ++*next;
    return 0;
}

/* Sets *out if one of the needed copies up to the version `last` cannot be read. stream_lacks() sees to truncated ones. */
static int has_gap(const struct past *p, struct esdb_text stream, uint64_t last, bool *out, struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, 0);
    struct es_event_trace trace;
    uint64_t next = MAX(first_needed(p, stream), es_tombstones_first(p->then, stream));
    if (es_stream_trace(p->db, stream, next, &trace, NULL) < 0 || trace.checksum == 0)
        next = MAX(next, es_tombstones_first(p->now, stream));
    if (next > last)
        return 0;
    q.as_of = p->q->as_of;
    q.from_version = next;
    q.to_version = last;
    int rc = es_each_event(p->db, &q, pass_if_next, &next, err);
    *out = next <= last;
    return rc;
}

/* An emptied copy does not say when it went. So any later erasure that could have taken it counts. */
static int link_lacks(const struct past *p, struct esdb_text stream, bool *out, struct esdb_error *err) {
    struct es_event_trace newest;
    struct es_buffer room = {0};
    struct esdb_text sources;
    bool may_be_erased = false;
    int64_t last;
    int rc = es_stream_version_before(p->db, stream, p->q->as_of + 1, &last, err);
    if (rc < 0 || last < 0)
        return rc;
    if (es_stream_trace(p->db, stream, (uint64_t)last, &newest, NULL) < 0)
        newest.epoch_us = UINT64_MAX;
    rc = es_link_snapshot_sources(p->db, stream, &room, &sources, err);
    if (rc == 0)
        rc = es_link_copies_may_be_erased(p->db, sources, p->q->as_of + 1, newest.epoch_us, &may_be_erased, err);
    es_buffer_release(&room);
    return rc == 0 && may_be_erased ? has_gap(p, stream, MIN((uint64_t)last, p->q->to_version), out, err) : rc;
}

/* As look(). */
static int look_at_links(struct past *p, struct esdb_error *err) {
    struct esdb_text *names = NULL;
    struct esdb_error why = {0};
    size_t count = 0;
    int rc = es_stream_names(p->db, FMT_TEXT(FMT_LINK_PREFIX), &names, &count, &why);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        bool lacks = false;
        if (es_stream_filter_wants(&p->filter, names[i]))
            rc = link_lacks(p, names[i], &lacks, &why);
        if (rc == 0 && lacks)
            rc = tell(err, ": some events of that time may have been erased since, with their sources", names[i]);
    }
    free(names);
    if (rc == ESDB_ECORRUPT) /* reading reports the damage */
        return 0;
    return rc < 0 ? es_pass_on(err, rc, &why) : rc;
}

/* ---- a whole query ---- */

static int is_whole(esdb *db, esdb_archive *a, const esdb_fold *fold, const struct esdb_query *q, bool but_erased,
                    struct esdb_error *err) {
    struct past p = {.db = db, .q = q, .place = a, .fold = fold, .but_erased = but_erased};
    struct esdb_query any_time = *q; /* the check goes by versions alone */
    any_time.from_position = any_time.since_us = 0;
    any_time.to_position = any_time.until_us = UINT64_MAX;
    bool compacted = true; /* erased events are missing even before they are compacted */
    if (q->as_of == UINT64_MAX)
        return 0;
    int rc = but_erased ? was_compacted(&p, &compacted, err) : 0;
    if (rc < 0 || !compacted)
        return rc;
    rc = es_stream_filter_init(&p.filter, q, err);
    if (rc < 0)
        return rc;
    rc = es_tombstones_open(db, UINT64_MAX, &p.now, err);
    if (rc == 0)
        rc = es_tombstones_open(db, q->as_of + 1, &p.then, err);
    if (rc == 0 && a)
        rc = es_archive_catalog_for(a, &any_time, false, &p.archived, err);
    if (rc == 0)
        rc = look(&p, err);
    if (rc == 0 && !but_erased && es_tombstones_have_erasures(p.now))
        rc = look_at_links(&p, err);
    es_archive_catalog_release(&p.archived);
    es_tombstones_close(p.then);
    es_tombstones_close(p.now);
    es_stream_filter_release(&p.filter);
    return rc;
}

int esdb_past_is_whole(esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    return esdb_past_is_whole_archived(db, NULL, q, err);
}

int esdb_restorable(esdb *db, uint64_t end_position, struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.as_of = end_position - 1;
    return end_position > 0 ? is_whole(db, NULL, NULL, &q, true, err) : 0;
}

int esdb_past_is_whole_archived(esdb *db, esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error why = {0};
    uint64_t end = 0;
    if (q->as_of == UINT64_MAX)
        return 0;
    int rc = es_lost_versions_check(db, q, (struct es_needed_versions){0}, &why);
    if (rc == ESDB_EINCOMPLETE)
        return tell(err, why.text, (struct esdb_text){0});
    if (rc == 0)
        rc = esdb_end_position(db, &end, &why);
    if (rc < 0 || q->as_of >= end) /* nothing was recorded since, so nothing was removed */
        return es_pass_on(err, rc, &why);
    return is_whole(db, a, NULL, q, false, err);
}

int esdb_fold_past_is_whole(const esdb_fold *f, esdb *db, const struct esdb_query *q, struct esdb_error *err) {
    return is_whole(db, f->archive.source, f, q, false, err);
}

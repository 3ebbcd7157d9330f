/* tombstones.c: searches the log for the tombstones of one stream, or of many, which tombstone_table.c then holds. */
#include "libcore/index/tombstones.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/files/first_segment.h"
#include "libcore/index/stream_names.h"
#include "libcore/index/tombstone_table.h"
#include "libcore/log/lock.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/os/tiny_sizes.h"

/* ---- one stream ---- */

/* Searches one segment for the newest event of a $meta: stream before end_position that is a tombstone.
 * out->meta_version is set to the first event found, whatever its type. ESDB_ENOTFOUND: none here. */
static int newest_in(struct es_view *v, struct esdb_text meta, uint64_t end_position, struct es_stream_tombstones *out,
                     struct esdb_error *err) {
    struct es_view_stream s;
    int rc = es_view_stream(v, meta, &s, err);
    for (uint64_t nth = rc == 0 ? s.count : 0; rc == 0 && nth-- > 0;) {
        uint32_t ordinal;
        struct fmt_event e;
        struct fmt_tombstone l;
        rc = es_view_ordinal(v, &s, nth, &ordinal, err);
        if (rc < 0 || v->seg->header.first_position + ordinal >= end_position)
            continue;
        rc = es_view_event(v, ordinal, &e, err);
        if (rc == ESDB_ECORRUPT)
            out->damaged_at = v->seg->header.first_position + ordinal;
        if (rc == 0 && out->meta_version < 0)
            out->meta_version = (int64_t)e.version;
        if (rc == 0 && fmt_tombstone_decode(&e, &l)) {
            es_tombstones_put(out, &l);
            return 0;
        }
    }
    return rc < 0 ? rc : ESDB_ENOTFOUND;
}

/* The same for sealed segments, the newest first. */
static int newest_in_places(esdb *db, const struct es_place *place, size_t count, struct esdb_text meta,
                            uint64_t end_position, struct es_stream_tombstones *out, struct esdb_error *err) {
    int rc = ESDB_ENOTFOUND;
    while (rc == ESDB_ENOTFOUND && count-- > 0) {
        struct es_view v;
        rc = es_view_open(db, place[count].segment, UINT64_MAX, &v, err);
        if (rc == ESDB_ECORRUPT)
            out->lost_segment = place[count].segment;
        if (rc == 0)
            rc = v.seg->header.first_position < end_position ? newest_in(&v, meta, end_position, out, err)
                                                             : ESDB_ENOTFOUND;
    }
    return rc;
}

/* Finds the newest tombstone, in any segment. ESDB_ENOTFOUND: there is none. */
static int newest_of(struct es_view *active, struct esdb_text meta, uint64_t end_position,
                     struct es_stream_tombstones *tombstones, struct esdb_error *err) {
    int rc = newest_in(active, meta, end_position, tombstones, err);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    struct es_place *place = NULL;
    size_t count = 0;
    rc = es_sealed_places(active->db, active->seg->name, meta, &place, &count, err);
    if (rc == 0)
        rc = newest_in_places(active->db, place, count, meta, end_position, tombstones, err);
    free(place);
    return rc;
}

int es_tombstones_in_view(struct es_view *active, struct esdb_text stream, uint64_t end_position,
                          struct es_stream_tombstones *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM], closed[FMT_CLOSED_LEN];
    struct es_stream_tombstones tombstones = {.meta_version = -1}, forgotten = tombstones;
    if (es_has_no_tombstones(stream)) {
        *out = tombstones;
        return 0;
    }
    int rc = newest_of(active, fmt_name_join(room, FMT_META_PREFIX, stream), end_position, &tombstones, err);
    if (rc == ESDB_ENOTFOUND || (rc == 0 && !tombstones.closed && !fmt_is_system(stream))) {
        const struct esdb_text hashed = {closed, fmt_tombstone_closed_name(stream, closed)};
        const int found = newest_of(active, hashed, end_position, &forgotten, err);
        if (found == 0) {
            forgotten.meta_version = rc == 0 ? tombstones.meta_version : -1;
            tombstones = forgotten;
        }
        if (found != ESDB_ENOTFOUND)
            rc = found;
    }
    if (rc == ESDB_ENOTFOUND) /* it may have been in a damaged segment */
        rc = es_index_is_whole(active->db, err);
    if (rc == 0)
        *out = tombstones;
    return rc;
}

/* Finds what is visible, and where to search for such events: before *end. ESDB_END: there are none. */
static int find_end(esdb *db, uint64_t end_position, struct es_horizon *vis, uint64_t *end, struct esdb_error *err) {
    uint64_t by_head;
    int rc = es_horizon_reaching(db, end_position, vis, err);
    if (rc < 0)
        return rc;
    *end = end_position < vis->end_position ? end_position : vis->end_position;
    if (es_head_tombstones(db, vis->index, &by_head) && by_head < *end)
        *end = by_head;
    return *end == 0 ? ESDB_END : 0;
}

int es_tombstones_of(esdb *db, struct esdb_text stream, uint64_t end_position, struct es_stream_tombstones *out,
                     struct esdb_error *err) {
    struct es_horizon vis;
    struct es_view active;
    uint64_t end;
    int rc = es_has_no_tombstones(stream) ? ESDB_END : find_end(db, end_position, &vis, &end, err);
    if (rc == ESDB_END)
        *out = (struct es_stream_tombstones){.meta_version = -1};
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = es_view_open(db, vis.segment, vis.end_position, &active, err);
    return rc == 0 ? es_tombstones_in_view(&active, stream, end, out, err) : rc;
}

bool es_tombstones_in_ranges(struct esdb_text erased, uint64_t version) {
    uint64_t from, to;
    while (erased.len > 0 && fmt_tombstone_next_erased(&erased, &from, &to))
        if (version >= from && version <= to)
            return true;
    return false;
}

int es_version_is_gone(esdb *db, struct esdb_text stream, uint64_t version, bool *out, struct esdb_error *err) {
    struct es_stream_tombstones now;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &now, err);
    *out = rc == 0 && (now.closed || es_tombstones_in_ranges(now.erased, version));
    return rc;
}

/* ---- all streams ---- */

static const struct esdb_text prefix = {FMT_META_PREFIX, FMT_LEN(FMT_META_PREFIX)};

/* Notes that a part of the log from this position on cannot be read. A tombstone there would hide earlier events. */
static void doubt_until(struct es_tombstones *l, uint64_t position) {
    l->doubt_end = MAX(l->doubt_end, position);
}

/* Stores the tombstones of one $meta: stream. After damage, the known ones stay. */
static int keep(struct es_tombstones *l, struct esdb_text meta, int found,
                const struct es_stream_tombstones *tombstones, struct esdb_error *err) {
    l->damaged_at = MAX(l->damaged_at, tombstones->damaged_at);
    doubt_until(l, l->damaged_at);
    if (found == ESDB_ECORRUPT || found == ESDB_ENOTFOUND)
        return 0;
    if (found < 0)
        return es_pass_on(err, found, &l->damage);
    return es_tombstones_set(l, fmt_name_after(meta, FMT_META_PREFIX), tombstones) < 0
               ? es_fail(err, -ENOMEM, "tombstones")
               : 0;
}

static bool is_known(const struct es_tombstones *l, struct esdb_text meta) {
    return es_tombstones_knows(l, fmt_name_after(meta, FMT_META_PREFIX));
}

/* Collects the streams with an event in that segment, unless a newer event is known. The names of their
 * "$meta:" streams begin with `wanted`. */
static int gather_view(struct es_tombstones *l, struct es_view *v, struct esdb_text wanted, uint64_t end,
                       struct esdb_error *err) {
    struct es_buffer names = {0};
    const uint64_t first = v->seg->header.first_position;
    if (end <= first)
        return 0;
    v->events = MIN(v->events, end - first); /* later damage hides no tombstone that counts */
    int rc = es_view_list_names(v, wanted, &names, &l->unnamed, err);
    doubt_until(l, l->unnamed.position);
    l->any |= names.len > 0;
    for (size_t at = 0; rc == 0 && at < names.len; at += 1 + names.at[at]) {
        struct esdb_text meta = {(const char *)names.at + at + 1, names.at[at]};
        struct es_stream_tombstones tombstones = {.meta_version = -1};
        if (meta.len > FMT_LEN(FMT_META_PREFIX) && !is_known(l, meta))
            rc = keep(l, meta, newest_in(v, meta, end, &tombstones, &l->damage), &tombstones, err);
    }
    es_buffer_release(&names);
    return rc;
}

struct gather {
    esdb *db;
    struct es_tombstones *tombstones;
    uint64_t end;
    struct esdb_error *err;
};

static int gather_sealed(void *context, const struct es_directory_stream *s) {
    struct gather *g = context;
    struct es_stream_tombstones tombstones = {.meta_version = -1};
    if (s->stream_id.len == prefix.len)
        return 0;
    g->tombstones->any = true;
    if (is_known(g->tombstones, s->stream_id))
        return 0;
    int found =
        newest_in_places(g->db, s->places, s->place_count, s->stream_id, g->end, &tombstones, &g->tombstones->damage);
    if (tombstones.lost_segment != 0)
        doubt_until(g->tombstones, es_segment_begins_by(g->db, tombstones.lost_segment, g->end));
    return keep(g->tombstones, s->stream_id, found, &tombstones, g->err);
}

/* Updates the head page after a complete search, so that other readers need not search. Does nothing while a process is
 * appending. */
static void tell_head(esdb *db, const struct es_tombstones *l, const struct es_horizon *vis) {
    uint64_t end;
    if (!es_writable(db) || es_head_tombstones(db, vis->index, &end) || !es_try_lock_bare(db))
        return;
    if (es_head_valid(db) && es_head_appended(db) == vis->index)
        es_head_set_tombstones(db, l->any ? vis->end_position : 0);
    es_unlock_append(db);
}

/* Searches the segments one by one, the newest first, so that damage in one does not affect the others. */
static int gather_each(struct es_tombstones *l, esdb *db, const struct es_horizon *vis, uint64_t end,
                       struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_until(db, vis->segment, &names, &count, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && count-- > 0) {
        struct es_view v;
        rc = es_view_listed(db, vis, &names[count], &v, &l->damage);
        if (rc == 0)
            rc = gather_view(l, &v, prefix, end, &l->damage);
        if (rc == ESDB_ECORRUPT) {
            doubt_until(l, es_segment_begins_by(db, names[count], end));
            rc = 0;
        }
    }
    free(names);
    return es_pass_on(err, rc, &l->damage);
}

/* Searches the active segment and the directory. */
static int gather(struct es_tombstones *l, esdb *db, const struct es_horizon *vis, struct esdb_text wanted,
                  uint64_t end, struct esdb_error *err) {
    struct es_view active;
    struct gather g = {.db = db, .tombstones = l, .end = end, .err = err};
    int rc = es_view_open(db, vis->segment, vis->end_position, &active, err);
    if (rc == 0)
        rc = gather_view(l, &active, wanted, end, err);
    return rc == 0 ? es_each_sealed_stream(db, vis->segment, wanted, gather_sealed, &g, err) : rc;
}

int es_tombstones_open(esdb *db, uint64_t end_position, struct es_tombstones **out, struct esdb_error *err) {
    struct es_horizon vis;
    uint64_t end = 0;
    struct esdb_error why = {0};
    struct es_tombstones *l = calloc(1, sizeof *l);
    if (!l)
        return es_fail(err, -ENOMEM, "%s", db->path);
    int rc = find_end(db, end_position, &vis, &end, &why);
    if (rc == 0)
        rc = gather(l, db, &vis, prefix, end, &why);
    if (rc == ESDB_ECORRUPT) { /* reading events finds this damage too */
        es_pass_on(&l->damage, rc, &why);
        why = (struct esdb_error){0};
        rc = gather_each(l, db, &vis, end, &why);
    }
    es_pass_on(err, rc, &why);
    if (rc == 0 && es_index_is_whole(db, &l->damage) < 0)
        doubt_until(l, es_index_last_damage(db, end));
    if (rc == 0 && es_tombstones_doubt(l)->code == 0 && end == vis.end_position)
        tell_head(db, l, &vis);
    if (rc < 0) {
        es_tombstones_close(l);
        return rc;
    }
    *out = l;
    return 0;
}

static bool gather_some(struct es_tombstones *l, esdb *db, const struct esdb_text *streams, size_t count,
                        uint64_t end) {
    for (size_t i = 0; i < count; i++) {
        struct es_stream_tombstones tombstones;
        if (es_tombstones_of(db, streams[i], end, &tombstones, NULL) < 0 ||
            ((tombstones.meta_version >= 0 || tombstones.closed) && es_tombstones_set(l, streams[i], &tombstones) < 0))
            return false;
    }
    return es_index_is_whole(db, NULL) == 0; /* otherwise a newer tombstone may be lost */
}

int es_tombstones_open_some(esdb *db, const struct esdb_text *streams, size_t count, uint64_t end_position,
                            struct es_tombstones **out, struct esdb_error *err) {
    struct es_tombstones *l = streams ? calloc(1, sizeof *l) : NULL;
    if (l && gather_some(l, db, streams, count, end_position)) {
        *out = l;
        return 0;
    }
    es_tombstones_close(l); /* the full search copes with damage, and reports other failures */
    return es_tombstones_open(db, end_position, out, err);
}

/* So many segments are searched one by one. For more, the directory is faster. */
#define RECENT_SEGMENTS_MAX ES_SIZE(16, ES_TINY_TOMBSTONES, 1)

/* A tombstone is in the frame of the events that it hides, or in a later one. So segments before `from` need no search. */
static int gather_from(struct es_tombstones *l, esdb *db, const struct es_horizon *vis, struct esdb_text wanted,
                       uint64_t from, uint64_t end) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_until(db, vis->segment, &names, &count, NULL);
    if (rc < 0)
        return rc;
    const size_t first = es_first_segment(db, names, count, from);
    if (from == 0 || count == 0 || count - first > RECENT_SEGMENTS_MAX) {
        free(names);
        return gather(l, db, vis, wanted, end, NULL);
    }
    for (size_t i = count; rc == 0 && i > first; i--) {
        struct es_view v;
        rc = es_view_listed(db, vis, &names[i - 1], &v, NULL);
        if (rc == 0)
            rc = gather_view(l, &v, wanted, end, NULL);
    }
    free(names);
    return rc;
}

static bool gather_within(struct es_tombstones *l, esdb *db, struct es_tombstones_scope scope, uint64_t end_position) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text wanted = fmt_name_join(room, FMT_META_PREFIX, scope.prefix);
    struct es_horizon vis;
    uint64_t end = 0, by_head;
    int rc = find_end(db, end_position, &vis, &end, NULL);
    if (rc != 0)
        return rc == ESDB_END;
    if (!wanted.at || scope.from_position >= vis.end_position)
        return true;
    if (es_head_tombstones(db, vis.index, &by_head) && scope.from_position >= by_head)
        return true;
    rc = gather_from(l, db, &vis, wanted, scope.from_position, end);
    if (rc == 0 && scope.prefix.len > 0 && !fmt_is_system(scope.prefix)) /* a hash may be that of any user's stream */
        rc = gather_from(l, db, &vis, FMT_TEXT(FMT_CLOSED_PREFIX), scope.from_position, end);
    return rc == 0 && l->damage.code == 0 && es_index_is_whole(db, NULL) == 0;
}

int es_tombstones_open_within(esdb *db, struct es_tombstones_scope scope, uint64_t end_position,
                              struct es_tombstones **out, struct esdb_error *err) {
    const bool is_narrow = scope.prefix.len > 0 || scope.from_position > 0;
    struct es_tombstones *l = is_narrow ? calloc(1, sizeof *l) : NULL;
    if (l && gather_within(l, db, scope, end_position)) {
        *out = l;
        return 0;
    }
    es_tombstones_close(l); /* as in es_tombstones_open_some() */
    return es_tombstones_open(db, end_position, out, err);
}

static int gather_listed(struct es_tombstones *l, esdb *db, struct esdb_text names, uint64_t end_position) {
    struct es_horizon vis;
    struct es_view active;
    uint64_t end = 0;
    int rc = find_end(db, end_position, &vis, &end, NULL);
    if (rc == 0)
        rc = gather(l, db, &vis, FMT_TEXT(FMT_CLOSED_PREFIX), end, NULL);
    if (rc == 0)
        rc = es_view_open(db, vis.segment, vis.end_position, &active, NULL);
    for (size_t at = 0; rc == 0 && at < names.len; at += strlen(names.at + at) + 1) {
        const struct esdb_text stream = fmt_text(names.at + at);
        struct es_stream_tombstones tombstones;
        rc = es_tombstones_in_view(&active, stream, end, &tombstones, NULL);
        if (rc == 0 && tombstones.meta_version >= 0)
            rc = es_tombstones_set(l, stream, &tombstones);
    }
    return rc;
}

bool es_tombstones_try_listed(esdb *db, struct esdb_text names, uint64_t end_position, struct es_tombstones **out) {
    struct es_tombstones *l = calloc(1, sizeof *l);
    if (!l || gather_listed(l, db, names, end_position) < 0 || es_tombstones_doubt(l)->code != 0 ||
        es_index_is_whole(db, NULL) < 0) {
        es_tombstones_close(l);
        return false;
    }
    *out = l;
    return true;
}

/* ---- for an appender ---- */

static int stop_at_first(void *context, const struct es_directory_stream *s) {
    *(bool *)context = s->stream_id.len > prefix.len;
    return *(bool *)context ? ESDB_END : 0;
}

int es_tombstones_any(struct es_view *active, bool *any, struct esdb_error *err) {
    assert(active->db->holds_append);
    esdb *db = active->db;
    uint64_t end;
    if (es_head_tombstones(db, 0, &end)) {
        *any = end > 0;
        return 0;
    }
    struct es_buffer names = {0};
    struct esdb_error why = {0};
    struct es_unnamed unnamed = {0};
    int rc = es_view_list_names(active, prefix, &names, &unnamed, &why);
    bool found = names.len > 0 || unnamed.damage.code != 0;
    es_buffer_release(&names);
    if (rc == 0 && !found)
        rc = es_each_sealed_stream(db, active->seg->name, prefix, stop_at_first, &found, &why);
    if (rc < 0 && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    if (rc != ESDB_ECORRUPT && (found || es_index_is_whole(db, NULL) == 0)) /* damage proves nothing */
        es_head_set_tombstones(db, found ? active->end_position : 0);
    *any = found || rc == ESDB_ECORRUPT;
    return 0;
}

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/active_streams.h"
#include "libcore/index/directory.h"
#include "libcore/index/point_read.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/query/one_event.h"
#include "libcore/query/selected_tombstones.h"

/* ---- one stream ---- */

/* A stream and the segments that contain it. */
struct whereabouts {
    esdb *db;
    struct esdb_text stream;
    struct es_horizon visible;
    struct es_place *place; /* sealed segments, followed by the active one, which may not contain it; owned */
    size_t count;
    const char *why; /* why the stream no longer exists: static text; NULL */
};

/* Finds at least the places before end_position. */
static int find_places(struct whereabouts *w, uint64_t end_position, struct esdb_error *err) {
    int rc = es_horizon_reaching(w->db, end_position, &w->visible, err);
    return rc < 0 ? rc : es_stream_places(w->db, w->visible.segment, w->stream, &w->place, &w->count, err);
}

static int open_place(struct whereabouts *w, size_t i, struct es_view *v, struct es_view_stream *s,
                      struct esdb_error *err) {
    int rc = es_view_visible(w->db, &w->visible, w->place[i].segment, v, err);
    return rc == 0 ? es_view_stream(v, w->stream, s, err) : rc;
}

/* Returns ESDB_ECORRUPT if missing events may have been in a damaged part. */
static int is_whole(const struct whereabouts *w, struct esdb_error *err) {
    int rc = es_index_is_whole(w->db, err);
    return rc == 0 ? es_horizon_is_whole(w->db, &w->visible, err) : rc;
}

/* Only the numbers in *e are valid afterwards. */
static int nth_event(struct es_view *v, struct es_view_stream *s, uint64_t nth, struct fmt_event *e, uint64_t *position,
                     struct esdb_error *err) {
    uint32_t ordinal;
    struct es_window window = {.lone = true};
    int rc = es_view_ordinal(v, s, nth, &ordinal, err);
    if (rc == 0)
        rc = es_view_read(v, ordinal, &window, e, err);
    es_window_release(&window);
    if (rc == 0)
        *position = v->seg->header.first_position + ordinal;
    return rc;
}

/* Finds the event with the greatest version <= `version`, in the newest segment that has one. ESDB_ENOTFOUND: all are
 * newer, or there is none. */
static int find_version(struct whereabouts *w, uint64_t version, struct fmt_event *e, uint64_t *position,
                        struct esdb_error *err) {
    struct es_view v;
    struct es_view_stream s;
    int rc = ESDB_ENOTFOUND;
    for (size_t i = w->count; rc == ESDB_ENOTFOUND && i-- > 0;) {
        if (i + 1 < w->count && w->place[i].first_version > version)
            continue;
        rc = open_place(w, i, &v, &s, err);
        if (rc == 0)
            rc = nth_event(&v, &s, s.count - 1, e, position, err);
        if (rc != 0 || e->version <= version)
            continue;
        uint64_t back = e->version - version;
        rc = back < s.count ? nth_event(&v, &s, s.count - 1 - back, e, position, err) : ESDB_ENOTFOUND;
    }
    return rc;
}

/* Finds the newest event before a position. */
static int find_before(struct whereabouts *w, uint64_t end_position, struct fmt_event *e, struct esdb_error *err) {
    struct es_view v;
    struct es_view_stream s;
    uint64_t position, before;
    int rc = ESDB_ENOTFOUND;
    for (size_t i = w->count; rc == ESDB_ENOTFOUND && i-- > 0;) {
        rc = open_place(w, i, &v, &s, err);
        if (rc == 0)
            rc = es_view_search(&v, &s, 0, s.count, end_position, &before, err);
        if (rc == 0)
            rc = before > 0 ? nth_event(&v, &s, before - 1, e, &position, err) : ESDB_ENOTFOUND;
    }
    return rc;
}

/* Finds the first existing version, whatever its position. */
static int first_of_all(struct whereabouts *w, struct fmt_event *e, uint64_t *position, struct esdb_error *err) {
    struct es_view v;
    struct es_view_stream s;
    int rc = ESDB_ENOTFOUND;
    for (size_t i = 0; rc == ESDB_ENOTFOUND && i < w->count; i++) { /* retention may have removed its events */
        rc = open_place(w, i, &v, &s, err);
        if (rc == 0)
            rc = nth_event(&v, &s, 0, e, position, err);
    }
    return rc;
}

/* Subtracts a range of erased versions from the count. */
static void leave_out(struct esdb_stream_info *s, uint64_t from, uint64_t to) {
    from = from > s->first_version ? from : s->first_version;
    to = to < s->last_version ? to : s->last_version;
    if (from <= to)
        s->count -= to + 1 - from;
}

static int count_event(void *count, const struct esdb_event *e) {
    (void)e;
    ++*(uint64_t *)count;
    return 0;
}

/* Corrects the count of a link's stream. Its copies vanish with their sources, of which its own "$meta:" stream knows
 * nothing, so in a store with erasures they have to be read. */
static int count_copies(esdb *db, const struct es_tombstones *tombstones, struct esdb_stream_info *s,
                        struct esdb_error *err) {
    if (!fmt_is_link_stream(s->stream_id) || !es_tombstones_have_erasures(tombstones))
        return 0;
    struct esdb_query q = es_stream_query(&s->stream_id, ESDB_WITH_SYSTEM);
    q.to_version = s->last_version;
    s->count = 0;
    return es_each_event(db, &q, count_event, &s->count, err);
}

static int describe_link(const struct whereabouts *w, struct esdb_stream_info *s, struct esdb_error *err) {
    struct es_tombstones *tombstones;
    int rc = es_tombstones_open_unexpired(w->db, w->visible.end_position, &tombstones, err);
    if (rc < 0)
        return rc;
    rc = count_copies(w->db, tombstones, s, err);
    es_tombstones_close(tombstones);
    return rc;
}

/* Describes a stream, considering deletions and truncations. */
static int describe(struct whereabouts *w, struct esdb_stream_info *out, struct esdb_error *err) {
    struct fmt_event e;
    struct es_stream_tombstones tombstones;
    int rc = find_version(w, UINT64_MAX, &e, &out->last_position, err);
    if (rc < 0)
        return rc;
    out->last_version = e.version;
    out->last_epoch_us = e.epoch_us;
    rc = first_of_all(w, &e, &out->first_position, err);
    if (rc == 0)
        rc = es_tombstones_of(w->db, w->stream, w->visible.end_position, &tombstones, err);
    if (rc < 0)
        return rc;
    if (!es_tombstones_exists(&tombstones, (int64_t)out->last_version)) {
        w->why = tombstones.closed ? ": it was permanently deleted" : ": it was deleted";
        return ESDB_ENOTFOUND;
    }
    out->first_version = e.version > tombstones.first_version ? e.version : tombstones.first_version;
    out->count = out->last_version + 1 - out->first_version;
    bool is_empty = out->count == 0;
    for (uint64_t from, to; tombstones.erased.len > 0 && fmt_tombstone_next_erased(&tombstones.erased, &from, &to);)
        leave_out(out, from, to);
    if (is_empty)
        out->first_position = out->last_position;
    else if (out->first_version > e.version)
        rc = find_version(w, out->first_version, &e, &out->first_position, err);
    out->first_epoch_us = !is_empty ? e.epoch_us : out->last_epoch_us;
    return rc;
}

int esdb_stream_info(esdb *db, struct esdb_text stream_id, struct esdb_stream_info *out, struct esdb_error *err) {
    struct whereabouts w = {.db = db, .stream = stream_id};
    struct esdb_stream_info info = {.stream_id = stream_id};
    int rc = es_begin_read(db, stream_id, err);
    if (rc < 0)
        return rc;
    es_release_replaced(db);
    rc = find_places(&w, UINT64_MAX, err);
    if (rc == 0) {
        rc = describe(&w, &info, err);
        int whole = rc == 0 || rc == ESDB_ENOTFOUND ? is_whole(&w, err) : 0;
        rc = whole < 0 ? whole : rc;
    }
    if (rc == 0 && fmt_is_link_stream(stream_id))
        rc = describe_link(&w, &info, err);
    free(w.place);
    if (rc == ESDB_ENOTFOUND)
        return es_fail(err, rc, "%.*s: no such stream%s", (int)stream_id.len, stream_id.at, w.why ? w.why : "");
    if (rc == 0)
        *out = info;
    return rc;
}

int es_stream_version_before(esdb *db, struct esdb_text stream_id, uint64_t end_position, int64_t *version,
                             struct esdb_error *err) {
    struct whereabouts w = {.db = db, .stream = stream_id};
    struct fmt_event e;
    int rc = find_places(&w, end_position, err);
    if (rc == 0)
        rc = find_before(&w, end_position, &e, err);
    if (rc == 0)
        *version = (int64_t)e.version;
    else if (rc == ESDB_ENOTFOUND && (rc = is_whole(&w, err)) == 0)
        *version = -1;
    free(w.place);
    return rc;
}

/* The directory does not know the active segment. Leaves that place out if the stream has no event there. */
static int complete_places(struct whereabouts *w, struct esdb_error *err) {
    struct es_view v;
    struct es_view_stream s;
    struct fmt_event first;
    uint64_t position;
    int rc = open_place(w, w->count - 1, &v, &s, err);
    if (rc == 0)
        rc = nth_event(&v, &s, 0, &first, &position, err);
    if (rc == 0)
        w->place[w->count - 1].first_version = first.version;
    if (rc == ESDB_ENOTFOUND)
        w->count--;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

int es_stream_after_gap(esdb *db, struct esdb_text stream_id, uint64_t *version, struct esdb_error *err) {
    struct whereabouts w = {.db = db, .stream = stream_id};
    uint64_t after_gap = 0;
    int rc = find_places(&w, UINT64_MAX, err);
    if (rc == 0 && w.count > 1)
        rc = complete_places(&w, err);
    for (size_t i = 1; rc == 0 && i < w.count; i++)
        if (w.place[i].first_version > w.place[i - 1].first_version + w.place[i - 1].count)
            after_gap = w.place[i].first_version;
    if (rc == 0 && after_gap > 0)
        rc = is_whole(&w, err);
    if (rc == 0)
        *version = after_gap;
    free(w.place);
    return rc;
}

int es_stream_after_segment(esdb *db, struct esdb_text stream_id, uint64_t version, uint64_t *out,
                            struct esdb_error *err) {
    struct whereabouts w = {.db = db, .stream = stream_id};
    const int rc = find_places(&w, UINT64_MAX, err);
    if (rc < 0)
        return rc;
    *out = UINT64_MAX;
    for (const struct es_place *p = w.place; p < w.place + w.count; p++)
        if (p->first_version <= version && version - p->first_version < p->count)
            *out = p->first_version + p->count;
    free(w.place);
    return 0;
}

int es_stream_trace(esdb *db, struct esdb_text stream_id, uint64_t version, struct es_event_trace *out,
                    struct esdb_error *err) {
    struct whereabouts w = {.db = db, .stream = stream_id};
    struct fmt_event e = {0};
    int rc = find_places(&w, UINT64_MAX, err);
    if (rc == 0)
        rc = find_version(&w, version, &e, &out->position, err);
    free(w.place);
    out->epoch_us = e.epoch_us;
    out->checksum = e.flags & FMT_EVENT_ERASED ? 0 : e.checksum;
    return rc == 0 && e.version != version ? ESDB_ENOTFOUND : rc;
}

int esdb_stream_version_at(esdb *db, struct esdb_text stream_id, uint64_t end_position, int64_t *version,
                           struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int64_t last;
    es_release_replaced(db);
    int rc = es_stream_version_before(db, stream_id, end_position, &last, err);
    if (rc == 0)
        rc = es_tombstones_of(db, stream_id, end_position, &tombstones, err);
    if (rc < 0)
        return rc;
    /* What was hidden then had been there, also when nothing is left of it. */
    for (uint64_t from, to; tombstones.erased.len > 0 && fmt_tombstone_next_erased(&tombstones.erased, &from, &to);)
        if (last < (int64_t)to)
            last = (int64_t)to;
    if (!tombstones.closed && last + 1 < (int64_t)tombstones.first_version)
        last = (int64_t)tombstones.first_version - 1;
    *version = es_tombstones_exists(&tombstones, last) ? last : -1;
    return 0;
}

/* ---- all streams ---- */

struct esdb_stream_list {
    esdb *db;
    struct es_stream_filter filter;
    bool with_system;
    struct es_active_stream *fresh; /* sorted by name; owned */
    char *fresh_names;              /* owned */
    size_t fresh_count, next_fresh;
    struct es_directory *directory; /* owned, since the store's own directory may be replaced while the list is read */
    struct es_directory_walk *walk;
    struct es_directory_stream old; /* the current stream of the walk */
    bool has_old;
    struct es_horizon visible;
    struct es_tombstones *tombstones; /* owned */
    struct esdb_error damage;         /* the first damaged event */
    bool told;                        /* whether the indexes are complete */
    char name[FMT_STREAM_NAME_MAX];   /* of the last stream returned */
};

static int next_old(struct esdb_stream_list *l, struct esdb_error *err) {
    int rc = es_directory_walk_next(l->walk, &l->old, err);
    l->has_old = rc == 0;
    return rc == ESDB_END ? 0 : rc;
}

int esdb_stream_list_open(esdb *db, struct esdb_text pattern, unsigned flags, esdb_stream_list **out,
                          struct esdb_error *err) {
    struct es_horizon vis = {0};
    int rc = es_begin_read(db, pattern, err);
    if (rc < 0)
        return rc;
    struct esdb_stream_list *l = calloc(1, sizeof *l);
    if (!l)
        return es_fail(err, -ENOMEM, "%s", db->path);
    l->db = db;
    es_release_replaced(db);
    db->borrowers++;
    l->with_system = flags & ESDB_WITH_SYSTEM || (!(flags & ESDB_REGEX) && fmt_is_system(pattern));
    struct esdb_query names = {.flags = ESDB_WITH_SYSTEM, .streams = &pattern, .stream_count = pattern.at != NULL};
    names.flags |= pattern.at ? flags & (ESDB_LITERAL | ESDB_REGEX) : ESDB_ALL;
    rc = es_stream_filter_init(&l->filter, &names, err);
    if (rc == 0)
        rc = es_horizon(db, &vis, err);
    l->visible = vis;
    if (rc == 0)
        rc = es_tombstones_open_selected(db, &l->filter, 0, vis.end_position, &l->tombstones, err);
    if (rc == 0)
        rc = es_active_streams(db, &vis, &l->fresh, &l->fresh_count, &l->fresh_names, &l->damage, err);
    if (rc == 0)
        rc = es_directory_active(db, vis.segment, &l->directory, err);
    if (rc == 0)
        rc = es_directory_walk_open(l->directory, (struct esdb_text){0}, &l->walk, err);
    if (rc == 0)
        rc = next_old(l, err);
    if (rc < 0) {
        esdb_stream_list_close(l);
        return rc;
    }
    *out = l;
    return 0;
}

void esdb_stream_list_close(esdb_stream_list *l) {
    if (!l)
        return;
    l->db->borrowers--;
    es_directory_walk_close(l->walk);
    es_directory_close(l->directory);
    es_stream_filter_release(&l->filter);
    es_tombstones_close(l->tombstones);
    free(l->fresh);
    free(l->fresh_names);
    free(l);
}

/* Returns the smaller name of both sources, or both if they are equal. */
static int take(struct esdb_stream_list *l, struct esdb_stream_info *out, char name[FMT_STREAM_NAME_MAX],
                struct esdb_error *err) {
    const struct es_active_stream *f = l->next_fresh < l->fresh_count ? &l->fresh[l->next_fresh] : NULL;
    if (!f && !l->has_old)
        return ESDB_END;
    int order = f ? 1 : -1;
    if (f && l->has_old)
        order = fmt_text_compare(l->old.stream_id, f->name);
    struct esdb_text chosen = order <= 0 ? l->old.stream_id : f->name;
    memcpy(name, chosen.at, chosen.len);
    *out = (struct esdb_stream_info){.stream_id = {name, chosen.len}};
    if (order <= 0) {
        const struct es_place *last = &l->old.places[l->old.place_count - 1];
        out->first_version = l->old.places[0].first_version;
        out->last_version = last->first_version + last->count - 1;
        out->count = l->old.count;
    }
    if (order >= 0) {
        if (order > 0)
            out->first_version = f->first_version;
        out->last_version = f->first_version + f->count - 1;
        out->count += f->count;
        l->next_fresh++;
    }
    return order <= 0 ? next_old(l, err) : 0;
}

/* Applies deletions, truncations and erasures. False: the stream no longer exists. */
static bool is_alive(const struct esdb_stream_list *l, struct esdb_stream_info *s) {
    struct es_stream_tombstones tombstones;
    es_tombstones_find(l->tombstones, s->stream_id, &tombstones);
    if (!es_tombstones_exists(&tombstones, (int64_t)s->last_version))
        return false;
    if (tombstones.first_version > s->first_version) {
        s->first_version = tombstones.first_version;
        s->count = s->last_version + 1 - s->first_version;
    }
    size_t count;
    const struct es_version_range *erased = es_tombstones_ranges(l->tombstones, s->stream_id, &count);
    for (size_t i = 0; i < count; i++)
        leave_out(s, erased[i].from, erased[i].to);
    return true;
}

int esdb_stream_list_next(esdb_stream_list *l, struct esdb_stream_info *out, struct esdb_error *err) {
    for (;;) {
        int rc = take(l, out, l->name, err);
        if (rc == ESDB_END && !l->told) {
            l->told = true;
            const struct esdb_error *damage = l->damage.code ? &l->damage : &l->tombstones->damage;
            int whole = damage->code == ESDB_ECORRUPT
                            ? es_fail_at(err, ESDB_ECORRUPT, damage->file, damage->offset, "%s", damage->text)
                            : es_index_is_whole(l->db, err);
            if (whole == 0)
                whole = es_horizon_is_whole(l->db, &l->visible, err);
            rc = whole < 0 ? whole : rc;
        }
        if (rc != 0)
            return rc;
        bool system = fmt_is_system(out->stream_id);
        if ((!system || l->with_system) && es_stream_filter_wants(&l->filter, out->stream_id) && is_alive(l, out))
            return count_copies(l->db, l->tombstones, out, err);
    }
}

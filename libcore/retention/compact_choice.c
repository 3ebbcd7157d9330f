#include "libcore/retention/compact_choice.h"

#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/stream/closed_notes.h"

#define ROLL_SIZE_MIN (64u << 10) /* close the active segment for truncated events only from this size on, */
#define ROLL_SHARE 4u             /* and only if at least 1/ROLL_SHARE of its events can go */
#define SEEK_SHARE 32u            /* looking a stream up costs about as much as passing so many expired ones */

/* Sets *out if the stream has no later event. */
static int is_newest(struct es_compaction *c, struct esdb_text stream, uint64_t version, bool *out,
                     struct esdb_error *err) {
    uint64_t last = 0;
    int rc = es_stream_version(&c->active, stream, &last, NULL, err);
    *out = rc == ESDB_ENOTFOUND || last <= version;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

/* Sets *out if newer events of the same system stream make this one obsolete. */
static int is_superseded(struct es_compaction *c, struct esdb_text stream, uint64_t version, bool *out,
                         struct esdb_error *err) {
    uint64_t before = 0;
    int rc = es_superseded_before(&c->superseded, c->db, stream, c->visible.end_position, &before, err);
    *out = version < before || version < es_replaced_before(&c->replaced, stream);
    return rc;
}

/* Decides on an event of a system stream that is not truncated. */
static int system_fate(struct es_compaction *c, const struct fmt_event *e) {
    bool is_obsolete, is_stale;
    int rc = is_superseded(c, e->stream_id, e->version, &is_obsolete, &c->problem);
    if (rc < 0)
        return rc;
    if (is_obsolete || es_superseded_empties(&c->superseded, e)) {
        es_superseded_warn_of_loss(&c->superseded, e);
        return is_obsolete ? ES_REMOVE : ES_BLANK;
    }
    if (es_replaced_next_emptied(&c->replaced, e->stream_id, e->version) == e->version)
        return ES_BLANK;
    if (c->superseded.empties_last && e->version == c->superseded.before)
        return ES_BLANK;
    if (es_deleted_kinds_include(&c->deleted_kinds, e))
        return ES_BLANK;
    rc = es_copy_is_stale(&c->copies, e, &is_stale, &c->problem);
    if (rc < 0)
        return rc;
    return is_stale ? ES_BLANK : ES_KEEP;
}

/* The tombstones of a closed stream go only once the hash of its name is recorded. */
static bool goes_with_closed(const struct es_compaction *c, struct esdb_text name) {
    bool with_meta = c->forgets && fmt_is_meta(name) &&
                     es_tombstones_is_forgotten(c->tombstones, fmt_name_after(name, FMT_META_PREFIX));
    return es_is_about_closed(c->tombstones, with_meta, name);
}

int es_closed_stream_fate(struct es_compaction *c, struct esdb_text stream, uint64_t version, struct esdb_error *err) {
    bool is_late = false;
    if (!es_tombstones_is_forgotten(c->tombstones, stream))
        return ES_REMOVE;
    const int rc = es_late_streams_include(&c->late, c->db, stream, version, &is_late, err);
    if (rc < 0)
        return rc;
    return is_late ? ES_KEEP : ES_REMOVE;
}

/* Without the tombstone that closed the stream, only its name shows which saved states hold its events (query/forgotten_streams.h).
 * So its newest event stays, emptied, until the final pass. */
static int closed_fate(struct es_compaction *c, const struct fmt_event *e) {
    uint64_t closed_at;
    bool newest = false;
    int rc = es_closed_stream_fate(c, e->stream_id, e->version, &c->problem);
    if (rc != ES_REMOVE || c->forgets || !es_tombstones_is_forgotten(c->tombstones, e->stream_id))
        return rc;
    rc = is_newest(c, e->stream_id, e->version, &newest, &c->problem);
    if (rc == 0 && newest)
        rc = es_closed_position(c->db, e->stream_id, &closed_at, &c->problem);
    if (rc != ESDB_END)
        return rc < 0 ? rc : ES_REMOVE;
    c->has_kept_names = true;
    return ES_BLANK;
}

/* Removes only what cannot become visible again: a deleted stream can be undeleted. */
int es_compaction_fate(struct es_compaction *c, const struct fmt_event *e) {
    struct es_stream_tombstones tombstones;
    bool newest = false;
    es_tombstones_find(c->tombstones, e->stream_id, &tombstones);
    if (tombstones.closed)
        return closed_fate(c, e);
    if (goes_with_closed(c, e->stream_id))
        return ES_REMOVE;
    if (fmt_is_system(e->stream_id) && e->version >= tombstones.truncated_before)
        return system_fate(c, e);
    if (e->version >= tombstones.truncated_before)
        return es_tombstones_erased(c->tombstones, e->stream_id, e->version) ? ES_BLANK : ES_KEEP;
    if (e->version + 1 < tombstones.truncated_before)
        return ES_REMOVE;
    int rc = is_newest(c, e->stream_id, e->version, &newest, &c->problem);
    if (rc < 0)
        return rc;
    return newest ? ES_BLANK : ES_REMOVE; /* the next version follows from it */
}

/* Reads event `nth` of a stream in a sealed segment. ESDB_END: the index or the event is damaged, which rewriting
 * reports. */
static int read_nth(struct es_compaction *c, struct es_view *v, const struct es_stream_slot *s, uint32_t nth,
                    struct fmt_event *out, struct esdb_error *err) {
    struct es_event_place place;
    if (es_index_posting(&v->seg->index.table, s->first_posting + nth, &place) != 0)
        return ESDB_END;
    int rc = es_view_read_at(v, place, &c->window, out, err);
    return rc == ESDB_ECORRUPT ? ESDB_END : rc;
}

static int is_blank(struct es_compaction *c, struct es_view *v, const struct es_stream_slot *s, uint64_t version,
                    bool *out, struct esdb_error *err) {
    struct fmt_event e;
    int rc = read_nth(c, v, s, (uint32_t)(version - s->first_version), &e, err);
    *out = rc == 0 && e.flags & FMT_EVENT_ERASED;
    return rc == ESDB_END ? 0 : rc;
}

/* Sets *out if the segment contains erased events that were not removed yet. */
static int erased_change(struct es_compaction *c, struct es_view *v, struct esdb_text name,
                         const struct es_stream_slot *s, bool *out, struct esdb_error *err) {
    size_t count;
    const struct es_version_range *r = es_tombstones_ranges(c->tombstones, name, &count);
    int rc = 0;
    for (size_t i = 0; rc == 0 && !*out && i < count; i++) {
        uint64_t from = r[i].from > s->first_version ? r[i].from : s->first_version;
        for (; rc == 0 && !*out && from <= r[i].to && from - s->first_version < s->count; from++) {
            bool blank;
            rc = is_blank(c, v, s, from, &blank, err);
            *out = !blank;
        }
    }
    return rc;
}

/* Sets *out if the segment contains copies of erased events, or snapshots of a deleted kind. */
static int copies_change(struct es_compaction *c, struct es_view *v, struct esdb_text name,
                         const struct es_stream_slot *s, bool *out, struct esdb_error *err) {
    int rc = 0;
    if ((c->tombstones->count == 0 && c->deleted_kinds.deletions.len == 0) || !es_copies_are_in(name))
        return 0;
    for (uint32_t nth = 0; rc == 0 && !*out && nth < s->count; nth++) {
        struct fmt_event e;
        rc = read_nth(c, v, s, nth, &e, err);
        *out = rc == 0 && es_deleted_kinds_include(&c->deleted_kinds, &e);
        if (rc == 0 && !*out)
            rc = es_copy_is_stale(&c->copies, &e, out, err);
    }
    return rc == ESDB_END || rc == ESDB_ECORRUPT ? 0 : rc;
}

/* Sets *out if the segment contains snapshots that are still to be emptied. */
static int snapshots_change(struct es_compaction *c, struct es_view *v, const struct es_stream_slot *s, bool *out,
                            struct esdb_error *err) {
    const uint64_t end = MIN(s->first_version + s->count, c->superseded.emptied_before);
    int rc = 0;
    for (uint64_t version = s->first_version; rc == 0 && !*out && version < end; version++) {
        struct fmt_event e;
        rc = read_nth(c, v, s, (uint32_t)(version - s->first_version), &e, err);
        *out = rc == 0 && es_superseded_empties(&c->superseded, &e);
    }
    return rc == ESDB_END ? 0 : rc;
}

/* Sets *out if the segment contains obsolete events of a system stream. */
static int superseded_change(struct es_compaction *c, struct es_view *v, struct esdb_text name,
                             const struct es_stream_slot *s, bool *out, struct esdb_error *err) {
    bool blank = true;
    if (!fmt_is_system(name))
        return 0;
    int rc = is_superseded(c, name, s->first_version, out, err);
    if (rc == 0 && !*out)
        rc = snapshots_change(c, v, s, out, err);
    if (rc < 0 || *out)
        return rc;
    const uint64_t replaced = es_replaced_next_emptied(&c->replaced, name, s->first_version);
    if (replaced - s->first_version < s->count)
        rc = is_blank(c, v, s, replaced, &blank, err);
    else if (c->superseded.empties_last && s->first_version == c->superseded.before)
        rc = is_blank(c, v, s, s->first_version, &blank, err);
    *out = !blank;
    return rc;
}

/* Sets *out if compaction would change a segment's events of one stream. */
static int stream_changes(struct es_compaction *c, struct es_view *v, struct esdb_text name,
                          const struct es_stream_slot *s, bool *out, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    bool newest = true, blank;
    es_tombstones_find(c->tombstones, name, &tombstones);
    if (tombstones.closed) {
        const int fate = es_closed_stream_fate(c, name, s->first_version, err);
        *out = fate == ES_REMOVE;
        return fate < 0 ? fate : 0;
    }
    *out = goes_with_closed(c, name);
    int rc = *out ? 0 : superseded_change(c, v, name, s, out, err);
    if (rc == 0 && !*out)
        rc = copies_change(c, v, name, s, out, err);
    if (rc < 0 || *out)
        return rc;
    if (s->first_version >= tombstones.truncated_before)
        return erased_change(c, v, name, s, out, err);
    *out = s->count > 1;
    if (*out)
        return 0;
    rc = is_blank(c, v, s, s->first_version, &blank, err);
    if (rc == 0 && blank)
        rc = is_newest(c, name, s->first_version, &newest, err);
    *out = !blank || !newest;
    return rc;
}

enum key_range { ONE_KEY, UNTIL_EXPIRED, ALL_KEYS };

/* Does so for the streams of a segment from the name `first` on. */
static int keys_change(struct es_compaction *c, struct es_view *v, struct esdb_text first, enum key_range range,
                       bool *out, struct esdb_error *err) {
    const struct fmt_table *t = &v->seg->index.table;
    struct fmt_table_cursor at;
    int rc = 0, step = fmt_table_seek(&at, t, fmt_table_find(t, FMT_SECTION_STREAMS), first);
    for (; rc == 0 && step == 0 && !*out; step = fmt_table_next(&at)) {
        struct es_stream_slot slot;
        if (range == ONE_KEY && !fmt_text_equal(at.key, first))
            break;
        if (es_stream_slot_decode(at.value, &slot) < 0)
            *out = true;
        else if (!es_has_expired(&c->unexpired, at.key))
            rc = stream_changes(c, v, at.key, &slot, out, err);
        else if (range == UNTIL_EXPIRED)
            break;
    }
    *out |= step < 0; /* damaged index: rewriting reads the segment itself */
    return rc;
}

/* The same for all streams, without passing the expired ones. */
static int unexpired_change(struct es_compaction *c, struct es_view *v, bool *out, struct esdb_error *err) {
    /* The other system streams sort before, among and after the "$meta:" streams of users' streams. */
    char after_meta[] = FMT_META_PREFIX;
    after_meta[FMT_LEN(FMT_META_PREFIX) - 1]++;
    const char *const system_runs[] = {FMT_SYSTEM_PREFIX, FMT_META_PREFIX FMT_SYSTEM_PREFIX, after_meta};
    struct esdb_text name;
    int rc = 0;
    for (size_t i = 0; rc == 0 && !*out && i < sizeof system_runs / sizeof *system_runs; i++)
        rc = keys_change(c, v, fmt_text(system_runs[i]), UNTIL_EXPIRED, out, err);
    for (size_t at = 0; rc == 0 && !*out && es_unexpired_next(&c->unexpired, &at, &name);) {
        char room[FMT_NAME_ROOM];
        const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, name);
        rc = keys_change(c, v, name, ONE_KEY, out, err);
        if (rc == 0 && meta.at)
            rc = keys_change(c, v, meta, ONE_KEY, out, err);
    }
    return rc;
}

int es_compaction_changes(struct es_compaction *c, uint64_t name, bool *out, struct esdb_error *err) {
    struct es_view v;
    int rc = es_view_open(c->db, name, UINT64_MAX, &v, err);
    *out = false;
    if (rc < 0)
        return rc;
    const struct fmt_table *t = &v.seg->index.table;
    const struct fmt_section *s = fmt_table_find(t, FMT_SECTION_STREAMS);
    if (!s || fmt_table_hold(t) != 0) {
        *out = true;
        return 0;
    }
    if (c->unexpired.is_known && c->unexpired.by_name.count < s->entry_count / SEEK_SHARE)
        return unexpired_change(c, &v, out, err);
    return keys_change(c, &v, (struct esdb_text){"", 0}, ALL_KEYS, out, err);
}

/* Checks one stream in the active segment: sets *must if an event was erased, adds the truncated ones to *hidden. */
static int active_stream(struct es_compaction *c, struct esdb_text name, uint64_t truncated_before, bool *must,
                         uint64_t *hidden, struct esdb_error *err) {
    uint64_t first;
    size_t ranges;
    int rc = es_view_count_before(&c->active, name, truncated_before, hidden, &first, err);
    const struct es_version_range *r = es_tombstones_ranges(c->tombstones, name, &ranges);
    for (size_t k = 0; first != UINT64_MAX && k < ranges; k++)
        *must |= r[k].to >= first; /* the segment has all events of the stream from `first` on */
    return rc;
}

/* Sets *must if the active segment contains copies of erased events. */
static int active_copies(struct es_compaction *c, bool *must, struct esdb_error *err) {
    struct es_buffer names = {0};
    int rc = c->tombstones->count > 0 ? es_view_names(&c->active, FMT_TEXT(FMT_SYSTEM_PREFIX), &names, err) : 0;
    for (size_t at = 0; rc == 0 && !*must && at < names.len; at += 1u + names.at[at]) {
        struct esdb_text name = {(const char *)names.at + at + 1, names.at[at]};
        struct es_view_stream s = {0};
        if (es_copies_are_in(name))
            rc = es_view_stream(&c->active, name, &s, err);
        for (uint64_t nth = 0; rc == 0 && !*must && nth < s.count; nth++) {
            struct fmt_event e;
            uint32_t ordinal;
            rc = es_view_ordinal(&c->active, &s, nth, &ordinal, err);
            if (rc == 0)
                rc = es_view_event(&c->active, ordinal, &e, err);
            if (rc == 0)
                rc = es_copy_is_stale(&c->copies, &e, must, err);
        }
        rc = rc == ESDB_ENOTFOUND ? 0 : rc;
    }
    es_buffer_release(&names);
    return rc;
}

/* Has the late events in the active segment named too, and sets *must if it has any that were given up. */
static int active_forgotten(struct es_compaction *c, bool *must, struct esdb_error *err) {
    struct es_buffer names = {0};
    int rc = c->tombstones->any_forgotten ? es_view_names(&c->active, FMT_TEXT(""), &names, err) : 0;
    for (size_t at = 0; rc >= 0 && at < names.len; at += 1u + names.at[at]) {
        const struct esdb_text name = {(const char *)names.at + at + 1, names.at[at]};
        uint64_t last;
        if (!es_tombstones_is_forgotten(c->tombstones, name))
            continue;
        rc = es_stream_version(&c->active, name, &last, NULL, err);
        if (rc == 0)
            rc = es_closed_stream_fate(c, name, last, err);
        *must |= rc == ES_REMOVE;
    }
    es_buffer_release(&names);
    return rc < 0 ? rc : 0;
}

int es_compaction_must_roll(struct es_compaction *c, bool *out, struct esdb_error *err) {
    uint64_t hidden = 0;
    int rc = 0;
    *out = false;
    for (size_t i = 0; rc == 0 && !*out && i < c->tombstones->slots; i++) {
        const struct es_tombstones_entry *e = &c->tombstones->slot[i];
        const struct esdb_text name = es_tombstones_name(c->tombstones, e);
        if (e->name_len && e->first_version == UINT64_MAX && !fmt_is_system(name))
            *out = true; /* at least its $meta: stream exists, which contains its name */
        else if (e->name_len && (e->truncated_before > 0 || e->erased > 0) && !es_has_expired(&c->unexpired, name))
            rc = active_stream(c, name, e->truncated_before, out, &hidden, err);
    }
    if (rc == 0 && !*out)
        rc = active_copies(c, out, err);
    if (rc == 0 && !*out)
        rc = active_forgotten(c, out, err);
    if (rc == 0 && !*out && c->visible.end_offset >= ROLL_SIZE_MIN)
        rc = es_superseded_count(&c->superseded, &c->active, c->visible.end_position, &hidden, err);
    *out |= c->visible.end_offset >= ROLL_SIZE_MIN && hidden > 0 && hidden >= c->active.events / ROLL_SHARE;
    return rc;
}

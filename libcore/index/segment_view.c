#include "libcore/index/segment_view.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/checksum.h"
#include "libcore/index/directory.h"
#include "libcore/index/live.h"
#include "libcore/index/point_read.h"
#include "libcore/index/sealed_index.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/calls.h"
#include "libcore/os/memory_budget.h"

#define MANY_LOOK_UPS 128u
#define ENTRIES_AT_ONCE 64u

int es_view_open(esdb *db, uint64_t segment, uint64_t end_position, struct es_view *out, struct esdb_error *err) {
    struct es_view v = {.db = db, .end_position = end_position, .events = UINT64_MAX};
    int rc = es_segment_open(db, segment, &v.seg, err);
    if (rc == 0 && end_position != UINT64_MAX && end_position > v.seg->covered_position)
        rc = es_segment_grow(db, v.seg, err);
    if (rc < 0)
        return rc;
    if (end_position != UINT64_MAX) {
        uint64_t first = v.seg->header.first_position;
        v.events = end_position > first ? end_position - first : 0;
        v.live = v.seg->header.rewritten_us == 0 && es_live_open(db, segment, v.events); /* else closed meanwhile */
    }
    if (!v.live) {
        rc = es_segment_index(db, v.seg, end_position, err);
        if (rc < 0)
            return rc;
        const struct fmt_table_header *h = &v.seg->index.table.header;
        if (v.events > h->end_position - h->first_position)
            v.events = h->end_position - h->first_position;
    }
    *out = v;
    return 0;
}

int es_view_listed(esdb *db, const struct es_horizon *visible, const uint64_t *name, struct es_view *out,
                   struct esdb_error *err) {
    int rc = es_view_visible(db, visible, name[0], out, err);
    if (rc == 0 && name[0] != visible->segment)
        es_segment_check_listed(db, out->seg, name[1]);
    return rc;
}

/* Continues with a table, because the live index cannot be used any more: it was removed with its segment, or is
 * damaged. */
static int leave_live(struct es_view *v, struct esdb_error *err) {
    v->live = false;
    return es_segment_index(v->db, v->seg, v->end_position, err);
}

/* Continues with an index built from the log, because the current one is damaged. */
static int fall_back(struct es_view *v, struct esdb_error *err) {
    if (v->live) {
        es_live_close(v->db);
        return leave_live(v, err);
    }
    int rc = es_segment_reindex(v->db, v->seg, v->end_position, err);
    if (rc == 0) {
        v->seg->partial = v->end_position != UINT64_MAX;
        v->seg->index_end = v->end_position;
    }
    return rc;
}

/* Returns the result of an index that was just built from the log. Damage in it would be a bug in esdb, but gets an
 * error text. */
static int final(const struct es_view *v, int rc, struct esdb_error *err) {
    return rc == ESDB_ECORRUPT ? es_fail(err, rc, "%s: the index of a segment cannot be used", v->db->path) : rc;
}

/* Called at the beginning of every look-up: the live index that the view was opened with may no longer be the open one. */
static int settle(struct es_view *v, struct esdb_error *err) {
    return v->live && !es_live_serves(v->db, v->seg->name) ? leave_live(v, err) : 0;
}

static const struct fmt_table *table(const struct es_view *v) {
    return &v->seg->index.table;
}

static int find_live(struct es_view *v, struct esdb_text stream, struct es_view_stream *out) {
    struct fmt_live_entry e;
    int rc = es_live_last(v->db, v->seg, stream, v->events, &out->newest.ordinal, &e);
    if (rc < 0)
        return rc;
    out->newest.offset8 = e.offset8;
    out->count = (uint64_t)e.nth + 1;
    return 0;
}

static int find_in_table(struct es_view *v, struct esdb_text stream, struct es_view_stream *out) {
    struct es_segment *s = v->seg;
    struct es_stream_slot slot;
    if (s->last_found_generation != s->index_generation)
        s->last_found = (struct fmt_table_cursor){0};
    s->last_found_generation = s->index_generation;
    int rc = es_index_stream(table(v), stream, &s->last_found, &slot);
    if (rc < 0)
        return rc;
    out->first_posting = slot.first_posting;
    out->first_version = slot.first_version;
    for (out->count = slot.count; out->count > 0; out->count--) { /* skip postings beyond what is visible */
        if (es_index_posting(table(v), slot.first_posting + (uint32_t)out->count - 1, &out->newest) < 0)
            return ESDB_ECORRUPT;
        if (out->newest.ordinal < v->events)
            return 0;
    }
    return ESDB_ENOTFOUND;
}

static int stream_once(struct es_view *v, struct esdb_text stream, struct es_view_stream *out) {
    out->live = v->live;
    out->index_generation = v->seg->index_generation;
    return v->live ? find_live(v, stream, out) : find_in_table(v, stream, out);
}

/* Many look-ups touch the segment and its index all over. Where memory is short, what a page fault reads ahead only
 * evicts pages that are needed again. This is repeated, because the files may be mapped later. */
static void count_look_up(struct es_view *v) {
    struct es_segment *s = v->seg;
    if (++s->look_ups % MANY_LOOK_UPS != 0 || !es_memory_is_short())
        return;
    if (!s->is_compressed)
        es_map_no_readahead(s->map, s->map_len);
    if (v->live)
        es_map_no_readahead(v->db->live.map, v->db->live.size);
    else
        es_table_no_readahead(&s->index);
}

int es_view_stream(struct es_view *v, struct esdb_text stream, struct es_view_stream *out, struct esdb_error *err) {
    if (stream.len > FMT_STREAM_NAME_MAX)
        return ESDB_ENOTFOUND;
    out->name_len = (uint8_t)stream.len;
    memmove(out->name, stream.at, stream.len);
    count_look_up(v);
    int rc = settle(v, err);
    if (rc == 0)
        rc = stream_once(v, stream, out);
    if (rc != ESDB_ECORRUPT)
        return rc;
    rc = fall_back(v, err);
    return rc < 0 ? rc : final(v, stream_once(v, stream, out), err);
}

static int places_once(struct es_view *v, const struct es_view_stream *s, uint64_t from, uint64_t to,
                       struct es_event_place *out) {
    if (!v->live)
        return es_index_postings(table(v), s->first_posting + (uint32_t)from, to - from, out) == 0 ? 0 : ESDB_ECORRUPT;
    uint32_t at;
    int rc = es_live_back(v->db, s->newest.ordinal, (uint32_t)to - 1, &at);
    for (uint64_t i = to; rc == 0 && i-- > from;) {
        struct fmt_live_entry e;
        if (!es_live_entry(v->db, at, &e) || e.nth != i || e.prev > at)
            return ESDB_ECORRUPT;
        out[i - from] = (struct es_event_place){at, e.offset8};
        at = e.prev - 1;
    }
    return rc;
}

/* Looks up the stream again if the view's index has changed. */
static int renew(struct es_view *v, struct es_view_stream *s, struct esdb_error *err) {
    int rc = settle(v, err);
    if (rc < 0 || (s->live == v->live && s->index_generation == v->seg->index_generation))
        return rc;
    return es_view_stream(v, (struct esdb_text){s->name, s->name_len}, s, err);
}

int es_view_places(struct es_view *v, struct es_view_stream *s, uint64_t from, uint64_t to, struct es_event_place *out,
                   struct esdb_error *err) {
    if (from >= to)
        return 0;
    int rc = renew(v, s, err);
    if (rc == 0)
        rc = places_once(v, s, from, to, out);
    if (rc != ESDB_ECORRUPT)
        return rc;
    rc = fall_back(v, err);
    if (rc == 0)
        rc = renew(v, s, err);
    if (rc == 0)
        rc = places_once(v, s, from, to, out);
    return rc < 0 ? es_fail(err, rc, "%s: the index of a segment is damaged", v->db->path) : 0;
}

int es_view_ordinal(struct es_view *v, struct es_view_stream *s, uint64_t nth, uint32_t *out, struct esdb_error *err) {
    struct es_event_place place = {0};
    int rc = es_view_places(v, s, nth, nth + 1, &place, err);
    if (rc == 0)
        *out = place.ordinal;
    return rc;
}

int es_view_search(struct es_view *v, struct es_view_stream *s, uint64_t from, uint64_t to, uint64_t position,
                   uint64_t *out, struct esdb_error *err) {
    /* The last event is tried first, because most callers ask for a position after it. */
    for (uint64_t middle = to - 1; from < to; middle = from + (to - from) / 2) {
        uint32_t ordinal;
        int rc = es_view_ordinal(v, s, middle, &ordinal, err);
        if (rc != 0)
            return rc;
        if (v->seg->header.first_position + ordinal < position)
            from = middle + 1;
        else
            to = middle;
    }
    *out = from;
    return 0;
}

static int offset_once(struct es_view *v, uint32_t ordinal, uint64_t *offset) {
    if (!v->live)
        return es_index_offset(table(v), ordinal, offset);
    struct fmt_live_entry e;
    if (!es_live_entry(v->db, ordinal, &e))
        return ESDB_ECORRUPT;
    *offset = (uint64_t)e.offset8 * 8;
    return 0;
}

static int frame_once(struct es_view *v, uint32_t ordinal, uint64_t *offset) {
    if (!v->live) {
        struct es_frame_place place;
        int rc = es_index_frame_of(table(v), ordinal, &place);
        *offset = rc == 0 ? place.offset : 0;
        return rc;
    }
    struct fmt_live_entry e, first;
    if (!es_live_entry(v->db, ordinal, &e) || !es_live_entry(v->db, e.frame_event, &first))
        return ESDB_ECORRUPT;
    *offset = (uint64_t)first.offset8 * 8 - FMT_FRAME_HEADER_SIZE;
    return 0;
}

static inline int find_offset(struct es_view *v, int (*once)(struct es_view *, uint32_t, uint64_t *), uint32_t ordinal,
                              uint64_t *offset, struct esdb_error *err) {
    int rc = settle(v, err);
    if (rc == 0)
        rc = once(v, ordinal, offset);
    if (rc != ESDB_ECORRUPT)
        return rc;
    rc = fall_back(v, err);
    return rc < 0 ? rc : final(v, once(v, ordinal, offset), err);
}

int es_view_offset(struct es_view *v, uint32_t ordinal, uint64_t *offset, struct esdb_error *err) {
    return find_offset(v, offset_once, ordinal, offset, err);
}

int es_view_frame(struct es_view *v, uint32_t ordinal, uint64_t *offset, struct esdb_error *err) {
    return find_offset(v, frame_once, ordinal, offset, err);
}

const char *es_view_check(const struct es_view *v, const unsigned char *at, uint64_t offset, size_t room,
                          struct fmt_event *out) {
    if (offset == 0)
        return "event is unreadable";
    if (offset >= v->seg->size)
        return "segment ends before the event";
    const char *wrong = fmt_event_decode(at, room, out);
    return (!wrong || wrong == fmt_newer_event) && !fmt_event_intact(at, out) ? "event checksum is wrong" : wrong;
}

int es_view_wrong(const struct es_view *v, uint32_t ordinal, uint64_t offset, const char *wrong,
                  struct esdb_error *err) {
    return es_fail_offset(err, wrong == fmt_newer_event ? ESDB_EUSAGE : ESDB_ECORRUPT, v->db, v->seg->name, offset,
                          "position %llu: %s", (unsigned long long)(v->seg->header.first_position + ordinal), wrong);
}

int es_view_event_at(struct es_view *v, struct es_event_place place, struct fmt_event *out, struct esdb_error *err) {
    uint64_t offset = (uint64_t)place.offset8 * 8;
    int rc = offset == ES_OFFSET_REMOVED ? ESDB_ENOTFOUND : es_segment_map(v->db, v->seg, err);
    if (rc < 0)
        return rc;
    bool inside = offset < v->seg->size;
    if (inside && v->seg->is_compressed) {
        es_segment_need(v->seg, offset, FMT_EVENT_HEADER_SIZE);
        uint32_t len = v->seg->size - offset < FMT_EVENT_HEADER_SIZE ? 0 : fmt_event_len(v->seg->map + offset);
        es_segment_need(v->seg, offset, len <= FMT_EVENT_SIZE_MAX ? len : 0);
    }
    const char *wrong = es_view_check(v, inside ? v->seg->map + offset : NULL, offset,
                                      inside ? (size_t)(v->seg->size - offset) : 0, out);
    return wrong ? es_view_wrong(v, place.ordinal, offset, wrong, err) : 0;
}

int es_view_event(struct es_view *v, uint32_t ordinal, struct fmt_event *out, struct esdb_error *err) {
    uint64_t offset;
    int rc = es_view_offset(v, ordinal, &offset, err);
    return rc < 0 ? rc : es_view_event_at(v, (struct es_event_place){ordinal, (uint32_t)(offset / 8)}, out, err);
}

static int keys_once(struct es_view *v, uint64_t hash, uint64_t most, struct es_buffer *ordinals) {
    ordinals->len = 0;
    return v->live ? es_live_keys(v->db, hash, v->events, most, ordinals)
                   : es_index_keys(table(v), hash, v->events, most, ordinals);
}

int es_view_few_keys(struct es_view *v, uint64_t hash, uint64_t most, struct es_buffer *ordinals,
                     struct esdb_error *err) {
    int rc = settle(v, err);
    if (rc == 0)
        rc = keys_once(v, hash, most, ordinals);
    if (rc == ESDB_ECORRUPT) {
        rc = fall_back(v, err);
        rc = rc < 0 ? rc : final(v, keys_once(v, hash, most, ordinals), err);
    }
    return rc == -ENOMEM ? es_fail(err, rc, "%s", v->db->path) : rc;
}

static int add_name(struct es_buffer *out, struct esdb_text name, struct esdb_text prefix) {
    unsigned char len = (unsigned char)name.len;
    if (prefix.len > 0 &&
        (name.len < prefix.len || name.at[0] != prefix.at[0] || memcmp(name.at, prefix.at, prefix.len) != 0))
        return 0;
    int rc = es_buffer_add(out, &len, 1);
    return rc == 0 ? es_buffer_add(out, name.at, name.len) : rc;
}

/* Reads the stream's name in an event. The hash in the entry verifies it, for less than the event's checksum would cost. */
static bool read_name(const struct es_view *v, const struct fmt_live_entry *entry, struct esdb_text *out) {
    struct fmt_event e;
    if (!es_live_read(v->seg, entry, &e))
        return false;
    *out = e.stream_id;
    return (uint32_t)(fmt_checksum(out->at, out->len) >> 32) == entry->stream_hash;
}

/* ESDB_ECORRUPT: the event is intact, so it is the index that is wrong. */
static int note_unnamed(struct es_view *v, struct es_event_place place, struct es_unnamed *out) {
    struct esdb_error why = {0};
    struct fmt_event e;
    if (es_view_event_at(v, place, &e, &why) != ESDB_ECORRUPT)
        return ESDB_ECORRUPT;
    *out = (struct es_unnamed){why, v->seg->header.first_position + place.ordinal};
    return 0;
}

/* Goes on from an event whose name is damaged. A later event of the same stream may have the name. */
static int names_after_damage(struct es_view *v, uint32_t from, struct esdb_text prefix, struct es_buffer *out,
                              struct es_unnamed *unnamed) {
    bool *lacks_name = es_calloc(v->events, sizeof *lacks_name); /* set for the newest event of each such stream */
    struct fmt_live_entry entry;
    struct esdb_text name;
    int rc = lacks_name ? 0 : -ENOMEM;
    for (uint32_t i = from; rc == 0 && i < v->events; i++) {
        if (!es_live_entry(v->db, i, &entry) || entry.prev > i) {
            rc = ESDB_ECORRUPT;
        } else if (entry.prev == 0 || lacks_name[entry.prev - 1]) {
            if (entry.prev > 0)
                lacks_name[entry.prev - 1] = false;
            lacks_name[i] = !read_name(v, &entry, &name);
            rc = lacks_name[i] ? 0 : add_name(out, name, prefix);
        }
    }
    const bool *last = rc == 0 ? memrchr(lacks_name, true, v->events) : NULL;
    if (last) {
        const uint32_t ordinal = (uint32_t)(last - lacks_name);
        rc = es_live_entry(v->db, ordinal, &entry)
                 ? note_unnamed(v, (struct es_event_place){ordinal, entry.offset8}, unnamed)
                 : ESDB_ECORRUPT;
    }
    free(lacks_name);
    return rc;
}

/* Takes the name of each stream from its first event in the segment. */
static int names_in_live(struct es_view *v, struct esdb_text prefix, struct es_buffer *out,
                         struct es_unnamed *unnamed) {
    struct fmt_live_entry entries[ENTRIES_AT_ONCE];
    int rc = v->events > 0 ? es_segment_map(v->db, v->seg, NULL) : 0; /* a mapping takes at least 64 MiB of addresses */
    es_live_expect(v->db, v->events);
    for (uint32_t i = 0; rc == 0 && i < v->events; i++) {
        const struct fmt_live_entry *entry = &entries[i % ENTRIES_AT_ONCE];
        struct esdb_text name;
        if (entry == entries && !es_live_copy_entries(v->db, i, (uint32_t)MIN(ENTRIES_AT_ONCE, v->events - i), entries))
            return ESDB_ECORRUPT;
        if (entry->check != fmt_live_entry_check(entry, i))
            return ESDB_ECORRUPT;
        if (entry->nth > 0)
            continue;
        if (!read_name(v, entry, &name))
            return names_after_damage(v, i, prefix, out, unnamed);
        rc = add_name(out, name, prefix);
    }
    return rc;
}

static int names_in_table(struct es_view *v, struct esdb_text prefix, struct es_buffer *out) {
    const struct fmt_section *s = fmt_table_find(table(v), FMT_SECTION_STREAMS);
    struct fmt_table_cursor c;
    int rc = s ? fmt_table_seek(&c, table(v), s, prefix) : -1;
    for (; rc == 0; rc = fmt_table_next(&c)) {
        size_t had = out->len;
        if ((rc = add_name(out, c.key, prefix)) < 0)
            return rc;
        if (out->len == had)
            break;
    }
    return rc < 0 ? ESDB_ECORRUPT : 0;
}

int es_view_list_names(struct es_view *v, struct esdb_text prefix, struct es_buffer *out, struct es_unnamed *unnamed,
                       struct esdb_error *err) {
    size_t had = out->len;
    int rc = settle(v, err);
    if (rc == 0)
        rc = v->live ? names_in_live(v, prefix, out, unnamed) : names_in_table(v, prefix, out);
    if (rc == ESDB_ECORRUPT) {
        out->len = had;
        rc = fall_back(v, err);
        rc = rc < 0 ? rc : final(v, names_in_table(v, prefix, out), err);
    }
    return rc == -ENOMEM ? es_fail(err, rc, "%s", v->db->path) : rc;
}

int es_view_names(struct es_view *v, struct esdb_text prefix, struct es_buffer *out, struct esdb_error *err) {
    struct es_unnamed ignored;
    return es_view_list_names(v, prefix, out, &ignored, err);
}

static bool ends_early(const struct es_segment *s) {
    return s->has_index && s->partial && s->index.table.header.end_position < s->index_end;
}

int es_segment_is_whole(const esdb *db, const struct es_segment *s, struct esdb_error *err) {
    struct es_index_damage d;
    bool damaged = s->has_index && es_index_damage(&s->index.table, 0, &d) == 0 &&
                   s->header.first_position + d.first_event < s->index_end;
    if (damaged)
        return es_fail_offset(err, ESDB_ECORRUPT, db, s->name, d.offset, "damaged; events may be missing");
    const char *wrong = ends_early(s) ? "the segment ends too early" : s->next_wrong;
    return wrong ? es_fail_segment(err, ESDB_ECORRUPT, db, s->name, s->size, "%s", wrong) : 0;
}

int es_index_is_whole(const esdb *db, struct esdb_error *err) {
    const struct es_segment *first = NULL;
    if (db->log_begins > 1)
        return es_fail_unconnected(db, db->log_begins, 0, err);
    for (size_t i = 0; db->suspects && i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            if ((!first || s->name < first->name) && es_segment_is_whole(db, s, NULL) < 0)
                first = s;
    return first ? es_segment_is_whole(db, first, err) : 0;
}

static uint64_t last_damage_in(const struct es_segment *s, uint64_t end) {
    const struct fmt_table *t = &s->index.table;
    struct es_index_damage d;
    uint64_t last = 0;
    if (!s->has_index)
        return 0;
    if ((s->next_wrong || ends_early(s)) && t->header.end_position < end)
        return t->header.end_position;
    for (uint32_t i = 0; es_index_damage(t, i, &d) == 0; i++)
        if (s->header.first_position + d.first_event < MIN(end, s->index_end))
            last = MAX(last, s->header.first_position + d.first_event);
    return last;
}

uint64_t es_index_last_damage(const esdb *db, uint64_t end) {
    uint64_t last = 0;
    for (size_t i = 0; db->suspects && i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            last = MAX(last, last_damage_in(s, end));
    return last;
}

uint64_t es_segment_begins_by(const esdb *db, uint64_t name, uint64_t end) {
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            if (s->name > name)
                end = MIN(end, s->header.first_position);
    return end;
}

int es_stream_version(struct es_view *active, struct esdb_text stream, uint64_t *version, uint32_t *last,
                      struct esdb_error *err) {
    struct es_view_stream s;
    struct es_window w = {.lone = true};
    struct fmt_event e;
    int rc = es_view_stream(active, stream, &s, err);
    uint32_t place_in_live = rc == 0 ? s.newest.ordinal + 1 : 0;
    if (last)
        *last = active->live ? place_in_live : ES_LAST_UNKNOWN;
    if (rc == 0)
        rc = es_view_read_at(active, s.newest, &w, &e, err);
    if (rc == 0)
        *version = e.version;
    es_window_release(&w);
    if (rc == 0 && active->live)
        return 0;
    if (rc == 0)
        return es_index_is_whole(active->db, err);
    if (rc != ESDB_ENOTFOUND)
        return rc;
    struct es_directory *d;
    struct es_place place;
    rc = es_directory_get(active->db, active->seg->name, &d, err);
    if (rc == 0)
        rc = es_directory_last(d, stream, &place, err);
    if (rc == 0)
        *version = place.first_version + place.count - 1;
    int whole = es_index_is_whole(active->db, err);
    return whole < 0 ? whole : rc;
}

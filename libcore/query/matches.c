#include "libcore/query/matches.h"

#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "libcore/index/live.h"
#include "libcore/index/sealed_index.h"
#include "libcore/os/calls.h"
#include "libcore/os/tiny_sizes.h"

/* A walk has threads, and reads large pieces. It wins against more than these shares of what it would read. */
#define EVENT_SHARE ES_SIZE(16, ES_TINY_PATTERN_COSTS, 1)
#define PAGE_SHARE ES_SIZE(4, ES_TINY_PATTERN_COSTS, 1)
#define BLOCK_SHARE ES_SIZE(2, ES_TINY_PATTERN_COSTS, 1)
#define SAMPLE_SHARE 8 /* less than this share of a range says too little about the sizes of its events */

#define PAGE 4096u
#define ANNOUNCED_MAX 16u /* events that the kernel is asked to read ahead */
#define PLACES_MAX (256u << 10)

/* Fewer events are walked before an index is open. */
#define RANGE_MIN ES_SIZE(64u, ES_TINY_PATTERN_COSTS, 1u)
/* So many names and postings may be looked at before the scan has passed any event. */
#define FIRST_EFFORT ES_SIZE(1024, ES_TINY_PATTERN_STEPS, 8)

static bool wants(const struct es_matches *m, struct esdb_text stream) {
    return es_stream_filter_wants(m->streams, stream) ||
           (fmt_is_meta(stream) && es_stream_filter_wants(m->streams, fmt_name_after(stream, FMT_META_PREFIX)));
}

/* ---- costs ---- */

static uint64_t unit_size(const struct es_segment *seg) {
    return seg->is_compressed ? seg->compressed.header.block_size : PAGE;
}

static bool set_limits(struct es_matches *m, uint64_t bytes) {
    const struct es_segment *seg = m->view.seg;
    const uint64_t range = m->to - m->from, units = bytes / unit_size(seg) + 1;
    m->events_left = (int64_t)MIN(range / EVENT_SHARE, PLACES_MAX);
    m->units_left = (int64_t)(units * range / m->view.events / (seg->is_compressed ? BLOCK_SHARE : PAGE_SHARE));
    m->range = range;
    m->unit_share = (uint64_t)m->units_left;
    m->long_units = 0;
    m->unit_count = units;
    m->units = calloc(units, 1);
    return m->units != NULL;
}

/* Counts the page or block in which an event begins. False: the walk wins. */
static bool count_unit(struct es_matches *m, struct es_event_place place) {
    const uint64_t unit = (uint64_t)place.offset8 * 8 / unit_size(m->view.seg);
    if (unit >= m->unit_count)
        return false;
    m->units_left -= !m->units[unit];
    m->units[unit] = true;
    return m->units_left >= 0;
}

/* No index says how long an event is, so its other pages or blocks are counted once it was read. False: at this rate, the walk wins. */
static bool count_length(struct es_matches *m, const struct fmt_event *e) {
    const uint64_t passed = MAX(m->range - (m->to - m->from), m->range / SAMPLE_SHARE);
    m->long_units += e->event_len / unit_size(m->view.seg);
    return m->long_units * m->range <= m->unit_share * passed;
}

/* ---- a sealed index: the names are sorted, so a pattern's literal beginning selects a range of them ---- */

static struct es_event_place *places_of(const struct es_matches *m) {
    return (struct es_event_place *)(void *)m->places.at;
}

static size_t place_count(const struct es_matches *m) {
    return m->places.len / sizeof(struct es_event_place);
}

static bool add_stream(struct es_matches *m, struct esdb_text value) {
    struct es_stream_slot slot;
    if (es_stream_slot_decode(value, &slot) != 0)
        return false;
    m->events_left -= slot.count;
    if (m->events_left < 0 || es_buffer_reserve(&m->places, (slot.count + 1) * sizeof *places_of(m)) < 0)
        return false;
    struct es_event_place *added = places_of(m) + place_count(m);
    size_t kept = 0;
    if (es_index_postings(&m->view.seg->index.table, slot.first_posting, slot.count, added) != 0)
        return false;
    for (size_t i = 0; i < slot.count; i++) {
        if (added[i].ordinal < m->from || added[i].ordinal >= m->to)
            continue;
        if (!count_unit(m, added[i]))
            return false;
        added[kept++] = added[i];
    }
    m->places.len += kept * sizeof *added;
    return true;
}

static bool add_range(struct es_matches *m, struct esdb_text prefix) {
    const struct fmt_table *t = &m->view.seg->index.table;
    const struct fmt_section *names = fmt_table_find(t, FMT_SECTION_STREAMS);
    struct fmt_table_cursor c;
    int rc = names ? fmt_table_seek(&c, t, names, prefix) : -1;
    for (; rc == 0 && c.key.len >= prefix.len && memcmp(c.key.at, prefix.at, prefix.len) == 0; rc = fmt_table_next(&c))
        if (wants(m, c.key) ? !add_stream(m, c.value) : --m->events_left < 0)
            return false;
    return rc >= 0;
}

static bool add_patterns(struct es_matches *m) {
    const struct es_stream_filter *f = m->streams;
    if (f->flags & ESDB_REGEX)
        return add_range(m, FMT_TEXT(""));
    for (size_t i = 0; i < f->stream_count; i++) {
        char room[FMT_NAME_ROOM];
        const struct esdb_text prefix = es_pattern_prefix(&f->streams[i]);
        if (!add_range(m, prefix))
            return false;
        if (prefix.len == 0) /* that has tested every name */
            return true;
        const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, prefix);
        if (meta.at && !add_range(m, meta))
            return false;
    }
    return true;
}

static int by_ordinal(const void *a, const void *b) {
    const uint32_t x = ((const struct es_event_place *)a)->ordinal, y = ((const struct es_event_place *)b)->ordinal;
    return (x > y) - (x < y);
}

static int by_ordinal_backwards(const void *a, const void *b) {
    return by_ordinal(b, a);
}

/* The reader may stop after a few events, so the effort grows only with the number of positions that it has passed. */
static bool collect_places(struct es_matches *m, uint64_t passed) {
    const bool is_early = passed + FIRST_EFFORT < (uint64_t)m->events_left;
    if (is_early)
        m->events_left = (int64_t)passed + FIRST_EFFORT;
    es_buffer_clear(&m->places);
    m->next = m->announced = 0;
    if (!add_patterns(m)) {
        if (is_early)
            m->wait_until = 4 * (passed + FIRST_EFFORT);
        return false;
    }
    if (place_count(m) > 1)
        qsort(places_of(m), place_count(m), sizeof *places_of(m), m->reverse ? by_ordinal_backwards : by_ordinal);
    return true;
}

/* Notes that no match lies between what was passed and this ordinal. */
static void approach(struct es_matches *m, uint32_t ordinal) {
    if (m->reverse)
        m->to = (uint64_t)ordinal + 1;
    else
        m->from = ordinal;
}

static void pass(struct es_matches *m, uint64_t count) {
    if (m->reverse)
        m->to -= count;
    else
        m->from += count;
}

/* A large event takes two reads, each of which may wait for the disk. So the kernel is asked for the next ones in advance, as if
 * they had the length of this one. For small events, that would cost as much as reading them from the cache. */
static void announce_next(struct es_matches *m, const struct fmt_event *e) {
    const struct es_segment *seg = m->view.seg;
    const size_t end = MIN(m->next + ANNOUNCED_MAX, place_count(m));
    if (e->event_len <= PAGE || seg->is_compressed || seg->fd < 0)
        return;
    for (m->announced = MAX(m->announced, m->next); m->announced < end; m->announced++)
        es_read_soon(seg->fd, (uint64_t)places_of(m)[m->announced].offset8 * 8, e->event_len);
}

static bool next_sealed(struct es_matches *m, struct fmt_event *out) {
    while (m->next < place_count(m)) {
        const struct es_event_place place = places_of(m)[m->next++];
        if (place.ordinal < m->from || place.ordinal >= m->to) /* several patterns have listed it */
            continue;
        approach(m, place.ordinal);
        if (m->next < place_count(m))
            es_window_expect(&m->window, place, places_of(m)[m->next]);
        if (es_view_read_at(&m->view, place, &m->window, out, NULL) != 0 || !count_length(m, out))
            return false;
        announce_next(m, out);
        return true;
    }
    pass(m, m->to - m->from);
    return false;
}

/* ---- the live index: it has no names, but each entry links to the previous one of its stream. So one event of a stream is read,
 * and if that stream is not wanted, the links exclude its other events. All events of "$meta:" streams are read. Otherwise a damaged
 * one would be reported only if the walk took over, which depends on how many zones are skipped ---- */

#define ENTRIES_MIN ES_SIZE(128u, ES_TINY_PATTERN_STEPS, 1u)
#define ENTRIES_MAX 2048u

struct es_live_walk {
    uint32_t first, count; /* the ordinals of `entries` */
    struct fmt_live_entry entries[ENTRIES_MAX];
    uint8_t excluded[]; /* a bit for each ordinal; set: its stream is not wanted */
};

static bool is_excluded(const struct es_live_walk *w, uint32_t ordinal) {
    return w->excluded[ordinal / 8] >> ordinal % 8 & 1;
}

static void exclude(struct es_live_walk *w, uint32_t ordinal) {
    w->excluded[ordinal / 8] |= (uint8_t)(1u << ordinal % 8);
}

/* Returns the verified entry of the next ordinal, or NULL. */
static const struct fmt_live_entry *next_entry(struct es_matches *m, uint32_t ordinal) {
    struct es_live_walk *w = m->live;
    if (ordinal < w->first || ordinal >= w->first + w->count) {
        w->count = (uint32_t)MIN(MIN(2 * w->count + ENTRIES_MIN, ENTRIES_MAX), m->to - m->from);
        w->first = m->reverse ? ordinal + 1 - w->count : ordinal;
        if (!es_live_serves(m->view.db, m->view.seg->name) ||
            !es_live_copy_entries(m->view.db, w->first, w->count, w->entries))
            return NULL;
    }
    const struct fmt_live_entry *e = &w->entries[ordinal - w->first];
    return e->check == fmt_live_entry_check(e, ordinal) && e->prev <= ordinal ? e : NULL;
}

/* Returns whether entries i - 1 and i are of one stream. Damage would have to make three fields agree, so this needs no checksum. */
static bool continues_stream(const struct es_live_walk *w, uint32_t i) {
    const struct fmt_live_entry *e = &w->entries[i], *before = e - 1;
    return e->prev == w->first + i && e->nth == before->nth + 1 && e->stream_hash == before->stream_hash;
}

/* Returns the last ordinal, in the order of reading, of the consecutive events of one stream that begin with this one. */
static uint32_t end_of_run(const struct es_live_walk *w, uint32_t ordinal, bool reverse) {
    uint32_t i = ordinal - w->first;
    while (reverse && i > 0 && continues_stream(w, i))
        i--;
    while (!reverse && i + 1 < w->count && continues_stream(w, i + 1))
        i++;
    return w->first + i;
}

/* Passes an event that is not wanted, and marks the one by which the next event of its stream will be known. */
static void pass_unwanted(struct es_matches *m, uint32_t ordinal, uint32_t previous) {
    const uint32_t last = end_of_run(m->live, ordinal, m->reverse);
    if (m->reverse && last < ordinal) { /* its link has yet to be verified */
        exclude(m->live, last);
        approach(m, last);
        return;
    }
    exclude(m->live, m->reverse ? previous : last);
    approach(m, last);
    pass(m, 1);
}

static bool next_live(struct es_matches *m, struct fmt_event *out) {
    while (m->from < m->to) {
        const uint32_t ordinal = (uint32_t)(m->reverse ? m->to - 1 : m->from);
        const struct fmt_live_entry *e = next_entry(m, ordinal);
        if (!e)
            return false;
        const uint32_t previous = e->prev > 0 ? e->prev - 1 : ordinal;
        if (!is_excluded(m->live, m->reverse ? ordinal : previous)) {
            const struct es_event_place place = {ordinal, e->offset8};
            if (--m->events_left < 0 || !count_unit(m, place) ||
                es_view_read_at(&m->view, place, &m->window, out, NULL) != 0 || !count_length(m, out))
                return false;
            if (fmt_is_meta(out->stream_id) || wants(m, out->stream_id))
                return true;
        }
        pass_unwanted(m, ordinal, previous);
    }
    return false;
}

/* ---- for the scan ---- */

static void close_segment(struct es_matches *m) {
    free(m->live);
    free(m->units);
    m->live = NULL;
    m->units = NULL;
    m->is_open = false;
    es_window_release(&m->window);
}

void es_matches_release(struct es_matches *m) {
    close_segment(m);
    es_buffer_release(&m->places);
}

/* Unlike es_view_open(), this builds no index, which would cost more than the walk. */
static bool open_view(struct es_matches *m, esdb *db, struct es_segment *seg, const struct es_horizon *visible) {
    m->view = (struct es_view){.db = db, .seg = seg, .live = seg->name == visible->segment};
    m->view.end_position = m->view.live ? visible->end_position : UINT64_MAX;
    if (seg->is_abandoned)
        return false;
    if (m->view.live) {
        m->view.events = visible->end_position - seg->header.first_position;
        return seg->header.rewritten_us == 0 && visible->end_offset <= seg->size &&
               es_live_open(db, seg->name, m->view.events);
    }
    if (!es_segment_has_whole_index(db, seg))
        return false;
    m->header = seg->index.table.header;
    m->view.events = m->header.end_position - m->header.first_position;
    return true;
}

static bool open_range(struct es_matches *m, esdb *db, struct es_segment *seg, const struct es_horizon *visible,
                       uint64_t position) {
    const uint64_t first = seg->header.first_position;
    const uint64_t end = MIN(m->end_position, visible->end_position);
    const uint64_t from = MAX(m->reverse ? m->first_position : position, first), to = m->reverse ? position : end;
    if (from >= to || to - from < RANGE_MIN || !open_view(m, db, seg, visible))
        return false;
    m->from = from - first;
    m->to = MIN(to - first, m->view.events);
    return m->from < m->to && set_limits(m, m->view.live ? visible->end_offset : seg->size);
}

bool es_matches_open(struct es_matches *m, esdb *db, struct es_segment *seg, const struct es_horizon *visible,
                     uint64_t position) {
    if (!m->streams)
        return false;
    if (m->asked == 0)
        m->start = position;
    const uint64_t passed = MAX(position, m->start) - MIN(position, m->start);
    if (seg->name == m->asked && passed < m->wait_until)
        return false;
    m->asked = seg->name;
    m->wait_until = UINT64_MAX;
    if (!open_range(m, db, seg, visible, position))
        return false;
    if (m->view.live)
        m->live = calloc(1, sizeof *m->live + m->to / 8 + 1);
    m->is_open = m->view.live ? m->live != NULL : collect_places(m, passed);
    m->window.never_maps = true;
    m->visible = visible;
    m->returned = 0;
    m->segments += m->is_open;
    if (!m->is_open)
        close_segment(m);
    return m->is_open;
}

/* Passes the events before the next stretch, once the matches have turned out to be many. */
static void leap(struct es_matches *m) {
    struct es_stretch s;
    if (m->from == m->to || !es_leaps_pay(m->leaps, &m->view, m->returned++))
        return;
    const uint32_t ordinal = (uint32_t)(m->reverse ? m->to - 1 : m->from);
    if (!es_leaps_find(m->leaps, m->view.seg, m->visible, ordinal, m->reverse, &s))
        pass(m, m->to - m->from);
    else if (m->reverse)
        m->to = MAX(m->from, MIN(m->to, s.to));
    else
        m->from = MIN(m->to, MAX(m->from, s.from));
}

bool es_matches_next(struct es_matches *m, struct fmt_event *out, uint64_t *position) {
    const uint64_t first = m->view.seg->header.first_position;
    leap(m);
    if (m->view.live ? next_live(m, out) : next_sealed(m, out)) {
        *position = first + (m->reverse ? m->to - 1 : m->from);
        pass(m, 1);
        return true;
    }
    *position = first + (m->reverse ? m->to : m->from);
    m->segments -= m->from < m->to;
    close_segment(m);
    return false;
}

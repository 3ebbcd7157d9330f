/* archive_read.c: reads archived events with a cursor, alone or merged with those of the store. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive.h"
#include "libcore/archive/archive_erasure_records.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/archive/archive_links.h"
#include "libcore/filter/filter.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/cursor.h"
#include "libcore/query/erasure_watch.h"
#include "libcore/query/hidden.h"
#include "libcore/query/look_back.h"
#include "libcore/stream/origin.h"

#define WHERE_ROOM 256 /* for the name of a place in messages */
#define TRIES 5        /* attempts to read archives while they are being rewritten */

/* A line in the scratch file. */
struct place {
    uint64_t position, at, logged_us;
    uint32_t len;
    uint32_t ask; /* jq must decide */
};

/* One of the two sequences that are merged. */
struct source {
    enum { TO_FETCH, FETCHED, ENDED } state;
    struct esdb_event event;
    uint64_t logged_us;
};

/* The events that unfinished erasures have yet to find. No tombstone names them, since their versions are not known. */
struct awaited {
    esdb *db;
    struct es_erasure_records records;
    struct es_buffer ids; /* struct es_hashed_id */
    bool was_found;
};

struct esdb_archive_cursor {
    struct esdb_query q; /* only a merge uses its pointers after opening */
    struct es_stream_filter streams;
    struct es_filter filter;
    struct es_select select;
    esdb_upcaster *upcaster;                /* with ESDB_UPCAST; it applies the filters on content. Owned */
    struct es_erasure_watch erasures;       /* since opening */
    struct es_stream_tombstones tombstones; /* of the stream whose archive is being read */
    struct es_buffer erased; /* a copy of tombstones.erased, whose segment may be closed between two calls */
    struct es_tombstones *all_tombstones; /* for the sources of copies; owned; NULL: not needed yet */
    uint64_t first_version;               /* of that stream: older events were already hidden at as_of */
    struct es_buffer origins;             /* of the store */
    uint64_t origin;                      /* name of that stream in them */
    bool never_cut;                       /* the archive being read contains events that this store has not removed */
    char other[WHERE_ROOM + FMT_ARCHIVE_KEY_ROOM]; /* the first archive with events of another history; "": none */
    struct awaited awaited;                        /* of a merge */
    struct es_scratch lines;
    struct es_buffer places; /* struct place */
    size_t next;
    uint64_t left;

    /* Of a merge. */
    esdb_cursor *stored;    /* borrowed; NULL: no merge */
    esdb_archive *location; /* borrowed */
    struct source log, archives;
    bool is_checked; /* missing archives have been looked for */
};

static size_t place_count(const esdb_archive_cursor *c) {
    return c->places.len / sizeof(struct place);
}

static bool is_erased(const esdb_archive_cursor *c, const struct esdb_event *e) {
    if (fmt_is_link_stream(e->stream_id))
        return es_archived_copy_is_stale(c->all_tombstones, e);
    return c->tombstones.closed || es_tombstones_in_ranges(c->tombstones.erased, e->version) ||
           es_origin_is_erased(&c->origins, c->origin, e->version, e->epoch_us);
}

static int load_awaited(struct awaited *w, esdb *db, struct esdb_error *err) {
    w->db = db;
    const int rc = es_erasure_records_load(db, &w->records, err);
    return rc == 0 ? es_erasure_records_ids(&w->records, &w->ids, err) : rc;
}

static bool is_awaited(const struct awaited *w, const struct esdb_event *e) {
    bool is_spared;
    return w->ids.len > 0 &&
           es_hashed_id_find(w->db, (const void *)w->ids.at, w->ids.len / sizeof(struct es_hashed_id), e, &is_spared);
}

static int take(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    esdb_archive_cursor *c = context;
    const struct esdb_query *q = &c->q;
    if (c->filter.heir && !is_erased(c, e))
        es_look_back_pass(&c->filter, e);
    if (e->position < q->from_position || e->position > q->to_position || e->position > q->as_of ||
        e->version < q->from_version || e->version > q->to_version || e->epoch_us < q->since_us ||
        e->epoch_us > q->until_us || e->version < c->first_version || is_erased(c, e))
        return 0;
    if (is_awaited(&c->awaited, e)) {
        c->awaited.was_found = true;
        return 0;
    }
    struct esdb_event shown = *e;
    enum es_verdict verdict;
    int rc = es_filter_apply(&c->filter, &shown, &verdict, err);
    if (rc < 0 || verdict == ES_VERDICT_NO)
        return rc;
    if ((q->flags & ESDB_AS_SHOWN) && e->version >= c->tombstones.first_version && es_is_data_stream(e->stream_id)) {
        c->never_cut = true; /* the store still shows it, or never had it */
        return 0;
    }
    struct place p = {e->position, c->lines.len, es_logged_us(e), (uint32_t)line.len, verdict == ES_VERDICT_ASK};
    if (es_buffer_add(&c->places, &p, sizeof p) < 0)
        return es_fail(err, -ENOMEM, "archives");
    return es_scratch_add(&c->lines, line.at, line.len, err);
}

/* Determines which versions of a stream are shown. */
static int load_tombstones(esdb_archive_cursor *c, esdb *db, struct esdb_text stream, struct esdb_error *err) {
    struct es_stream_tombstones then;
    int rc =
        fmt_is_link_stream(stream) && !c->all_tombstones ? es_link_open_tombstones(db, &c->all_tombstones, err) : 0;
    if (rc == 0)
        rc = es_tombstones_of(db, stream, UINT64_MAX, &c->tombstones, err);
    es_buffer_clear(&c->erased);
    if (rc == 0 && es_buffer_add_text(&c->erased, c->tombstones.erased) < 0)
        rc = es_fail(err, -ENOMEM, "%s", db->path);
    c->tombstones.erased = es_buffer_text(&c->erased);
    c->first_version = 0;
    c->origin = es_origin_name(db->settings.user.store_id, stream);
    if (rc < 0 || !(c->q.flags & ESDB_AS_SHOWN))
        return rc;
    rc = es_tombstones_of(db, stream, c->q.as_of < UINT64_MAX ? c->q.as_of + 1 : UINT64_MAX, &then, err);
    if (rc == 0)
        c->first_version = then.deleted_before > then.archived_from ? then.deleted_before : then.archived_from;
    return rc;
}

struct sharing {
    esdb_archive_cursor *c;
    esdb *db;
    struct es_archive_fork fork;
};

static int take_if_shared(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    const struct sharing *s = context;
    return es_archive_fork_shares(s->db, &s->fork, e) ? take(s->c, e, line, err) : 0;
}

/* Keeps only the shared events of an archive of another history, whose places begin at `first`. An omitted event is reported
 * if it stands where this store has removed one. Otherwise nothing is missing, and after a restore it is no surprise either. */
static int leave_out_others(esdb_archive_cursor *c, esdb_archive *a, const char *key, size_t first,
                            const struct es_archive_manifest *m, struct esdb_error *err) {
    struct sharing s = {c, a->db, es_archive_fork_find(a->db, m)};
    const size_t count = place_count(c);
    int rc = 0;
    c->places.len = first * sizeof(struct place);
    if (count > first && s.fork.certain_end > 0) {
        struct es_archive_manifest again;
        enum es_archive_owner owner;
        rc = es_archive_load_own(a, key, take_if_shared, &s, &again, &owner, err);
        es_archive_manifest_release(&again);
    }
    if ((place_count(c) < count || (c->never_cut && s.fork.certain_end == 0)) && c->other[0] == '\0')
        snprintf(c->other, sizeof c->other, "%s/%s", a->where, key);
    return rc;
}

static int gather(esdb_archive_cursor *c, esdb_archive *a, struct esdb_error *err) {
    struct es_archive_entry *list = NULL;
    size_t count = 0;
    int rc = es_archive_entries(a, &c->streams, &list, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct es_archive_manifest m;
        size_t places = c->places.len;
        enum es_archive_owner owner;
        if (list[i].to < c->q.from_version || list[i].from > c->q.to_version)
            continue;
        rc = load_tombstones(c, a->db, ES_ARCHIVE_STREAM(&list[i]), err);
        if (rc < 0)
            break;
        c->never_cut = false;
        rc = es_archive_load_own(a, list[i].key, take, c, &m, &owner, err);
        if (rc == 0 && (c->q.flags & (ESDB_AS_SHOWN | ES_WITH_HIDDEN)) && owner == ES_ARCHIVE_OF_OTHER_HISTORY)
            rc = leave_out_others(c, a, list[i].key, places / sizeof(struct place), &m, err);
        es_archive_manifest_release(&m);
    }
    free(list);
    return rc == 0 ? es_scratch_flush(&c->lines, err) : rc;
}

/* Retries if an archive disappeared. Erasing can give an archive a new key and then delete the old one, which makes the
 * list outdated. */
static int gather_all(esdb_archive_cursor *c, esdb_archive *a, struct esdb_error *err) {
    for (int tries = 1;; tries++) {
        struct esdb_error why = {0};
        int rc = gather(c, a, &why);
        if (rc != ESDB_ENOTFOUND || tries == TRIES)
            return es_pass_on(err, rc, &why);
        c->places.len = 0;
        es_scratch_release(&c->lines);
    }
}

static int by_position(const void *a, const void *b) {
    const struct place *x = a, *y = b;
    return (x->position > y->position) - (x->position < y->position);
}

/* Sorts by position and drops duplicates, because the ranges of archives may overlap. */
static void sort(esdb_archive_cursor *c) {
    struct place *p = (struct place *)(void *)c->places.at;
    size_t count = place_count(c), kept = 0;
    if (count == 0)
        return;
    qsort(p, count, sizeof *p, by_position);
    for (size_t i = 1; i < count; i++)
        if (p[i].position != p[kept].position)
            p[++kept] = p[i];
    c->places.len = (kept + 1) * sizeof *p;
}

static bool is_reverse(const esdb_archive_cursor *c) {
    return c->q.flags & ESDB_REVERSE;
}

/* With ESDB_UPCAST, c->filter gets only those filters that apply to events as they are stored. */
static int open_filters(esdb_archive_cursor *c, esdb *db, struct esdb_error *err) {
    struct esdb_query stored = c->q;
    int rc = es_stream_filter_init(&c->streams, &c->q, err);
    if (rc == 0 && c->q.flags & ESDB_UPCAST) {
        struct esdb_query unlimited = c->q; /* this cursor counts the events itself, and does not pause in archives */
        unlimited.limit = UINT64_MAX;
        unlimited.step_max = 0;
        rc = esdb_upcaster_open(db, &unlimited, &stored, &c->upcaster, err);
    }
    if (rc == 0)
        rc = es_filter_init(&c->filter, &stored, err);
    if (rc == 0)
        rc = es_look_back_attach(&c->filter, NULL, UINT64_MAX, err);
    es_select_init(&c->select, &c->filter, c->q.select_timeout_ms);
    c->select.reports = c->q.flags & ES_REPORTS_SELECT;
    if (rc == 0 && c->filter.program.at && c->filter.asks_always)
        rc = es_select_start(&c->select, err);
    return rc;
}

static int open_cursor(esdb_archive *a, const struct esdb_query *q, bool is_merge, esdb_archive_cursor **out,
                       struct esdb_error *err) {
    if (q->flags & ESDB_WITH_ERASURES)
        return es_fail(err, ESDB_EUSAGE, "archives cannot be read with notices of erasures");
    esdb_archive_cursor *c = calloc(1, sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "archives");
    uint64_t end = 0;
    c->q = *q;
    c->lines = (struct es_scratch)ES_SCRATCH_NONE;
    c->left = q->limit;
    int rc = open_filters(c, a->db, err);
    if (rc == 0)
        rc = esdb_end_position(a->db, &end, err);
    es_erasure_watch_init(&c->erasures, a->db, end);
    if (rc == 0)
        rc = es_origins_load(a->db, &c->origins, err);
    if (rc == 0 && is_merge)
        rc = load_awaited(&c->awaited, a->db, err);
    if (rc == 0)
        rc = gather_all(c, a, err);
    if (rc < 0) {
        esdb_archive_cursor_close(c);
        return rc;
    }
    if (c->awaited.was_found)
        es_warn(ES_WARN_INCOMPLETE_ERASURE,
                "%s: an erased event is still in these archives, and counts as missing until a scavenge with them "
                "finishes the erasure",
                a->where);
    sort(c);
    *out = c;
    return 0;
}

int esdb_archive_cursor_open(esdb_archive *a, const struct esdb_query *q, esdb_archive_cursor **out,
                             struct esdb_error *err) {
    return open_cursor(a, q, false, out, err);
}

void esdb_archive_cursor_close(esdb_archive_cursor *c) {
    if (!c)
        return;
    es_erasure_watch_release(&c->erasures);
    es_buffer_release(&c->erased);
    es_tombstones_close(c->all_tombstones);
    esdb_upcaster_close(c->upcaster);
    es_select_release(&c->select);
    es_filter_release(&c->filter);
    es_stream_filter_release(&c->streams);
    es_scratch_release(&c->lines);
    es_buffer_release(&c->origins);
    es_buffer_release(&c->awaited.ids);
    es_erasure_records_release(&c->awaited.records);
    es_buffer_release(&c->places);
    free(c);
}

/* Implements es_select_source. */
static int next_candidate(void *context, struct esdb_event *out, enum es_verdict *verdict, struct esdb_error *err) {
    esdb_archive_cursor *c = context;
    size_t count = place_count(c), i = is_reverse(c) ? count - 1 - c->next : c->next;
    if (c->next == count)
        return ESDB_END;
    const struct place *p = (const struct place *)(const void *)c->places.at + i;
    int rc = es_scratch_event(&c->lines, p->at, p->len, out, err);
    if (rc < 0)
        return rc;
    if (c->filter.parser && es_parse_event(c->filter.parser, out, &c->filter.parsed) < 0)
        return es_fail(err, -ENOMEM, "archives");
    es_logged_us_note(out, p->logged_us);
    *verdict = p->ask ? ES_VERDICT_ASK : ES_VERDICT_YES;
    c->next++;
    return 0;
}

/* Implements esdb_event_source. */
static int next_as_stored(void *context, struct esdb_event *out, struct esdb_error *err) {
    esdb_archive_cursor *c = context;
    enum es_verdict verdict = ES_VERDICT_YES;
    bool waiting = es_select_waiting(&c->select);
    int rc = waiting ? 0 : next_candidate(c, out, &verdict, err);
    if (rc == 0 && (waiting || verdict == ES_VERDICT_ASK)) {
        struct esdb_event first = *out;
        rc = es_select_next(&c->select, waiting ? NULL : &first, next_candidate, c, out, err);
    }
    if (rc == ESDB_END && c->other[0]) {
        rc = es_fail(err, ESDB_EHISTORY, "%s: contains events of another history of the store, which were omitted",
                     c->other);
        c->other[0] = '\0'; /* reported once */
    }
    return rc;
}

static int next_archived(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    if (c->upcaster)
        return esdb_upcaster_next(c->upcaster, next_as_stored, c, out, err);
    return next_as_stored(c, out, err);
}

/* ---- together with the store's events ---- */

int esdb_archive_cursor_merge(esdb_archive *a, const struct esdb_query *q, esdb_cursor *stored,
                              esdb_archive_cursor **out, struct esdb_error *err) {
    struct esdb_query shown = *q;
    shown.flags |= ESDB_AS_SHOWN | (stored->flags & ES_REPORTS_SELECT);
    int rc = open_cursor(a, &shown, true, out, err);
    if (rc == 0) {
        (*out)->stored = stored;
        (*out)->location = a;
    }
    return rc;
}

/* Fetches the next event of a source, unless one is waiting. After a report, the next call fetches again. */
static int fetch(esdb_archive_cursor *c, struct source *s, struct esdb_error *err) {
    if (s->state != TO_FETCH)
        return 0;
    int rc = s == &c->log ? esdb_cursor_next(c->stored, &s->event, err) : next_archived(c, &s->event, err);
    if (rc != 0 && rc != ESDB_END)
        return rc;
    s->state = rc == 0 ? FETCHED : ENDED;
    s->logged_us = es_logged_us(&s->event);
    return 0;
}

/* Chooses the source whose event comes first; the log if both have it. */
static struct source *choose(esdb_archive_cursor *c) {
    assert(c->log.state != TO_FETCH && c->archives.state != TO_FETCH);
    if (c->log.state == ENDED)
        return &c->archives;
    if (c->archives.state == ENDED || c->log.event.position == c->archives.event.position)
        return &c->log;
    bool log_is_older = c->log.event.position < c->archives.event.position;
    return log_is_older != is_reverse(c) ? &c->log : &c->archives;
}

static int next_merged(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = fetch(c, &c->log, err);
    if (rc != 0)
        return rc;
    rc = fetch(c, &c->archives, err);
    if (rc == ESDB_EINVALID) /* a fold must know which archived event it skips */
        *out = c->archives.event;
    if (rc != 0)
        return rc;
    struct source *s = choose(c);
    if (s->state == ENDED)
        return ESDB_END;
    *out = s->event;
    es_logged_us_note(out, s->logged_us);
    s->state = TO_FETCH;
    if (c->archives.state == FETCHED && c->archives.event.position == out->position)
        c->archives.state = TO_FETCH;
    return 0;
}

/* At the end of a merge, once: reports archives that are missing from the range that was read. */
static int end_merge(esdb_archive_cursor *c, struct esdb_error *err) {
    if (c->is_checked || c->q.limit == 0)
        return ESDB_END;
    c->is_checked = true;
    int rc = esdb_archive_is_whole(c->location, &c->q, err);
    if (rc == 1)
        return ESDB_EINCOMPLETE;
    return rc == 0 ? ESDB_END : rc;
}

/* ---- both ---- */

/* Counts an event against the limit. Nothing beyond the last one was asked for. */
static void count_event(esdb_archive_cursor *c, uint64_t position) {
    assert(c->left > 0);
    if (--c->left > 0)
        return;
    if (is_reverse(c))
        c->q.from_position = position;
    else
        c->q.to_position = position;
}

int esdb_archive_cursor_next(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = c->left > 0 ? 0 : ESDB_END;
    for (bool gone = true; rc == 0 && gone;) {
        rc = c->stored ? next_merged(c, out, err) : next_archived(c, out, err);
        if (rc == 0)
            rc = es_erasure_watch_ask(&c->erasures, out, &gone, err);
    }
    if (rc == 0)
        count_event(c, out->position);
    return rc == ESDB_END && c->stored ? end_merge(c, err) : rc;
}

void esdb_archive_cursor_explain(const esdb_archive_cursor *c, struct esdb_explain *out) {
    *out = (struct esdb_explain){.path = "archives", .key = "", .select = ""};
    if (c->upcaster)
        esdb_upcaster_explain(c->upcaster, out);
    else
        es_select_explain(&c->select, out);
}

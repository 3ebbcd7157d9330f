/* archive_read.c: reads archived events with a cursor, alone or merged with those of the store. */
#include "libcore/archive/cursor/archive_read.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/cursor/archive_merge.h"
#include "libcore/filter/jq_filter.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/index/time_search.h"
#include "libcore/query/cursor.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/erasure_watch.h"
#include "libcore/query/format_check.h"
#include "libcore/query/hidden.h"
#include "libcore/query/look_back.h"

/* One of the two sequences that are merged. */
struct source {
    enum { TO_FETCH, FETCHED, ENDED } state;
    struct esdb_event event;
    uint64_t logged_us;
    int code; /* 0, or the report that takes the place of the event, and must keep that place in the order */
    struct esdb_error why;
};

struct esdb_archive_cursor {
    struct esdb_query q; /* its pointers are used after opening only to look for missing archives */
    struct es_filter filter;
    struct es_select select;
    esdb_upcaster *upcaster;          /* with ESDB_UPCAST; it applies the filters on content. Owned */
    struct es_erasure_watch erasures; /* since opening */
    struct es_archive_merge *merge;   /* owned */
    uint64_t left;

    /* Together with the store's events. */
    esdb_cursor *stored; /* borrowed; NULL: only archives are read */
    struct source log, archives;
    bool may_be_queued; /* archived events may be waiting for jq */
    bool is_checked;    /* missing archives have been looked for */
    bool has_failed;    /* an archive is missing or could not be read */
};

static bool is_reverse(const esdb_archive_cursor *c) {
    return c->q.flags & ESDB_REVERSE;
}

/* With ESDB_UPCAST, c->filter gets only those filters that apply to events as they are stored. */
static int open_filters(esdb_archive_cursor *c, esdb *db, struct esdb_error *err) {
    struct esdb_query stored = c->q;
    int rc = 0;
    if (c->q.flags & ESDB_UPCAST) {
        struct esdb_query unlimited = c->q; /* this cursor counts the events itself, and pauses between archives */
        unlimited.limit = UINT64_MAX;
        unlimited.step_max = 0;
        rc = esdb_upcaster_open(db, &unlimited, &stored, &c->upcaster, err);
    }
    if (rc == 0)
        rc = es_filter_init(&c->filter, &stored, err);
    if (rc == 0)
        rc = es_look_back_attach(&c->filter, NULL, UINT64_MAX, err);
    if (rc == 0)
        rc = es_format_check_attach(&c->filter, db, &stored, ES_JUDGES_OTHERS, err);
    es_select_init(&c->select, &c->filter);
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
    c->left = q->limit;
    int rc = open_filters(c, a->db, err);
    if (rc == 0)
        rc = esdb_end_position(a->db, &end, err);
    es_erasure_watch_init(&c->erasures, a->db, end);
    if (rc == 0)
        rc = es_archive_merge_open(a, q, &c->filter, is_merge, &c->merge, err);
    if (rc == 0 && !(q->flags & ESDB_ON_DEMAND))
        rc = es_archive_merge_open_all(c->merge, err);
    if (rc < 0) {
        esdb_archive_cursor_close(c);
        return rc;
    }
    *out = c;
    return 0;
}

int esdb_archive_cursor_open(esdb_archive *a, const struct esdb_query *q, esdb_archive_cursor **out,
                             struct esdb_error *err) {
    if (a->db && q->until_us < UINT64_MAX)
        es_warn_of_future_events(a->db, q->until_us + 1);
    return open_cursor(a, q, false, out, err);
}

void esdb_archive_cursor_close(esdb_archive_cursor *c) {
    if (!c)
        return;
    es_archive_merge_close(c->merge);
    es_erasure_watch_release(&c->erasures);
    esdb_upcaster_close(c->upcaster);
    es_select_release(&c->select);
    es_filter_release(&c->filter);
    free(c);
}

/* Implements esdb_event_source. */
static int next_as_stored(void *context, struct esdb_event *out, struct esdb_error *err) {
    esdb_archive_cursor *c = context;
    enum es_verdict verdict = ES_VERDICT_YES;
    bool waiting = es_select_waiting(&c->select);
    int rc = waiting ? 0 : es_archive_merge_next(c->merge, out, &verdict, err);
    if (rc == 0 && (waiting || verdict == ES_VERDICT_ASK)) {
        struct esdb_event first = *out;
        rc = es_select_next(&c->select, waiting ? NULL : &first, es_archive_merge_next, c->merge, out, err);
    }
    return rc;
}

static int next_archived(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    const int rc =
        c->upcaster ? esdb_upcaster_next(c->upcaster, next_as_stored, c, out, err) : next_as_stored(c, out, err);
    c->may_be_queued = rc != ESDB_PAUSED;
    return rc;
}

/* ---- together with the store's events ---- */

int esdb_archive_cursor_merge(esdb_archive *a, const struct esdb_query *q, esdb_cursor *stored,
                              esdb_archive_cursor **out, struct esdb_error *err) {
    struct esdb_query shown = *q;
    shown.flags |= ESDB_AS_SHOWN | (stored->flags & ES_REPORTS_SELECT);
    shown.flags &= ~(unsigned)ESDB_WITH_ERASURES; /* the notices are in the log */
    int rc = open_cursor(a, &shown, true, out, err);
    if (rc != 0)
        return rc;
    (*out)->stored = stored;
    es_format_check_join(&(*out)->filter, &stored->filter);
    return 0;
}

/* The store's cursor may outlive this one, so it knows of the archives only during the call. */
static int next_stored(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    if (!c->filter.heir || !c->stored->filter.heir)
        return es_cursor_next_in_log(c->stored, out, err);
    es_look_back_use_archives(&c->stored->filter, es_archive_merge_find_trail, c->merge);
    const int rc = es_cursor_next_in_log(c->stored, out, err);
    es_look_back_use_archives(&c->stored->filter, NULL, NULL);
    return rc;
}

/* As in the log, an appended event must not pass for a notice of an erasure. */
static int next_beside_log(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    int rc;
    while ((rc = next_archived(c, out, err)) == 0 && es_is_notice(c->stored->flags, out))
        es_warn_once(ES_WARN_SKIPPED_EVENTS, "archived events with the type of a notice of an erasure are left out");
    return rc;
}

static int pass_report(struct source *s, int rc, struct esdb_error *err) {
    es_pass_on(err, rc, &s->why);
    s->why = (struct esdb_error){0};
    return rc;
}

/* Fetches the next event of a source, unless one is waiting. After a report, the next call fetches again. */
static int fetch(esdb_archive_cursor *c, struct source *s, struct esdb_error *err) {
    if (s->state != TO_FETCH)
        return 0;
    const int rc = s == &c->log ? next_stored(c, &s->event, &s->why) : next_beside_log(c, &s->event, &s->why);
    const bool is_of_event = rc == ESDB_ESELECT || rc == ESDB_EINVALID;
    if (rc == ESDB_PAUSED)
        return rc;
    if (rc < 0 && !is_of_event) {
        c->has_failed |= s == &c->archives;
        return pass_report(s, rc, err);
    }
    s->state = rc == ESDB_END ? ENDED : FETCHED;
    s->code = is_of_event ? rc : 0;
    if (is_of_event)
        s->event.position = s->why.offset;
    s->logged_us = es_logged_us(&s->event);
    return 0;
}

static bool log_precedes(const esdb_archive_cursor *c, uint64_t position) {
    assert(c->log.state == FETCHED);
    return is_reverse(c) ? c->log.event.position > position : c->log.event.position < position;
}

/* Returns whether the log's event comes first without a look at the next archived one, for which an archive may have to be opened. */
static bool log_comes_first(const esdb_archive_cursor *c) {
    uint64_t bound;
    return c->log.state == FETCHED && c->archives.state == TO_FETCH && !c->may_be_queued &&
           es_archive_merge_bound(c->merge, &bound) && log_precedes(c, bound);
}

/* Chooses the source whose event comes first; the log if both have it. */
static struct source *choose(esdb_archive_cursor *c) {
    assert(c->log.state != TO_FETCH);
    if (c->log.state == ENDED)
        return &c->archives;
    if (c->archives.state != FETCHED || c->log.event.position == c->archives.event.position)
        return &c->log;
    return log_precedes(c, c->archives.event.position) ? &c->log : &c->archives;
}

static int next_merged(esdb_archive_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = fetch(c, &c->log, err);
    if (rc != 0)
        return rc;
    rc = log_comes_first(c) ? 0 : fetch(c, &c->archives, err);
    if (rc != 0)
        return rc;
    struct source *s = choose(c);
    if (s->state == ENDED)
        return ESDB_END;
    *out = s->event;
    es_logged_us_note(out, s->logged_us);
    s->state = TO_FETCH;
    if (c->archives.state == FETCHED && c->archives.event.position == out->position) {
        c->archives.state = TO_FETCH;
        (void)pass_report(&c->archives, c->archives.code, NULL); /* the log has the same event */
    }
    return s->code == 0 ? 0 : pass_report(s, s->code, err);
}

uint64_t es_archive_cursor_first_unread(const esdb_archive_cursor *c, uint64_t in_log) {
    uint64_t archived = UINT64_MAX;
    assert(!is_reverse(c));
    if (c->archives.state == FETCHED)
        archived = c->archives.event.position;
    else if (c->archives.state == TO_FETCH && c->may_be_queued)
        archived = 0;
    else if (c->archives.state == TO_FETCH)
        (void)es_archive_merge_bound(c->merge, &archived);
    return MIN(archived, c->log.state == FETCHED ? c->log.event.position : in_log);
}

bool es_archive_cursor_has_failed(const esdb_archive_cursor *c) {
    return c->has_failed;
}

int es_archive_cursor_is_whole(const esdb_archive_cursor *c, struct esdb_error *err) {
    return c->q.limit > 0 ? es_archive_merge_is_whole(c->merge, &c->q, err) : 0;
}

/* At the end of a merge, once: reports archives that are missing from the range that was read. */
static int end_merge(esdb_archive_cursor *c, struct esdb_error *err) {
    if (c->is_checked)
        return ESDB_END;
    c->is_checked = true;
    int rc = es_archive_cursor_is_whole(c, err);
    c->has_failed |= rc != 0;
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
        if (rc == ESDB_PAUSED && c->q.step_max == 0)
            rc = 0;
        else if (rc == 0 && c->stored && es_is_notice(c->stored->flags, out))
            gone = false; /* a notice names the event that is gone */
        else if (rc == 0)
            rc = es_erasure_watch_ask(&c->erasures, out, &gone, err);
    }
    if (rc == 0)
        count_event(c, out->position);
    if (rc == 0 && c->stored)
        es_cursor_note_given(c->stored, out);
    if (rc == ESDB_END && c->left > 0)
        es_format_check_conclude(&c->filter);
    if (rc == ESDB_END && c->stored)
        rc = es_cursor_end_or_doubt(c->stored, err);
    return rc == ESDB_END && c->stored ? end_merge(c, err) : rc;
}

uint64_t es_archive_cursor_unpacked(const esdb_archive_cursor *c) {
    return es_archive_merge_opened_versions(c->merge);
}

void esdb_archive_cursor_explain(const esdb_archive_cursor *c, struct esdb_explain *out) {
    *out = (struct esdb_explain){.path = "archives", .key = "", .select = ""};
    if (c->upcaster)
        esdb_upcaster_explain(c->upcaster, out);
    else
        es_select_explain(&c->select, out);
}

/* ---- for tools ---- */

struct es_filter *es_archive_cursor_filter(esdb_archive_cursor *c) {
    return &c->filter;
}

void es_archive_cursor_read_ahead(esdb_archive_cursor *c, unsigned threads, struct es_preparer preparer) {
    if (c->upcaster) /* the events change after they were read */
        preparer.prepare = NULL;
    es_archive_merge_use_threads(c->merge, threads, preparer);
}

struct esdb_text es_archive_cursor_prepared(const esdb_archive_cursor *c, const struct esdb_event *e) {
    return es_archive_merge_prepared(c->merge, e);
}

bool es_archive_cursor_position(const esdb_archive_cursor *c, uint64_t *out) {
    return es_archive_merge_bound(c->merge, out);
}

static int stop_at_any(void *context, const char *where) {
    (void)context, (void)where;
    return -EEXIST;
}

bool es_archive_is_only_location(const esdb_archive *a) {
    esdb_archive *own;
    if (esdb_archive_places(a->db, a->where, stop_at_any, NULL, NULL) != 0 ||
        esdb_archive_open(a->db, NULL, ESDB_READ, &own, NULL) != 0)
        return false;
    const bool is_only = es_archive_is_in_store(a) || (own->dir < 0 && es_archive_is_noted(a));
    esdb_archive_close(own);
    return is_only;
}

/* cursor.c: esdb_cursor, which follows the plan for a query, filters its events and reports what it cannot show. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "libcore/filter/mistakes.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/filter/union.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/healed_segments.h"
#include "libcore/index/time_search.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"
#include "libcore/query/cursor.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/format_check.h"
#include "libcore/query/hidden.h"
#include "libcore/query/look_back.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/query/selected_tombstones.h"

#define STEP_MS 1000   /* calls limited by step_max also end after about this time */
#define CLOCK_STEPS 64 /* events between two checks of the clock */

/* ---- opening ---- */

/* Times limit positions. Events later than the newest one are checked when they arrive: see `beyond`. */
static int bound_by_time(struct esdb_cursor *c, const struct es_horizon *v, struct esdb_error *err) {
    uint64_t position;
    c->dated_end = c->until_us < UINT64_MAX ? v->end_position : UINT64_MAX;
    if (c->since_us > 0) {
        int rc = es_find_time(c->db, c->since_us, &position, err);
        if (rc < 0)
            return rc;
        if (position > c->from_position)
            c->from_position = position;
    }
    if (c->until_us < v->last_epoch_us) {
        int rc = es_find_time(c->db, c->until_us + 1, &position, err);
        if (rc < 0)
            return rc;
        if (position <= c->to_position)
            es_warn_of_future_events(c->db, c->until_us + 1);
        if (position == 0)
            es_cursor_enter(c, DONE);
        else if (position - 1 < c->to_position)
            c->to_position = position - 1;
    }
    return 0;
}

static int begin(struct esdb_cursor *c, struct esdb_error *err) {
    struct es_horizon v;
    int rc = es_horizon(c->db, &v, err);
    if (rc < 0)
        return rc;
    c->removals.checked = c->removals.examined = v.end_position;
    c->removals.log_us = c->db->replaced.log_us;
    es_erasure_watch_init(&c->erasures, c->db, v.end_position);
    rc = bound_by_time(c, &v, err);
    c->seen = c->from_position;
    if (rc < 0 || c->state == DONE)
        return rc;
    if (c->filter.asks_always && (rc = es_select_start(&c->select, err)) < 0)
        return rc;
    return es_cursor_plan(c, &v, err);
}

static int open_upcasting(struct esdb_cursor *c, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_query stored;
    int rc = c->upcasting->open(c->db, q, &stored, &c->upcaster, err);
    if (rc < 0)
        return rc;
    stored.flags &= ~(unsigned)ESDB_UPCAST;
    rc = es_cursor_open(c->db, &stored, NULL, &c->stored, err);
    if (rc == 0)
        c->erasures = c->stored->erasures;
    return rc;
}

static int open_stored(struct esdb_cursor *c, const struct esdb_query *q, struct esdb_error *err) {
    int rc = es_stream_filter_init(&c->streams, q, err);
    if (rc == 0)
        rc = es_notices_check_query(q, err);
    if (rc == 0)
        rc = es_filter_init(&c->filter, q, err);
    if (rc == 0)
        rc = es_look_back_attach(&c->filter, c->db, q->as_of, err);
    if (rc == 0)
        rc = es_format_check_attach(&c->filter, c->db, q, ES_JUDGES_STORED, err);
    es_select_init(&c->select, &c->filter);
    c->filter.is_silent = q->flags & ES_OMITS_SILENTLY;
    c->select.reports = q->flags & ES_REPORTS_SELECT;
    if (rc == 0 && !(q->flags & (ES_OMITS_SILENTLY | ES_ALLOWS_MISTAKES)))
        es_warn_of_mistakes(q);
    return rc == 0 ? begin(c, err) : rc;
}

static int keep_parsing(struct esdb_cursor *c, struct esdb_text match, struct esdb_error *err) {
    struct es_pool pool = {0};
    struct es_union u;
    int rc = es_union_parse(&pool, match, &u, err);
    if (rc == 0 && u.parse.at)
        rc = es_union_write(&pool, &(struct es_union){.parse = u.parse}, &match, err);
    if (rc == 0 && u.parse.at && es_buffer_add_text(&c->parsing, match) < 0)
        rc = es_fail(err, -ENOMEM, "%s", c->db->path);
    es_pool_release(&pool);
    return rc;
}

/* The library reads its system streams all the time; such reads are left out. With ESDB_UPCAST, `stored` has the span. */
static void start_span(struct esdb_cursor *c, const struct esdb_query *q) {
    struct esdb_text first = q->stream_count > 0 ? q->streams[0] : (struct esdb_text){0};
    if (!esdb_telemetry_is_on() || q->flags & ESDB_UPCAST || (q->stream_count == 1 && fmt_is_system(first)))
        return;
    char *stream = first.len > 0 ? strndup(first.at, first.len) : NULL;
    c->span = (struct esdb_span){
        .op = "read", .store = c->db->path, .stream = {stream, stream ? strlen(stream) : 0}, .detached = true};
    esdb_span_start(&c->span);
}

static void end_span(struct esdb_cursor *c) {
    esdb_span_end(&c->span, c->failure,
                  ESDB_FIELDS(ES_COUNT("events", c->explain.events), ES_COUNT("examined", c->explain.events_read)));
    free((char *)c->span.stream.at);
}

/* A cursor needs the segments that it is reading, into which its last event may point. It also needs the segment of its
 * horizon, because the horizon's offset is valid only in that very file. */
static bool needs_segment(const void *context, const struct es_segment *s) {
    const struct esdb_cursor *c = context;
    if (c->scan.db && !c->scan.seg) /* after damage, the scan's buffers and threads may refer to any earlier segment */
        return true;
    if (s == c->scan.seg || s->name == c->scan.visible.segment)
        return true;
    if (c->state == SCAN) /* it is finished with the indexes */
        return false;
    for (size_t i = 0; i < c->merge.room; i++)
        if (s == c->merge.reader[i].view.seg)
            return true;
    return s == c->keys.view.seg || s == c->back.view.seg || s->name == c->back.visible.segment;
}

static bool is_past_segment(const void *context, uint64_t name) {
    const struct esdb_cursor *c = context;
    if (c->state == SCAN)
        return c->scan.seg && c->scan.seg->name > name;
    return c->state == DONE || c->stored; /* that cursor answers for itself */
}

int es_cursor_open(esdb *db, const struct esdb_query *q, const struct es_upcasting *upcasting, esdb_cursor **out,
                   struct esdb_error *err) {
    assert(upcasting || !(q->flags & ESDB_UPCAST));
    uint64_t as_of_end = q->as_of < UINT64_MAX ? q->as_of + 1 : UINT64_MAX;
    struct esdb_cursor *c = malloc(sizeof *c);
    if (!c)
        return es_fail(err, -ENOMEM, "%s", db->path);
    *c = (struct esdb_cursor){.db = db,
                              .upcasting = upcasting,
                              .state = PLAN,
                              .flags = q->flags,
                              .from_position = q->from_position,
                              .to_position = q->as_of < q->to_position ? q->as_of : q->to_position,
                              .tombstones_end = q->flags & ES_WITH_HIDDEN ? 0 : as_of_end,
                              .from_version = q->from_version,
                              .to_version = q->to_version,
                              .since_us = q->since_us,
                              .until_us = q->until_us,
                              .left = q->limit,
                              .lowest_given = UINT64_MAX,
                              .step_max = q->step_max ? q->step_max : UINT64_MAX,
                              .explain = {.path = "", .key = "", .select = ""}};
    if (db->borrowers == 0)
        es_close_healed(db);
    c->borrower = (struct es_borrower){.needs = needs_segment, .is_past = is_past_segment, .context = c};
    es_borrower_add(db, &c->borrower);
    start_span(c, q);
    int rc = q->flags & ESDB_UPCAST ? open_upcasting(c, q, err) : open_stored(c, q, err);
    if (rc == 0 && q->match.at)
        rc = keep_parsing(c, q->match, err);
    if (rc < 0) {
        c->failure = rc;
        esdb_cursor_close(c);
        return rc;
    }
    *out = c;
    return 0;
}

void esdb_cursor_close(esdb_cursor *c) {
    if (!c)
        return;
    es_cursor_close_archives(c);
    es_borrower_remove(c->db, &c->borrower);
    end_span(c);
    if (c->stored && c->failure < 0) /* it has the span */
        c->stored->failure = c->failure;
    esdb_cursor_close(c->stored);
    if (c->upcaster)
        c->upcasting->close(c->upcaster);
    es_cursor_release_plan(c); /* first: its threads use the filters */
    es_erasure_watch_release(&c->erasures);
    es_select_release(&c->select);
    es_stream_filter_release(&c->streams);
    es_filter_release(&c->filter);
    es_buffer_release(&c->parsing);
    free(c);
}

/* ---- what retention has removed ---- */

/* A merge passes a missing tombstone without a sign, so it answers for all that it has read. */
static uint64_t first_uncertain_notice(const struct esdb_cursor *c) {
    if (c->state != MERGE || c->seen == c->from_position)
        return c->seen;
    return c->from_position > 0 ? c->from_position : 1;
}

/* Of a cursor that reads backwards: the highest position that it has yet to examine, or 0 if there is none. */
static uint64_t last_unread_backwards(const struct esdb_cursor *c) {
    if (c->explain.events_read == 0)
        return c->to_position;
    return c->seen > 1 ? c->seen - 2 : 0; /* the last event was at seen - 1 */
}

/* Returns ESDB_EINCOMPLETE if a removal that is recorded from `from` up to `end` concerns events that are still to be
 * read. Unless `has_archived` is NULL, events that are still in archives only set it. */
static int check_removals(struct esdb_cursor *c, uint64_t from, uint64_t end, bool *has_archived,
                          struct esdb_error *err) {
    struct esdb_query unread = {.from_position = c->from_position,
                                .to_position = c->to_position,
                                .from_version = c->from_version,
                                .to_version = c->to_version,
                                .since_us = c->since_us,
                                .until_us = c->until_us};
    if (c->flags & ESDB_REVERSE)
        unread.to_position = last_unread_backwards(c);
    else
        unread.from_position = c->seen;
    int rc = 0;
    if (c->flags & ESDB_WITH_ERASURES && !(c->flags & ESDB_REVERSE))
        rc = es_notices_check_forgotten(c->db, &c->streams, first_uncertain_notice(c), from, end, err);
    const int removed = es_removals_check(c->db, &c->streams, &unread, from, end, has_archived, rc < 0 ? NULL : err);
    if (rc < 0 || removed < 0 || !has_archived)
        return rc < 0 ? rc : removed;
    return c->db->archive_access.reader->check_deleted_since(c->db, &c->streams, &unread, from, err);
}

/* Before the first event: what was removed since the bookmark was made. */
static int check_since_bookmark(struct esdb_cursor *c, struct esdb_error *err) {
    struct es_cursor_removals *r = &c->removals;
    bool has_archived = false; /* the cursor reads those */
    int rc = check_removals(c, r->checked, r->examined, c->flags & ESDB_WITH_ARCHIVES ? &has_archived : NULL, err);
    if (rc == 0 || rc == ESDB_EINCOMPLETE) {
        r->checked = r->examined;
        r->is_pending = false;
    }
    return rc;
}

/* While reading: removed events stay readable until compaction, so the cursor looks only when it meets a rewritten
 * segment, or in a merge an emptied event or the end of its notices. A merge also notices by itself that versions are missing. */
static int check_since_opening(struct esdb_cursor *c, bool is_in_doubt, struct esdb_error *err) {
    struct es_cursor_removals *r = &c->removals;
    uint64_t rewritten = c->scan.rewritten + c->keys.rewritten + c->back.rewritten;
    struct es_horizon v;
    if (rewritten == r->rewritten && !(is_in_doubt && c->state == MERGE))
        return 0;
    r->rewritten = rewritten;
    if (c->flags & ES_MAY_SKIP && !(c->flags & ESDB_WITH_ARCHIVES))
        return 0;
    int rc = es_horizon(c->db, &v, err);
    if (rc == 0)
        rc = check_removals(c, r->examined, v.end_position, NULL, err);
    if (rc == 0)
        r->examined = v.end_position;
    return rc;
}

/* A merge cannot notice that versions are missing before its first event. They may be if the handle has released segments since
 * the cursor made its plan. */
static bool may_lack_beginning(const struct esdb_cursor *c) {
    return c->explain.events_read == c->removals.read_before && c->removals.log_us != c->db->replaced.log_us;
}

/* Plans for the events that are left. The removals up to the horizon have been dealt with. */
static int plan_again(struct esdb_cursor *c, const struct es_horizon *v, struct esdb_error *err) {
    es_cursor_enter(c, PLAN);
    es_cursor_release_plan(c);
    if (c->flags & ESDB_REVERSE)
        c->to_position = last_unread_backwards(c);
    else
        c->from_position = c->seen;
    int rc = es_cursor_plan(c, v, err);
    if (rc < 0) {
        es_cursor_enter(c, DONE);
        return rc;
    }
    c->removals.examined = v->end_position;
    c->removals.rewritten = 0;
    c->removals.log_us = c->db->replaced.log_us;
    c->removals.read_before = c->explain.events_read;
    return 0;
}

/* Finds out whether archives have what the log lacks. If some events are gone for good, the report names those. */
static enum es_gap classify_gap(struct esdb_cursor *c, uint64_t end, struct esdb_error *err) {
    struct esdb_error destroyed = {0};
    bool has_archived = false;
    const int rc = check_removals(c, c->removals.examined, end, &has_archived, &destroyed);
    if (c->flags & ES_MAY_SKIP || (has_archived && rc == 0))
        return ES_GAP_ARCHIVED;
    if (err && rc == ESDB_EINCOMPLETE)
        *err = destroyed;
    return has_archived && c->removals.resumes ? ES_GAP_PARTLY_ARCHIVED : ES_GAP_NONE;
}

/* After such a report, a cursor that resumes, or that finds the events in archives, plans again for what is left. Any other one ends. */
static int pass_gap(struct esdb_cursor *c, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct es_horizon v;
    const bool has_read_position_0 = c->flags & ESDB_REVERSE && c->explain.events_read > 0 && c->seen == 1;
    int rc = es_horizon(c->db, &v, &why);
    if (rc == 0 && c->flags & ESDB_WITH_ARCHIVES && !has_read_position_0)
        c->removals.gap = classify_gap(c, v.end_position, err);
    es_cursor_enter(c, DONE);
    if ((!c->removals.resumes && c->removals.gap == ES_GAP_NONE) || has_read_position_0)
        return ESDB_EINCOMPLETE;
    if (rc == 0)
        rc = plan_again(c, &v, &why);
    if (rc == 0)
        return ESDB_EINCOMPLETE;
    if (err)
        *err = why;
    return rc;
}

static bool needs_outdated_segment(const struct esdb_cursor *c, const struct es_horizon *v) {
    for (const struct es_segment *s = c->db->replaced.abandoned; s; s = s->next)
        if (s->name < v->segment && needs_segment(c, s))
            return true;
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = c->db->segments[i]; s; s = s->next)
            if (s->name < v->segment && needs_segment(c, s) && es_segment_is_outdated(c->db, s))
                return true;
    return false;
}

/* The new plan may cover more events, so the caller must read to the end before it calls esdb_cursor_wait(). */
int es_cursor_renew(esdb_cursor *c, struct esdb_error *err) {
    struct es_horizon v;
    if (es_cursor_is_in_archives(c, &(uint64_t){0})) /* the next event of the log waits for the archived ones */
        return 0;
    if (c->upcaster)
        return esdb_cursor_position(c) == esdb_cursor_position(c->stored) ? es_cursor_renew(c->stored, err) : 0;
    bool can_plan = c->removals.resumes && !c->removals.is_pending && c->state != DONE && !(c->flags & ESDB_REVERSE) &&
                    !es_select_waiting(&c->select);
    if (!can_plan || c->renewed_us == c->db->replaced.log_us)
        return 0;
    c->renewed_us = c->db->replaced.log_us;
    int rc = es_horizon(c->db, &v, err);
    if (rc < 0 || !needs_outdated_segment(c, &v))
        return rc;
    if (check_removals(c, c->removals.examined, v.end_position, NULL, NULL) != 0)
        return 0; /* it reads on in the old file, and reports what is missing after that */
    es_cursor_enter(c, DONE);
    es_cursor_release_plan(c);
    c->scan.visible = v;                /* the only segment that it needs now */
    c->db->replaced.quiet_until_ms = 1; /* at once, or the new plan would use the old files again */
    es_release_replaced(c->db);
    return plan_again(c, &v, err);
}

int es_cursor_test(esdb_cursor *c, uint64_t position, struct esdb_error *err) {
    struct esdb_cursor *stored = c->upcaster ? c->stored : c;
    struct es_horizon v;
    struct esdb_event e;
    int verdict = ESDB_END, rc = es_horizon(c->db, &v, err);
    if (rc < 0)
        return rc;
    es_cursor_enter(stored, DONE);
    stored->flags |= ES_MAY_SKIP; /* it delivers nothing, and a removed event does not match */
    stored->seen = stored->to_position = position;
    rc = plan_again(stored, &v, err);
    while (rc == 0 || rc == ESDB_ESELECT) { /* to the end, so that nothing stays queued for jq */
        struct esdb_error why = {0};
        rc = esdb_cursor_next(c, &e, &why);
        if (rc == 0 || rc == ESDB_ESELECT)
            verdict = rc;
        else if (rc < 0)
            es_pass_on(err, rc, &why);
    }
    es_cursor_enter(stored, DONE);
    es_cursor_release_plan(stored);
    return rc < 0 ? rc : verdict;
}

/* ---- reading ---- */

static int step(struct esdb_cursor *c, struct fmt_event *e, uint64_t *position, struct esdb_error *err) {
    switch (c->state) {
    case MERGE:
        return es_merge_next(&c->merge, e, position, err);
    case KEYS:
        return es_key_scan_next(&c->keys, e, position, err);
    case SCAN:
        return es_scan_next(&c->scan, e, position, err);
    case BACK:
        return es_back_scan_next(&c->back, e, position, err);
    case PLAN:
    case DONE:
        break;
    }
    assert(c->state == DONE);
    return ESDB_END;
}

/* Everything wanted before `position` was returned. Events after the range were not examined. */
static void pass_until(struct esdb_cursor *c, uint64_t position) {
    if (position > c->to_position)
        position = c->to_position + 1;
    if (position > c->seen)
        c->seen = position;
}

/* The source has no more events: a forward cursor continues with what is appended later. ESDB_END: no more for now. */
static int at_end(struct esdb_cursor *c, struct esdb_error *err) {
    if ((c->state == MERGE || c->state == KEYS) && !(c->flags & ESDB_REVERSE)) {
        struct es_horizon v = c->scan.visible;
        int rc = c->tombstones ? 0
                               : es_tombstones_open_hiding(c->db, &c->streams, v.end_position, v.end_position,
                                                           &c->tombstones, err);
        if (rc < 0)
            return rc;
        es_cursor_enter(c, SCAN);
        return es_scan_init(&c->scan, c->db, v.end_position, &v, err);
    }
    if (c->state == SCAN)
        pass_until(c, c->scan.visible.end_position);
    else
        es_cursor_enter(c, DONE);
    return ESDB_END;
}

/* No later event is wanted. */
static bool beyond(const struct esdb_cursor *c, const struct fmt_event *e, uint64_t position) {
    return c->flags & ESDB_REVERSE ? position < c->from_position || e->epoch_us < c->since_us
                                   : position > c->to_position || e->epoch_us > c->until_us;
}

static bool is_gone(const struct es_tombstones *tombstones, const struct fmt_event *e) {
    return es_tombstones_erased(tombstones, e->stream_id, e->version) ||
           es_tombstones_first(tombstones, e->stream_id) == UINT64_MAX;
}

static bool is_in_range(const struct esdb_cursor *c, const struct fmt_event *e, uint64_t position) {
    return position >= c->from_position && position <= c->to_position && e->epoch_us >= c->since_us &&
           e->epoch_us <= c->until_us;
}

/* Such an event is shown as a notice or not at all: whoever may append must not be able to forge one. */
static bool is_left_to_notices(const struct esdb_cursor *c, const struct fmt_event *e) {
    return c->flags & ESDB_WITH_ERASURES && (fmt_is_meta(e->stream_id) || es_is_notice_type(e->event_type));
}

static bool show_notice(struct esdb_cursor *c, const struct fmt_event *e, uint64_t position, struct esdb_event *out) {
    c->scan.kept.prepared = (struct esdb_text){0}; /* of the tombstone */
    return is_in_range(c, e, position) && es_notice_show(e, position, out) &&
           es_stream_filter_wants(&c->streams, out->stream_id);
}

/* cursor_summary.c decides the same for many events at once. */
static bool wanted(struct esdb_cursor *c, const struct fmt_event *e, uint64_t position) {
    if (!is_in_range(c, e, position) || e->version < c->from_version || e->version > c->to_version ||
        e->flags & FMT_EVENT_ERASED || (c->present && is_gone(c->present, e)))
        return false;
    return (c->state == MERGE || es_stream_filter_wants(&c->streams, e->stream_id)) &&
           !es_tombstones_hides(c->tombstones, e->stream_id, e->version) &&
           !es_tombstones_hides_copy(c->present ? c->present : c->tombstones, e);
}

/* Warns, once for each cursor, of an appended event that would have been a candidate without ESDB_WITH_ERASURES. */
static void warn_if_omitted(struct esdb_cursor *c, const struct fmt_event *e, uint64_t position) {
    struct esdb_event shown;
    if (c->flags & ES_OMITS_SILENTLY || fmt_is_meta(e->stream_id) || !wanted(c, e, position))
        return;
    es_event_show(e, position, &shown);
    if (es_filter_judge(&c->filter, &shown) == ES_VERDICT_NO)
        return;
    c->flags |= ES_OMITS_SILENTLY;
    es_warn(ES_WARN_SKIPPED_EVENTS,
            "the event at position %llu was appended with the type %.*s; such events are left out, because "
            "they would pass for notices of erasures",
            (unsigned long long)position, (int)e->event_type.len, e->event_type.at);
}

/* What retention truncates lies behind a forward scan. A follower that noted it would grow with every stream that expires. */
static bool may_hide_unread(const struct esdb_cursor *c, const struct fmt_event *e) {
    if (!fmt_is_meta(e->stream_id))
        return false;
    if ((c->state == KEYS || c->state == BACK) && es_tombstones_doubt(c->tombstones)->code == 0)
        return false; /* those that matter were loaded with the plan */
    return c->state != SCAN || !fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED));
}

/* Returns whether this call has done enough for now. A single event can take long: a --select program, a slow disk. */
static bool is_enough(struct esdb_cursor *c) {
    if (c->stepped++ >= c->step_max)
        return true;
    if (c->step_max == UINT64_MAX || c->stepped % CLOCK_STEPS)
        return false;
    uint64_t now = es_monotonic_ms();
    if (c->late_ms == 0)
        c->late_ms = now + STEP_MS;
    return now >= c->late_ms;
}

/* What es_filter_apply() does, for an event that a thread has judged. */
static enum es_verdict confirm_kept(struct esdb_cursor *c, const struct es_kept *kept, struct esdb_event *e) {
    es_parsed_show(kept->parsed, e);
    if (kept->is_unmatched)
        es_filter_count_unmatched(&c->filter, e);
    es_logged_us_note(e, kept->logged_us);
    return es_filter_confirm(&c->filter, kept->verdict, e);
}

/* Returns the next event that passes, as far as this can be decided without jq: an es_select_source. */
static int next_candidate(void *context, struct esdb_event *out, enum es_verdict *verdict, struct esdb_error *err) {
    struct esdb_cursor *c = context;
    for (;;) {
        struct fmt_event e;
        uint64_t position;
        if (is_enough(c))
            return ESDB_PAUSED;
        int rc = step(c, &e, &position, err);
        if (rc >= 0) {
            bool is_in_doubt = rc == 0 ? e.flags & FMT_EVENT_ERASED : c->flags & ESDB_WITH_ERASURES;
            int removed = check_since_opening(c, is_in_doubt || may_lack_beginning(c), err);
            rc = removed < 0 ? removed : rc;
        } else if (c->state != SCAN) {
            c->damage_skipped++;
        }
        if (rc == ESDB_EINCOMPLETE)
            return pass_gap(c, err);
        if (rc == ESDB_PAUSED && c->state == SCAN) {
            /* Only now, so that removals in what the scan has skipped were noticed. */
            pass_until(c, position);
            continue;
        }
        if (rc == ESDB_END) {
            rc = at_end(c, err);
            if (rc == 0)
                continue;
        }
        if (rc != 0)
            return rc;
        if (beyond(c, &e, position)) {
            if (!(c->flags & ESDB_REVERSE) && position > c->to_position)
                pass_until(c, position);
            es_cursor_enter(c, DONE);
            return ESDB_END;
        }
        const struct es_kept *kept = es_cursor_kept(c);
        uint32_t skipped = kept ? kept->skipped : 0;
        c->stepped += skipped;
        c->explain.events_read += skipped + 1;
        c->seen = position + 1;
        if (c->tombstones && may_hide_unread(c, &e) && (rc = es_tombstones_take(c->tombstones, &e)) < 0)
            return es_fail(err, rc, "%s", c->db->path);
        if (is_left_to_notices(c, &e)) {
            *verdict = ES_VERDICT_YES;
            if (show_notice(c, &e, position, out))
                return 0;
            warn_if_omitted(c, &e, position);
            continue;
        }
        if (!wanted(c, &e, position))
            continue;
        es_event_show(&e, position, out);
        c->salt = e.salt;
        if (kept)
            *verdict = confirm_kept(c, kept, out);
        else if ((rc = es_filter_apply(&c->filter, out, verdict, err)) < 0)
            return rc;
        if (c->filter.heir && (rc = es_look_back_result(&c->filter, err)) < 0)
            return rc;
        if (*verdict != ES_VERDICT_NO)
            return 0;
    }
}

const unsigned char *es_cursor_salt(const esdb_cursor *c) {
    assert(!c->upcaster && !c->filter.program.at && !c->scan.ahead && !c->merge.paths.ahead);
    return c->salt;
}

static int next_stored(struct esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    enum es_verdict verdict = ES_VERDICT_YES;
    bool waiting = es_select_waiting(&c->select);
    int rc = waiting ? 0 : next_candidate(c, out, &verdict, err);
    if (rc == 0 && (waiting || verdict == ES_VERDICT_ASK)) {
        struct esdb_event first = *out;
        rc = es_select_next(&c->select, waiting ? NULL : &first, next_candidate, c, out, err);
    }
    if (rc == 0 || rc == ESDB_ESELECT)
        c->given_position = out->position;
    return rc;
}

/* Sets *gone if the event was erased or permanently deleted since the cursor began. */
static int was_erased(esdb_cursor *c, const struct esdb_event *e, bool *gone, struct esdb_error *err) {
    *gone = false;
    if (c->flags & ES_WITH_HIDDEN || es_is_notice(c->flags, e))
        return 0;
    return es_erasure_watch_ask(&c->erasures, e, gone, err);
}

int esdb_cursor_recheck(esdb_cursor *c, const struct esdb_event *e, struct esdb_error *err) {
    bool gone;
    int rc = was_erased(c, e, &gone, err);
    return rc == 0 && gone ? ESDB_END : rc;
}

/* Withholding is the last step, since events may have waited for jq. */
static int next_visible(struct esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    for (;;) {
        bool gone;
        int rc = c->upcaster ? c->upcasting->read(c->upcaster, c->stored, out, err) : next_stored(c, out, err);
        if (rc != 0 || es_erasure_watch_is_quiet(&c->erasures, out))
            return rc;
        rc = was_erased(c, out, &gone, err);
        if (rc < 0 || !gone)
            return rc;
    }
}

/* Callers read on after ESDB_ECORRUPT, so a cursor returns that twice in a row only if it has moved in between. Some damage
 * cannot be skipped, as when all files of the log are gone. The texts cannot tell, since several events may share one. */
static int stop_if_stuck(struct esdb_cursor *c, struct esdb_error *err) {
    const struct es_scan *s = &c->scan;
    const uint64_t place[] = {c->state,      c->explain.events_read, c->damage_skipped, s->segments, s->seg != NULL,
                              s->walk.index, s->walk.offset,         s->told_damage,    s->told_lost};
    const uint64_t before = c->damage_place;
    c->damage_place = fmt_checksum(place, sizeof place);
    if (c->damage_place != before)
        return ESDB_ECORRUPT;
    if (err && err->code == ESDB_ECORRUPT)
        *err = (struct esdb_error){0};
    return es_fail(
        err, ESDB_EUNAVAILABLE,
        "%s: cannot be read any further; read it again if it was replaced meanwhile, or else run esdb-verify",
        c->db->path);
}

int es_cursor_next_in_log(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    int rc = c->removals.is_pending ? check_since_bookmark(c, err) : 0;
    if (rc == 0 && c->left == 0) {
        es_cursor_enter(c, DONE);
        es_filter_warn(&c->filter);
        return es_cursor_end_or_doubt(c, err);
    }
    c->stepped = c->late_ms = 0;
    if (rc == 0)
        rc = next_visible(c, out, err);
    c->told_damage |= rc == ESDB_ECORRUPT;
    if (rc == ESDB_END)
        rc = es_cursor_end_or_doubt(c, err);
    if (rc == ESDB_ECORRUPT && !c->upcaster) /* `stored` answers for itself */
        rc = stop_if_stuck(c, err);
    else
        c->damage_place = 0;
    if (rc == 0)
        rc = es_cursor_stop_if_in_doubt(c, out, err);
    if (rc < 0)
        c->failure = rc;
    if (rc == ESDB_END) {
        if (c->was_at_end) /* the caller follows the log, perhaps without esdb_cursor_wait() */
            es_release_replaced(c->db);
        es_format_check_conclude(&c->filter);
        es_filter_warn(&c->filter); /* a follower may never close the cursor */
        c->was_at_end = true;
    }
    if (rc != 0)
        return rc;
    es_cursor_note_given(c, out);
    c->explain.events++;
    c->left--;
    return 0;
}

int esdb_cursor_next(esdb_cursor *c, struct esdb_event *out, struct esdb_error *err) {
    return c->archives ? es_cursor_next_with_archives(c, out, err) : es_cursor_next_in_log(c, out, err);
}

void es_cursor_query_again(const esdb_cursor *c, struct esdb_query *q) {
    unsigned kept = c ? c->flags & (ESDB_UPCAST | ESDB_WITH_ERASURES | ES_STOPS_BEFORE_DOUBT) : 0;
    esdb_query_init(q);
    q->flags = ESDB_ALL | ES_OMITS_SILENTLY | kept | (kept & ESDB_WITH_ERASURES ? 0 : ESDB_WITH_SYSTEM);
    if (c && c->parsing.len > 0)
        q->match = es_buffer_text(&c->parsing);
}

bool es_cursor_gives_notices(const esdb_cursor *c) {
    return c->flags & ESDB_WITH_ERASURES;
}

static void explain_log(const esdb_cursor *c, struct esdb_explain *out) {
    uint64_t *names;
    size_t count = 0;
    if (c->upcaster) {
        esdb_cursor_explain(c->stored, out);
        c->upcasting->explain(c->upcaster, out);
        return;
    }
    *out = c->explain;
    if (c->merge.paths.by_key > 0) {
        out->path = "keys";
        out->key = c->merge_key;
    }
    if (es_segment_list(c->db, &names, &count, NULL) == 0)
        free(names);
    out->segments = count;
    out->segments_read = c->merge.segments + c->keys.segments + c->scan.segments + c->back.segments;
    if (out->segments_read > count) /* the newest part was read by key; continue reading after it */
        out->segments_read = count;
    es_select_explain(&c->select, out);
    if (c->filter.program.at)
        out->select = es_select_method(&c->select);
}

void esdb_cursor_explain(const esdb_cursor *c, struct esdb_explain *out) {
    explain_log(c, out);
    es_cursor_explain_archives(c, out);
}

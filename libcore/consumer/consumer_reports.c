/* consumer_reports.c: what becomes of the reports of a consumer's cursor (esdb/bookmarks.h), however its events are
 * delivered. See consumer.h.
 *
 *                            with a checkpoint                  without
 *   removed by retention     a warning, once                    a message
 *   the selector fails       the event is parked                counted; a message unless `once`
 *   cannot be upcast         stops before the event             a message
 *   damage                   stops before it                    a message
 *
 * For a strict consumer, a removal is always a warning, at which it stops. */
#include "libcore/consumer/consumer.h"
#include "libcore/query/cursor_archives.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

/* ---- retention ---- */

/* Sets *report, whose code is 0, if retention has removed events of q since the bookmark. Advances b->checked. */
static int find_removals(struct es_consumer *c, struct esdb_query *q, struct esdb_bookmark *b,
                         struct esdb_error *report) {
    struct esdb_event e;
    esdb_cursor *cursor;

    q->limit = 0;
    q->flags |= es_consumer_archive_flag(c);

    int rc = esdb_cursor_resume(c->db, q, b, 0, &cursor, &c->err);

    if (rc != 0)
        return rc;
    rc = esdb_cursor_next(cursor, &e, report);
    b->checked = es_cursor_checked(cursor);
    esdb_cursor_close(cursor);
    return rc < 0 && rc != ESDB_EINCOMPLETE ? es_pass_on(&c->err, rc, report) : 0;
}

struct esdb_query es_streams_of_selector(const esdb_selector *selector) {
    const struct esdb_query *selected = esdb_selector_query(selector);
    struct esdb_query q;

    esdb_query_init(&q);
    q.flags = selected->flags & (ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_LITERAL | ESDB_REGEX | ESDB_WITH_ERASURES);
    q.streams = selected->streams;
    q.stream_count = selected->stream_count;
    return q;
}

int es_consumer_check_checkpoint(struct es_consumer *c, esdb_subscription *sub, uint64_t position) {
    struct esdb_bookmark b = {.position = position, .checked = es_sub_checked(sub)};
    esdb_selector *selector;
    struct esdb_error report = {0};
    int rc = esdb_selector_read(fmt_text(c->selector), &selector, &c->err);

    if (rc != 0)
        return rc;

    struct esdb_query q = es_streams_of_selector(selector);

    q.partition = sub->part;
    q.partitions = sub->part > 0 ? sub->record.parts : 0;
    rc = find_removals(c, &q, &b, &report);
    esdb_selector_close(selector);
    if (rc != 0)
        return rc;
    if (report.code != 0)
        es_consumer_warn(c, ES_WARN_REMOVED_EVENTS, "%s", report.text);
    if ((rc = es_consumer_stop_if_in_doubt(c, position)) != 0)
        return rc;
    sub->checked = b.checked;
    sub->has_warned |= report.code != 0;
    return 0;
}

int es_consumer_check_removals(struct es_consumer *c) {
    if (!c->may_be_overtaken)
        return 0;

    int rc = c->group ? es_group_check_removals(c) : es_consumer_check_checkpoint(c, c->sub, c->saved);

    c->may_be_overtaken = rc != 0;
    return rc;
}

int es_consumer_miss(struct es_consumer *c, struct esdb_text stream_id, uint64_t version) {
    struct esdb_query q = es_stream_query(&stream_id, ESDB_WITH_SYSTEM);
    struct esdb_bookmark b = {.checked = c->missed_checked};
    struct esdb_error report = {0};

    q.from_version = q.to_version = version;

    int rc = find_removals(c, &q, &b, &report);

    if (rc != 0 || report.code == 0)
        return rc;
    c->missed_checked = b.checked;
    if (c->sub) { /* the checkpoint is before the event, and knows what was told */
        c->may_be_overtaken = true;
        return es_consumer_check_removals(c);
    }
    es_consumer_warn(c, ES_WARN_REMOVED_EVENTS, "%s", report.text);
    if (c->passed_code == 0)
        c->passed_code = ESDB_EINCOMPLETE;
    return es_consumer_stop_if_in_doubt(c, es_consumer_position(c));
}

/* ---- reading ---- */

/* Without a checkpoint, reading continues after each report. */
static void pass_report(struct es_consumer *c, const struct esdb_error *report) {
    es_consumer_say(c, "%s", report->text);
    if (c->passed_code == 0)
        c->passed_code = report->code;
}

static bool is_for_others(const struct es_consumer *c, const struct esdb_error *report) {
    return c->group &&
           !es_group_wants(c, esdb_partition(fmt_text(report->stream_id), ESDB_GROUP_PARTS), report->offset);
}

static int take_report(struct es_consumer *c, int rc) {
    struct esdb_error report = c->err;

    c->err = (struct esdb_error){0};
    if (rc == ESDB_ESELECT) {
        c->failed_select = report;
        return 0;
    }
    if (!c->sub) {
        pass_report(c, &report);
        return ESDB_PAUSED;
    }
    if (rc == ESDB_EINCOMPLETE) { /* the cursor also passes the streams of partitions that are further ahead */
        c->may_be_overtaken = true;
        rc = es_consumer_check_removals(c);
        return rc != 0 ? rc : ESDB_PAUSED;
    }
    if (rc == ESDB_EINVALID && is_for_others(c, &report))
        return ESDB_PAUSED;
    c->err = c->stuck = report;
    return rc;
}

/* Keeps the checkpoint before an event that the cursor has passed, and that a failure has left unsettled. */
static void stay_before(struct es_consumer *c, const struct esdb_event *e, int rc) {
    es_fail(&c->err, rc, "%s", c->o->name);
    c->stuck = c->err;
    c->stuck.offset = e->position;
}

static int read_next(struct es_consumer *c, struct esdb_event *e) {
    const bool is_strict = es_consumer_is_strict(c);
    const uint64_t before = is_strict ? es_consumer_position(c) : 0;
    int rc = esdb_cursor_next(c->cursor, e, &c->err);

    c->failed_select.code = 0;
    if (is_strict && rc == ESDB_EINCOMPLETE && !c->sub)
        es_consumer_warn(c, ES_WARN_REMOVED_EVENTS, "%s", c->err.text);
    if (is_strict && es_consumer_stop_if_in_doubt(c, before) != 0)
        return ESDB_EINCOMPLETE;
    if (rc == ESDB_EINCOMPLETE || rc == ESDB_ESELECT || rc == ESDB_EINVALID || rc == ESDB_ECORRUPT)
        return take_report(c, rc);
    if (rc == 0 && (rc = es_consumer_check_link(c, e->position)) != 0)
        stay_before(c, e, rc);
    return rc;
}

static int read_put_back(struct es_consumer *c, struct esdb_event *e) {
    int rc = es_consumer_read_again(c, c->put_back.position, &c->put_back.cursor, e);

    if (rc < 0)
        return rc;
    c->put_back.position = 0;
    c->may_be_overtaken |= rc == ESDB_END;
    return rc == ESDB_END ? ESDB_PAUSED : rc;
}

int es_consumer_read(struct es_consumer *c, struct esdb_event *e) {
    if (c->put_back.cursor) {
        esdb_cursor_close(c->put_back.cursor);
        c->put_back.cursor = NULL;
    }

    int rc = c->put_back.position > 0 ? read_put_back(c, e) : read_next(c, e);

    if (rc != 0 || !c->retries.is_ahead || e->position <= c->retries.next)
        return rc;
    c->retries.is_ahead = false;
    c->put_back.position = e->position;
    return ESDB_PAUSED;
}

int es_consumer_pass_unselected(struct es_consumer *c, const struct esdb_event *e) {
    c->unselected++;
    if (!c->sub) { /* a follower may never get to the summary at its end */
        if (!c->o->once)
            es_consumer_say(c, "%s", c->failed_select.text);
        return ES_UNSELECTED;
    }

    int rc = es_consumer_park_undelivered(c, e, fmt_text(c->failed_select.text));

    if (rc < 0) {
        stay_before(c, e, rc);
        return rc;
    }
    es_consumer_settle(c, e->stream_id, e->position);
    return rc == 0 ? ES_UNSELECTED : ESDB_PAUSED;
}

static int read_one(struct es_consumer *c, const struct esdb_query *q, esdb_cursor **cursor, struct esdb_event *e) {
    esdb_cursor_close(*cursor);
    *cursor = NULL;

    int rc = esdb_cursor_resume(c->db, q, NULL, 0, cursor, &c->err);

    return rc != 0 ? rc : esdb_cursor_next(*cursor, e, &c->err);
}

int es_consumer_read_again(struct es_consumer *c, uint64_t position, esdb_cursor **cursor, struct esdb_event *e) {
    struct esdb_query q;

    es_cursor_query_again(c->cursor, &q);
    q.from_position = q.to_position = position;

    const int rc = read_one(c, &q, cursor, e);

    return rc == ESDB_END && es_cursor_query_archives_again(c->cursor, &q) ? read_one(c, &q, cursor, e) : rc;
}

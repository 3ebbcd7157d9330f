/* reading.c: see reading.h. */
#include "cmd/read/reading.h"

#include <assert.h>

#include "libcore/base/advice.h"
#include "libcore/filter/native/logged_us.h"
#include "libcore/ops/reader_checks.h"

#define STEP_EVENTS 65536 /* between two pauses */

int cmd_reading_open(struct cmd_reading *r, esdb *db, const struct esdb_query *q, const struct cmd_arrangement *how,
                     struct esdb_error *err) {
    static char room[ES_ADVICE_ROOM];

    *r = (struct cmd_reading){.matches = how->order.by_time ? CMD_COLLECTING : CMD_PASSING};
    assert(!how->order.by_time || (q->limit == UINT64_MAX && !(q->flags & ESDB_REVERSE)));

    int rc = esdb_cursor_resume(db, q, NULL, ESDB_IGNORE_FAILED_SELECT, &r->cursor, err);

    if (rc == 0 && how->order.by_time)
        rc = cmd_timeline_init(&r->by_time, how->order, "ordering by time",
                               how->has_context ? NULL : es_spell_advice("--order position needs no such file", room),
                               err);
    if (rc == 0 && how->has_context)
        rc = cmd_context_open(&how->context, db, es_cursor_merged(r->cursor), how->order, &r->context, err);
    return rc;
}

void cmd_reading_close(struct cmd_reading *r) {
    cmd_context_close(r->context);
    cmd_timeline_release(&r->by_time);
    esdb_cursor_close(r->cursor);
}

/* Returns 0 once all matches are in the timeline. */
static int collect_matches(struct cmd_reading *r, struct esdb_error *err) {
    struct esdb_event e;
    int rc;

    while ((rc = esdb_cursor_next(r->cursor, &e, err)) == 0) {
        if ((rc = cmd_timeline_add(&r->by_time, &e, false, err)) != 0)
            return rc;
        if (++r->collected % STEP_EVENTS == 0)
            return ESDB_PAUSED;
    }
    if (rc != ESDB_END)
        return rc;
    r->matches = CMD_GIVING;
    return cmd_timeline_finish(&r->by_time, err);
}

static int next_match(struct cmd_reading *r, struct esdb_event *out, struct esdb_error *err) {
    if (r->matches == CMD_PASSING)
        return esdb_cursor_next(r->cursor, out, err);

    const int rc = r->matches == CMD_COLLECTING ? collect_matches(r, err) : 0;

    return rc == 0 ? cmd_timeline_next(&r->by_time, out, err) : rc;
}

/* Returns 0 once the context has all matches. */
static int pass_matches(struct cmd_reading *r, struct esdb_error *err) {
    struct esdb_event e;
    int rc;

    while ((rc = next_match(r, &e, err)) == 0) {
        if ((rc = cmd_context_add(r->context, &e, es_cursor_gave_notice(r->cursor, &e), err)) != 0)
            return rc;
        if (++r->passed_to_context % STEP_EVENTS == 0)
            return ESDB_PAUSED;
    }
    if (rc != ESDB_END)
        return rc;
    r->has_passed_all = true;
    cmd_timeline_release(&r->by_time);
    return 0;
}

static int next_with_context(struct cmd_reading *r, struct esdb_event *out, struct esdb_error *err) {
    const int rc = r->has_passed_all ? 0 : pass_matches(r, err);

    return rc == 0 ? cmd_context_next(r->context, out, err) : rc;
}

/* An event may have been erased while it was held back. ESDB_PAUSED: it is left out. */
static int recheck(struct cmd_reading *r, const struct esdb_event *e, struct esdb_error *err) {
    const uint64_t logged_us = es_logged_us(e); /* looking for erasures may read other events */
    const int rc = esdb_cursor_recheck(r->cursor, e, err);

    es_logged_us_note(e, logged_us);
    return rc == ESDB_END ? ESDB_PAUSED : rc;
}

int cmd_reading_next(struct cmd_reading *r, struct esdb_event *out, struct esdb_error *err) {
    const int rc = r->context ? next_with_context(r, out, err) : next_match(r, out, err);

    return rc == 0 && cmd_reading_holds_back(r) ? recheck(r, out, err) : rc;
}

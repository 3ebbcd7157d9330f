/* tail_follow.c: esdb-tail without a name: prints the last events, then new ones, or passes them to a command. See
 * tail.h. */
#include <poll.h>
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/output/transform.h"
#include "cmd/process/served.h"
#include "cmd/select/as_of.h"
#include "cmd/select/link_option.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/time_hints.h"
#include "cmd/tail/tail.h"
#include "libcore/archive/cursor/archive_read.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/query/cursor_wait.h"
#include "libcore/query/hidden.h"

#define SAVE_EVENTS 10000         /* events between two updates of the cursor file */
#define BOOKMARK_BYTES (1u << 20) /* of events between two bookmarks, roughly; the client keeps them in memory */
#define NAP_MS 100                /* while catching up is postponed */

int cmd_tail_check_doubts(void) {
    struct esdb_error err = {0};

    return cmd_report(es_audience_check(es_audience(), &err), &err);
}

void cmd_tail_print_event(struct cmd_out *out, const struct esdb_event *e) {
    cmd_print_event(out, e);
    if (es_audience()->is_strict)
        cmd_print_flush(out);
}

static bool is_in_doubt(void) {
    return es_audience_check(es_audience(), NULL) != 0;
}

/* Keeps the cursor file before what could not be read. */
static void get_stuck(struct tail *t, esdb *db, esdb_cursor *cursor, int rc) {
    uint64_t position = esdb_cursor_position(cursor);

    if (rc == ESDB_EINVALID) /* the cursor has passed that event */
        position--;
    t->stuck = cmd_tail_bookmark(db, cursor, position);
    t->is_stuck = true;
    cmd_message("%s: not advanced past %s", t->cursor_file, rc == ESDB_EINVALID ? "that event" : "the damage");
}

/* Handles a report or an error of the cursor. Returns true if reading continues after it. */
static bool go_on(struct tail *t, esdb *db, esdb_cursor *cursor, int rc, struct esdb_error *err) {
    if (rc != ESDB_ESELECT || !t->until_end) {
        cmd_print_flush(cmd_stdout());
        cmd_out_flush(cmd_stdout());
    }
    if (rc == ESDB_ESELECT) { /* summed up at the end; a follower may never get there, so it names each at once */
        if (!t->until_end)
            cmd_message("%s", err->text);
        t->has_failed_select = true;
    } else if (rc == ESDB_EINCOMPLETE && t->has_cursor) {
        cmd_message("%s: %s", t->cursor_file ? t->cursor_file : cmd_store_label(db), err->text);
        t->status = t->status != 0 ? t->status : esdb_exit_status(rc);
    } else {
        t->status = cmd_report(rc, err);
    }
    *err = (struct esdb_error){0};
    if ((rc == ESDB_ECORRUPT || rc == ESDB_EINVALID) && t->cursor_file && !t->is_stuck)
        get_stuck(t, db, cursor, rc);
    return rc == ESDB_ECORRUPT || rc == ESDB_EINVALID || rc == ESDB_ESELECT || rc == ESDB_EINCOMPLETE;
}

static bool has_failed_in_archives(const esdb_cursor *c) {
    return es_cursor_merged(c) && es_archive_cursor_has_failed(es_cursor_merged(c));
}

/* The last events of a plain follower are only context, so it begins without those whose archives it cannot read. */
static bool does_without_archives(struct tail *t, int rc, const struct esdb_error *why) {
    if (t->until_end || t->cursor_file || (rc != ESDB_EINCOMPLETE && rc != ESDB_ECORRUPT && rc != ESDB_EDENIED))
        return false;
    es_warn(ES_WARN_MISSING_ARCHIVES, "the last events may lack archived ones: %s", why->text);
    t->q.flags &= ~(unsigned)ESDB_WITH_ARCHIVES;
    return true;
}

/* Sets q.from_position to the first of the last matching events, or to `end` if there are none. 0 or a code. */
static int find_last(struct tail *t, esdb *db, uint64_t end, struct esdb_error *err) {
    const uint64_t first = t->q.from_position;
    struct esdb_query back = t->q;
    struct esdb_explain x;
    struct esdb_event e;
    esdb_cursor *cursor = NULL;
    bool damaged = false;
    int rc;

    t->q.from_position = end;
    if (t->last == 0 || end == 0)
        return 0;
    back.flags |= ESDB_REVERSE;
    back.limit = t->last;
    back.to_position = end - 1;
    back.flags |= ES_OMITS_SILENTLY; /* these events are read again */
    rc = esdb_cursor_resume(db, &back, NULL, ESDB_IGNORE_FAILED_SELECT, &cursor, err);
    while (rc == 0) {
        rc = esdb_cursor_next(cursor, &e, err);
        if (rc == 0)
            t->q.from_position = e.position;
        if ((rc != ESDB_ECORRUPT && rc != ESDB_EINVALID) || has_failed_in_archives(cursor))
            continue;
        damaged = true;
        rc = 0;
        *err = (struct esdb_error){0};
    }
    if (rc < 0 && (!cursor || has_failed_in_archives(cursor))) {
        esdb_cursor_close(cursor);
        if (!(back.flags & ESDB_WITH_ARCHIVES) || !does_without_archives(t, rc, err))
            return rc;
        *err = (struct esdb_error){0};
        t->q.from_position = first;
        return find_last(t, db, end, err);
    }
    /* Errors are reported when reading forwards. If the search covered the whole range without finding enough events,
     * start at its beginning, so that all of them are reported. */
    esdb_cursor_explain(cursor, &x);
    if (x.events == t->last && t->o.limit > 0 && !cmd_has("lines"))
        es_hint("--limit counts from the first of the last ten events; add -n N for the "
                "last N, -n 0 for new events, or --from start");
    if (x.events < t->last && (damaged || x.failed > 0))
        t->q.from_position = back.from_position;
    esdb_cursor_close(cursor);
    return rc == ESDB_END ? 0 : rc;
}

static void print_heartbeat(const esdb_cursor *cursor) {
    struct es_buffer *b = cmd_record();

    es_put_bool(b, "heartbeat", true);
    es_put_number(b, "position", esdb_cursor_position(cursor));
    es_put_number(b, "epoch_us", es_clock_us());
    cmd_print_record(b);
}

static void send_bookmark(const struct tail *t, esdb *db, esdb_cursor *cursor) {
    cmd_tail_send_bookmark(db, cursor, esdb_cursor_position(cursor),
                           t->status == 0 && !t->has_failed_select && !t->has_used_limit);
}

/* Returns how many events are still in the pipe after that wait. A client holds its output back until it gets a bookmark. */
static size_t look_at_reader(struct tail *t, esdb_cursor *cursor, int wait_ms) {
    if (es_untaken_count(&t->untaken) == 0 || cmd_print_written() != 0)
        return 0;
    send_bookmark(t, t->db, cursor);
    return es_untaken_update(&t->untaken, wait_ms);
}

/* Saves the bookmark in the cursor file, after everything before it was written out and has left a pipe. False: that failed. */
static bool keep_cursor(struct tail *t, esdb *db, esdb_cursor *cursor) {
    struct esdb_bookmark b = t->stuck;
    uint64_t end;

    if (!t->cursor_file)
        return true;
    if (!t->is_stuck)
        esdb_cursor_bookmark(cursor, &b);
    if (look_at_reader(t, cursor, 0) > 0 && es_untaken_at(&t->untaken, 0)->position < b.position) {
        const uint64_t checked = b.checked;

        b = cmd_tail_bookmark(db, cursor, es_untaken_at(&t->untaken, 0)->position);
        b.checked = checked;
        if (t->has_cursor && b.position == t->saved.position)
            return true;
    }
    if (t->has_cursor && b.position == t->saved.position && (b.checked == t->saved.checked || b.checked <= b.position))
        return true;
    if (b.position == t->q.from_position && esdb_end_position(db, &end, NULL) == 0 && b.position > end)
        return true; /* --from is beyond the end, which the next run would take for a restored store */
    if (cmd_print_written() != 0 || cmd_tail_cursor_save(db, t->cursor_file, &b) != 0) {
        t->status = ES_EXIT_SYSTEM;
        return false;
    }
    t->saved = b;
    t->has_cursor = true;
    return true;
}

/* Waits until the reader of a pipe has taken all events or a signal comes, and saves its progress meanwhile. False: that failed. */
static bool await_reader(struct tail *t, esdb_cursor *cursor) {
    while (!cmd_stopped && look_at_reader(t, cursor, ES_PIPE_GRACE_MS) > 0)
        if (!keep_cursor(t, t->db, cursor))
            return false;
    if (cmd_stopped)
        look_at_reader(t, cursor, ES_PIPE_GRACE_MS);
    return keep_cursor(t, t->db, cursor);
}

/* Waits while it is far behind and memory pressure is critical. */
static void wait_for_memory(esdb *db, const esdb_cursor *cursor) {
    static uint64_t next_ms;

    while (!cmd_stopped && esdb_memory_tend(db, esdb_cursor_position(cursor), &next_ms)) {
        cmd_print_flush(cmd_stdout());
        cmd_out_flush(cmd_stdout());
        poll(NULL, 0, NAP_MS);
    }
}

/* Waits for more events. Returns false when everything is finished. */
static bool wait_for_more(struct tail *t, esdb *db, esdb_cursor *cursor, uint64_t *next_heartbeat,
                          struct esdb_error *err) {
    int rc;

    cmd_print_flush(cmd_stdout());
    send_bookmark(t, db, cursor);
    do {
        uint64_t now = es_monotonic_ms();
        int timeout_ms = ES_CONSUMER_SLICE_MS;

        if (t->heartbeat && now >= *next_heartbeat) {
            print_heartbeat(cursor);
            send_bookmark(t, db, cursor);
            *next_heartbeat = now + t->heartbeat_ms;
        }
        if (cmd_out_flush(cmd_stdout()) != 0) {
            t->status = ES_EXIT_SYSTEM;
            return false;
        }
        cmd_link_watch();
        if (cmd_stopped || is_in_doubt())
            return false;
        if (es_untaken_count(&t->untaken) > 0) {
            if (!keep_cursor(t, db, cursor))
                return false;
            send_bookmark(t, db, cursor); /* the client writes the file then */
        }
        cmd_tail_watch_node(db, true, &timeout_ms);
        rc = es_cursor_wait_for_own(cursor, timeout_ms, err);
        wait_for_memory(db, cursor);
    } while (rc == ESDB_END);
    if (rc < 0 && rc != ESDB_ENOTFOUND) /* waiting skips no damage, so it would only fail again */
        t->status = cmd_report(rc, err);
    return rc == 0;
}

/* Like esdb_cursor_next(), and prints the event. After a doubt that --strict refuses, the cursor file stays where this call began. */
static int print_next(struct tail *t, esdb_cursor *cursor, struct esdb_event *e, struct esdb_error *err) {
    const uint64_t position = esdb_cursor_position(cursor), checked = es_cursor_checked(cursor);
    int rc = esdb_cursor_next(cursor, e, err);

    if (rc == ESDB_EINCOMPLETE && es_audience()->is_strict)
        es_warn(ES_WARN_REMOVED_EVENTS, "%s", err->text);
    if (rc == 0 && !is_in_doubt())
        cmd_tail_print_event(cmd_stdout(), e);
    if (rc == 0 && !is_in_doubt() && es_untaken_add(&t->untaken, e->position, 0) != 0)
        exit(cmd_report(-ENOMEM, NULL));
    if (!is_in_doubt())
        return rc;
    if (!t->is_stuck) {
        t->stuck = cmd_tail_bookmark(t->db, cursor, position);
        t->stuck.checked = checked;
        t->is_stuck = true;
    }
    return ESDB_EINCOMPLETE;
}

/* Call when the past events are printed, which would push an earlier hint off the screen. */
static void hint_at_start(struct tail *t, esdb *db) {
    if (t->unchecked_start_us == 0)
        return;
    cmd_print_flush(cmd_stdout());
    cmd_out_flush(cmd_stdout());
    cmd_hint_at_start_time(db, &t->q, t->unchecked_start_us);
    t->unchecked_start_us = 0;
}

static void follow(struct tail *t, esdb *db, esdb_cursor *cursor) {
    struct cmd_out *out = cmd_stdout();
    uint64_t printed = 0, bytes = 0;
    struct esdb_error err = {0};
    uint64_t next_heartbeat = 0; /* immediately when everything is printed */
    struct esdb_event e;
    int rc;

    if (!t->until_end)
        cmd_transform_report_failures();
    wait_for_memory(db, cursor);
    while (!cmd_stopped && !out->failed) {
        while ((rc = print_next(t, cursor, &e, &err)) == 0) {
            t->has_used_limit = t->o.limit > 0;
            if (++printed == t->o.limit)
                cmd_pipe_expect_end();
            if (printed == t->o.limit || cmd_stopped || out->failed)
                break;
            if ((bytes += e.data.len + e.metadata.len + 200) >= BOOKMARK_BYTES) {
                send_bookmark(t, db, cursor);
                bytes = 0;
            }
            if (printed % SAVE_EVENTS != 0)
                continue;
            if (es_untaken_count(&t->untaken) >= ES_UNTAKEN_MAX ? !await_reader(t, cursor)
                                                                : !keep_cursor(t, db, cursor))
                return;
            wait_for_memory(db, cursor);
        }
        if (rc == 0 || is_in_doubt())
            break;
        if (rc != ESDB_END) {
            if (!go_on(t, db, cursor, rc, &err))
                break;
            continue;
        }
        if (!keep_cursor(t, db, cursor))
            return;
        hint_at_start(t, db);
        if (t->until_end) {
            if (t->heartbeat)
                print_heartbeat(cursor);
            break;
        }
        if (!wait_for_more(t, db, cursor, &next_heartbeat, &err))
            break;
    }
    if (is_in_doubt())
        t->status = cmd_tail_check_doubts();
    await_reader(t, cursor);
    hint_at_start(t, db);
}

/* A client that has connected again continues at its last bookmark, but its file may be further back. The file stays as it is until
 * the reader has taken the earlier output. 0 or a code. */
static int use_pipe(struct tail *t) {
    t->untaken.pipe = cmd_is_served() ? cmd_pipe_begin_served() : t->pipe;
    if (!cmd_is_served() || !t->untaken.pipe || !t->has_cursor || t->untaken.pipe->count_printed() == 0)
        return 0;
    t->saved = (struct esdb_bookmark){0};
    return es_untaken_add(&t->untaken, 0, 0);
}

static void watch(void *context, int *timeout_ms) {
    const struct tail *t = context;

    cmd_link_watch();
    if (!t->until_end)
        cmd_tail_watch_node(t->db, true, timeout_ms);
}

/* Passes the events to the command. Progress is not saved, and failures are reported. Returns an exit status. */
static int execute(struct tail *t, esdb *db, esdb_cursor *cursor) {
    hint_at_start(t, db);
    t->o.cursor = cursor;
    t->o.consume.once = t->until_end;
    t->o.consume.save_events = UINT64_MAX;
    t->o.hooks.context = t;
    t->o.hooks.alive = watch;

    struct es_follower *f = es_follower_open(db, &t->o);

    if (!f)
        return cmd_report(-ENOMEM, NULL);

    int status = es_follower_state(f).failure == 0 ? cmd_tail_run_commands(t, f) : 0;
    struct es_follower_state end = es_follower_state(f);

    if (status == 0)
        status = cmd_report(end.failure, end.err);
    if (status == 0)
        status = end.parked > 0 || end.has_stopped ? ES_EXIT_EVENTS_FAILED : esdb_exit_status(end.passed_code);
    es_follower_close(f);
    return status;
}

/* Sets the range of the query: its beginning and, with --until-end, its end. 0 or a code. *missing: the exit status if
 * a stream does not exist. */
static int find_range(struct tail *t, esdb *db, int *missing, struct esdb_error *err) {
    uint64_t end;
    /* What was appended while a follower waited for its node is new to it. */
    int rc = t->waited_since_us > 0 && !t->until_end ? esdb_position_at(db, t->waited_since_us, &end, err)
                                                     : esdb_end_position(db, &end, err);

    if (t->has_cursor)
        t->q.since_us = 0; /* it only says where the first run begins */
    if (rc == 0 && t->has_cursor)
        t->q.from_position = cmd_within_link(t->saved.position);
    else if (rc == 0 && t->from_last)
        rc = find_last(t, db, end, err);
    else if (rc == 0 && t->has_from && t->from.position == ESDB_FROM_END)
        t->q.from_position = cmd_within_link(end);
    else if (rc == 0 && t->has_from)
        rc = cmd_find_from(db, &t->from, &t->q.from_position, err);
    if (rc != 0)
        return rc;
    if (!t->until_end) {
        if (!cmd_link_selected())
            cmd_check_streams(db, &t->q, "no such stream yet, waiting for it");
        if (!t->has_cursor)
            cmd_suggest_for_follower(db, &t->q);
        return 0;
    }
    *missing = cmd_link_selected() ? 0 : cmd_check_streams(db, &t->q, "no such stream");
    if (end == 0 || t->q.from_position >= end)
        t->q.limit = 0;
    else
        t->q.to_position = end - 1;
    return 0;
}

static bool has_found_nothing(const esdb_cursor *cursor) {
    struct esdb_explain x;

    esdb_cursor_explain(cursor, &x);
    return x.events == 0;
}

/* A follower lists events. Without a start that the user has named, it asks about what is left. */
static void check_start(const struct tail *t, esdb *db, const esdb_cursor *cursor) {
    struct esdb_query range = t->q;
    struct es_question question = es_question_of(&range, ES_LISTS, NULL, NULL, NULL);

    range.since_us = MAX(range.since_us, t->from.epoch_us);
    if (t->from.epoch_us > 0) /* its position is that of the first event which is left */
        range.from_position = 0;
    if (range.since_us > 0 || (t->from.is_position && t->from.position > 0))
        question.start = ES_STARTS_LATER;
    else if (t->from.is_position)
        question.start = ES_STARTS_AT_ZERO;
    if (question.start != ES_NO_START)
        (void)es_check_missing_events(db, &range, question, es_cursor_locations(cursor),
                                      false); /* the audience keeps it */
}

int cmd_tail_follow(esdb *db, struct tail *t) {
    struct esdb_error err = {0};
    const struct esdb_query asked = t->q;
    esdb_cursor *cursor;
    int rc, status, missing = 0;

    if ((t->cursor_file || cmd_is_served()) &&
        (status = cmd_tail_cursor_load(db, t->cursor_file, &t->has_cursor, &t->saved)) != 0)
        return status;
    t->q.flags |= cmd_has("no-archive") ? 0 : ESDB_WITH_ARCHIVES;
    if ((rc = find_range(t, db, &missing, &err)) != 0)
        return cmd_report(rc, &err);
    cmd_warn_of_unix_time(db, "from");
    if (!t->has_cursor && es_is_watched())
        t->unchecked_start_us = t->has_from ? t->from.epoch_us : asked.since_us;
    if ((status = cmd_tail_check_doubts()) != 0)
        return status;

    struct esdb_query followed = t->q;

    followed.flags |= ES_STOPS_BEFORE_DOUBT;
    if ((rc = esdb_cursor_resume(db, &followed, t->has_cursor ? &t->saved : NULL, 0, &cursor, &err)) != 0)
        return cmd_report(rc, &err);
    if (!t->has_cursor)
        check_start(t, db, cursor);
    if ((status = cmd_tail_check_doubts()) != 0) {
        esdb_cursor_close(cursor);
        return status;
    }
    if (t->executes)
        t->status = execute(t, db, cursor);
    else if ((t->status = cmd_report(use_pipe(t), NULL)) == 0)
        follow(t, db, cursor);
    es_buffer_release(&t->untaken.events);
    status = cmd_report_select(cursor);
    if (t->status == 0)
        t->status = status;
    if (t->status == 0 && missing == 0 && t->until_end && !cmd_stopped && has_found_nothing(cursor))
        cmd_suggest_for_empty(db, &t->q);
    else if (t->status == 0 && t->until_end)
        cmd_suggest_for_found(db, &t->q);
    esdb_cursor_close(cursor);
    return t->status != 0 ? t->status : missing; /* as in esdb-read: errors while reading take precedence */
}

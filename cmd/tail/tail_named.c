/* tail_named.c: esdb-tail --name: a durable subscription, whose events are printed, printed and acknowledged (tail_ack.c),
 * or passed to a command. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/options/long_running.h"
#include "cmd/output/transform.h"
#include "cmd/process/notify.h"
#include "cmd/process/served.h"
#include "cmd/select/as_of.h"
#include "cmd/select/file_names.h"
#include "cmd/select/link_option.h"
#include "cmd/select/misspelt.h"
#include "cmd/select/time_hints.h"
#include "cmd/tail/tail.h"
#include "libcore/base/shell_word.h"
#include "libcore/filter/mistakes.h"
#include "libcore/ops/own_node.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/subscription/foreign_names.h"

static int report(int rc, const struct esdb_error *err) {
    return rc == ES_NOT_WRITTEN ? ES_EXIT_SYSTEM : cmd_report(rc, err);
}

/* ---- the service manager ---- */

/* Only after a signal: the service may be a script that goes on when this run has ended. */
static void notify_if_stopped(struct tail *t) {
    if (cmd_stopped && !t->is_stopping && !cmd_lease_has_lapsed()) {
        cmd_notify("STOPPING=1");
        t->is_stopping = true;
    }
}

static void notify_alive(struct tail *t, int *timeout_ms) {
    notify_if_stopped(t);
    cmd_notify_alive(timeout_ms);
}

static void alive(void *context, int *timeout_ms) {
    struct tail *t = context;

    notify_alive(t, timeout_ms);
    if (!t->may_leave)
        cmd_tail_watch_node(t->db, false, timeout_ms);
}

/* The server checks the token before any event leaves, and a client may replace that token, and revoke the first. */
static void outlive_token(const struct tail *t) {
    es_append_for_token(t->db, NULL);
}

/* Reports READY while waiting for another holder, because that is what the user requested. */
static void stand_by(void *context, int *timeout_ms) {
    struct tail *t = context;

    if (!t->stands_by)
        cmd_notify(TAIL_STANDING_BY);
    t->stands_by = true;
    outlive_token(t);
    notify_alive(t, timeout_ms);
    cmd_tail_watch_node(t->db, true, timeout_ms);
}

static void advise_retry(void *context) {
    static bool has_advised;
    const struct tail *t = context;

    if (!has_advised)
        cmd_message("%s: to deliver parked events again, run: esdb-sub parked retry --every -S %s %s", t->name,
                    ES_SHELL_WORD(cmd_store_label(t->db)), ES_SHELL_OPERAND(t->name));
    has_advised = true;
}

/* ---- printing ---- */

static int write_printed(struct tail *t) {
    t->printed = 0;
    if (cmd_print_written() != 0)
        return ES_NOT_WRITTEN;
    cmd_lease_note_output(false);
    return 0;
}

static int park_failed(void *context, const struct es_jq_failed_event *failed) {
    struct tail *t = context;
    int rc = es_follower_park_unprinted(t->follower, &failed->event, failed->reason);

    if (rc == 0 && t->pull && !failed->has_output && t->demand < UINT64_MAX)
        t->demand++;
    return rc;
}

/* Runs before every checkpoint, which therefore passes only events that were written or parked. */
static int write_out(void *context) {
    int rc = write_printed(context);

    return rc != 0 ? rc : cmd_transform_pass_failures(park_failed, context);
}

static int print(void *context, const struct esdb_event *e) {
    struct cmd_out *out = cmd_stdout();
    struct tail *t = context;

    cmd_lease_note_output(true);
    cmd_tail_announce_event(t, e->position);
    if (++t->total == t->o.limit)
        cmd_pipe_expect_end();
    cmd_tail_print_event(out, e);
    if (t->o.has_queue_max && ++t->printed >= t->o.queue.max)
        write_printed(t);
    return out->failed ? ES_NOT_WRITTEN : 0;
}

static size_t count_unwritten(void) {
    return cmd_stdout()->len;
}

static bool is_blocked(int timeout_ms) {
    cmd_print_flush(cmd_stdout());
    return poll(&(struct pollfd){cmd_stdout()->fd, POLLOUT, 0}, 1, timeout_ms) == 0;
}

static void print_all(struct es_follower *f) {
    es_follower_print(f, &(struct es_printer){print, count_unwritten, is_blocked});
    if (esdb_exit_status(es_follower_state(f).failure) == ES_EXIT_INCOMPLETE &&
        es_audience_check(es_audience(), NULL) == 0) {
        cmd_print_flush(cmd_stdout());
        cmd_stdout()->len = 0; /* the reader is too slow for the rest */
    }
}

/* ---- following ---- */

/* Delivers the events, and saves the last checkpoint. Returns an exit status. */
static int deliver(struct tail *t, struct es_follower *f) {
    struct esdb_error err = {0};
    bool input_has_ended = false;
    int of_commands = 0;

    t->follower = f;
    if (cmd_is_served())
        t->pipe = cmd_pipe_begin_served();
    es_follower_use_pipe(f, t->pipe);
    if (!t->o.is_dry_run)
        cmd_transform_keep_failures();
    if (t->executes)
        of_commands = cmd_tail_run_commands(t, f);
    else if (t->acks_by_stdin || t->pull)
        input_has_ended = cmd_tail_read_answers(t, f);
    else
        print_all(f);

    struct es_follower_state end = es_follower_state(f);
    int status = report(end.failure, end.err);

    if (end.is_stuck)
        cmd_message("%s: stopped before %s; 'esdb-sub seek' can move it past", t->name,
                    end.failure == ESDB_ECORRUPT ? "the damage" : "that event");

    int of_saving = report(es_follower_save_last(f, &err), &err);

    status = status ? status : of_saving;
    if (input_has_ended && end.unanswered > 0 && !cmd_stopped) {
        cmd_message("%s: standard input ended, %llu events are not acknowledged", t->name,
                    (unsigned long long)end.unanswered);
        return status ? status : ES_EXIT_INCOMPLETE;
    }
    return status ? status : of_commands;
}

/* A group's lease is not one member's to give up, and what standard input says belongs to one run. These stay with their node as
 * long as the lease lasts. */
static void prepare_to_move(struct tail *t, esdb_subscription *held) {
    if (t->o.consume.group || t->acks_by_stdin || t->pull || t->o.is_dry_run)
        return;
    cmd_lease_send_claim(held);
    t->may_leave = cmd_tail_leave_with_node(t->db);
}

/* A selector that was recorded with a mistake would pass the intended events for good. */
static int check_selector(const struct tail *t, struct es_follower *f) {
    struct esdb_error err = {0};
    esdb_selector *selector;

    if (esdb_selector_read(fmt_text(es_follower_state(f).selector), &selector, NULL) != 0)
        return 0;

    const struct esdb_query *q = esdb_selector_query(selector);

    es_warn_of_absent_link_stream(t->db, q);
    es_warn_of_foreign_names(q);
    cmd_suggest_for_found(t->db, q);

    const int rc = es_refuse_mistakes(q, &err);

    esdb_selector_close(selector);
    return cmd_report(rc, &err);
}

static int follow(struct tail *t, struct es_follower *f) {
    int status = check_selector(t, f);

    if (status != 0)
        return status;
    outlive_token(t);
    cmd_notify(TAIL_FOLLOWING);
    cmd_tail_send_history(t->db, 0);
    if (cmd_tail_follows(t) && cmd_client_variable("MAY_MOVE"))
        cmd_wait_long();
    prepare_to_move(t, es_follower_state(f).sub);

    status = deliver(t, f);

    struct es_follower_state end = es_follower_state(f);

    t->has_parked |= end.parked > 0;
    if (status == 0 && (t->has_parked || end.has_stopped))
        status = ES_EXIT_EVENTS_FAILED;
    notify_if_stopped(t);

    struct esdb_explain read;

    esdb_cursor_explain(end.cursor, &read);

    int of_select = read.failed > end.unselected_earlier ? cmd_report_failed_select(&read) : 0;

    status = status ? status : of_select;
    return status == 0 && t->exit_status && end.settled == 0 ? ES_EXIT_NOT_FOUND : status;
}

/* Removing the subscription would drop its parked events, which lie before the checkpoint. */
static void advise_repartitioning(esdb *db, const char *name, uint64_t checkpoint) {
    struct esdb_parked_entry *list = NULL;
    struct esdb_error err = {0};
    size_t parked = 0;
    int rc = esdb_parked_list(db, fmt_text(name), &list, &parked, &err);

    free(list);
    if (rc != 0)
        cmd_report(rc, &err);
    else if (parked > 0)
        cmd_message(
            "repartitioning it would drop %zu parked event%s; first run: esdb-sub parked retry --every -S %s %s; "
            "then follow it as before until none is left, and repeat this command",
            parked, parked == 1 ? "" : "s", ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(name));
    else
        cmd_message("to repartition it, stop all its followers, and run: esdb-sub remove -S %s %s; "
                    "then begin with --from pos:%llu",
                    ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(name), (unsigned long long)checkpoint);
}

static const char *start_option(void) {
    return cmd_has("from") ? "--from" : "--since";
}

/* Explains why the subscription cannot be followed, and what to do. Returns an exit status. */
static int explain(esdb *db, const struct tail *t, const struct es_follower_state *s) {
    struct esdb_subscription_info info;
    const char *name = t->name;
    char *json;

    if (s->refusal == ES_REFUSED_ABSENT) {
        cmd_message("%s: no such subscription; to create it, name streams or use --all", name);
        return ES_EXIT_NOT_FOUND;
    }
    if (s->refusal == ES_REFUSED_HELD)
        return t->if_free ? 0 : report(s->failure, s->err);
    if (s->refusal == ES_NOT_REFUSED || esdb_subscription_info(s->sub, &info, NULL) != 0)
        return report(s->failure, s->err);
    if (s->refusal == ES_REFUSED_SELECTOR) {
        cmd_message("%s: exists with a different selector; use --change to replace it", name);
        if (t->has_from)
            cmd_message(
                "with --change, %s also moves the checkpoint, which skips or replays events; leave it out of that "
                "run to continue where the subscription is",
                start_option());
        cmd_message("recorded: %.*s", (int)info.selector.len, info.selector.at);
        if (esdb_selector_write(&t->q, &json, NULL) == 0) {
            cmd_message("given:    %s", json);
            free(json);
        }
        return ES_EXIT_USAGE;
    }
    if (info.group)
        cmd_message("%s: is shared by a group", name);
    else if (info.parts)
        cmd_message("%s: has %u partitions; follow them with --partition 1/%u to %u/%u", name, info.parts, info.parts,
                    info.parts, info.parts);
    else
        cmd_message("%s: is not partitioned", name);
    if (!t->o.is_dry_run)
        advise_repartitioning(db, name, info.position);
    else if (info.parts > 0 && !info.group)
        cmd_message("a dry run shows one partition at a time, such as --partition 1/%u", info.parts);
    else
        cmd_message("to see what waits, leave out %s", t->o.consume.group ? "--group" : "--partition");
    return ES_EXIT_USAGE;
}

/* A subscription does not store where its link starts, so it must not begin before that. Returns an exit status. */
static int set_start(esdb *db, struct tail *t) {
    struct esdb_consume_options *o = &t->o.consume;
    struct esdb_error err = {0};

    o->seek = t->has_from;
    if (cmd_within_link(0) > 0 && t->from.epoch_us <= es_clock_us()) /* a future time must get its warning */
        return cmd_report(cmd_find_from(db, &t->from, &o->from_position, &err), &err);
    o->from_position = t->from.position;
    o->from_us = t->from.epoch_us;
    return 0;
}

/* Only for people: a script may well give the same command line for the first run and for all later ones. */
static void hint_at_slips(esdb *db, const struct tail *t) {
    esdb_subscription *s = NULL;

    if (!es_is_watched())
        return;
    if (t->o.consume.query)
        cmd_suggest_for_follower(db, &t->q);

    int rc = t->o.consume.change ? ESDB_ENOTFOUND : esdb_subscription_open(db, fmt_text(t->name), 0, &s, NULL);

    if (rc == ESDB_ENOTFOUND && t->o.consume.query)
        cmd_hint_at_start_time(db, &t->q, t->from.epoch_us);
    if (rc == ESDB_ENOTFOUND)
        cmd_hint_at_file_names(db, &t->q);
    else if (rc == 0 && t->has_from)
        es_hint("%s continues at its checkpoint; to move it with %s, add --change", t->name, start_option());
    esdb_subscription_close(s);
}

/* A timer starts the next run although nobody has decided to go on after --park stop. */
static bool stays_stopped(void) {
    const char *wanted = cmd_is_served() ? cmd_client_variable("STAY_STOPPED") : getenv("ESDB_STAY_STOPPED");

    return wanted && strcmp(wanted, "1") == 0;
}

/* Returns whether a delivery with this exit status may have ended only for the lack of a cluster. */
static bool may_continue(const struct es_follower *f, int status) {
    if (es_follower_state(f).has_stopped)
        return false;
    return status == 0 || status == ES_EXIT_UNAVAILABLE || status == ES_EXIT_UNKNOWN || status == ES_EXIT_EVENTS_FAILED;
}

/* Sets the exit status. Returns whether to begin again, because the lease has run out. */
static bool hold_and_follow(esdb *db, struct tail *t, int *status) {
    struct es_follower *f = es_follower_open(db, &t->o);
    bool again = false;

    if (!f) {
        *status = cmd_report(-ENOMEM, NULL);
        return false;
    }

    struct es_follower_state opened = es_follower_state(f);

    if (opened.failure != 0)
        *status = explain(db, t, &opened);
    else if (opened.has_stopped)
        *status = ES_EXIT_EVENTS_FAILED;
    else
        *status = opened.cursor ? follow(t, f) : 0;
    if (cmd_lease_has_lapsed() && may_continue(f, *status))
        again = cmd_lease_begin_again(t, f);
    else
        *status = cmd_lease_end(t, *status);
    es_follower_close(f);
    return again;
}

/* Returns an exit status. */
static int choose_name(esdb *db, struct tail *t) {
    struct esdb_error err = {0};
    esdb_subscription *s = NULL;
    int rc = esdb_subscription_open(db, fmt_text(t->name), 0, &s, &err);

    esdb_subscription_close(s);
    cmd_tail_choose_name(t, rc != ESDB_ENOTFOUND);
    return rc == ESDB_ENOTFOUND ? 0 : cmd_report(rc, &err);
}

int cmd_tail_named(esdb *db, struct tail *t) {
    struct esdb_bookmark sent;
    bool was_sent = false;
    int status = set_start(db, t);

    if (status == 0 && t->instance)
        status = choose_name(db, t);
    if (status == 0 && cmd_is_served())
        status = cmd_tail_cursor_load(db, NULL, &was_sent, &sent);
    else if (status == 0 && t->executes) /* a typo must not create a subscription */
        status = es_follower_check_command(&t->o);
    if (status != 0)
        return status;
    if (!was_sent) /* otherwise the client has only connected again */
        hint_at_slips(db, t);
    if ((status = cmd_tail_check_doubts()) != 0)
        return status;
    if (cmd_is_served() && !t->executes && !t->acks_by_stdin && !t->o.is_dry_run)
        cmd_served_confirm_output();
    t->o.hooks =
        (struct es_consumer_hooks){t, t->executes ? NULL : write_out, stand_by, alive, cmd_lease_keep, advise_retry};
    t->o.parking.stays_stopped = stays_stopped();
    t->o.parking.store = cmd_store_label(db);
    t->o.command.stop_before = cmd_lease_until;
    if (!t->o.consume.group)
        t->o.given_up = cmd_lease_given_up();
    while (hold_and_follow(db, t, &status)) {
        t->o.consume.query = NULL; /* the subscription is neither created nor changed a second time */
        t->o.consume.change = false;
    }
    return status;
}

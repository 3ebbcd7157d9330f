/* tail_remote.c: esdb-tail on a store at an address. See tail.h, and cmd/remote/README.md.
 *
 * When the connection is lost, the tool is started again, at any of the addresses. A subscription continues at its checkpoint,
 * unless the store lacks the events before its last bookmark. In a cluster, the new run takes over the lease of the last one.
 * Without a name, the served tool sends bookmarks; output is held back until the next one, so that none is repeated. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/options/long_running.h"
#include "cmd/output/cloudevents.h"
#include "cmd/process/notify.h"
#include "cmd/select/consistency.h"
#include "cmd/select/file_names.h"
#include "cmd/tail/tail_calls.h"

#define FULL_MS 20    /* while the tool does not read its input */
#define STOP_MS 10000 /* after a signal: how long the server may be silent */

struct following {
    struct tail *t;
    struct cmd_run run;
    struct cmd_attempts attempts;
    char cursor[TAIL_CURSOR_ROOM];
    bool has_cursor;
    char claim[TAIL_CLAIM_ROOM]; /* "": none */
    struct es_buffer held;       /* packets since the last bookmark */
    bool is_established;         /* a run has begun to follow */
    bool was_served;             /* a run has begun to follow, or to stand by */
    bool has_asked;              /* this run takes account of what the reader of the pipe has taken */
    uint64_t began_ms;
    bool can_continue, is_interrupted, is_stopping;

    char input[4096]; /* with --ack stdin and --pull */
    struct esdb_text unsent;
    bool passes_input;
};

/* ---- packets ---- */

static void carry_out(struct following *f, const struct sv_packet *p) {
    if (p->type == RUN_MESSAGE && cmd_pipe_has_lost_reader())
        return;
    cmd_run_show(&f->run, p);
    if (cmd_pipe_is_cut() && !f->has_asked) { /* the server would take the output for delivered */
        if (cmd_pipe_has_lost_reader())
            cmd_end_by_signal(SIGPIPE);
        exit(cmd_finish(0));
    }
    if (p->type == RUN_CURSOR && f->t->cursor_file && cmd_tail_cursor_write(f->t->cursor_file, p->text) != 0)
        exit(cmd_finish(ES_EXIT_SYSTEM));
}

static void release_held(struct following *f) {
    struct sv_packet p;

    for (struct esdb_text rest = cmd_buffer_text(&f->held); sv_packet_take(&rest, &p);)
        carry_out(f, &p);
    f->held.len = 0;
}

static void renew_attempts(struct following *f) {
    f->was_served = true;
    f->attempts = (struct cmd_attempts){.retry_ms = cmd_tail_follows(f->t) ? UINT64_MAX : CMD_RETRY_MS};
}

static void establish(struct following *f) {
    if (f->is_interrupted)
        cmd_message("continuing at %s", cmd_address()->text);
    f->is_interrupted = false;
    f->is_established = true;
    renew_attempts(f);
}

static void take_packet(void *context, const struct sv_packet *p) {
    struct following *f = context;

    if (p->type == RUN_BOOKMARK || p->type == RUN_LAST_BOOKMARK) {
        establish(f);
        release_held(f);
        f->can_continue = p->type == RUN_BOOKMARK;
        f->has_cursor = p->text.len > 0;
        snprintf(f->cursor, sizeof f->cursor, "%.*s", (int)p->text.len, p->text.at);
    } else if (p->type == RUN_CLAIM) {
        snprintf(f->claim, sizeof f->claim, "%.*s", (int)p->text.len, p->text.at);
    } else if (p->type == RUN_NOTIFY && fmt_text_begins(p->text, TAIL_FOLLOWING)) {
        establish(f);
        cmd_notify(TAIL_FOLLOWING);
    } else if (p->type == RUN_NOTIFY && fmt_text_begins(p->text, TAIL_STANDING_BY)) {
        renew_attempts(f);
        cmd_notify(TAIL_STANDING_BY);
    } else if (!f->t->name && !f->t->executes) {
        sv_packet_add(&f->held, p->type, p->text);
    } else {
        carry_out(f, p);
    }
}

/* ---- one run ---- */

/* A subscription is not changed a second time. Its last holder, which the server may not have given up yet, is waited for. */
static int begin(struct following *f) {
    const struct tail *t = f->t;
    struct es_buffer request = {0};
    int rc;

    cmd_record_write(&request, f->is_established ? "change" : NULL);
    if (f->is_established && t->name && !t->o.consume.group && !t->if_free)
        cmd_add_option(&request, "wait", NULL);
    cmd_add_variable(&request, "CURSOR_FILE", t->cursor_file);
    cmd_add_variable(&request, "CURSOR", f->has_cursor ? f->cursor : NULL);
    cmd_add_variable(&request, "CLAIM", f->claim[0] ? f->claim : NULL);
    if (t->o.command.mode != ES_COMMAND_NONE)
        cmd_add_variable(&request, "COMMAND", t->o.command.mode == ES_COMMAND_LOOP ? "exec-loop" : "exec");
    cmd_add_variable(&request, "FILES", t->name && !f->is_established ? cmd_file_operands() : NULL);
    cmd_add_variable(&request, "STAY_STOPPED", f->is_established ? NULL : getenv("ESDB_STAY_STOPPED"));
    cmd_add_variable(&request, "TO_PIPE", t->pipe ? "1" : NULL);
    cmd_add_variable(&request, "MAY_MOVE", cmd_address_count() > 1 ? "1" : NULL);
    f->run.at_once = cmd_prefers_next_address(&f->attempts, t->name || f->is_established || cmd_wants_consistency());
    rc = cmd_run_begin(&f->run, cmd_buffer_text(&request));
    es_buffer_release(&request);
    f->held.len = 0;
    f->has_asked = false;
    return rc;
}

static int pass_input(struct following *f, bool is_readable) {
    ssize_t n = is_readable ? read(STDIN_FILENO, f->input, sizeof f->input) : 0;

    if (is_readable && n < 0 && (errno == EINTR || errno == EAGAIN))
        return 0;
    if (is_readable)
        f->unsent = (struct esdb_text){f->input, n > 0 ? (size_t)n : 0};
    else if (f->unsent.len == 0)
        return 0;
    f->passes_input = f->unsent.len > 0;
    return cmd_run_input(&f->run, &f->unsent);
}

/* Waits for the server, for standard input, or for a signal. What was acknowledged before a signal is sent before it. */
static int wait_for_more(struct following *f) {
    bool reads = f->passes_input && f->is_established && f->unsent.len == 0;
    struct pollfd fds[] = {{f->run.down.fd, POLLIN, 0}, {reads ? STDIN_FILENO : -1, POLLIN, 0}};
    int rc, timeout_ms = f->unsent.len > 0 ? FULL_MS : ES_CONSUMER_SLICE_MS;

    if (cmd_stopped && !f->is_stopping)
        timeout_ms = 0;
    cmd_notify_alive(&timeout_ms);
    poll(fds, 2, timeout_ms);
    if ((rc = pass_input(f, fds[1].revents != 0)) != 0 || !cmd_stopped || f->is_stopping)
        return rc;
    f->is_stopping = true;
    f->run.down.heard_ms = es_monotonic_ms();
    f->run.down.silence_ms = STOP_MS;
    cmd_notify("STOPPING=1");
    return f->is_established && f->run.id[0] ? cmd_run_stop(&f->run) : -ECANCELED;
}

/* Questions may follow one another without a pause, so a signal is passed on here too. */
static int answer_about_pipe(struct following *f, struct esdb_text question) {
    struct es_buffer answer = {0};

    f->has_asked = true;
    cmd_pipe_answer(question, &answer);
    cmd_notify_alive(&(int){0});

    int rc = cmd_run_control(&f->run, cmd_buffer_text(&answer));

    es_buffer_release(&answer);
    return rc == 0 && cmd_stopped && !f->is_stopping ? wait_for_more(f) : rc;
}

/* The server checks the token for the name, so the client must choose it. A dry run tells whether the subscription exists; one that the
 * token does not cover cannot be meant. */
static int choose_name(struct following *f) {
    struct es_buffer request = {0};
    struct sv_packet p;

    cmd_add_option(&request, "name", f->t->name);
    cmd_add_option(&request, "dry-run", NULL);
    cmd_add_option(&request, "limit", "1");

    int rc = cmd_run_begin(&f->run, cmd_buffer_text(&request));

    es_buffer_release(&request);
    while ((rc == 0 || rc == ESDB_PAUSED) && !cmd_stopped)
        rc = cmd_run_next(&f->run, ES_CONSUMER_SLICE_MS, &p);
    if (cmd_stopped)
        return -ECANCELED;
    if (rc == ESDB_END && f->run.status == ES_EXIT_UNAVAILABLE)
        return cmd_remote_fail(&f->run.err, ESDB_EUNAVAILABLE, "the store is not available");
    if (rc != ESDB_END && rc != ESDB_EDENIED)
        return rc;
    cmd_tail_choose_name(f->t, rc == ESDB_END && f->run.status != ES_EXIT_NOT_FOUND);
    f->run.err = (struct esdb_error){0};
    return 0;
}

static int follow_once(struct following *f) {
    struct sv_packet p;
    int rc = f->t->instance ? choose_name(f) : 0;

    if (rc == 0)
        rc = begin(f);
    while (rc == 0) {
        if ((rc = cmd_run_next(&f->run, 0, &p)) == ESDB_PAUSED) {
            rc = wait_for_more(f);
        } else if (rc == 0 && p.type == RUN_CALLS && f->t->executes) {
            cmd_cloudevents_set_store_id(p.text);
            rc = cmd_tail_call(f->t, &f->run, take_packet, f);
        } else if (rc == 0 && p.type == RUN_ASK_UNREAD && f->t->pipe) {
            rc = answer_about_pipe(f, p.text);
        } else if (rc == 0) {
            take_packet(f, &p);
            if (p.type == RUN_OUTPUT_CONFIRMED)
                rc = cmd_run_control(&f->run, (struct esdb_text){"w\0\0\0\0", 5});
        }
    }
    return rc;
}

/* ---- one run after the other ---- */

/* A token may expire while the reader of the output pauses. If it is refused for good, the next run does not start. */
static bool is_worth_another(const struct following *f, int rc) {
    if (!f->can_continue || (f->is_established && (f->t->acks_by_stdin || f->t->pull)))
        return false; /* what standard input says belongs to the run that is lost */
    if (f->is_established && f->t->o.is_dry_run)
        return false; /* it would print the same events again */
    if (cmd_run_is_out_of_reach(&f->run))
        return false;
    if (rc == ESDB_END)
        return cmd_run_may_move(&f->run, &f->attempts) ||
               (f->is_interrupted && f->run.status == ES_EXIT_UNAVAILABLE && !f->t->if_free);
    return rc == ESDB_EUNAVAILABLE || rc == ESDB_EUNKNOWN || (rc == ESDB_EDENIED && f->run.id[0]);
}

/* A signal is the normal end of a follower, also of one that a server is just starting, but not of one that has only waited. */
static int conclude_after_signal(const struct following *f) {
    if (f->was_served || cmd_pipe_has_lost_reader() ||
        (f->run.id[0] && es_monotonic_ms() - f->began_ms < ES_USUAL_WAIT_MS))
        return 0;
    cmd_message("%s: stopped before the store was available; no events were read", cmd_address()->text);
    return ES_EXIT_UNAVAILABLE;
}

static int conclude(struct following *f, int rc) {
    if (rc == ESDB_END) {
        release_held(f);
        return f->run.status;
    }
    if (cmd_stopped)
        return conclude_after_signal(f);
    return cmd_report(rc == ESDB_EUNKNOWN ? ESDB_EUNAVAILABLE : rc, &f->run.err);
}

int cmd_tail_remote(struct tail *t) {
    struct following f = {
        .t = t,
        .attempts = {.retry_ms = cmd_tail_follows(t) ? (uint64_t)cmd_first_timeout_ms() : CMD_RETRY_MS},
        .began_ms = es_monotonic_ms(),
        .can_continue = true,
        .passes_input = t->acks_by_stdin || t->pull};
    int rc, status = t->executes ? es_follower_check_command(&t->o) : 0;

    if (status != 0 ||
        (t->cursor_file && (status = cmd_tail_cursor_read(t->cursor_file, f.cursor, &f.has_cursor)) != 0))
        return status;
    if ((status = cmd_tail_check_doubts()) != 0)
        return status;
    while (is_worth_another(&f, rc = follow_once(&f)) && !cmd_stopped) {
        if (f.is_established && !f.is_interrupted && rc != ESDB_END)
            cmd_message("%s; reconnecting", f.run.err.text);
        f.is_interrupted = f.is_established;
        f.attempts.declines += f.run.was_declined;
        if (!cmd_try_again(&f.attempts, &f.run.err))
            break;
    }
    status = conclude(&f, rc);
    es_buffer_release(&f.held);
    cmd_run_release(&f.run);
    return status;
}

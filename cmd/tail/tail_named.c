/* tail_named.c: esdb-tail --name: a durable subscription. The checkpoint advances after the lines before it were
 * written out. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/process/notify.h"
#include "cmd/process/served.h"
#include "cmd/select/as_of.h"
#include "cmd/tail/tail_named.h"

#define ATOMIC_WRITE 4096 /* bytes that a pipe accepts at once if it accepts any */
#define CLOCK_EVENTS 64   /* between two checks of the clock */

#define NOT_WRITTEN (-20000) /* a code of write_out(): the failure was already reported */

int cmd_named_status(struct named *n, int rc) {
    int status = rc == NOT_WRITTEN ? 1 : rc < 0 ? cmd_report(rc, &n->p.c.err) : 0;

    if (rc < 0)
        n->p.c.failure = rc == NOT_WRITTEN ? -EIO : rc;
    n->p.c.err = (struct esdb_error){0};
    return status;
}

void cmd_named_alive(struct named *n, int *timeout_ms) {
    if (cmd_stopped && !n->stopping) {
        cmd_notify("STOPPING=1");
        n->stopping = true;
    }
    cmd_notify_alive(timeout_ms);
}

int cmd_named_save_when_due(struct named *n, uint64_t position, int *timeout_ms) {
    cmd_named_alive(n, timeout_ms);
    return cmd_named_status(n, es_consumer_save_when_due(&n->p.c, position, timeout_ms));
}

int cmd_named_cursor_failed(struct named *n, int rc) {
    int status = cmd_named_status(n, rc);

    if (rc == ESDB_ECORRUPT || (rc == ESDB_EINVALID && rc == n->p.c.stuck.code))
        cmd_message("%s: stopped before %s; 'esdb-sub seek' can move it past", n->t->name,
                    rc == ESDB_ECORRUPT ? "the damage" : "that event");
    return status;
}

bool cmd_named_finished(struct named *n, int *status) {
    int rc = es_consumer_finished(&n->p.c);

    *status = cmd_named_status(n, rc);
    return rc != 0;
}

/* ---- printing ---- */

static int print(struct named *n, const struct esdb_event *e) {
    struct es_consumer *c = &n->p.c;
    struct cmd_out *out = cmd_stdout();
    int timeout_ms = ES_CONSUMER_SLICE_MS;

    cmd_tail_mark_history(c->db, e->position);
    cmd_print_event(out, e);
    es_consumer_counts(c, e->stream_id)->delivered++;
    es_consumer_settle(c, e->stream_id, e->position);
    if (n->t->has_max_queue && ++n->printed >= n->t->max_queue) {
        n->printed = 0;
        cmd_print_written();
    }
    if (out->failed)
        return 1;
    if (c->unsaved < c->o->save_events && (c->group ? c->settled : c->unsaved) % CLOCK_EVENTS)
        return 0;
    return cmd_named_save_when_due(n, es_consumer_position(c), &timeout_ms);
}

static bool print_retry(void *context, const struct esdb_event *e) {
    struct named *n = context;

    cmd_print_event(cmd_stdout(), e);
    es_consumer_counts(&n->p.c, e->stream_id)->retried++;
    if (n->p.c.group) /* it is printed, so its partition can be released */
        es_group_settle(&n->p.c, e->stream_id, e->position, false);
    return true;
}

/* Prints parked events that must be delivered again. */
static int print_retries(struct named *n) {
    int rc = es_consumer_give_retries(&n->p.c, print_retry, n);

    if (rc == 0 && n->p.c.retry_count > 0 && cmd_print_written() != 0)
        return 1;
    while (rc == 0 && n->p.c.retry_count > 0)
        rc = es_consumer_retried(&n->p.c, n->p.c.retries[0]);
    return cmd_named_status(n, rc);
}

/* Handles the end of the available events. Returns -1 to continue, otherwise the exit status. */
static int idle(struct named *n) {
    struct es_consumer *c = &n->p.c;
    int rc, status, timeout_ms = ES_CONSUMER_SLICE_MS;

    if (cmd_print_written() != 0)
        return 1;
    if ((status = print_retries(n)) != 0)
        return status;
    if (cmd_stopped || cmd_named_finished(n, &status))
        return status;
    if ((status = cmd_named_save_when_due(n, es_consumer_position(c), &timeout_ms)) != 0)
        return status;
    if (es_consumer_again(c))
        return -1;
    if (c->o->once) {
        es_consumer_nap(timeout_ms);
        return -1;
    }
    rc = esdb_cursor_wait(es_consumer_cursor(c), timeout_ms, &c->err);
    if (rc == 0)
        es_consumer_more(c);
    if (rc == 0 && c->unsaved == 0)
        rc = es_consumer_look(c); /* the wake-up may come from a process that takes over the subscription */
    return rc >= 0 ? -1 : cmd_named_status(n, rc);
}

/* Waits until the reader accepts output, and scans new events meanwhile. Returns 0 or an exit status. */
static int wait_for_reader(struct named *n) {
    struct es_consumer *c = &n->p.c;
    struct cmd_out *out = cmd_stdout();
    struct pollfd p = {out->fd, POLLOUT, 0};
    int rc, timeout_ms = ES_CONSUMER_BUSY_MS;

    if (!c->queue || (out->len < ATOMIC_WRITE && !es_queue_empty(c)))
        return 0;
    cmd_print_flush(out);
    while (!cmd_stopped && poll(&p, 1, timeout_ms) == 0) {
        timeout_ms = ES_CONSUMER_BUSY_MS;
        cmd_named_alive(n, &timeout_ms);
        es_consumer_more(c);
        if ((rc = es_queue_look(c)) != 0 || (rc = es_consumer_record_dropped(c)) != 0)
            return cmd_named_status(n, rc);
    }
    if (cmd_stopped)
        return 0;
    if (cmd_print_written() != 0)
        return 1;
    c->written = es_consumer_position(c);
    return 0;
}

/* Saves the last checkpoint. After an overflow, output that was not written out may never be read, so it does not count
 * as delivered. */
static int end(struct named *n, int status) {
    int rc;

    if (status == 9) {
        cmd_print_flush(cmd_stdout());
        cmd_stdout()->len = 0;
        rc = es_consumer_save_written(&n->p.c);
    } else {
        rc = es_consumer_save(&n->p.c, es_consumer_position(&n->p.c));
    }
    rc = cmd_named_status(n, rc);
    return status > 0 ? status : rc;
}

static int print_all(struct named *n) {
    struct es_consumer *c = &n->p.c;
    struct esdb_event e;
    int status = -1, timeout_ms;

    while (status < 0 && !cmd_stopped) {
        int rc = es_consumer_next(c, &e);

        if (rc == 0) {
            if ((rc = print(n, &e)) != 0 || (rc = wait_for_reader(n)) != 0)
                status = rc;
        } else if (rc == ESDB_PAUSED || rc == ES_UNSELECTED) {
            timeout_ms = 0;
            if ((rc = cmd_named_save_when_due(n, es_consumer_position(c), &timeout_ms)) != 0)
                status = rc;
        } else if (rc == ESDB_END) {
            status = idle(n);
        } else {
            status = cmd_named_cursor_failed(n, rc);
        }
    }
    return status <= 0 || status == 5 || status == 8 || status == 9 ? end(n, status) : status;
}

/* ---- passing events to a command ---- */

int cmd_named_save_last(struct named *n, int status) {
    int last = status == 6 || status == 4 ? 0 : cmd_named_status(n, es_consumer_save(&n->p.c, es_pull_position(&n->p)));

    return status ? status : last;
}

static uint64_t lease_until(void *context) {
    return cmd_lease_until(context);
}

static int deliver(struct named *n) {
    int stopped, rc;

    n->t->command.stop_before = lease_until;
    rc = cmd_tail_run_commands(n->t, &n->p, &stopped);
    rc = cmd_named_save_last(n, rc < 0 ? cmd_named_cursor_failed(n, rc) : 0);
    return rc ? rc : stopped;
}

/* ---- following ---- */

static int write_out(void *context) {
    struct named *n = context;

    n->printed = 0;
    return cmd_print_written() == 0 ? 0 : NOT_WRITTEN;
}

/* Reports READY while waiting for another holder, because that is what the user requested. */
static void stand_by(void *context, int *timeout_ms) {
    struct named *n = context;

    if (!n->stands_by)
        cmd_notify(TAIL_STANDING_BY);
    n->stands_by = true;
    cmd_named_alive(n, timeout_ms);
}

static void alive(void *context, int *timeout_ms) {
    cmd_named_alive(context, timeout_ms);
}

static int keep_lease(void *context) {
    return cmd_lease_keep(context);
}

/* Explains why the subscription cannot be followed, and what to do. Returns an exit status. */
static int explain(struct named *n, int rc) {
    struct esdb_subscription_info info;
    const char *name = n->t->name;
    char *json;

    if (n->p.c.refusal == ES_REFUSED_ABSENT) {
        cmd_message("%s: no such subscription; to create it, name streams or use --all", name);
        return 4;
    }
    if (n->p.c.refusal == ES_REFUSED_HELD)
        return n->t->if_free ? 0 : cmd_named_status(n, rc);
    if (n->p.c.refusal == ES_NOT_REFUSED || esdb_subscription_info(n->p.c.sub, &info, NULL) != 0)
        return cmd_named_status(n, rc);
    if (n->p.c.refusal == ES_REFUSED_SELECTOR) {
        cmd_message("%s: exists with a different selector; use --change to replace it", name);
        cmd_message("recorded: %.*s", (int)info.selector.len, info.selector.at);
        if (esdb_selector_write(&n->t->q, &json, NULL) == 0) {
            cmd_message("given:    %s", json);
            free(json);
        }
        return 2;
    }
    if (info.group)
        cmd_message("%s: is shared by a group", name);
    else if (info.parts)
        cmd_message("%s: has %u partitions; follow them with --partition 1/%u to %u/%u", name, info.parts, info.parts,
                    info.parts, info.parts);
    else
        cmd_message("%s: is not partitioned", name);
    cmd_message("to repartition it, stop all its followers, run 'esdb-sub remove %s', and begin with --from pos:%llu",
                name, (unsigned long long)info.position);
    return 2;
}

static void check_selector(const struct es_consumer *c) {
    esdb_selector *selector;

    if (esdb_selector_read(fmt_text(c->selector), &selector, NULL) != 0)
        return;
    cmd_warn_of_absent_link_stream(c->db, esdb_selector_query(selector));
    esdb_selector_close(selector);
}

static int follow(struct named *n) {
    const struct tail *t = n->t;
    int last, status;

    check_selector(&n->p.c);
    cmd_notify(TAIL_FOLLOWING);
    cmd_tail_mark_history(n->p.c.db, 0);
    status = t->command.mode != ES_COMMAND_NONE ? deliver(n)
             : t->acks_by_stdin || t->pull      ? cmd_named_acked(n)
                                                : print_all(n);
    if (status == 0 && n->p.c.parked > 0)
        status = 123;
    if (!n->stopping)
        cmd_notify("STOPPING=1");
    last = cmd_report_select(n->p.c.cursor);
    if (status == 0)
        status = last;
    return status == 0 && t->exit_status && n->p.c.settled == 0 ? 4 : status;
}

int cmd_tail_named(esdb *db, struct tail *t) {
    struct esdb_consume_options o = {
        .name = t->name,
        .query = t->selects ? &t->q : NULL,
        .from_position = t->from.position,
        .from_us = t->from.epoch_us,
        .change = t->change,
        .seek = t->has_from,
        .group = t->group,
        .wait = t->wait,
        .once = t->once,
        .partition = t->part,
        .partitions = t->parts,
        .lease_ms = t->lease_ms,
        .save_events = t->ack_every,
        .save_ms = (uint64_t)t->ack_every_ms,
        .retries = t->retries,
        .backoff_ms = t->backoff_ms,
        .stop = &cmd_stopped,
        .tell = cmd_tail_tell,
    };
    bool executes = t->command.mode != ES_COMMAND_NONE;
    struct named n = {.t = t,
                      .p = {.c = {.db = db,
                                  .o = &o,
                                  .queueing = {t->overflow, t->max_queue, t->warn_at},
                                  .context = &n,
                                  .write_out = write_out,
                                  .stand_by = stand_by,
                                  .held = keep_lease,
                                  .alive = alive},
                            .max = t->max_queue,
                            .backoff_max_ms = t->backoff_max_ms,
                            .holds_streams = t->park_stream,
                            .is_verbose = cmd_tail_is_watched()}};
    struct esdb_bookmark marked;
    int rc, status;
    bool has_mark;

    if (cmd_is_served() && (status = cmd_tail_cursor_load(db, NULL, &has_mark, &marked)) != 0)
        return status;
    /* A typo must not create a subscription. */
    if (executes && !cmd_is_served() && (status = es_commands_check(&n.p, &t->command)) != 0)
        return status;
    if (cmd_is_served() && !executes && !t->acks_by_stdin)
        cmd_served_confirm_output();
    if (executes)
        n.p.max = es_command_in_flight(&t->command, t->has_max_queue ? t->max_queue : 0);
    rc = es_pull_open(&n.p, executes ? es_command_lanes(&t->command) : 0);
    status = rc == 0 ? 0 : explain(&n, rc);
    if (status == 0 && n.p.c.cursor)
        status = follow(&n);
    status = cmd_lease_end(&n, status);
    es_pull_close(&n.p);
    return status;
}

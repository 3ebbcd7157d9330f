/* consumer_print.c: the loop for events that are processed once printed. The checkpoint advances after the lines before it
 * were written out. Nothing is in flight, so that an event costs no allocation and no look at the clock. In a pipe,
 * the checkpoint also stays before the events that the reader has not taken (untaken.h). */
#include <sys/param.h>

#include "libcore/consumer/consumer.h"
#include "libcore/consumer/consumer_wait.h"
#include "libcore/consumer/rereader.h"
#include "libcore/index/replaced_files.h"
#include "libcore/query/cursor.h"
#include "libcore/subscription/parked.h"

#define ATOMIC_WRITE 4096 /* bytes that a pipe accepts at once if it accepts any */
#define CLOCK_EVENTS 64   /* between two checks of the clock */

#define RETRY UINT32_MAX /* in place of the partition of an untaken event: no checkpoint waits for it */

struct printing {
    struct es_consumer *c;
    const struct es_printer *p;
    bool is_finished;
};

static int attend(struct es_consumer *c, int *timeout_ms) {
    return es_consumer_attend(c, es_consumer_position(c), timeout_ms);
}

/* The caller has printed all events before the position. */
static int write_until(struct es_consumer *c, uint64_t position) {
    int rc = es_consumer_write_out(c);

    if (rc == 0)
        c->written = position;
    return rc;
}

/* Waits until the reader accepts output, and scans new events meanwhile. */
static int wait_for_reader(struct es_consumer *c, const struct es_printer *p) {
    int rc = 0, timeout_ms = ES_CONSUMER_BUSY_MS;

    if (p->count_unwritten() < ATOMIC_WRITE && !es_queue_empty(c))
        return 0;
    while (rc == 0 && !es_consumer_stopped(c) && p->is_blocked(timeout_ms)) {
        timeout_ms = ES_CONSUMER_BUSY_MS;
        es_consumer_show_alive(c, &timeout_ms);
        es_release_replaced(c->db); /* es_consumer_attend() would wait for the reader before it saves */
        es_consumer_more(c);
        if ((rc = es_cursor_renew(c->cursor, &c->err)) == 0 && (rc = es_queue_look(c)) == 0)
            rc = es_consumer_record_dropped(c);
    }
    if (rc == 0 && !es_consumer_stopped(c))
        rc = write_until(c, es_consumer_position(c));
    return rc;
}

/* ---- pipes ---- */

uint64_t es_consumer_hold_back(struct es_consumer *c, uint32_t part, uint64_t *position,
                               struct esdb_subscription_counts *more) {
    es_untaken_update(&c->untaken, 0);

    const uint64_t count = es_untaken_limit(&c->untaken, part, position);

    more->delivered -= MIN(count, more->delivered);
    return count;
}

int es_consumer_await_reader(struct es_consumer *c) {
    int rc = es_consumer_write_out(c);

    while (rc == 0 && !es_consumer_stopped(c) && es_untaken_update(&c->untaken, ES_PIPE_WAIT_MS) > 0)
        es_consumer_show_alive(c, &(int){0});
    if (rc == 0)
        es_untaken_update(&c->untaken, ES_PIPE_GRACE_MS);
    return rc;
}

/* Waits until the pipe is empty. Meanwhile it scans new events, and saves what the reader has taken. */
static int let_reader_catch_up(struct es_consumer *c) {
    int rc = es_untaken_count(&c->untaken) > 0 ? write_until(c, es_consumer_position(c)) : 0;

    while (rc == 0 && !es_consumer_stopped(c) && es_untaken_update(&c->untaken, ES_PIPE_WAIT_MS) > 0) {
        es_consumer_more(c);
        if ((rc = es_cursor_renew(c->cursor, &c->err)) == 0 && (rc = es_queue_look(c)) == 0)
            rc = attend(c, &(int){0});
    }
    return rc;
}

/* A crash must not repeat more events than lie between two checkpoints, so no more than that may be unsaved. */
static bool is_far_ahead_of_reader(const struct es_consumer *c) {
    return c->unsaved >= c->o->save_events || es_untaken_count(&c->untaken) >= MIN(c->o->save_events, ES_UNTAKEN_MAX);
}

/* ---- the loop ---- */

/* Writing it out may park the event again, if --jq fails on it. */
static int settle_replayed(struct es_consumer *c, uint64_t position) {
    int rc = es_consumer_await_reader(c);

    if (rc != 0 || es_untaken_count(&c->untaken) > 0)
        return rc;
    return es_replay_is_delivering(&c->replay, position) ? es_consumer_retried(c, position) : 0;
}

static int print(struct es_consumer *c, const struct es_printer *p, const struct esdb_event *e) {
    int timeout_ms = ES_CONSUMER_SLICE_MS, rc = p->print(c->hooks.context, e);

    if (rc == 0 && es_consumer_stop_if_in_doubt(c, e->position) != 0)
        return ESDB_EINCOMPLETE;
    c->taken++;
    es_consumer_counts(c, e->stream_id)->delivered++;
    if (rc == 0)
        rc = es_untaken_add(&c->untaken, e->position, c->group ? esdb_partition(e->stream_id, ESDB_GROUP_PARTS) : 0);
    if (rc == 0 && es_replay_is_delivering(&c->replay, e->position))
        rc = settle_replayed(c, e->position);
    es_consumer_settle(c, e->stream_id, e->position);
    if (rc == 0 && is_far_ahead_of_reader(c))
        rc = let_reader_catch_up(c);
    if (rc == 0 && (c->unsaved >= c->o->save_events || (c->group ? c->settled : c->unsaved) % CLOCK_EVENTS == 0))
        rc = attend(c, &timeout_ms);
    return rc == 0 && c->queue ? wait_for_reader(c, p) : rc;
}

static bool has_room_for_retry(void *context) {
    const struct printing *s = context;

    return s->c->retries.count < ES_MARKS_MAX;
}

static int print_retry(void *context, const struct esdb_event *e) {
    const struct printing *s = context;

    if (es_consumer_stop_if_in_doubt(s->c, es_consumer_position(s->c)) != 0)
        return ESDB_EINCOMPLETE;
    (void)s->p->print(s->c->hooks.context, e); /* a failure shows when it is written out */
    es_consumer_counts(s->c, e->stream_id)->retried++;
    if (s->c->group) { /* it is printed, so its partition can be released */
        es_group_retry(s->c, e->stream_id);
        es_group_settle(s->c, e->stream_id, e->position, false);
    }
    return es_untaken_add(&s->c->untaken, e->position, RETRY);
}

/* Prints parked events that must be delivered again. ESDB_PAUSED: there may be more. */
static int print_retries(struct printing *s) {
    struct es_rereader reader = {0};
    const struct es_retry_taker taker = {
        .context = s, .reader = &reader, .has_room = has_room_for_retry, .take = print_retry};
    struct es_consumer *c = s->c;
    int given = es_consumer_give_retries(c, &taker), rc;

    es_rereader_release(&reader);
    if (given < 0)
        return given;
    if (es_consumer_stop_if_in_doubt(c, es_consumer_position(c)) != 0)
        return ESDB_EINCOMPLETE;
    if (c->retries.count > 0 && ((rc = es_consumer_await_reader(c)) != 0 || (rc = es_consumer_retried_all(c)) != 0))
        return rc;
    return given;
}

/* Handles the end of the available events. */
static int idle(struct printing *s) {
    struct es_consumer *c = s->c;
    int rc, timeout_ms = ES_CONSUMER_SLICE_MS;

    if ((rc = write_until(c, es_consumer_position(c))) != 0 || (rc = print_retries(s)) < 0 || es_consumer_stopped(c))
        return rc;
    if (rc == ESDB_PAUSED) {
        rc = attend(c, &timeout_ms);
        return rc != 0 ? rc : es_cursor_renew(c->cursor, &c->err);
    }
    if (!es_consumer_follows(c) && (rc = let_reader_catch_up(c)) != 0)
        return rc;
    rc = es_consumer_finished(c);
    s->is_finished = rc > 0;
    if (rc != 0 || (rc = attend(c, &timeout_ms)) != 0 || es_consumer_again(c))
        return rc;
    if (c->o->once) {
        es_consumer_nap(timeout_ms);
        return 0;
    }
    if (es_untaken_count(&c->untaken) > 0)
        es_wait_at_most(&timeout_ms, MAX(c->o->save_ms, ES_PIPE_WAIT_MS));
    /* With a queue, only the scout follows the log. */
    if (es_consumer_cursor(c) != c->cursor && (rc = es_cursor_renew(c->cursor, &c->err)) != 0)
        return rc;
    if ((rc = es_consumer_wait_for_events(c, timeout_ms)) != 0)
        return rc;
    es_consumer_more(c);
    /* The wake-up may come from a process that takes it over. */
    return c->unsaved == 0 ? esdb_subscription_look(c->sub, &c->err) : 0;
}

int es_consumer_print(struct es_consumer *c, const struct es_printer *p) {
    struct printing s = {.c = c, .p = p};
    struct esdb_event e;
    int rc = 0;

    while (rc >= 0 && !s.is_finished && !es_consumer_stopped(c)) {
        const uint64_t printed = es_consumer_position(c); /* a read that fails may have passed an event */

        rc = es_consumer_next(c, &e);
        if (rc == 0 && es_consumer_pass_answered(c, &e))
            rc = ESDB_PAUSED;
        if (rc == 0)
            rc = print(c, p, &e);
        else if (rc == ESDB_END)
            rc = idle(&s);
        else if (rc > 0)
            rc = attend(c, &(int){0});
        else if (rc == ESDB_EUNAVAILABLE)
            write_until(c, printed);
    }
    return rc < 0 ? rc : 0;
}

#include "libcore/consumer/follower.h"

#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/base/status.h"
#include "libcore/consumer/commands.h"
#include "libcore/consumer/preview.h"
#include "libcore/consumer/progress.h"
#include "libcore/subscription/failing.h"

struct es_follower {
    struct esdb_consumer t;
    const struct es_follower_options *o;
    const struct es_delivery *last; /* for es_follower_take(); NULL: there was an answer since */
    struct es_untaken untaken;      /* printed events in flight; es_consumer_print() has a list of its own */
    size_t unwritten;               /* the last of them, which were printed since es_follower_write_out() */
    bool prints, is_stuck;
    int failure;
    struct esdb_error err;
};

static bool has_commands(const struct es_follower *f) {
    return f->o->command.mode != ES_COMMAND_NONE;
}

/* Keeps the first failure. Returns rc. */
static int note(struct es_follower *f, int rc) {
    es_consumer_result(&f->t.c, rc, f->failure == 0 ? &f->err : NULL);
    if (rc < 0 && f->failure == 0) {
        bool is_at_event = rc == f->t.c.stuck.code && (rc == ESDB_ECORRUPT || rc == ESDB_EINVALID);

        f->failure = rc;
        f->is_stuck = is_at_event || (rc == ESDB_ECORRUPT && !f->prints); /* as in an event that is read again */
    }
    return rc;
}

static struct esdb_consumer consumer_for(esdb *db, const struct es_follower_options *o) {
    return (struct esdb_consumer){.c = {.db = db,
                                        .o = &o->consume,
                                        .queueing = o->queue,
                                        .parking = o->parking,
                                        .hooks = o->hooks,
                                        .given_up = o->given_up,
                                        .limit = o->limit,
                                        .ignores_archives = o->ignores_archives,
                                        .is_dry_run = o->is_dry_run,
                                        .cursor = o->cursor},
                                  .max = o->queue.max,
                                  .backoff_max_ms = o->backoff_max_ms,
                                  .is_verbose = o->is_verbose};
}

struct es_follower *es_follower_open(esdb *db, const struct es_follower_options *o) {
    struct es_follower *f = malloc(sizeof *f);

    if (!f)
        return NULL;
    *f = (struct es_follower){.t = consumer_for(db, o), .o = o};
    if (o->is_dry_run) {
        note(f, es_preview_open(&f->t.c));
        return f;
    }
    if (has_commands(f))
        f->t.max = es_command_in_flight(&o->command, o->has_queue_max ? o->queue.max : 0);
    f->t.never_fails = !has_commands(f);
    note(f, es_pull_open(&f->t, has_commands(f) ? es_command_lanes(&o->command) : 0));
    return f;
}

void es_follower_close(struct es_follower *f) {
    if (f->o->cursor)
        f->t.c.cursor = NULL;
    es_progress_seal(&f->t);
    es_pull_close(&f->t);
    es_buffer_release(&f->untaken.events);
    free(f);
}

struct es_follower_state es_follower_state(const struct es_follower *f) {
    const struct es_consumer *c = &f->t.c;

    return (struct es_follower_state){.failure = f->failure,
                                      .err = &f->err,
                                      .is_stuck = f->is_stuck,
                                      .refusal = c->refusal,
                                      .sub = c->sub,
                                      .cursor = c->cursor,
                                      .selector = c->selector,
                                      .position = f->o->cursor ? es_pull_position(&f->t) : 0,
                                      .has_stopped = f->t.has_stopped,
                                      .settled = c->settled,
                                      .parked = c->parked,
                                      .unselected = c->unselected,
                                      .unselected_earlier = c->unselected_earlier,
                                      .unanswered = f->t.flight.count - f->t.flight.waiting,
                                      .passed_code = c->passed_code};
}

int es_follower_save_last(struct es_follower *f, struct esdb_error *err) {
    struct es_consumer *c = &f->t.c;
    int status = esdb_exit_status(f->failure);

    if (c->is_dry_run)
        return 0;
    if (status == ES_EXIT_UNAVAILABLE || status == ES_EXIT_NOT_FOUND) /* it was taken over, or removed */
        return 0;
    if (c->stuck.code == ESDB_EINCOMPLETE) /* at a doubt; what came before it is done */
        status = 0;
    if (f->prints && status == ES_EXIT_INCOMPLETE)
        return es_consumer_result(c, es_consumer_save_written(c), err);
    if (f->prints && status != 0 && status != ES_EXIT_DAMAGED && status != ES_EXIT_INVALID)
        return 0;
    return es_consumer_result(c, es_progress_save_last(&f->t), err);
}

void es_follower_retry_saving(struct es_follower *f) {
    struct es_consumer *c = &f->t.c;

    if (c->has_failed_to_save)
        es_consumer_result(c, es_progress_save_last(&f->t), NULL);
    else if (f->prints && f->failure == ESDB_EUNAVAILABLE)
        es_consumer_result(c, es_consumer_save_written(c), NULL);
}

int es_follower_park_unprinted(struct es_follower *f, const struct esdb_event *e, struct esdb_text reason) {
    f->last = NULL;
    return f->prints ? es_consumer_park_unprinted(&f->t.c, e, reason) : es_pull_park_unprinted(&f->t, e, reason);
}

/* ---- pipes ---- */

void es_follower_use_pipe(struct es_follower *f, const struct es_pipe *pipe) {
    f->untaken.pipe = pipe;
}

void es_follower_note_printed(struct es_follower *f, uint64_t position) {
    if (f->untaken.pipe && note(f, es_untaken_add(&f->untaken, position, 0)) == 0)
        f->unwritten++;
}

/* Answers the events that the reader has taken. Returns whether others remain. */
static bool settle_taken(struct es_follower *f, int wait_ms) {
    const size_t count = es_untaken_find_taken(&f->untaken, wait_ms);

    for (size_t i = 0; i < count; i++)
        es_follower_answer(f, 1, es_untaken_at(&f->untaken, i)->position, ESDB_HANDLED, NULL);
    es_untaken_remove(&f->untaken, count);
    return es_untaken_count(&f->untaken) > 0;
}

/* After these failures, all that came before them still counts. After others, such as an overflow, the reader is not waited for. */
static bool may_wait_for_reader(const struct es_follower *f) {
    return f->failure == 0 || f->failure == ESDB_ECORRUPT || f->failure == ESDB_EINVALID ||
           f->t.c.stuck.code == ESDB_EINCOMPLETE;
}

void es_follower_await_reader(struct es_follower *f) {
    while (may_wait_for_reader(f) && !es_consumer_stopped(&f->t.c) && settle_taken(f, ES_PIPE_WAIT_MS))
        es_consumer_show_alive(&f->t.c, &(int){0});
    settle_taken(f, ES_PIPE_GRACE_MS);
}

/* As in consumer_print.c, no more events may be unsaved than lie between two checkpoints. */
static bool is_far_ahead_of_reader(const struct es_follower *f) {
    const uint64_t count = es_untaken_count(&f->untaken);

    return count > 0 && count + f->t.c.unsaved >= f->o->consume.save_events;
}

/* Call before waiting for events. If nothing but the reader can bring the follower any further, this waits for it instead. */
static void attend_to_reader(struct es_follower *f, int *timeout_ms) {
    if (es_untaken_count(&f->untaken) == 0)
        return;

    const bool is_held_up =
        is_far_ahead_of_reader(f) || es_pull_is_full(&f->t) || (f->t.at_end && !es_consumer_follows(&f->t.c));

    settle_taken(f, is_held_up ? ES_PIPE_WAIT_MS : 0);
    es_wait_at_most(timeout_ms, is_held_up ? 0 : ES_PIPE_WAIT_MS);
}

/* ---- whole loops ---- */

/* Writes out each event before it takes the next, so that none overtakes an event that is parked. */
static void print_one_by_one(struct es_follower *f, const struct es_printer *p) {
    struct es_taken_event taken;

    while (f->failure == 0 && !f->t.has_stopped) {
        if (es_follower_take(f, 1, false, &taken)) {
            if (note(f, p->print(f->t.c.hooks.context, &taken.event)) != 0)
                break;
            es_follower_note_printed(f, taken.event.position);
            es_follower_write_out(f, true);
            continue;
        }

        int timeout_ms = ES_CONSUMER_SLICE_MS;

        attend_to_reader(f, &timeout_ms);
        if (f->failure == 0 && note(f, es_pull_wait(&f->t, timeout_ms)) == ESDB_END)
            break;
    }
    es_follower_await_reader(f);
}

void es_follower_print(struct es_follower *f, const struct es_printer *p) {
    if (f->o->is_dry_run) {
        note(f, es_preview_print(&f->t.c, p, &f->t.has_stopped));
        return;
    }
    if (f->t.c.parking.mode != ES_PARK_EVENT) {
        print_one_by_one(f, p);
        return;
    }
    f->prints = true;
    f->t.c.untaken.pipe = f->untaken.pipe;
    note(f, es_consumer_print(&f->t.c, p));
    if (es_untaken_count(&f->t.c.untaken) > 0 && may_wait_for_reader(f))
        note(f, es_consumer_await_reader(&f->t.c));
}

int es_follower_check_command(const struct es_follower_options *o) {
    struct esdb_consumer t = consumer_for(NULL, o);

    return es_commands_check(&t, &o->command);
}

int es_follower_run_commands(struct es_follower *f) {
    int status;

    note(f, es_commands_run(&f->t, &f->o->command, NULL, &status));
    return status;
}

int es_follower_run_commands_for(const struct es_follower_options *o, const struct es_event_source *source, int *rc) {
    struct esdb_consumer t = consumer_for(NULL, o);
    int status = 0;

    if ((*rc = es_in_flight_init(&t.flight, 0)) == 0)
        *rc = es_commands_run(&t, &o->command, source, &status);
    es_in_flight_release(&t.flight);
    return status;
}

/* ---- the program's own loop ---- */

/* Without commands there is no order to keep, so that an event that waits can be taken at once. */
static bool has_room(const struct es_follower *f) {
    if (is_far_ahead_of_reader(f))
        return false;
    return !es_pull_is_full(&f->t) || (es_pull_waiting(&f->t) > 0 && !has_commands(f));
}

bool es_follower_take(struct es_follower *f, uint64_t client, bool joins, struct es_taken_event *out) {
    struct es_consumer *c = &f->t.c;
    struct es_delivery *d;

    if (f->failure != 0 || (!has_commands(f) && !has_room(f)) ||
        note(f, es_pull_take(&f->t, client, UINT64_MAX, joins ? f->last : NULL, &d, &out->event)) != 0)
        return false;
    f->last = d;
    out->attempts = d->attempts;
    out->batch = d->batch;
    out->fork = 0;
    return !has_commands(f) || !c->sub || note(f, esdb_fork_of(c->db, d->position, &out->fork, &c->err)) == 0;
}

static struct es_delivery *to_answer(struct es_follower *f, uint64_t client, uint64_t position) {
    f->last = NULL;
    return client ? es_in_flight_find(&f->t.flight, client, position) : NULL;
}

bool es_follower_answer(struct es_follower *f, uint64_t client, uint64_t position, enum esdb_handled said,
                        const struct es_failure *why) {
    struct es_delivery *d = to_answer(f, client, position);

    if (!d)
        return false;
    note(f, es_pull_answer(&f->t, d, said, why));
    return true;
}

void es_follower_retry_batch(struct es_follower *f, uint64_t client, uint64_t position, uint64_t batch) {
    struct es_delivery *d = to_answer(f, client, position);

    if (d)
        es_pull_retry_batch(&f->t, d, batch);
}

uint64_t es_follower_find(const struct es_follower *f, uint64_t position, struct esdb_text event_id) {
    for (const struct es_delivery *d = f->t.flight.oldest; d; d = d->newer)
        if (d->client && (d->position == position || fmt_text_equal(d->event_id, event_id)))
            return d->position;
    return UINT64_MAX;
}

void es_follower_write_out(struct es_follower *f, bool settles) {
    note(f, es_consumer_write_out(&f->t.c));

    const bool is_in_doubt = es_consumer_is_strict(&f->t.c) && es_audience_check(es_audience(), NULL) != 0;

    if (f->failure != 0 || is_in_doubt) { /* the last events never count, but the earlier ones may */
        f->untaken.events.len -= f->unwritten * sizeof(struct es_untaken_event);
        es_follower_await_reader(f);
    }
    f->unwritten = 0;
    note(f, es_consumer_stop_if_in_doubt(&f->t.c, es_pull_position(&f->t)));
    f->last = NULL;
    if (f->untaken.pipe) {
        settle_taken(f, 0);
        return;
    }
    for (struct es_delivery *d = f->t.flight.oldest, *newer; d && settles && f->failure == 0; d = newer) {
        newer = d->newer;
        if (d->client)
            note(f, es_pull_answer(&f->t, d, ESDB_HANDLED, NULL));
    }
}

int es_follower_prepare_wait(struct es_follower *f, bool wants_more, int *timeout_ms) {
    attend_to_reader(f, timeout_ms);
    if (f->failure != 0 || note(f, es_pull_rest(&f->t, timeout_ms)) != 0 || !wants_more || !has_room(f))
        return -1;
    if (!f->t.at_end)
        *timeout_ms = 0;
    if (!f->t.at_end || !es_consumer_follows(&f->t.c))
        return -1;

    int fd = es_pull_watch(&f->t);

    if (fd < 0 && !has_commands(f)) /* those make do with polling */
        note(f, es_fail(&f->t.c.err, fd, "cannot wait for events"));
    return fd < 0 ? -1 : fd;
}

bool es_follower_is_failing(struct es_follower *f, uint64_t position) {
    struct es_consumer *c = &f->t.c;
    const struct es_failing_range range = {.from = position};
    struct es_failing_place place;

    return note(f, es_failing_locate(c->db, es_consumer_name(c), range, &place, &c->err)) == 0 &&
           place.position == position;
}

bool es_follower_approach(struct es_follower *f, uint64_t position) {
    struct esdb_consumer *t = &f->t;

    if (f->failure != 0 || t->has_stopped || t->at_end || es_consumer_is_at_limit(&t->c) ||
        es_consumer_position(&t->c) > position)
        return false;
    if (t->flight.count >= t->max)
        t->max += f->o->queue.max;
    return has_room(f);
}

bool es_follower_is_finished(struct es_follower *f) {
    if (f->failure != 0 || f->t.flight.count > 0)
        return false;
    return note(f, has_commands(f) ? es_pull_wait(&f->t, 0) : es_pull_finished(&f->t)) > 0;
}

uint64_t es_follower_count_erasures(struct es_follower *f) {
    uint64_t count = f->t.erasures.count;

    if (f->failure == 0)
        note(f, es_pull_count_erasures(&f->t, &count));
    return count;
}

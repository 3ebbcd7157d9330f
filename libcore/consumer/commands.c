/* commands.c: gives events to workers, and handles the results. See commands.h. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/consumer/command_worker.h"
#include "libcore/os/calls.h"
#include "libcore/os/tiny_sizes.h"

enum {
    LOOK_AHEAD = 64, /* events per worker that may wait for earlier ones of their streams */
    BRIEF_MS = 1,    /* time to wait for children before the store is watched, too, which fast ones do not need */
};

uint32_t es_command_lanes(const struct es_command_options *o) {
    if (o->any_order)
        return 0;
    return o->workers == 1 ? 1 : ES_LANES;
}

static uint32_t most_at_once(const struct es_command_options *o) {
    if (o->mode == ES_COMMAND_EVENT)
        return 1;
    return o->mode == ES_COMMAND_LOOP ? o->window : o->batch;
}

uint64_t es_command_in_flight(const struct es_command_options *o, uint64_t max_queue) {
    uint64_t at_work = (uint64_t)most_at_once(o) * o->workers, useful = 2 * at_work;

    if (o->mode == ES_COMMAND_EVENT)
        useful = es_command_lanes(o) > 1 ? ES_SIZE(LOOK_AHEAD, ES_TINY_IN_FLIGHT, 2) * at_work : at_work;
    if (max_queue == 0 || max_queue >= useful)
        return useful;
    return max_queue > at_work ? max_queue : at_work;
}

/* Gives back the events of which the worker's child has received no byte. */
static void give_back_unsent(struct es_commands *s, struct es_worker *w) {
    size_t seen = w->count;

    if (s->o->mode != ES_COMMAND_LOOP && w->pid != 0)
        return;
    while (seen > 0 && w->given[w->first + seen - 1].begin >= w->written)
        seen--;
    if (seen < w->count)
        w->input.len = w->sent + (size_t)(w->given[w->first + seen].begin - w->written);
    es_worker_give_back(s, w, seen);
}

void es_commands_check_erasures(struct es_commands *s) {
    uint64_t erasures = s->source ? s->source->erasures : 0;
    int rc = s->source ? 0 : es_pull_count_erasures(s->t, &erasures);

    if (rc != 0)
        es_commands_stop(s, 0, rc);
    if (rc == 0 && erasures == s->erasures)
        return;
    s->erasures = erasures;
    for (uint32_t i = 0; i < s->o->workers; i++)
        give_back_unsent(s, &s->worker[i]);
}

void es_commands_stop(struct es_commands *s, int status, int rc) {
    if (s->status == 0 && s->rc == 0) {
        s->status = status;
        s->rc = rc;
    }
    if (s->stopping)
        return;
    s->stopping = true;
    s->stop_ms = es_monotonic_ms() + (uint64_t)s->o->stop_timeout_ms;
    for (uint32_t i = 0; s->o->mode == ES_COMMAND_LOOP && i < s->o->workers; i++)
        give_back_unsent(s, &s->worker[i]);
}

/* ---- results ---- */

/* Removes the worker's first event and returns it. */
static struct es_delivery *take_first(struct es_worker *w) {
    assert(w->count > 0);
    w->count--;
    return w->given[w->first++].event;
}

static uint64_t count_parked(const struct es_commands *s) {
    return s->source ? s->source->parked : s->t->c.parked;
}

static void answer(struct es_commands *s, struct es_delivery *d, enum esdb_handled said, const struct es_failure *why) {
    uint64_t parked = count_parked(s);
    int rc = 0;

    if (s->source) {
        s->source->answer(s->source->context, d->client, d->position, said, why);
        es_in_flight_remove(&s->t->flight, d);
    } else {
        rc = es_pull_answer(s->t, d, said, why);
    }
    s->answers++;
    if (rc != 0)
        es_commands_stop(s, 0, rc);
    if (s->t->c.parking.mode == ES_PARK_STOP && count_parked(s) > parked)
        es_commands_stop(s, ES_EXIT_EVENTS_FAILED, 0);
}

static void retry_batch(struct es_commands *s, struct es_delivery *d, uint64_t batch) {
    if (s->source) {
        s->source->retry_batch(s->source->context, d->client, d->position, batch);
        es_in_flight_remove(&s->t->flight, d);
    } else {
        es_pull_retry_batch(s->t, d, batch);
    }
}

void es_worker_succeed(struct es_commands *s, struct es_worker *w) {
    answer(s, take_first(w), ESDB_HANDLED, NULL);
}

void es_worker_fail(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status) {
    struct es_failure why = {fmt_text(reason), {w->tail, w->tail_len}, exit_status};
    bool told = w->end >= ES_END_TERM && w->why[0] == '\0'; /* because everything stops: not a failure */

    if (w->only_position == ES_MANY_EVENTS) /* it may speak of the others, and would outlive their erasure */
        why.stderr_tail.len = 0;
    answer(s, take_first(w), told ? ESDB_STOP : ESDB_FAILED, &why);
}

void es_worker_fail_all(struct es_commands *s, struct es_worker *w, const char *reason, int exit_status) {
    uint64_t batch = w->given[w->first].event->batch;

    if (w->count == 1) {
        es_worker_fail(s, w, reason, exit_status);
        return;
    }
    if (batch == 0)
        batch = ++s->batches;
    while (w->count > 0)
        retry_batch(s, take_first(w), batch);
}

void es_worker_give_back(struct es_commands *s, struct es_worker *w, size_t from) {
    assert(from <= w->count);
    for (size_t i = from; i < w->count; i++)
        answer(s, w->given[w->first + i].event, ESDB_STOP, NULL);
    w->count = from;
}

/* ---- giving events to workers ---- */

static int make_room(struct es_worker *w) {
    size_t room = w->room ? 2 * w->room : 4;
    struct es_given *given;

    if (w->first + w->count < w->room)
        return 0;
    if (w->first >= w->count && w->first > 0) { /* reuse the space of removed events */
        memmove(w->given, w->given + w->first, w->count * sizeof *w->given);
        w->first = 0;
        return 0;
    }
    if (!(given = realloc(w->given, room * sizeof *given)))
        return -ENOMEM;
    w->given = given;
    w->room = room;
    return 0;
}

/* Events without text count too, so that a long run of them delays neither a batch nor the care of other children. */
static uint32_t count_wanted(const struct es_commands *s, const struct es_worker *w) {
    return most_at_once(s->o) - (uint32_t)w->count - w->passed;
}

static int take(struct es_commands *s, struct es_worker *w, struct es_delivery **d, struct es_taken_event *taken) {
    bool joins = s->o->mode == ES_COMMAND_BATCH && w->count > 0;

    assert(count_wanted(s, w) > 0);
    if (!s->source)
        return es_pull_take(s->t, w->client, UINT64_MAX, joins ? w->given[w->first].event : NULL, d, &taken->event);

    int rc = s->source->take(s->source->context, w->client, joins ? 0 : count_wanted(s, w), taken);

    if (rc != 0)
        return rc;
    if (!(*d = es_in_flight_add(&s->t->flight, &taken->event, false)))
        return -ENOMEM;
    es_in_flight_give(&s->t->flight, *d, w->client, UINT64_MAX);
    (*d)->attempts = taken->attempts;
    (*d)->batch = taken->batch;
    w->fork = taken->fork;
    return 0;
}

static int add_line(struct es_worker *w, const struct esdb_event *e) {
    int rc = es_buffer_reserve(&w->input, esdb_event_json_room(e) + 1);

    if (rc != 0)
        return rc;
    w->input.len += esdb_event_json(e, w->input.chars + w->input.len);
    w->input.at[w->input.len++] = '\n';
    return 0;
}

/* Parks an event at once, because another attempt would fail in the same way. */
static void refuse(struct es_commands *s, struct es_delivery *d, struct esdb_text reason) {
    if (!es_follows_from_parking(d->stream_id)) {
        answer(s, d, ESDB_REFUSED, &(struct es_failure){.reason = reason, .exit_status = -1});
        return;
    }
    es_consumer_warn(&s->t->c, ES_WARN_SKIPPED_EVENTS, "position %llu (%.*s) is skipped: %.*s",
                     (unsigned long long)d->position, (int)d->stream_id.len, d->stream_id.at, (int)reason.len,
                     reason.at);

    int rc = es_consumer_stop_if_in_doubt(&s->t->c, d->position);

    if (rc != 0)
        es_commands_stop(s, 0, rc);
    answer(s, d, rc == 0 ? ESDB_HANDLED : ESDB_STOP, NULL);
}

static int add_text(struct es_worker *w, const struct es_formatted *f) {
    int rc = es_buffer_reserve(&w->input, f->header.len + f->text.len);

    if (rc == 0 && w->count == 0)
        rc = es_buffer_add_text(&w->input, f->header);
    return rc != 0 ? rc : es_buffer_add_text(&w->input, f->text);
}

/* ESDB_PAUSED: there is nothing for the command, and the event has been answered. */
static int add_formatted(struct es_commands *s, struct es_worker *w, struct es_delivery *d,
                         const struct esdb_event *e) {
    struct es_formatted f;
    int status = s->o->format(e, &f);

    assert(s->o->mode != ES_COMMAND_LOOP);
    if (status != 0) {
        es_commands_stop(s, status, 0);
        answer(s, d, ESDB_STOP, NULL);
    } else if (es_consumer_stop_if_in_doubt(&s->t->c, d->position) != 0) {
        return ESDB_EINCOMPLETE;
    } else if (f.failure.len > 0) {
        refuse(s, d, f.failure);
    } else if (f.text.len == 0) {
        answer(s, d, ESDB_HANDLED, NULL);
    } else {
        return add_text(w, &f);
    }
    return ESDB_PAUSED;
}

/* ESDB_PAUSED: the command must not run for the worker's single event, which has been answered. */
static int check_values(struct es_commands *s, struct es_worker *w, struct es_delivery *d) {
    char why[ES_REASON_MAX];

    if (!es_command_would_run_values(s, w, d, why))
        return 0;
    refuse(s, d, fmt_text(why));
    return ESDB_PAUSED;
}

/* Gives the worker another event. ESDB_END: none is available to it. */
static int give(struct es_commands *s, struct es_worker *w) {
    uint64_t begin = w->written + w->input.len - w->sent;
    struct es_delivery *d;
    struct es_taken_event taken;
    int rc = make_room(w);

    if (rc == 0)
        rc = take(s, w, &d, &taken);
    if (rc != 0)
        return rc;
    if (s->o->mode == ES_COMMAND_EVENT)
        rc = es_command_note(s, w, &taken.event);
    if (rc == 0)
        rc = es_consumer_stop_if_in_doubt(&s->t->c, d->position);
    if (rc == 0)
        rc = s->o->format ? add_formatted(s, w, d, &taken.event) : add_line(w, &taken.event);
    if (rc == 0 && s->o->mode == ES_COMMAND_EVENT)
        rc = check_values(s, w, d);
    if (rc == ESDB_PAUSED) {
        w->passed++;
        s->wake_ms = 0; /* there may be no child whose end begins the next round */
        return 0;
    }
    if (rc != 0) {
        answer(s, d, ESDB_STOP, NULL);
        return rc;
    }
    if (w->count == 0)
        w->began_ms = es_monotonic_ms();
    if (s->o->mode == ES_COMMAND_LOOP && w->only_position != d->position)
        w->only_position = w->only_position == ES_NO_EVENT ? d->position : ES_MANY_EVENTS;
    w->given[w->first + w->count++] = (struct es_given){d, begin, w->written + w->input.len - w->sent};
    return 0;
}

/* Gives events to each idle worker, and starts its child. */
static int fill_idle(struct es_commands *s) {
    int rc = 0;

    for (uint32_t i = 0; i < s->o->workers && rc == 0 && !s->stopping; i++) {
        struct es_worker *w = &s->worker[i];

        if (w->pid != 0)
            continue;
        w->input.len = 0;
        w->passed = 0;
        while (rc == 0 && !s->stopping && count_wanted(s, w) > 0 && w->input.len < ES_INPUT_BYTES)
            rc = give(s, w);
        if (w->count > 0)
            es_commands_check_erasures(s);
        if (w->count == 0)
            continue;
        es_child_start(s, w); /* even after an error: the events before it are delivered */
        if (rc > 0)
            rc = 0;
    }
    return rc < 0 ? rc : 0; /* otherwise, there is none for the other workers either */
}

/* Returns the loop with the fewest unanswered events, among those that can take more. */
static struct es_worker *pick_loop(struct es_commands *s, uint64_t now) {
    struct es_worker *best = NULL;

    for (uint32_t i = 0; i < s->o->workers; i++) {
        struct es_worker *w = &s->worker[i];

        if (w->pid == 0 && w->start_ms > now && w->start_ms < s->wake_ms)
            s->wake_ms = w->start_ms;
        if (!w->is_filled && es_loop_can_take(s, w, now) && (!best || w->count < best->count))
            best = w;
    }
    return best;
}

static int fill_loops(struct es_commands *s) {
    uint64_t now = es_monotonic_ms();
    struct es_worker *w;

    for (uint32_t i = 0; i < s->o->workers; i++)
        s->worker[i].is_filled = false;
    while (!s->stopping && (w = pick_loop(s, now))) {
        int rc = give(s, w);

        if (rc < 0)
            return rc;
        w->is_filled = rc == ESDB_END;
    }
    for (uint32_t i = 0; i < s->o->workers; i++) {
        w = &s->worker[i];
        if (w->count > 0 && w->pid == 0 && !s->stopping)
            es_child_start(s, w);
        if (w->input.len > w->sent)
            es_loop_send(s, w);
    }
    return 0;
}

static void fill(struct es_commands *s) {
    int rc;

    s->wake_ms = ES_NEVER;
    if (s->stopping)
        return;
    rc = s->o->mode == ES_COMMAND_LOOP ? fill_loops(s) : fill_idle(s);
    if (rc != 0)
        es_commands_stop(s, 0, rc);
}

/* ---- main loop ---- */

static bool any_at_work(const struct es_commands *s) {
    for (uint32_t i = 0; i < s->o->workers; i++)
        if (s->worker[i].count > 0)
            return true;
    return false;
}

static bool any_wants_more(const struct es_commands *s) {
    uint64_t now = es_monotonic_ms();

    for (uint32_t i = 0; i < s->o->workers && !s->stopping; i++)
        if (s->o->mode == ES_COMMAND_LOOP ? es_loop_can_take(s, &s->worker[i], now) : s->worker[i].pid == 0)
            return true;
    return false;
}

/* Waits until a child has answered, or there are more events for a worker that wants them. */
static void wait_for_answers(struct es_commands *s, int timeout_ms) {
    struct esdb_consumer *t = s->t;
    uint64_t until = es_monotonic_ms() + (uint64_t)timeout_ms, answers = s->answers;
    bool more = any_wants_more(s) && !es_pull_is_full(t);

    if (more && !t->at_end) { /* still scanning a part of the log without matching events */
        es_children_poll(s, 0, -1);
        return;
    }
    if (!more || !es_consumer_follows(&t->c) || timeout_ms <= BRIEF_MS) {
        es_children_poll(s, until, -1);
        return;
    }
    es_children_poll(s, es_monotonic_ms() + BRIEF_MS, -1);
    if (s->answers != answers || es_consumer_stopped(&t->c))
        return;

    int fd = es_pull_watch(t);

    if (fd >= 0) /* without it, the caller polls */
        es_children_poll(s, until, fd);
}

static bool wait_for_source(struct es_commands *s) {
    int fd, timeout_ms = ES_CONSUMER_SLICE_MS;
    int rc = s->source->prepare_wait(s->source->context, any_wants_more(s), &timeout_ms, &fd);

    if (rc < 0)
        es_commands_stop(s, 0, rc);
    if ((rc != 0 || s->stopping) && !any_at_work(s))
        return false;
    es_children_poll(s, es_monotonic_ms() + (uint64_t)timeout_ms, fd);
    return true;
}

/* Returns false when everything is finished. */
static bool one_round(struct es_commands *s) {
    int timeout_ms = ES_CONSUMER_SLICE_MS, rc;

    if (es_consumer_stopped(&s->t->c))
        es_commands_stop(s, 0, 0);
    fill(s);
    if (s->source)
        return wait_for_source(s);
    if (any_at_work(s)) {
        if (s->rc == 0 && (rc = es_pull_rest(s->t, &timeout_ms)) != 0)
            es_commands_stop(s, 0, rc);
        wait_for_answers(s, timeout_ms);
        return true;
    }
    if (s->stopping || s->t->has_stopped) /* the latter also if the selector has failed */
        return false;
    es_children_poll(s, 0, -1); /* handle output and exits of idle loops */
    if (s->wake_ms != ES_NEVER)
        es_wait_until(&timeout_ms, es_monotonic_ms(), s->wake_ms);
    rc = es_pull_wait(s->t, timeout_ms);
    if (rc < 0)
        es_commands_stop(s, 0, rc);
    return rc == 0;
}

int es_commands_check(struct esdb_consumer *t, const struct es_command_options *o) {
    struct es_commands s = {.t = t, .o = o};
    int status = es_command_line_open(&s);

    es_command_line_close(&s);
    return status;
}

int es_commands_run(struct esdb_consumer *t, const struct es_command_options *o, const struct es_event_source *source,
                    int *status) {
    struct es_commands s = {.t = t, .o = o, .source = source};
    int rc = 0;

    *status = es_command_line_open(&s);
    if (*status == 0 && (rc = es_children_open(&s)) == 0) {
        while (one_round(&s))
            ;
        es_children_close(&s);
        *status = s.status;
        rc = s.rc;
    }
    es_command_line_close(&s);
    return rc;
}

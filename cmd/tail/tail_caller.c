/* tail_caller.c: runs commands for the events of a served tool. See tail_calls.h. */
#include <errno.h>
#include <stdlib.h>

#include "cmd/process/notify.h"
#include "cmd/tail/tail_calls.h"

#define NAME_MAX_LEN 255 /* of a stream, a type or an id */

struct caller {
    struct cmd_run *run;
    void (*take)(void *context, const struct sv_packet *p);
    void *context;
    struct es_event_source source;
    struct es_buffer calls;   /* not sent yet */
    struct sv_packets *ahead; /* for each worker, events that it has not begun; owned */
    uint64_t asking;          /* the worker that is waiting for events; 0: none */
    enum cmd_call_state state;
    bool has_answer;
    uint64_t again_ms;
    int over; /* the result of cmd_run_next() that ended the run; 0: none */
};

/* ---- calls ---- */

static void add_call(struct caller *c, char type, const uint64_t *numbers, size_t count, const struct es_failure *why) {
    struct es_buffer record = {0};

    for (size_t i = 0; i < count; i++)
        sv_record_add_number(&record, numbers[i]);
    if (why) {
        sv_record_add_number(&record, (uint64_t)(int64_t)why->exit_status);
        sv_record_add_text(&record, why->reason);
        sv_record_add_text(&record, why->stderr_tail);
    }
    sv_packet_add_record(&c->calls, type, &record);
}

static void take_packet(struct caller *c, struct sv_packet *p) {
    if (p->type == RUN_EVENT && c->asking > 0) {
        sv_packet_add(&c->ahead[c->asking].bytes, p->type, p->text);
        cmd_buffer_text(&c->ahead[c->asking].bytes); /* no event may be left out */
    } else if (p->type == RUN_STATE) {
        bool is_answer = sv_record_number(&p->text);

        c->has_answer |= is_answer;
        c->state = (enum cmd_call_state)sv_record_number(&p->text);
        c->source.parked = sv_record_number(&p->text);

        uint64_t again_ms = sv_record_number(&p->text);

        c->again_ms = is_answer ? es_monotonic_ms() + again_ms : 0;
        c->source.erasures = sv_record_number(&p->text);
    } else {
        c->take(c->context, p);
    }
}

/* Takes the packets that have come; with `waits`, at least up to the answer. If that is overdue, the served tool is in a long
 * wait, which only a signal of its own ends. */
static void receive(struct caller *c, bool waits) {
    const uint64_t due_ms = es_monotonic_ms() + ES_USUAL_WAIT_MS;
    struct sv_packet p;
    int rc;

    for (c->has_answer = !waits; c->over == 0; cmd_notify_alive(&(int){0}))
        if ((rc = cmd_run_next(c->run, c->has_answer ? 0 : ES_CONSUMER_SLICE_MS, &p)) == 0)
            take_packet(c, &p);
        else if (rc != ESDB_PAUSED)
            c->over = rc;
        else if (c->has_answer)
            return;
        else if (cmd_stopped && es_monotonic_ms() >= due_ms)
            c->over = cmd_run_stop(c->run);
}

static void send_calls(struct caller *c) {
    if (c->over == 0 && c->calls.len > 0)
        c->over = cmd_run_control(c->run, cmd_buffer_text(&c->calls));
    c->calls.len = 0;
}

static void ask(struct caller *c, char type, uint64_t worker, uint64_t most) {
    add_call(c, type, (uint64_t[]){worker, most}, 2, NULL);
    send_calls(c);
    c->asking = worker;
    receive(c, true);
    c->asking = 0;
}

/* The reason is reported by the served tool, or by the caller. */
static int result(const struct caller *c) {
    return c->over != 0 || c->state == CALLS_STOP ? -ECANCELED : 0;
}

/* ---- the source of events ---- */

static bool is_name(struct esdb_text text) {
    return text.len > 0 && text.len <= NAME_MAX_LEN;
}

/* False: its names are invalid. */
static bool decode(struct esdb_text record, struct es_taken_event *out) {
    struct esdb_event *e = &out->event;
    struct esdb_text *texts[] = {&e->stream_id,         &e->event_type,           &e->event_id, &e->data, &e->metadata,
                                 &e->data_content_type, &e->metadata_content_type};

    out->attempts = (uint32_t)sv_record_number(&record);
    out->batch = sv_record_number(&record);
    out->fork = sv_record_number(&record);
    e->position = sv_record_number(&record);
    e->version = sv_record_number(&record);
    e->epoch_us = sv_record_number(&record);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        *texts[i] = sv_record_text(&record);
    e->binary = sv_record_number(&record);
    return is_name(e->stream_id) && is_name(e->event_type) && is_name(e->event_id);
}

static int take(void *context, uint64_t worker, uint32_t most, struct es_taken_event *out) {
    struct caller *c = context;
    struct sv_packets *ahead = &c->ahead[worker];
    struct sv_packet p;

    if (sv_packets_rest(ahead).len == 0 && most > 0 && result(c) == 0) {
        ahead->bytes.len = ahead->taken = 0;
        ask(c, CALL_TAKE, worker, most);
    }
    if (c->over != 0 || !sv_packets_next(ahead, &p))
        return result(c) != 0 ? result(c) : ESDB_END;
    return decode(p.text, out) ? 0 : -EPROTO;
}

/* They must not overtake an event that is delivered again. */
static void give_back_ahead(struct caller *c, uint64_t worker) {
    struct sv_packet p;
    struct es_taken_event taken;

    while (sv_packets_next(&c->ahead[worker], &p)) {
        decode(p.text, &taken);
        add_call(c, CALL_ANSWER, (uint64_t[]){worker, taken.event.position, ESDB_STOP}, 3, NULL);
    }
}

static void answer(void *context, uint64_t worker, uint64_t position, enum esdb_handled said,
                   const struct es_failure *why) {
    struct caller *c = context;

    add_call(c, CALL_ANSWER, (uint64_t[]){worker, position, said}, 3, why);
    if (said != ESDB_HANDLED)
        give_back_ahead(c, worker);
    if (said == ESDB_FAILED || said == ESDB_REFUSED) /* to learn whether it was parked */
        ask(c, CALL_ASK, 0, 0);
    c->again_ms = 0;
}

static void retry_batch(void *context, uint64_t worker, uint64_t position, uint64_t batch) {
    struct caller *c = context;

    add_call(c, CALL_RETRY_BATCH, (uint64_t[]){worker, position, batch}, 3, NULL);
    give_back_ahead(c, worker);
    c->again_ms = 0;
}

static int prepare_wait(void *context, bool wants_more, int *timeout_ms, int *fd) {
    struct caller *c = context;

    send_calls(c);
    receive(c, false);
    cmd_notify_alive(timeout_ms);
    *fd = c->over == 0 ? c->run->down.fd : -1;
    if (result(c) != 0 || c->state == CALLS_FINISHED)
        return result(c) != 0 ? result(c) : ESDB_END;
    if (wants_more)
        es_wait_until(timeout_ms, es_monotonic_ms(), c->again_ms);
    return 0;
}

/* ---- running ---- */

int cmd_tail_call(struct tail *t, struct cmd_run *run, void (*take_other)(void *context, const struct sv_packet *p),
                  void *context) {
    struct caller c = {.run = run,
                       .take = take_other,
                       .context = context,
                       .source = {&c, take, answer, retry_batch, prepare_wait, 0, 0},
                       .ahead = cmd_alloc((t->o.command.workers + 1) * sizeof *c.ahead)};
    int rc, status = es_follower_run_commands_for(&t->o, &c.source, &rc);

    if (rc == ESDB_EINCOMPLETE && status == 0)
        status = cmd_tail_check_doubts();
    if (rc != -ECANCELED && status == 0)
        status = cmd_report(rc, NULL);
    add_call(&c, CALL_QUIT, (uint64_t[]){(uint64_t)status}, 1, NULL);
    send_calls(&c);
    if (c.over < 0 && status != 0) { /* connecting again would not help the command */
        cmd_report(c.over, &run->err);
        run->status = status;
        c.over = ESDB_END;
    }
    for (uint32_t i = 0; i <= t->o.command.workers; i++)
        sv_packets_release(&c.ahead[i]);
    free(c.ahead);
    es_buffer_release(&c.calls);
    return c.over;
}

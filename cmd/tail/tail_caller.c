/* tail_caller.c: runs commands for the events of a served tool. See tail_calls.h. */
#include <errno.h>
#include <unistd.h>

#include "cmd/process/notify.h"
#include "cmd/tail/tail_calls.h"

#define NAME_MAX_LEN 255 /* of a stream, a type or an id */

/* An event that a command has. */
struct taken {
    struct taken *next, **link;
    struct es_delivery *delivery; /* follows in the same allocation */
};

struct caller {
    struct cmd_run *run;
    void (*take)(void *context, const struct sv_packet *p);
    void *context;
    struct esdb_consumer consumer; /* only what the commands need of one */
    struct es_buffer calls;        /* not sent yet */
    struct sv_packets *ahead;      /* for each worker, events that it has not begun; owned */
    uint64_t asking;               /* the worker that is waiting for events; 0: none */
    struct taken *taken;
    enum cmd_call_state state;
    bool has_answer;
    uint64_t again_ms, erasures;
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
        c->consumer.c.parked = sv_record_number(&p->text);

        uint64_t again_ms = sv_record_number(&p->text);

        c->again_ms = is_answer ? es_monotonic_ms() + again_ms : 0;
        c->erasures = sv_record_number(&p->text);
    } else {
        c->take(c->context, p);
    }
}

/* Takes the packets that have come; with `waits`, at least up to the answer. */
static void receive(struct caller *c, bool waits) {
    struct sv_packet p;
    int rc;

    for (c->has_answer = !waits; c->over == 0;)
        if ((rc = cmd_run_next(c->run, c->has_answer ? 0 : ES_CONSUMER_SLICE_MS, &p)) == 0)
            take_packet(c, &p);
        else if (rc != ESDB_PAUSED)
            c->over = rc;
        else if (c->has_answer)
            return;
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

static void decode(struct esdb_text record, uint64_t numbers[3], struct esdb_event *e) {
    struct esdb_text *texts[] = {&e->stream_id,         &e->event_type,           &e->event_id, &e->data, &e->metadata,
                                 &e->data_content_type, &e->metadata_content_type};

    for (int i = 0; i < 3; i++)
        numbers[i] = sv_record_number(&record);
    e->position = sv_record_number(&record);
    e->version = sv_record_number(&record);
    e->epoch_us = sv_record_number(&record);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        *texts[i] = sv_record_text(&record);
    e->binary = sv_record_number(&record);
}

/* Returns a delivery with copies of the event's names; NULL: they are invalid. */
static struct es_delivery *keep(struct caller *c, const struct esdb_event *e) {
    const struct esdb_text names[] = {e->stream_id, e->event_type, e->event_id};
    struct es_delivery *d;
    struct taken *k;

    for (int i = 0; i < 3; i++)
        if (names[i].len == 0 || names[i].len > NAME_MAX_LEN)
            return NULL;
    k = cmd_alloc(sizeof *k + sizeof *d + names[0].len + names[1].len + names[2].len);
    *k = (struct taken){c->taken, &c->taken, d = (struct es_delivery *)(k + 1)};
    if (k->next)
        k->next->link = &k->next;
    c->taken = k;
    struct esdb_text *copies[] = {&d->stream_id, &d->event_type, &d->event_id};

    for (size_t i = 0, at = 0; i < 3; at += names[i++].len)
        *copies[i] = (struct esdb_text){memcpy(d->text + at, names[i].at, names[i].len), names[i].len};
    d->position = e->position;
    d->version = e->version;
    d->epoch_us = e->epoch_us;
    return d;
}

static void forget(struct es_delivery *d) {
    struct taken *k = (struct taken *)d - 1;

    if ((*k->link = k->next) != NULL)
        k->next->link = k->link;
    free(k);
}

static int take(void *context, uint64_t worker, uint32_t most, struct es_delivery **out, struct esdb_event *e,
                uint64_t *fork) {
    struct caller *c = context;
    struct sv_packets *ahead = &c->ahead[worker];
    struct sv_packet p;
    uint64_t numbers[3];

    if (sv_packets_rest(ahead).len == 0 && most > 0 && result(c) == 0) {
        ahead->bytes.len = ahead->taken = 0;
        ask(c, CALL_TAKE, worker, most);
    }
    if (c->over != 0 || !sv_packets_next(ahead, &p))
        return result(c) != 0 ? result(c) : ESDB_END;
    decode(p.text, numbers, e);
    if (!(*out = keep(c, e)))
        return -EPROTO;
    (*out)->client = worker;
    (*out)->attempts = (uint32_t)numbers[0];
    (*out)->batch = numbers[1];
    *fork = numbers[2];
    return 0;
}

/* They must not overtake an event that is delivered again. */
static void give_back_ahead(struct caller *c, uint64_t worker) {
    struct sv_packet p;
    struct esdb_event e;
    uint64_t numbers[3];

    while (sv_packets_next(&c->ahead[worker], &p)) {
        decode(p.text, numbers, &e);
        add_call(c, CALL_ANSWER, (uint64_t[]){worker, e.position, ESDB_STOP}, 3, NULL);
    }
}

static int answer(void *context, struct es_delivery *d, enum esdb_handled said, const struct es_failure *why) {
    struct caller *c = context;

    add_call(c, CALL_ANSWER, (uint64_t[]){d->client, d->position, said}, 3, why);
    if (said != ESDB_HANDLED)
        give_back_ahead(c, d->client);
    forget(d);
    if (said == ESDB_FAILED) /* to learn whether it was parked */
        ask(c, CALL_ASK, 0, 0);
    c->again_ms = 0;
    return 0;
}

static void retry_batch(void *context, struct es_delivery *d, uint64_t batch) {
    struct caller *c = context;

    add_call(c, CALL_RETRY_BATCH, (uint64_t[]){d->client, d->position, batch}, 3, NULL);
    give_back_ahead(c, d->client);
    forget(d);
    c->again_ms = 0;
}

static int tend(void *context, bool wants_more, int *timeout_ms, int *fd) {
    struct caller *c = context;
    uint64_t now;

    send_calls(c);
    receive(c, false);
    cmd_notify_alive(timeout_ms);
    *fd = c->over == 0 ? c->run->down.fd : -1;
    if (result(c) != 0 || c->state == CALLS_FINISHED)
        return result(c) != 0 ? result(c) : ESDB_END;
    if (wants_more)
        es_wait_at_most(timeout_ms, c->again_ms > (now = es_monotonic_ms()) ? c->again_ms - now : 0);
    return 0;
}

static uint64_t count_erasures(void *context) {
    const struct caller *c = context;

    return c->erasures;
}

/* ---- running ---- */

static struct esdb_consumer consumer_for(const struct tail *t, struct esdb_consume_options *o) {
    *o = (struct esdb_consume_options){.name = t->name,
                                       .retries = t->retries,
                                       .backoff_ms = t->backoff_ms,
                                       .stop = &cmd_stopped,
                                       .tell = cmd_tail_tell};
    return (struct esdb_consumer){
        .c = {.o = o}, .backoff_max_ms = t->backoff_max_ms, .is_verbose = isatty(STDERR_FILENO)};
}

int cmd_tail_check_command(const struct tail *t) {
    struct esdb_consume_options o;
    struct esdb_consumer consumer = consumer_for(t, &o);

    return es_commands_check(&consumer, &t->command);
}

int cmd_tail_call(struct tail *t, struct cmd_run *run, void (*take_other)(void *context, const struct sv_packet *p),
                  void *context) {
    struct esdb_consume_options o;
    struct caller c = {.run = run, .take = take_other, .context = context, .consumer = consumer_for(t, &o)};
    struct es_event_source source = {&c, take, answer, retry_batch, tend, count_erasures};
    struct es_command_options options = t->command;
    int status, rc;

    options.source = &source;
    c.ahead = cmd_alloc((options.workers + 1) * sizeof *c.ahead);
    if ((rc = es_commands_run(&c.consumer, &options, &status)) != -ECANCELED && status == 0)
        status = cmd_report(rc, NULL);
    add_call(&c, CALL_QUIT, (uint64_t[]){(uint64_t)status}, 1, NULL);
    send_calls(&c);
    if (c.over < 0 && status != 0) { /* connecting again would not help the command */
        cmd_report(c.over, &run->err);
        run->status = status;
        c.over = ESDB_END;
    }
    while (c.taken)
        forget(c.taken->delivery);
    for (uint32_t i = 0; i <= options.workers; i++)
        sv_packets_release(&c.ahead[i]);
    free(c.ahead);
    es_buffer_release(&c.calls);
    return c.over;
}

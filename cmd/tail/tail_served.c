/* tail_served.c: the consumer for commands that run on the client's host. See tail_calls.h. */
#include <poll.h>

#include "cmd/process/served.h"
#include "cmd/tail/tail_calls.h"

#define TAKE_BYTES (4u << 20) /* no further event is added to an answer of this size */
#define NAP_MS 10             /* the shortest time between two rounds without a call */
#define ONCE_MS 100           /* with --once nothing wakes the consumer, but others of its group may finish */

struct serving {
    struct tail *t;
    struct esdb_consumer *p;
    struct es_buffer record;
    enum cmd_call_state state;
    bool is_armed, has_quit;
    uint64_t marked;   /* the position of the last mark */
    uint64_t erasures; /* as the client knows them */
    int rc, status;
};

static void note(struct serving *s, int rc) {
    if (rc < 0 && s->rc == 0)
        s->rc = rc;
    if (s->rc != 0 || cmd_stopped)
        s->state = CALLS_STOP;
}

static void send_record(struct serving *s, char type) {
    cmd_served_send(type, cmd_buffer_text(&s->record));
    s->record.len = 0;
}

/* Returns when the consumer next has something to do. */
static int tend(struct serving *s) {
    int timeout_ms = ES_CONSUMER_SLICE_MS;

    note(s, s->rc == 0 ? es_pull_tend(s->p, &timeout_ms) : 0);
    return timeout_ms;
}

static uint64_t count_erasures(struct serving *s) {
    uint64_t count = s->erasures;

    note(s, s->rc == 0 ? es_pull_count_erasures(s->p, &count) : 0);
    return count;
}

static void send_state(struct serving *s, bool is_answer) {
    struct esdb_consumer *p = s->p;
    int again_ms = tend(s);

    s->erasures = count_erasures(s);
    if (!p->at_end && !es_pull_is_full(p))
        again_ms = 0; /* it is scanning a part of the log without matching events */
    else if (p->c.o->once)
        es_wait_at_most(&again_ms, ONCE_MS);
    if (is_answer && p->at_end && !p->c.o->once && (p->waker || (p->waker = es_waker_start(p->c.db)))) {
        es_waker_arm(p->waker, esdb_cursor_position(es_consumer_cursor(&p->c)));
        s->is_armed = true;
    }
    if (!s->t->name && s->marked != es_pull_position(p)) {
        s->marked = es_pull_position(p);
        cmd_tail_mark(p->c.db, p->c.cursor, s->marked,
                      p->c.passed_code == 0 && p->c.unselected == 0 && p->c.parked == 0);
    }
    sv_record_add_number(&s->record, is_answer);
    sv_record_add_number(&s->record, s->state);
    sv_record_add_number(&s->record, p->c.parked);
    sv_record_add_number(&s->record, (uint64_t)again_ms);
    sv_record_add_number(&s->record, s->erasures);
    send_record(s, RUN_STATE);
}

/* ---- calls ---- */

static int send_event(struct serving *s, const struct es_delivery *d, const struct esdb_event *e) {
    const struct esdb_text texts[] = {e->stream_id,         e->event_type,           e->event_id, e->data, e->metadata,
                                      e->data_content_type, e->metadata_content_type};
    uint64_t numbers[] = {d->attempts, d->batch, 0, e->position, e->version, e->epoch_us};
    int rc = s->t->name ? esdb_fork_of(s->p->c.db, e->position, &numbers[2], &s->p->c.err) : 0;

    if (rc != 0)
        return rc;
    if (s->t->name)
        cmd_tail_mark_history(s->p->c.db, e->position);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        sv_record_add_number(&s->record, numbers[i]);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        sv_record_add_text(&s->record, texts[i]);
    sv_record_add_number(&s->record, e->binary);
    send_record(s, RUN_EVENT);
    return 0;
}

static void take(struct serving *s, uint64_t worker, uint64_t most) {
    bool is_batch = s->t->command.mode == ES_COMMAND_BATCH;
    size_t bytes = 0, bytes_max = is_batch ? ES_INPUT_BYTES : TAKE_BYTES;
    struct es_delivery *first = NULL, *d;
    struct esdb_event e;
    int rc = 0;

    for (; most > 0 && bytes < bytes_max && worker > 0 && s->state == CALLS_GO_ON; most--) {
        if ((rc = es_pull_take(s->p, worker, UINT64_MAX, is_batch ? first : NULL, &d, &e)) != 0 ||
            (rc = send_event(s, d, &e)) != 0)
            break;
        first = first ? first : d;
        bytes += e.data.len + e.metadata.len;
    }
    if (rc == ESDB_END && s->p->flight.count == 0 && (rc = es_pull_wait(s->p, 0)) == ESDB_END)
        s->state = CALLS_FINISHED;
    note(s, rc);
}

static void answer(struct serving *s, struct es_delivery *d, struct esdb_text rest) {
    uint64_t said = sv_record_number(&rest);
    struct es_failure why = {.exit_status = (int)(int64_t)sv_record_number(&rest)};

    why.reason = sv_record_text(&rest);
    why.stderr_tail = sv_record_text(&rest);
    if (!why.reason.at)
        why.reason = fmt_text("");
    if (said <= ESDB_REFUSED)
        note(s, es_pull_answer(s->p, d, (enum esdb_handled)said, &why));
}

static void take_call(struct serving *s, char type, struct esdb_text rest) {
    uint64_t first = sv_record_number(&rest), second = sv_record_number(&rest);
    struct es_delivery *d = NULL;

    if ((type == CALL_ANSWER || type == CALL_RETRY_BATCH) && first > 0)
        d = es_in_flight_find(&s->p->flight, first, second);
    if (type == CALL_ANSWER && d)
        answer(s, d, rest);
    if (type == CALL_RETRY_BATCH && d)
        es_pull_retry_batch(s->p, d, sv_record_number(&rest));
    if (type == CALL_TAKE)
        take(s, first, second);
    if (type == CALL_TAKE || type == CALL_ASK)
        send_state(s, true);
    if (type == CALL_QUIT) {
        s->has_quit = true;
        s->status = (int)(first & 255);
    }
}

/* Waits for a call. Tells the client when there may be new events, when one was erased, or when it has to stop. */
static void wait_for_call(struct serving *s) {
    struct pollfd fds[] = {{RUN_CONTROL_FD, POLLIN, 0}, {s->is_armed ? es_waker_fd(s->p->waker) : -1, POLLIN, 0}};
    enum cmd_call_state told = s->state;
    int timeout_ms = tend(s);

    if (told == s->state)
        poll(fds, 2, timeout_ms > NAP_MS ? timeout_ms : NAP_MS);
    note(s, 0);
    s->is_armed &= fds[1].revents == 0;
    if (count_erasures(s) != s->erasures || fds[1].revents != 0 || told != s->state)
        send_state(s, false);
}

int cmd_tail_answer_calls(struct tail *t, struct esdb_consumer *p, int *status) {
    struct serving s = {.t = t, .p = p, .marked = UINT64_MAX};
    struct sv_packet call;

    cmd_served_send(RUN_CALLS, fmt_text(""));
    while (!s.has_quit)
        if (cmd_served_receive(&call, false))
            take_call(&s, call.type, call.text);
        else
            wait_for_call(&s);
    es_buffer_release(&s.record);
    *status = s.status;
    return s.rc;
}

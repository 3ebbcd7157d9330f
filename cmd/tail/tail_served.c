/* tail_served.c: the consumer for commands that run on the client's host. See tail_calls.h. */
#include <poll.h>

#include "cmd/output/cloudevents.h"
#include "cmd/process/served.h"
#include "cmd/tail/tail_calls.h"

#define TAKE_BYTES (4u << 20) /* no further event is added to an answer of this size */
#define NAP_MS 10             /* the shortest time between two rounds without a call */
#define ONCE_MS 100           /* with --once nothing wakes the consumer, but others of its group may finish */

struct serving {
    struct tail *t;
    struct es_follower *f;
    struct es_buffer record;
    enum cmd_call_state state;
    int news_fd;         /* becomes readable when there may be new events; -1: none is expected */
    uint64_t bookmarked; /* the position of the last bookmark */
    uint64_t erasures;   /* as the client knows them */
    bool has_quit;
    int status;
};

/* The client does not know a --park stop that the subscription remembers. */
static bool must_stop(struct serving *s) {
    struct es_follower_state now = es_follower_state(s->f);

    if (cmd_stopped || now.failure != 0 || now.has_stopped)
        s->state = CALLS_STOP;
    return s->state == CALLS_STOP;
}

static void send_record(struct serving *s, char type) {
    cmd_served_send(type, cmd_buffer_text(&s->record));
    s->record.len = 0;
}

static void send_state(struct serving *s, bool is_answer) {
    int again_ms = s->t->o.consume.once ? ONCE_MS : ES_CONSUMER_SLICE_MS;
    int fd = es_follower_prepare_wait(s->f, is_answer, &again_ms);

    if (fd >= 0)
        s->news_fd = fd;
    s->erasures = es_follower_count_erasures(s->f);

    struct es_follower_state now = es_follower_state(s->f);

    if (!s->t->name && s->bookmarked != now.position) {
        s->bookmarked = now.position;
        cmd_tail_send_bookmark(s->t->db, now.cursor, now.position,
                               now.failure != ESDB_EINCOMPLETE && now.passed_code == 0 && now.unselected == 0 &&
                                   now.parked == 0 && !s->t->has_used_limit);
    }
    sv_record_add_number(&s->record, is_answer);
    sv_record_add_number(&s->record, must_stop(s) ? CALLS_STOP : s->state);
    sv_record_add_number(&s->record, now.parked);
    sv_record_add_number(&s->record, (uint64_t)again_ms);
    sv_record_add_number(&s->record, s->erasures);
    send_record(s, RUN_STATE);
}

/* ---- calls ---- */

static void send_event(struct serving *s, const struct es_taken_event *taken) {
    const struct esdb_event *e = &taken->event;
    const struct esdb_text texts[] = {e->stream_id,         e->event_type,           e->event_id, e->data, e->metadata,
                                      e->data_content_type, e->metadata_content_type};
    const uint64_t numbers[] = {taken->attempts, taken->batch, taken->fork, e->position, e->version, e->epoch_us};

    cmd_tail_announce_event(s->t, e->position);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        sv_record_add_number(&s->record, numbers[i]);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        sv_record_add_text(&s->record, texts[i]);
    sv_record_add_number(&s->record, e->binary);
    send_record(s, RUN_EVENT);
}

static void take(struct serving *s, uint64_t worker, uint64_t most) {
    bool is_batch = s->t->o.command.mode == ES_COMMAND_BATCH;
    size_t bytes = 0, bytes_max = is_batch ? ES_INPUT_BYTES : TAKE_BYTES;
    struct es_taken_event taken;

    for (uint64_t i = 0; i < most && bytes < bytes_max; i++) {
        if (!es_follower_take(s->f, worker, is_batch && i > 0, &taken)) {
            if (es_follower_is_finished(s->f))
                s->state = CALLS_FINISHED;
            return;
        }
        send_event(s, &taken);
        bytes += taken.event.data.len + taken.event.metadata.len;
    }
}

static void answer(struct serving *s, uint64_t worker, uint64_t position, struct esdb_text rest) {
    uint64_t said = sv_record_number(&rest);
    struct es_failure why = {.exit_status = (int)(int64_t)sv_record_number(&rest)};

    why.reason = sv_record_text(&rest);
    why.stderr_tail = sv_record_text(&rest);
    if (!why.reason.at)
        why.reason = fmt_text("");
    if (said <= ESDB_REFUSED)
        es_follower_answer(s->f, worker, position, (enum esdb_handled)said, &why);
}

static void take_call(struct serving *s, char type, struct esdb_text rest) {
    uint64_t first = sv_record_number(&rest), second = sv_record_number(&rest);

    if (type == CALL_ANSWER)
        answer(s, first, second, rest);
    if (type == CALL_RETRY_BATCH)
        es_follower_retry_batch(s->f, first, second, sv_record_number(&rest));
    if (type == CALL_TAKE && first > 0 && s->state == CALLS_GO_ON)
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
    struct pollfd fds[] = {{RUN_CONTROL_FD, POLLIN, 0}, {s->news_fd, POLLIN, 0}};
    bool was_told = s->state == CALLS_STOP;
    int timeout_ms = ES_CONSUMER_SLICE_MS;

    (void)es_follower_prepare_wait(s->f, false, &timeout_ms); /* the next call reports a failure */
    if (must_stop(s) == was_told)
        poll(fds, 2, timeout_ms > NAP_MS ? timeout_ms : NAP_MS);
    if (fds[1].revents != 0)
        s->news_fd = -1;
    if (es_follower_count_erasures(s->f) != s->erasures || fds[1].revents != 0 || must_stop(s) != was_told)
        send_state(s, false);
}

int cmd_tail_run_commands(struct tail *t, struct es_follower *f) {
    struct serving s = {.t = t, .f = f, .news_fd = -1, .bookmarked = UINT64_MAX};
    struct sv_packet call;

    if (!cmd_is_served())
        return es_follower_run_commands(f);
    cmd_served_send(RUN_CALLS, fmt_text(cmd_cloudevents_store_id()));
    while (!s.has_quit)
        if (cmd_served_receive(&call, false))
            take_call(&s, call.type, call.text);
        else
            wait_for_call(&s);
    es_buffer_release(&s.record);
    return s.status;
}

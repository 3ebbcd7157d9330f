/* requests.c: appends in progress.
 *
 *     QUEUED ----- this node leads: prepared, submitted -----> SUBMITTED --- committed --> answered
 *       |  ^                                                      | another entry is there: nothing was written
 *       |  +-----------------------------------------------------+
 *       |  +-- lost its connection, or its leader: again, by event ids --+
 *       v  |                                                             |
 *     another node leads: FORWARDED ------------------------------------+--- answer of the leader --> PUBLISHING
 *
 *     WAITING: the answer is known, but depends on frames that are not committed yet (a conflict, or existing events).
 *     PUBLISHING: the leader has committed it. The client is answered once this node has too, so that it can read its own write.
 *
 * Only the node that received a request from its client repeats it. If another node may already have written it, it is
 * repeated with ESDB_IDEMPOTENT, so that it is written only once. If it times out before that is decided, the outcome
 * is unknown.
 *
 * A forwarded copy may arrive late, after another copy, or a retry by the client through another node, was written, and
 * could not be recognized as a duplicate. It is therefore valid only in one term, in which the leader knows everything
 * written before, and only until the client is told that the outcome is unknown. That deadline refers to the leader's
 * clock (leader_clock.c).
 *
 * If a client dies, its user may retry immediately. A request not yet sent to a leader is then dropped. For a copy
 * already in transit, the leader knows when the request began: if an idempotent request has written one of its event
 * ids since then (dedup.c), the ids of the copy are looked up, too. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/append/append_wire.h"
#include "libcore/base/error.h"
#include "replicate/requests/request.h"

#define FORWARD_MARGIN_MS 100
#define SPARE_BYTES 4096u /* batches of larger requests are not reused */
#define TIMEOUT_MAX_MS 3600000u
#define PUBLISH_MS 5000u /* how long a receipt waits for this node to catch up */

int rd_requests_init(struct rd_requests *r, struct rd_members *m) {
    r->host = m->host;
    r->members = m;
    r->clocks = (struct rd_wall_clocks){.host = m->host, .members = m};
    r->last = &r->first;
    return esdb_batch_open(&r->together);
}

/* Any request may end; the other transitions are those of the diagram above. */
void rd_request_enter(struct request *q, enum state state) {
    assert(q->state != GONE);
    assert(state != QUEUED || q->state == SUBMITTED || q->state == FORWARDED || q->state == WAITING);
    assert((state != SUBMITTED && state != FORWARDED && state != WAITING) || q->state == QUEUED);
    assert(state != PUBLISHING || q->state == FORWARDED);
    assert(state != FORWARDED || q->local); /* only the node that has the client repeats a request */
    q->state = state;
}

static int take_batch(struct rd_requests *r, esdb_batch **out) {
    if (r->spare_count == 0)
        return esdb_batch_open(out);
    *out = r->spare[--r->spare_count];
    esdb_batch_clear(*out);
    return 0;
}

static void free_request(struct request *q) {
    struct rd_requests *r = q->all;
    if (r->host->log)
        rd_log_forget_prepared(r->host->log, q->batch);
    if (q->state == GONE && q->code == 0 && q->bytes.len <= SPARE_BYTES && r->spare_count < RD_SPARE_BATCHES)
        r->spare[r->spare_count++] = q->batch;
    else
        esdb_batch_close(q->batch);
    es_buffer_release(&q->bytes);
    es_buffer_release(&q->answer);
    free(q);
}

void rd_requests_release(struct rd_requests *r) {
    while (r->first) {
        struct request *q = r->first;
        r->first = q->next;
        free_request(q);
    }
    while (r->spare_count > 0)
        esdb_batch_close(r->spare[--r->spare_count]);
    esdb_batch_close(r->together);
}

/* Walks along the list are enclosed in walk() and walked(), since a step may finish other requests. */
static struct request *walk(struct rd_requests *r) {
    r->walking++;
    return r->first;
}

static void walked(struct rd_requests *r) {
    assert(r->walking > 0);
    if (--r->walking > 0 || !r->any_gone)
        return;
    r->any_gone = false;
    for (r->last = &r->first; *r->last;) {
        struct request *q = *r->last;
        if (q->state != GONE) {
            r->last = &q->next;
            continue;
        }
        *r->last = q->next;
        free_request(q);
    }
}

static void drop(struct request *q) {
    struct rd_requests *r = q->all;
    walk(r);
    rd_request_enter(q, GONE);
    q->client = NULL;
    r->any_gone = true;
    r->count--;
    walked(r);
}

/* ---- answers ---- */

bool rd_request_keep_answer(struct request *q, int code, const struct esdb_receipt *receipt,
                            const struct esdb_error *err, uint64_t rests) {
    es_buffer_clear(&q->answer);
    q->rests = rests;
    q->code = code;
    q->events = receipt ? receipt->count : 0;
    return es_answer_encode(q->client_number, code, receipt, err, &q->answer) == 0;
}

/* Sends the answer that was kept, and ends the request. */
static void deliver(struct request *q) {
    struct rd_requests *r = q->all;
    if (!q->own && q->code == 0) {
        r->appends++;
        r->events += q->events;
    }
    r->refusals += !q->own && q->code < 0;
    if (q->local && q->client)
        rd_client_answer(q->client, q->answer.at, q->answer.len);
    else if (!q->local && r->members->peers[q->peer].raft_id == q->origin)
        rd_net_send_bytes(r->members->net, q->peer, q->answer.at, q->answer.len);
    drop(q);
}

void rd_request_answer(struct request *q, int code, const struct esdb_receipt *receipt, const struct esdb_error *err) {
    if (rd_request_keep_answer(q, code, receipt, err, 0))
        deliver(q);
    else
        rd_stop(q->all->host, es_fail(q->all->host->err, -ENOMEM, "an answer"));
}

void rd_request_refuse(struct request *q, int code, const char *format, ...) {
    struct esdb_error err = {.code = code};
    va_list args;
    va_start(args, format);
    vsnprintf(err.text, sizeof err.text, format, args);
    va_end(args);
    rd_request_answer(q, code, NULL, &err);
}

static void time_is_up(struct request *q) {
    const struct rd_host *host = q->all->host;
    const struct rd_members *m = q->all->members;
    struct rd_diagnosis why;
    char names[RD_NAMES_SIZE];
    if (q->state == PUBLISHING) { /* it is committed, so it has succeeded */
        q->all->overdue = q->rests;
        deliver(q);
        return;
    }
    rd_explain(m, &why);
    if (host->ready && !rd_other_history_forbids(m, &why) && !rd_is_formed(m) && rd_members_missing(m, names))
        rd_diagnose(&why,
                    "appends are waiting for configured nodes that have not joined yet: %s (start them, or run "
                    "esdb-cluster remove NODE)",
                    names);
    if (q->repeated || q->state == SUBMITTED || q->state == FORWARDED)
        rd_request_refuse(
            q, ESDB_EUNKNOWN,
            "%s: not confirmed in time by a majority, so it is unknown whether the event was stored (a retry with the "
            "same event_id and --idempotent is safe)",
            host->store);
    else
        rd_request_refuse(q, ESDB_EUNAVAILABLE, "%s: %s; nothing was written", host->store, why.text);
}

static void settle(struct request *q, enum rep_answer result) {
    if (result == REP_WRITTEN) {
        struct esdb_receipt receipt;
        struct esdb_error err = {0};
        int rc = rd_log_receipt(q->all->host->log, q->batch, q->index, q->behind, &receipt, &err);
        rd_request_answer(q, rc < 0 ? ESDB_EUNKNOWN : 0, &receipt, &err);
    } else if (q->local)
        rd_request_enter(q, QUEUED); /* it was not written and never will be */
    else
        rd_request_refuse(q, RD_ENOTLEADER, "not the leader");
}

void rd_requests_answered(struct rd_requests *r, void *token, enum rep_answer result) {
    for (struct request *q = walk(r); q; q = q->next)
        if (q->state == SUBMITTED && q->token == (uintptr_t)token)
            settle(q, result);
    walked(r);
}

void rd_requests_committed(struct rd_requests *r) {
    uint64_t committed = rep_committed(r->host->driver);
    for (struct request *q = walk(r); q; q = q->next)
        if ((q->state == WAITING || q->state == PUBLISHING) && q->rests <= committed)
            deliver(q);
    walked(r);
}

/* ---- to the leader ---- */

/* False: the leader cannot be reached now. */
static bool forward(struct request *q) {
    struct rd_host *host = q->all->host;
    struct rd_members *m = q->all->members;
    size_t leader = rd_member_peer(m, host->leader);
    uint64_t now = es_monotonic_ms();
    unsigned char head[RD_FORWARD_HEAD] = {0};
    if (!rd_net_is_up(m->net, leader) || q->deadline <= now)
        return false;
    const struct rd_peer *p = &m->peers[leader];
    if (p->clock == 0) /* it will send its clock in a moment */
        return false;
    uint64_t left = q->deadline - now, margin = left > 2 * FORWARD_MARGIN_MS ? FORWARD_MARGIN_MS : 1;
    q->number = ++q->all->number; /* the answer to an earlier copy does not apply to this one */
    fmt_put64(q->bytes.at + 8, q->number);
    fmt_put32(q->bytes.at + 16, q->flags | (q->repeated ? ESDB_IDEMPOTENT : 0));
    rd_put_head(head, RD_FORWARD, sizeof head + q->bytes.len, q->number);
    fmt_put64(head + 16, host->term);
    fmt_put64(head + 24, rd_clock_at(p, q->deadline) - margin);
    fmt_put64(head + 32, rd_clock_at(p, q->began));
    const struct rep_bytes parts[] = {{head, sizeof head}, {q->bytes.at, q->bytes.len}};
    if (!rd_net_send(m->net, leader, parts, 2))
        return false;
    rd_request_enter(q, FORWARDED);
    q->peer = leader;
    q->term = host->term;
    return true;
}

/* Repeats requests that a former leader may or may not have written. */
static void again(struct request *q) {
    rd_request_enter(q, QUEUED);
    q->repeated = true;
}

void rd_requests_down(struct rd_requests *r, size_t peer) {
    for (struct request *q = r->first; q; q = q->next)
        if (q->state == FORWARDED && q->peer == peer)
            again(q);
}

void rd_requests_role(struct rd_requests *r) {
    size_t leader = rd_member_peer(r->members, r->host->leader);
    rd_clock_broadcast(r);
    for (struct request *q = r->first; q; q = q->next) {
        if (q->state == FORWARDED && r->host->leader != 0 && q->peer != leader)
            again(q);
        else if (q->state == WAITING && !r->host->leads) /* the frames it depends on may have been truncated */
            rd_request_enter(q, QUEUED);
    }
}

/* ---- new and finished requests ---- */

static struct request *new_request(struct rd_requests *r, const unsigned char *bytes, size_t len, bool is_forwarded,
                                   int *code, struct esdb_error *err) {
    struct es_append_request head;
    struct request *q = calloc(1, sizeof *q);
    if (!q) {
        *code = es_fail(err, -ENOMEM, "a request");
        return NULL;
    }
    q->all = r;
    *code = take_batch(r, &q->batch);
    if (*code == 0 && is_forwarded)
        *code = es_append_decode_forwarded(bytes, len, &head, q->batch, err);
    else if (*code == 0)
        *code = es_append_decode(bytes, len, &head, q->batch, err);
    if (*code == 0)
        *code = es_buffer_add(&q->bytes, bytes, len);
    if (*code < 0) {
        free_request(q);
        return NULL;
    }
    q->client_number = head.number;
    q->number = ++r->number;
    q->flags = head.flags;
    q->ends_segment = head.ends_segment;
    q->began = es_monotonic_ms();
    q->deadline = q->began + (head.timeout_ms < TIMEOUT_MAX_MS ? head.timeout_ms : TIMEOUT_MAX_MS);
    *r->last = q;
    r->last = &q->next;
    r->count++;
    return q;
}

void rd_requests_add(struct rd_requests *r, struct rd_client *client, const unsigned char *bytes, size_t len) {
    struct esdb_error err = {0};
    int code;
    struct request *q = new_request(r, bytes, len, false, &code, &err);
    if (q) {
        q->local = true;
        q->client = client;
        return;
    }
    err.code = code;
    rd_client_refuse(client, &err);
}

void rd_requests_add_own(void *requests, const struct esdb_new_event *e, int64_t expected, uint32_t timeout_ms) {
    const struct es_append_request head = {.flags = ESDB_IDEMPOTENT | ESDB_USE_RESERVE, .timeout_ms = timeout_ms};
    struct es_buffer bytes = {0};
    struct esdb_error err = {0};
    esdb_batch *b = NULL;
    int rc = esdb_batch_open(&b);
    if (rc == 0)
        rc = esdb_batch_add(b, e, &err);
    if (rc == 0 && expected != ESDB_ANY)
        rc = esdb_batch_expect(b, e->stream_id, expected, &err);
    if (rc == 0)
        rc = es_append_encode(&head, b, &bytes);
    struct request *q = rc == 0 ? new_request(requests, bytes.at, bytes.len, false, &rc, &err) : NULL;
    if (q)
        q->local = q->own = true;
    es_buffer_release(&bytes);
    esdb_batch_close(b);
}

void rd_requests_forget(struct rd_requests *r, struct rd_client *client) {
    for (struct request *q = r->first; q; q = q->next)
        if (q->local && q->client == client)
            q->client = NULL; /* a request already sent to a leader continues, since it may have been written */
}

const char *rd_requests_take(struct rd_requests *r, const struct rd_message *in) {
    struct esdb_error err = {0};
    int code;
    struct request *q = NULL;
    if (in->len >= RD_FORWARD_HEAD + ES_WIRE_HEAD)
        q = new_request(r, in->bytes + RD_FORWARD_HEAD, in->len - RD_FORWARD_HEAD, true, &code, &err);
    if (!q)
        return "sent an invalid request";
    q->peer = in->peer;
    q->origin = r->members->peers[in->peer].raft_id;
    q->term = fmt_get64(in->bytes + 16);
    q->deadline = fmt_get64(in->bytes + 24);
    q->began = fmt_get64(in->bytes + 32);
    if (!r->host->ready || rd_request_is_late(q))
        rd_request_refuse(q, RD_ENOTLEADER, "not the leader");
    return NULL;
}

/* The leader has committed the frame, but readers on this node do not see it until this node has, too. A node that
 * cannot catch up soon answers at once. */
static void answer_when_published(struct request *q, const struct esdb_receipt *receipt) {
    struct rd_host *host = q->all->host;
    uint64_t index = receipt->frame_index, latest = es_monotonic_ms() + PUBLISH_MS;
    bool behind = host->full || host->disk.hangs || rep_committed(host->driver) < q->all->overdue;
    if (behind || rep_committed(host->driver) >= index || !rd_request_keep_answer(q, 0, receipt, NULL, index)) {
        rd_request_answer(q, 0, receipt, NULL);
        return;
    }
    rd_request_enter(q, PUBLISHING);
    q->deadline = q->deadline < latest ? q->deadline : latest;
    rd_act(host, rep_learn_commit(host->driver, es_monotonic_ms(), q->term, index));
}

void rd_requests_take_answer(struct rd_requests *r, const struct rd_message *in) {
    struct request *q = r->first;
    while (q && !(q->number == in->number && q->state == FORWARDED))
        q = q->next;
    if (!q) /* timed out, or repeated */
        return;
    struct esdb_receipt receipt;
    struct esdb_error err = {0};
    int code = es_answer_decode(in->bytes, in->len, q->batch, &receipt, &err);
    if (code == 0 && q->repeated && !(q->flags & BY_ID))
        receipt.existed = false;
    if (code == 0)
        answer_when_published(q, &receipt);
    else if (code == RD_ENOTLEADER)
        rd_request_enter(q, QUEUED);
    else if (code < 0 && code != ESDB_ECONFLICT && q->repeated)
        time_is_up(q); /* this copy was not written, but an earlier one may have been */
    else
        rd_request_answer(q, code, NULL, &err);
}

/* A former leader whose disk hangs cannot learn from its log what became of its submissions, so it asks its successor. */
static void repeat_submitted(struct rd_requests *r) {
    for (struct request *q = r->first; q; q = q->next) {
        if (q->state != SUBMITTED || !q->local || !q->client)
            continue;
        again(q);
        q->number = ++r->number; /* the driver's answer to the old token does not apply to a new submission */
    }
}

void rd_requests_tick(struct rd_requests *r) {
    uint64_t now = es_monotonic_ms();
    rd_clock_broadcast(r);
    if (r->host->disk.hangs && r->host->leader != 0 && !r->host->leads)
        repeat_submitted(r);
    for (struct request *q = walk(r); q; q = q->next)
        if (q->state != GONE &&
            (q->deadline <= now || (q->state == PUBLISHING && (r->host->full || r->host->disk.hangs))))
            time_is_up(q);
    walked(r);
}

/* Before all configured nodes have joined, only changes to the set of nodes are accepted. */
static bool may_write(const struct request *q) {
    const esdb_batch *b = q->batch;
    struct rd_diagnosis why;
    if (rd_other_history_forbids(q->all->members, &why))
        return false;
    if (rd_members_joined(q->all->members))
        return true;
    return es_batch_streams(b) == 1 && fmt_text_is(es_batch_name(b, es_batch_stream_at(b, 0)), FMT_CLUSTER_STREAM);
}

void rd_requests_pump(struct rd_requests *r) {
    bool go_on = true;
    for (struct request *q = walk(r); q && go_on && !r->host->stopping; q = q->next) {
        if (q->state != QUEUED)
            continue;
        if (q->local && !q->client && !q->own)
            drop(q);
        else if (r->host->ready)
            go_on = !may_write(q) || (rd_wall_clocks_may_stamp(&r->clocks) && rd_request_submit(q));
        else if (!q->local)
            rd_request_refuse(q, RD_ENOTLEADER, "not the leader");
        else if (r->host->leader != 0 && !r->host->leads && !rd_was_removed(r->members))
            go_on = forward(q);
    }
    walked(r);
}

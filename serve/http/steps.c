/* steps.c: carries a request from one step to the next. See request.h.
 *
 *   NEW --begin--> READING  the body is being collected    --\
 *                  AWAY     a worker has it                   >-- sv_proceed() --> ... --> ENDED
 *                  WAITING  for events, time or a descriptor -/
 *                  BLOCKED  the client has not taken the previous part of the answer
 *
 * An exchange is freed when it has ENDED and libmicrohttpd is done with it. */
#include <assert.h>
#include <sys/socket.h>

#include "libcore/options/unclear_time.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

#define BODY_PART_SIZE (1u << 20)
#define BODIES_MAX (4 * (size_t)HTTP_BODY_MAX) /* of all requests together */
#define BODY_SMALL (64u << 10)                 /* is accepted even then */

struct http_counts sv_counts;
bool sv_is_stopping;

static struct http_exchanges exchanges;
static size_t bodies_size;

/* ---- what a step can ask for ---- */

static struct http_exchange *set_next(struct http_request *r, int kind, http_step *then) {
    struct http_exchange *x = sv_exchange(r);

    x->next.kind = kind;
    x->next.step = then;
    x->next.worker = NULL;
    return x;
}

void sv_read_body(struct http_request *r, http_step *then) {
    set_next(r, HTTP_BODY, then);
}

void sv_read_part(struct http_request *r, int linger_ms, http_step *then) {
    set_next(r, HTTP_PART, then)->next.timeout_ms = linger_ms;
}

void sv_work(struct http_request *r, http_step *then) {
    set_next(r, HTTP_WORK, then);
}

void sv_append(struct http_request *r, esdb_batch *b, unsigned flags, int timeout_ms, http_step *then) {
    if (!sv_attribute(r, b))
        return;
    struct http_exchange *x = set_next(r, HTTP_APPEND, then);

    x->next.batch = b;
    x->next.flags = flags;
    x->next.timeout_ms = timeout_ms;
}

void sv_await(struct http_request *r, struct esdb_text stream, uint64_t position, int timeout_ms, http_step *then) {
    struct http_exchange *x = set_next(r, HTTP_AWAIT, then);

    x->next.bucket = stream.at ? sv_bucket(stream) : HTTP_ANY_STREAM;
    x->next.interest = (struct es_interest){0};
    x->next.position = position;
    x->next.timeout_ms = timeout_ms;
}

void sv_await_interest(struct http_request *r, const struct es_interest *interest, uint64_t position, int timeout_ms,
                       http_step *then) {
    sv_await(r, fmt_text(NULL), position, timeout_ms, then);
    sv_exchange(r)->next.interest = *interest;
}

void sv_await_fd(struct http_request *r, int fd, http_step *then) {
    struct http_exchange *x = set_next(r, HTTP_AWAIT_FD, then);

    x->next.fd = fd;
    x->next.position = UINT64_MAX;
    x->next.timeout_ms = HTTP_KEEP_ALIVE_MS;
}

void sv_on_loop(struct http_request *r, http_step *then) {
    set_next(r, HTTP_ON_LOOP, then);
}

void sv_begin_route(struct http_request *r) {
    const struct http_route *route = r->route;

    assert(!sv_this_worker());
    if (route->collects_body && !r->body_ended) {
        sv_read_body(r, sv_begin_route);
        return;
    }
    for (size_t i = 0; i < r->target.pair_count; i++)
        es_warn_of_unclear_time(r->target.pairs[i].name, r->target.pairs[i].value);
    if (route->thread == HTTP_LOOP)
        route->begin(r);
    else if (!r->store)
        sv_refuse_without_store(r);
    else if (route->thread == HTTP_HOLDER)
        sv_work_on(r, r->names[0], route->begin);
    else
        sv_work(r, route->begin);
}

void sv_stream(struct http_request *r) {
    sv_exchange(r)->streams = true;
}

/* ---- beginning and ending ---- */

struct http_exchange *sv_new(const char *raw_target) {
    size_t size = strlen(raw_target) + 1;
    struct http_exchange *x = sv_alloc(sizeof *x + size);

    x->raw_target = memcpy(x + 1, raw_target, size);
    x->began_ms = es_monotonic_ms();
    LIST_INSERT_HEAD(&exchanges, x, all);
    sv_counts.exchanges++;
    return x;
}

void *sv_new_state(struct http_request *r, size_t size, http_step *release) {
    assert(!r->state);
    sv_exchange(r)->release = release;
    r->state = sv_alloc(size);
    return r->state;
}

static void release_state(struct http_request *r) {
    struct http_exchange *x = sv_exchange(r);

    if (x->release)
        x->release(r);
    x->release = NULL;
}

static void uncount_body(struct http_exchange *x) {
    bodies_size -= x->counted;
    x->counted = 0;
}

static void destroy(struct http_exchange *x) {
    struct es_buffer *buffers[] = {&x->r.body,           &x->r.out,    &x->r.members, &x->request_headers,
                                   &x->response_headers, &x->incoming, &x->sending,   &x->doubts};

    assert(x->state == HTTP_ENDED && !x->connection && !x->pinned && x->timer == 0 && !x->is_listed);
    sv_log_end(x);
    x->is_releasing = true;
    sv_run_step(x, release_state);
    free(x->sources);
    free(x->r.state);
    esdb_batch_close(x->r.batch);
    sv_guard->drop_grants(x->grants);
    sv_guard->drop_grants(x->renewed);
    uncount_body(x);
    for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++)
        es_buffer_release(buffers[i]);
    LIST_REMOVE(x, all);
    sv_counts.exchanges--;
    free(x->target_room);
    free(x);
}

static void submit(struct http_exchange *x) {
    assert(x->next.kind == HTTP_WORK || x->next.kind == HTTP_APPEND);
    if (x->renewed) {
        sv_guard->drop_grants(x->grants);
        x->grants = x->renewed;
        x->renewed = NULL;
    }
    x->has_appended |= x->next.kind == HTTP_APPEND;
    if (x->has_appended) /* a refusal would say that nothing was written */
        x->r.audience.is_strict = false;
    x->state = HTTP_AWAY;
    x->r.stopping = sv_is_stopping;
    sv_submit(x);
}

static void release_pinned(struct http_request *r) {
    sv_unpin(r); /* first, since the cursor refers to the state */
    release_state(r);
}

/* No step of the route runs any more. */
static void end(struct http_exchange *x) {
    x->state = HTTP_ENDED;
    if (x->pinned) {
        x->is_releasing = true;
        sv_work(&x->r, release_pinned);
        submit(x);
    } else if (x->connection) {
        sv_resume(x);
    } else {
        destroy(x);
    }
}

static void stop_waiting(struct http_exchange *x) {
    if (x->state == HTTP_WAITING) {
        sv_counts.waiting--;
        if (x->next.kind == HTTP_AWAIT_FD)
            sv_unwatch(x->next.fd);
    }
    if (x->state != HTTP_AWAY)
        sv_end_waiting(x);
}

void sv_abandon(struct http_exchange *x) {
    x->is_gone = true;
    if (x->connection) {
        sv_reset_if_due(x->peer);
        shutdown(x->peer->fd, SHUT_RDWR); /* makes libmicrohttpd notice */
        sv_resume(x);
    }
    stop_waiting(x);
    if (x->state != HTTP_AWAY)
        end(x);
}

void sv_closed(struct http_exchange *x) {
    if (x->is_watched)
        sv_unwatch(x->peer->fd);
    x->connection = NULL;
    x->peer = NULL;
    sv_abandon(x);
}

void sv_wind_down(bool by_force) {
    sv_is_stopping = true;
    for (struct http_exchange *x = LIST_FIRST(&exchanges), *next; x; x = next) {
        next = LIST_NEXT(x, all);
        if (by_force)
            sv_abandon(x);
        else if (x->state == HTTP_WAITING)
            sv_wake(x, true);
    }
}

/* ---- the body ---- */

/* Passes what has arrived to the next step. */
static void deliver_body(struct http_exchange *x) {
    assert(x->next.kind == HTTP_BODY || x->next.kind == HTTP_PART);
    sv_end_waiting(x);
    es_buffer_release(&x->r.body);
    x->r.body = x->incoming;
    x->r.body_ended = x->is_received;
    x->incoming = (struct es_buffer){0};
    if (x->next.kind == HTTP_PART)
        uncount_body(x);
    x->next.kind = HTTP_DONE;
    if (x->expires_ms && es_monotonic_ms() >= x->expires_ms)
        sv_problem(&x->r, 401, ES_EXIT_DENIED, "the token has expired");
    else if (sv_check_buffer(&x->r, &x->r.body) && (!x->is_received || sv_check_trailers(x)))
        sv_run_step(x, x->next.step);
    sv_proceed(x);
}

static void check_body(struct http_exchange *x) {
    bool in_parts = x->next.kind == HTTP_PART;
    uint64_t size = in_parts || x->body_size == UINT64_MAX ? x->incoming.len : x->body_size;

    if (size > HTTP_BODY_MAX) {
        sv_problem(&x->r, 413, ES_EXIT_INVALID, "the body is larger than %u MiB", HTTP_BODY_MAX >> 20);
    } else if (x->is_received || (in_parts && x->incoming.len >= BODY_PART_SIZE)) {
        deliver_body(x);
        return;
    } else if (bodies_size > BODIES_MAX && x->incoming.len > BODY_SMALL && !in_parts) {
        sv_unavailable(&x->r, "the server is receiving too many large bodies; nothing was written");
    } else {
        if (in_parts && x->incoming.len > 0 && x->timer == 0)
            sv_set_timer(x, es_monotonic_ms() + (uint64_t)x->next.timeout_ms);
        return;
    }
    es_buffer_release(&x->incoming);
    uncount_body(x);
    sv_proceed(x);
}

void sv_receive(struct http_exchange *x, const char *bytes, size_t len) {
    es_buffer_add(&x->incoming, bytes, len);
    x->counted += len;
    bodies_size += len;
    x->is_received = len == 0;
    if (x->state == HTTP_READING)
        check_body(x);
}

/* ---- the answer ---- */

/* Hands r->out over to the connection. False: it is still sending the previous part. */
static bool pass_part(struct http_exchange *x) {
    struct es_buffer spare = x->sending;

    if (x->r.out.len == 0)
        return true;
    if (x->sent < x->sending.len)
        return false;
    x->sending = x->r.out;
    x->sent = spare.len = 0;
    x->r.out = spare;
    sv_resume(x);
    return true;
}

size_t sv_send(struct http_exchange *x, char *out, size_t room) {
    size_t len = x->sending.len - x->sent < room ? x->sending.len - x->sent : room;

    if (len == 0)
        return 0;
    memcpy(out, x->sending.at + x->sent, len);
    x->sent += len;
    if (x->sent == x->sending.len && x->state == HTTP_BLOCKED)
        sv_proceed(x);
    else if (x->sent == x->sending.len && x->state == HTTP_WAITING) { /* idle followers keep no buffers */
        es_buffer_release(&x->sending);
        x->sent = 0;
    }
    return len;
}

/* ---- going on ---- */

static void begin_waiting(struct http_exchange *x) {
    uint64_t due_ms = es_monotonic_ms() + (uint64_t)x->next.timeout_ms;

    if (x->next.kind == HTTP_AWAIT && x->expires_ms && x->expires_ms < due_ms)
        due_ms = x->expires_ms;
    x->state = HTTP_WAITING;
    sv_counts.waiting++;
    sv_watch_client(x);
    if (x->next.kind == HTTP_AWAIT_FD)
        sv_watch_fd(x->next.fd, x);
    if (x->r.out.len == 0)
        es_buffer_release(&x->r.out);
    if (sv_is_stopping && !x->r.stopping)
        sv_wake(x, true);
    else if (x->next.position != UINT64_MAX && !sv_wait_for_events(x))
        sv_wake(x, false);
    else
        sv_set_timer(x, due_ms);
}

void sv_wake(struct http_exchange *x, bool timed_out) {
    assert(x->state == HTTP_READING || x->state == HTTP_WAITING);
    if (x->state == HTTP_READING) {
        deliver_body(x);
        return;
    }
    stop_waiting(x);
    x->r.timed_out = timed_out;
    x->next.kind = HTTP_WORK;
    submit(x);
}

static bool is_incomplete(const struct http_exchange *x) {
    return x->request_headers.failed || x->response_headers.failed || x->r.out.failed || x->r.members.failed;
}

void sv_proceed(struct http_exchange *x) {
    assert(!sv_this_worker() && x->state != HTTP_WAITING && x->state != HTTP_ENDED);
    if (x->r.is_array && x->state != HTTP_BLOCKED && !x->is_releasing)
        sv_make_array(x);
    if (!x->has_begun && !x->is_gone && !is_incomplete(x))
        sv_fit_head(x);
    if (!x->is_gone && is_incomplete(x)) { /* no problem document, which would deny a change that was made */
        sv_options.message("out of memory; a connection is closed");
        x->is_gone = true;
    }
    if (x->is_gone || x->is_releasing) {
        end(x);
        return;
    }
    if (!x->has_begun && (x->streams || x->next.kind == HTTP_DONE)) {
        x->has_begun = true;
        sv_respond(x);
    }
    if (x->streams && !pass_part(x)) {
        x->state = HTTP_BLOCKED;
        return;
    }
    switch (x->next.kind) {
    case HTTP_DONE:
        end(x);
        break;
    case HTTP_BODY:
    case HTTP_PART:
        x->state = HTTP_READING;
        sv_resume(x);
        check_body(x);
        break;
    case HTTP_ON_LOOP:
        x->next.kind = HTTP_DONE;
        sv_run_step(x, x->next.step);
        sv_proceed(x);
        break;
    case HTTP_WORK:
    case HTTP_APPEND:
        submit(x);
        break;
    case HTTP_AWAIT:
    case HTTP_AWAIT_FD:
        begin_waiting(x);
    }
}

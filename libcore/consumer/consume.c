/* consume.c: subscriptions for programs: events are taken with esdb_consumer_take(), or passed to a function by
 * esdb_consume(). See pull.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>

#include "libcore/base/error.h"
#include "libcore/consumer/progress.h"
#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"

enum {
    SAVE_EVENTS = 10000, /* a checkpoint costs as much as a few hundred events */
    SAVE_MS = 1000,
    BACKOFF_MS = 1000,
};

void esdb_consume_options_init(struct esdb_consume_options *o) {
    *o = (struct esdb_consume_options){.lease_ms = ESDB_LEASE_MS,
                                       .save_events = SAVE_EVENTS,
                                       .save_ms = SAVE_MS,
                                       .retries = ESDB_RETRIES_NOT_GIVEN,
                                       .backoff_ms = BACKOFF_MS};
}

static int open_lanes(esdb *db, const struct esdb_consume_options *o, uint32_t lanes, esdb_consumer **out,
                      struct esdb_error *err) {
    struct esdb_consumer *t = calloc(1, sizeof *t);
    int rc;

    if (!t)
        return es_fail(err, -ENOMEM, "%s", o->name);
    t->options = *o;
    t->max = ESDB_TAKEN_MAX;
    t->backoff_max_ms = ES_BACKOFF_MAX_MS;
    t->c = (struct es_consumer){.db = db, .o = &t->options, .hooks = {.context = t, .keep_lease = es_pull_keep_lease}};
    if ((rc = es_pull_result(t, es_pull_open(t, lanes), err)) == 0) {
        *out = t;
        return 0;
    }
    es_pull_close(t);
    free(t);
    return rc;
}

int esdb_consumer_open(esdb *db, const struct esdb_consume_options *o, esdb_consumer **out, struct esdb_error *err) {
    int rc = open_lanes(db, o, ES_LANES, out, err);

    if (rc != 0)
        return rc;
    (*out)->c.is_served = true;
    (*out)->reads_past = !(*out)->c.group;
    return 0;
}

int esdb_consumer_close(esdb_consumer *t, struct esdb_error *err) {
    int rc;

    if (!t)
        return 0;
    rc = t->c.cursor ? es_pull_result(t, es_progress_save_last(t), err) : 0;
    es_progress_seal(t);
    es_close(&t->timer);
    es_close(&t->fd);
    es_pull_close(t);
    free(t);
    return rc;
}

/* ---- the descriptor ---- */

static int watch(int epoll, int fd) {
    struct epoll_event e = {.events = EPOLLIN};

    return epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &e);
}

/* Makes the descriptor readable after that time. */
static void set_timer(const struct esdb_consumer *t, int ms) {
    struct itimerspec when = {.it_value = {ms / 1000, ms % 1000 * 1000000 + 1}};

    if (t->fd >= 0)
        timerfd_settime(t->timer, 0, &when, NULL);
}

/* Makes the descriptor readable once something is due or, if a client wants events, once there are more. */
static int arm(struct esdb_consumer *t, bool wanted) {
    int timeout_ms = ES_CONSUMER_SLICE_MS, rc;

    if (t->fd < 0 || !t->c.cursor)
        return 0;
    if ((rc = es_pull_maintain(t, &timeout_ms)) != 0)
        return rc;
    if (wanted && t->at_end)
        (void)es_pull_watch(t); /* the timer wakes the caller too */
    else
        es_waker_rest(t->waker);
    set_timer(t, wanted && es_pull_is_scanning(t) ? 0 : timeout_ms);
    return 0;
}

int esdb_consumer_fd(esdb_consumer *t, struct esdb_error *err) {
    if (t->fd >= 0)
        return t->fd;

    int rc = t->waker ? 0 : es_waker_start(t->c.db, &t->waker);

    if (rc != 0)
        return es_fail(err, rc, "%s", t->options.name);
    t->timer = es_above_stdio(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
    t->fd = es_above_stdio(epoll_create1(EPOLL_CLOEXEC));
    if (t->timer >= 0 && t->fd >= 0 && watch(t->fd, t->timer) == 0 && watch(t->fd, es_waker_fd(t->waker)) == 0) {
        set_timer(t, 0);
        return t->fd;
    }
    rc = -errno;
    es_close(&t->timer);
    es_close(&t->fd);
    return es_fail(err, rc, "%s", t->options.name);
}

/* ---- taking and answering ---- */

int esdb_consumer_take(esdb_consumer *t, uint64_t client, uint64_t lease_ms, struct esdb_event *out,
                       struct esdb_error *err) {
    struct es_delivery *d;
    int rc, armed;

    if (client == 0)
        return es_fail(err, ESDB_EUSAGE, "%s: 0 is not a client", t->options.name);
    rc = es_pull_explain_end(t, es_pull_take(t, client, lease_ms, NULL, &d, out));
    if (rc == ESDB_END && (armed = arm(t, true)) != 0)
        rc = armed;
    return es_pull_result(t, rc, err);
}

int esdb_consumer_answer(esdb_consumer *t, uint64_t client, uint64_t position, enum esdb_handled said,
                         const char *reason, struct esdb_error *err) {
    struct es_delivery *d = client ? es_in_flight_find(&t->flight, client, position) : NULL;
    struct es_failure why = {.reason = fmt_text(reason), .exit_status = -1};

    if (!d)
        return es_fail(err, ESDB_ENOTFOUND, "%s: client %llu does not have position %llu", t->options.name,
                       (unsigned long long)client, (unsigned long long)position);
    if (t->flight.waiting > 0 || t->backlog.count > 0 || d->is_suspect || es_pull_is_full(t))
        set_timer(t, 0); /* other clients may get more now */
    return es_pull_result(t, es_pull_answer(t, d, said, &why), err);
}

void esdb_consumer_lease(esdb_consumer *t, uint64_t client, uint64_t lease_ms) {
    for (struct es_delivery *d = t->flight.oldest; client && d; d = d->newer)
        if (d->client == client && lease_ms == 0)
            (void)es_pull_answer(t, d, ESDB_STOP, NULL); /* giving an event back writes nothing */
        else if (d->client == client)
            es_in_flight_lease(&t->flight, d, lease_ms);
    set_timer(t, 0); /* other clients may get more now */
}

int esdb_consumer_wait(esdb_consumer *t, int timeout_ms, struct esdb_error *err) {
    int rc = es_pull_wait(t, timeout_ms);

    if (rc == 0)
        rc = arm(t, false);
    return es_pull_result(t, rc, err);
}

/* ---- passing events to a function ---- */

/* Passes an event to the handler, or waits if there is none. ESDB_END: finished. */
static int give_one(struct esdb_consumer *t, esdb_handler *handler, void *context) {
    char reason[ESDB_REASON_SIZE] = "";
    struct es_delivery *d;
    struct esdb_event e;
    int rc = es_pull_explain_end(t, es_pull_take(t, 1, UINT64_MAX, NULL, &d, &e));

    if (rc != 0)
        return rc == ESDB_END ? es_pull_wait(t, ES_CONSUMER_SLICE_MS) : rc;

    enum esdb_handled said = handler(context, &e, reason);
    struct es_failure why = {.reason = {reason, strnlen(reason, sizeof reason)}, .exit_status = -1};

    rc = es_pull_answer(t, d, said, &why);
    return rc == 0 && said == ESDB_STOP ? ESDB_END : rc;
}

int esdb_consume(esdb *db, const struct esdb_consume_options *o, esdb_handler *handler, void *context,
                 struct esdb_error *err) {
    struct esdb_consumer *t;
    int rc = open_lanes(db, o, 1, &t, err), last;

    if (rc != 0)
        return rc;
    while (rc == 0)
        rc = give_one(t, handler, context);
    rc = es_pull_result(t, rc == ESDB_END ? 0 : rc, err);
    last = esdb_consumer_close(t, rc ? NULL : err);
    return rc ? rc : last;
}

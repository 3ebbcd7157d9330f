/* pull.h: a consumer: clients take events of a subscription and answer them in any order. This is the engine behind
 * esdb_consumer_take(), esdb_consume() and, except for plain printing, esdb-tail.
 *
 *   consumer.h    reads events and saves the checkpoint
 *   in_flight.h   tracks which client holds which event
 *   backlog.h     remembers what was read past
 *   pull.h        combines them: leases, retries, parking
 *
 * Functions that return int: 0, or a code with the cause in `c.err`, which the caller clears. */
#ifndef ES_CONSUMER_PULL_H
#define ES_CONSUMER_PULL_H

#include "libcore/consumer/backlog.h"
#include "libcore/consumer/held_streams.h"
#include "libcore/consumer/in_flight.h"
#include "libcore/consumer/rereader.h"
#include "libcore/consumer/store_waker.h"
#include "libcore/query/erasure_watch.h"
#include "libcore/subscription/lease.h"

struct esdb_consumer {
    struct es_consumer c; /* the caller sets the members that consumer.h names */
    uint64_t max;         /* limit of events in flight */
    uint64_t backoff_max_ms;
    bool is_verbose;  /* report each failed attempt */
    bool never_fails; /* its clients handle or refuse each event, so none is retried */
    bool reads_past;  /* streams that have to wait; needs ES_LANES, and neither a group nor a queue */

    struct es_in_flight flight;
    struct es_backlog backlog;
    struct es_held_streams held;
    struct es_rereader again, retries; /* the second runs ahead of the first, so they cannot be one */
    bool at_end, look;                 /* look: check for parked events to retry */
    bool must_answer; /* the last client that has asked gets nothing before it has answered a suspect */
    /* At an event that it has parked with ES_PARK_STOP, or given up with `once`. It then gives out no more. */
    bool has_stopped;
    struct es_reported_failure {
        const struct es_delivery *event; /* that keeps failing; NULL: none */
        uint32_t attempts;               /* at the last report */
        uint64_t ms;
    } reported;
    struct esdb_error failed_select; /* of flight.unselected */
    struct es_erasure_watch erasures;
    bool has_paused;        /* the last take has ended with work left, so that the caller attends to its duties */
    bool has_late_retry;    /* a parked event was added behind one with a higher position */
    struct es_lease lease;  /* for es_pull_keep_lease() */
    struct es_waker *waker; /* owned; NULL: not started */

    struct esdb_consume_options options; /* for c.o */
    int fd, timer;                       /* of esdb_consumer_fd(); owned; -1: not requested */
};

/* lanes: see in_flight.h. Must be closed after an error too. */
int es_pull_open(struct esdb_consumer *t, uint32_t lanes);
void es_pull_close(struct esdb_consumer *t); /* does not save the checkpoint */

/* For c.hooks.keep_lease: renews the lease of a replicated store from es_pull_maintain(). */
int es_pull_keep_lease(void *consumer, const esdb_subscription *held, struct esdb_error *err);

/* True if retries are not limited, and an event of the subscription is on record as failing, or that cannot be told. */
bool es_pull_is_held_up(const struct esdb_consumer *t);

/* Returns the number of events in flight that wait for a client, or can be parked at once. */
uint64_t es_pull_waiting(const struct esdb_consumer *t);

/* For clients of the library, after es_pull_take(): turns ESDB_END into an error if `has_stopped`. */
int es_pull_explain_end(struct esdb_consumer *t, int rc);

/* Ends `has_stopped` if all parked events were dropped or marked for a retry. The latter are then delivered first. */
int es_pull_resume(struct esdb_consumer *t);

/* Like es_consumer_result(), and names the subscription if there is no other cause. */
int es_pull_result(struct esdb_consumer *t, int rc, struct esdb_error *err);

/* The next event for this client, valid until the next call. with: see es_in_flight_next(). ESDB_END: none for now.
 * ESDB_ECORRUPT: it cannot proceed past a damaged part of the log. ESDB_EINVALID: the next event cannot be upcast, and
 * all before it are settled.
 *
 * Every delivery and retry passes here, and has just been read from the log. Whoever keeps the event before handing it
 * over must give it back (ESDB_STOP) if es_pull_count_erasures() has changed meanwhile. */
int es_pull_take(struct esdb_consumer *t, uint64_t client, uint64_t lease_ms, const struct es_delivery *with,
                 struct es_delivery **out, struct esdb_event *e);

/* Sets *out to a number that changes whenever an event is erased or permanently deleted. Takes nanoseconds. */
int es_pull_count_erasures(struct esdb_consumer *t, uint64_t *out);

/* Answers an event. After 0 the client does not hold it any more. why: for ESDB_FAILED and ESDB_REFUSED. */
int es_pull_answer(struct esdb_consumer *t, struct es_delivery *d, enum esdb_handled said,
                   const struct es_failure *why);

/* Parks and settles an event that a client has taken and could not print. See es_consumer_park_undelivered(). */
int es_pull_park_unprinted(struct esdb_consumer *t, const struct esdb_event *e, struct esdb_text reason);

/* An attempt at a batch failed: the same batch is retried and, after the last retry, each event alone. */
void es_pull_retry_batch(struct esdb_consumer *t, struct es_delivery *d, uint64_t batch);

/* The time (es_monotonic_ms) of the next attempt after this many. */
uint64_t es_pull_back_off(const struct esdb_consumer *t, uint32_t attempts);

/* Waits until there may be more events, or for timeout_ms: 0. ESDB_END: finished or stopped. */
int es_pull_wait(struct esdb_consumer *t, int timeout_ms);

/* Does what is due: expired leases, retries, the checkpoint. Lowers *timeout_ms to the time until the next of them. */
int es_pull_maintain(struct esdb_consumer *t, int *timeout_ms);
/* The same before waiting. It also lets go of replaced segments, so the event that was taken last becomes invalid. */
int es_pull_rest(struct esdb_consumer *t, int *timeout_ms);
/* The number of events that were read and are not settled. */
uint64_t es_pull_unsettled(const struct esdb_consumer *t);
/* True if events must be answered before more can be taken. */
bool es_pull_is_full(const struct esdb_consumer *t);
/* After ESDB_END: true if it is busy passing or parking events, so that there is no reason to wait. */
bool es_pull_is_scanning(const struct esdb_consumer *t);
/* At the end of the log: returns a descriptor that becomes readable, once, when there is a new event; or a code. */
int es_pull_watch(struct esdb_consumer *t);

/* 1: with `once`, everything was answered; 0: not yet; or a code. */
int es_pull_finished(struct esdb_consumer *t);

/* The position before which everything is settled. */
uint64_t es_pull_position(const struct esdb_consumer *t);

#endif

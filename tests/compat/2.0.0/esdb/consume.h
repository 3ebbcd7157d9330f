/* Consuming events: a callback for each event of a subscription, or a consumer that several clients take events from.
 * Include esdb.h, not this file.
 *
 * This is the engine of esdb-tail --name. It saves its progress periodically and continues from there the next time,
 * even if the program was killed. Delivery is at least once: events may be delivered again, but none is skipped. */
#ifndef ESDB_CONSUME_H
#define ESDB_CONSUME_H

#define ESDB_FROM_END UINT64_MAX

/* The default of `retries`. A failed event is retried until it succeeds, and the later events of its stream wait. With
 * `once`, the consumer gives up after five retries, and the next one begins with that event. If the subscription has
 * saved --park of esdb-tail, or the event was parked before, it is parked after five retries instead. */
#define ESDB_RETRIES_NOT_GIVEN UINT32_MAX

/* Call esdb_consume_options_init() first, then set members. Pointers are borrowed until esdb_consume() returns. */
struct esdb_consume_options {
    const char *name;
    /* which events (esdb_selector_write); NULL: as recorded, the subscription must exist */
    const struct esdb_query *query;
    uint64_t from_position;         /* where a new subscription starts; ESDB_FROM_END: at the next event appended */
    uint64_t from_us;               /* if not 0, start at the first event at or after this time instead */
    bool change;                    /* if `query` differs from the recorded selector, replace the latter */
    bool seek;                      /* with `change`: also start over, where a new subscription would start */
    bool group;                     /* share the subscription with others that set this, and esdb-tail --group */
    bool wait;                      /* wait if another process holds the subscription */
    bool once;                      /* return when all events present at the start were handled */
    uint32_t partition, partitions; /* which partition (1 .. partitions); partitions 0: not partitioned */
    uint64_t lease_ms;              /* for replicated stores: esdb_subscription_set_lease() */
    uint64_t save_events, save_ms;  /* save progress after this many events, or this long after the first of them */
    uint32_t retries;               /* how often a failed event is retried before it is parked; see above */
    uint64_t backoff_ms;            /* delay before the first retry; doubles each time, up to a minute */
    const volatile int *stop;       /* return when this becomes non-zero, e.g. in a signal handler; may be NULL */
    void (*tell)(void *context, const char *text); /* receives warnings, such as parked events; may be NULL */
    void *tell_context;
};
ESDB_API void esdb_consume_options_init(struct esdb_consume_options *o);

enum esdb_handled {
    ESDB_HANDLED, /* success: go on to the next event */
    ESDB_FAILED,  /* retry the event after a delay; if `retries` are used up, park it with the reason */
    ESDB_STOP,    /* return from esdb_consume(); this event comes first the next time */
    ESDB_REFUSED, /* park the event now, with the reason */
};
#define ESDB_REASON_SIZE 256
/* Handles an event, which is valid during the call. `reason` is a buffer for a NUL-terminated string, initially empty.
 * The handler may read from and append to the db that was passed to esdb_consume(). */
typedef enum esdb_handled esdb_handler(void *context, const struct esdb_event *e, char reason[ESDB_REASON_SIZE]);

/* Calls the handler for each event. Returns 0 when stopped or, with `once`, when all events were handled; progress is
 * saved then. db must be open with ESDB_APPEND. ESDB_EUNAVAILABLE: another process holds the subscription or took it
 * over; ESDB_ENOTFOUND: the subscription does not exist and there is no query, or it was removed; ESDB_EUSAGE: it has
 * another selector or other partitions; ESDB_ECORRUPT: it cannot proceed past a damaged part of the log;
 * ESDB_EINVALID: nor past an event that cannot be upcast. Other errors as for esdb_cursor_next() and esdb_append(). An
 * event on which the query's `select` fails is parked. If retention has removed events unread, `tell` gets a warning.
 * ESDB_EINCOMPLETE: with `once`, it has given up at an event that keeps failing; progress is saved.
 *
 * In a replicated store the lease is renewed between events. If the handler takes longer than lease_ms, another host
 * may take over the subscription and receive the same event. */
ESDB_API int esdb_consume(esdb *db, const struct esdb_consume_options *o, esdb_handler *handler, void *context,
                          struct esdb_error *err);

/* ---- consumers ----
 *
 * For programs with an event loop, and for clients (connections, threads, workers) that share one subscription. Each
 * client takes events and answers each of them, in any order. A client is any number except 0.
 *
 * The events of a stream are delivered in order: while a client holds some, only that client is given more of that
 * stream; when an event is delivered again, so are those after it. The saved position never passes an event without an
 * answer. A consumer is not thread-safe. */
typedef struct esdb_consumer esdb_consumer;

/* Options and errors as for esdb_consume(). Free with esdb_consumer_close(), before closing db. */
ESDB_API int esdb_consumer_open(esdb *db, const struct esdb_consume_options *o, esdb_consumer **out,
                                struct esdb_error *err);

/* Saves the progress. Events without an answer are delivered again. Accepts NULL. */
ESDB_API int esdb_consumer_close(esdb_consumer *c, struct esdb_error *err);

/* Gives the client its next event, without waiting; *out is valid until the next call with this consumer. If there is no
 * answer within lease_ms (UINT64_MAX: no limit), the event counts as failed. ESDB_END: no event for this client now;
 * ESDB_ECORRUPT: the subscription cannot proceed past a damaged part of the log; ESDB_EINVALID: nor past an event that
 * cannot be upcast, which is returned once all earlier ones are answered; ESDB_EINCOMPLETE: with `once`, it has
 * given up at an event that keeps failing. */
#define ESDB_TAKEN_MAX 10000u /* events that all clients together may hold */
ESDB_API int esdb_consumer_take(esdb_consumer *c, uint64_t client, uint64_t lease_ms, struct esdb_event *out,
                                struct esdb_error *err);

/* Answers the event at this position. ESDB_STOP: give it back, any client may take it. `reason` may be NULL.
 * ESDB_ENOTFOUND: the client does not hold it (any more). After other errors it still does. */
ESDB_API int esdb_consumer_answer(esdb_consumer *c, uint64_t client, uint64_t position, enum esdb_handled answer,
                                  const char *reason, struct esdb_error *err);

/* Restarts the lease of all events that the client holds; 0 ends it: the client is gone, others may take them. */
ESDB_API void esdb_consumer_lease(esdb_consumer *c, uint64_t client, uint64_t lease_ms);

/* Waits for events, at most timeout_ms, saves the progress and ends leases when due. 0: take again; ESDB_END: it was
 * stopped or, with `once`, all events were answered. */
ESDB_API int esdb_consumer_wait(esdb_consumer *c, int timeout_ms, struct esdb_error *err);

/* Returns a descriptor to poll instead, or a negative code. When it is readable, call esdb_consumer_wait() with timeout_ms
 * 0, then esdb_consumer_take() for each client that wants events. It is closed with the consumer. */
ESDB_API int esdb_consumer_fd(esdb_consumer *c, struct esdb_error *err);

#endif

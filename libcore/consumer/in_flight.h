/* in_flight.h: events of a subscription that were read but not yet settled: which client holds each of them, and which
 * one can be delivered next.
 *
 *   add --> waiting --next, give--> held by a client --remove--> settled
 *              ^                          |
 *              +---- failed, given back, or the lease expired
 *
 * The events of a stream are delivered in order: while a client holds some, no other client gets events of that stream.
 * If an event has to be delivered again, so do later ones of its stream that the client already holds, and still later ones wait
 * until those are back. Streams are hashed to lanes; two streams in the same lane wait for each other.
 *
 * Only names and positions are kept in memory. An event that is delivered again is read from the log again. */
#ifndef ES_CONSUMER_IN_FLIGHT_H
#define ES_CONSUMER_IN_FLIGHT_H

#include "libcore/esdb.h"

#define ES_LANES 4096u

struct es_delivery {
    struct es_delivery *newer, *older;
    uint64_t sequence;      /* grows from `oldest` to `newest` */
    uint64_t client;        /* the holder; 0: waiting */
    uint64_t until_ms;      /* when the holder's lease expires */
    uint64_t not_before_ms; /* earliest time of the next attempt */
    uint64_t position, version, epoch_us;
    uint32_t lane, attempts;
    uint32_t part;     /* of `parts` */
    uint64_t batch;    /* events with the same number failed as a batch and are retried as one; 0: none */
    bool alone;        /* its batch used up all retries: further attempts are on its own */
    bool parked;       /* a parked event that is delivered again; the checkpoint may pass it */
    uint32_t expiries; /* of leases */
    bool is_suspect;   /* it may be what kills its clients: whoever holds it gets nothing more */
    bool holds_lane;   /* it is retried without a limit: no later event of its lane is given out with it */
    bool redo;         /* an earlier event of its stream failed: ignore the answer, deliver it again */
    struct esdb_text stream_id, event_type, event_id; /* in `text` */
    char text[];
};

struct es_in_flight {
    struct es_delivery *oldest, *newest;
    struct es_delivery *first_waiting; /* no earlier one is waiting */
    struct es_delivery *spare;         /* owned; reserved, so that running out of memory never loses an event */
    struct es_delivery *unselected;    /* the selector has failed on it: it waits, but no client gets it; or NULL */
    uint64_t count, waiting, sequences;
    uint64_t parked;   /* of `count` */
    uint64_t highest;  /* no event has a higher position */
    uint64_t suspects; /* that clients hold */
    bool is_unordered; /* events that are not parked may follow ones with higher positions */
    uint64_t due_ms;   /* when the first delayed event is due; UINT64_MAX: none */
    uint64_t lease_ms; /* no lease expires before this */
    uint64_t looks;
    struct es_worker_look {
        uint64_t client;
        const struct es_delivery *with;
        struct es_delivery *reached; /* it has passed over all earlier ones; NULL: the next look begins anew */
    } look;
    struct es_lane *lane;                             /* owned */
    uint32_t lanes;                                   /* 1: all events in order; 0: in any order */
    uint32_t parts;                                   /* see es_in_flight_close_gates() */
    uint64_t next_gates;                              /* a bit for each partition whose next event becomes its gate */
    const struct es_delivery *gate[ESDB_GROUP_PARTS]; /* the later events of the partition wait for it; or NULL */
};

int es_in_flight_init(struct es_in_flight *f, uint32_t lanes); /* 0 or -ENOMEM */
void es_in_flight_release(struct es_in_flight *f);

uint32_t es_in_flight_lane(const struct es_in_flight *f, struct esdb_text stream_id);

/* In each of so many partitions, the next event that is added and not parked must be settled before any later one is given out. */
void es_in_flight_close_gates(struct es_in_flight *f, uint32_t parts);

/* Call before reading an event: es_in_flight_add() cannot fail then. 0 or -ENOMEM. */
int es_in_flight_reserve(struct es_in_flight *f);
/* NULL: out of memory, and nothing was reserved. */
struct es_delivery *es_in_flight_add(struct es_in_flight *f, const struct esdb_event *e, bool parked);
void es_in_flight_remove(struct es_in_flight *f, struct es_delivery *d);
/* Puts all events in the order of their positions. */
void es_in_flight_sort(struct es_in_flight *f);

/* The first event that this client can get now, or NULL. with: the first event of the batch it is for, or NULL.
 * Only time, a removal, a return or sorting can free an event that was passed over. Until then, the same look goes on where it ended. */
struct es_delivery *es_in_flight_next(struct es_in_flight *f, uint64_t client, const struct es_delivery *with,
                                      uint64_t now_ms);
/* After es_in_flight_next() has found none: returns whether the client could get a further event of this lane. */
bool es_in_flight_is_open(const struct es_in_flight *f, uint32_t lane, uint64_t client);
bool es_in_flight_holds_suspect(const struct es_in_flight *f, uint64_t client);
void es_in_flight_give(struct es_in_flight *f, struct es_delivery *d, uint64_t client, uint64_t lease_ms);
/* Restarts the lease. UINT64_MAX: it never expires. */
void es_in_flight_lease(struct es_in_flight *f, struct es_delivery *d, uint64_t lease_ms);
/* The client returns the event, which waits again. */
void es_in_flight_return(struct es_in_flight *f, struct es_delivery *d, uint64_t not_before_ms);
/* Flags later events of its stream that the same client holds: they must be delivered again too. */
void es_in_flight_redo_behind(struct es_in_flight *f, const struct es_delivery *d);

/* The event at this position if the client holds it, or NULL. */
struct es_delivery *es_in_flight_find(const struct es_in_flight *f, uint64_t client, uint64_t position);
/* An event with an expired lease, or NULL. */
struct es_delivery *es_in_flight_expired(struct es_in_flight *f, uint64_t now_ms);

/* The position before which everything is settled, given that everything before `position` was read. */
uint64_t es_in_flight_checkpoint(const struct es_in_flight *f, uint64_t position);

#endif

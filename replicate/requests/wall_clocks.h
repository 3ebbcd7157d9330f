/* wall_clocks.h: how the nodes compare their wall clocks, and what follows from a difference.
 *
 * Times of events never decrease, so one event from a leader whose clock is far ahead spoils the times of all later
 * ones. Such a leader hands over before it writes one, if a majority of all voters agrees on another time. Without such
 * a majority, nobody knows whose clock is right, and the difference is only reported. Consensus depends on none of
 * this. The barrier of a new leader need not wait: it has no events, and leaves the store's time as it is. */
#ifndef RD_REQUESTS_WALL_CLOCKS_H
#define RD_REQUESTS_WALL_CLOCKS_H

#include "replicate/host/clients.h"
#include "replicate/membership/members.h"

#define RD_TIME_SIZE 24u

/* A peer's wall clock. It is kept relative to the monotonic clock, so it stays valid if the wall clock here is set. */
struct rd_clock_reading {
    uint64_t raft_id;  /* of the peer; 0: no reading */
    uint64_t asked_us; /* by the monotonic clock */
    uint64_t base_us;  /* its wall clock, less the monotonic clock here */
    uint64_t error_us; /* half the round trip */
};

enum rd_clock_state {
    RD_CLOCK_RIGHT,   /* as far as is known */
    RD_CLOCK_SKEWED,  /* by more than a second */
    RD_CLOCK_FAR_OFF, /* by more than ES_CLOCK_FAR_US */
};

/* The owner sets the first two; the rest starts zeroed. */
struct rd_wall_clocks {
    struct rd_host *host;
    struct rd_members *members;
    struct rd_clock_reading readings[REP_SERVERS_MAX]; /* in the order of the book */
    uint64_t asked_us;                                 /* when all peers were last asked */
    uint64_t own_base_us, term, leader;                /* at the last review, like the next three */
    enum rd_clock_state state;
    bool is_confirmed;       /* a majority of the voters agrees with this node's clock */
    bool is_outvoted;        /* it is far off, and a majority agrees on another time */
    uint64_t doubt_since_us; /* when any of these last changed while it was not confirmed */
};

void rd_wall_clocks_tick(struct rd_wall_clocks *c);
const char *rd_wall_clocks_take(struct rd_wall_clocks *c, const struct rd_message *in); /* RD_ASK_TIME, RD_TIME */

/* On a leader, before it gives events their time. False: wait, for readings or for a successor; never for long. */
bool rd_wall_clocks_may_stamp(struct rd_wall_clocks *c);

/* Answers ES_CLOCK_QUESTION (libcore/append/store_clock.h). */
void rd_wall_clocks_answer(struct rd_wall_clocks *c, struct rd_client *client);

/* Sets by how much a peer's clock differs from this node's. False: that is unknown. */
bool rd_wall_clocks_skew(const struct rd_wall_clocks *c, size_t peer, uint64_t *skew_us);

#endif

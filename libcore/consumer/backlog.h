/* backlog.h: events that were read past, so that a stream whose client is slow does not hold up the others.
 *
 * Each lane (in_flight.h) has a queue of the names and positions of its events that are not in flight yet. While it is not
 * empty, all later events of the lane join it too. */
#ifndef ES_CONSUMER_BACKLOG_H
#define ES_CONSUMER_BACKLOG_H

#include "libcore/consumer/in_flight.h"

/* All zero: empty. */
struct es_backlog {
    struct es_backlog_lane *lanes;  /* ES_LANES; owned; NULL: not needed yet */
    struct es_backlog_block *spare; /* owned; reserved, so that running out of memory never loses an event */
    uint64_t count, blocks;         /* of events, and of the blocks that hold them */
};

struct es_backlog_event {
    uint64_t position, version;
    struct esdb_text stream_id; /* valid until it is removed */
};

void es_backlog_release(struct es_backlog *b);
bool es_backlog_is_full(const struct es_backlog *b);

/* Call before reading an event: es_backlog_add() cannot fail then. 0 or -ENOMEM. */
int es_backlog_reserve(struct es_backlog *b);
void es_backlog_add(struct es_backlog *b, uint32_t lane, const struct esdb_event *e);

/* The position of the first event of a lane, or of all. UINT64_MAX: there is none. */
uint64_t es_backlog_lane_start(const struct es_backlog *b, uint32_t lane);
uint64_t es_backlog_start(const struct es_backlog *b);

/* For a lane that is not empty. */
struct es_backlog_event es_backlog_first(const struct es_backlog *b, uint32_t lane);
void es_backlog_remove_first(struct es_backlog *b, uint32_t lane);

#endif

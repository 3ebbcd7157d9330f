/* replay.h: parked events that lie after the checkpoint, because of a seek or a crash.
 *
 * The cursor delivers such an event in its place among the others, and its record is settled once it has been handled. For those that
 * are marked for a retry, see struct es_retries. */
#ifndef ES_CONSUMER_REPLAY_H
#define ES_CONSUMER_REPLAY_H

#include "libcore/esdb.h"

struct es_consumer;

/* The events that were parked when the consumer last took the subscription, or partitions of it. All zero: none. */
struct es_replay {
    struct es_replayed *list; /* by position; owned */
    size_t count;
};

/* Brings c->replay up to date. Returns 0, or a code with the cause in c->err. */
int es_replay_load(struct es_consumer *c);
void es_replay_release(struct es_replay *r);

/* Call for any event when the cursor has returned it; and when it is settled, parked or left to another process. */
void es_replay_begin(struct es_replay *r, uint64_t position);
void es_replay_end(struct es_replay *r, uint64_t position);

/* Returns whether this is a parked event between those two calls. */
bool es_replay_is_delivering(const struct es_replay *r, uint64_t position);

#endif

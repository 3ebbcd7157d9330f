/* held_streams.h: for --park stream: which streams have parked events, so that later events are parked as well. */
#ifndef ES_CONSUMER_HELD_STREAMS_H
#define ES_CONSUMER_HELD_STREAMS_H

#include "libcore/consumer/consumer.h"

struct es_held_streams {
    struct es_held **list; /* by stream, then position; owned */
    size_t count;
    uint64_t checked, erasures; /* the end of the log and the count of erasures at the last es_held_refresh() */
};

/* Replaces the list by the events that are parked and neither to be retried nor being replayed. 0 or a code. */
int es_held_load(struct es_held_streams *h, struct es_consumer *c);
/* Removes the events that are no longer parked. erasures: a count that rises with each one. 0 or a code. */
int es_held_refresh(struct es_held_streams *h, struct es_consumer *c, uint64_t erasures);
void es_held_release(struct es_held_streams *h);

int es_held_add(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position); /* 0 or -ENOMEM */
void es_held_remove(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position);

/* Returns whether an event of this stream before `position` is parked. */
bool es_held_before(const struct es_held_streams *h, struct esdb_text stream_id, uint64_t position);

/* Returns whether an event must be parked for that reason. */
bool es_held_blocks(const struct es_held_streams *h, const struct es_consumer *c, struct esdb_text stream_id,
                    struct esdb_text event_type, uint64_t position);

#endif

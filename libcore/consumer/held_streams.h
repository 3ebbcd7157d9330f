/* held_streams.h: for --park stream: which streams have parked events, so that later events are parked as well.
 *
 * An event that was parked only behind others is marked for a retry before the last of those is delivered again. So a stream flows
 * again once its failed events are handled, also if the process ends in between. */
#ifndef ES_CONSUMER_HELD_STREAMS_H
#define ES_CONSUMER_HELD_STREAMS_H

#include "libcore/base/hash_index.h"
#include "libcore/consumer/consumer.h"

/* All zero: none. It may have events that were dropped or erased since they were added. */
struct es_held_streams {
    struct es_buffer streams; /* pointers to struct es_held_stream, which are owned */
    struct es_hash_index by_name;
    size_t count; /* of events */
};

/* Replaces the events by those that are parked and neither to be retried nor being replayed. 0 or a code. */
int es_held_load(struct es_held_streams *h, struct es_consumer *c);
void es_held_release(struct es_held_streams *h);

int es_held_add(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position); /* 0 or -ENOMEM */
void es_held_remove(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position);

/* Finds the first event of the stream between two positions, the second excluded, that is still parked, and removes those before it
 * that are not. ESDB_END: there is none. */
int es_held_find_parked(struct es_held_streams *h, struct es_consumer *c, struct esdb_text stream_id, uint64_t from,
                        uint64_t to, struct esdb_parked_entry *out);

/* Finds the position of the first event that was parked only behind this one. ESDB_END: there is none. */
int es_held_first_follower(struct es_held_streams *h, struct es_consumer *c, const struct esdb_parked *p,
                           uint64_t *out);

/* Call before an event is retried: marks the events for a retry that were parked only behind it. 0 or a code. */
int es_held_mark_followers(struct es_held_streams *h, struct es_consumer *c, const struct esdb_parked *p);

/* Returns whether an event must be parked because an earlier one of its stream is. */
bool es_held_blocks(const struct es_held_streams *h, const struct es_consumer *c, struct esdb_text stream_id,
                    struct esdb_text event_type, uint64_t position);

#endif

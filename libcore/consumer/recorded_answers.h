/* recorded_answers.h: reads the record of durable_answers.h. Only the server writes it, but every later holder of the
 * subscription skips the events that it calls settled. */
#ifndef ES_CONSUMER_RECORDED_ANSWERS_H
#define ES_CONSUMER_RECORDED_ANSWERS_H

#include "format/limits.h"
#include "format/system_streams.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct es_consumer;

/* What an earlier holder of the subscription has recorded about an event after the checkpoint. */
enum es_recorded { ES_NOT_RECORDED, ES_RECORDED_OPEN, ES_RECORDED_SETTLED };

struct es_recorded_answers {
    char stream[sizeof FMT_SUB_ACKS_PREFIX + FMT_STREAM_ID_MAX];
    uint64_t until;           /* 0: there is no record that counts */
    struct es_buffer open;    /* its positions, ascending */
    uint64_t *lane_starts;    /* its "lanes", ES_LANES of them, UINT64_MAX for the others; owned; NULL: it has none */
    struct esdb_error damage; /* what has prevented reading it; code 0: nothing */
};

/* Fills c->recorded, once the subscription is held and c->saved is set. Returns 0, or a code with the cause in c->err. Damage
 * is only noted, so that the events before it can still be delivered. */
int es_recorded_load(struct es_consumer *c);
void es_recorded_release(struct es_recorded_answers *r);

/* Looks up an event. The record always has ES_LANES lanes, however many its reader uses. */
enum es_recorded es_recorded_of(const struct es_recorded_answers *r, const struct esdb_event *e);
enum es_recorded es_recorded_in_lane(const struct es_recorded_answers *r, uint64_t position, uint32_t lane);

/* Returns the position from which the record says nothing about a lane; UINT64_MAX: `until` applies. */
uint64_t es_recorded_lane_start(const struct es_recorded_answers *r, uint32_t lane);

#endif

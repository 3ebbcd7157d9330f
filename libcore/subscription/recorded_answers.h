/* recorded_answers.h: the record of which events after the checkpoint are settled. Every later holder skips them.
 *
 * A checkpoint cannot pass an event without an answer. If later events are settled, an event in "$subacks:NAME" says so:
 *
 *   {"state":V,"until":P,"open":[A,B,...]}     all events before position P are settled, except those at A, A+B, ...
 *
 * With a backlog, it has "before" in place of "until", which hides it from versions that would skip the backlog, and
 *
 *   "lanes":[[L,F],...]                        the events of lane L from position F on are not settled either
 *
 * Only the newest one counts, and only while "$sub:NAME" has every version after V, and none of them has created, changed or
 * moved the subscription. A scavenge removes all states but the newest, so a holder writes the record after its last state.
 * It also covers the events that the selector has rejected, so it is void once an undeletion or a schema may change that verdict
 * for an event in its range.
 * Partitions and groups have no record, since each of their holders knows only its own streams. */
#ifndef ES_SUBSCRIPTION_RECORDED_ANSWERS_H
#define ES_SUBSCRIPTION_RECORDED_ANSWERS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define ES_RECORDED_LANES 4096u

/* What an earlier holder of the subscription has recorded about an event after the checkpoint. */
enum es_recorded { ES_NOT_RECORDED, ES_RECORDED_OPEN, ES_RECORDED_SETTLED };

/* All zero: there is no record that counts. */
struct es_recorded_answers {
    uint64_t state;
    uint64_t until;
    struct es_buffer open;    /* its positions, ascending */
    uint64_t *lane_starts;    /* its "lanes", with UINT64_MAX for the others; owned; NULL: it has none */
    struct esdb_error damage; /* what has prevented reading it; code 0: nothing */
};

/* Fills *r, which is all zero. Damage is only noted, so that the events before it can still be delivered. */
int es_recorded_load(struct es_recorded_answers *r, const esdb_subscription *s, struct esdb_error *err);
void es_recorded_release(struct es_recorded_answers *r);

/* Appends the record, and sets r->state. ESDB_EUNAVAILABLE: the subscription was taken over, or others keep writing to it. */
int es_recorded_write(struct es_recorded_answers *r, esdb_subscription *held, struct esdb_error *err);

/* Looks up an event. The record always has ES_RECORDED_LANES lanes, however many its reader uses. */
enum es_recorded es_recorded_of(const struct es_recorded_answers *r, const struct esdb_event *e);
enum es_recorded es_recorded_in_lane(const struct es_recorded_answers *r, uint64_t position, uint32_t lane);

/* Returns the position from which the record says nothing about a lane; UINT64_MAX: `until` applies. */
uint64_t es_recorded_lane_start(const struct es_recorded_answers *r, uint32_t lane);
/* Sets that position. 0 or -ENOMEM. */
int es_recorded_set_lane_start(struct es_recorded_answers *r, uint32_t lane, uint64_t position);

#endif

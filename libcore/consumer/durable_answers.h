/* durable_answers.h: makes the answers to a consumer durable even if they come out of order, for servers that confirm
 * each acknowledgement to a client. progress.h saves them. */
#ifndef ES_CONSUMER_DURABLE_ANSWERS_H
#define ES_CONSUMER_DURABLE_ANSWERS_H

#include "libcore/query/interest.h"

struct es_answers;

enum { ES_ANSWERS_STOPPED = 100 /* differs from all results in esdb.h */ };

/* Holds an existing subscription that is not partitioned. `name` is borrowed. Errors as for esdb_consumer_open(). */
int es_answers_open(esdb *db, const char *name, struct es_answers **out, struct esdb_error *err);
int es_answers_close(struct es_answers *a, struct esdb_error *err); /* saves the progress; accepts NULL */

/* For esdb_consumer_wait() and esdb_consumer_lease(). */
esdb_consumer *es_answers_consumer(const struct es_answers *a);

/* Returns the number of events that were read and are not settled; *held: how many of them clients hold. */
uint64_t es_answers_pending(const struct es_answers *a, uint64_t *held);

/* See es_pull_is_held_up(). */
bool es_answers_is_held_up(const struct es_answers *a);

/* Like esdb_consumer_take(), but skips events that are settled. ESDB_PAUSED: more of the log must be read; call again.
 * ES_ANSWERS_STOPPED: the subscription has ES_PARK_STOP, and parked events that were neither dropped nor marked for a retry.
 * A server has no next run by which somebody decides to go on, so this lasts, whichever holder has parked them.
 * `tell` is that of esdb_consume_options, for this call. */
int es_answers_take(struct es_answers *a, uint64_t client, uint64_t lease_ms,
                    void (*tell)(void *context, const char *text), void *context, struct esdb_event *out,
                    struct esdb_error *err);

/* Returns what a client that has found no event must wait for: new events, and the answers of other clients, after which the
 * next event of a stream can be taken. */
struct es_interest es_answers_interest(const struct es_answers *a);

/* Call after the last take for a client: gives the selector's warnings and forgets them, so that the next client hears its own. */
void es_answers_warn(struct es_answers *a);

/* Like esdb_consumer_answer(). Succeeds for an event that is settled already, so that an answer can be repeated. ESDB_END:
 * the answer does not count, since the client does not hold the event, or an earlier one of its stream has failed. */
int es_answers_give(struct es_answers *a, uint64_t client, uint64_t position, enum esdb_handled answer,
                    const char *reason, struct esdb_error *err);

/* Makes all answers so far durable. Errors as for esdb_subscription_save(). */
int es_answers_save(struct es_answers *a, struct esdb_error *err);

#endif

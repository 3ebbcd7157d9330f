/* repeats.h: counts the settled events after a checkpoint that will be delivered again, because no record says that they are
 * settled (recorded_answers.h). This reads what the next run will read too, and nothing if all answers came in order. */
#ifndef ES_SUBSCRIPTION_REPEATS_H
#define ES_SUBSCRIPTION_REPEATS_H

#include "libcore/subscription/recorded_answers.h"

struct es_repeats {
    const char *selector; /* JSON */
    uint64_t from, until; /* positions; the latter is not included */
    /* Is called for each selected event in ascending order. Only its stream and position are set for sure. */
    bool (*comes_again)(void *context, const struct esdb_event *e);
    void *context;
};

/* Writes the count and its noun, such as "3 handled events", or "some handled events" if they cannot be counted. Returns false
 * if there are none. */
#define ES_REPEATS_ROOM 48
bool es_repeats_describe(esdb *db, const struct es_repeats *r, char out[ES_REPEATS_ROOM]);

/* Call after a seek or a change has voided a record, while `s` still has the old selector. Warns of the events from position
 * `from` on that the record calls settled, and that `new_selector` selects. */
void es_repeats_warn_of_voiding(const esdb_subscription *s, const struct es_recorded_answers *voided, uint64_t from,
                                const char *new_selector);

#endif

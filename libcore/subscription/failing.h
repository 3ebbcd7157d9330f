/* failing.h: the event that holds a subscription up, because its handler keeps failing on it.
 *
 * Its holder describes it from time to time in "$parked:NAME", so that an erasure of the event also removes the reason, which may
 * quote it. Such a record counts until the checkpoint passes the event, the event is parked or hidden, or a seek moves the
 * checkpoint. */
#ifndef ES_SUBSCRIPTION_FAILING_H
#define ES_SUBSCRIPTION_FAILING_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct es_failing {
    struct esdb_parked event;
    char *texts; /* of `event`; owned; NULL: no event is failing */
};

/* Finds the first failing event. `s` is the handle of the whole. */
int es_failing_find(const esdb_subscription *s, struct es_failing *out, struct esdb_error *err);

/* Adds the command line that parks this event and no other. It needs the subscription, so the consumer must be stopped first. */
void es_failing_add_command(struct es_buffer *out, const char *store, const esdb_subscription *s,
                            const struct esdb_parked *event);

#endif

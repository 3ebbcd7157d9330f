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

/* All zero: all events. */
struct es_failing_range {
    struct esdb_text stream; /* at == NULL: any */
    uint64_t from;           /* a position */
};

struct es_failing_place {
    uint64_t position, version;
};

/* Finds the first failing event of a range, in any partition of the subscription. ESDB_END: there is none. */
int es_failing_locate(esdb *db, struct esdb_text name, struct es_failing_range range, struct es_failing_place *out,
                      struct esdb_error *err);

/* Adds the command line that parks this event and no other. It needs the subscription, so it waits until the consumer is stopped,
 * and a server has let go. */
void es_failing_add_command(struct es_buffer *out, const char *store, const esdb_subscription *s,
                            const struct esdb_parked *event);

#endif

/* link_lag.h: for monitors, which need not count all events that wait for a link. */
#ifndef ES_LINK_LINK_LAG_H
#define ES_LINK_LINK_LAG_H

#include "libcore/esdb.h"

struct es_link_lag {
    uint64_t events;
    uint64_t position, epoch_us; /* of the first of them that can be read; both 0: there is none */
};

/* Like esdb_link_lag(), but stops once it has counted `max` events and knows the time. */
int es_link_lag_up_to(const esdb_link *l, uint64_t max, struct es_link_lag *out, struct esdb_error *err);

#endif

/* sightings.h: where discovery would find nodes at this moment. --recover needs that before the event loop runs, since
 * the addresses in its book may be out of date. */
#ifndef RD_DISCOVERY_SIGHTINGS_H
#define RD_DISCOVERY_SIGHTINGS_H

#include "replicate/discovery/discovery_search.h"

struct rd_sightings {
    struct rd_address at[RD_TARGETS_MAX];
    size_t count;
    char failure[RD_SEARCH_FAILURE_SIZE]; /* as in struct rd_targets */
};

/* Looks up the configured names, and listens to the multicast group for a few seconds. Blocks, and sends no
 * announcement. */
int rd_sightings_collect(const struct rd_config *c, struct rd_sightings *out, struct esdb_error *err);

#endif

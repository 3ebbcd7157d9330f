/* overdue_events.h: finds events that a scavenge could have removed some time ago.
 *
 * A scavenge that removes nothing leaves no trace, and in a cluster it may run on any node. So the store is asked what it was
 * like at that time: the policy must have been set, the event must have exceeded it, and nothing may have held the event back. */
#ifndef ES_OPS_OVERDUE_EVENTS_H
#define ES_OPS_OVERDUE_EVENTS_H

#include "libcore/esdb.h"

struct es_overdue {
    size_t streams;             /* that have such events */
    struct esdb_text stream_id; /* the one with the most; it points into the plan */
    uint64_t events;            /* of that stream */
};

/* Looks among the cuts of a plan that was made by the policies. */
int es_find_overdue(esdb *db, const esdb_plan *plan, uint64_t ago_us, struct es_overdue *out, struct esdb_error *err);

#endif

/* append_time.h: when an event was appended, which need not be the time that it carries. */
#ifndef ES_OPS_APPEND_TIME_H
#define ES_OPS_APPEND_TIME_H

#include "libcore/esdb.h"

/* Finds what the writer's clock showed for the event at a position, which must be before the end of the log. If compaction has
 * just removed the event, that is the present time, since such an event waits for nothing. */
int es_append_time(esdb *db, uint64_t position, uint64_t *clock_us, struct esdb_error *err);

#endif

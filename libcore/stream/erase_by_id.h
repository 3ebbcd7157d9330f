/* erase_by_id.h: finds the events with an id in the log, in parked records and in the quarantine, and erases them. */
#ifndef ES_STREAM_ERASE_BY_ID_H
#define ES_STREAM_ERASE_BY_ID_H

#include "libcore/esdb.h"

/* Like esdb_event_erase_from(), but leaves archives alone. Adds the number of events to *count; none is no error. */
int es_id_erase(esdb *db, struct esdb_text event_id, struct esdb_text source, struct esdb_text reason, uint64_t *count,
                struct esdb_error *err);

#endif

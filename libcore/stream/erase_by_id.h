/* erase_by_id.h: finds the events with an id in the log, in parked records and in the quarantine, and erases them. */
#ifndef ES_STREAM_ERASE_BY_ID_H
#define ES_STREAM_ERASE_BY_ID_H

#include "libcore/esdb.h"
#include "libcore/index/copy_source.h"

/* `take` gets each user's event that has the id, or whose copy has it, possibly more than once. epoch_us 0: unknown. */
struct es_id_search {
    struct esdb_text id, source; /* source.at == NULL: any */
    int (*take)(void *context, const struct es_copy_source *event, uint64_t epoch_us, struct esdb_error *err);
    void *context;
};

/* Searches the log, including its parked records. */
int es_id_search_log(esdb *db, const struct es_id_search *s, struct esdb_error *err);

/* Passes on an event with the id that was found elsewhere, unless it is of another source. */
int es_id_search_take(const struct es_id_search *s, const struct esdb_event *e, struct esdb_error *err);

/* Like esdb_event_erase_from(), but leaves archives alone. Adds the number of events to *count; none is no error. */
int es_id_erase(esdb *db, struct esdb_text event_id, struct esdb_text source, struct esdb_text reason, uint64_t *count,
                struct esdb_error *err);

#endif

/* one_event.h: one event of a stream, as a cursor returns it. */
#ifndef ES_ONE_EVENT_H
#define ES_ONE_EVENT_H

#include "libcore/esdb.h"

/* Reads the newest event of a stream, or the given version if it is >= 0. Returns 0, ESDB_END if there is
 * none, or an error. On success the caller must close *cursor, into which *out points. */
int es_one_event(esdb *db, struct esdb_text stream, int64_t version, esdb_cursor **cursor, struct esdb_event *out,
                 struct esdb_error *err);

/* The same for the newest event that is within the bounds and filters of q. Its flags, streams and limit are set here. */
int es_newest_event(esdb *db, struct esdb_text stream, struct esdb_query *q, esdb_cursor **cursor,
                    struct esdb_event *out, struct esdb_error *err);

#endif

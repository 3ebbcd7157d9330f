/* bookmark_time.h: the time that belongs to a bookmark. It can refute a bookmark whose frame compaction has removed. The history
 * of a bookmark has no room for it, so whoever has room saves it beside the bookmark. */
#ifndef ES_INDEX_BOOKMARK_TIME_H
#define ES_INDEX_BOOKMARK_TIME_H

#include "libcore/esdb.h"

#define ES_TIME_UNKNOWN UINT64_MAX

/* Returns last_epoch_us of the frame that the bookmark's history names, or ES_TIME_UNKNOWN. */
uint64_t es_bookmark_time(esdb *db, const struct esdb_bookmark *b);

/* esdb_bookmark_check(), with what es_bookmark_time() returned when the bookmark was saved. */
int es_bookmark_check_with_time(esdb *db, const struct esdb_bookmark *b, uint64_t last_epoch_us,
                                struct esdb_error *err);

#endif

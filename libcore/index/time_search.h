/* time_search.h: finds a position by time, and warns if that time leaves out events that are dated in the future.
 *
 * After one append under a clock that was ahead, all later events carry its time. Their true times are unknown, so whatever ends at
 * an earlier time may lack events that belong to it. esdb_position_at() both searches and warns, as is right for such an end. */
#ifndef ES_INDEX_TIME_SEARCH_H
#define ES_INDEX_TIME_SEARCH_H

#include "libcore/esdb.h"

/* A clock that is off by more than this is wrong, rather than imprecise. Discovery and tokens tolerate as much. */
#define ES_CLOCK_FAR_US 60000000

#define ES_FUTURE_TIME_SECTION "\"Events are dated in the future\" in troubleshooting.md"

/* esdb_position_at() without the warning, for the beginning of a range and for a time that no user has chosen. */
int es_find_time(esdb *db, uint64_t epoch_us, uint64_t *out, struct esdb_error *err);

/* Gives the warning, for work that takes only the events before before_us. If an import may have set the time of the newest event,
 * only a person is told. */
void es_warn_of_future_events(esdb *db, uint64_t before_us);

#endif

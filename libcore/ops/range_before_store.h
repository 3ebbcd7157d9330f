/* range_before_store.h: fails a range of dates that was meant for the times in an imported log, but applies to those of the appends. */
#ifndef ES_OPS_RANGE_BEFORE_STORE_H
#define ES_OPS_RANGE_BEFORE_STORE_H

#include "libcore/esdb.h"
#include "libcore/filter/own_time.h"

struct es_written_range {
    const char *since, *until; /* the values of the options; NULL: not given */
    bool is_parsed;            /* the query has --parse */
    bool may_read_all;         /* otherwise the first event of the query's streams stands for that of the store */
};

/* For a query without --log-time. Fails if a written date lies before the store's first append, but after the time that the
 * first event of the selection holds. Returns what es_failure() does, or 0. */
int es_check_append_time(esdb *db, const struct esdb_query *q, struct es_written_range range);

/* Returns whether the store's first event was appended after this time, and no earlier one was removed. */
bool es_is_before_first_append(esdb *db, const struct esdb_query *q, bool may_read_all, uint64_t epoch_us);

/* Examines the oldest event of the query, after at most so many lines of a banner, and gives no warnings. ESDB_END: there is
 * none. ESDB_PAUSED: there is none near the beginning. */
int es_first_own_time(esdb *db, struct esdb_query q, unsigned banner_lines, bool is_parsed, struct es_own_time *out);

#endif

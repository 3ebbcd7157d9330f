/* tally.h: what esdb-read needs of a tally besides the public functions. */
#ifndef ES_FOLD_TALLY_H
#define ES_FOLD_TALLY_H

#include "libcore/filter/log_time.h"

/* Returns whether a part of the key is a period of time, such as `hour`. */
bool es_tally_has_period(const esdb_tally *t);

/* Makes periods use the log's own time. Call before the first event. `log_time` is borrowed, and may be NULL. */
void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time);

/* Makes esdb_tally_next() return only the `count` largest groups, the largest first: by their sums if there are any, otherwise by
 * their counts. Equal groups stay in the order of their keys. 0: all groups, in that order. */
void es_tally_keep_top(esdb_tally *t, uint64_t count);

#endif

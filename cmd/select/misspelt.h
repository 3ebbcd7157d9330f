/* misspelt.h: hints at what may have been meant by a name or a filter that selects nothing.
 *
 * Names are sought in the whole store, so they are suggested only to a client that may read all streams. Errors end the search
 * in silence. */
#ifndef CMD_SELECT_MISSPELT_H
#define CMD_SELECT_MISSPELT_H

#include "libcore/esdb.h"

/* For a stream that does not exist. */
void cmd_suggest_stream(esdb *db, struct esdb_text name);

/* For a query that found no event: examines its filters, and its patterns of the form CATEGORY-*. */
void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q);

/* Examines only the types, for a follower, whose answer is never complete. */
void cmd_suggest_types(esdb *db, const struct esdb_query *q);

/* Warns everybody of --type A,B if the store has events of each of these types, and none of the type "A,B". */
void cmd_warn_of_joined_types(esdb *db);

/* Returns whether --raise-times has raised any of the newest events of the query's streams by at least so much. */
bool cmd_has_raised_times(esdb *db, const struct esdb_query *q, uint64_t least_us);

#endif

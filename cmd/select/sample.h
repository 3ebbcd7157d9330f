/* sample.h: the events that a hint examines.
 *
 * A sample is bounded, gives no warnings, and ends in silence at an error. It holds only what the client may read: the server has
 * checked a token against the streams on the command line, so a hint may look at others only if the token allows all streams. */
#ifndef CMD_SELECT_SAMPLE_H
#define CMD_SELECT_SAMPLE_H

#include "libcore/esdb.h"

#define CMD_SAMPLE_EVENTS 20000 /* they take a fraction of a second */

bool cmd_may_read_all(void);

/* Returns whether the client may read the streams of the command's query, which may also be those of a saved subscription. */
bool cmd_may_read_selection(void);

/* Return a query without filters and ranges: of all streams, or of the streams of `q`. */
struct esdb_query cmd_query_of_all(void);
struct esdb_query cmd_query_of_streams(const struct esdb_query *q);

/* Passes the newest events of the query's streams to `examine`, until that returns false. They have passed --parse and --upcast,
 * but no filter. */
void cmd_sample(esdb *db, const struct esdb_query *q, bool (*examine)(void *context, const struct esdb_event *e),
                void *context);

/* Returns 0 if the query selects an event, and ESDB_END if it selects none. Anything else leaves that open. */
int cmd_find_any_event(esdb *db, const struct esdb_query *q);

#endif

/* event_doubt.h: a follower has no end at which a failure (warning.h) could count, and one odd event must not stop it. So a
 * failure that one event causes is treated as an error of the expression on that event. A strict follower stops instead. */
#ifndef ES_BASE_EVENT_DOUBT_H
#define ES_BASE_EVENT_DOUBT_H

#include <stdbool.h>

#define ES_DOUBT_ROOM 400

/* Returns whether that applies now. `follows`: the query has ESDB_FOLLOW. An audience may say so for all queries of its thread. */
bool es_doubts_fail_events(bool follows);

/* Calls `warn`, and returns whether it has given a failure that the audience does not accept. The first of these is then only
 * described in `doubt`. All others become notes, and so do all if `doubt` is NULL. */
bool es_catch_failure(void (*warn)(void *context), void *context, char doubt[ES_DOUBT_ROOM]);

#endif

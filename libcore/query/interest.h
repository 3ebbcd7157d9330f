/* interest.h: waiting only for the commits that may concern a cursor. */
#ifndef ES_QUERY_INTEREST_H
#define ES_QUERY_INTEREST_H

#include "libcore/log/channels.h"

/* Chooses channels, so that each event that the cursor can return is on one of them. */
struct es_interest es_cursor_interest(const esdb_cursor *c);

/* Widens an interest by the events of a stream. */
void es_interest_add_stream(struct es_interest *interest, struct esdb_text stream_id);

/* Like esdb_cursor_wait(), but other commits may be noticed only when the time is up, or after a second (cursor_wait.c). */
int es_cursor_wait_for(esdb_cursor *c, const struct es_interest *interest, int timeout_ms, struct esdb_error *err);

#endif

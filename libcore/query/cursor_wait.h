/* cursor_wait.h: waiting for a cursor's own events. */
#ifndef ES_QUERY_CURSOR_WAIT_H
#define ES_QUERY_CURSOR_WAIT_H

#include "libcore/esdb.h"

/* Like esdb_cursor_wait(), but commits that do not concern the cursor may be noticed only when the time is up, or after a second. */
int es_cursor_wait_for_own(esdb_cursor *c, int timeout_ms, struct esdb_error *err);

#endif

/* freed_space.h: the space of a replaced segment becomes free when the last process closes the old file. */
#ifndef ES_RETENTION_FREED_SPACE_H
#define ES_RETENTION_FREED_SPACE_H

#include "libcore/esdb.h"

/* A question for the daemon. The answer is empty. ESDB_EUNAVAILABLE: it may still have replaced files open. */
#define ES_CLOSED_QUESTION "closed"

/* On a node: waits until the daemon has closed all replaced files, and other processes have had the time to do so. It gives up on
 * a daemon that hangs. */
void es_await_freed_space(esdb *db);

#endif

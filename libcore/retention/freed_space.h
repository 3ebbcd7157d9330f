/* freed_space.h: the space of a replaced segment becomes free when the last process closes the old file. */
#ifndef ES_RETENTION_FREED_SPACE_H
#define ES_RETENTION_FREED_SPACE_H

#include "libcore/esdb.h"

/* A question for the daemon. The answer is empty. ESDB_EUNAVAILABLE: it may still have replaced files open. */
#define ES_CLOSED_QUESTION "closed"

/* Returns whether less is free than the replaced files take, so that the next append may need their space. */
bool es_needs_freed_space(const esdb *db, const struct esdb_compaction *done);

/* Gives other processes the time to close replaced files. On a node, it also waits until the daemon has closed them, unless the
 * daemon hangs. */
void es_await_freed_space(esdb *db);

#endif

/* freed_space.h: the space of a replaced segment becomes free when the last process closes the old file.
 *
 * The daemon of a node is asked whether it has. Servers and readers cannot be asked, so the free space is watched for a few seconds. */
#ifndef ES_RETENTION_FREED_SPACE_H
#define ES_RETENTION_FREED_SPACE_H

#include "libcore/esdb.h"

/* A question for the daemon. The answer is empty. ESDB_EUNAVAILABLE: it may still have replaced files open. */
#define ES_CLOSED_QUESTION "closed"

/* Returns the free space plus that of the log, its indexes and the tables. Neither appending nor compacting changes this sum, except by
 * the replaced files that are still open. */
uint64_t es_usable_space(const esdb *db);

struct es_freed_space {
    uint64_t available;
    uint64_t lacking; /* other users of the disk may have taken these bytes, too */
};

/* Waits until the usable space is back at what it was before a compaction, or more is free than the replaced files take. */
struct es_freed_space es_await_freed_space(esdb *db, const struct esdb_compaction *done, uint64_t usable_before);

/* For a compaction that has lacked space since began_ms. Returns true as soon as more is free, and false when the time is over. */
bool es_await_more_space(esdb *db, uint64_t began_ms);

#endif

/* index_space.h: on a full disk, the indexes of sealed segments give way to work that frees space, since they can be rebuilt. */
#ifndef ES_RETENTION_INDEX_SPACE_H
#define ES_RETENTION_INDEX_SPACE_H

#include "libcore/esdb.h"

/* Returns the size in bytes of the indexes of all sealed segments. */
uint64_t es_indexes_size(esdb *db);

/* Deletes the index of a sealed segment, and returns whether it did. That of a damaged segment cannot be rebuilt, and stays.
 * The caller holds the compaction lock. */
bool es_index_delete(esdb *db, uint64_t segment);

/* Deletes indexes, oldest first, until has_room() returns true or their size has reached `budget` bytes. has_room may be NULL.
 * Returns that size, and reports it in the daemon's log or at a terminal. Deletes nothing if it cannot get the compaction lock. */
#define ES_ALL_INDEXES UINT64_MAX
uint64_t es_make_room(esdb *db, uint64_t budget, bool (*has_room)(void *context), void *context);

/* Deletes the indexes of all closed segments, also of those that could not be sealed, and returns whether there were any. */
bool es_delete_all_indexes(esdb *db);

#endif

/* live_handle.h: closes and removes the live index file that a handle has open. Only libcore/index/live.h knows its
 * contents. */
#ifndef ES_LOG_LIVE_HANDLE_H
#define ES_LOG_LIVE_HANDLE_H

#include "libcore/files/handle.h"

/* Forgets what was read under the append lock, because other processes may add to the index from now on. */
void es_live_share(esdb *db);

/* Returns whether the open index belongs to that segment. */
bool es_live_serves(const esdb *db, uint64_t segment);

void es_live_close(esdb *db);

/* Closes the index, and marks it as replaced for other processes that have it open. */
void es_live_retire(struct es_live *l);
void es_live_retire_file(const esdb *db, uint64_t segment); /* the same for one that this handle need not have open */

/* Removes the live index of a segment, which is rebuilt when needed. */
void es_live_discard(esdb *db, uint64_t segment);

#endif

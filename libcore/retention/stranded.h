/* stranded.h: names the saved states that a change has stranded although it has removed no event; needs.h is for removals.
 *
 * A state is stranded if its reader had a snapshot to continue from before the change, has none now, and lacks the events to do
 * without one. So each function compares the snapshots that matter (snapshot/kinds.h) at two positions, after the change is
 * committed. `end` is the end of the store just before it. */
#ifndef ES_RETENTION_STRANDED_H
#define ES_RETENTION_STRANDED_H

#include "libcore/esdb.h"

/* way_back: how to undo the change. */
void es_warn_of_stranded_by_schemas(esdb *db, uint64_t end, const char *way_back);

/* `to` is an earlier state of `from`, whose snapshots of that time a policy may have removed since. */
void es_warn_of_stranded_by_restore(esdb *from, esdb *to);

/* Likewise for the projections of that store, whose states of that time compaction may have emptied. */
void es_warn_of_restored_projections(esdb *db);

/* Also names those that the deletion had hidden and that have not come back, and the projections that cannot be rebuilt. */
void es_warn_of_stranded_by_undeletion(esdb *db, struct esdb_text stream, uint64_t end);

#endif

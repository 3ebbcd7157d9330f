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

/* `to` has the log of `from` up to `end`. Scavenges may since have removed the snapshots and the states of projections of that time. */
void es_warn_of_stranded_by_restore(esdb *from, esdb *to, uint64_t end);

/* Names the projections that cannot be rebuilt after a soft deletion. The stream's own snapshots go with it. */
void es_warn_of_stranded_by_deletion(esdb *db, struct esdb_text stream);

/* Also names those that the deletion had hidden and that have not come back, and the projections that cannot be rebuilt. */
void es_warn_of_stranded_by_undeletion(esdb *db, struct esdb_text stream, uint64_t end);

#endif

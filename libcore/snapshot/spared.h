/* spared.h: the snapshots that a pruning must leave.
 *
 * A reader can continue only from its own kind of snapshot, so a pruning spares that of an aggregate and, once the first events of
 * the stream are gone, the newest of each kind that the remaining events follow without a gap. */
#ifndef ES_SNAPSHOT_SPARED_H
#define ES_SNAPSHOT_SPARED_H

#include "libcore/snapshot/snapshot.h"

/* Narrows a range of versions to the highest run of snapshots in it that need not be spared. `list` has the candidates, highest
 * version first. ESDB_END: all are spared. */
int es_snapshot_narrow_pruning(esdb *db, struct esdb_text stream, const struct esdb_snapshot *list, size_t count,
                               struct es_snapshot_range *range, struct esdb_error *err);

#endif

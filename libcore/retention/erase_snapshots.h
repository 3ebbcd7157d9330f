/* erase_snapshots.h: finds the snapshots on which an erasure by selection cannot decide.
 *
 * A snapshot goes with the events that it covers. If one of those is neither in the log nor in an archive, nothing tells whether
 * it would have been selected. The snapshot may be the only copy of a state, so it is not erased on a guess, but reported. */
#ifndef ES_RETENTION_ERASE_SNAPSHOTS_H
#define ES_RETENTION_ERASE_SNAPSHOTS_H

#include "libcore/retention/erase_selected.h"

/* Warns if streams of `q` have such snapshots, deleted ones included, apart from those that go with x->events, and the
 * streams of x->states. Call it after a search that has reached all archives. A failure gives a warning too, because it must not prevent the erasure. */
void es_erasing_warn_of_snapshots(const struct es_erasing *x, esdb *db, const struct esdb_query *q);

#endif

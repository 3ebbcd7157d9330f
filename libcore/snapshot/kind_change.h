/* kind_change.h: the records about a whole kind of snapshot. esdb_snapshot_delete_kind() writes those that delete one.
 *
 * A compaction empties the snapshots that an erasure has discarded, and with them the name of their kind. Their reader now needs the
 * events more than before, so the compaction first notes each kind that has no other snapshot to continue from. */
#ifndef ES_SNAPSHOT_KIND_CHANGE_H
#define ES_SNAPSHOT_KIND_CHANGE_H

#include "libcore/index/tombstones.h"
#include "libcore/query/kept_states.h"

/* Deletes one kind from one stream, whatever is lost with it. */
int es_snapshots_delete_state(esdb *db, struct es_saved_state state, struct esdb_error *err);

/* Returns whether it may have appended a record. A failure gives only a warning, because it must not prevent the erasure. */
bool es_snapshots_note_discarded(esdb *db, const struct es_tombstones *tombstones);

#endif

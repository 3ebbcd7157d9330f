/* spared.h: the snapshots that neither a pruning nor a policy removes, and that a program does not replace unasked.
 *
 * These are the latest of each kind, which is also the only sign that its reader exists, and the latest that fits the schemas if the
 * remaining events follow it. So is the record of a kind whose snapshots an erasure has discarded.
 * A snapshot of the same version whose saver is unnamed takes the place of a kind's own, since it may purge personal data. */
#ifndef ES_SNAPSHOT_SPARED_H
#define ES_SNAPSHOT_SPARED_H

#include "libcore/snapshot/kinds.h"

/* Adds them to *out, as struct es_snapshot_place, some of them twice. 0 or -ENOMEM. */
int es_snapshots_spare(const struct es_snapshot_kinds *k, struct es_buffer *out);

/* Narrows a range of versions to the highest run of snapshots in it that need not be spared. `list` has the candidates, highest
 * version first. ESDB_END: all are spared. */
int es_snapshot_narrow_pruning(esdb *db, struct esdb_text stream, const struct esdb_snapshot *list, size_t count,
                               struct es_snapshot_range *range, struct esdb_error *err);

/* ESDB_EINCOMPLETE: a snapshot of this version whose saver is unnamed would replace the only copy of a fold's state. */
int es_snapshot_check_replacement(esdb *db, struct esdb_text stream, uint64_t version, struct esdb_error *err);

#endif

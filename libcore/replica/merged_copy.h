/* merged_copy.h: a node may have to take a merged segment from a peer, although nobody has allowed merging on this node. */
#ifndef ES_REPLICA_MERGED_COPY_H
#define ES_REPLICA_MERGED_COPY_H

#include "libcore/files/handle.h"

/* Returns whether the store has neither the permission to merge, nor anything yet that makes version 0.3 refuse it. */
bool es_is_kept_for_0_3(const esdb *db);

/* Makes older versions refuse the store, with a warning if it was kept for them. Call it before the copy enters the log. */
int es_accept_merged_copy(esdb *db, struct esdb_error *err);

#endif

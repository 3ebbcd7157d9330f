/* older_nodes.h: which members of a cluster run an older version of esdb-raftd than this program's. */
#ifndef ES_OPS_OLDER_NODES_H
#define ES_OPS_OLDER_NODES_H

#include "libcore/esdb.h"
#include "libcore/replica/peer_protocol.h"

/* Calls fn with the name of each member that is known to be older than the release with that protocol, which is 1.0 or
 * later; the name is valid during the call. Nothing is known about members that are not connected, nor about others that are
 * at least as new as the local daemon. Fails as esdb_cluster_ask does. */
int es_older_nodes(esdb *db, unsigned protocol, void (*fn)(void *context, struct esdb_text name), void *context,
                   struct esdb_error *err);

#define ES_IGNORES_ARCHIVE_POLICIES \
    "; a scavenge of that version ignores esdb-stream set --archive, and removes the events for good"

/* Returns what to add to a message about such a member: that text if the store has an archive policy and the member
 * is older than 1.0, or else "". */
const char *es_older_nodes_danger(esdb *db, struct esdb_text name);

#endif

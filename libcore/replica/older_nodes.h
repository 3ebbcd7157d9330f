/* older_nodes.h: which members of a cluster run an older version of esdb-raftd than this program's. */
#ifndef ES_REPLICA_OLDER_NODES_H
#define ES_REPLICA_OLDER_NODES_H

#include "libcore/esdb.h"

/* Calls fn with the name of each member that is known to be older; the name is valid during the call. Nothing is known
 * about members that are not connected, nor about others that are at least as new as the local daemon. Fails as
 * esdb_cluster_ask does. */
int es_older_nodes(esdb *db, void (*fn)(void *context, struct esdb_text name), void *context, struct esdb_error *err);

#endif

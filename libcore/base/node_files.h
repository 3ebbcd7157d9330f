/* node_files.h: what esdb-raftd offers to esdb-cluster in the store's directory while it has no esdb.sock. */
#ifndef ES_BASE_NODE_FILES_H
#define ES_BASE_NODE_FILES_H

#define ES_WAITING_SOCKET "raft/sock"          /* it has no store yet: sends a line of JSON, then the same for people */
#define ES_DIVERGED_NOTE "raft/diverged"       /* it has stopped at a split brain: its message */
#define ES_ROLLED_BACK_NOTE "raft/rolled_back" /* it has stopped because its store is an older copy: its message */

#endif

/* node_advice.h: when a command that gives up a node's store is safe, and what it may lose. Each message that
 * recommends such a command includes one of these, which tests/cluster/advice.py checks. They are short because a
 * finding has 320 bytes. */
#ifndef ES_BASE_NODE_ADVICE_H
#define ES_BASE_NODE_ADVICE_H

/* For a store of the cluster's own history. A leader that was elected without it has every acknowledged event. */
#define ES_REJOIN_CONDITION                                                                                            \
    "--rejoin is safe only if the cluster has a leader without that node; otherwise its store may have the only copy " \
    "of acknowledged events: see \"After a failure\" in esdb-raftd(8)"

/* For a store of another history. */
#define ES_REJOIN_LOSS                                                                                              \
    "--rejoin drops the events that only that side has: keep the store that it sets aside until they are appended " \
    "again (\"After a split brain\" in esdb-raftd(8))"

/* For two histories. What works depends on whether each side has a majority, which no message has room for. */
#define ES_SPLIT_PROCEDURE "stop the writers, and follow \"After a split brain\" in esdb-raftd(8)"

#define ES_RECOVER_LOSS                                                                                             \
    "--recover loses acknowledged events that only the lost nodes have: keep their stores, even if damaged or set " \
    "aside, for esdb-backup restore --salvage (\"After a failure\" in esdb-raftd(8))"

/* For a node that has lost its store or its key. */
#define ES_INVITE_CONDITION                                                                                    \
    "An invitation helps only while the cluster has a leader: esdb-cluster check on a member says what to do " \
    "otherwise"

/* For a node that cannot receive the decisions which would let a scavenge free its disk. */
#define ES_FULL_NODE_PROCEDURE                                                                                         \
    "run esdb-scavenge on the other nodes, and then esdb-scavenge --compress on the full one; if that is not enough, " \
    "see \"A full follower\" in esdb-raftd(8)"

#endif

/* cluster_examine.h: probes all nodes, compares their reports, and reaches a verdict. */
#ifndef CMD_CLUSTER_EXAMINE_H
#define CMD_CLUSTER_EXAMINE_H

#include "cmd/cluster/cluster_view.h"

/* In ascending order of precedence. */
enum cluster_verdict { CLUSTER_HEALTHY, CLUSTER_DEGRADED, CLUSTER_NO_QUORUM, CLUSTER_UNKNOWN, CLUSTER_SPLIT_BRAIN };

struct cluster_finding {
    enum cluster_verdict verdict;
    const char *kind;         /* a node's condition, or two_leaders, diverged, no_quorum, ... */
    const char *node, *other; /* concerned; NULL: none. The strings point into the examination or are static */
    const char *advice;       /* of the node that reported it; NULL: it follows from the kind */
    uint64_t frame;           /* diverged: one that differs */
    char problem[CLUSTER_TEXT_SIZE + 2 * CLUSTER_NAME_SIZE];
};

enum cluster_scope {
    CLUSTER_VOTERS, /* whether the voters and this node are well and up to date */
    CLUSTER_ALL,    /* also the replicas, and whether all logs agree */
    CLUSTER_DEEP,   /* also where logs begin to differ */
};

/* Per node: its condition, its log, its leadership, and what it reports itself. */
#define CLUSTER_FINDINGS_MAX ((3 + CLUSTER_OWN_FINDINGS_MAX) * CLUSTER_NODES_MAX + 2)

struct cluster_examination {
    /* set by the caller */
    enum cluster_scope scope;
    uint64_t timeout_ms; /* for an answer */
    uint64_t until;      /* es_monotonic_ms(): how long nodes may take to catch up */
    /* the result */
    enum cluster_verdict verdict;
    struct cluster_view view;
    uint64_t committed;       /* the most that any member had committed when it was asked */
    size_t failure_tolerance; /* voters that can still be lost without losing the quorum */
    struct cluster_finding findings[CLUSTER_FINDINGS_MAX]; /* the gravest first; notices leave the verdict healthy */
    size_t count;
    /* internal */
    esdb *db;
};

/* Returns 0, or a code as in cluster_view.h if the local daemon could not be asked. */
int cmd_cluster_examine(esdb *db, struct cluster_examination *e, struct esdb_error *err);

/* Sets the result for a cluster about which nothing could be learned. */
void cmd_cluster_examine_failed(struct cluster_examination *e, const char *kind, const char *problem);

#endif

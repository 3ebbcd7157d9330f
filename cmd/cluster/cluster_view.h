/* cluster_view.h: what the local daemon has learned about the nodes by probing them. */
#ifndef CMD_CLUSTER_VIEW_H
#define CMD_CLUSTER_VIEW_H

#include <string.h>

#include "cmd/common/cmd.h"

#define CLUSTER_NODES_MAX 16
#define CLUSTER_NAME_SIZE 64
#define CLUSTER_TEXT_SIZE 320
#define CLUSTER_OWN_FINDINGS_MAX 8

/* What a node reports about itself: see replicate/host/findings.h. */
struct cluster_own_finding {
    char severity[16]; /* notice, degraded, cannot_serve, split_brain */
    char kind[24];
    char problem[CLUSTER_TEXT_SIZE], advice[CLUSTER_TEXT_SIZE];
};

/* The words are those of replicate/health/survey.c. */
struct cluster_node {
    char name[CLUSTER_NAME_SIZE];
    char membership[16];             /* voter, standby, replica, removed, none */
    char state[16];                  /* unknown, healthy, suspect, failed */
    char condition[24];              /* ok, or what is wrong */
    char problem[CLUSTER_TEXT_SIZE]; /* the condition for people, to follow the name */
    uint64_t failures;
    bool leads;
    bool is_outdated; /* it is known to run any earlier version */
    uint64_t incarnation, term, committed;
    uint64_t index, checksum;                                      /* of a committed frame; index 0: none */
    struct cluster_own_finding findings[CLUSTER_OWN_FINDINGS_MAX]; /* the gravest first */
    size_t finding_count;
};

struct cluster_view {
    char node[CLUSTER_NAME_SIZE], leader[CLUSTER_NAME_SIZE]; /* leader "": none */
    uint64_t term;
    size_t voters;
    char trouble[CLUSTER_TEXT_SIZE]; /* as in esdb-cluster status; "": none */
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    size_t count;
};

/* Each returns a code. ESDB_EUSAGE: the store is not replicated. */

/* Returns the results of the periodic probes. */
int cmd_cluster_view(esdb *db, struct cluster_view *out, struct esdb_error *err);
/* Probes all nodes now. */
int cmd_cluster_survey(esdb *db, uint64_t timeout_ms, struct cluster_view *out, struct esdb_error *err);
/* Probes one node, which reports the first frame from `index` on that has a checksum; index 0: its newest committed
 * one. */
int cmd_cluster_probe(esdb *db, uint64_t timeout_ms, const char *name, uint64_t index, struct cluster_node *out,
                      struct esdb_error *err);

/* NULL: none. */
static inline const struct cluster_node *cmd_cluster_node(const struct cluster_view *v, const char *name) {
    for (size_t i = 0; i < v->count; i++)
        if (strcmp(v->nodes[i].name, name) == 0)
            return &v->nodes[i];
    return NULL;
}

static inline bool cmd_cluster_is(const struct cluster_node *n, const char *condition) {
    return strcmp(n->condition, condition) == 0;
}

/* Returns whether nothing is wrong with the node besides its own findings, the gravest of which is then its condition. */
static inline bool cmd_cluster_runs_well(const struct cluster_node *n) {
    return cmd_cluster_is(n, "ok") || (n->finding_count > 0 && cmd_cluster_is(n, n->findings[0].kind));
}

/* Returns whether the node has a store of this incarnation, and has answered. */
static inline bool cmd_cluster_answers(const struct cluster_node *n) {
    return n->incarnation != 0 && !cmd_cluster_is(n, "other_incarnation");
}

/* Adds the members that describe a node to a JSON object. */
void cmd_cluster_put_node(struct es_buffer *out, const struct cluster_node *n);

#endif

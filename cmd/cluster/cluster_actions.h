/* cluster_actions.h: the actions of esdb-cluster. Each returns an exit status, after its messages. */
#ifndef CMD_CLUSTER_ACTIONS_H
#define CMD_CLUSTER_ACTIONS_H

#include "cmd/common/cmd.h"

/* The parsed command line. */
struct cluster_request {
    char **operands; /* after the action; as many as the action takes */
    int operand_count;
    uint64_t timeout_ms;
    uint64_t interval_ms; /* of check --watch; 0: no --watch */
    uint64_t expires_ms;  /* lifetime of an invitation */
    bool json, wait, replica, deep, nodes;
    bool force;     /* even if archives may be lost */
    char **command; /* of --exec, terminated by NULL; NULL: none */
};

/* `db` is open, with the timeout set, unless the table of actions says that the action opens the store itself. */
typedef int cmd_cluster_action(esdb *db, const struct cluster_request *r);

/* cluster_show.c */
cmd_cluster_action cmd_cluster_status, cmd_cluster_members, cmd_cluster_health;
/* Prints the status of a daemon that waits for its store. Returns 0 if there is none, and otherwise an exit status. */
int cmd_cluster_show_waiting(const struct cluster_request *r);

/* cluster_check.c, cluster_wait.c, cluster_watch.c */
cmd_cluster_action cmd_cluster_check, cmd_cluster_wait, cmd_cluster_watch;

/* cluster_archives.c: returns 0 unless the node in the first operand may have the only copy of an archive. One that
 * `is_replaced` may have, if it is able to hand it over: the leader waits for that. */
int cmd_cluster_check_archives(esdb *db, const struct cluster_request *r, bool is_replaced);
/* Waits about wait_ms until the voters and this node have the archives that any node has. Returns 0, or a code and no
 * message; ESDB_EUNAVAILABLE: one does not. answer_ms: for the daemon to list them, which may take long. */
int cmd_cluster_await_archives(esdb *db, uint64_t wait_ms, uint64_t answer_ms, struct esdb_error *err);

/* cluster_change.c */
cmd_cluster_action cmd_cluster_transfer, cmd_cluster_add, cmd_cluster_remove;
cmd_cluster_action cmd_cluster_invite, cmd_cluster_replace, cmd_cluster_revoke, cmd_cluster_finalize;

#endif

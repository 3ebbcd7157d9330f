/* cluster_alert.h: reports a change, on stdout or, with --exec, to a command. */
#ifndef CMD_CLUSTER_ALERT_H
#define CMD_CLUSTER_ALERT_H

#include "cmd/cluster/cluster_actions.h"

/* For the command's environment: ESDB_NODE, ESDB_STATE, ESDB_PREVIOUS_STATE. */
struct cluster_alert {
    const char *node, *state, *previous;
};

/* Returns where to print the report. Exits 1 if the command's input cannot be created. */
struct cmd_out *cmd_cluster_alert_begin(const struct cluster_request *r);
void cmd_cluster_print_record(struct cmd_out *out, struct es_buffer *record); /* cmd_print_record() to that output */

/* Delivers it. A command that fails is only mentioned, since watching must go on. Returns 0, or an exit status after a
 * message: 126 or 127 if the command cannot be run at all. */
int cmd_cluster_alert_end(const struct cluster_request *r, const struct cluster_alert *a);

#endif

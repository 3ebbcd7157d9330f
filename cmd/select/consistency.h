/* consistency.h: options for tools that read a store which may be a replica on this host: how current it must be. */
#ifndef CMD_SELECT_CONSISTENCY_H
#define CMD_SELECT_CONSISTENCY_H

#include "cmd/common/cmd.h"

enum { CMD_OPT_CONSISTENT = 900, CMD_OPT_WAIT_FOR, CMD_OPT_FRESH_TIMEOUT };

extern const struct cmd_option cmd_consistency_options[];
#define CMD_GROUP_FRESH \
    { "Replicated stores", cmd_consistency_options }

/* Handles the current option if it belongs to the group. Exits 2 if its argument is invalid. */
bool cmd_consistency_option(int id, const struct cmd_args *args);

/* cmd_consistency_check(): call after the options. cmd_consistency_wait(): call when the store is open; waits as requested, and
 * returns 0, or an exit status after a message. */
void cmd_consistency_check(void);
int cmd_consistency_wait(esdb *db);

#endif

/* consistency.h: options for tools that read a store which may be a replica on this host: how current it must be. */
#ifndef CMD_SELECT_CONSISTENCY_H
#define CMD_SELECT_CONSISTENCY_H

#include "cmd/options/arguments.h"

/* Handles the current option if it belongs to the group. Exits 2 if its argument is invalid. */
bool cmd_consistency_option(int id, const struct cmd_args *args);

/* cmd_consistency_check(): call after the options. cmd_consistency_wait(): call when the store is open; waits as requested, and
 * returns 0, or an exit status after a message. */
void cmd_consistency_check(void);
int cmd_consistency_wait(esdb *db);

#endif

/* append_commands.h: esdb-append --commands, where each line of the input is one atomic append and gets one reply. */
#ifndef CMD_APPEND_COMMANDS_H
#define CMD_APPEND_COMMANDS_H

#include "cmd/append/append_input.h"

/* Exits 2 if an option was given that does not apply to commands. */
void cmd_append_commands_check(void);

/* Like cmd_append(). Returns the status of the first command that failed, or 1 if the input or the output has. */
int cmd_append_commands(struct cmd_append *a, esdb *db);

#endif

/* action.h: for tools whose first operand is an action, as in "esdb-stream list". */
#ifndef CMD_OPTIONS_ACTION_H
#define CMD_OPTIONS_ACTION_H

#include "cmd/options/arguments.h"

/* Returns the index of the action in an array of names, or of structures that begin with a name. Exits 2 if it is missing or
 * unknown. The message names the action that was probably meant, or else all of them; `hint` then says what other tools do. */
#define CMD_FIND_ACTION(args, table) CMD_FIND_ACTION_WITH_HINT(args, table, "")
#define CMD_FIND_ACTION_WITH_HINT(args, table, hint) \
    cmd_find_action(args, table, sizeof(table) / sizeof *(table), sizeof *(table), hint)
size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size, const char *hint);

/* Returns the first option that is given although its row names other actions, or NULL. */
const struct cmd_given *cmd_foreign_option(const char *action);

/* Exits 2 if there is one, naming its actions. */
void cmd_check_action_options(const char *action);

#endif

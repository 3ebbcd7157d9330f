/* action.h: for tools whose first operand is an action, as in "esdb-stream list". */
#ifndef CMD_OPTIONS_ACTION_H
#define CMD_OPTIONS_ACTION_H

#include "cmd/options/parser.h"

/* Returns the index of the action in an array of names, or of structures that begin with a name. Exits 2, listing the
 * names, if it is missing or unknown. */
#define CMD_FIND_ACTION(args, table) cmd_find_action(args, table, sizeof(table) / sizeof *(table), sizeof *(table))
size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size);

/* Exits 2 if the command line has an option of a group "Options for A, B and C", and the action is none of these. NULL: the
 * tool's default action, which has no name. */
void cmd_check_action_options(const struct es_option_group *groups, const char *action);

#endif

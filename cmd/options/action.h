/* action.h: for tools whose first operand is an action, as in "esdb-stream list". */
#ifndef CMD_OPTIONS_ACTION_H
#define CMD_OPTIONS_ACTION_H

#include "cmd/options/arguments.h"

/* Returns the index of the action in an array of names, or of structures that begin with a name. Exits 2, listing the
 * names, if it is missing or unknown. */
#define CMD_FIND_ACTION(args, table) cmd_find_action(args, table, sizeof(table) / sizeof *(table), sizeof *(table))
size_t cmd_find_action(const struct cmd_args *args, const void *table, size_t count, size_t row_size);

#endif

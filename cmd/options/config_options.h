/* config_options.h: turns settings into options. After the last option of the command line, cmd_next_option() returns
 * those that the configuration has for the tool and that were not given, so a tool needs no code of its own for them. */
#ifndef CMD_OPTIONS_CONFIG_OPTIONS_H
#define CMD_OPTIONS_CONFIG_OPTIONS_H

#include "cmd/common/cmd.h"

/* Returns whether the option that cmd_next_option() returned last is from the configuration. Then args->option names
 * its file, line and key. */
bool cmd_option_is_configured(void);

/* ---- for parser.c ---- */

/* Exits 2 if the configuration is invalid, and makes the default store that of $ESDB_STORE. */
void cmd_config_begin_options(void);

/* Sets args->option and args->value for the next setting, and returns the long name of its option; NULL: no more. */
const char *cmd_config_next_option(struct cmd_args *args,
                                   bool (*was_given)(const struct cmd_args *args, const char *name));

#endif

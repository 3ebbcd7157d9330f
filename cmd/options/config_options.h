/* config_options.h: turns settings into options. After the last option of the command line, cmd_next_option() returns
 * those that the configuration has for the tool and that were not given, so a tool needs no code of its own for them. */
#ifndef CMD_OPTIONS_CONFIG_OPTIONS_H
#define CMD_OPTIONS_CONFIG_OPTIONS_H

#include "cmd/options/parser.h"

/* Returns whether the option that cmd_next_option() returned last is from the configuration. Then args->option names
 * its file, line and key. */
bool cmd_option_is_configured(void);

/* Call before the options are parsed, in a tool that must run even if the configuration is invalid. */
void cmd_ignore_configured_options(void);

/* As cmd_parse_option(), for the settings. The first call exits 2 if the configuration is invalid, and makes the default store
 * that of $ESDB_STORE. */
const struct es_option *cmd_configured_option(struct cmd_args *args);

#endif

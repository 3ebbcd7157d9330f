/* config_options.h: turns settings into options, so that a tool needs no code of its own for them. */
#ifndef CMD_OPTIONS_CONFIG_OPTIONS_H
#define CMD_OPTIONS_CONFIG_OPTIONS_H

#include "cmd/options/arguments.h"

/* Call after the command line was parsed. Adds the options that the configuration has for the tool and that were not given, and
 * makes the default store that of $ESDB_STORE. Exits 2 if the configuration is invalid. */
void cmd_add_configured_options(void);

/* Returns the timeout for the tool's store: that of the environment, of the store, or the default. NULL: none is set. */
const char *cmd_configured_timeout(void);

/* Starts the span of the process, if $ESDB_TRACE or the configuration asks for a trace. */
void cmd_start_tracing(void);

#endif

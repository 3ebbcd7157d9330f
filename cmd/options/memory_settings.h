/* memory_settings.h: the settings for memory pressure (esdb/pressure.h) that all tools share. */
#ifndef CMD_OPTIONS_MEMORY_SETTINGS_H
#define CMD_OPTIONS_MEMORY_SETTINGS_H

#include "cmd/process/process.h"

/* Fills in *s; its strings stay valid. */
void cmd_memory_settings(struct esdb_memory_settings *s);

/* Returns the error that cmd_watch_memory() would meet with the settings of one source, or of all if it is NULL. */
struct cmd_config_source;
int cmd_check_memory_settings(const struct cmd_config_source *from, struct esdb_error *err);

/* For long-lived tools: turns watching on, unless the settings turn it off. Exits 2 if they are invalid. */
void cmd_watch_memory(void);

/* For daemons, on SIGHUP: reads the configuration files again and applies their memory settings. After an error, which
 * is returned, the previous ones stay in effect. */
int cmd_reload_memory_settings(struct esdb_error *err);

#endif

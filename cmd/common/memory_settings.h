/* memory_settings.h: the settings for memory pressure (esdb/pressure.h) that all tools share. */
#ifndef CMD_MEMORY_SETTINGS_H
#define CMD_MEMORY_SETTINGS_H

#include "cmd/common/cmd.h"

/* Fills in *s; its strings stay valid. Exits 2, naming the setting, if one is malformed. */
void cmd_memory_settings(struct esdb_memory_settings *s);

/* For long-lived tools: turns watching on, unless the settings turn it off. Exits 2 if they are invalid. */
void cmd_watch_memory(void);

#endif

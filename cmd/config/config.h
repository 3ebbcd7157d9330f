/* config.h: the configuration of a process (esdb-config(5)). Of its sources, the first that has a value wins:
 *
 *   the environment
 *   $ESDB_CONFIG, if that is set; otherwise
 *       $XDG_CONFIG_HOME/esdb/config.yaml, else ~/.config/esdb/config.yaml
 *       $ESDB_CONFIG_SYSTEM, else /etc/esdb/config.yaml
 *
 * They are read at first use, which costs one system call for each file that does not exist. Options override them:
 * see config_options.h. */
#ifndef CMD_CONFIG_CONFIG_H
#define CMD_CONFIG_CONFIG_H

#include "cmd/config/config_file.h"

struct cmd_config {
    struct cmd_config_source sources[3]; /* the environment, then the files */
    size_t count;
    bool is_named; /* by $ESDB_CONFIG */
};

/* Valid until the process exits. It may have problems: cmd_begin() reports them. */
const struct cmd_config *cmd_config(void);

/* Returns the first usable source that sets a key, or NULL. */
const struct cmd_config_source *cmd_config_source_of(const struct cmd_key *key);

/* Returns whether a file that could not be read would take precedence for a key, if it sets it. */
bool cmd_config_is_unknown(const char *name);

/* Returns the value of a key of config_keys.c, such as "defaults.color"; NULL: it is not set. */
const char *cmd_config_value(const char *name);

/* The same for one source; NULL: for all. */
const char *cmd_config_value_in(const struct cmd_config_source *s, const char *name);

/* Makes the processes that this one starts from now on ignore the configuration. Call before any thread is started. */
void cmd_config_hide_from_children(void);

/* Undoes that in such a process. Call before cmd_config(). */
void cmd_config_reveal(void);

#endif

/* store_names.h: the stores that the configuration names. */
#ifndef CMD_CONFIG_STORE_NAMES_H
#define CMD_CONFIG_STORE_NAMES_H

#include "cmd/config/config_file.h"

/* Looks up `name` in `stores:`. If it is there, sets *out to its directory or its addresses, which are valid until the process
 * exits. Returns 0, found or not, or an exit status after a message. */
int cmd_config_store(const char *name, const char **out);

/* Returns the entry that this would find, and its file unless `source` is NULL, without a message; NULL: none. */
const struct cmd_config_entry *cmd_config_store_entry(const char *name, const struct cmd_config_source **source);

/* Returns the file that $ESDB_KEY_FILE, $ESDB_TOKEN_FILE or $ESDB_CA_FILE names, or else the store that was looked up
 * last; NULL: none. A store's files are never put into the environment, where commands for other stores would get them. */
const char *cmd_config_store_file(const char *variable);

/* For a server: reads the configuration files again, and calls fn for each store with a directory in the first file that names stores:
 * a user who lists stores to serve does not publish those of the system with them. Returns 0, even if there is no file,
 * or an exit status after a message. */
typedef void cmd_named_store(void *context, const char *name, const char *path);
int cmd_config_stores(cmd_named_store *fn, void *context);

#endif

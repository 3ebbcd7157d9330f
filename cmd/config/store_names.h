/* store_names.h: the stores that a server offers. */
#ifndef CMD_CONFIG_STORE_NAMES_H
#define CMD_CONFIG_STORE_NAMES_H

/* Reads the configuration files again, and calls fn for each store with a directory in the first file that names stores:
 * a user who lists stores to serve does not publish those of the system with them. Returns 0, even if there is no file,
 * or an exit status after a message. */
typedef void cmd_named_store(void *context, const char *name, const char *path);
int cmd_config_stores(cmd_named_store *fn, void *context);

#endif

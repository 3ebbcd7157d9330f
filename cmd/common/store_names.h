/* store_names.h: all stores of the configuration file. */
#ifndef CMD_STORE_NAMES_H
#define CMD_STORE_NAMES_H

/* Calls fn for each store, in the order of the file; after a syntax error, it may have been called for some. Returns 0, even if
 * there is no file, or an exit status after a message. */
typedef void cmd_named_store(void *context, const char *name, const char *path);
int cmd_config_stores(cmd_named_store *fn, void *context);

#endif

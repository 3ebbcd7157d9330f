/* store.h: the store that a tool is to use: -S, or else $ESDB_STORE. */
#ifndef CMD_OPTIONS_STORE_H
#define CMD_OPTIONS_STORE_H

#include "cmd/process/process.h"

/* Finds its path. A value without '/' that is not an existing directory is
 * a name from the configuration file. Returns 0, or exit status 2 after a message, also if the store is at an address.
 * *out is valid until cmd_finish(). */
int cmd_store_path(const char **out);

/* Returns whether it is at an address: see cmd/remote/README.md. Exits 2 if that is invalid. */
bool cmd_store_is_remote(void);

/* Without any message, these return its entry in the configuration, as cmd_config_store_entry() does, and its
 * directory. NULL: it has none, or no store is given. */
struct cmd_config_source;
const struct cmd_config_entry *cmd_store_entry(const struct cmd_config_source **source);
const char *cmd_store_directory_if_any(void);

/* Returns whether a value like that of -S names the same directory, or the same addresses. */
bool cmd_store_is(const char *value);

/* Returns what to call an open store in the output: its path, or the address that a client knows it by. */
const char *cmd_store_label(const esdb *db);

/* Selects the store at `path`, as if -S had given it (for a tool that takes it as an operand). */
void cmd_set_store(const char *path);
const char *cmd_store_given(void); /* what -S or cmd_set_store() gave; NULL: nothing */

/* Opens its directory. Returns 0, or an exit status after a message. The caller owns *out. */
int cmd_open_directory(unsigned flags, esdb **out);

/* Returns the store that was opened last. */
const esdb *cmd_opened_store(void);

/* Call at the end of a tool. The kernel then releases mappings and descriptors at once, which is faster than one by
 * one. (Closes the store only in builds that detect leaks.) */
void cmd_leave_store(esdb *db);

#endif

/* archive_option.h: shared by the tools that use archives. */
#ifndef CMD_SELECT_ARCHIVE_OPTION_H
#define CMD_SELECT_ARCHIVE_OPTION_H

#include "cmd/options/arguments.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_set.h"
#include "libcore/ops/reader_checks.h"

/* Returns the place of archives that an option names: a folder, exec:CMD, or file:/FOLDER, which is converted to the
 * folder in the same memory. Exits 2 after a message if such a URL is invalid or names another host. Returns NULL if it
 * names none. */
const char *cmd_archive_where(const char *option);

/* Returns the location that an operand names. A file: URL is decoded in place. */
const char *cmd_archive_operand(const char *action, char *operand);

/* Opens the place of archives; where NULL: the default one. Returns 0, or an exit status after a message. */
int cmd_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out);

/* Opens `where`, or if that is NULL, all locations of the store. Returns the library's result. ESDB_EDENIED: the server has
 * found that its client may not read what archives would add, so call this only when they are needed. */
int cmd_archive_open_for_reader(esdb *db, const char *where, esdb_archive **out, struct esdb_error *err);

/* The same for all locations, as a function to pass on. */
int cmd_archive_open_all(esdb *db, esdb_archive **out, struct esdb_error *err);

/* For a tool with --with-archive and --no-archive: applies these options to the handle, and returns the flag for its queries. */
unsigned cmd_select_archives(esdb *db);

/* Returns a request to audit the store's directories, the configured location, and those of an option (NULL: none). */
struct es_audit_request cmd_audit_request(const char *option, enum es_audit_depth depth);

/* Returns the location of defaults.retention.archive, or NULL. */
const char *cmd_configured_archive(void);

/* For a server that hides its configuration: lets the readers that it starts still find that location. */
void cmd_pass_on_configured_archive(void);

#endif

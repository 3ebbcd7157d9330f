/* archive_option.h: shared by the tools that use archives. */
#ifndef CMD_SELECT_ARCHIVE_OPTION_H
#define CMD_SELECT_ARCHIVE_OPTION_H

#include "cmd/options/arguments.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_policy_places.h"

/* Returns the place of archives that an option names: a folder, exec:CMD, or file:/FOLDER, which is converted to the
 * folder in the same memory. Exits 2 after a message if such a URL is invalid or names another host. Returns NULL if it
 * names none. */
const char *cmd_archive_where(const char *option);

/* Opens the place of archives; where NULL: the default one. Returns 0, or an exit status after a message. */
int cmd_archive_open(esdb *db, const char *where, unsigned flags, esdb_archive **out);

/* For --with-archive: without `where`, opens the directories that have archives for the query (NULL: all streams). The cursor
 * reports those that are elsewhere. Returns the library's result. */
int cmd_archive_open_for_reader(esdb *db, const char *where, const struct esdb_query *q, esdb_archive **out,
                                struct esdb_error *err);

/* For esdb-archive without a location. They warn if one is left out, and return an exit status. The keys replace search.q. */
int cmd_archive_open_searched(esdb *db, const struct es_location_search *search, esdb_archive **out);
int cmd_archive_open_for_keys(esdb *db, char *const *keys, int count, struct es_location_search search,
                              esdb_archive **out);

/* Returns a request to audit the store's own folder, the configured location, the directories of archive policies, and the
 * locations of an option (NULL: none). */
struct es_audit_request cmd_audit_request(const char *option, enum es_audit_depth depth);

/* Returns the location of defaults.retention.archive, or NULL. */
const char *cmd_configured_archive(void);

#endif

/* archive_policy_places.h: opens the directories of archive policies for scavenges and erasures.
 *
 * A *chain* is a handle that closes its companions with itself. NULL is an empty one. */
#ifndef ES_ARCHIVE_POLICY_PLACES_H
#define ES_ARCHIVE_POLICY_PLACES_H

#include "libcore/archive/locations/archive_policy.h"

/* Records a policy. The directory may be relative, or NULL for the store's own folder. Fails if it could not be used. */
int es_archive_policy_set(esdb *db, struct esdb_text pattern, const char *directory, struct esdb_error *err);

/* Gives a policy the directory to which its archives were moved. An inherited policy stays so, since the original may use that too. */
int es_archive_policy_move(esdb *db, const struct es_archive_policy *p, const char *directory, struct esdb_error *err);

/* Opens a directory that only the log names (NULL: the store's own folder), if it passes es_archive_check_directory(). With
 * ESDB_APPEND, it must not be inherited either. */
int es_archive_open_checked(esdb *db, const char *directory, unsigned flags, esdb_archive **out,
                            struct esdb_error *err);

/* Sets *out to a handle for the directory of a policy. Unless it is open for writing already, it is opened and joins *chain. */
int es_archive_open_directory(esdb *db, const char *directory, unsigned flags, esdb_archive **chain, esdb_archive **out,
                              struct esdb_error *err);

/* The same for all directories of policies that pass the check. Returns the first failure; the others are still opened. */
int es_archive_open_directories(esdb *db, unsigned flags, esdb_archive **chain, struct esdb_error *err);

/* For erasures: brings the store's own folder and those directories into db->archives. The caller closes *chain in any case. */
int es_archives_reach(esdb *db, esdb_archive **chain, struct esdb_error *err);

#endif

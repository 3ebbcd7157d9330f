/* archive_policy_places.h: opens the directories of archive policies for scavenges and erasures.
 *
 * A *chain* is a handle that closes its companions with itself. NULL is an empty one. */
#ifndef ES_ARCHIVE_POLICY_PLACES_H
#define ES_ARCHIVE_POLICY_PLACES_H

#include "libcore/archive/locations/archive_policy.h"

/* Records a policy. The directory may be relative, or NULL for the store's own folder. Fails if it could not be used. */
int es_archive_policy_set(esdb *db, struct esdb_text pattern, const char *directory, struct esdb_error *err);

/* Sets *out to a handle for the directory of a policy. Unless it is open for writing already, it is opened and joins *chain. */
int es_archive_open_directory(esdb *db, const char *directory, unsigned flags, esdb_archive **chain, esdb_archive **out,
                              struct esdb_error *err);

/* The same for all directories of policies that pass the check. Returns the first failure; the others are still opened. */
int es_archive_open_directories(esdb *db, unsigned flags, esdb_archive **chain, struct esdb_error *err);

/* For erasures: brings the store's own folder and those directories into db->archives. The caller closes *chain in any case. */
int es_archives_reach(esdb *db, esdb_archive **chain, struct esdb_error *err);

/* Where to look for archives if the user names no location. */
struct es_location_search {
    const struct esdb_query *q; /* NULL: all streams */
    const char *configured;     /* a directory besides the store's own folder and those of policies; may be NULL */
    unsigned flags;             /* of esdb_archive_open() */
    bool takes_all;             /* for cursors: the other directories with archives for the query are searched too */
    bool is_for_any_query; /* the query is not known yet: all directories that can be opened count, and no others */
};

/* Opens the location that has the archives for the query. If others are left out that have some too, *others (may be NULL) gets a
 * message about that. ESDB_EINCOMPLETE: the directory cannot be used. */
int es_archive_open_for(esdb *db, const struct es_location_search *search, esdb_archive **out,
                        struct esdb_error *others, struct esdb_error *err);

#endif

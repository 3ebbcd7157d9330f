/* archive_policy.h: the store's record of which streams are archived, and where. FORMAT.md, "Policies".
 *
 * Whoever can write to the store can write such a record, so its location is opened only if it is the absolute path of an
 * existing directory that belongs to the store's owner. */
#ifndef ES_ARCHIVE_POLICY_H
#define ES_ARCHIVE_POLICY_H

#include "libcore/base/pool.h"
#include "libcore/esdb.h"

struct es_archive_policy {
    struct esdb_text pattern;
    const char *directory; /* not checked yet; NULL: the store's own folder; "": the record cannot be understood */
    uint64_t position;     /* of the record */
};

/* All zero: none. */
struct es_archive_policies {
    struct es_buffer in_force; /* struct es_archive_policy, in byte order of the patterns */
    struct es_pool texts;
};

/* Records a policy. The directory may be relative, or NULL for the store's own folder. Fails if it could not be used. */
int es_archive_policy_set(esdb *db, struct esdb_text pattern, const char *directory, struct esdb_error *err);
int es_archive_policy_withdraw(esdb *db, struct esdb_text pattern, struct esdb_error *err);

/* The caller releases *out in any case. */
int es_archive_policies_load(esdb *db, struct es_archive_policies *out, struct esdb_error *err);
void es_archive_policies_release(struct es_archive_policies *all);

/* Returns the policy that applies to a stream, or NULL. */
const struct es_archive_policy *es_archive_policy_of(const struct es_archive_policies *all, struct esdb_text stream);

/* Returns the first policy with that directory (NULL: the store's own folder), which stands for all of them; or NULL. */
const struct es_archive_policy *es_archive_policy_at(const struct es_archive_policies *all, const char *directory);

/* Checks the directory of a policy by the rule above. ESDB_EUSAGE, ESDB_ENOTFOUND, ESDB_EDENIED, or -errno. */
int es_archive_check_directory(const esdb *db, const char *directory, struct esdb_error *err);

/* Returns whether a policy has this location, and it passes that check. */
bool es_archive_is_by_policy(esdb *db, const char *where);

/* ---- opening their locations (archive_policy_places.c) ----
 *
 * A *chain* is a handle that closes its companions with itself. NULL is an empty one. */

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

/* archive_policy.h: the store's record of which streams are archived, and where. FORMAT.md, "Policies".
 *
 * Whoever can write to the store can write such a record, so its location is opened only if it is the absolute path of an
 * existing directory that belongs to the store's owner. */
#ifndef ES_ARCHIVE_POLICY_H
#define ES_ARCHIVE_POLICY_H

#include "libcore/base/pool.h"
#include "libcore/esdb.h"
#include "libcore/stream/pattern_list.h"

struct es_archive_policy {
    struct esdb_text pattern;
    const char *directory; /* not checked yet; NULL: the store's own folder; "": the record cannot be understood */
    uint64_t position;     /* of the record */
    bool stays_inherited;  /* it replaces an inherited policy whose directory was moved (archive_inherited.h) */
};

/* All zero: none. */
struct es_archive_policies {
    struct es_buffer in_force;  /* struct es_archive_policy, in byte order of the patterns */
    struct es_buffer withdrawn; /* the same for the patterns whose newest record ends archiving */
    struct es_pattern_list patterns;
    struct es_pool texts;
};

/* Records a policy without checking its directory, which is absolute, or NULL for the store's own folder. */
int es_archive_policy_record(esdb *db, struct esdb_text pattern, const char *directory, bool stays_inherited,
                             struct esdb_error *err);
int es_archive_policy_withdraw(esdb *db, struct esdb_text pattern, struct esdb_error *err);

/* The caller releases *out in any case. */
int es_archive_policies_load(esdb *db, struct es_archive_policies *out, struct esdb_error *err);
/* The same for only the policy that was set for exactly this pattern, if there is one. */
int es_archive_policies_load_one(esdb *db, struct esdb_text pattern, struct es_archive_policies *out,
                                 struct esdb_error *err);
void es_archive_policies_release(struct es_archive_policies *all);

/* Returns the policy that applies to a stream, or NULL. */
const struct es_archive_policy *es_archive_policy_of(const struct es_archive_policies *all, struct esdb_text stream);

/* Returns the first policy with that directory (NULL: the store's own folder), which stands for all of them; or NULL. */
const struct es_archive_policy *es_archive_policy_at(const struct es_archive_policies *all, const char *directory);

/* Checks the directory of a policy by the rule above. ESDB_EUSAGE, ESDB_ENOTFOUND, ESDB_EDENIED, or -errno. */
int es_archive_check_directory(const esdb *db, const char *directory, struct esdb_error *err);

/* Returns whether a policy has this location, and it passes that check. */
bool es_archive_is_by_policy(esdb *db, const char *where);

#endif

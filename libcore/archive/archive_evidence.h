/* archive_evidence.h: finds out which versions other archives really have, before the store relies on them.
 *
 * A version counts if and only if an archive that was verified to its end has it for this store and history. A key alone never does. */
#ifndef ES_ARCHIVE_EVIDENCE_H
#define ES_ARCHIVE_EVIDENCE_H

#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/locations/archive_policy.h"

/* Begins as zeros. The caller fills `wanted`. */
struct es_evidence {
    struct es_coverage wanted; /* only archives with one of these versions are read */
    struct es_coverage verified;
    struct esdb_error fault; /* of the first of them that was damaged or could not be read */
};

void es_evidence_want(struct es_evidence *v, const esdb *db, const struct es_archive_entry *versions);

/* Reads one archive, if it is wanted. The caller joins `wanted` before, and `verified` afterwards. */
int es_evidence_examine(struct es_evidence *v, esdb_archive *a, const struct es_archive_entry *e,
                        struct esdb_error *err);

/* Returns the first version at or after `version` that this one archive does not have for the store. */
uint64_t es_archive_skip_shared(esdb_archive *a, const char *key, uint64_t version);

/* Reads the archives of a location, except the one with a key (NULL: none). Fails if the location cannot be listed. */
int es_evidence_gather(struct es_evidence *v, esdb_archive *a, const char *except, struct esdb_error *err);

/* The same for all directories of the store that can be opened, except up to two (NULL: none). */
int es_evidence_gather_elsewhere(struct es_evidence *v, esdb *db, const char *except, const char *also_except,
                                 struct esdb_error *err);

/* The same before archives are deleted from the store's own folder. A directory that has a copy which the store would not look for
 * there is recorded through `writer` as the destination of a move. Without a writer, only those count that are such destinations
 * already. Does nothing unless `a` is that folder, and not of a cluster. */
int es_evidence_gather_moved_out(struct es_evidence *v, const esdb_archive *a, const struct es_archive_rules *rules,
                                 esdb *writer, struct esdb_error *err);

void es_evidence_release(struct es_evidence *v);

/* A restore that cannot tell how long a stream was skips some versions. Advances *version, at most to `before`, over those of which
 * an archive of the abandoned history shows that the store never had them. `a` may be a set. */
int es_archive_skip_unused(esdb_archive *a, struct esdb_text stream, uint64_t *version, uint64_t before,
                           struct esdb_error *err);

/* Returns whether the stream has a policy that names `a`, which is outside the store. */
bool es_archive_is_named_by_policy(const esdb_archive *a, const struct es_archive_policies *all,
                                   struct esdb_text stream);

/* Returns whether a location has only a spare copy of a stream's archives: a policy says where they belong, and the store has never
 * used this location. Deleting there says nothing about the archives that the store expects. */
bool es_archive_is_mirror(esdb_archive *a, struct esdb_text stream);

#endif

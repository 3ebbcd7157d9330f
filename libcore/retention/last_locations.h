/* last_locations.h: keeps a scavenge from destroying what the last one archived.
 *
 * A stream for which neither the caller nor a policy names a location is archived where its last removal was, unless
 * esdb-stream set --no-archive was given for it since. */
#ifndef ES_RETENTION_LAST_LOCATIONS_H
#define ES_RETENTION_LAST_LOCATIONS_H

#include "libcore/archive/locations/archive_policy.h"

/* All zero: none. */
struct es_last_locations {
    struct es_buffer locations; /* struct es_archive_policy, without a pattern. The directory is "" if it is unknown */
    struct es_buffer streams;   /* each with the index of its location, in byte order */
    struct es_pool texts;
};

/* Finds the locations for those cuts (struct esdb_cut) that remove events, and have none of the policies. The caller releases *out
 * in any case. */
int es_last_locations_find(esdb *db, const struct es_buffer *cuts, const struct es_archive_policies *policies,
                           struct es_last_locations *out, struct esdb_error *err);
void es_last_locations_release(struct es_last_locations *l);

/* Returns one of l->locations, or NULL. */
const struct es_archive_policy *es_last_location_of(const struct es_last_locations *l, struct esdb_text stream);

/* Fails if only the user may choose that location: it is unknown, or a command, or may belong to the original of a restored store. */
int es_last_location_check(esdb *db, const char *directory, struct esdb_error *err);

#endif

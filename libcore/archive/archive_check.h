/* archive_check.h: compares a catalog with the versions that the store has recorded as archived.
 *
 * A read is complete if and only if the catalog from which it has read covers what was archived before that was listed. A second
 * listing would prove nothing, because it may have archives that arrived after the read had passed their place. */
#ifndef ES_ARCHIVE_CHECK_H
#define ES_ARCHIVE_CHECK_H

#include "libcore/archive/archive_catalog.h"

/* Lists the archives for a read. Former directories are opened only while versions of the query are missing, and add only the
 * archives that have those. `wants_hidden`: versions that were deleted or truncated since count too. Release *out in any case. */
int es_archive_catalog_for(esdb_archive *a, const struct esdb_query *q, bool wants_hidden,
                           struct es_archive_catalog *out, struct esdb_error *err);

/* Returns the versions of a stream that can be within the positions and times of a query. */
typedef struct es_version_range (*es_versions_within)(const void *context, struct esdb_text stream,
                                                      const struct esdb_query *q);

/* esdb_archive_is_whole() for a catalog of `a`, and only those versions. */
int es_archive_catalog_is_whole(esdb_archive *a, const struct es_archive_catalog *catalog, const struct esdb_query *q,
                                es_versions_within within, const void *context, struct esdb_error *err);

#endif

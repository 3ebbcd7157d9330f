/* unique_versions.h: a removal names its events by their versions, so it is refused where a version may name two events.
 * Releases up to 1.1 could write a version twice after a volume was cut off. */
#ifndef ES_INDEX_UNIQUE_VERSIONS_H
#define ES_INDEX_UNIQUE_VERSIONS_H

#include "libcore/esdb.h"

/* Returns ESDB_ECORRUPT if the stream repeats a version in the segments that hold its versions from..before-1. Reads at most
 * two events of each. Other damage is passed over, so that damaged events can still be removed. */
int es_versions_check_unique(esdb *db, struct esdb_text stream, uint64_t from, uint64_t before, struct esdb_error *err);

#endif

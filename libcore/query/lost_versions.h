/* lost_versions.h: finds the versions that a salvage could not recover. No record lists them: they are those that cannot be
 * read although no tombstone hides them. */
#ifndef ES_QUERY_LOST_VERSIONS_H
#define ES_QUERY_LOST_VERSIONS_H

#include "libcore/esdb.h"

/* Tells from which version on the events of a stream matter, as after a snapshot. Zero: all do. */
struct es_question;

struct es_needed_versions {
    uint64_t (*first)(const void *context, struct esdb_text stream);
    const void *context;
    const struct es_question *question; /* for deleted archives, as in store/range_check.h; may be NULL */
};

/* Returns ESDB_EINCOMPLETE if a version within the streams and ranges of the query was lost. In a store that a salvage has
 * made, this reads those events; in any other, it costs nothing. */
int es_lost_versions_check(esdb *db, const struct esdb_query *q, struct es_needed_versions needed,
                           struct esdb_error *err);

#endif

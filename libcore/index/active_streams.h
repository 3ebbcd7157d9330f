/* active_streams.h: lists the streams of the active segment, which no table contains yet. */
#ifndef ES_INDEX_ACTIVE_STREAMS_H
#define ES_INDEX_ACTIVE_STREAMS_H

#include "libcore/index/segment_view.h"
#include "libcore/log/recover.h"

struct es_active_stream {
    struct esdb_text name;
    uint64_t first_version, count;
    uint64_t key[2]; /* sort key, compared before the names */
};

/* Lists the streams with events in the active segment, as far as visible, in byte order of their names. The caller
 * frees *out and *names, into which the names point; both may be NULL if there are none. Omits streams whose first
 * event there is damaged; *damage keeps the first such event. */
int es_active_streams(esdb *db, const struct es_horizon *visible, struct es_active_stream **out, size_t *count,
                      char **names, struct esdb_error *damage, struct esdb_error *err);

#endif

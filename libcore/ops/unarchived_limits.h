/* unarchived_limits.h: finds the streams that have archives and a limit, but no archive policy. New streams like them are archived
 * only if their first scavenge is told to do so. */
#ifndef ES_OPS_UNARCHIVED_LIMITS_H
#define ES_OPS_UNARCHIVED_LIMITS_H

#include "format/system_streams.h"
#include "libcore/esdb.h"

struct es_unarchived_limits {
    char stream_id[FMT_NAME_ROOM]; /* of the first such stream; "": there is none */
    bool has_more;
};

/* Reads only the log. */
int es_find_unarchived_limits(esdb *db, struct es_unarchived_limits *out, struct esdb_error *err);

#endif

/* stream_count.h: counts the events of a stream where its versions do not tell. */
#ifndef ES_OPS_STREAM_COUNT_H
#define ES_OPS_STREAM_COUNT_H

#include "libcore/esdb.h"

/* Corrects s->count in a store that a salvage has made. No index knows the lost versions, so this reads the stream. */
int es_stream_recount(esdb *db, struct esdb_stream_info *s, struct esdb_error *err);

#endif

/* selected_tombstones.h: loads the tombstones that concern a reader, so that it does not pay for every stream that ever expired. */
#ifndef ES_QUERY_SELECTED_TOMBSTONES_H
#define ES_QUERY_SELECTED_TOMBSTONES_H

#include "libcore/filter/stream_filter.h"
#include "libcore/index/tombstones.h"

/* Like es_tombstones_open(), but only what hides events of the selected streams from from_position on is sure to be known. */
int es_tombstones_open_selected(esdb *db, struct es_stream_filter *streams, uint64_t from_position,
                                uint64_t end_position, struct es_tombstones **out, struct esdb_error *err);

/* The same for a cursor, which does not need those of expired streams either. */
int es_tombstones_open_hiding(esdb *db, struct es_stream_filter *streams, uint64_t from_position, uint64_t end_position,
                              struct es_tombstones **out, struct esdb_error *err);

#endif

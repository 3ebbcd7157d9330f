/* tombstone_table.h: what tombstones.c needs to fill the table. Its readers use tombstones.h. */
#ifndef ES_INDEX_TOMBSTONE_TABLE_H
#define ES_INDEX_TOMBSTONE_TABLE_H

#include "format/system_streams.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/tombstones.h"

static inline bool es_has_no_tombstones(struct esdb_text stream) {
    return stream.len == 0 || !es_is_data_stream(stream) || stream.len > FMT_STREAM_ID_MAX;
}

/* Sets all of *out but meta_version to the state that a tombstone records. */
void es_tombstones_put(struct es_stream_tombstones *out, const struct fmt_tombstone *l);

/* Replaces what the table knows of a stream, and copies the name and the ranges. Returns 0 or -ENOMEM. */
int es_tombstones_set(struct es_tombstones *l, struct esdb_text stream, const struct es_stream_tombstones *tombstones);

#endif

/* erasure_stream.h: writes the system streams of which compaction keeps only the newest event. */
#ifndef ES_STORE_ERASURE_STREAM_H
#define ES_STORE_ERASURE_STREAM_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

/* Appends an event to a stream whose name begins with FMT_ERASURE_PREFIX, and waits until this node shows it, since the next check must see it.
 * ESDB_ECONFLICT: the stream has another version. */
int es_erasure_stream_append(esdb *db, struct esdb_text stream, int64_t version, const char *type,
                             const struct es_buffer *data, struct esdb_error *err);

#endif

/* delete_reason.h: deletes a stream, and records why. */
#ifndef ES_STREAM_DELETE_REASON_H
#define ES_STREAM_DELETE_REASON_H

#include "libcore/esdb.h"

/* As esdb_stream_delete(), with a reason for the tombstone; an empty one is none. After a permanent deletion, the reason outlasts
 * the name of the stream. ESDB_EINVALID: it is not UTF-8, or has more than 1024 bytes. */
int es_stream_delete_because(esdb *db, struct esdb_text stream_id, int64_t expected, bool hard, struct esdb_text reason,
                             struct esdb_receipt *out, struct esdb_error *err);

#endif

/* late_events.h: events that were appended to a stream after its permanent deletion.
 *
 * Up to version 1.3, a node that had missed the deletion could acknowledge them. They are hidden like all events of that stream,
 * but nobody has given them up. So compaction keeps them until the stream is deleted once more. */
#ifndef ES_STREAM_LATE_EVENTS_H
#define ES_STREAM_LATE_EVENTS_H

#include "libcore/base/buffer.h"
#include "libcore/base/hash_index.h"
#include "libcore/esdb.h"

/* Extends the permanent deletion of a stream to the late events that this log has, and says so. ESDB_END: it has none. */
int es_late_events_delete(esdb *db, struct esdb_text stream, struct esdb_error *err);

/* The permanently deleted streams that a compaction has met, so that it searches each only once. All zero: none. */
struct es_late_streams {
    struct es_buffer entries, names;
    struct es_hash_index by_name;
};

/* Sets *out if the version lies between the first and the last late event of a stream. */
int es_late_streams_include(struct es_late_streams *l, esdb *db, struct esdb_text stream, uint64_t version, bool *out,
                            struct esdb_error *err);

/* Names the late events that were found, and says how to save and to remove them. */
void es_late_streams_warn(const struct es_late_streams *l, const esdb *db);
void es_late_streams_release(struct es_late_streams *l);

#endif

/* forgotten_streams.h: tells whether a saved state may hold events of a permanently deleted stream of which only
 * "$meta:$closed:HASH" is on record.
 *
 * Compaction empties such states before it removes the tombstone with the name. But a node that was away has its old states
 * and never gets that tombstone. It still has the name, in the old events of the stream, so the hash is compared with these.
 * If the log has lost them too, a state whose selector matches the name only by a pattern cannot be recognized. */
#ifndef ES_QUERY_FORGOTTEN_STREAMS_H
#define ES_QUERY_FORGOTTEN_STREAMS_H

#include "libcore/base/buffer.h"
#include "libcore/filter/stream_filter.h"

/* Zero-initialized. */
struct es_forgotten_streams {
    struct es_buffer hashes; /* u64 */
    bool is_sorted;
};
void es_forgotten_streams_release(struct es_forgotten_streams *f);

/* Adds the stream of an event of "$meta:$closed:HASH", if it is known to have been deleted at or after the position. 0 or -ENOMEM. */
int es_forgotten_streams_add(struct es_forgotten_streams *f, const struct esdb_event *record, uint64_t position);

bool es_forgotten_streams_include(struct es_forgotten_streams *f, struct esdb_text stream);

/* Sets *out if the filter selects one of them. For a pattern, this lists the names in the log that begin like it. */
int es_forgotten_streams_selected(struct es_forgotten_streams *f, esdb *db, struct es_stream_filter *filter, bool *out,
                                  struct esdb_error *err);

#endif

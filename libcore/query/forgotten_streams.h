/* forgotten_streams.h: tells whether a saved state may hold events of a permanently deleted stream of which only
 * "$meta:$closed:HASH" is on record.
 *
 * Compaction empties such states before it removes the tombstone with the name. But a node that was away has its old states
 * and never gets that tombstone. The record therefore says which patterns of projections and links the name matched. That of
 * version 1.3 does not, so the hash is also compared with the names that the log still has. */
#ifndef ES_QUERY_FORGOTTEN_STREAMS_H
#define ES_QUERY_FORGOTTEN_STREAMS_H

#include "libcore/base/buffer.h"
#include "libcore/filter/stream_filter.h"

/* Zero-initialized. */
struct es_forgotten_streams {
    struct es_buffer hashes; /* u64 */
    bool is_sorted;
    bool is_known_to_match; /* one of the records names a pattern of the filter */
};
void es_forgotten_streams_release(struct es_forgotten_streams *f);

/* Adds the stream of an event of "$meta:$closed:HASH", if it is known to have been deleted at or after the position. 0 or -ENOMEM.
 * `filter` is the one that es_forgotten_streams_selected() will get. */
int es_forgotten_streams_add(struct es_forgotten_streams *f, const struct es_stream_filter *filter,
                             const struct esdb_event *record, uint64_t position);

bool es_forgotten_streams_include(struct es_forgotten_streams *f, struct esdb_text stream);

/* Sets *out if the filter selects one of them. For a pattern, this lists the names in the log that begin like it. */
int es_forgotten_streams_selected(struct es_forgotten_streams *f, esdb *db, struct es_stream_filter *filter, bool *out,
                                  struct esdb_error *err);

#endif

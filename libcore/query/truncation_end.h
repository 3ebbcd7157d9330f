/* truncation_end.h: where the events ended that were truncated on request. Compaction leaves no trace of them, so the metadata of the
 * "$stream-truncated" event has a position and a time that none of them follows, and their types. FORMAT.md section 6.
 *
 * The keys differ from those of retention (removals.h), because subscriptions report such a record as a loss. */
#ifndef ES_QUERY_TRUNCATION_END_H
#define ES_QUERY_TRUNCATION_END_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"
#include "libcore/query/removed_types.h"

struct es_truncation_end {
    uint64_t position, epoch_us;
};

/* Writes the metadata for a truncation that hides the versions below `before`, or nothing if their end is unknown.
 * `first` is the oldest version that the log has not lost yet. */
void es_truncation_end_put(esdb *db, struct esdb_text stream, uint64_t first, uint64_t before, struct es_buffer *out);

/* Reads what a "$stream-truncated" event says of the types and the metadata of its events. */
void es_truncation_types_read(const struct esdb_event *e, struct es_removed_types *out);

/* Reads a "$stream-truncated" event. Returns false if it has no such metadata, as up to version 1.1. */
bool es_truncation_end_read(const struct esdb_event *e, struct es_truncation_end *out);

#endif

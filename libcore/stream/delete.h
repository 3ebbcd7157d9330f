/* delete.h: deletes, undeletes and truncates streams, and erases events. */
#ifndef ES_STREAM_DELETE_H
#define ES_STREAM_DELETE_H

#include "libcore/esdb.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/removals.h"

#define ES_DECISIONS_MAX 1000u /* tombstones in one frame */

/* es_stream_undelete_if() without its notices. */
int es_stream_undelete(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                       struct esdb_error *err);

/* esdb_stream_truncate(), if the stream is as expected: see esdb_batch_expect(). */
int es_stream_truncate_if(esdb *db, struct esdb_text stream_id, uint64_t before, int64_t expected,
                          struct esdb_receipt *out, struct esdb_error *err);

/* Returns whether summaries replace older truncations in this store. With proofs, every decision stays. So it does in a cluster,
 * whose nodes compact at different times, and must arrive at one tree whenever proofs are started. */
bool es_may_replace_truncations(const esdb *db);

struct es_truncation {
    struct esdb_text stream;
    uint64_t from; /* the expected first visible version: if older ones are visible by now, nothing is truncated */
    uint64_t before;
    bool archived; /* the events were written to an archive */
    bool in_store; /* which is in the store's own folder */
    bool passed;   /* result: nothing was truncated, for that reason or because the stream no longer exists */
};

/* Truncates streams, a thousand per frame. Errors as for esdb_stream_truncate: some streams may be done. */
int es_streams_truncate(esdb *db, struct es_truncation *t, size_t count, struct esdb_error *err);

/* Erases one version of a user's stream, even a truncated one, which may be in archives. epoch_us: time of that event,
 * in case the log has no trace of it; 0: unknown. Writes nothing if it was erased already. Errors as for
 * esdb_event_erase. */
int es_version_erase(esdb *db, struct esdb_text stream, uint64_t version, uint64_t epoch_us, struct esdb_text reason,
                     struct esdb_error *err);

/* Likewise, and counts the event unless it was erased already, through itself or another copy. */
int es_source_erase(esdb *db, const struct es_copy_source *o, uint64_t epoch_us, struct esdb_text reason,
                    uint64_t *count, struct esdb_error *err);

/* The type of an event without content that keeps the versions of a restored stream consecutive. */
#define ES_PLACEHOLDER_TYPE "$erased"

/* Adds the event of "$meta:STREAM" that records this state to a batch. epoch_us 0: now. */
int es_tombstone_add(esdb_batch *b, struct esdb_text stream, enum fmt_tombstone_kind kind,
                     const struct es_stream_tombstones *state, uint64_t epoch_us, struct esdb_error *err);

/* The same for a truncation that records a removal. */
int es_removal_add(esdb_batch *b, const struct es_removal *r, const struct es_stream_tombstones *state,
                   struct esdb_error *err);

#endif

/* append.h: writing frames. The public functions are in esdb.h. */
#ifndef ES_APPEND_H
#define ES_APPEND_H

#include "libcore/batch/batch.h"
#include "libcore/log/recover.h"

/* An internal flag of esdb_append: the caller retries after a conflict. That result is not reported to others, so the
 * frames that it depends on need not be durable yet. */
#define ES_TRIES_AGAIN (1u << 31)
/* For es_append_remote with an empty batch: the leader ends the segment and begins the next one. The receipt's
 * frame_index is that of the new segment's first frame; 0: the leader's version does not support this. */
#define ES_ENDS_SEGMENT (1u << 30)
/* With ESDB_IDEMPOTENT: the ids were generated for this very append, so its events count even if they were deleted since. */
#define ES_OWN_IDS (1u << 29)

/* Reasons for not writing a batch that has no error. */
enum es_not_written {
    ES_NOTHING_NEW = 1, /* its events exist already, or it has none */
    ES_MUST_ROLL = 2,   /* es_prepare_frame: the segment must end first */
};

/* esdb_append (store/store_append.c) without checking events. ESDB_ECONFLICT on "$schemas": schemas are enforced, and the
 * batch does not expect their current version. */
typedef int es_appender(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err);
es_appender es_append;

/* Calls `append` within the span "append". */
int es_append_in_span(es_appender *append, esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                      struct esdb_error *err);

/* Writes the batch as a frame, like esdb_append without waiting; append lock held. 0: *tail is the new end of the log.
 * ES_NOTHING_NEW: *out is the receipt of events that existed already. Errors as for esdb_append. */
int es_append_locked(esdb *db, esdb_batch *b, unsigned flags, struct es_tail *tail, struct esdb_receipt *out,
                     struct esdb_error *err);

/* Writes a frame at the tail, adds the events of b to the index (NULL: none, or they are added later), publishes the
 * frame and advances the tail. Append lock held, space allocated. */
int es_write_frame(esdb *db, const unsigned char *bytes, const struct fmt_frame *f, esdb_batch *b, struct es_tail *tail,
                   struct esdb_error *err);

/* Checks a batch against the tail as esdb_append does, and builds its frame, b->frame, for index tail + 1 and that
 * term; writes nothing. Append lock held. 0: *f is its header. ES_NOTHING_NEW: as above. ES_MUST_ROLL: the segment must
 * be closed first, by a barrier with FMT_FRAME_ROLLS. Errors as for esdb_append. */
int es_prepare_frame(esdb *db, esdb_batch *b, unsigned flags, const struct es_tail *tail, uint64_t term,
                     struct fmt_frame *f, struct esdb_receipt *out, struct esdb_error *err);

/* Fills in the receipt of a batch whose frame ends at *m. Valid as long as the batch. */
int es_fill_receipt(esdb *db, esdb_batch *b, const struct fmt_mark *m, struct esdb_receipt *out,
                    struct esdb_error *err);

/* Returns the term for a frame after the tail: terms never decrease. */
uint64_t es_next_term(const struct es_tail *tail);

/* Returns the newest frame known to be durable, which a new frame records; 0 in a store that never syncs. */
uint64_t es_known_synced(const esdb *db);

#endif

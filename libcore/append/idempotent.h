/* idempotent.h: detects events that were appended already. An event whose id is remembered (removed_ids.h) counts as
 * existing, with any content. */
#ifndef ES_APPEND_IDEMPOTENT_H
#define ES_APPEND_IDEMPOTENT_H

#include "format/event.h"
#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"

/* An expected version that no stream has, for events whose cause is gone. Ids are looked up before expectations, so the batch
 * gets the receipt of its first append, or a conflict. Its events may lack the correlation_id that came from the cause. As
 * an expectation, this passes through every protocol and every release. */
#define ES_REPEAT_ONLY INT64_MAX

/* Looks up the batch's event ids in their streams; append lock held. 0: none exists. ES_NOTHING_NEW: all exist, with
 * equal content; *out is their original receipt. ESDB_ECONFLICT: only some exist, or an id exists with other content.
 * Of `flags`, only ESDB_BY_SOURCE matters. */
int es_find_existing(esdb *db, esdb_batch *b, unsigned flags, const struct fmt_mark *tail, struct esdb_receipt *out,
                     struct esdb_error *err);

/* What an archive has for an event of a batch. */
struct es_archived_copy {
    bool exists, is_equal;
    uint64_t position, version, epoch_us;
};

/* The same in the visible log and in `copies`, which has an element for each event. Takes no lock. */
int es_find_with_archived(esdb *db, esdb_batch *b, unsigned flags, const struct es_archived_copy *copies,
                          struct esdb_receipt *out, struct esdb_error *err);

/* As es_find_existing(), for the whole store: any event with the id counts, whatever its stream and content. Ids that do not exist
 * are searched in the index of every segment from b->none_below on. */
int es_find_anywhere(esdb *db, esdb_batch *b, const struct fmt_mark *tail, struct esdb_receipt *out,
                     struct esdb_error *err);

/* Searches the segments before the newest visible one without the append lock, so that other processes do not wait for
 * a search that takes longer as the store grows. True: all ids exist, *out is the original receipt. False: search again
 * under the lock, from b->none_below on. Never fails: the search under the lock reports errors. */
bool es_find_settled(esdb *db, esdb_batch *b, struct esdb_receipt *out);

/* Sets is_known[i] if the stream of event i already has its id, with any content, in the visible log or earlier in the batch.
 * Takes no lock. Of `flags`, only ESDB_BY_SOURCE matters. */
int es_mark_known(esdb *db, const esdb_batch *b, unsigned flags, bool *is_known, struct esdb_error *err);

/* Sets *out if the log up to `end` remembers the id of this event. Only segment and end_position of `end` matter. */
int es_find_remembered(esdb *db, const struct fmt_mark *end, const struct fmt_event *e, bool *out,
                       struct esdb_error *err);

#endif

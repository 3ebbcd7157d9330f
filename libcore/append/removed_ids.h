/* removed_ids.h: what remains of an event with a derived id when compaction removes it, so that a late repeat of its
 * append is still recognized. FORMAT.md section 6.
 *
 * The record has the id as its own event_id, so the index of ids finds it where it would have found the event. */
#ifndef ES_APPEND_REMOVED_IDS_H
#define ES_APPEND_REMOVED_IDS_H

#include "format/event.h"
#include "libcore/esdb.h"

#define ES_SOURCE_KEY "source_fingerprint" /* in the metadata: import/source_event.h */

struct es_removed_id {
    uint64_t stream; /* a hash of its name */
    uint64_t position, version, epoch_us;
};

/* Returns whether the id has the form of those that esdb_source_id() derives: a UUID of version 8. */
bool es_id_is_derived(struct esdb_text id);

/* Returns whether an event needs a record if it is removed within FMT_WEEK_US of its append. */
bool es_removed_id_is_needed(const struct fmt_event *e);

/* Adds the record of such an event, appended at clock_us, to the batch; and what must follow the last one. Errors as for esdb_batch_add. */
int es_removed_id_add(esdb_batch *b, const struct fmt_event *e, uint64_t position, uint64_t clock_us,
                      struct esdb_error *err);
int es_removed_ids_end(esdb_batch *b, struct esdb_error *err);

/* Reads an event of FMT_REMOVED_IDS_STREAM. False: it is no such record, or has expired. */
bool es_removed_id_read(const struct fmt_event *record, struct es_removed_id *out);

bool es_removed_id_was_in(const struct es_removed_id *r, struct esdb_text stream);

#endif

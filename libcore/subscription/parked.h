/* parked.h: events that could not be delivered: "$parked:NAME". FORMAT.md, "Subscriptions". */
#ifndef ES_SUBSCRIPTION_PARKED_H
#define ES_SUBSCRIPTION_PARKED_H

#include "libcore/esdb.h"

#define ES_PARKED_BEHIND "stream parked" /* the reason of an event that only waits for an earlier one of its stream */
#define ES_MARKS_MAX 4096                /* records in one append */

/* Like esdb_subscription_park(). ESDB_END: nothing was recorded, because the event was erased or permanently deleted,
 * or is a copy (copies.h) that is stale or no longer exists. */
int es_parked_add(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err);
/* Likewise for an event that keeps failing, and is not parked. See failing.h. */
int es_parked_note_failing(esdb_subscription *s, const struct esdb_parked *p, struct esdb_error *err);

/* Like esdb_parked_list(), but reads only the records that this handle has not read yet. The list may therefore have entries
 * for which esdb_parked_get() returns ESDB_END. */
int es_parked_candidates(esdb *db, struct esdb_text name, struct esdb_parked_entry **list, size_t *count,
                         struct esdb_error *err);

/* Finds the version of "$parked:NAME" below which all records were settled before position `end`. */
int es_parked_first_needed(esdb *db, struct esdb_text stream, uint64_t end, uint64_t *out, struct esdb_error *err);

/* Finds the version that the next record of "$parked:NAME" will have. */
int es_parked_next_version(esdb *db, struct esdb_text name, uint64_t *out, struct esdb_error *err);

/* Counts the parked events that wait for a decision: nobody has marked them for a retry, or moved the checkpoint back before them
 * since they were parked. */
int es_parked_count_undecided(const esdb_subscription *s, size_t *out, struct esdb_error *err);

/* Returns whether a record of this type says what became of a parked event. It holds nothing of that event but its position. */
bool es_parked_is_outcome(struct esdb_text event_type);

/* Finds the entry of a position. ESDB_END: that event is not parked. */
int es_parked_find(esdb *db, struct esdb_text name, uint64_t position, struct esdb_parked_entry *out,
                   struct esdb_error *err);

/* Finds the first of es_parked_candidates() at or after a position that is marked for a retry. ESDB_END: none. */
int es_parked_next_marked(esdb *db, struct esdb_text name, uint64_t from_position, struct esdb_parked_entry *out,
                          struct esdb_error *err);

/* Lowers *lowest to the position of each event that was marked for a retry since the log ended at `since_position`. */
int es_parked_lowest_marked(esdb *db, struct esdb_text name, uint64_t since_position, uint64_t *lowest,
                            struct esdb_error *err);

/* Like esdb_parked_mark() for at most ES_MARKS_MAX events, in one append. Leaves out those that are not parked. */
int es_parked_mark_all(esdb *db, struct esdb_text name, const uint64_t *positions, size_t count,
                       enum esdb_parked_mark mark, struct esdb_error *err);

/* Sets *out if the event was last parked with ES_PARKED_BEHIND, and has been delivered since. Reads all records. */
int es_parked_was_released(esdb *db, struct esdb_text name, uint64_t position, bool *out, struct esdb_error *err);

/* Drops the parked events of a removed subscription, so that a new one of that name does not inherit them. A warning
 * names them. */
int es_parked_drop_all(esdb *db, struct esdb_text name, struct esdb_error *err);

#endif

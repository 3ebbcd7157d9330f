/* Histories: whether saved positions and past states are still valid. Include esdb.h, not this file.
 *
 * A program that saves a position should save a bookmark (bookmarks.h). esdb_history(), esdb_history_check() and
 * esdb_overtaken() are its parts. */
#ifndef ESDB_HISTORIES_H
#define ESDB_HISTORIES_H

/* Writes an identifier of the history up to a position: a single word. */
ESDB_API int esdb_history(esdb *db, uint64_t position, char out[ESDB_HISTORY_SIZE], struct esdb_error *err);

/* Checks a saved position. 0: the events before it are the same as when esdb_history() was called, as far as can be
 * determined. ESDB_EHISTORY: they are not. history NULL: only checks that the store extends to the position.
 * ESDB_EUSAGE: malformed history. */
ESDB_API int esdb_history_check(esdb *db, uint64_t position, const char *history, struct esdb_error *err);

/* Returns the incarnation of the store in which the event at a position was appended; 0: before the first restore, if
 * any. Ids derived from positions must include it, or events of two histories could share one. */
ESDB_API int esdb_fork_of(esdb *db, uint64_t position, uint64_t *out, struct esdb_error *err);

/* Checks whether the store can still answer a query with as_of completely, as far as its streams and from_version go.
 * 0: yes. 1: events were removed since, or may have been, if a stream started later or was forgotten; err->text names
 * the first such stream. */
ESDB_API int esdb_past_is_whole(esdb *db, const struct esdb_query *q, struct esdb_error *err);

/* Checks whether a store restored from this one, up to end_position, would have everything that was visible then,
 * except for erased events. Returns as esdb_past_is_whole(). */
ESDB_API int esdb_restorable(esdb *db, uint64_t end_position, struct esdb_error *err);

/* Checks whether a reader that continues at q->from_position has been overtaken by retention. 0: no. 1: events of the
 * query's streams at or after that position were removed; err->text names the first such stream. Filters by type or
 * content are not considered, nor is what version 0.1 removed. */
ESDB_API int esdb_overtaken(esdb *db, const struct esdb_query *q, struct esdb_error *err);

struct esdb_archive;

/* Checks, by their keys, whether the archives contain everything that the store has archived of the query's streams and
 * ranges. 0: yes. 1: no; err->text names the first missing versions. */
ESDB_API int esdb_archive_is_whole(struct esdb_archive *a, const struct esdb_query *q, struct esdb_error *err);

/* Like esdb_past_is_whole(), but counts archived events as present. a may be NULL. */
ESDB_API int esdb_past_is_whole_archived(esdb *db, struct esdb_archive *a, const struct esdb_query *q,
                                         struct esdb_error *err);

/* Checks whether retention or a truncation has removed events of the query's streams and ranges that these archives do not have,
 * because they were never archived, are elsewhere, or were deleted. 0: no. 1: yes; err->text says so for the first such stream. */
ESDB_API int esdb_archive_range_lacks(struct esdb_archive *a, const struct esdb_query *q, struct esdb_error *err);

/* Returns whether a read needs archived events, as a cursor with ESDB_WITH_ARCHIVES does by itself; true if in doubt. It opens no archive,
 * but may read the log to see whether that fills the limit. Open the cursor first, which reports what is removed later. */
ESDB_API bool esdb_query_needs_archives(esdb *db, const struct esdb_query *q);

/* For a read that has a start, or on which an append will rest (`decides`). ESDB_EINCOMPLETE, after a warning that names the stream:
 * it needs events that were destroyed or lost, and the audience does not accept that. a: the archives that it reads, or NULL. */
ESDB_API int esdb_query_check_missing(esdb *db, const struct esdb_query *q, struct esdb_archive *a, bool decides,
                                      struct esdb_error *err);

/* The same for a read without a start, which asks about what is left, unless it ends before the last destroyed event. */
ESDB_API int esdb_query_check_end(esdb *db, const struct esdb_query *q, struct esdb_archive *a, struct esdb_error *err);

#endif

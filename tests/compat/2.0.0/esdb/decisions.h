/* Decisions: appending only if what was read is still current. Include esdb.h, not this file.
 *
 * An expected version protects one stream. A condition protects any selection of streams, types and tags (a dynamic
 * consistency boundary):
 *
 *     esdb_seen(db, &query, &seen, &err);               before reading
 *     ... read with the query, decide, fill a batch ...
 *     esdb_batch_expect_seen(batch, (struct esdb_text){seen, strlen(seen)}, &err);
 *     esdb_append(db, batch, 0, &receipt, &err);        ESDB_ECONFLICT: start over
 *
 * The union of several sets, each with any of its types and all of its tags, goes into query.match:
 *
 *     {"$or":[{"types":["Opened","Enrolled"],"tags":["course:7"]},{"tags":["student:ann"]}]}
 *
 * See docs/building/deciding.md. */
#ifndef ESDB_DECISIONS_H
#define ESDB_DECISIONS_H

#define ESDB_SEEN_MAX (1u << 20) /* bytes of all conditions of a batch */
#define ESDB_SEEN_STREAM "$seen" /* err->stream_id of a conflict with a condition */

/* Returns the condition "the result of this query has not changed" as a JSON object, which the caller frees. Call it
 * before opening the cursor or fold. It records the end of the store (with as_of: of that time), its history, and the
 * query's streams, types and tags. Other filters and ranges are left out, as are types and tags with ESDB_INVERT, and
 * tags with ESDB_UPCAST: that may cause more conflicts, but never fewer. */
ESDB_API int esdb_seen(esdb *db, const struct esdb_query *q, char **out, struct esdb_error *err);

/* Returns the condition "no event from end_position on matches this query", in the same form. This is the append condition
 * of https://dcb.events/specification: end_position is its `after` plus 1, or 0 if it has none. Call it after reading, just
 * before the append. The query's limit, direction, upper bounds and as_of are ignored.
 *
 * A position does not say which history it belongs to, or when it was read. So this condition cannot notice that the store
 * was restored, or that events were deleted or erased, before this call. ESDB_EHISTORY: the store ends before
 * end_position. ESDB_EUNAVAILABLE: this node of a cluster has not reached it, and cannot catch up within a second.
 * ESDB_EINCOMPLETE: a match may be among archived events (see ESDB_NO_ARCHIVE), or among destroyed ones, unless the
 * audience accepts "removed-events". Other errors as for esdb_cursor_resume() and its cursor. */
ESDB_API int esdb_seen_before(esdb *db, const struct esdb_query *q, uint64_t end_position, char **out,
                              struct esdb_error *err);

/* Adds conditions to a batch: one or more results of esdb_seen(), optionally separated by white space. ESDB_EUSAGE:
 * there is none, or the text is invalid or too long; the batch is unchanged.
 *
 * Appending the batch then fails with ESDB_ECONFLICT if a selected event was appended since, or if a selected stream
 * was deleted, undeleted, truncated, or had an event erased. It fails with ESDB_EHISTORY if a condition is from another
 * store or history, and with ESDB_EUSAGE if the leader of a cluster is too old to check conditions. Like expected
 * versions, conditions do not apply to an idempotent repetition. With ESDB_UPCAST, a changed schema conflicts too. */
ESDB_API int esdb_batch_expect_seen(esdb_batch *b, struct esdb_text seen, struct esdb_error *err);

struct esdb_import;

/* The same for an atomic import, at any time before esdb_import_close(). If it fails, the import fails, too. */
ESDB_API int esdb_import_expect_seen(struct esdb_import *i, struct esdb_text seen, struct esdb_error *err);

#endif

/* one_event.h: reading one stream, or one of its events. */
#ifndef ES_QUERY_ONE_EVENT_H
#define ES_QUERY_ONE_EVENT_H

#include "libcore/esdb.h"

/* esdb_cursor_open() for this floor and that of schemas. upcasting (cursor.h): NULL unless q has ESDB_UPCAST. */
struct es_upcasting;
int es_cursor_open(esdb *db, const struct esdb_query *q, const struct es_upcasting *upcasting, esdb_cursor **out,
                   struct esdb_error *err);

/* Returns a query for the whole stream of exactly this name, which it borrows. */
struct esdb_query es_stream_query(const struct esdb_text *stream, unsigned flags);

/* Calls fn for each event of a query without ESDB_UPCAST, until it returns ESDB_END or an error, which is returned. */
int es_each_event(esdb *db, const struct esdb_query *q, int (*fn)(void *context, const struct esdb_event *e),
                  void *context, struct esdb_error *err);

/* Reads the newest event of a stream, or the given version if it is >= 0. Returns 0, ESDB_END if there is
 * none, or an error. On success the caller must close *cursor, into which *out points. */
int es_one_event(esdb *db, struct esdb_text stream, int64_t version, esdb_cursor **cursor, struct esdb_event *out,
                 struct esdb_error *err);

/* The same for the newest event that is within the bounds and filters of q. Its flags, streams and limit are set here. */
int es_newest_event(esdb *db, struct esdb_text stream, struct esdb_query *q, esdb_cursor **cursor,
                    struct esdb_event *out, struct esdb_error *err);

/* Like es_one_event(), but also gives a hidden event or a stale copy, as long as the log has it. */
int es_stored_event(esdb *db, struct esdb_text stream, uint64_t version, esdb_cursor **cursor, struct esdb_event *out,
                    struct esdb_error *err);

/* Return a query for the erasures and permanent deletions of all streams from a position on, or a cursor over them. */
struct esdb_query es_erasures_query(uint64_t from_position);
int es_open_erasures(esdb *db, uint64_t from_position, esdb_cursor **out, struct esdb_error *err);

/* As esdb_cursor_next(), for somebody who may not see the events, such as to count a subscription's lag: the text of
 * ESDB_ESELECT and ESDB_EINVALID has only the position, for the messages of jq quote the event. *why is cleared first. */
int es_cursor_next_unquoted(esdb_cursor *c, struct esdb_event *out, struct esdb_error *why);

/* ---- stream.c ---- */

/* Finds the version of the stream's newest event before a position, deleted or not; -1: there is none. */
int es_stream_version_before(esdb *db, struct esdb_text stream_id, uint64_t end_position, int64_t *version,
                             struct esdb_error *err);

/* Compaction removes the oldest versions of a stream first, but segments from before and after it can meet in one log, as on a
 * node that was away. The versions then have a gap between two segments, and all before it was removed elsewhere.
 *
 * Finds the first version after the stream's last gap; 0: it has none. ESDB_ECORRUPT: the gap may be due to damage. */
int es_stream_after_gap(esdb *db, struct esdb_text stream_id, uint64_t *version, struct esdb_error *err);

/* Finds the version that follows the stream's events in the sealed segment that has `version`; UINT64_MAX: none has it. */
int es_stream_after_segment(esdb *db, struct esdb_text stream_id, uint64_t version, uint64_t *out,
                            struct esdb_error *err);

/* What the log contains about an event, hidden or not. */
struct es_event_trace {
    uint64_t position, epoch_us;
    uint64_t checksum; /* covers a random salt, so that no other event has it; 0: only the event's place is left */
};
/* Finds the trace of a version. ESDB_ENOTFOUND: there is none. */
int es_stream_trace(esdb *db, struct esdb_text stream_id, uint64_t version, struct es_event_trace *out,
                    struct esdb_error *err);

#endif

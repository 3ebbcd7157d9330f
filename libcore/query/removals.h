/* removals.h: what retention has removed. Compaction leaves no trace of truncated events, so the metadata of the
 * "$stream-truncated" event records where they were, and whether they were archived. This lets readers notice that
 * they missed events, or that an archive is missing. FORMAT.md section 6.
 *
 * The positions and times of a record are bounds: none of its events precedes the first ones or follows the last ones. A restore
 * cuts records whose events are gone, so in a restored store the bounds can be far from the events, and overlap those of other records.
 * Its last versions may have no event, since a restore that cannot tell how long a stream was skips some. */
#ifndef ES_QUERY_REMOVALS_H
#define ES_QUERY_REMOVALS_H

#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/query/removed_types.h"

struct es_removal {
    struct esdb_text stream;
    uint64_t position;                                      /* of the record, if it was read */
    uint64_t first_version, first_position, first_epoch_us; /* position and time are 0 if unknown */
    uint64_t last_version, last_position, last_epoch_us;
    uint64_t archived;             /* 1 or 0 */
    uint64_t own_from, own_before; /* versions that are known to have gone to the store's own folder; both 0: none */
    struct es_removed_types types;

    /* A summary also covers the events of earlier records, so that compaction can remove those. */
    uint64_t replaced_position; /* of the newest record that it replaces; 0: it is no summary */
    uint64_t added_version, added_position, added_epoch_us; /* of the first event that no earlier record covers */
};

#define ES_SUMMARY_RECORDS 8 /* one in so many records of a stream is a summary */

/* Reads an event of a "$meta:" stream. Returns false unless it is a truncation by retention, after version 0.1. */
bool es_removal_read(const struct esdb_event *e, struct es_removal *out);

/* Makes the next record of r->stream a summary, if one is due and the earlier records can be read. */
void es_removal_summarize(esdb *db, struct es_removal *r);

/* Makes a summary that adds no events, if more records have piled up than es_removal_summarize() leaves, as under version 0.3. */
bool es_removal_sum_up(esdb *db, struct esdb_text stream, struct es_removal *out);

/* Returns whether the record `r`, which is at that position, says nothing that a later one of its stream does not. */
bool es_removal_is_replaced(const struct es_removal *r, uint64_t position, const struct es_removal *later);

/* Writes the metadata. */
void es_removal_put(const struct es_removal *r, struct es_buffer *out);

/* Returns true if a glance at a record shows that its events precede the range of q. That is several times as fast as
 * es_removal_read(), which matters to a read of recent events after a scavenge of many streams. */
bool es_removal_precedes(const struct esdb_event *e, const struct esdb_query *q);

/* Returns whether a removal overlaps the positions, versions and times of q, for somebody who wants what was recorded from a
 * position on. If the records that a summary replaces are older than that, *r is first cut to what it adds. */
bool es_removal_concerns(struct es_removal *r, uint64_t from, const struct esdb_query *q);

/* Calls fn for each removal that was recorded at positions from .. to, concerns a stream of `streams`, and overlaps the
 * positions, versions and times of q. Stops at the first result other than 0, and returns it. Skips damage. */
int es_removals_each(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from, uint64_t to,
                     int (*fn)(void *context, const struct es_removal *r, struct esdb_error *err), void *context,
                     struct esdb_error *err);

/* Returns ESDB_EINCOMPLETE if such a removal was recorded at or after the position `from`, and before `end`. Unless
 * `has_archived` is NULL, a removal to archives only sets it. */
int es_removals_check(esdb *db, struct es_stream_filter *streams, const struct esdb_query *q, uint64_t from,
                      uint64_t end, bool *has_archived, struct esdb_error *err);

/* Sets *out if the record of a removal shows that the event with that version had a time outside the range. */
int es_removed_had_other_time(esdb *db, struct esdb_text stream, uint64_t version, uint64_t first_epoch_us,
                              uint64_t last_epoch_us, bool *out, struct esdb_error *err);

#endif

/* range_check.h: answers for all interfaces whether the range of a query lacks events. esdb_range_lacks() is its public form.
 *
 * A range lacks removed events if a record of retention or of a truncation overlaps it, unless the stream was deleted since,
 * or the record shows that the query selects none of its events.
 *
 * Destroyed events refuse an answer that they could change. The exception is a question about what is left: one that names no start,
 * and does not end before the last destroyed event. For a stream that has had a snapshot, such as a ledger, neither a statistic of
 * values nor a start at position 0 is such a question. */
#ifndef ES_STORE_RANGE_CHECK_H
#define ES_STORE_RANGE_CHECK_H

#include "format/tombstone_record.h"
#include "libcore/esdb.h"

#define ES_DECISION_ADVICE "a decision may be wrong; if they do not matter, select other streams or a later range"

struct es_removal;

/* What a reader asks, as far as it decides whether destroyed events refuse the answer. */
struct es_question {
    enum es_question_kind {
        ES_LISTS,
        ES_COUNTS,
        ES_MEASURES,  /* a sum, a mean or another statistic of values */
        ES_NEEDS_ALL, /* it names versions, or computes a state */
        ES_DECIDES    /* an append will rest on the answer */
    } kind;
    enum es_start { ES_NO_START, ES_STARTS_AT_ZERO, ES_STARTS_LATER } start;
    uint64_t to_position, until_us; /* where it ends, before a limit has narrowed its range */
};

/* Returns whether any destroyed event could refuse the answer, so that it pays to search for some. */
bool es_question_may_be_refused(const struct es_question *question, uint64_t end_position);

struct es_range_check {
    enum esdb_lack reason;

    /* The rest is for ESDB_LACK_REMOVED. */
    const struct es_question *question; /* NULL: every removed event counts */
    bool reads_archives;                /* so archived events do not count: the read fails if it does not find them */
    bool is_for_append;     /* a writer has the index of names, which can spare it the removals of other streams */
    bool only_archived;     /* to learn whether reading archives would add events */
    bool opens_no_archives; /* so the check itself counts events as destroyed once their archives were deleted */
    bool only_truncations;  /* a cursor that continues at a bookmark has reported the rest */
    bool has_met_damage;    /* a result: a record may be unreadable, so whoever can read archives must open them */
    bool has_met_removal;   /* a result: if it stays false and the check returns 0, so would one with other settings */

    /* If this is set, only those archived events count whose archives were deleted. Archives are above this layer, so it is asked
     * about each removal. It returns 1 if the range needs such events, 0, or an error. */
    int (*is_archive_deleted)(void *context, const struct es_removal *r, const struct esdb_query *range,
                              struct esdb_error *err);
    void *context;
};

/* Returns ESDB_EINCOMPLETE, with the text for a warning, if the range lacks events as of q->as_of. Gives no warning itself. */
int es_range_check(esdb *db, const struct esdb_query *q, struct es_range_check *check, struct esdb_error *err);

/* Calls fn for the tombstones of one kind, up to q->as_of, that can concern events of the range, whatever their stream. Stops at
 * the first error. Skips damage, which the read reports if it is concerned. */
int es_range_each_tombstone(esdb *db, const struct esdb_query *q, enum fmt_tombstone_kind kind,
                            int (*fn)(void *context, const struct esdb_event *e, struct esdb_error *err), void *context,
                            struct esdb_error *err);

#endif

/* tally.h: what esdb-read needs of a tally besides the public functions. */
#ifndef ES_FOLD_TALLY_H
#define ES_FOLD_TALLY_H

#include "libcore/filter/log_time.h"

#define ES_TALLY_PARTS_MAX 8u
#define ES_TALLY_STATISTICS_MAX 32u

/* Returns whether a part of the key is a period of time, such as `hour`, or a statistic is of `time`. */
bool es_tally_uses_time(const esdb_tally *t);

/* Returns whether a period of the key puts the two times into different groups. */
bool es_tally_separates_times(const esdb_tally *t, uint64_t one_us, uint64_t other_us);

/* Makes those use the log's own time. Call before the first event. `log_time` is borrowed, and may be NULL. */
void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time);

/* Makes --last choose by that time, and only among equal times by position. The events may come in any order. */
void es_tally_order_by_time(esdb_tally *t);

/* Makes esdb_tally_next() return only the `count` largest groups, the largest first: by the first sum if there is one, otherwise by
 * their counts. Equal groups stay in the order of their keys. 0: all groups, in that order. */
void es_tally_keep_top(esdb_tally *t, uint64_t count);

/* Ranks the groups by the count or the statistic with this name instead, even if all are kept. As in jq, strings are larger than
 * numbers, and null is smallest. ESDB_EUSAGE: there is no such column. */
int es_tally_rank_by(esdb_tally *t, const char *column, struct esdb_error *err);

/* Return the name of the column that ranks the groups, and that of the first statistic which does not, or NULL. */
const char *es_tally_ranking_column(const esdb_tally *t);
const char *es_tally_other_statistic(const esdb_tally *t);

/* Returns the name of a column of the results, even if there are no groups: the keys, the count, and then the statistics. It is
 * NULL after the last one. */
const char *es_tally_column(const esdb_tally *t, size_t i);

/* Returns a statistic of the group that esdb_tally_next() has just returned, in the form of the values of its key. It is absent
 * after the last one. */
struct esdb_text es_tally_result(const esdb_tally *t, size_t i);

/* Returns whether a statistic prints a value as it finds it, which may be long. */
bool es_tally_result_may_be_long(const esdb_tally *t, size_t i);

/* ---- all statistics, and jq expressions, for which the caller runs libjq ---- */

struct es_tally_request {
    struct esdb_text keys; /* at == NULL: all events are one group, which exists even without any */
    struct es_tally_wanted {
        const char *aggregate;    /* see es_aggregate_find() */
        struct esdb_text percent; /* of a percentile */
        struct esdb_text text;    /* a path or expression; for min and max also the word time */
    } statistic[ES_TALLY_STATISTICS_MAX];
    size_t statistics;
};

/* Like esdb_tally_open(), but takes what is neither a word nor a path as an expression. Copies the texts. */
int es_tally_open_with_jq(const struct es_tally_request *r, esdb_tally **out, struct esdb_error *err);

/* Returns a part of the key as it was given, which the tally owns. It is absent after the last part. */
struct esdb_text es_tally_key_text(const esdb_tally *t, size_t i);

/* Returns whether a part of the key is a path at which none of the counted events, of which there are some, has a value. */
bool es_tally_key_is_absent(const esdb_tally *t, size_t i);

/* Writes the paths and expressions of the keys and statistics, which the tally owns, and returns their number. */
size_t es_tally_programs(const esdb_tally *t, struct esdb_text *out);

/* Returns the program that evaluates all expressions, which the tally owns, or NULL if there are none. If there is a program,
 * the functions below take the place of esdb_tally_add(). */
const char *es_tally_jq_program(const esdb_tally *t);

/* Counts an event, or keeps its values for es_tally_add_deferred(). `prepared` is from es_cursor_prepared(), and may be empty.
 * Sets `needs_jq` if the expressions could not be evaluated natively; the program must then get the event. */
int es_tally_add_or_defer(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, bool *needs_jq,
                          struct esdb_error *err);

/* Returns whether the program's results should be fetched. */
bool es_tally_has_deferred_enough(const esdb_tally *t);

/* Counts the deferred events, given the program's output for all that needed it. Those without output are left out. */
int es_tally_add_deferred(esdb_tally *t, struct esdb_text lines, struct esdb_error *err);

/* ---- summaries of many events, which the tally's preparer makes ---- */

bool es_tally_has_statistics(const esdb_tally *t);

/* Returns whether counting a summary now has the same effect as counting each of its events in its turn. `is_next`: no other event
 * comes before any of them. */
bool es_tally_accepts_summary(const esdb_tally *t, struct esdb_text summary, bool is_next);
int es_tally_add_summary(esdb_tally *t, struct esdb_text summary, struct esdb_error *err);

#endif

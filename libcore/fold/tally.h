/* tally.h: what esdb-read needs of a tally besides the public functions. */
#ifndef ES_FOLD_TALLY_H
#define ES_FOLD_TALLY_H

#include "libcore/filter/log_time.h"

/* Returns whether a part of the key is a period of time, such as `hour`. */
bool es_tally_has_period(const esdb_tally *t);

/* Makes periods use the log's own time. Call before the first event. `log_time` is borrowed, and may be NULL. */
void es_tally_use_log_time(esdb_tally *t, struct es_log_time *log_time);

/* Makes esdb_tally_next() return only the `count` largest groups, the largest first: by their sums if there are any, otherwise by
 * their counts. Equal groups stay in the order of their keys. 0: all groups, in that order. */
void es_tally_keep_top(esdb_tally *t, uint64_t count);

/* ---- keys and sums that are jq expressions, for which the caller runs libjq ---- */

/* Like esdb_tally_open(), but takes what is neither a word nor a path as an expression. */
int es_tally_open_with_jq(struct esdb_text keys, struct esdb_text sum, esdb_tally **out, struct esdb_error *err);

/* Returns a part of the key as it was given, which the tally owns. It is absent after the last part. */
struct esdb_text es_tally_key_text(const esdb_tally *t, size_t i);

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

#endif

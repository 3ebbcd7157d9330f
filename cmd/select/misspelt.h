/* misspelt.h: the one check of the names in a question: its streams, types and fields.
 *
 * A person gets a hint if a sample (sample.h) lacks a name of the question (question.h), and shows what was probably meant
 * (evidence.h). The names in filters are checked unless events were found, and those of --fields always. A command is checked once. */
#ifndef CMD_SELECT_MISSPELT_H
#define CMD_SELECT_MISSPELT_H

#include "libcore/esdb.h"

/* For a query that found no event. */
void cmd_suggest_for_empty(esdb *db, const struct esdb_query *q);

/* For a query that found events. The sample may lack the first of them, so pass that in before, if it is at hand. */
void cmd_note_found_event(const struct esdb_event *e);
void cmd_suggest_for_found(esdb *db, const struct esdb_query *q);

/* For a follower or a new subscription, whose answer is never complete, and whose streams need not exist yet. */
void cmd_suggest_for_follower(esdb *db, const struct esdb_query *q);

/* For a stream that was just reported as missing. */
void cmd_suggest_stream(esdb *db, struct esdb_text name);

/* Gives a failure for the mistakes of libcore/filter/mistakes.h and grep_patterns.h, and for --type A,B if the store has events
 * of each of these types, and none of the type "A,B". Returns like cmd_stop_after_failure(). */
int cmd_refuse_mistakes(esdb *db);

/* Reports the failures that were given so far, and returns their exit status, or 0. */
int cmd_stop_after_failure(void);

#endif

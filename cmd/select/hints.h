/* hints.h: points out the usual slips in jq programs, which are valid jq but give a wrong answer without an error.
 *
 * Hints are for people, so they are given only at a terminal and with --explain. The page for a browser uses the latter, and
 * shows the messages that begin with "hint: ". */
#ifndef CMD_SELECT_HINTS_H
#define CMD_SELECT_HINTS_H

#include "libcore/esdb.h"

/* Names the query whose events are examined. It must stay valid until the store is open. */
void cmd_hints_use_query(const struct esdb_query *q);

/* Prints the hints for the programs of the command line, the first time that it is called. */
void cmd_give_hints(esdb *db);

/* Given the first event that --count-by counts, points out that its data is text if a key is a member of the data. */
void cmd_hint_at_text_data(const struct esdb_event *e);

/* After a read that found `count` events, points out a --grep, --since or --until that was probably meant otherwise, and removed
 * events that may have matched. */
void cmd_hint_at_result(esdb *db, const struct esdb_query *q, uint64_t count);

#endif

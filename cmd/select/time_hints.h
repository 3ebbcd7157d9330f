/* time_hints.h: tells a person who selects or counts by time that the events have another time than that of their append.
 *
 * A command gives at most one of these hints. Unless a person is watching, the functions for hints return at once. */
#ifndef CMD_SELECT_TIME_HINTS_H
#define CMD_SELECT_TIME_HINTS_H

#include "libcore/esdb.h"

/* Takes note of the first event of the result. Without it, cmd_hint_at_times() looks for the oldest one itself. */
void cmd_note_first_event(const struct esdb_event *e);

/* Names the tally whose periods the events are counted by, if any. It must stay open until the hint has been given. */
void cmd_note_tally(const esdb_tally *t);

/* Call it before reading. The failure of range_before_store.h, which needs no person, takes the place of the hint. */
void cmd_check_append_time(esdb *db, const struct esdb_query *q);

/* For a tool with --log-time, once its result is known to be empty or not. */
void cmd_hint_at_times(esdb *db, const struct esdb_query *q, bool is_empty);

/* For a follower, a subscription or a link that begins at a time; 0: it begins elsewhere. */
void cmd_hint_at_start_time(esdb *db, const struct esdb_query *q, uint64_t start_us);

#endif

/* doubts.h: options of esdb-read that are valid, but are often meant otherwise. */
#ifndef CMD_READ_DOUBTS_H
#define CMD_READ_DOUBTS_H

#include "libcore/esdb.h"

/* Warns of a statistic of a mere number, like --last 5. */
void cmd_warn_of_constant_statistics(void);

/* Given the first event that --count-by counts, points out that its data is text if a key is a member of the data. */
void cmd_hint_at_text_data(const struct esdb_event *e);

/* Once all events are counted, points out the keys that none of them has. */
void cmd_hint_at_absent_keys(const esdb_tally *t);

/* After a read that reached its limit at this position, points out if a count or ranking lacks further events. */
void cmd_hint_if_limit_cuts(esdb *db, const struct esdb_query *q, uint64_t last_position);
void cmd_hint_at_limit(uint64_t limit); /* the same if it is known to have left events out */

#define CMD_LEAVE_OUT_ARCHIVES "to leave them out, use --no-archive, or --since for a later start"

/* After a read that has unpacked so many archived events, points out if those have made a search slow. */
void cmd_hint_at_archives(const struct esdb_query *q, uint64_t unpacked);

/* Gives the hints after a read. */
void cmd_hint_at_result(esdb *db, const struct esdb_query *q);

/* Checks the names in the question of a read that found `count` events (cmd/select/misspelt.h). */
void cmd_hint_at_names(esdb *db, const struct esdb_query *q, uint64_t count);

/* Returns whether a request asks for hints and for no events. The web page does so, because it reads a selection in parts. */
bool cmd_wants_only_hints(const struct esdb_query *q);

#endif

/* count_by.h: --count-by: counts events by key. */
#ifndef CMD_READ_COUNT_BY_H
#define CMD_READ_COUNT_BY_H

#include "cmd/common/cmd.h"

/* keys and sum as es_tally_open_with_jq takes them; sum NULL: none. Exits 2 when they cannot be used. */
esdb_tally *cmd_count_by_begin(const char *keys, const char *sum);

/* Counts the event that the cursor has just returned. 0 or an error code. */
int cmd_count_by_add(esdb_tally *t, const esdb_cursor *cursor, const struct esdb_event *e, struct esdb_error *err);

/* Frees the tally, which may be NULL, and ends its jq program. */
void cmd_count_by_end(esdb_tally *t);

/* Prints the groups as JSON lines or CSV, or as a table on a terminal. 0 or an exit status, after the message. */
int cmd_count_by_print(esdb_tally *t);

#endif

/* count_by.h: --count-by and the statistics, such as --sum. */
#ifndef CMD_READ_COUNT_BY_H
#define CMD_READ_COUNT_BY_H

#include "cmd/common/cmd.h"

/* Opens the tally that the command line asks for. Exits 2 when a key or a statistic cannot be used. */
esdb_tally *cmd_count_by_begin(void);

/* Applies --top and --top-by. Exits 2 when they cannot be used. */
void cmd_count_by_rank(esdb_tally *t);

/* Counts the event that the cursor has just returned. 0 or an error code. */
int cmd_count_by_add(esdb_tally *t, const struct esdb_event *e, struct esdb_text prepared, struct esdb_error *err);

/* Frees the tally, which may be NULL, and ends its jq program. */
void cmd_count_by_end(esdb_tally *t);

/* Prints the groups as JSON lines or CSV, or as a table on a terminal. 0 or an exit status, after the message. */
int cmd_count_by_print(esdb_tally *t);

#endif

/* count_by.h: --count-by: counts events by key. */
#ifndef CMD_READ_COUNT_BY_H
#define CMD_READ_COUNT_BY_H

#include "cmd/common/cmd.h"

/* keys and sum as esdb_tally_open takes them; sum NULL: none. Exits 2 when they cannot be used. */
esdb_tally *cmd_count_by_begin(const char *keys, const char *sum);

/* Prints the groups as JSON lines or CSV, or as a table on a terminal. 0 or an exit status, after the message. */
int cmd_count_by_print(esdb_tally *t);

#endif

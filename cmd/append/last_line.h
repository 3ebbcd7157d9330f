/* last_line.h: when a last line without a line feed is taken for a lost row, and no longer for one that is being written. */
#ifndef CMD_APPEND_LAST_LINE_H
#define CMD_APPEND_LAST_LINE_H

#include "cmd/append/append_input.h"

bool cmd_is_of_tables(const struct cmd_append *a);

/* A log may rest within a line for hours, also in CSV. But a table that does so when it is first seen has probably ended
 * without a line feed. */
bool cmd_last_line_is_overdue(uint64_t modified_us, uint64_t now_us, bool is_new_table);

/* The same for the regular file on standard input of an import with --resume. */
bool cmd_last_line_of_input_is_overdue(const struct cmd_append *a, esdb *db);

#endif

/* spread.h: --fields data[] in CSV: one column for each member of an object.
 *
 * The header comes first, but the last event may still bring a new member. So the tool reads the events twice: the
 * first pass collects the names, and the second prints the rows. Only the names stay in memory.
 *
 * A member that --fields also names keeps that column, and gets no second one. A value that is not an object goes into
 * a column without a member's name, such as `data`. */
#ifndef CMD_OUTPUT_SPREAD_H
#define CMD_OUTPUT_SPREAD_H

#include "cmd/output/column_names.h"
#include "libcore/options/columns.h"

/* In these functions, `fields` is always the same, and its field number `i` is spread. */

/* The first pass: notes the columns that an event needs. Exits 8 if there are too many. */
void cmd_spread_survey(const struct es_event_columns *fields, int i, const struct esdb_event *e);

/* Adds the columns to the header. If the table would have none, the first field gets one, so that each event has a row. */
void cmd_spread_add_columns(const struct es_event_columns *fields, int i);

/* A thread's working memory for the second pass. */
struct cmd_spread_cells {
    struct esdb_text by_column[CMD_COLUMNS_MAX];
};

/* The second pass, in any thread: adds the cells to the row. Returns false if the header has no column for a member. */
bool cmd_spread_add_cells(int i, const struct esdb_event *e, struct cmd_spread_cells *cells, struct es_buffer *row);

#endif

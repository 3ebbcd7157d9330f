/* spread.h: --fields data[] in CSV: one column for each member of an object.
 *
 * The header comes first, but the last event may still bring a new member. So the tool reads the events twice: the
 * first pass collects the names, and the second prints the rows. Only the names stay in memory.
 *
 * A member that --fields also names keeps that column, and gets no second one. A value that is not an object goes into
 * a column without a member's name, such as `data`. */
#ifndef CMD_OUTPUT_SPREAD_H
#define CMD_OUTPUT_SPREAD_H

#include "cmd/output/out.h"
#include "libcore/options/columns.h"

/* Returns whether a field ends in `[]`. */
bool cmd_field_is_spread(const struct es_event_column *field);

/* In these functions, `fields` is always the same, and its field number `i` is spread. */

/* The first pass: notes the columns that an event needs. Exits 8 if there are too many. */
void cmd_spread_survey(const struct es_event_columns *fields, int i, const struct esdb_event *e);

/* Adds the columns to the header. If the table would have none, the first field gets one, so that each event has a row. */
void cmd_spread_add_columns(const struct es_event_columns *fields, int i);

/* The second pass: adds the cells to the row. Exits 9 if the header has no column for a member. */
void cmd_spread_add_cells(const struct es_event_columns *fields, int i, const struct esdb_event *e);

#endif

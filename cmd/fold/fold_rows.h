/* fold_rows.h: states as rows of CSV. */
#ifndef CMD_FOLD_FOLD_ROWS_H
#define CMD_FOLD_FOLD_ROWS_H

#include "cmd/output/records.h"

#define CMD_FOLD_STREAM_COLUMNS "stream_id,version,events"

/* Adds a row with a column for each member of the state, or with the column "state" if it is not an object. The row of a
 * stream begins with CMD_FOLD_STREAM_COLUMNS, and calls the members state.NAME. Any other state that is an array has a row
 * for each element. */
void cmd_fold_add_rows(const struct esdb_fold_result *result, bool is_of_stream);

#endif

/* records.h: lists and states as CSV: each JSON object is a row, and each name of a member a column. The rows are held back,
 * because the last one may still bring a new column. cmd_print_record() and cmd_finish() come here. */
#ifndef CMD_OUTPUT_RECORDS_H
#define CMD_OUTPUT_RECORDS_H

#include "cmd/output/csv.h"

/* For tools with ES_TABLE_OPTIONS and --json: returns whether records were requested, even at a terminal. Exits 2 if
 * these options contradict each other. */
bool cmd_records_wanted(void);

/* Names the first columns, separated by commas, which even an empty list has. Does nothing in other formats. */
void cmd_records_begin(const char *columns);

/* Adds a row. The object has no white space. Exits 8 if there are too many columns. */
void cmd_records_add(struct esdb_text object);

/* Prints the rows. */
void cmd_records_end(void);

#endif

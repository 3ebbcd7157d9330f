/* csv.h: --output csv and tsv: prints a table with a header, quoted as in RFC 4180. There is one per process.
 *
 * A spreadsheet runs a cell that begins like a formula, even in quotes, so such text gets an apostrophe before it. With
 * --exact, nothing is added, and quotes tell text from numbers, true, false and null. */
#ifndef CMD_OUTPUT_CSV_H
#define CMD_OUTPUT_CSV_H

#include "cmd/output/out.h"

/* ---- options ---- */

void cmd_csv_choose(const char *format); /* any value of --output */
bool cmd_csv_is_chosen(void);

/* Call after the options. Exits 2 if --exact or --no-header has no effect. */
void cmd_csv_check_options(void);

/* ---- the header, which is printed with the first row ---- */

void cmd_csv_clear_header(void);
void cmd_csv_add_column(struct esdb_text name);

/* Prints it if no row has: a table without rows still has columns. */
void cmd_csv_print_header(void);

/* ---- a row: one cell for each column, then its end ---- */

/* Returns the row that is printed next. If it grows long, it is printed in pieces. */
struct es_buffer *cmd_csv_row(void);
void cmd_csv_end_row(void);

/* These add a cell to that row. Any thread may add cells to a buffer of its own, whose bytes can be added to the row later. */
void cmd_csv_text(struct es_buffer *row, struct esdb_text text);
void cmd_csv_number(struct es_buffer *row, uint64_t n);
void cmd_csv_base64(struct es_buffer *row, struct esdb_text bytes);
void cmd_csv_json(struct es_buffer *row, struct esdb_text json); /* objects and arrays stay JSON; at == NULL: empty */

#endif

/* text_table.h: prints aligned columns at a terminal. The first rows are held back to determine the widths of the
 * columns. After that, the columns are fixed: a longer text only shifts the rest of its own row. The last column is cut
 * at the right margin. A pager can scroll and search, so nothing is cut for it. */
#ifndef CMD_OUTPUT_TEXT_TABLE_H
#define CMD_OUTPUT_TEXT_TABLE_H

#include "cmd/output/out.h"

#define CMD_TABLE_COLUMNS_MAX 16

struct cmd_table_column {
    const char *title; /* NULL in the first column: no titles */
    unsigned width;    /* minimum */
    bool is_number;    /* aligned right */
    unsigned most;     /* longer texts are cut; 0: at the default width */
    enum cmd_color color;
};

/* Prints a row, and the titles before the first one. There is one table per process. `columns` and `end`, which ends a
 * row, are those of the first row. All texts are copied. */
void cmd_table_row(struct cmd_out *out, const struct cmd_table_column *columns, int count,
                   const struct esdb_text *texts, char end);

/* Says how the next row looks. */
struct cmd_row_style {
    bool is_dim;
    bool follows_gap; /* CMD_GAP stands in a line before it */
};
#define CMD_GAP "--\n"
void cmd_table_style_next_row(struct cmd_row_style style);

#endif

/* table_start.h: finds out from the first rows of a table what separates its fields, and whether it begins with its header.
 *
 * A title is clear if up to 10 lines of one cell are above a header without figures, the next row has as many fields and a figure,
 * and the first 20 rows suggest no other header. */
#ifndef FMT_TEXT_TABLE_START_H
#define FMT_TEXT_TABLE_START_H

#include <stdbool.h>

#include "libcore/esdb/text.h"

#define FMT_SEPARATORS_BUT_COMMA ";\t|"
#define FMT_SEPARATORS "," FMT_SEPARATORS_BUT_COMMA

struct fmt_table_start {
    char separator;               /* the first of `separators`, if the header contains none of them */
    char rival;                   /* fits the rows as well as `separator`; '\0': none does */
    bool has_columns;             /* the first row contains the separator */
    bool is_regular;              /* there are several rows, and all have the same number of fields */
    bool has_bare_cr;             /* the first row contains a CR that is neither quoted nor before a line feed */
    bool has_only_decimal_commas; /* the comma is among the separators, but each one is between digits */
    const char *header;           /* a later row that looks like the header, below a title; NULL: none */
    char separator_below_title;   /* of the table that begins at `header`; '\0': there is no clear title */
    size_t title_rows;            /* of a clear title, without the empty ones */
    size_t padded_title_rows;     /* those of them that have as many fields as the header */
    bool is_title_pending;        /* more rows may change whether there is a clear title */
};

/* Examines as many rows as there are, up to 20. The text begins with a row that is not empty. `is_all`: nothing follows it.
 * `separators` are the possible ones, at most 4. `quotes_span_lines`: as in RFC 4180.
 * False: it takes more of the text, to see a second row or to settle a doubt. */
bool fmt_examine_table(struct esdb_text text, bool is_all, const char *separators, bool quotes_span_lines,
                       struct fmt_table_start *out);

/* Returns whether a field is a number, date or time. A year is not, because it often names a column. */
bool fmt_is_figure(struct esdb_text field);

#endif

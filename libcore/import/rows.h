/* rows.h: parses CSV (RFC 4180) and TSV with a header: each row becomes a JSON object with a member for each column. */
#ifndef ES_IMPORT_ROWS_H
#define ES_IMPORT_ROWS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

struct es_column {
    char *key; /* its name as JSON with a colon; NULL: none; owned */
    size_t len;
    struct esdb_text name;     /* as in the header, and so perhaps empty; in the memory of `key` */
    bool is_text;              /* always text, whatever its fields look like */
    bool has_number, has_text; /* so far */
    bool has_fraction;         /* a number like 12.5, whose point cannot separate thousands */
};

/* Zero-initialized; a part of struct es_ingest. */
struct es_rows {
    char separator;            /* 0: the header was not read yet */
    char rare_separator;       /* one that is never chosen, but fits the first rows; 0: none */
    bool is_spaced;            /* separators are followed by a space that is not part of the text */
    struct es_column *columns; /* owned */
    size_t count;
    uint64_t title_lines;     /* that were skipped without --header-line */
    struct es_buffer top;     /* the text of the title and the header; empty: there is no title */
    bool is_below_one_cell;   /* the last row was taken, and has a value only in its first field */
    bool has_doubted_title;   /* it was said that such a row may be another title */
    struct esdb_text *names;  /* of the columns, sorted; owned */
    struct esdb_text figure;  /* a name that looks like a value, until that was accepted; at == NULL: none */
    bool may_have_columns;    /* the header has one column, though no separator was given, and that was not said */
    bool may_group_by_points; /* points may separate thousands */
    bool awaits_fraction;     /* the next row has such a point, and rows that have not arrived may settle its meaning */
    bool may_be_data;         /* no option has confirmed the header, and no row was compared with it yet */
    bool has_doubted_row;     /* it was said that one may be another header */
    struct es_buffer fields;  /* of the last row, as struct row_field; at most COLUMNS_MAX */
    struct es_buffer object;  /* of the last row */
    char warning[400];        /* about the last row; "": none */
};

void es_rows_release(struct es_rows *r);

#endif

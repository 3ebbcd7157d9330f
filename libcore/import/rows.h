/* rows.h: parses CSV (RFC 4180) and TSV with a header: each row becomes a JSON object with a member for each column. */
#ifndef ES_IMPORT_ROWS_H
#define ES_IMPORT_ROWS_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

enum es_rows_result {
    ES_ROWS_ROW,
    ES_ROWS_MORE, /* the row is incomplete */
    ES_ROWS_END,
    ES_ROWS_BAD,    /* see wrong and wrong_at */
    ES_ROWS_FAILED, /* out of memory */
};

struct es_column {
    char *key; /* its name as JSON with a colon; NULL: none; owned */
    size_t len;
    bool is_text;              /* always text, whatever its fields look like */
    bool has_number, has_text; /* so far */
};

/* Zero-initialized, except for `o`. */
struct es_rows {
    const struct esdb_import_options *o;
    char separator;            /* 0: the header was not read yet */
    bool is_spaced;            /* separators are followed by a space that is not part of the text */
    struct es_column *columns; /* owned */
    size_t count;
    struct es_buffer object; /* of the last row */
    size_t wrong_at;         /* offset in the given text */
    bool is_broken;          /* the end of the row is unknown; otherwise, it was consumed */
    char wrong[320];
    char warning[320]; /* about the last row; "": none */
};

void es_rows_release(struct es_rows *r);

/* Parses the header at the start of `text`, and sets r->separator. *consumed: its length. */
enum es_rows_result es_rows_header(struct es_rows *r, struct esdb_text text, bool eof, size_t *consumed);

/* Parses the next row of `text`; skips empty ones. Whatever the result, *consumed bytes are finished; *row_at is where
 * the row begins. Its object is valid until the next call. */
enum es_rows_result es_rows_next(struct es_rows *r, struct esdb_text text, bool eof, size_t *consumed, size_t *row_at);

#endif

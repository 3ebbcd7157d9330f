/* dialect.h: how an input is written, where that cannot be seen from it. struct esdb_import_options is released and cannot
 * grow. */
#ifndef ES_IMPORT_DIALECT_H
#define ES_IMPORT_DIALECT_H

#include <stdint.h>

#include "format/text/line_ends.h"
#include "libcore/esdb.h"

/* All zero: the defaults. */
struct es_dialect {
    const char *encoding;  /* for iconv, or NULL for UTF-8; unless there is a byte order mark */
    char separator;        /* of fields; '\0': it is found from the first rows */
    char decimal_mark;     /* ',' or '.'; '\0': numbers are written as in JSON */
    uint64_t header_line;  /* 0: the first, unless it looks like a title */
    bool has_no_header;    /* the row on that line is data, and the columns are numbered */
    bool is_ragged;        /* rows need not fit the header; columns without a name of their own are numbered */
    bool is_exact;         /* a quoted field is text, and nothing is trimmed or guessed */
    bool has_backslashes;  /* they escape quotes, separators and other punctuation */
    bool has_loose_quotes; /* a quote that breaks the rules is an ordinary character */
    bool may_overlap;      /* the store may have some of its events, which are then skipped */
    bool ignores_archives; /* only the log counts for that, and for an idempotent import */
    bool may_step_back;    /* its times may decrease, and are then raised */
    /* Of the event that esdb-tail delivered, if the input may have it although a new type was given. NULL: none. */
    const char *delivered_id, *delivered_type;
    bool may_be_delivered; /* the same for a batch or a loop, whose ids and types are not known */
};

/* Returns how to find the line ends of a complete input. With loose quotes, it is unclear which CRs are quoted. */
static inline struct fmt_line_ends es_dialect_line_ends(const struct es_dialect *d, enum esdb_import_form form) {
    if ((form != ESDB_IMPORT_CSV && form != ESDB_IMPORT_TSV) || d->has_loose_quotes)
        return (struct fmt_line_ends){.kind = FMT_ENDS_ARE_KEPT};
    return (struct fmt_line_ends){.kind = FMT_ENDS_ARE_UNKNOWN,
                                  .separator = form == ESDB_IMPORT_TSV ? '\t' : d->separator,
                                  .has_quotes = form == ESDB_IMPORT_CSV || d->is_exact,
                                  .has_backslashes = d->has_backslashes,
                                  .has_preamble = d->header_line > 1};
}

#endif

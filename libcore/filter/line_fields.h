/* line_fields.h: finds the fields of a line of text, by a pattern, as an access log, or as logfmt.
 *
 * A pattern is literal text with fields, <name> or <_>. A field ends where the next literal begins, and that choice is never
 * taken back. */
#ifndef ES_FILTER_LINE_FIELDS_H
#define ES_FILTER_LINE_FIELDS_H

#include "format/text/compare.h"
#include "libcore/base/buffer.h"
#include "libcore/base/pool.h"
#include "libcore/esdb.h"

struct es_line_field {
    struct esdb_text name; /* len 0: it is left out */
    struct esdb_text end;  /* the literal after it; len 0: it takes the rest of the line */
};

struct es_line_pattern {
    struct esdb_text start; /* the literal before the first field */
    struct es_line_field *fields;
    size_t count;
};

/* *out borrows from the text and from the pool. ESDB_EUSAGE, -ENOMEM. */
int es_line_pattern_compile(struct es_pool *pool, struct esdb_text text, struct es_line_pattern *out,
                            struct esdb_error *err);

/* Where fields are written, and which ones. */
struct es_field_sink {
    struct es_buffer *json;
    const struct esdb_text *wanted; /* NULL: all */
    size_t wanted_count;
};

static inline bool es_field_is_wanted(const struct es_field_sink *s, struct esdb_text name) {
    for (size_t i = 0; i < s->wanted_count; i++)
        if (fmt_text_equal(s->wanted[i], name))
            return true;
    return !s->wanted;
}

/* These write the fields of a line of UTF-8 as members of a JSON object, each followed by a comma. None is named "line".
 * False: the line does not match, and what was written must be dropped. */
bool es_put_pattern_fields(const struct es_field_sink *s, const struct es_line_pattern *p, struct esdb_text line);
bool es_put_combined_fields(const struct es_field_sink *s, struct esdb_text line);
bool es_put_logfmt_fields(const struct es_field_sink *s, struct esdb_text line);

#endif

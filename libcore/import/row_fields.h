/* row_fields.h: the fields of a row, for rows.c and rows_header.c. The functions are inline because each field passes here.
 * They return ES_INGEST_EVENT if the field is complete and valid. */
#ifndef ES_IMPORT_ROW_FIELDS_H
#define ES_IMPORT_ROW_FIELDS_H

#include <stdio.h>

#include "format/text/json_path.h"
#include "libcore/import/ingest_inside.h"

#define COLUMNS_MAX 10000u   /* a file with more is not a table */
#define NUMBERED "column%zu" /* the name of a column that has none */
#define NUMBERED_ROOM 32u    /* also as a key */

#define NOT_UTF8                                                                                                      \
    "is not UTF-8; if the file is in Excel's encoding for western languages, use --encoding windows-1252, otherwise " \
    "convert it with iconv"

/* The current place in the rows. */
struct place {
    const char *at, *end;
    bool eof;
};

struct field {
    struct esdb_text text;
    bool is_quoted;
    bool has_quotes; /* the text contains doubled quotes */
    bool is_last;    /* last field of its row */
};

static inline struct place unread(const struct es_input *in) {
    return (struct place){in->at + in->begin, in->at + in->end, in->eof};
}

/* Adds to the message of a refusal. */
static inline void advise(struct es_ingest *g, const char *remedy) {
    size_t len = strlen(g->bad.text);

    snprintf(g->bad.text + len, sizeof g->bad.text - len, "; %s", remedy);
}

static inline bool quotes_span_lines(const struct es_ingest *g) {
    return g->o->form != ESDB_IMPORT_TSV || g->dialect.is_exact;
}

static inline const char *after_spaces(const struct es_ingest *g, const struct place *p) {
    const char *at = p->at;

    while (at < p->end && *at == ' ' && g->rows.separator != ' ')
        at++;
    return at;
}

/* Parses the end of a quoted field: a separator, or the end of the row or input. */
static inline enum es_ingest_result end_field(struct es_ingest *g, struct place *p, struct field *f,
                                              const char *quote) {
    const char *at = after_spaces(g, p);

    while (at < p->end && *at == '\r')
        at++;
    if (at == p->end && !p->eof)
        return ES_INGEST_MORE;
    f->is_last = at == p->end || *at == '\n';
    if (!f->is_last && *at != g->rows.separator)
        return es_ingest_bad_syntax(
            g, quote, "unexpected text after a closing quote; a quote inside a field must be doubled (\"\")");
    p->at = at < p->end ? at + 1 : at;
    return ES_INGEST_EVENT;
}

/* Parses a quoted field; `at` is the opening quote. */
static inline enum es_ingest_result quoted_field(struct es_ingest *g, struct place *p, const char *at,
                                                 struct field *f) {
    const char *close = at + 1;

    f->is_quoted = true;
    f->has_quotes = false;
    while ((close = memchr(close, '"', (size_t)(p->end - close))) && close + 1 < p->end && close[1] == '"') {
        f->has_quotes = true;
        close += 2;
    }
    if (!close || (close + 1 == p->end && !p->eof))
        return p->eof ? es_ingest_bad_syntax(g, at, "unterminated quoted field") : ES_INGEST_MORE;
    f->text = (struct esdb_text){at + 1, (size_t)(close - at - 1)};
    p->at = close + 1;
    return end_field(g, p, f, at);
}

/* Most programs write TSV without quoting, so its quotes count only if they enclose a whole field within one line. */
static inline bool take_quoted_in_line(struct es_ingest *g, struct place *p, const char *at, struct field *f) {
    const char *newline = memchr(at, '\n', (size_t)(p->end - at));
    struct place line = {p->at, newline ? newline + 1 : p->end, true};

    if (quoted_field(g, &line, at, f) != ES_INGEST_EVENT)
        return false;
    p->at = line.at;
    return true;
}

static inline enum es_ingest_result next_field(struct es_ingest *g, struct place *p, struct field *f) {
    const char *at = after_spaces(g, p), *stop;
    size_t len;

    if (at < p->end && *at == '"') {
        if (quotes_span_lines(g))
            return quoted_field(g, p, at, f);
        if (!p->eof && !memchr(at, '\n', (size_t)(p->end - at)))
            return ES_INGEST_MORE;
        if (take_quoted_in_line(g, p, at, f))
            return ES_INGEST_EVENT;
    }
    for (stop = p->at; stop < p->end && *stop != g->rows.separator && *stop != '\n'; stop++)
        ;
    if (stop == p->end && !p->eof)
        return ES_INGEST_MORE;
    f->is_quoted = f->has_quotes = false;
    f->is_last = stop == p->end || *stop == '\n';
    len = (size_t)(stop - p->at);
    while (f->is_last && len > 0 && p->at[len - 1] == '\r') /* Python on Windows often writes two */
        len--;
    f->text = (struct esdb_text){p->at, len};
    p->at = stop < p->end ? stop + 1 : stop;
    return ES_INGEST_EVENT;
}

static inline struct esdb_text trimmed(struct esdb_text text) {
    while (text.len > 0 && (*text.at == ' ' || *text.at == '\t'))
        text = (struct esdb_text){text.at + 1, text.len - 1};
    while (text.len > 0 && (text.at[text.len - 1] == ' ' || text.at[text.len - 1] == '\t'))
        text.len--;
    return text;
}

/* Returns the separator in a line like "sep=;", which is meant for Excel; '\0': it is another line. */
static inline char declared_separator(struct esdb_text line) {
    if (!fmt_text_begins(line, "sep="))
        return '\0';
    line.len -= fmt_text_ends(line, "\n");
    line.len -= fmt_text_ends(line, "\r");
    return line.len == 5 ? line.at[4] : '\0';
}

/* Writes a JSON string; the caller has reserved the room. Not with json_writer.h: each field passes here. */
static inline char *put_string(char *p, const struct field *f) {
    const char *at = f->text.at, *end = at + f->text.len, *quote;

    *p++ = '"';
    while (f->has_quotes && (quote = memchr(at, '"', (size_t)(end - at)))) {
        p += fmt_json_escape(at, (size_t)(quote + 1 - at), p);
        at = quote + 2;
    }
    p += fmt_json_escape(at, (size_t)(end - at), p);
    *p++ = '"';
    return p;
}

/* Orders two struct esdb_text, and ignores the case of ASCII letters. */
static inline int name_order(const void *left, const void *right) {
    const struct esdb_text *a = left, *b = right;

    if (a->len != b->len)
        return a->len < b->len ? -1 : 1;
    for (size_t i = 0; i < a->len; i++) {
        int x = a->at[i] >= 'A' && a->at[i] <= 'Z' ? a->at[i] | 0x20 : a->at[i];
        int y = b->at[i] >= 'A' && b->at[i] <= 'Z' ? b->at[i] | 0x20 : b->at[i];

        if (x != y)
            return x - y;
    }
    return 0;
}

#endif

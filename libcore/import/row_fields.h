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
#define CTRL_Z '\x1a'        /* DOS, and copy on Windows, end a text with it */

#define IF_BACKSLASHES "if backslashes escape quotes, use --quotes backslash"
#define NOT_UTF8                                                                                                      \
    "is not UTF-8; if the file is in Excel's encoding for western languages, use --encoding windows-1252, otherwise " \
    "name its encoding"

/* The current place in the rows. */
struct place {
    const char *at, *end;
    bool eof;
};

struct row_field {
    const char *begin; /* in the input, before spaces and a quote */
    struct esdb_text text;
    bool is_quoted;
    bool has_quotes;      /* the text contains doubled quotes */
    bool has_backslashes; /* any in the text may be escapes */
    bool is_last;         /* last field of its row */
};

/* Leaves out a Ctrl-Z until something follows it. */
static inline struct place unread(const struct es_input *in) {
    bool has_end_mark = in->end > in->begin && in->at[in->end - 1] == CTRL_Z;

    return (struct place){in->at + in->begin, in->at + in->end - has_end_mark, in->eof};
}

/* Adds to the message of a refusal. */
static inline void advise(struct es_ingest *g, const char *remedy) {
    size_t len = strlen(g->bad.text);

    snprintf(g->bad.text + len, sizeof g->bad.text - len, "; %s", remedy);
}

static inline void advise_separator(struct es_ingest *g) {
    char remedy[48];

    if (!g->rows.rare_separator)
        return;
    snprintf(remedy, sizeof remedy, "the first rows fit --separator '%c'", g->rows.rare_separator);
    advise(g, remedy);
}

static inline bool quotes_span_lines(const struct es_ingest *g) {
    return g->o->form != ESDB_IMPORT_TSV || g->dialect.is_exact;
}

static inline const char *after_spaces(const struct es_ingest *g, const char *at, const char *end) {
    while (at < end && *at == ' ' && g->rows.separator != ' ')
        at++;
    return at;
}

/* Returns whether a backslash escapes the next byte. Before a letter, as in \n or \N, its meaning is unknown, so it stays. */
static inline bool is_escape(const char *at, const char *end) {
    return *at == '\\' && at + 1 < end && at[1] != '\0' && strchr("\t\n !\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~", at[1]);
}

/* Returns the first byte that is `a` or `b` and is not escaped, or the end. */
static inline const char *find_unescaped(const char *at, const char *end, char a, char b) {
    while (at < end && *at != a && *at != b)
        at += 1 + is_escape(at, end);
    return at;
}

/* Returns the end if there is none. */
static inline const char *find_quote(const struct es_ingest *g, const char *at, const char *end) {
    if (g->dialect.has_backslashes)
        return find_unescaped(at, end, '"', '"');
    at = memchr(at, '"', (size_t)(end - at));
    return at ? at : end;
}

static inline bool needs_backslashes(const struct es_ingest *g, const char *at, const char *end) {
    return !g->dialect.has_backslashes && memmem(at, (size_t)(end - at), "\\\"", 2);
}

/* Takes the field between two quotes, if a separator or the end of the row or input follows. Sets f->text in any case. */
static inline enum es_ingest_result end_field(const struct es_ingest *g, struct place *p, struct row_field *f,
                                              const char *open, const char *close) {
    f->text = (struct esdb_text){open + 1, (size_t)(close - open - 1)};
    if (close == p->end)
        return p->eof ? ES_INGEST_BAD : ES_INGEST_MORE;
    const char *at = after_spaces(g, close + 1, p->end);

    while (at < p->end && *at == '\r')
        at++;
    if (at == p->end && !p->eof)
        return ES_INGEST_MORE;
    f->is_last = at == p->end || *at == '\n';
    if (!f->is_last && *at != g->rows.separator)
        return ES_INGEST_BAD;
    p->at = at < p->end ? at + 1 : at;
    return ES_INGEST_EVENT;
}

/* Parses a quoted field. ES_INGEST_BAD has no message yet. */
static inline enum es_ingest_result quoted_field(const struct es_ingest *g, struct place *p, const char *open,
                                                 struct row_field *f) {
    const char *close = find_quote(g, open + 1, p->end);

    f->is_quoted = true;
    f->has_quotes = false;
    while (p->end - close > 1 && close[1] == '"') {
        f->has_quotes = true;
        close = find_quote(g, close + 2, p->end);
    }
    return end_field(g, p, f, open, close);
}

static inline enum es_ingest_result plain_field(const struct es_ingest *g, struct place *p, struct row_field *f) {
    const char *stop = p->at;

    if (f->has_backslashes)
        stop = find_unescaped(stop, p->end, g->rows.separator, '\n');
    while (stop < p->end && *stop != g->rows.separator && *stop != '\n')
        stop++;
    if (stop == p->end && !p->eof)
        return ES_INGEST_MORE;
    size_t len = (size_t)(stop - p->at);

    f->is_quoted = f->has_quotes = false;
    f->is_last = stop == p->end || *stop == '\n';
    while (f->is_last && len > 0 && p->at[len - 1] == '\r') /* Python on Windows often writes two */
        len--;
    f->text = (struct esdb_text){p->at, len};
    p->at = stop < p->end ? stop + 1 : stop;
    return ES_INGEST_EVENT;
}

/* Parses a field with stray quotes. It ends at a quote before a separator, but never beyond its line or the opening quote of
 * another field: then it was not quoted. So a stray quote swallows neither rows nor columns. */
static inline enum es_ingest_result loose_field(const struct es_ingest *g, struct place *p, const char *open,
                                                struct row_field *f) {
    f->has_quotes = false;
    for (const char *at = open + 1; at < p->end; at += 1 + (f->has_backslashes && is_escape(at, p->end))) {
        const char *next = *at == g->rows.separator ? after_spaces(g, at + 1, p->end) : p->end;

        if (*at == '\n' || (next < p->end && *next == '"'))
            return plain_field(g, p, f);
        enum es_ingest_result answer = *at == '"' ? end_field(g, p, f, open, at) : ES_INGEST_BAD;

        if (answer != ES_INGEST_BAD)
            return answer;
    }
    return p->eof ? plain_field(g, p, f) : ES_INGEST_MORE;
}

/* Refuses or takes the field on which quoted_field() has failed. */
static inline enum es_ingest_result misquoted_field(struct es_ingest *g, struct place *p, const char *open,
                                                    struct row_field *f) {
    const char *close = f->text.at + f->text.len;
    bool is_closed = close < p->end, is_escaped = needs_backslashes(g, open, close + is_closed);

    if (g->dialect.has_loose_quotes && !is_escaped)
        return loose_field(g, p, open, f);
    es_ingest_bad_syntax(g, open, is_closed ? "unexpected text after a closing quote" : "unterminated quoted field");
    if (g->rows.may_have_columns)
        advise(g, "if another character separates the fields, name it with --separator");
    advise_separator(g);
    advise(g, is_escaped ? IF_BACKSLASHES : "--quotes loose takes stray quotes as text");
    return ES_INGEST_BAD;
}

/* Most programs write TSV without quoting, so its quotes count only if they enclose a whole field within one line. */
static inline bool take_quoted_in_line(const struct es_ingest *g, struct place *p, const char *at,
                                       struct row_field *f) {
    const char *newline = memchr(at, '\n', (size_t)(p->end - at));
    struct place line = {p->at, newline ? newline + 1 : p->end, true};

    if (quoted_field(g, &line, at, f) != ES_INGEST_EVENT)
        return false;
    p->at = line.at;
    return true;
}

static inline enum es_ingest_result next_field(struct es_ingest *g, struct place *p, struct row_field *f) {
    const char *at = after_spaces(g, p->at, p->end);

    f->begin = p->at;
    f->has_backslashes = g->dialect.has_backslashes;
    if (at < p->end && *at == '"') {
        if (quotes_span_lines(g)) {
            enum es_ingest_result answer = quoted_field(g, p, at, f);

            return answer == ES_INGEST_BAD ? misquoted_field(g, p, at, f) : answer;
        }
        if (!p->eof && !memchr(at, '\n', (size_t)(p->end - at)))
            return ES_INGEST_MORE;
        if (take_quoted_in_line(g, p, at, f))
            return ES_INGEST_EVENT;
    }
    return plain_field(g, p, f);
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
static inline char *put_string(char *p, const struct row_field *f) {
    const char *at = f->text.at, *end = at + f->text.len;

    *p++ = '"';
    for (const char *c = at; (f->has_quotes || f->has_backslashes) && c < end; c++) {
        if ((f->has_quotes && *c == '"') || (f->has_backslashes && is_escape(c, end))) {
            p += fmt_json_escape(at, (size_t)(c - at), p);
            c++;
            at = c;
        }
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

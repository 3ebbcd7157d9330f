/* rows.c: see rows.h. The functions for a part of a row return ES_INGEST_EVENT if that part is complete and valid. */
#include "libcore/import/rows.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/encoding.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/import/ingest_inside.h"
#include "libcore/import/mapping.h"

#define COLUMNS_MAX 10000u /* a file with more is not a table */

/* The current place in the rows. */
struct place {
    const char *at, *end;
    bool eof;
};

struct field {
    struct esdb_text text;
    bool has_quotes; /* the text contains doubled quotes */
    bool is_last;    /* last field of its row */
};

static void forget_header(struct es_rows *r) {
    while (r->count > 0)
        free(r->columns[--r->count].key);
    free(r->columns);
    r->columns = NULL;
    r->separator = 0;
}

void es_rows_release(struct es_rows *r) {
    forget_header(r);
    es_buffer_release(&r->object);
}

static struct place unread(const struct es_input *in) {
    return (struct place){in->at + in->begin, in->at + in->end, in->eof};
}

/* ---- fields ---- */

/* Parses the end of a quoted field: a separator, or the end of the row or input. */
static enum es_ingest_result end_field(struct es_ingest *g, struct place *p, struct field *f, const char *quote) {
    const char *at = p->at;

    while (at < p->end && *at == ' ')
        at++;
    if (at < p->end && *at == '\r')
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
static enum es_ingest_result quoted_field(struct es_ingest *g, struct place *p, const char *at, struct field *f) {
    const char *close = at + 1;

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
static bool take_quoted_in_line(struct es_ingest *g, struct place *p, const char *at, struct field *f) {
    const char *newline = memchr(at, '\n', (size_t)(p->end - at));
    struct place line = {p->at, newline ? newline + 1 : p->end, true};

    if (quoted_field(g, &line, at, f) != ES_INGEST_EVENT)
        return false;
    p->at = line.at;
    return true;
}

static enum es_ingest_result next_field(struct es_ingest *g, struct place *p, struct field *f) {
    const char *at = p->at, *stop;
    size_t len;

    while (at < p->end && *at == ' ')
        at++;
    if (at < p->end && *at == '"') {
        if (g->o->form != ESDB_IMPORT_TSV)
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
    f->has_quotes = false;
    f->is_last = stop == p->end || *stop == '\n';
    len = (size_t)(stop - p->at);
    if (f->is_last && len > 0 && stop[-1] == '\r')
        len--;
    f->text = (struct esdb_text){p->at, len};
    p->at = stop < p->end ? stop + 1 : stop;
    return ES_INGEST_EVENT;
}

static struct esdb_text trimmed(struct esdb_text text) {
    while (text.len > 0 && (*text.at == ' ' || *text.at == '\t'))
        text = (struct esdb_text){text.at + 1, text.len - 1};
    while (text.len > 0 && (text.at[text.len - 1] == ' ' || text.at[text.len - 1] == '\t'))
        text.len--;
    return text;
}

/* Writes a JSON string; the caller has reserved the room. Not with json_writer.h: each field passes here. */
static char *put_string(char *p, const struct field *f) {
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

/* ---- the header ---- */

/* Returns the separator of the names; '\0': none that the form allows. Spreadsheets write semicolons where the decimal
 * separator is a comma. */
static char find_separator(const struct esdb_import_options *o, struct esdb_text text) {
    size_t commas = 0, semicolons = 0, tabs = 0;
    bool quoted = false;

    for (size_t i = 0; i < text.len && (quoted || text.at[i] != '\n'); i++) {
        quoted ^= text.at[i] == '"';
        commas += !quoted && text.at[i] == ',';
        semicolons += !quoted && text.at[i] == ';';
        tabs += !quoted && text.at[i] == '\t';
    }
    if (o->form == ESDB_IMPORT_TSV)
        return tabs > 0 || commas + semicolons == 0 ? '\t' : '\0';
    if (commas > 0 || semicolons + tabs == 0)
        return ',';
    return semicolons > 0 ? ';' : '\t';
}

/* Returns the length of a line "sep=;" before the header, which is meant for Excel; 0: none. */
static size_t sep_line(struct esdb_text text) {
    size_t len = 6;

    if (text.len < len || memcmp(text.at, "sep=", 4) != 0)
        return 0;
    len += text.at[5] == '\r';
    return len <= text.len && text.at[len - 1] == '\n' ? len : 0;
}

static struct es_column *find_column(const struct es_rows *r, struct esdb_text name) {
    for (struct es_column *c = r->columns; c < r->columns + r->count; c++)
        if (c->key && fmt_json_string_equal((struct esdb_text){c->key, c->len - 1}, name))
            return c;
    return NULL;
}

static bool is_column(void *context, struct esdb_text name) {
    return find_column(context, name) != NULL;
}

/* Checks that the columns that the options name exist, and flags those of --text. */
static enum es_ingest_result check_columns(struct es_ingest *g) {
    struct esdb_text path = es_mapping_unknown_column(g->o, is_column, &g->rows);
    const char *header = g->in.at + g->in.begin;

    if (path.at)
        return es_ingest_bad(g, header, "--map %.*s: the header has no such column", (int)path.len, path.at);
    for (size_t i = 0; i < g->o->text_column_count; i++) {
        struct esdb_text name = g->o->text_columns[i];
        struct es_column *c = find_column(&g->rows, name);

        if (!c)
            return es_ingest_bad(g, header, "--text %.*s: the header has no such column", (int)name.len, name.at);
        c->is_text = true;
    }
    return ES_INGEST_EVENT;
}

static enum es_ingest_result add_column(struct es_ingest *g, struct field *f, const char *at) {
    struct es_rows *r = &g->rows;
    struct es_column *c = realloc(r->columns, (r->count + 1) * sizeof *c);

    if (!c)
        return ES_INGEST_FAILED;
    r->columns = c;
    c += r->count++;
    *c = (struct es_column){.key = NULL};
    f->text = trimmed(f->text);
    if (f->text.len == 0)
        return ES_INGEST_EVENT;
    if (!(c->key = malloc(6 * f->text.len + 3)))
        return ES_INGEST_FAILED;
    c->len = (size_t)(put_string(c->key, f) - c->key);
    c->key[c->len++] = ':';
    for (size_t i = 0; i + 1 < r->count; i++)
        if (r->columns[i].len == c->len && memcmp(r->columns[i].key, c->key, c->len) == 0)
            return es_ingest_bad(g, at, "the header names column %.*s twice", (int)c->len - 1, c->key);
    return r->count > COLUMNS_MAX ? es_ingest_bad(g, at, "the header has more than %u columns", COLUMNS_MAX)
                                  : ES_INGEST_EVENT;
}

/* Parses the header, and advances p->at. */
static enum es_ingest_result take_header(struct es_ingest *g, struct place *p) {
    struct es_rows *r = &g->rows;
    size_t sep = sep_line((struct esdb_text){p->at, (size_t)(p->end - p->at)}), len = (size_t)(p->end - p->at) - sep;
    const char *newline = memchr(p->at + sep, '\n', len);
    struct field f = {.is_last = false};
    enum es_ingest_result answer = ES_INGEST_EVENT;

    if (!newline && !p->eof)
        return ES_INGEST_MORE;
    r->separator = sep > 0 ? p->at[4] : '\0';
    p->at += sep;
    if (!fmt_utf8_valid(p->at, newline ? (size_t)(newline - p->at) : len, NULL))
        return es_ingest_bad(g, p->at, "the header is not UTF-8: iconv -f WINDOWS-1252 -t UTF-8 may convert the file");
    if (r->separator == '\0')
        r->separator = find_separator(g->o, (struct esdb_text){p->at, len});
    if (r->separator == '\0')
        return es_ingest_bad(g, p->at, "the header is not separated by tabs; use --csv");
    while (answer == ES_INGEST_EVENT && !f.is_last) {
        const char *at = p->at;

        if ((answer = next_field(g, p, &f)) != ES_INGEST_EVENT)
            break;
        if (!newline && memchr(f.text.at, '\r', f.text.len))
            return es_ingest_bad(g, at,
                                 "the header does not end with a line feed: tr '\\r' '\\n' converts its line endings");
        r->is_spaced |= r->count > 0 && f.text.len > 0 && *f.text.at == ' ';
        answer = add_column(g, &f, at);
    }
    return answer == ES_INGEST_EVENT ? check_columns(g) : answer;
}

static enum es_ingest_result read_header(struct es_ingest *g) {
    struct place p = unread(&g->in);
    enum es_ingest_result answer;

    if (p.at == p.end)
        return p.eof ? ES_INGEST_END : ES_INGEST_MORE;
    p.at += fmt_bom(p.at, (size_t)(p.end - p.at));
    if ((answer = take_header(g, &p)) == ES_INGEST_EVENT)
        g->in.begin = (size_t)(p.at - g->in.at);
    else
        forget_header(&g->rows);
    return answer;
}

bool es_ingest_header(struct es_ingest *g) {
    bool has_header = g->o->form == ESDB_IMPORT_CSV || g->o->form == ESDB_IMPORT_TSV;

    return !has_header || g->rows.separator || read_header(g) != ES_INGEST_MORE;
}

/* ---- rows ---- */

static bool is_scalar(struct esdb_text text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return text.len > 0 && strchr("-0123456789tfn", *text.at) &&
           fmt_json_scan(text.at, text.len, &v, &err) == FMT_JSON_OK && v.len == text.len; /* no line break after it */
}

/* Returns the length of a space at the start of the text that may separate thousands; 0: none. */
static size_t thousands_space(struct esdb_text rest) {
    if (rest.len == 4 && *rest.at == ' ')
        return 1;
    if (rest.len > 2 && fmt_text_begins(rest, "\xc2\xa0"))
        return 2;
    return rest.len > 3 && fmt_text_begins(rest, "\xe2\x80\xaf") ? 3 : 0;
}

/* Returns whether the text is a number like 12,50, 1,200 or 1 200, whose separator is ambiguous. */
static bool has_separator(struct esdb_text text) {
    bool found = false;

    for (size_t i = 0; i < text.len; i++) {
        const char *at = text.at + i;
        size_t space = thousands_space((struct esdb_text){at, text.len - i});

        if (space == 0 && !strchr("0123456789.,-", *at))
            return false;
        found |= i > 0 && (space > 0 || *at == ',');
        i += space > 0 ? space - 1 : 0;
    }
    return found;
}

/* Warns once about a column whose numbers are partly stored as text, which readers may not expect. */
static void watch(struct es_rows *r, struct es_column *c, struct esdb_text text, bool is_number) {
    int key_len = (int)(c->len < 100 ? c->len - 1 : 100), name_len = (int)(c->len < 100 ? c->len - 3 : 98);
    bool was_mixed = c->has_number && c->has_text, is_comma = !is_number && !was_mixed && has_separator(text);

    if (was_mixed || text.len == 0 || r->warning[0]) /* one warning per row; the next row reports this one */
        return;
    c->has_number |= is_number || is_comma;
    c->has_text |= !is_number;
    if (is_comma)
        snprintf(r->warning, sizeof r->warning,
                 "column %.*s has numbers with a comma or space, as in %.*s, which stay text", key_len, c->key,
                 (int)(text.len < 40 ? text.len : 40), text.at);
    else if (c->has_number && c->has_text)
        snprintf(r->warning, sizeof r->warning, "column %.*s mixes numbers and text; --text %.*s makes all of it text",
                 key_len, c->key, name_len, c->key + 1);
}

/* Adds a field to the object. False: it has a value, but its column has no name. */
static bool put_field(struct es_rows *r, struct es_column *c, const struct field *f) {
    char *p = r->object.chars + r->object.len;
    struct esdb_text bare = trimmed(f->text);
    bool is_json = !c->is_text && !f->has_quotes && is_scalar(bare);

    if (!c->key)
        return f->text.len == 0;
    if (p[-1] != '{')
        *p++ = ',';
    p = mempcpy(p, c->key, c->len);
    if (is_json)
        p = mempcpy(p, bare.at, bare.len);
    else
        p = put_string(p, &(struct field){.text = r->is_spaced ? bare : f->text, .has_quotes = f->has_quotes});
    r->object.len = (size_t)(p - r->object.chars);
    if (!c->is_text && !(is_json && *bare.at >= 'a')) /* true, false and null count as neither */
        watch(r, c, bare, is_json);
    return true;
}

/* Returns whether the field repeats the name of its column, as in concatenated files. */
static bool is_name(const struct es_column *c, const struct field *f) {
    struct esdb_text text = trimmed(f->text);

    return c->key && c->len == text.len + 3 && memcmp(c->key + 1, text.at, text.len) == 0;
}

/* Properties of a row, determined before it is parsed. */
struct outline {
    size_t fields;
    bool is_empty; /* all fields are empty, or repeat the header */
    const char *end;
};

static enum es_ingest_result look_ahead(struct es_ingest *g, struct place p, struct outline *o) {
    const struct es_rows *r = &g->rows;
    struct field f = {.is_last = false};
    enum es_ingest_result answer;
    size_t names = 0;

    *o = (struct outline){.is_empty = true};
    for (; !f.is_last; o->fields++) {
        if ((answer = next_field(g, &p, &f)) != ES_INGEST_EVENT)
            return answer;
        names += o->fields < r->count && is_name(&r->columns[o->fields], &f);
        o->is_empty &= trimmed(f.text).len == 0;
    }
    o->is_empty |= names > 1 && names == r->count && o->fields == r->count; /* a single name may be a value */
    o->end = p.at;
    return ES_INGEST_EVENT;
}

static enum es_ingest_result take_row(struct es_ingest *g, struct place p, const struct outline *o) {
    struct es_rows *r = &g->rows;
    size_t len = (size_t)(o->end - p.at), size = 2;
    struct field f = {.is_last = false};

    if (o->fields != r->count)
        return es_ingest_bad(g, p.at, "%zu field%s, but the header has %zu column%s", o->fields,
                             o->fields == 1 ? "" : "s", r->count, r->count == 1 ? "" : "s");
    if (!fmt_utf8_valid(p.at, len, NULL))
        return es_ingest_bad(g, p.at, "the row is not UTF-8: iconv -f WINDOWS-1252 -t UTF-8 may convert the file");
    for (size_t i = 0; i < r->count; i++)
        size += r->columns[i].len + 3;
    r->object.len = 0;
    if (es_buffer_reserve(&r->object, size + 6 * len) != 0)
        return ES_INGEST_FAILED;
    r->object.at[r->object.len++] = '{';
    for (size_t i = 0; i < r->count; i++) {
        const char *at = p.at;

        next_field(g, &p, &f);
        if (!put_field(r, &r->columns[i], &f))
            return es_ingest_bad(g, at, "column %zu has a value here, but no name in the header", i + 1);
    }
    r->object.at[r->object.len++] = '}';
    return ES_INGEST_EVENT;
}

/* Advances *p to the next row that is not empty, and consumes what is before it. */
static enum es_ingest_result find_row(struct es_ingest *g, struct place *p, struct outline *o) {
    for (;; p->at = o->end) {
        enum es_ingest_result answer;

        g->in.begin = (size_t)(p->at - g->in.at);
        p->at += fmt_bom(p->at, (size_t)(p->end - p->at));
        if (p->at == p->end)
            return p->eof ? ES_INGEST_END : ES_INGEST_MORE;
        if ((answer = look_ahead(g, *p, o)) != ES_INGEST_EVENT || !o->is_empty)
            return answer;
    }
}

static enum es_ingest_result next_row(struct es_ingest *g, struct esdb_new_event *e) {
    struct es_input *in = &g->in;
    struct place p = unread(in);
    struct outline o;
    enum es_ingest_result answer = find_row(g, &p, &o);

    if (answer == ES_INGEST_MORE && in->end - in->begin > EVENT_TEXT_MAX)
        return es_ingest_bad_syntax(g, in->at + in->begin, "row larger than 16 MiB; a closing quote may be missing");
    if (answer != ES_INGEST_EVENT)
        return answer;
    g->event_at = (size_t)(p.at - in->at);
    in->begin = (size_t)(o.end - in->at);
    g->rows.warning[0] = '\0';
    if ((answer = take_row(g, p, &o)) != ES_INGEST_EVENT)
        return answer;
    g->envelope = (struct fmt_envelope){.whole = {p.at, (size_t)(o.end - p.at)}};
    return es_ingest_take_mapped(g, es_buffer_text(&g->rows.object), e);
}

enum es_ingest_result es_ingest_next_row(struct es_ingest *g, struct esdb_new_event *e) {
    const char *at = g->in.at + g->in.begin, *encoding;
    enum es_ingest_result answer;

    if (g->rows.separator)
        return next_row(g, e);
    encoding = fmt_wide_encoding(at, g->in.end - g->in.begin);
    answer = encoding ? es_ingest_bad_encoding(g, at, encoding) : read_header(g);
    if (answer == ES_INGEST_MORE && g->in.end - g->in.begin > EVENT_TEXT_MAX)
        answer = es_ingest_bad(g, at, "header larger than 16 MiB");
    g->event_at = g->in.begin;
    g->bad.final = answer == ES_INGEST_BAD; /* without the header, no row can be parsed */
    return answer == ES_INGEST_EVENT ? next_row(g, e) : answer;
}

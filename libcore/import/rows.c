/* rows.c: see rows.h. The functions for a part of a row return ES_INGEST_EVENT if that part is complete and valid. */
#include "libcore/import/rows.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/encoding.h"
#include "format/text/json.h"
#include "format/text/local_number.h"
#include "format/text/table_start.h"
#include "format/text/utf8.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/import/cell_form.h"
#include "libcore/import/row_fields.h"
#include "libcore/import/rows_points.h"

#define EXPONENT_MAX 308 /* of a double */
#define TELEPHONE_DIGITS_MIN 10u
#define ADVICE_ROOM 200 /* so that the warning has room for all of it */
#define IF_ANOTHER_TABLE "if another table begins here, import that part by itself"

/* Returns whether the header has this name, in any case. */
static bool is_name(const struct es_rows *r, struct esdb_text text) {
    return bsearch(&text, r->names, r->count, sizeof *r->names, name_order) != NULL;
}

/* ---- values ---- */

static bool may_begin_scalar(char c) {
    return fmt_is_digit(c) || c == '-' || c == 't' || c == 'f' || c == 'n';
}

static inline bool is_scalar(struct esdb_text text) {
    struct fmt_json_error err;
    struct fmt_json_value v;

    return text.len > 0 && may_begin_scalar(*text.at) && fmt_json_scan(text.at, text.len, &v, &err) == FMT_JSON_OK &&
           v.len == text.len; /* no line break after it */
}

/* Tells true, false and null from a number. */
static bool is_word(struct esdb_text scalar) {
    return *scalar.at >= 'a' && *scalar.at <= 'z';
}

/* Returns whether a number is beyond what programs can hold, and so rather an id like 12e3456. */
static inline bool is_out_of_range(struct esdb_text number) {
    size_t i = number.len;
    int exponent = 0;

    while (i > 0 && fmt_is_digit(number.at[i - 1]))
        i--;
    if (i == 0 || (number.at[i - 1] != 'e' && number.at[i - 1] != 'E'))
        return false;
    for (; i < number.len && exponent <= EXPONENT_MAX; i++)
        exponent = 10 * exponent + (number.at[i] - '0');
    return exponent > EXPONENT_MAX;
}

/* As a number, +12025550100 would lose its plus. */
static inline bool is_telephone_number(struct esdb_text text) {
    if (text.len <= TELEPHONE_DIGITS_MIN || *text.at != '+')
        return false;
    for (size_t i = 1; i < text.len; i++)
        if (!fmt_is_digit(text.at[i]))
            return false;
    return true;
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
static inline bool has_separator(struct esdb_text text) {
    bool found = false;

    for (size_t i = 0; i < text.len; i++) {
        const char *at = text.at + i;
        size_t space = thousands_space((struct esdb_text){at, text.len - i});

        if (space == 0 && !fmt_is_digit(*at) && *at != '.' && *at != ',' && *at != '-')
            return false;
        found |= i > 0 && (space > 0 || *at == ',');
        i += space > 0 ? space - 1 : 0;
    }
    return found;
}

static int shown_key_len(const struct es_column *c) {
    return (int)(c->len < 100 ? c->len - 1 : 100);
}

/* Returns the end of a warning about text, with the option that would make a number of it. */
static const char *advice_on_mark(struct esdb_text text) {
    bool fits_comma = fmt_is_local_number(text, ','), fits_point = fmt_is_local_number(text, '.');

    if (is_telephone_number(text))
        return "";
    if (fits_comma && fits_point)
        return "; to store numbers, use --decimal-mark ',' if a half is written 0,5, or --decimal-mark '.' if it is "
               "0.5";
    if (fits_comma)
        return "; to store numbers, use --decimal-mark ','";
    return fits_point ? "; to store numbers, use --decimal-mark '.'" : "";
}

/* Returns the part of a warning that advises --text, or "" if that option cannot name the column. It takes the name that
 * the data has, which is not that of the header if the column was numbered. With '=' in it, it would set a field. */
static const char *advice_on_text(const struct es_column *c, char room[ADVICE_ROOM]) {
    const struct fmt_json_value key = {.at = c->key, .len = c->len - 1, .kind = '"'};
    char name[ADVICE_ROOM];
    size_t len;

    if (key.len > sizeof name || fmt_json_unescape(&key, name, &len) != 0 || memchr(name, '=', len))
        return "";
    const struct esdb_text word = {name, len};

    return snprintf(room, ADVICE_ROOM, "; --text %s makes all of it text", ES_SHELL_TEXT(word)) < ADVICE_ROOM ? room
                                                                                                              : "";
}

/* Returns whether text that is not stored as a number was probably meant as one. */
static bool is_missed_number(struct esdb_text text, char mark) {
    if (!mark)
        return has_separator(text);
    return !is_out_of_range(text) && !is_telephone_number(text) &&
           (has_separator(text) || fmt_is_any_local_number(text));
}

/* Warns once about a column whose numbers are partly stored as text, which readers may not expect. */
static void watch(struct es_ingest *g, struct es_column *c, struct esdb_text text, bool is_number) {
    struct es_rows *r = &g->rows;
    char mark = g->dialect.decimal_mark;
    char advice[ADVICE_ROOM];

    if ((c->has_number && c->has_text) || text.len == 0 ||
        r->warning[0]) /* one warning per row; the next row reports this one */
        return;
    bool is_missed = !is_number && is_missed_number(text, mark);
    int len = (int)(text.len < 40 ? text.len : 40);

    c->has_number |= is_number || is_missed;
    c->has_text |= !is_number;
    if (is_missed && mark)
        snprintf(r->warning, sizeof r->warning,
                 "column %.*s has values like %.*s, which do not fit --decimal-mark '%c' and stay text%s",
                 shown_key_len(c), c->key, len, text.at, mark, advice_on_text(c, advice));
    else if (is_missed)
        snprintf(r->warning, sizeof r->warning,
                 "column %.*s has numbers with a comma or space, as in %.*s, which stay text%s", shown_key_len(c),
                 c->key, len, text.at, advice_on_mark(text));
    else if (c->has_number && c->has_text)
        snprintf(r->warning, sizeof r->warning, "column %.*s mixes numbers and text%s%s", shown_key_len(c), c->key,
                 advice_on_text(c, advice), mark || is_scalar(text) ? "" : advice_on_mark(text));
}

/* Returns whether the text is true, false, null, or a number with the dialect's decimal mark. */
static inline bool is_typed(struct esdb_text text, char mark) {
    if (!mark)
        return is_scalar(text);
    return (fmt_is_local_number(text, mark) && !is_telephone_number(text)) || (is_scalar(text) && is_word(text));
}

static inline char *put_scalar(char *p, struct esdb_text text, char mark) {
    if (mark && !is_word(text))
        return p + fmt_local_number_to_json(text, mark, p);
    return mempcpy(p, text.at, text.len);
}

static char *put_exact(char *p, char mark, const struct es_column *c, const struct row_field *f) {
    return !c->is_text && !f->is_quoted && is_typed(f->text, mark) ? put_scalar(p, f->text, mark) : put_string(p, f);
}

static char *put_typed(char *p, struct es_ingest *g, struct es_column *c, const struct row_field *f) {
    struct es_rows *r = &g->rows;
    struct esdb_text bare = trimmed(f->text);
    char mark = g->dialect.decimal_mark;
    bool is_json = !c->is_text && !f->has_quotes && is_typed(bare, mark) && !is_out_of_range(bare);

    if (!c->is_text && !(is_json && is_word(bare))) /* true, false and null count as neither */
        watch(g, c, bare, is_json);
    if (is_json)
        return put_scalar(p, bare, mark);
    struct row_field text = *f;

    text.text = r->is_spaced ? bare : f->text;
    return put_string(p, &text);
}

/* Adds a field to the object. False: it has a value, but its column has no name. */
static bool put_field(struct es_ingest *g, struct es_column *c, const struct row_field *f) {
    struct es_rows *r = &g->rows;
    char *p = r->object.chars + r->object.len;

    if (c->name.len == 0 && trimmed(f->text).len == 0)
        return true;
    if (!c->key)
        return false;
    if (g->dialect.is_exact && f->text.len == 0 && !f->is_quoted)
        return true;
    if (p[-1] != '{')
        *p++ = ',';
    p = mempcpy(p, c->key, c->len);
    p = g->dialect.is_exact ? put_exact(p, g->dialect.decimal_mark, c, f) : put_typed(p, g, c, f);
    r->object.len = (size_t)(p - r->object.chars);
    return true;
}

/* Adds a field beyond the header's columns. False: it has a value, but one of those has the name that it would get. */
static bool put_surplus(struct es_ingest *g, size_t number, const struct row_field *f) {
    char key[NUMBERED_ROOM];
    size_t len = (size_t)snprintf(key, sizeof key, "\"" NUMBERED "\":", number);
    bool is_taken = is_name(&g->rows, (struct esdb_text){key + 1, len - 3});
    struct es_column c = {
        .key = is_taken ? NULL : key, .len = len, .has_number = true, .has_text = true}; /* no warnings */

    return put_field(g, &c, f);
}

/* ---- rows ---- */

/* Properties of a row, determined before it is converted. */
struct outline {
    size_t fields;
    size_t repeated; /* fields that are the name of their own column */
    size_t names;    /* fields that are the name of any column, in any case, and no number; 0 if a number is no name */
    size_t width;    /* fields, without the empty ones at the end */
    bool has_bom;
    const char *end;
};

/* Splits a row into rows.fields, and outlines it. */
static enum es_ingest_result split_row(struct es_ingest *g, struct place p, struct outline *o) {
    struct es_rows *r = &g->rows;
    struct row_field f = {.is_last = false};
    enum es_ingest_result answer;
    bool may_be_header = true;

    es_buffer_clear(&r->fields);
    for (; !f.is_last; o->fields++) {
        if ((answer = next_field(g, &p, &f)) != ES_INGEST_EVENT)
            return answer;
        if (o->fields < COLUMNS_MAX && es_buffer_add(&r->fields, &f, sizeof f) != 0)
            return ES_INGEST_FAILED;
        struct esdb_text text = trimmed(f.text);

        o->repeated +=
            o->repeated == o->fields && o->fields < r->count && fmt_text_equal(r->columns[o->fields].name, text);
        if (text.len > 0)
            o->width = o->fields + 1;
        if (!may_be_header || text.len == 0)
            continue;
        if (fmt_is_digit(*text.at))
            may_be_header = is_name(r, text);
        else
            o->names += is_name(r, text);
    }
    o->names = may_be_header ? o->names : 0;
    o->end = p.at;
    return ES_INGEST_EVENT;
}

/* Joined files repeat the header. A single name may be a value. */
static bool is_same_header(const struct es_rows *r, const struct outline *o) {
    return (r->count > 1 || o->has_bom) && o->fields == r->count && o->repeated == r->count;
}

/* Half of its fields must be known names, and at least two. A byte order mark counts as one. */
static bool is_any_header(const struct es_rows *r, const struct outline *o) {
    size_t signs = o->names + o->has_bom;

    return signs >= 2 && 2 * signs >= (o->fields < r->count ? o->fields : r->count);
}

/* Returns whether a row begins with the first name and any separator. That may be a value, so it is no reason to refuse it. */
static bool begins_like_header(const struct es_rows *r, struct esdb_text row) {
    struct esdb_text name = r->columns[0].name;
    size_t quote = *row.at == '"', end = name.len + 2 * quote;

    return name.len > 0 && row.len > end && memcmp(row.at + quote, name.at, name.len) == 0 &&
           (row.at[end] == r->separator || memchr(FMT_SEPARATORS, row.at[end], FMT_LEN(FMT_SEPARATORS)));
}

static bool is_skipped(const struct es_ingest *g, const char *at, const struct outline *o) {
    if (g->dialect.is_exact)
        return o->width == 0 && o->fields == 1 && g->rows.count > 1;
    return o->width == 0 || is_same_header(&g->rows, o) ||
           declared_separator((struct esdb_text){at, (size_t)(o->end - at)}) == g->rows.separator;
}

/* Returns whether a field begins with a quote that was not taken as one, as TSV does if it spans lines. */
static bool has_open_quote(struct es_ingest *g, struct place p) {
    struct row_field f = {.is_last = false};

    if (quotes_span_lines(g) || g->dialect.has_loose_quotes)
        return false;
    while (!f.is_last && next_field(g, &p, &f) == ES_INGEST_EVENT)
        if (!f.is_quoted && fmt_text_begins(f.text, "\""))
            return true;
    return false;
}

/* Returns whether the last column of a long row runs into the first name, and another name follows. */
static bool runs_into_header(struct es_ingest *g, struct place p) {
    struct esdb_text name = g->rows.columns[0].name;
    struct row_field last = {.is_last = false}, next = last;

    for (size_t i = 0; i <= g->rows.count; i++) {
        last = next;
        next_field(g, &p, &next);
    }
    last.text.len -= fmt_text_ends(last.text, "\"");
    if (last.text.len < name.len || trimmed(next.text).len == 0 || !is_name(&g->rows, trimmed(next.text)))
        return false;
    return fmt_text_equal((struct esdb_text){last.text.at + last.text.len - name.len, name.len}, name);
}

/* Line ends are converted before the separator is known, so a quote within a field may have been taken to open one. */
static bool has_unconverted_line_end(const struct es_ingest *g) {
    const struct row_field *fields = (const void *)g->rows.fields.at;

    if (g->in.line_ends.kind != FMT_ENDS_ARE_CR)
        return false;
    for (size_t i = 0; i < g->rows.fields.len / sizeof *fields; i++)
        if (!fields[i].is_quoted && memchr(fields[i].text.at, '\r', fields[i].text.len))
            return true;
    return false;
}

static void advise_skipping(struct es_ingest *g) {
    if (!g->o->skip_bad && !g->o->atomic)
        advise(g, "--on-error skip leaves such rows out");
}

static enum es_ingest_result refuse_count(struct es_ingest *g, struct place p, const struct outline *o) {
    const struct es_rows *r = &g->rows;
    bool is_cut = has_open_quote(g, p);

    es_ingest_bad(g, p.at, "%zu field%s, but the %s has %zu column%s", o->fields, o->fields == 1 ? "" : "s",
                  g->dialect.has_no_header ? "first row" : "header", r->count, r->count == 1 ? "" : "s");
    advise_separator(g);
    if (needs_backslashes(g, p.at, o->end))
        advise(g, IF_BACKSLASHES);
    if (r->count == 1 && r->separator == ',') {
        advise(
            g,
            "if that is a title, skip it with --header-line; if another character separates the fields, name it with "
            "--separator; for one column with commas, use --separator tab");
    } else if (is_cut) {
        advise(g, "if quoted fields span lines, use --csv --separator tab instead of --tsv");
    } else if (!g->o->skip_bad && o->fields <= COLUMNS_MAX) {
        if (begins_like_header(r, (struct esdb_text){p.at, (size_t)(o->end - p.at)}))
            advise(g, IF_ANOTHER_TABLE);
        else if (o->fields == r->count + 1 && o->width == o->fields && g->number == 0 && !g->dialect.has_no_header)
            advise(g, "if rows begin with their name, as R writes them, put a separator before the header");
        advise(g, "if only fields at the end are missing or extra, use --ragged");
        advise_skipping(g);
    }
    return ES_INGEST_BAD;
}

static enum es_ingest_result doubt_figure(struct es_ingest *g, const char *below) {
    struct es_rows *r = &g->rows;
    struct esdb_text figure = r->figure;

    r->figure.at = NULL;
    r->may_be_data = false;
    return es_ingest_doubt(g, ES_WARN_WRONG_FORMAT, below,
                           "the row above would be the header, but looks like data, since it contains %.*s; if it is "
                           "data, %suse --header-line 0, and otherwise --header-line %llu",
                           (int)(figure.len < 40 ? figure.len : 40), figure.at,
                           r->title_lines > 0 ? "remove the title and " : "", (unsigned long long)r->title_lines + 1);
}

/* Returns a name that is a date or an amount, as is its field in the last row; at == NULL: none. */
static struct esdb_text find_name_like_value(const struct es_rows *r, const struct outline *o) {
    const struct row_field *fields = (const void *)r->fields.at;

    for (size_t i = 0; i < r->count && i < o->fields; i++) {
        enum es_cell_form form = es_cell_form_of(r->columns[i].name);

        if (form != ES_CELL_OTHER && form == es_cell_form_of(trimmed(fields[i].text)))
            return r->columns[i].name;
    }
    return fmt_text(NULL);
}

/* Refuses a row that shows the header to be data, or whose numbers have two meanings. */
static enum es_ingest_result refuse_guess(struct es_ingest *g, struct place p, const struct outline *o) {
    struct es_rows *r = &g->rows;

    if (r->may_be_data)
        r->figure = find_name_like_value(r, o);
    r->may_be_data = false;
    if (r->figure.at && doubt_figure(g, p.at) == ES_INGEST_BAD)
        return ES_INGEST_BAD;
    return r->may_group_by_points ? es_rows_check_points(g, p) : ES_INGEST_EVENT;
}

/* Warns of signs that the header is not what it was taken for. */
static void doubt_header(struct es_rows *r, struct esdb_text row, const struct outline *o) {
    if (r->may_have_columns &&
        (memchr(row.at, ';', row.len) || memchr(row.at, '\t', row.len) || memchr(row.at, '|', row.len))) {
        snprintf(r->warning, sizeof r->warning,
                 "the header has one column, so this row is not split; if that is a title, use --header-line; "
                 "to split the rows below it, use --separator with --ragged");
        r->may_have_columns = false;
    } else if (is_any_header(r, o)) {
        snprintf(r->warning, sizeof r->warning, "this row looks like a header, but --exact takes it as data");
    } else if (!r->has_doubted_row && begins_like_header(r, row)) {
        snprintf(r->warning, sizeof r->warning,
                 "this row begins like the header, but is taken as data; " IF_ANOTHER_TABLE);
        r->has_doubted_row = true;
    }
}

static enum es_ingest_result take_row(struct es_ingest *g, struct place p, const struct outline *o) {
    struct es_rows *r = &g->rows;
    size_t len = (size_t)(o->end - p.at), size = 2;
    const struct row_field *fields = (const void *)r->fields.at;

    if (has_unconverted_line_end(g)) {
        g->bad.final = true; /* to skip it would lose the rows below it */
        return es_ingest_bad(g, p.at, "a quote makes it unclear which CR ends this row; name the --separator");
    }
    if (o->fields > r->count && !g->dialect.is_exact && runs_into_header(g, p))
        return es_ingest_bad(g, p.at,
                             "this row runs into a header, as if files were joined without a line feed between them: "
                             "join them with awk 1 FILE...; if it is data, use --exact --ragged");
    if (is_any_header(r, o) && !g->dialect.is_exact) {
        g->bad.final = true; /* the rows below it would get the wrong names */
        return es_ingest_bad(g, p.at,
                             "this looks like a header that differs from the first: import the part that begins here "
                             "by itself; if it is data, use --exact");
    }
    if (o->fields != r->count && (!g->dialect.is_ragged || o->fields > COLUMNS_MAX || has_open_quote(g, p)))
        return refuse_count(g, p, o);
    if (es_ingest_refuse_rejected(g, p.at, p.at + len))
        return ES_INGEST_BAD;
    if (!fmt_utf8_valid(p.at, len, NULL))
        return es_ingest_bad(g, p.at, "the row %s",
                             es_input_has_utf8_character(&g->in) ? "is not UTF-8, although other text here is"
                                                                 : NOT_UTF8);
    enum es_ingest_result answer = refuse_guess(g, p, o);

    if (answer != ES_INGEST_EVENT)
        return answer;
    doubt_header(r, (struct esdb_text){p.at, len}, o);
    for (size_t i = 0; i < o->fields; i++)
        size += (i < r->count ? r->columns[i].len : NUMBERED_ROOM) + 3;
    r->object.len = 0;
    if (es_buffer_reserve(&r->object, size + 6 * len) != 0)
        return ES_INGEST_FAILED;
    r->object.at[r->object.len++] = '{';
    assert(r->fields.len == o->fields * sizeof *fields);
    for (size_t i = 0; i < o->fields; i++) {
        const struct row_field *f = &fields[i];
        bool is_named = i < r->count ? put_field(g, &r->columns[i], f) : put_surplus(g, i + 1, f);

        if (!is_named)
            return es_ingest_bad(g, f->begin,
                                 "column %zu has a value here, but no name in the header; give it one there%s", i + 1,
                                 g->dialect.is_ragged ? "" : ", or number it with --ragged");
    }
    r->object.at[r->object.len++] = '}';
    return ES_INGEST_EVENT;
}

/* ---- the titles of joined tables ---- */

enum repetition { TOP_DIFFERS, TOP_MAY_REPEAT, TOP_REPEATS };

/* A later title is skipped only if it has the text of the first, and the same header follows. Anything else may be a row. Line
 * ends may differ. Sets *end with TOP_REPEATS. TOP_MAY_REPEAT: whole lines agree, and the rest has not arrived. */
static enum repetition compare_with_top(struct esdb_text top, struct place p, const char **end) {
    size_t i = 0;

    while (i < top.len) {
        if (top.at[i] == '\r') {
            i++;
        } else if (p.at < p.end && (*p.at == '\r' || *p.at == top.at[i])) {
            i += *p.at != '\r';
            p.at++;
        } else {
            break;
        }
    }
    if (i == top.len || (p.at == p.end && p.eof && i + 1 == top.len)) {
        *end = p.at;
        return TOP_REPEATS;
    }
    return p.at == p.end && !p.eof && memchr(top.at, '\n', i) ? TOP_MAY_REPEAT : TOP_DIFFERS;
}

/* The same, but the rows of a slow pipe wait only as long as those below a first title. */
static enum repetition find_repeated_top(struct es_ingest *g, struct place p, const char **end) {
    if (g->rows.top.len == 0)
        return TOP_DIFFERS;
    enum repetition found = compare_with_top(es_buffer_text(&g->rows.top), p, end);

    if (found == TOP_MAY_REPEAT && g->title == ES_TITLE_CANNOT_WAIT)
        return TOP_DIFFERS;
    g->title = found == TOP_MAY_REPEAT && !g->file ? ES_TITLE_AWAITS_ROWS : ES_TITLE_UNDOUBTED;
    return found;
}

static void doubt_row_above_header(struct es_ingest *g) {
    struct es_rows *r = &g->rows;

    if (r->top.len == 0 || !r->is_below_one_cell || r->has_doubted_title)
        return;
    es_warn_to(g->o->tell, g->o->context, ES_WARN_TABLE_TITLE,
               "line %llu repeats the header, and the row above it is taken as data; if that is another title, import "
               "each table by itself",
               (unsigned long long)es_input_place(&g->in, g->in.begin).line);
    r->has_doubted_title = true;
}

/* ---- the next row ---- */

/* Advances *p to the next row that is not skipped, and consumes what is before it. */
static enum es_ingest_result find_row(struct es_ingest *g, struct place *p, struct outline *o) {
    for (;; p->at = o->end) {
        enum es_ingest_result answer;

        g->in.begin = (size_t)(p->at - g->in.at);
        *o = (struct outline){.has_bom = fmt_bom(p->at, (size_t)(p->end - p->at)) > 0};
        p->at += o->has_bom ? FMT_BOM_LEN : 0;
        if (p->at == p->end)
            return p->eof ? ES_INGEST_END : ES_INGEST_MORE;
        enum repetition top = find_repeated_top(g, *p, &o->end);

        if (top == TOP_MAY_REPEAT)
            return ES_INGEST_MORE;
        if (top == TOP_REPEATS) {
            g->rows.is_below_one_cell = false;
            continue;
        }
        if ((answer = split_row(g, *p, o)) != ES_INGEST_EVENT || !is_skipped(g, p->at, o))
            return answer;
        if (is_same_header(&g->rows, o))
            doubt_row_above_header(g);
    }
}

static enum es_ingest_result next_row(struct es_ingest *g, struct esdb_new_event *e) {
    struct es_input *in = &g->in;
    struct place p = unread(in);
    struct outline o = {0};
    enum es_ingest_result answer = find_row(g, &p, &o);

    if (answer == ES_INGEST_MORE && in->end - in->begin > EVENT_TEXT_MAX)
        return es_ingest_bad_syntax(g, in->at + in->begin, "row larger than 16 MiB; a closing quote may be missing");
    if (answer == ES_INGEST_BAD)
        advise_skipping(g);
    if (answer != ES_INGEST_EVENT)
        return answer;
    g->event_at = (size_t)(p.at - in->at);
    in->begin = (size_t)(o.end - in->at);
    g->rows.warning[0] = '\0';
    answer = take_row(g, p, &o);
    if (answer == ES_INGEST_MORE)
        in->begin = g->event_at;
    g->rows.is_below_one_cell = answer == ES_INGEST_EVENT && o.width == 1 && g->rows.count > 1;
    if (answer != ES_INGEST_EVENT)
        return answer;
    g->envelope = (struct fmt_envelope){.whole = {.at = p.at, .len = (size_t)(o.end - p.at)}};
    return es_ingest_take_mapped(g, es_buffer_text(&g->rows.object), 0, e);
}

enum es_ingest_result es_ingest_next_row(struct es_ingest *g, struct esdb_new_event *e) {
    enum es_ingest_result answer = g->rows.separator ? ES_INGEST_EVENT : es_ingest_header(g);

    if (answer == ES_INGEST_EVENT && g->rows.figure.at)
        answer = doubt_figure(g, g->in.at + g->in.begin);
    return answer == ES_INGEST_EVENT ? next_row(g, e) : answer;
}

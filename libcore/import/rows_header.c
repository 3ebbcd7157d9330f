/* rows_header.c: finds the header of rows, and makes the columns. The functions for a step return ES_INGEST_EVENT if it has
 * succeeded. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/text/encoding.h"
#include "format/text/json.h"
#include "format/text/table_start.h"
#include "format/text/utf8.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/import/mapping.h"
#include "libcore/import/row_fields.h"
#include "libcore/import/rows_points.h"

#define SAMPLE_MAX (4u << 20) /* bytes of whole lines, after which no more rows are awaited */
#define TITLE_MAX 8192u       /* bytes; each row may have to be compared with all of them */
#define NAMES_SHOWN 200u      /* bytes */
#define RARE_SEPARATORS "#^~" /* more often text, so they are only suggested */
#define ENDS_WITH_CR "the header does not end with a line feed: tr '\\r' '\\n' converts its line endings"

static void forget_header(struct es_rows *r) {
    while (r->count > 0)
        free(r->columns[--r->count].key);
    free(r->columns);
    free(r->names);
    es_buffer_release(&r->top);
    *r = (struct es_rows){.fields = r->fields, .object = r->object};
}

void es_rows_release(struct es_rows *r) {
    forget_header(r);
    es_buffer_release(&r->fields);
    es_buffer_release(&r->object);
}

/* ---- what precedes it ---- */

/* Takes the first line. False: it is incomplete, or there is none. */
static bool take_line(struct place *p, struct esdb_text *line) {
    const char *newline = memchr(p->at, '\n', (size_t)(p->end - p->at));

    if (!newline && (!p->eof || p->at == p->end))
        return false;
    *line = (struct esdb_text){p->at, (size_t)((newline ? newline : p->end) - p->at)};
    p->at = newline ? newline + 1 : p->end;
    return true;
}

static bool is_empty_line(struct esdb_text line) {
    for (size_t i = 0; i < line.len; i++)
        if (!strchr(FMT_SEPARATORS " \r", line.at[i]))
            return false;
    return true;
}

/* Advances to the header. Sets *separator, unless it is known, from a line for Excel. */
static enum es_ingest_result skip_to_header(struct es_ingest *g, struct place *p, char *separator) {
    uint64_t number = 1, wanted = g->dialect.header_line;
    struct esdb_text line;

    p->at += fmt_bom(p->at, (size_t)(p->end - p->at));
    for (struct place next = *p; take_line(&next, &line); *p = next, number++) {
        char declared = number == 1 ? declared_separator(line) : '\0';

        if (!declared && number >= wanted && !is_empty_line(line))
            return ES_INGEST_EVENT;
        if (!*separator)
            *separator = declared;
    }
    if (!p->eof)
        return ES_INGEST_MORE;
    if (wanted == 0 || g->dialect.has_no_header)
        return ES_INGEST_END;
    return es_ingest_bad(g, p->at, "--header-line %" PRIu64 ": the input ends before its header", wanted);
}

/* ---- the separator ---- */

/* Returns the value for --separator, as a shell needs it. */
static const char *as_argument(char separator) {
    return separator == ',' ? "','" : separator == ';' ? "';'" : separator == '|' ? "'|'" : "tab";
}

static uint64_t line_of(const struct es_ingest *g, const char *at) {
    return es_input_place(&g->in, (size_t)(at - g->in.at)).line;
}

static bool examine(const struct es_ingest *g, struct place p, const char *separators, struct fmt_table_start *out) {
    struct esdb_text text = {p.at, (size_t)(p.end - p.at)};
    const char *newline = memrchr(text.at, '\n', text.len);

    if (!p.eof && newline && (size_t)(newline - text.at) >= SAMPLE_MAX)
        return fmt_examine_table((struct esdb_text){text.at, (size_t)(newline - text.at)}, true, separators,
                                 quotes_span_lines(g), out);
    return fmt_examine_table(text, p.eof, separators, quotes_span_lines(g), out);
}

/* A character that begins the first row is rather the sign of a comment. */
static char find_rare_separator(const struct es_ingest *g, struct place p) {
    struct fmt_table_start start;

    examine(g, p, RARE_SEPARATORS, &start);
    return start.has_columns && start.is_regular && start.separator != *p.at ? start.separator : '\0';
}

/* Returns whether the text begins like JSON: with brackets and then a quote. [id] and {id} may be names. */
static bool begins_like_json(struct place p) {
    const char *at = p.at + fmt_space(p.at, (size_t)(p.end - p.at)), *first = at;

    while (at < p.end && (*at == '[' || *at == '{'))
        at += 1 + fmt_space(at + 1, (size_t)(p.end - at - 1));
    return at > first && at < p.end && *at == '"';
}

static enum es_ingest_result refuse_cr(struct es_ingest *g, const char *at) {
    es_ingest_bad(g, at, ENDS_WITH_CR);
    if (g->file && g->may_grow && !g->dialect.has_loose_quotes)
        advise(g, "if the files never grow, --finished reads them as they are");
    return ES_INGEST_BAD;
}

/* Advances to the header below a clear title. */
static enum es_ingest_result skip_title(struct es_ingest *g, struct place *p, const struct fmt_table_start *start) {
    const char *title = p->at;

    g->rows.separator = start->separator_below_title;
    g->rows.title_lines = line_of(g, start->header) - 1;
    p->at = start->header;
    if ((g->dialect.is_ragged ? start->title_rows : start->padded_title_rows) <= 1)
        return ES_INGEST_EVENT;
    return es_ingest_doubt(g, ES_WARN_TABLE_TITLE, title,
                           "lines 1 to %" PRIu64
                           " would be skipped as a title, but could be rows; if they are a title, "
                           "use --header-line %" PRIu64 ", otherwise --header-line 1 --ragged",
                           g->rows.title_lines, g->rows.title_lines + 1);
}

/* Keeps the text from the title, if there is one, to the end of the header, since joined tables repeat it. */
static enum es_ingest_result keep_top(struct es_rows *r, const char *start, const char *header, const char *end) {
    struct place above = {start + fmt_bom(start, (size_t)(header - start)), header, true};
    struct esdb_text line;

    while (header - start <= TITLE_MAX && take_line(&above, &line))
        if (!is_empty_line(line) && !declared_separator(line))
            return es_buffer_add(&r->top, line.at, (size_t)(end - line.at)) == 0 ? ES_INGEST_EVENT : ES_INGEST_FAILED;
    return ES_INGEST_EVENT;
}

static void tell_of_title(const struct es_ingest *g) {
    struct esdb_text path = g->file ? g->file->path : FMT_TEXT("");
    char lines[48] = "line 1 was";

    if (g->rows.title_lines > 1)
        snprintf(lines, sizeof lines, "lines 1 to %" PRIu64 " were", g->rows.title_lines);
    es_hint("%.*s%s%s skipped as a title; if the header is not on line %" PRIu64 ", use --header-line", (int)path.len,
            path.at, g->file ? ": " : "", lines, g->rows.title_lines + 1);
}

/* Chooses the separator, unless one is given, skips a clear title, and refuses what would be read wrongly. */
static enum es_ingest_result check_start(struct es_ingest *g, struct place *place, char given) {
    struct place p = *place;
    bool may_skip_title = !g->dialect.header_line && !g->dialect.is_exact && !g->may_grow;
    bool is_tsv = g->o->form == ESDB_IMPORT_TSV;
    char only[2] = {is_tsv && !given ? '\t' : given, '\0'};
    struct fmt_table_start start, as_csv;

    if (!examine(g, p, only[0] ? only : FMT_SEPARATORS, &start))
        return ES_INGEST_MORE;
    if (!g->dialect.header_line && !g->dialect.is_exact && begins_like_json(p))
        return es_ingest_bad(
            g, p.at, "this looks like JSON, not a table: omit %s; if it is a header, use --header-line %" PRIu64,
            is_tsv ? "--tsv" : "--csv", line_of(g, p.at));
    if (start.has_bare_cr)
        return refuse_cr(g, p.at);
    if (may_skip_title && start.is_title_pending && g->title != ES_TITLE_CANNOT_WAIT) {
        g->title = ES_TITLE_AWAITS_ROWS;
        return ES_INGEST_MORE;
    }
    g->title = ES_TITLE_UNDOUBTED;
    if (may_skip_title && start.separator_below_title)
        return skip_title(g, place, &start);
    if (!only[0] && g->dialect.decimal_mark == ',' && start.has_only_decimal_commas &&
        !examine(g, p, FMT_SEPARATORS_BUT_COMMA, &start))
        return ES_INGEST_MORE;
    if (start.header && !g->dialect.header_line && !g->dialect.is_exact)
        return es_ingest_bad(g, p.at,
                             "this looks like a title, and line %" PRIu64 " like the header: if so, use --header-line "
                             "%" PRIu64 ", otherwise --header-line %" PRIu64,
                             line_of(g, start.header), line_of(g, start.header), line_of(g, p.at));
    if (start.rival)
        return es_ingest_bad(g, p.at, "the first rows fit two separators: choose --separator %s or --separator %s",
                             as_argument(start.separator), as_argument(start.rival));
    if (is_tsv && !given && !start.has_columns && !g->dialect.is_exact) {
        examine(g, p, ",;", &as_csv);
        if (as_csv.has_columns)
            return es_ingest_bad(g, p.at, "the header is not separated by tabs; use --csv");
    }
    g->rows.separator = start.separator;
    g->rows.rare_separator = only[0] ? '\0' : find_rare_separator(g, p);
    g->rows.may_have_columns = !only[0] && !start.has_columns && !g->dialect.header_line && !g->dialect.is_exact;
    return ES_INGEST_EVENT;
}

/* ---- columns ---- */

static struct es_column *find_column(const struct es_rows *r, struct esdb_text name) {
    for (struct es_column *c = r->columns; c < r->columns + r->count; c++)
        if (c->key && fmt_json_string_equal((struct esdb_text){c->key, c->len - 1}, name))
            return c;
    return NULL;
}

static bool is_column(void *context, struct esdb_text name) {
    return find_column(context, name) != NULL;
}

/* Lists the columns, which shows a slip in a name as well as a header that was split wrongly. */
static enum es_ingest_result refuse_option(struct es_ingest *g, const char *header, const char *option,
                                           struct esdb_text value) {
    const struct es_rows *r = &g->rows;
    char names[NAMES_SHOWN + 1] = "";
    size_t i = 0;

    for (size_t len = 0; i < r->count && len + r->columns[i].len + 1 <= NAMES_SHOWN; i++)
        if (r->columns[i].key)
            len += (size_t)snprintf(names + len, sizeof names - len, "%s%.*s", len > 0 ? ", " : "",
                                    (int)r->columns[i].len - 1, r->columns[i].key);
    return es_ingest_bad(g, header, "%s %.*s: the header has no such column; it has %s%s", option, (int)value.len,
                         value.at, names, i < r->count ? " ..." : "");
}

static enum es_ingest_result refuse_unquoted(struct es_ingest *g, const char *header, struct esdb_text name) {
    struct es_buffer path = {0};

    es_buffer_add_string(&path, ".");
    es_put_text(&path, NULL, name);
    enum es_ingest_result result = path.failed
                                       ? ES_INGEST_FAILED
                                       : es_ingest_bad(g, header, "the name of this column needs quotes in a path: %s",
                                                       ES_SHELL_TEXT(es_buffer_text(&path)));

    es_buffer_release(&path);
    return result;
}

/* Checks that the columns that the options name exist, and flags those of --text. */
static enum es_ingest_result check_columns(struct es_ingest *g, const char *header) {
    for (size_t i = 0; i < g->o->map_count; i++) {
        struct esdb_text path = es_mapping_unknown_column(&g->o->maps[i], is_column, &g->rows);

        if (path.at && is_column(&g->rows, (struct esdb_text){path.at + 1, path.len - 1}))
            return refuse_unquoted(g, header, (struct esdb_text){path.at + 1, path.len - 1});
        if (path.at)
            return refuse_option(g, header, g->has_sort_map && i + 1 == g->o->map_count ? "--sort" : "--map", path);
    }
    for (size_t i = 0; i < g->o->text_column_count; i++) {
        struct es_column *c = find_column(&g->rows, g->o->text_columns[i]);

        if (!c)
            return refuse_option(g, header, "--text", g->o->text_columns[i]);
        c->is_text = true;
    }
    return ES_INGEST_EVENT;
}

/* False: out of memory. */
static bool name_column(struct es_column *c, const struct row_field *key, struct esdb_text name) {
    free(c->key);
    c->key = malloc(6 * key->text.len + 3 + name.len);
    if (!c->key)
        return false;
    c->len = (size_t)(put_string(c->key, key) - c->key);
    c->key[c->len++] = ':';
    c->name = (struct esdb_text){memcpy(c->key + c->len, name.at, name.len), name.len};
    return true;
}

static bool repeats_key(const struct es_rows *r, const struct es_column *c) {
    for (const struct es_column *before = r->columns; before < c; before++)
        if (before->len == c->len && memcmp(before->key, c->key, c->len) == 0)
            return true;
    return false;
}

static enum es_ingest_result refuse_repeated(struct es_ingest *g, const struct es_column *c, const char *at) {
    es_ingest_bad(g, at, "the header names column %.*s twice", (int)(c->len < NAMES_SHOWN ? c->len - 1 : NAMES_SHOWN),
                  c->key);
    advise_separator(g);
    advise(g, g->rows.figure.at ? "if this row is data, use --header-line 0; otherwise rename one" : "rename one");
    if (!g->dialect.is_ragged)
        advise(g, "or number the later one with --ragged");
    return ES_INGEST_BAD;
}

/* Columns without a name before all others are the index that pandas and R write, and are always numbered. */
static enum es_ingest_result add_column(struct es_ingest *g, struct row_field f, const char *at) {
    const struct es_dialect *d = &g->dialect;
    struct es_rows *r = &g->rows;
    struct es_column *c = realloc(r->columns, (r->count + 1) * sizeof *c);
    char numbered[NUMBERED_ROOM];

    if (!c)
        return ES_INGEST_FAILED;
    r->columns = c;
    c += r->count++;
    *c = (struct es_column){.key = NULL};
    if (r->count > COLUMNS_MAX)
        return es_ingest_bad(g, at, "the header has more than %u columns", COLUMNS_MAX);
    if (d->has_no_header)
        f.text.len = 0;
    else if (!d->is_exact)
        f.text = trimmed(f.text);
    if (f.text.len == 0 && !d->is_ragged && r->count > 1 && (!c[-1].key || c[-1].name.len > 0))
        return ES_INGEST_EVENT;
    if (!name_column(c, &f, f.text))
        return ES_INGEST_FAILED;
    if (f.text.len == 0 || (d->is_ragged && repeats_key(r, c))) {
        snprintf(numbered, sizeof numbered, NUMBERED, r->count);
        if (!name_column(c, &(struct row_field){.text = fmt_text(numbered)}, f.text))
            return ES_INGEST_FAILED;
    }
    if (!r->figure.at && !d->header_line && !d->is_exact && fmt_is_figure(c->name))
        r->figure = c->name;
    return repeats_key(r, c) ? refuse_repeated(g, c, at) : ES_INGEST_EVENT;
}

static enum es_ingest_result sort_names(struct es_rows *r) {
    if (!(r->names = malloc(r->count * sizeof *r->names)))
        return ES_INGEST_FAILED;
    for (size_t i = 0; i < r->count; i++)
        r->names[i] = r->columns[i].name;
    qsort(r->names, r->count, sizeof *r->names, name_order);
    return ES_INGEST_EVENT;
}

/* Parses the header, and advances p->at to the rows. */
static enum es_ingest_result take_names(struct es_ingest *g, struct place *p) {
    struct es_rows *r = &g->rows;
    const char *header = p->at;
    struct row_field f = {.is_last = false};
    enum es_ingest_result answer;

    while (!f.is_last) {
        const char *at = p->at;

        answer = next_field(g, p, &f);
        if (answer != ES_INGEST_EVENT)
            return answer;
        if (!g->dialect.has_no_header && es_ingest_refuse_rejected(g, at, p->at))
            return ES_INGEST_BAD;
        if (!fmt_utf8_valid(f.text.at, f.text.len, NULL))
            return es_ingest_bad(g, header, "the header " NOT_UTF8);
        r->is_spaced |= r->count > 0 && f.text.len > 0 && *f.text.at == ' ';
        if ((answer = add_column(g, f, at)) != ES_INGEST_EVENT)
            return answer;
    }
    if (g->dialect.has_no_header)
        p->at = header;
    es_rows_watch_points(g, *p);
    r->may_be_data = !g->dialect.header_line && !g->dialect.is_exact;
    answer = check_columns(g, header);
    return answer == ES_INGEST_EVENT ? sort_names(r) : answer;
}

/* ---- all steps ---- */

static enum es_ingest_result take_header(struct es_ingest *g, struct place *p) {
    size_t len = (size_t)(p->end - p->at);
    const char *encoding = fmt_wide_encoding(p->at, len), *start = p->at;
    char separator = g->dialect.separator;

    if (encoding)
        return es_ingest_bad_encoding(g, start, encoding);
    enum es_ingest_result answer = skip_to_header(g, p, &separator);

    if (answer == ES_INGEST_EVENT)
        answer = check_start(g, p, separator);
    const char *header = p->at;

    if (answer == ES_INGEST_EVENT)
        answer = take_names(g, p);
    if (answer == ES_INGEST_EVENT && !g->dialect.is_exact && !g->dialect.has_no_header)
        answer = keep_top(&g->rows, start, header, p->at);
    if (answer != ES_INGEST_MORE || len <= EVENT_TEXT_MAX)
        return answer;
    if (memchr(start, '\n', len))
        return es_ingest_bad(g, start, "header or first row larger than 16 MiB; a closing quote may be missing");
    return es_ingest_bad(g, start, "%s", memchr(start, '\r', len) ? ENDS_WITH_CR : "header larger than 16 MiB");
}

enum es_ingest_result es_ingest_header(struct es_ingest *g) {
    if (g->rows.separator || (g->o->form != ESDB_IMPORT_CSV && g->o->form != ESDB_IMPORT_TSV))
        return ES_INGEST_EVENT;
    if (fmt_line_ends_are_pending(&g->in.line_ends))
        return ES_INGEST_MORE;
    struct place p = unread(&g->in);
    size_t len = (size_t)(p.end - p.at);
    bool was_converted = g->in.line_ends.cr_lines > 0; /* perhaps in the part that was scanned */
    bool is_due = p.eof || was_converted || len > EVENT_TEXT_MAX || memchr(p.at + g->scanned, '\n', len - g->scanned);
    enum es_ingest_result answer = is_due ? take_header(g, &p) : ES_INGEST_MORE;

    /* The input of a file that may still grow does not end, so such a header would wait for ever. */
    if (answer == ES_INGEST_MORE && g->file && g->may_grow && len > 1 && memchr(p.end - len, '\r', len - 1) &&
        !memchr(p.end - len, '\n', len))
        answer = refuse_cr(g, p.end - len);

    g->scanned = answer == ES_INGEST_MORE ? len : 0;
    if (answer == ES_INGEST_EVENT)
        g->in.begin = (size_t)(p.at - g->in.at);
    else
        forget_header(&g->rows);
    if (g->rows.title_lines > 0)
        tell_of_title(g);
    g->event_at = g->in.begin;
    g->bad.final = answer == ES_INGEST_BAD; /* without the header, no row can be parsed */
    return answer;
}

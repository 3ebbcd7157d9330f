/* table_start.c: see table_start.h. */
#include "format/text/table_start.h"

#include <assert.h>

#include "format/text/compare.h"
#include "format/text/local_number.h"

#define ROWS_MAX 20u
#define TITLES_MAX 10u /* a slow table of one column has to wait for as many rows */
#define SEPARATORS_MAX 4u

/* A row, as it is with one of the separators. */
struct shape {
    size_t fields;
    size_t width; /* without the empty fields at its end */
    bool has_figure;
    bool has_number; /* in the style of any country */
    bool has_amount; /* the same, with or without a currency, but not a year */
    bool is_spaced;  /* each separator is followed by a space, like a comma in a sentence */
    bool is_decimal; /* each is between digits */
};

struct row {
    const char *at;
    bool is_above_gap; /* an empty row follows it */
    struct shape with[SEPARATORS_MAX];
};

struct sample {
    const char *end, *separators;
    size_t separator_count;
    bool is_all, quotes_span_lines;
    struct row rows[ROWS_MAX]; /* that are not empty */
    size_t count;
    bool has_bare_cr;
};

bool fmt_is_figure(struct esdb_text field) {
    size_t digits = 0;

    for (size_t i = 0; i < field.len; i++) {
        digits += fmt_is_digit(field.at[i]);
        if (!strchr("0123456789.,+-:/ \"\r", field.at[i]))
            return false;
    }
    const char *year = field.at + (digits > 0 && *field.at == '"');
    size_t len = field.len - (digits > 0 && field.at[field.len - 1] == '\r') - (year > field.at ? 2 : 0);

    return digits > 0 && !(digits == 4 && len == 4 && (*year == '1' || *year == '2'));
}

/* ---- the sample ---- */

static struct esdb_text without_padding(struct esdb_text field) {
    static const char padding[] = " \t\r\"";

    while (field.len > 0 && strchr(padding, *field.at))
        field = (struct esdb_text){field.at + 1, field.len - 1};
    while (field.len > 0 && strchr(padding, field.at[field.len - 1]))
        field.len--;
    return field;
}

static void add_field(struct shape *s, const char *at, const char *end) {
    struct esdb_text field = {at, (size_t)(end - at)};
    struct esdb_text bare = without_padding(field);

    s->fields++;
    if (bare.len > 0)
        s->width = s->fields;
    s->has_figure |= fmt_is_figure(field);
    s->has_number |= fmt_is_any_local_number(bare);
    s->has_amount |= fmt_is_amount(bare);
}

/* Returns the quote that closes the one at `open`, or `open` if that is an ordinary character. NULL: not known yet. */
static const char *closing_quote(const struct sample *s, const char *open) {
    const char *at = open + 1;

    for (; at < s->end && (*at != '\n' || s->quotes_span_lines); at++) {
        if (*at != '"')
            continue;
        if (at + 1 == s->end || at[1] != '"')
            return at;
        at++;
    }
    return at < s->end || s->is_all ? open : NULL;
}

/* Adds the row at `at`, unless it is empty, and returns its end. NULL: it is incomplete. */
static const char *add_row(struct sample *s, const char *at) {
    struct row *r = &s->rows[s->count];
    const char *field[SEPARATORS_MAX];
    bool may_quote = true, is_empty = false;

    r->at = at;
    for (size_t k = 0; k < s->separator_count; k++) {
        r->with[k] = (struct shape){.is_spaced = true, .is_decimal = true};
        field[k] = at;
    }
    for (; at < s->end && *at != '\n'; at++) {
        const char *separator = memchr(s->separators, *at, s->separator_count);
        char before = at > r->at ? at[-1] : '\n', after = at + 1 < s->end ? at[1] : '\n';

        if (*at == '"' && may_quote && !(at = closing_quote(s, at)))
            return NULL;
        s->has_bare_cr |= s->count == 0 && *at == '\r' && after != '\n' && after != '\r';
        may_quote = separator || (may_quote && *at == ' ');
        if (!separator || (*at == '\t' && before != '\t' && strchr(s->separators, before))) /* that tab is padding */
            continue;
        size_t k = (size_t)(separator - s->separators);

        add_field(&r->with[k], field[k], at);
        field[k] = at + 1;
        r->with[k].is_spaced &= after == ' ';
        r->with[k].is_decimal &= fmt_is_digit(before) && fmt_is_digit(after);
    }
    if (at == s->end && !s->is_all)
        return NULL;
    for (size_t k = 0; k < s->separator_count; k++) {
        add_field(&r->with[k], field[k], at);
        is_empty |= r->with[k].width == 0;
    }
    if (is_empty && s->count > 0)
        r[-1].is_above_gap = true;
    s->count += !is_empty || s->count == 0;
    return at < s->end ? at + 1 : at;
}

/* ---- the separator ---- */

/* Returns how many rows from `first` on have as many fields as that one. */
static size_t agreeing(const struct sample *s, size_t first, size_t k) {
    size_t n = 0;

    for (size_t i = first; i < s->count; i++)
        n += s->rows[i].with[k].fields == s->rows[first].with[k].fields;
    return n;
}

/* As in "price (net, EUR)" above 3,50. */
static bool is_decimal_comma(const struct sample *s, size_t k) {
    for (size_t i = 1; i < s->count; i++)
        if (!s->rows[i].with[k].is_decimal)
            return false;
    return s->separators[k] == ',' && s->rows[0].with[k].is_spaced;
}

static bool has_only_decimal_commas(const struct sample *s) {
    const char *comma = strchr(s->separators, ',');

    for (size_t i = 0; comma && i < s->count; i++)
        if (!s->rows[i].with[comma - s->separators].is_decimal)
            return false;
    return comma != NULL;
}

/* Returns how well a separator fits; 0: the first row lacks it. */
static size_t score(const struct sample *s, size_t k) {
    return s->rows[0].with[k].fields > 1 ? 2 * agreeing(s, 0, k) - is_decimal_comma(s, k) : 0;
}

static size_t choose_separator(const struct sample *s, char *rival) {
    size_t best = 0;

    *rival = '\0';
    for (size_t k = 1; k < s->separator_count; k++) {
        if (score(s, k) > score(s, best)) {
            best = k;
            *rival = '\0';
        } else if (score(s, k) > 0 && score(s, k) == score(s, best) && s->count > 1) {
            *rival = s->separators[k];
        }
    }
    return best;
}

/* ---- a title ---- */

/* Returns whether a row has the same first field as the first row, like the header of a joined file with more columns. */
static bool begins_alike(const struct sample *s, size_t i, size_t k) {
    const char *first = s->rows[0].at, *at = s->rows[i].at;

    for (; at < s->end && *at == *first && *at != '\n'; at++, first++)
        if (*at == s->separators[k])
            return first > s->rows[0].at;
    return false;
}

/* Returns the row that is wider than all before it, has only names, and agrees with most of the rows below; 0: none. */
static size_t find_header(const struct sample *s, size_t chosen, bool is_complete) {
    size_t fields = s->rows[0].with[chosen].fields, header = 0, header_width = 1;
    bool is_certain = fields > 1 && s->count > 1 && s->rows[1].with[chosen].fields == fields;

    for (size_t k = 0; k < s->separator_count; k++) {
        size_t widest = s->rows[0].with[k].width;

        for (size_t i = 1; i < s->count && (k == chosen || !is_certain); i++) {
            const struct shape *shape = &s->rows[i].with[k];
            size_t below = s->count - i - 1;
            bool agrees = below == 0 ? !is_complete : 2 * (agreeing(s, i, k) - 1) > below;

            if (shape->width <= widest)
                continue;
            widest = shape->width;
            if (!shape->has_figure && agrees && widest > header_width &&
                !(is_certain && i > 1 && begins_alike(s, i, k))) {
                header = i;
                header_width = widest;
            }
        }
    }
    return header;
}

/* Returns whether the first row is a title although it is as wide as the table, like "Sales, March": the second is the only
 * other one without a figure, and something sets the first apart from it. */
static bool is_wide_title(const struct sample *s, size_t k) {
    const struct shape *first = &s->rows[0].with[k], *second = &s->rows[1].with[k];

    if (s->count < 3 || second->has_figure || second->width < first->width)
        return false;
    for (size_t i = 2; i < s->count; i++)
        if (!s->rows[i].with[k].has_figure)
            return false;
    return first->has_figure || (first->is_spaced && !second->is_spaced) ||
           (s->rows[0].is_above_gap && !s->rows[1].is_above_gap);
}

/* ---- a clear title ---- */

/* Returns whether another separator than `k` makes a table of the first row and row `i`. */
static bool is_split_like_first(const struct sample *s, size_t i, size_t k) {
    for (size_t other = 0; other < s->separator_count; other++) {
        size_t fields = s->rows[0].with[other].fields;

        if (other != k && fields > 1 && s->rows[i].with[other].fields == fields)
            return true;
    }
    return false;
}

/* Returns how many rows are titles, as far as the rows at hand show. More rows never change a result of 0. */
static size_t count_titles(const struct sample *s, size_t k) {
    size_t titles = 0;

    for (; titles < s->count; titles++) {
        const struct shape *row = &s->rows[titles].with[k];

        if (titles > 0 && is_split_like_first(s, titles, k))
            return 0;
        if (row->width > 1)
            break;
        if (titles == TITLES_MAX || (titles > 0 && row->has_number)) /* rather a table of one column */
            return 0;
    }
    if (titles < s->count && (s->rows[titles].with[k].has_figure || s->rows[titles].with[k].has_amount))
        return 0;
    if (titles + 1 >= s->count)
        return titles;
    const struct shape *header = &s->rows[titles].with[k], *below = &s->rows[titles + 1].with[k];
    bool is_data = below->has_figure || below->has_number || below->has_amount;

    return below->fields == header->fields && is_data ? titles : 0;
}

static bool may_have_titles(const struct sample *s) {
    for (size_t k = 0; k < s->separator_count; k++)
        if (count_titles(s, k) > 0)
            return true;
    return false;
}

/* Describes the title above the row `header`, unless the table's separator is unclear, or those rows are no titles. */
static void describe_title(const struct sample *s, size_t header, struct fmt_table_start *out) {
    struct sample table = *s;
    char rival;

    table.count -= header;
    memcpy(table.rows, s->rows + header, table.count * sizeof *table.rows);
    size_t k = choose_separator(&table, &rival);

    if (rival || count_titles(s, k) != header)
        return;
    out->separator_below_title = s->separators[k];
    out->title_rows = header;
    for (size_t i = 0; i < header; i++)
        out->padded_title_rows += s->rows[i].with[k].fields == s->rows[header].with[k].fields;
}

/* ---- all of it ---- */

bool fmt_examine_table(struct esdb_text text, bool is_all, const char *separators, bool quotes_span_lines,
                       struct fmt_table_start *out) {
    struct sample s = {.end = text.at + text.len,
                       .separators = separators,
                       .separator_count = strlen(separators),
                       .is_all = is_all,
                       .quotes_span_lines = quotes_span_lines};
    const char *at = text.at;

    assert(text.len > 0 && s.separator_count > 0 && s.separator_count <= SEPARATORS_MAX);
    while (at && at < s.end && s.count < ROWS_MAX)
        at = add_row(&s, at);
    bool is_complete = is_all || s.count == ROWS_MAX;

    *out = (struct fmt_table_start){.separator = *separators, .has_bare_cr = s.has_bare_cr};
    if (s.has_bare_cr || s.count == 0)
        return s.has_bare_cr;
    size_t k = choose_separator(&s, &out->rival), header = find_header(&s, k, is_complete);

    if (header == 0 && is_wide_title(&s, k))
        header = 1;
    out->separator = separators[k];
    out->has_columns = s.rows[0].with[k].fields > 1;
    out->is_regular = s.count > 1 && agreeing(&s, 0, k) == s.count;
    out->has_only_decimal_commas = has_only_decimal_commas(&s);
    out->header = header > 0 ? s.rows[header].at : NULL;
    out->is_title_pending = !is_complete && may_have_titles(&s);
    if (header > 0)
        describe_title(&s, header, out);
    return is_complete || (header + 1 < s.count && !out->rival);
}

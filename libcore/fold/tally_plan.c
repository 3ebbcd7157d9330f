/* tally_plan.c: see tally_plan.h. */
#include "libcore/fold/tally_plan.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/os/memory_budget.h"

#define SECOND_US 1000000u
#define MINUTE_US (60 * SECOND_US)
#define QUARTER_US (15 * MINUTE_US) /* zone offsets change only at multiples of 15 minutes */
#define DAY_S 86400u

/* Takes a word such as hour, or a number and a unit such as 5min. */
static bool find_period(struct esdb_text word, struct es_tally_period *out) {
    static const struct {
        const char *name, *unit;
        struct es_tally_period period;
    } periods[] = {
        {"year", NULL, {"%Y", QUARTER_US, 0}},
        {"month", NULL, {"%Y-%m", QUARTER_US, 0}},
        {"week", NULL, {"%G-W%V", QUARTER_US, 0}}, /* ISO 8601: from Monday, in the year of its Thursday */
        {"day", NULL, {"%Y-%m-%d", QUARTER_US, 0}},
        {"hour", "h", {"%Y-%m-%dT%H", QUARTER_US, 3600}},
        {"minute", "min", {"%Y-%m-%dT%H:%M", MINUTE_US, 60}},
        {"second", "s", {"%Y-%m-%dT%H:%M:%S", SECOND_US, 1}},
    };
    uint32_t count = 0;
    for (; word.len > 0 && fmt_is_digit(*word.at) && (count > 0 || *word.at != '0') && count <= DAY_S;
         word.at++, word.len--)
        count = count * 10 + (uint32_t)(*word.at - '0');
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++) {
        const char *name = count > 0 ? periods[i].unit : periods[i].name;
        if (name && fmt_text_is(word, name)) {
            *out = periods[i].period;
            out->length_s *= count;
            return true;
        }
    }
    return false;
}

/* Tells a period with an unknown unit, such as 5m, from an expression, such as 5e3. */
static bool is_number_with_unit(struct esdb_text text) {
    size_t digits = 0, end;
    while (digits < text.len && fmt_is_digit(text.at[digits]))
        digits++;
    for (end = digits; end < text.len && text.at[end] >= 'a' && text.at[end] <= 'z';)
        end++;
    return digits > 0 && end > digits && end == text.len;
}

/* Finds the field of the data in a path, or in an expression that only passes it on, such as `.data.version | tostring`. */
static bool find_shown_field(struct esdb_text text, struct es_path *path) {
    if (es_is_expression(text) || es_path_parse_option(text, path, NULL) != 0) {
        size_t paths = 0;
        for (struct es_jq_words w = {.rest = text}; es_jq_words_next(&w);)
            if (w.word.kind == ES_JQ_WORD_PATH && es_path_parse(w.word.text, path, NULL) == 0)
                paths++;
            else if (!es_jq_word_is_among(w.word, "( ) | // empty numbers tostring values") &&
                     !(w.word.kind == ES_JQ_WORD_STRING && es_jq_word_is(w.previous, "//")))
                return false;
        if (paths != 1)
            return false;
    }
    return path->field == ES_FIELD_DATA && path->count == 1;
}

/* ---- names of columns ---- */

static size_t count_columns_named(const struct es_tally_plan *t, struct esdb_text name) {
    size_t count = fmt_text_is(name, "count");
    for (size_t i = 0; i < t->parts; i++)
        count += fmt_text_is(name, t->part[i].name);
    for (size_t i = 0; i < t->statistics; i++)
        count += fmt_text_is(name, t->statistic[i].name);
    return count;
}

/* Gives a column that has no name the wanted one, with a number if that is taken. */
static void name_column(const struct es_tally_plan *t, char *column, struct esdb_text wanted) {
    char name[ES_TALLY_NAME_ROOM];
    snprintf(name, sizeof name, "%.*s", (int)wanted.len, wanted.at);
    for (unsigned n = 2; *name && count_columns_named(t, fmt_text(name)) > 0; n++)
        snprintf(name, sizeof name, "%.*s_%u", wanted.len < 100 ? (int)wanted.len : 100, wanted.at, n);
    memcpy(column, name, sizeof name);
}

/* Returns the last member of a path, or else the path without its dot. */
static struct esdb_text field_name(const struct es_path *path, struct esdb_text text) {
    if (path->count > 0 && path->step[path->count - 1].name.at)
        return path->step[path->count - 1].name;
    fmt_text_skip(&text, ".");
    return text;
}

/* A key without a first dot is its own name, and an expression is named after its place. These come first, because a path has a second choice: it
 * is named after its last member, or after the whole path if that name is taken. */
static void name_parts(struct es_tally_plan *t) {
    for (size_t i = 0; i < t->parts; i++) {
        struct es_tally_part *p = &t->part[i];
        char numbered[32];
        snprintf(numbered, sizeof numbered, "key%zu", i + 1);
        if (p->kind == ES_PART_EXPRESSION)
            name_column(t, p->name, fmt_text(numbered));
        else if (*p->text.at != '.')
            name_column(t, p->name, p->text);
    }
    for (struct es_tally_part *p = t->part; p < t->part + t->parts; p++) {
        if (*p->name)
            continue;
        struct esdb_text name = field_name(&p->path, p->text);
        bool is_taken = fmt_text_is(name, "sum") || (name.len > 0 && count_columns_named(t, name) > 0);
        name_column(t, p->name, is_taken ? p->text : name);
    }
}

/* Statistics whose names clash get the name of their field too, or their place if they are expressions. */
static void rename_statistics(struct es_tally_plan *t) {
    bool clashes[ES_TALLY_STATISTICS_MAX] = {0};
    for (size_t i = 0; i < t->statistics; i++)
        clashes[i] = count_columns_named(t, fmt_text(t->statistic[i].name)) > 1;
    for (size_t i = 0; i < t->statistics; i++) {
        struct es_tally_statistic *s = &t->statistic[i];
        char name[2 * ES_TALLY_NAME_ROOM];
        if (!clashes[i])
            continue;
        if (s->is_expression) {
            snprintf(name, sizeof name, "%s_%zu", s->name, i + 1);
        } else {
            struct esdb_text field = s->is_time ? s->text : field_name(&s->path, s->text);
            snprintf(name, sizeof name, "%s_%.*s", s->name, (int)field.len, field.at);
        }
        *s->name = '\0';
        name_column(t, s->name, fmt_text(name));
    }
}

/* ---- keys and statistics ---- */

static int add_part(struct es_tally_plan *t, struct esdb_text text, struct esdb_error *err) {
    struct es_tally_part p = {.kind = ES_PART_PATH, .text = text};
    if (t->parts == ES_TALLY_PARTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "a key has at most %u parts", ES_TALLY_PARTS_MAX);
    if (find_period(text, &p.period))
        p.kind = ES_PART_TIME;
    else if (fmt_text_is(text, "category"))
        p.kind = ES_PART_CATEGORY;
    else if (t->allows_jq && es_is_expression(text) && !is_number_with_unit(text))
        p.kind = ES_PART_EXPRESSION;
    else if (!fmt_text_begins(text, ".") && es_path_parse_option(text, &p.path, NULL) != 0)
        return es_fail(err, ESDB_EUSAGE,
                       "'%.*s' is not a valid key; use type, stream, category, year, month, week, day, hour, minute, "
                       "second, a period like 30s, 5min or 6h, or a path like .data.city",
                       (int)text.len, text.at);
    if (p.period.length_s > 0 && DAY_S % p.period.length_s != 0)
        return es_fail(err, ESDB_EUSAGE, "a day cannot be divided into periods of %.*s", (int)text.len, text.at);
    p.shows_field = find_shown_field(text, &p.path);
    int rc = p.kind == ES_PART_PATH ? es_path_parse_option(text, &p.path, err) : 0;
    if (rc < 0)
        return rc;
    t->part[t->parts++] = p;
    return 0;
}

/* A key ends at a comma outside strings and brackets. In a path like data.Order #, jq's signs mean nothing. */
static size_t first_key_length(struct esdb_text keys) {
    ptrdiff_t depth = 0;
    if (es_begins_with_bare_path(keys))
        return es_path_length_in_list(keys);
    for (struct es_jq_words w = {.rest = keys}; es_jq_words_next(&w);) {
        depth += es_jq_word_is_among(w.word, "( [ {");
        depth -= es_jq_word_is_among(w.word, ") ] }");
        if (depth <= 0 && es_jq_word_is(w.word, ","))
            return (size_t)(w.word.text.at - keys.at);
    }
    return keys.len;
}

static int add_parts(struct es_tally_plan *t, struct esdb_text keys, struct esdb_error *err) {
    for (;;) {
        size_t len = first_key_length(keys);
        int rc = add_part(t, (struct esdb_text){keys.at, len}, err);
        if (rc < 0 || len == keys.len)
            return rc;
        keys = (struct esdb_text){keys.at + len + 1, keys.len - len - 1};
    }
}

/* Takes a plain decimal from 0 to 100. */
static bool parse_rank(struct esdb_text percent, uint64_t *out) {
    uint64_t rank = 0, unit = ES_TALLY_PERCENT;
    size_t i = 0;
    for (; i < percent.len && i < 3 && fmt_is_digit(percent.at[i]); i++)
        rank = rank * 10 + (uint64_t)(percent.at[i] - '0') * unit;
    if (i > 0 && i + 1 < percent.len && percent.at[i] == '.')
        for (i++; i < percent.len && fmt_is_digit(percent.at[i]) && (unit /= 10) > 0; i++)
            rank += (uint64_t)(percent.at[i] - '0') * unit;
    *out = rank;
    return i > 0 && i == percent.len && rank <= 100 * ES_TALLY_PERCENT;
}

static int add_statistic(struct es_tally_plan *t, const struct es_tally_wanted *w, struct esdb_text text,
                         struct esdb_error *err) {
    struct es_tally_statistic *s = &t->statistic[t->statistics++];
    s->aggregate = es_aggregate_find(w->aggregate);
    s->text = text;
    s->is_expression = t->allows_jq && es_is_expression(text);
    assert(s->aggregate);
    s->is_time = s->aggregate->takes == ES_TAKES_STRINGS && fmt_text_is(text, "time");
    s->shows_field = s->aggregate == es_aggregate_find("distinct") && find_shown_field(text, &s->path);
    if (!w->percent.at)
        snprintf(s->name, sizeof s->name, "%s", w->aggregate);
    else if (parse_rank(w->percent, &s->rank))
        snprintf(s->name, sizeof s->name, "p%.*s", (int)w->percent.len, w->percent.at);
    else
        return es_fail(err, ESDB_EUSAGE, "'%.*s' is not a number from 0 to 100, like 99 or 99.9", (int)w->percent.len,
                       w->percent.at);
    return s->is_expression || s->is_time ? 0 : es_path_parse_option(text, &s->path, err);
}

/* ---- expressions ---- */

/* Collects all outputs before anything else runs, because in jq 1.6 a ? also catches the errors of what consumes them. Each
 * expression has a line of its own, because it may end in a comment, and because jq's errors quote the line. */
static void put_collected(struct es_buffer *b, struct esdb_text expression) {
    es_buffer_printf(b, "([(\n%.*s\n)])", (int)expression.len, expression.at);
}

/* The combinations can be countless, so they are made by jq, which limits time and output. */
static void put_combinations(const struct es_tally_plan *t, const struct esdb_text *keys, struct es_buffer *b) {
    es_buffer_add_string(b, "({");
    for (size_t i = 0; i < t->key_expressions; i++) {
        es_buffer_printf(b, "%sk%zu:", i > 0 ? "," : "", i);
        put_collected(b, keys[i]);
    }
    es_buffer_add_string(b, "}|[{");
    for (size_t i = 0; i < t->key_expressions; i++)
        es_buffer_printf(b, "%sk%zu:.k%zu[]", i > 0 ? "," : "", i, i);
    es_buffer_add_string(b, "}])");
}

/* The program outputs one line for an event: its position, its keys, and the values of each statistic that is an expression.
 * Unless exactly one part of the key is an expression, there is an object for each combination of their values:
 *     [7,["a","b"],[12]]
 *     [7,[{"k0":"a","k1":1},{"k0":"b","k1":1}],[12]] */
static int write_jq_program(struct es_tally_plan *t) {
    struct es_buffer *b = &t->jq_program;
    struct esdb_text keys[ES_TALLY_PARTS_MAX] = {0};
    size_t values = 0;
    for (size_t i = 0; i < t->parts; i++)
        if (t->part[i].kind == ES_PART_EXPRESSION)
            keys[t->key_expressions++] = t->part[i].text;
    es_buffer_add_string(b, "[.position,");
    if (t->key_expressions == 1)
        put_collected(b, keys[0]);
    else
        put_combinations(t, keys, b);
    for (size_t i = 0; i < t->statistics; i++)
        if (t->statistic[i].is_expression) {
            es_buffer_add_string(b, ",");
            put_collected(b, t->statistic[i].text);
            values++;
        }
    es_buffer_add(b, "]", sizeof "]");
    if (t->key_expressions + values == 0 && !b->failed)
        es_buffer_clear(b);
    return es_buffer_check(b);
}

/* Only libjq explains syntax errors, when it gets the whole program. */
static int compile_expression(struct es_tally_plan *t, struct esdb_text text, struct es_predicate **out) {
    int rc = es_predicate_compile(text, out, NULL);
    t->is_native &= rc == 0;
    return rc == -ENOMEM ? rc : 0;
}

static int compile_expressions(struct es_tally_plan *t) {
    t->is_native = true;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < t->statistics; i++)
        if (t->statistic[i].is_expression)
            rc = compile_expression(t, t->statistic[i].text, &t->statistic[i].native);
    for (size_t i = 0; rc == 0 && i < t->parts; i++)
        if (t->part[i].kind == ES_PART_EXPRESSION)
            rc = compile_expression(t, t->part[i].text, &t->part[i].native);
    return rc == 0 ? write_jq_program(t) : rc;
}

/* ---- the plan ---- */

static struct esdb_text copy_text(char **at, struct esdb_text text) {
    struct esdb_text copy = {*at, text.len};
    if (text.len > 0)
        memcpy(*at, text.at, text.len);
    *at += text.len;
    return copy;
}

int es_tally_plan_init(struct es_tally_plan *t, const struct es_tally_request *r, bool allows_jq,
                       struct esdb_error *err) {
    size_t size = r->keys.len + 1;
    assert(r->statistics <= ES_TALLY_STATISTICS_MAX);
    for (size_t i = 0; i < r->statistics; i++)
        size += r->statistic[i].text.len;
    char *at = t->program = es_malloc(size);
    if (!at)
        return es_fail(err, -ENOMEM, "tally");
    t->allows_jq = allows_jq;
    int rc = r->keys.at ? add_parts(t, copy_text(&at, r->keys), err) : 0;
    if (rc == 0)
        name_parts(t);
    for (size_t i = 0; rc == 0 && i < r->statistics; i++)
        rc = add_statistic(t, &r->statistic[i], copy_text(&at, r->statistic[i].text), err);
    if (rc == 0)
        rename_statistics(t);
    if (rc == 0 && allows_jq && compile_expressions(t) < 0)
        rc = es_fail(err, -ENOMEM, "tally");
    return rc;
}

void es_tally_plan_release(struct es_tally_plan *t) {
    for (size_t i = 0; i < t->parts; i++)
        es_predicate_close(t->part[i].native);
    for (size_t i = 0; i < t->statistics; i++)
        es_predicate_close(t->statistic[i].native);
    es_buffer_release(&t->jq_program);
    free(t->program);
}

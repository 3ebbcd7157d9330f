/* tally_plan.c: see tally_plan.h. */
#include "libcore/fold/tally_plan.h"

#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/filter/syntax/lexer.h"
#include "libcore/os/memory_budget.h"

#define MINUTE_US 60000000u
#define QUARTER_US (15 * MINUTE_US) /* zone offsets change only at multiples of 15 minutes */

static const struct es_tally_period *find_period(struct esdb_text word) {
    static const struct es_tally_period periods[] = {
        {"year", "%Y", QUARTER_US},
        {"month", "%Y-%m", QUARTER_US},
        {"week", "%G-W%V", QUARTER_US}, /* ISO 8601: from Monday, in the year of its Thursday */
        {"day", "%Y-%m-%d", QUARTER_US},
        {"hour", "%Y-%m-%dT%H", QUARTER_US},
        {"minute", "%Y-%m-%dT%H:%M", MINUTE_US},
    };
    for (size_t i = 0; i < sizeof periods / sizeof *periods; i++)
        if (fmt_text_is(word, periods[i].name))
            return &periods[i];
    return NULL;
}

/* A mistyped word or path is no expression, so that it gets an error instead of a group of nulls. */
static bool is_expression(struct esdb_text text) {
    struct es_jq_words w = {.rest = text};
    struct es_path path;
    if (text.len == 0 || es_path_parse(text, &path, NULL) == 0 || !es_jq_words_next(&w))
        return false;
    return (w.word.kind != ES_JQ_WORD_NAME && w.word.kind != ES_JQ_WORD_PATH) || es_jq_words_next(&w);
}

/* Names an expression after its place among the keys. Names a path after its last member, or after the whole path if that name is taken. */
static void name_part(struct es_tally_plan *t, struct es_tally_part *p, struct esdb_text text) {
    struct esdb_text name = text;
    char numbered[sizeof p->name];
    if (p->kind == ES_PART_EXPRESSION) {
        snprintf(numbered, sizeof numbered, "key%zu", t->parts + 1);
        name = fmt_text(numbered);
    }
    if (p->kind == ES_PART_PATH && *text.at == '.') {
        name = (struct esdb_text){text.at + 1, text.len - 1};
        struct esdb_text last = p->path.count > 0 ? p->path.step[p->path.count - 1].name : (struct esdb_text){NULL, 0};
        if (last.at)
            name = last;
    }
    bool taken = fmt_text_is(name, "count") || fmt_text_is(name, "sum");
    for (size_t i = 0; i < t->parts; i++)
        taken |= fmt_text_is(name, t->part[i].name);
    if (taken)
        name = text;
    snprintf(p->name, sizeof p->name, "%.*s", (int)name.len, name.at);
}

static int add_part(struct es_tally_plan *t, struct esdb_text text, struct esdb_error *err) {
    static const char *const fields[][2] = {{"type", ".event_type"}, {"stream", ".stream_id"}};
    struct es_tally_part p = {.kind = ES_PART_PATH, .text = text, .period = find_period(text)};
    struct esdb_text path = text;
    if (t->parts == ES_TALLY_PARTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "a key has at most %u parts", ES_TALLY_PARTS_MAX);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        if (fmt_text_is(text, fields[i][0]))
            path = fmt_text(fields[i][1]);
    if (p.period)
        p.kind = ES_PART_TIME;
    else if (fmt_text_is(text, "category"))
        p.kind = ES_PART_CATEGORY;
    else if (t->allows_jq && is_expression(text))
        p.kind = ES_PART_EXPRESSION;
    else if (path.len == 0 || *path.at != '.')
        return es_fail(err, ESDB_EUSAGE,
                       "'%.*s' is not a valid key; use type, stream, category, year, month, week, day, hour, minute, "
                       "or a path like .data.city",
                       (int)text.len, text.at);
    int rc = p.kind == ES_PART_PATH ? es_path_parse(path, &p.path, err) : 0;
    if (rc < 0)
        return rc;
    name_part(t, &p, text);
    t->part[t->parts++] = p;
    return 0;
}

/* Splits the keys at commas outside strings and brackets. */
static int add_parts(struct es_tally_plan *t, struct esdb_text keys, struct esdb_error *err) {
    struct es_jq_words w = {.rest = keys};
    const char *begin = keys.at;
    ptrdiff_t depth = 0;
    while (es_jq_words_next(&w)) {
        depth += es_jq_word_is(w.word, "(") || es_jq_word_is(w.word, "[") || es_jq_word_is(w.word, "{");
        depth -= es_jq_word_is(w.word, ")") || es_jq_word_is(w.word, "]") || es_jq_word_is(w.word, "}");
        if (depth > 0 || !es_jq_word_is(w.word, ","))
            continue;
        int rc = add_part(t, (struct esdb_text){begin, (size_t)(w.word.text.at - begin)}, err);
        if (rc < 0)
            return rc;
        begin = w.word.text.at + 1;
    }
    return add_part(t, (struct esdb_text){begin, (size_t)(keys.at + keys.len - begin)}, err);
}

/* The program outputs one line for an event, with an object for each combination of the values of the keys:
 *     {"position":7,"keys":[{"k0":"a"},{"k0":"b"}],"sum":[12]}
 * Each expression has a line of its own, because it may end in a comment, and because jq's errors quote the line. */
static int write_jq_program(struct es_tally_plan *t) {
    struct es_buffer *b = &t->jq_program;
    size_t count = 0;
    es_buffer_add_string(b, "{position:.position,keys:[{");
    for (size_t i = 0; i < t->parts; i++) {
        const struct es_tally_part *p = &t->part[i];
        if (p->kind == ES_PART_EXPRESSION)
            es_buffer_printf(b, "%sk%zu:(\n%.*s\n)", count++ > 0 ? "," : "", i, (int)p->text.len, p->text.at);
    }
    es_buffer_add_string(b, "}],sum:[");
    if (t->sums_expression)
        es_buffer_printf(b, "\n%.*s\n", (int)t->sum_text.len, t->sum_text.at);
    es_buffer_add(b, "]}", sizeof "]}");
    if (count == 0 && !t->sums_expression)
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
    int rc = t->sums_expression ? compile_expression(t, t->sum_text, &t->native_sum) : 0;
    for (size_t i = 0; rc == 0 && i < t->parts; i++)
        if (t->part[i].kind == ES_PART_EXPRESSION)
            rc = compile_expression(t, t->part[i].text, &t->part[i].native);
    return rc == 0 ? write_jq_program(t) : rc;
}

int es_tally_plan_init(struct es_tally_plan *t, struct esdb_text keys, struct esdb_text sum, bool allows_jq,
                       struct esdb_error *err) {
    if (!(t->program = es_malloc(keys.len + sum.len + 1)))
        return es_fail(err, -ENOMEM, "tally");
    memcpy(t->program, keys.at, keys.len);
    if (sum.at)
        t->sum_text = (struct esdb_text){memcpy(t->program + keys.len, sum.at, sum.len), sum.len};
    t->allows_jq = allows_jq;
    t->sums_expression = allows_jq && is_expression(t->sum_text);
    int rc = add_parts(t, (struct esdb_text){t->program, keys.len}, err);
    if (rc == 0 && t->sum_text.at && !t->sums_expression)
        rc = es_path_parse(t->sum_text, &t->sum, err);
    if (rc == 0 && allows_jq && compile_expressions(t) < 0)
        rc = es_fail(err, -ENOMEM, "tally");
    return rc;
}

void es_tally_plan_release(struct es_tally_plan *t) {
    for (size_t i = 0; i < t->parts; i++)
        es_predicate_close(t->part[i].native);
    es_predicate_close(t->native_sum);
    es_buffer_release(&t->jq_program);
    free(t->program);
}

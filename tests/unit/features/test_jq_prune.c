/* Pruned events: what known programs get, and that libjq answers random programs for a pruned event exactly as for the whole
 * one, error messages included. SEED=N sets the seed; PROGRAMS=N sets the number of programs for each purpose. */
#include "tests/unit/libjq_leaks.h"
#include "tests/unit/store_fixture.h"

#include <jq.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/event_json.h"
#include "libcore/filter/prune/pruner.h"

#define EVENTS_PER_PROGRAM 60
#define OUTPUTS_MAX 200

static struct esdb_event event_with(const char *data) {
    return (struct esdb_event){.position = 7,
                               .stream_id = FMT_TEXT("s\"1"),
                               .event_id = FMT_TEXT("i"),
                               .event_type = FMT_TEXT("T"),
                               .data = test_text(data)};
}

/* Returns a line without its newline, which the caller frees. Without a pruner, it is the whole event. */
static char *line_of(const struct es_pruner *p, const struct esdb_event *e) {
    struct es_buffer line = {0};
    assert_int_equal(p ? es_pruner_put(p, e, '\t', &line) : es_event_json(e, &line), 0);
    line.len--;
    return es_buffer_take(&line);
}

/* ---- known programs ---- */

#define DATA "{\"a\":{\"x\":1,\"y\":2},\"b\":[{\"x\":3,\"y\":4},5],\"c\":\"t\"}"
#define ONLY(members) "{\"data\":{" members "}}"
#define WHOLE NULL

static void check_line(enum es_jq_purpose purpose, const char *program, const char *data, const char *expected) {
    struct esdb_event e = event_with(data);
    struct es_pruner *p = es_pruner_open(test_text(program), purpose);
    char *line = line_of(p, &e), *whole = line_of(NULL, &e);
    if (strcmp(line, expected ? expected : whole) != 0)
        fail_msg("%s gets %s", program, line);
    free(line);
    free(whole);
    es_pruner_close(p);
}

static void programs_get_only_what_they_read(void **state) {
    (void)state;
    static const char *const rows[][2] = {
        {"1 # a comment", "{}"},
        {"{position, s: .stream_id}", "{\"position\":7,\"stream_id\":\"s\\\"1\"}"},
        {".data.c | test(\"t\"; \"i\")", ONLY("\"c\":\"t\"")},
        {"\"c\" as $k | {\"n\":[-1e3]} as $n | .data[$k]", ONLY("\"c\":\"t\"")},
        {".data.b | map(.x) | add", ONLY("\"b\":[{\"x\":3},5]")},
        {".data | keys", ONLY("\"a\":0,\"b\":0,\"c\":0")},
        {"if .data.a then .data.b | type else 0 end", ONLY("\"a\":{},\"b\":[]")},
        {"def f(g): .data | g; f(.a).y", ONLY("\"a\":{\"y\":2}")},
        {". as {data: {a: {$x}}} | @sh \"\\($x)\"", ONLY("\"a\":{\"x\":1}")},
        {".data as {a: $v, c: $v} | $v.x", ONLY("\"a\":{\"x\":1},\"c\":\"t\"")},
        {".data.a as $v | 0 | path($v.x)", ONLY("\"a\":{\"x\":1,\"y\":2}")},
        {"reduce .data.b[] as $q (0; . + $q.y)", ONLY("\"b\":[{\"y\":4},5]")},
        {".data | select(.c) | .a.x", ONLY("\"c\":\"t\"") "\t" ONLY("\"a\":{\"x\":1},\"c\":\"t\"")},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        check_line(ES_JQ_PRINTS, rows[i][0], DATA, rows[i][1]);
    check_line(ES_JQ_DECIDES, "select(.data.c)", DATA, ONLY("\"c\":\"t\""));
    check_line(ES_JQ_REDUCES, ".[$event.data.c] += 1", DATA, ONLY("\"c\":\"t\""));
}

static void doubt_means_the_whole_event(void **state) {
    (void)state;
    static const char *const programs[] = {"",
                                           "..",
                                           "keys",
                                           ".data.c | unknown",
                                           "def f: .a | f; f",
                                           ".a // .b as $x | $x.c",
                                           "1 # \\\n| 2",
                                           ". as $e | def recurse: $e; 1 | ..",
                                           "def f(g; g): g; f(.a; .b)",
                                           "import \"a\" as a; 1",
                                           "\"\\("};
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        check_line(ES_JQ_PRINTS, programs[i], DATA, WHOLE);
    check_line(ES_JQ_PRINTS, ".data.a", "{\"a\":1,\"b\":\"\\ud800\"}", WHOLE);
    check_line(ES_JQ_PRINTS, ".data.a", "{\"a\":1,\"b\":}", WHOLE);
}

static void huge_programs_get_the_whole_event(void **state) {
    (void)state;
    static const char *const pieces[] = {"(", "-", ".a", "1,", "{a:", ". as $x | ", "def f: f, f; "};
    for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
        struct es_buffer program = {0};
        for (unsigned n = 0; n < 100000; n++)
            es_buffer_add_string(&program, pieces[i]);
        es_buffer_add(&program, ".b", sizeof ".b");
        check_line(ES_JQ_PRINTS, program.chars, DATA, WHOLE);
        es_buffer_release(&program);
    }
}

static void too_many_paths_get_the_enclosing_value(void **state) {
    (void)state;
    struct es_buffer program = {0};
    for (unsigned n = 0; n < ES_PLACES_MAX; n++)
        es_buffer_printf(&program, ".data.m%u, ", n);
    es_buffer_add(&program, ".data.c", sizeof ".data.c");
    check_line(ES_JQ_PRINTS, program.chars, DATA, "{\"data\":" DATA "}");
    es_buffer_release(&program);
}

/* ---- random programs and events ---- */

/* In these templates, ~ stands for an expression, ^ for a term, ` for a JSON value and & for a key. */
static const char *const terms[] = {".a",
                                    ".b",
                                    ".c",
                                    ".a",
                                    ".b",
                                    ".a?",
                                    ".a.b",
                                    ".b.c?",
                                    ".\"c\"",
                                    ".[\"a\"]",
                                    ".[]",
                                    ".[]?",
                                    ".a[]?",
                                    ".b[0]",
                                    ".[-1]",
                                    ".",
                                    "$v",
                                    "$v.a",
                                    "$w.b",
                                    "$w[]?",
                                    ".[$k]",
                                    "1",
                                    "\"a\"",
                                    "null",
                                    "f",
                                    "length",
                                    "type",
                                    "empty",
                                    "$event.data.c",
                                    "$event.metadata.a",
                                    "$event.stream_id",
                                    "$event.data_base64",
                                    ".[\"\\u0061\"]"};
static const char *const expressions[] = {"~ | ~",
                                          "^ | ~",
                                          "^ | ~",
                                          "(~) | ~",
                                          "~, ~",
                                          "~ // ~",
                                          "(~ // ~).a",
                                          "~ and ~",
                                          "~ or ~",
                                          "(^ == ^)",
                                          "(^ < (~))",
                                          "~ + ~",
                                          "(-^)",
                                          "(~)?",
                                          "(~)[]",
                                          "(~)[~]",
                                          "^[1:]",
                                          "[~]",
                                          "{a: ^ | ^, b}",
                                          "{(~): (~), $v, \"c\"}",
                                          "\"x\\(~)\"",
                                          "@json \"\\(~)\"",
                                          "@text",
                                          "if ~ then ~ else ~ end",
                                          "if ~ then ~ elif ~ then ~ else ~ end",
                                          "if ~ then ~ end",
                                          "try (~) catch .",
                                          "try ^ catch ^",
                                          "try ~",
                                          "try error(~) catch ~",
                                          "(~) as $v | ~",
                                          "^ as $w | ~",
                                          "^ as $k | ~",
                                          "(^ as [$v, {a: $w}] | ~)",
                                          "(^ as {a: $v, \"b\": [$w]} | ~)",
                                          "(^ as {$a, b: $v, c: $v} | $a | ~)",
                                          "(^ as [$v] ?// {a: $v} ?// $w | ~)",
                                          "reduce (~) as $v (~; ~)",
                                          "foreach ^ as {a: $w} (^; ~; ~)",
                                          "(label $l | ~, break $l)",
                                          "(def h: ~; def f: h; ~)",
                                          "(def g(f): ^ | f | ~; g(~))",
                                          "(def g($v; f): v, ~; g(~; ~))",
                                          "(def length: $w.a; ~)",
                                          "select(~)",
                                          "select(~) | ~",
                                          "map(~)",
                                          "any(~)",
                                          "all(~)",
                                          "any(~; ~)",
                                          "all(~; ~)",
                                          "first(~)",
                                          "last(~)",
                                          "limit(2; ~)",
                                          "nth(1; ~)",
                                          "skip(1; ~)",
                                          "add(~)",
                                          "isempty(~)",
                                          "IN(~)",
                                          "IN(~; ~)",
                                          "pow(^; ^)",
                                          "range(^ | length)",
                                          "has(~)",
                                          "keys",
                                          "keys_unsorted",
                                          "not",
                                          "first | ~",
                                          "last",
                                          "values | ~",
                                          "objects | ~",
                                          "arrays | ~",
                                          "iterables",
                                          "scalars",
                                          "strings",
                                          "tojson",
                                          "to_entries",
                                          "[..]",
                                          "add",
                                          "contains(~)",
                                          "sort_by(~)",
                                          "map_values(~)",
                                          "path(~)",
                                          "del(^)",
                                          "((~) = (~))",
                                          "(.a |= (~))",
                                          "(.[^] += ^)",
                                          "(.b //= ^)",
                                          "path(select(~))",
                                          "# ) comment\n~"};
static const char *const scalars[] = {"null", "true",  "false", "0",           "1",  "2.50",
                                      "1e1",  "\"a\"", "\"b\"", "\"\\\"},é\"", "[]", "{}"};
static const char *const containers[] = {
    "{\"a\":`,\"b\":`,\"c\":`}", "{\"c\":`,\"z\":1,\"b\":`,\"a\":`}", "{&:`,&:`,&:`}", "{&:`}", "[`,`]", "[`]"};
static const char *const keys[] = {"\"a\"", "\"b\"", "\"c\"", "\"ab\"", "\"\\u0061\"", "\"\""};

static unsigned seed;

static size_t below(size_t limit) {
    return (size_t)rand_r(&seed) % limit;
}
#define ONE_OF(list) (list)[below(sizeof(list) / sizeof *(list))]

static void expand(const char *template, int depth, struct es_buffer *out) {
    for (const char *c = template; *c; c++) {
        if (*c == '~' && depth > 0 && below(4) > 0)
            expand(ONE_OF(expressions), depth - 1, out);
        else if (*c == '~' || *c == '^')
            es_buffer_printf(out, "%s ", ONE_OF(terms));
        else if (*c == '`')
            expand(depth > 0 && below(5) > 0 ? ONE_OF(containers) : ONE_OF(scalars), depth - 1, out);
        else if (*c == '&')
            es_buffer_add_string(out, ONE_OF(keys));
        else
            es_buffer_add(out, c, 1);
    }
}

static char *generate(const char *template, int depth) {
    struct es_buffer text = {0};
    expand(template, depth, &text);
    return es_buffer_take(&text);
}

static void ignore_message(void *unused, jv message) {
    (void)unused;
    jv_free(message);
}

/* NULL: this version of jq lacks something that the program uses. */
static jq_state *compile(const char *prefix, const char *program, size_t len) {
    jv text = jv_string_fmt("%s%.*s", prefix, (int)len, program);
    jq_state *jq = jq_init();
    jq_set_error_cb(jq, ignore_message, NULL);
    if (!jq_compile(jq, jv_string_value(text)))
        jq_teardown(&jq);
    jv_free(text);
    return jq;
}

/* Returns the outputs and the error as the text of an array. */
static jv answer(jq_state *jq, enum es_jq_purpose purpose, const char *line) {
    jv all = jv_array(), v = jv_parse(line);
    assert_true(jv_is_valid(v));
    jq_start(jq, v, 0);
    for (unsigned n = 0; jv_is_valid(v = jq_next(jq)) && n < OUTPUTS_MAX; n++) {
        all = jv_array_append(all, purpose == ES_JQ_DECIDES ? jv_number(jv_get_kind(v)) : jv_copy(v));
        jv_free(v);
    }
    if (!jv_is_valid(v) && jv_invalid_has_msg(jv_copy(v)))
        all = jv_array_append(all, JV_OBJECT(jv_string("error"), jv_invalid_get_msg(jv_copy(v))));
    jv_free(v);
    return jv_dump_string(all, 0);
}

struct trial {
    enum es_jq_purpose purpose;
    char *program;
    struct es_pruner *pruner;
    jq_state *jq, *guard;
    unsigned long compared, pruned;
};

static jv pruned_answer(const struct trial *t, char *line) {
    const char *for_guard = t->guard ? strsep(&line, "\t") : "";
    if (*for_guard) {
        jv outputs = answer(t->guard, ES_JQ_DECIDES, for_guard);
        if (strcmp(jv_string_value(outputs), "[]") == 0)
            return outputs;
        jv_free(outputs);
    }
    return answer(t->jq, t->purpose, line);
}

/* jq 1.6 lets `catch` see labels, which it numbers across all inputs. */
static bool shows_label(jv text) {
    return strstr(jv_string_value(text), "__jq") != NULL;
}

static void compare_on_random_event(struct trial *t) {
    char *data = generate("`", 3), *metadata = generate("`", 1);
    struct esdb_event e = event_with(data);
    e.binary = below(30) == 0;
    if (below(2))
        e.metadata = test_text(metadata);
    char *whole = line_of(NULL, &e), *line = line_of(t->pruner, &e);
    t->compared++;
    t->pruned += !strstr(line, data);
    jv expected = answer(t->jq, t->purpose, whole), got = pruned_answer(t, line);
    if (strcmp(jv_string_value(expected), jv_string_value(got)) != 0 && !shows_label(expected))
        fail_msg("%s\n%s gives %s\n%s gives %s", t->program, whole, jv_string_value(expected), line,
                 jv_string_value(got));
    jv_free(expected);
    jv_free(got);
    free(whole);
    free(line);
    free(data);
    free(metadata);
}

/* `prefix` is only for libjq. */
static void compare_random_programs(enum es_jq_purpose purpose, const char *prefix, const char *template) {
    unsigned long programs = getenv("PROGRAMS") ? strtoul(getenv("PROGRAMS"), NULL, 10) : 30;
    struct trial t = {.purpose = purpose};
    for (unsigned long i = 0; i < programs; i++) {
        t.program = generate(template, 1 + (int)below(3));
        t.pruner = es_pruner_open(test_text(t.program), purpose);
        t.jq = compile(prefix, t.program, strlen(t.program));
        if (t.jq && es_pruner_guard_len(t.pruner) > 0) {
            t.guard = compile(prefix, t.program, es_pruner_guard_len(t.pruner));
            assert_non_null(t.guard);
        }
        for (unsigned n = 0; t.jq && n < EVENTS_PER_PROGRAM; n++)
            compare_on_random_event(&t);
        jq_teardown(&t.jq);
        jq_teardown(&t.guard);
        es_pruner_close(t.pruner);
        free(t.program);
    }
    print_message("%lu comparisons, %lu with pruned data\n", t.compared, t.pruned);
    assert_true(t.pruned > t.compared / 20);
}

#define NAMES "\"b\" as $k | $event.data as $v | ($v.c? // null) as $w | def f: .b; "

static void random_conditions_decide_the_same(void **state) {
    skip_if_quick();
    (void)state;
    compare_random_programs(ES_JQ_DECIDES, "", ". as $event | " NAMES ".data | ~");
}

static void random_programs_print_the_same(void **state) {
    skip_if_quick();
    (void)state;
    compare_random_programs(ES_JQ_PRINTS, "", ". as $event | " NAMES ".data | ~ | ~");
}

static void random_guards_stop_only_events_without_an_answer(void **state) {
    skip_if_quick();
    (void)state;
    compare_random_programs(ES_JQ_PRINTS, "", ". as $event | " NAMES ".data | ~ | select(~) | ~");
}

static void random_reducers_give_the_same_states(void **state) {
    skip_if_quick();
    (void)state;
    compare_random_programs(ES_JQ_REDUCES, ". as $event | {a: {b: 1}, b: [2]} | ", NAMES "~");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(programs_get_only_what_they_read),
        cmocka_unit_test(doubt_means_the_whole_event),
        cmocka_unit_test(huge_programs_get_the_whole_event),
        cmocka_unit_test(too_many_paths_get_the_enclosing_value),
        cmocka_unit_test(random_conditions_decide_the_same),
        cmocka_unit_test(random_programs_print_the_same),
        cmocka_unit_test(random_guards_stop_only_events_without_an_answer),
        cmocka_unit_test(random_reducers_give_the_same_states),
    };
    seed = (unsigned)test_choose_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

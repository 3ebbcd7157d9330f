/* Compares what the helper's native evaluation makes of regular expressions with the outputs of libjq, byte for byte.
 * SEED=N sets the seed, ROUNDS=N the amount of work, and LD_LIBRARY_PATH the version of libjq. */
#include <jq.h>

#include "libcore/filter/native/input.h"
#include "libcore/filter/native/required_text.h"
#include "tests/unit/libjq_leaks.h"
#include "tests/unit/store_fixture.h"

/* The helper's own objects are never built with sanitizers. */
#include "cmd/helpers/jq/native_program.c"
#include "cmd/helpers/jq/oniguruma.c"

#define DEFAULT_ROUNDS 15u
#define PROGRAMS 60 /* compiled into one: libjq takes long for any */
#define TEXTS 40

#define PICK(list) (list)[test_random() % (sizeof(list) / sizeof *(list))]

/* ---- random programs and texts, with the escapes of JSON ---- */

static void add_pattern(struct es_buffer *b, unsigned depth) {
    static const char *const atoms[] = {"a",       "b",     "A",        "é",     "ß",     "😀",    " ",
                                        "1",       ".",     ".",        "\\\\w", "\\\\d", "\\\\s", "\\\\S",
                                        "[a-c]",   "[^a]",  "\\\\p{L}", "\\\"",  "\\\\n", "ss",    "\\u0000",
                                        "\\\\xc3", "\\\\X", "\\\\1",    "[",     "#"};
    static const char *const anchors[] = {"^",     "$",     "\\\\b",  "\\\\B",  "\\\\A", "\\\\z",
                                          "\\\\G", "\\\\K", "(?<=a)", "(?<!b)", "|",     ""};
    static const char *const openers[] = {"(", "(", "(?:", "(?<x>", "(?<x>", "(?<y>", "(?<é>", "(?=", "(?!", "(?i:"};
    static const char *const repeats[] = {"", "", "", "", "+", "+", "*", "?", "+?", "{2}"};

    for (uint64_t parts = 1 + test_random() % 3; parts > 0; parts--) {
        uint64_t choice = test_random() % 10;

        if (choice < 2) {
            es_buffer_add_string(b, PICK(anchors));
            continue;
        }
        if (choice < 5 && depth < 2) {
            es_buffer_add_string(b, PICK(openers));
            add_pattern(b, depth + 1);
            es_buffer_add_string(b, ")");
        } else {
            es_buffer_add_string(b, PICK(atoms));
        }
        es_buffer_add_string(b, PICK(repeats));
    }
}

static void add_flags(struct es_buffer *b) {
    es_buffer_add_string(b, "; \"");
    for (uint64_t count = test_random() % 4; count > 0; count--)
        es_buffer_add(b, &"ggggiixnmsplq"[test_random() % 13], 1);
    es_buffer_add_string(b, "\"");
}

/* scan has no flags here, because jq 1.6 would refuse the whole program. */
static char *random_program(void) {
    static const char *const names[] = {"test", "match", "capture", "scan", "splits", "split", "sub", "gsub", "gsub"};
    static const char *const replacements[] = {
        "\"\"",   "\"-\"",          "\"é\\n\"", "\"<\\(.x)>\"", ".x",
        "tojson", "(\"1\", \"2\")", "empty",    "length",       "(.y // \"a\" | sub(\"a\"; \"b\"))"};
    static const char *const looking_back[] = {"^.", "\\\\b\\\\w", "\\\\B.", "(?<=a).", "(?<!a)[ab]", "\\\\G."};
    const char *name = PICK(names);
    struct es_buffer b = {0};

    es_buffer_printf(&b, "%s(\"", name);
    if (test_random() % 6 == 0)
        es_buffer_add_string(&b, PICK(looking_back));
    else
        add_pattern(&b, 0);
    es_buffer_add_string(&b, "\"");
    if (strstr(name, "sub"))
        es_buffer_printf(&b, "; %s", PICK(replacements));
    if (strcmp(name, "scan") != 0 && test_random() % 4 > 0)
        add_flags(&b);
    else if (strcmp(name, "scan") != 0 && test_random() % 2)
        es_buffer_add_string(&b, "; null");
    es_buffer_add_string(&b, ")");
    return es_buffer_take(&b);
}

static char *random_input(void) {
    static const char *const pieces[] = {"a", "a", "a", "b",  "b",    "A",   "é",    "É",       "ß",        "ss",
                                         " ", " ", "1", "😀", "\\\"", "\\n", "\\\\", "\\u0000", "e\\u0301", "\x7f"};
    static const char *const others[] = {"null", "1", "[\"a\"]", "\"a\\ud800\"", "\"a\xff\"", "\"a"};
    struct es_buffer b = {0};

    if (test_random() % 30 == 0)
        return strdup(PICK(others));
    es_buffer_add_string(&b, "\"");
    for (uint64_t count = test_random() % 12; count > 0; count--)
        es_buffer_add_string(&b, PICK(pieces));
    es_buffer_add_string(&b, "\"");
    return es_buffer_take(&b);
}

/* ---- comparing ---- */

/* The input of the one program is the number of a program, and the input for that. */
static jq_state *open_all(const char *const *programs, size_t count) {
    struct es_buffer all = {0};
    jq_state *jq = jq_init();

    for (size_t i = 0; i < count; i++)
        es_buffer_printf(&all, "%s(select(.[0] == %zu) | .[1] | %s)", i > 0 ? "," : "", i, programs[i]);

    char *text = es_buffer_take(&all);

    assert_true(jq_compile(jq, text));
    free(text);
    return jq;
}

/* Returns whether an output is neither false nor null. A failure is a last line that no evaluation can print. */
static bool run_libjq(jq_state *jq, size_t program, const char *input, struct es_buffer *lines) {
    bool passes = false;
    jv v = jv_parse(input);

    assert_true(jv_is_valid(v));
    jq_start(jq, jv_array_append(jv_array_append(jv_array(), jv_number((double)program)), v), 0);
    while (jv_is_valid(v = jq_next(jq))) {
        passes |= jv_get_kind(v) > JV_KIND_FALSE;
        v = jv_dump_string(v, 0);
        es_buffer_printf(lines, "%s\n", jv_string_value(v));
        jv_free(v);
    }
    if (jv_invalid_has_msg(v))
        es_buffer_add_string(lines, "(fails)\n");
    return passes;
}

/* Returns whether there was a native answer. Otherwise libjq is not asked: gsub of jq 1.6 may never end. */
static bool compare(jq_state *jq, size_t number, const char *program, struct native_program *p, const char *input) {
    struct esdb_text lines = native_program_print(p, fmt_text(input));
    struct es_buffer expected = {0};

    if (!lines.at)
        return false;
    bool passes = run_libjq(jq, number, input, &expected);

    if (lines.len != expected.len || (lines.len > 0 && memcmp(lines.at, expected.at, lines.len) != 0))
        fail_msg("%s | %s\nnative: %.*s\nlibjq:  %.*s", input, program, (int)lines.len, lines.at, (int)expected.len,
                 expected.chars);
    assert_int_equal(native_program_select(p, fmt_text(input), &(struct es_mixed_types){0}),
                     passes ? ES_PREDICATE_YES : ES_PREDICATE_NO);
    es_buffer_release(&expected);
    return true;
}

static unsigned compare_on_random_inputs(jq_state *jq, size_t number, const char *program) {
    struct native_program *p = native_program_open(fmt_text(program), false);
    unsigned answered = 0;

    for (unsigned i = 0; p && i < TEXTS; i++) {
        char *input = random_input();

        answered += compare(jq, number, program, p, input);
        free(input);
    }
    native_program_close(p);
    return answered;
}

static void random_expressions_give_what_libjq_gives(void **state) {
    unsigned long rounds = getenv("ROUNDS") ? strtoul(getenv("ROUNDS"), NULL, 10) : DEFAULT_ROUNDS, answered = 0;

    (void)state;
    for (unsigned long round = 0; round < rounds; round++) {
        char *programs[PROGRAMS];

        for (size_t i = 0; i < PROGRAMS; i++)
            programs[i] = random_program();
        jq_state *jq = open_all((const char *const *)programs, PROGRAMS);

        for (size_t i = 0; i < PROGRAMS; i++) {
            answered += compare_on_random_inputs(jq, i, programs[i]);
            free(programs[i]);
        }
        jq_teardown(&jq);
    }
    print_message("%lu of %lu answered natively\n", answered, rounds * PROGRAMS * TEXTS);
    assert_true(answered > rounds * PROGRAMS * TEXTS / 3);
}

static void usual_expressions_do_not_need_libjq(void **state) {
    static const char input[] = "{\"data\":\" 10.0.0.1 - zoë \\\"GET /a/17?x=1 HTTP/1.1\\\" 503 12 \"}";
    static const char *const programs[] = {
        ".data | test(\"\\\" 50[0-9] \")",
        ".data | test(\"get|post\"; \"i\") and (test(\"^#\") | not)",
        "\"ë+\" as $re | .data | test($re), test(\"zo\\($re) \"), test(\"^\" + $re)",
        ".data | capture(\"\\\" (?<s>[0-9]+) (?<rest>-)?\").s | tonumber",
        "[.data | capture(\"(?<missing>POST)\")]",
        ".data | match(\"(\\\\w+) (?<path>/\\\\S*)\") | ., .captures[1].string",
        "[.data | match(\"\\\\d+\"; \"g\").offset]",
        ".data | scan(\"\\\\d+\"), scan(\"(\\\\w)=(\\\\w)\")",
        ".data | split(\" +\"; null)[3], splits(\"/\"), split(\".\")",
        ".data | sub(\"^\"; \">\") | gsub(\"^\\\\s+|\\\\s+$\"; \"\")",
        ".data |= gsub(\"(?<n>[0-9]+)\"; \"<\\(.n)>\")",
    };
    const size_t count = sizeof programs / sizeof *programs;
    jq_state *jq = open_all(programs, count);

    (void)state;
    for (size_t i = 0; i < count; i++) {
        struct native_program *p = native_program_open(fmt_text(programs[i]), false);

        if (!p || !compare(jq, i, programs[i], p, input))
            fail_msg("left to libjq: %s", programs[i]);
        native_program_close(p);
    }
    jq_teardown(&jq);
}

static void what_is_in_doubt_is_left_to_libjq(void **state) {
    static const char *const programs[] = {"test(\"(\")", "test(\"a\"; \"q\")", "test(.)",
                                           "capture(\"(?<x>a)(?<x>b)\")"};
    static const char *const on_input[] = {"gsub(\"^a\"; \"\")", "gsub(\"b*\"; \"-\")", "[match(\"\"; \"g\")]",
                                           "sub(\"a\"; \"1\", \"2\")", "length | test(\"a+\")"};

    (void)state;
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        assert_null(native_program_open(fmt_text(programs[i]), false));
    for (size_t i = 0; i < sizeof on_input / sizeof *on_input; i++) {
        struct native_program *p = native_program_open(fmt_text(on_input[i]), false);

        assert_non_null(p);
        assert_null(native_program_print(p, FMT_TEXT("\"aab\"")).at);
        assert_int_equal(native_program_select(p, FMT_TEXT("\"aab\""), &(struct es_mixed_types){0}), ES_PREDICATE_ASK);
        native_program_close(p);
    }
}

/* Returns for how many inputs the library alone has answered. */
static unsigned compare_ruling_out(jq_state *jq, size_t number, const char *program) {
    struct es_buffer text = {0}, lines = {0};
    struct es_predicate *p = NULL;
    unsigned answered = 0;

    es_buffer_printf(&text, ".data | %s", program);
    es_predicate_compile(es_buffer_text(&text), &p, NULL);
    for (unsigned i = 0; p && i < TEXTS; i++) {
        char *input = random_input();
        struct esdb_event e = {.data = fmt_text(input)};
        int verdict = es_jq_can_read_json(e.data) ? es_predicate_eval(p, &e) : ES_PREDICATE_ASK;

        es_buffer_clear(&lines);
        if (verdict != ES_PREDICATE_ASK) {
            run_libjq(jq, number, input, &lines);
            if (!fmt_text_is(es_buffer_text(&lines), verdict == ES_PREDICATE_YES ? "true\n" : "false\n"))
                fail_msg("%s | %s\nlibjq: %.*s", input, program, (int)lines.len, lines.chars);
            answered++;
        }
        free(input);
    }
    es_predicate_close(p);
    es_buffer_release(&text);
    es_buffer_release(&lines);
    return answered;
}

static char *random_test(void) {
    static const char *const parts[] = {"a", "aa", "aaa",   "ab",    "éa",    "ss ",       "ß",        "😀",   "b",
                                        ".", "*",  "?",     "+",     "+?",    "{0}",       "{0,1}",    "{",    "{2,1}",
                                        "(", ")",  "(a|b)", "(?:a)", "(?i)",  "|",         "^",        "$",    "\\\\b",
                                        "[", "]",  "[a-b]", "[b-a]", "[^a-]", "[\\\\d-a]", "\\\\\\\\", "\\\\", "\\\\w"};
    struct es_buffer b = {0};

    es_buffer_add_string(&b, "test(\"");
    for (uint64_t count = 2 + test_random() % 4; count > 0; count--)
        es_buffer_add_string(&b, test_random() % 2 ? parts[test_random() % 8] : PICK(parts));
    es_buffer_add_string(&b, "\")");
    return es_buffer_take(&b);
}

static void only_texts_that_cannot_match_are_ruled_out(void **state) {
    unsigned long rounds = getenv("ROUNDS") ? strtoul(getenv("ROUNDS"), NULL, 10) : DEFAULT_ROUNDS, answered = 0;

    (void)state;
    for (unsigned long round = 0; round < rounds; round++) {
        char *programs[PROGRAMS];

        for (size_t i = 0; i < PROGRAMS; i++)
            programs[i] = random_test();
        jq_state *jq = open_all((const char *const *)programs, PROGRAMS);

        for (size_t i = 0; i < PROGRAMS; i++) {
            answered += compare_ruling_out(jq, i, programs[i]);
            free(programs[i]);
        }
        jq_teardown(&jq);
    }
    assert_true(answered > rounds * PROGRAMS * TEXTS / 8);
}

static void the_required_text_is_the_longest_certain_one(void **state) {
    static const char *const rows[][2] = {
        {"\" 50[0-9] ", "\" 50"}, {"^GET /api/\\d+", "GET /api/"},
        {"colou?r", "colo"},      {"x(long|longer)yz", "yz"},
        {"a\\.json$", ".json"},   {"caf\u00e9*", "caf"},
        {"one|two", ""},          {"(?i)error", ""},
        {"error[", ""},           {"error{2,1}", ""},
        {"error)", ""},           {"error**", ""},
        {"(?:a|^)*error", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (!fmt_text_is(es_required_text(fmt_text(rows[i][0])), rows[i][1]))
            fail_msg("%s", rows[i][0]);
}

static void the_library_runs_no_regular_expression(void **state) {
    struct es_predicate *p;

    (void)state;
    assert_int_equal(es_predicate_compile(FMT_TEXT(".data | test(\"a+\")"), &p, NULL), ESDB_END);
    assert_int_equal(es_predicate_compile(FMT_TEXT(".data | sub(\"a\"; \"b\")"), &p, NULL), ESDB_END);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_expressions_give_what_libjq_gives),
        cmocka_unit_test(usual_expressions_do_not_need_libjq),
        cmocka_unit_test(what_is_in_doubt_is_left_to_libjq),
        cmocka_unit_test(only_texts_that_cannot_match_are_ruled_out),
        cmocka_unit_test(the_required_text_is_the_longest_certain_one),
        cmocka_unit_test(the_library_runs_no_regular_expression),
    };

    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

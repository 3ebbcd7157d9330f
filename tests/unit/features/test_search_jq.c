/* Compares the searches of -E with the jq condition that they are saved as: what the helper answers, with its errors, and what
 * the requirements decide without it. SEED=N sets the seed, PAIRS=N the number of comparisons, and LD_LIBRARY_PATH the libjq. */
#include <jq.h>

#include "format/text/base64.h"
#include "libcore/filter/grep.h"
#include "libcore/filter/libjq/jq_search.h"
#include "libcore/filter/native/requirements.h"
#include "tests/unit/libjq_leaks.h"
#include "tests/unit/store_fixture.h"

/* The helper's own objects are never built with sanitizers. */
#include "cmd/helpers/jq/bytes.c"
#include "cmd/helpers/jq/reason.c"
#include "cmd/helpers/jq/searches.c"

#define DEFAULT_PAIRS 10000u
#define TEXTS 20 /* for each search */

#define PICK(list) (list)[test_random() % (sizeof(list) / sizeof *(list))]

/* ---- random patterns and data ---- */

static void add_pattern(struct es_buffer *b, unsigned depth) {
    static const char *const letters[] = {"a", "a",  "b", "ab", "A", "s", "ss",  "k",   "1",
                                          " ", "\"", "/", ":",  "é", "ß", "\\.", "\\\\"};
    static const char *const classes[] = {".",
                                          "\\w",
                                          "\\W",
                                          "\\d",
                                          "\\D",
                                          "\\s",
                                          "\\S",
                                          "[a-c]",
                                          "[^a]",
                                          "[^A-Z1]",
                                          "[0-9.-]",
                                          "[\\w/]",
                                          "[^\\W]",
                                          "[aß]",
                                          "[^é]",
                                          "[[:upper:]]",
                                          "[^[:lower:]]",
                                          "[[:alpha:]-]",
                                          "[[:space:][:digit:]]",
                                          "[[:alnum:]]",
                                          "[[:xdigit:]]",
                                          "[:digit:]"};
    static const char *const unusual[] = {"\\n", "\n", "\\1", "\\<", "{,2}",   "(?i)",  "(?<=a)",      "(?!b)",
                                          "[",   "]",  ")",   "*",   "\\p{x}", "[b-a]", "\xef\xbf\xbd"};
    static const char *const separators[] = {"|", "|", "|", "^", "$", "\\b", ""};
    static const char *const repeats[] = {"+",   "+",     "*",    "?",    "+?",   "{2}",
                                          "{0}", "{1,2}", "{2,}", "{33}", "{2}?", "++"};

    for (uint64_t parts = 1 + test_random() % 4; parts > 0; parts--) {
        const uint64_t choice = test_random() % 40;

        if (choice < 7) {
            es_buffer_add_string(b, choice == 0 ? PICK(unusual) : PICK(separators));
            continue;
        }
        if (choice < 12 && depth < 2) {
            es_buffer_add_string(b, choice % 2 ? "(" : "(?:");
            add_pattern(b, depth + 1);
            es_buffer_add_string(b, ")");
        } else {
            es_buffer_add_string(b, choice < 22 ? PICK(classes) : PICK(letters));
        }
        if (test_random() % 4 == 0)
            es_buffer_add_string(b, PICK(repeats));
    }
}

/* Adds the body of a JSON string. A long one is searched with other instructions than a short one. */
static void add_text(struct es_buffer *b) {
    static const char *const ascii[] = {"a", "a", "b", "ab", "A",   "B",    "s",    "S",   "k",   "1",
                                        " ", ".", ":", "/",  "\\/", "\\\"", "\\\\", "\\n", "\x7f"};
    static const char *const others[] = {"é",       "É",       "ß",       "😀",      "\\u00e9",
                                         "\\u017f", "\\u212a", "\\u0661", "\\u00a0", "\\ud83d\\ude00"};
    const bool is_ascii = test_random() % 3 > 0;

    for (uint64_t count = test_random() % (test_random() % 4 ? 10 : 80); count > 0; count--) {
        const uint64_t choice = test_random() % 10;

        if (choice == 0)
            es_buffer_printf(b, "\\u%04x", (unsigned)(test_random() % 128));
        else
            es_buffer_add_string(b, choice < 3 && !is_ascii ? PICK(others) : PICK(ascii));
    }
}

/* Its numbers are those that every version of jq prints as they are. */
static struct esdb_event random_event(struct es_buffer *b) {
    static const char *const frames[][2] = {{"\"", "\""},      {"\"", "\""},
                                            {"\"", "\""},      {"{\"line\":\"", "\",\"a\":1.5}"},
                                            {"[\"", "\",11]"}, {"{\"", "\":null,\"line\":1}"}};
    static const char *const scalars[] = {"null", "false", "11", "{}"};
    static const char *const bytes[] = {"\xff", "\xc3", "\xe2\x82", "\xed\xa0\x80", "\xf0", "\n", "\x1e", ""};
    const char *const *frame = PICK(frames);
    const uint64_t choice = test_random() % 30;
    const bool is_binary = choice < 5;

    es_buffer_clear(b);
    if (is_binary) {
        add_text(b);
        es_buffer_add_string(b, PICK(bytes));
        add_text(b);
    } else if (choice == 5) {
        es_buffer_add_string(b, PICK(scalars));
    } else {
        es_buffer_add_string(b, frame[0]);
        add_text(b);
        es_buffer_add_string(b, frame[1]);
    }
    return (struct esdb_event){.data = b->len > 0 ? es_buffer_text(b) : FMT_TEXT(""), .binary = is_binary};
}

/* ---- comparing ---- */

/* The patterns are a part of the input, because libjq takes long to compile a program. The reference tries every place. */
#define TEST(pattern) "test(\"" AT_EVERY_PLACE "\" + " pattern "; $e.flags)"
#define TESTS TEST("$e.first") " or ($e.last != $e.first and " TEST("$e.last") "))"
#define PROGRAM ". as $e | if .is_parsed then " ES_SEARCH_IN_LINE TESTS " else " ES_SEARCH_IN_DATA TESTS " end"

static jv string_of(struct esdb_text text) {
    return jv_string_sized(text.len > 0 ? text.at : "", (int)text.len);
}

/* Writes a condition, and returns the same as an input for PROGRAM. */
static jv random_search(struct es_buffer *condition) {
    struct es_buffer patterns[2] = {0};
    struct esdb_text texts[2];
    const size_t count = test_random() % 5 == 0 ? 2 : 1;
    const bool ignores_case = test_random() % 3 == 0, is_parsed = test_random() % 4 == 0;

    for (size_t i = 0; i < count; i++) {
        while (patterns[i].len == 0)
            add_pattern(&patterns[i], 0);
        texts[i] = es_buffer_text(&patterns[i]);
    }
    es_grep_put_condition(condition, texts, count, ignores_case, is_parsed);
    jv input =
        JV_OBJECT(jv_string("first"), string_of(texts[0]), jv_string("last"), string_of(texts[count - 1]),
                  jv_string("flags"), jv_string(ignores_case ? "i" : ""), jv_string("is_parsed"), jv_bool(is_parsed));

    es_buffer_release(&patterns[0]);
    es_buffer_release(&patterns[1]);
    return input;
}

/* Both return true, false, or the message of a failure. */
static jv answer_of_libjq(jq_state *jq, jv input, const struct esdb_event *e) {
    char encoded[4096];

    if (e->binary)
        input = jv_object_set(input, jv_string("data_base64"),
                              jv_string_sized(encoded, (int)fmt_base64_encode(e->data.at, e->data.len, encoded)));
    else
        input = jv_object_set(input, jv_string("data"), jv_parse_sized(e->data.at, (int)e->data.len));
    jq_start(jq, input, 0);
    jv answer = jq_next(jq);

    return jv_is_valid(answer) ? answer : jv_invalid_get_msg(answer);
}

static jv answer_of_helper(struct searches *s, const struct esdb_event *e) {
    struct es_buffer line = {0};

    es_jq_search_put(&line, e);
    const enum es_regex_result result = searches_run(s, (struct esdb_text){line.chars + 1, line.len - 2});

    es_buffer_release(&line);
    return result == ES_SEARCH_FAILED ? jv_string_sized(reason.at, (int)reason.len)
                                      : jv_bool(result == ES_SEARCH_FOUND);
}

/* The helper never needs this. */
static void release(struct searches *s) {
    for (size_t i = 0; i < s->count; i++)
        onig_free(s->compiled[i].regex);
    free(s->compiled);
    free(s->subject.at);
    es_pool_release(&s->memory);
}

/* The helper and the requirements leave out work, so they may know the answer where the reference gives up. */
static bool has_given_up(jv expected) {
    return jv_get_kind(expected) == JV_KIND_STRING && strstr(jv_string_value(expected), "retry-limit");
}

static bool is_allowed(int judged, jv expected) {
    if (judged == ES_PREDICATE_ASK)
        return true;
    if (jv_get_kind(expected) == JV_KIND_STRING)
        return false;
    return (judged == ES_PREDICATE_YES) == (jv_get_kind(expected) == JV_KIND_TRUE);
}

static void compare_search(jq_state *jq, unsigned long judgements[3]) {
    struct es_buffer condition = {0}, data = {0};
    struct searches s;
    jv input = random_search(&condition);

    searches_init(&s, es_buffer_text(&condition));
    assert_non_null(s.first);
    es_requirements_find(s.first, &s.memory);
    for (int i = 0; i < TEXTS; i++) {
        const struct esdb_event e = random_event(&data);
        const int judged = es_requirements_judge(s.first, &e);
        jv expected = answer_of_libjq(jq, jv_copy(input), &e), got = answer_of_helper(&s, &e);

        if (!has_given_up(expected) && (!jv_equal(jv_copy(expected), jv_copy(got)) || !is_allowed(judged, expected)))
            fail_msg("%s on %.*s: jq gives %s, the helper %s, the requirements %d",
                     jv_string_value(jv_dump_string(input, 0)), (int)e.data.len, e.data.at,
                     jv_string_value(jv_dump_string(expected, 0)), jv_string_value(jv_dump_string(got, 0)), judged);
        judgements[judged]++;
        jv_free(expected);
        jv_free(got);
    }
    jv_free(input);
    release(&s);
    es_buffer_release(&data);
    es_buffer_release(&condition);
}

static void random_searches_give_what_libjq_gives(void **state) {
    unsigned long pairs = getenv("PAIRS") ? strtoul(getenv("PAIRS"), NULL, 10) : DEFAULT_PAIRS, judgements[3] = {0};
    jq_state *jq = jq_init();

    (void)state;
    onig_set_retry_limit_in_match(20000); /* for both sides: a few patterns would take most of the time */
    assert_true(jq_compile(jq, PROGRAM));
    for (unsigned long done = 0; done < pairs; done += TEXTS)
        compare_search(jq, judgements);
    jq_teardown(&jq);
    assert_true(judgements[ES_PREDICATE_NO] > pairs / 8);
    assert_true(judgements[ES_PREDICATE_YES] > pairs / 50);
}

#define SEARCH ES_SEARCH_IN_DATA "test(\")\"))"

static void only_searches_that_a_condition_requires_are_taken_out(void **state) {
    static const char *const rows[][2] = {
        {SEARCH, "true"},
        {SEARCH " and (\n.a # )\n)", "true and (\n.a # )\n)"},
        {"(" SEARCH " and (\n\"\\(1))\"\n)\n) and (" SEARCH "\n)", "(true and (\n\"\\(1))\"\n)) and (true)"},
        {SEARCH " and (.a) or (.b)", NULL},
        {SEARCH " | not", NULL},
        {ES_SEARCH_IN_DATA "test(\"\\(1)\"))", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct es_pool memory = {0};
        struct es_search *first;
        struct esdb_text rest;

        assert_int_equal(es_search_split(fmt_text(rows[i][0]), &memory, &first, &rest), 0);
        if (rows[i][1] ? !fmt_text_is(rest, rows[i][1]) : first != NULL)
            fail_msg("%s becomes %.*s", rows[i][0], (int)rest.len, rest.at);
        es_pool_release(&memory);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_searches_give_what_libjq_gives),
        cmocka_unit_test(only_searches_that_a_condition_requires_are_taken_out),
    };

    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

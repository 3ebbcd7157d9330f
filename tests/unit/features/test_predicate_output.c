/* Compares the outputs of native programs with those of libjq, byte for byte, on random programs and events.
 * SEED=N sets the seed; PAIRS=N sets the number of comparisons. */
#include <jq.h>
#include <jv.h>
#include <time.h>

#include "tests/unit/libjq_leaks.h"
#include "tests/unit/predicate_gen.h"
#include "tests/unit/store_fixture.h"

#include "format/text/compare.h"
#include "libcore/base/event_json.h"
#include "libcore/filter/native/needle.h"
#include "libcore/filter/native/predicate.h"

#define DEFAULT_PAIRS 24000u
#define PROGRAMS 60 /* compiled into one: libjq takes long for any */
#define EVENTS 80

static bool is_filtering = true; /* filters do not check that an event is compact JSON */

struct counts {
    unsigned pairs, failing, native, decided, wrong;
};

static enum es_numbers installed_numbers(void) {
    jv text = jv_dump_string(jv_parse("1.0"), 0);
    bool is_kept = strcmp(jv_string_value(text), "1.0") == 0;

    jv_free(text);
    return is_kept ? ES_NUMBERS_KEPT : ES_NUMBERS_ROUNDED;
}

static void no_message(void *context, jv message) {
    (void)context;
    jv_free(message);
}

/* NULL: it does not compile. */
static jq_state *open_jq(const char *program) {
    jq_state *jq = jq_init();

    jq_set_error_cb(jq, no_message, NULL);
    if (!jq_compile(jq, program))
        jq_teardown(&jq);
    return jq;
}

/* One program with an output for each: the array of its outputs, or null if it fails. */
static jq_state *open_all(const char *const *programs, size_t count) {
    struct es_buffer all = {0};

    for (size_t i = 0; i < count; i++)
        es_buffer_printf(&all, "%s(try [%s] catch null)", i > 0 ? "," : "", programs[i]);

    char *text = es_buffer_take(&all);
    jq_state *jq = open_jq(text);

    for (size_t i = 0; !jq && i < count; i++)
        if (!open_jq(programs[i]))
            fail_msg("libjq cannot compile: %s", programs[i]);
    assert_non_null(jq);
    free(text);
    return jq;
}

/* Consumes an array of outputs. Returns whether one is neither false nor null. */
static bool print_outputs(jv outputs, struct es_buffer *lines) {
    bool passes = false;

    for (int i = 0; i < jv_array_length(jv_copy(outputs)); i++) {
        jv v = jv_array_get(jv_copy(outputs), i);

        passes |= jv_get_kind(v) > JV_KIND_FALSE;
        v = jv_dump_string(v, 0);
        es_buffer_printf(lines, "%s\n", jv_string_value(v));
        jv_free(v);
    }
    jv_free(outputs);
    return passes;
}

/* The program as an output, with and without knowledge of libjq, and as a filter. */
static void compare(const char *program, const struct es_predicate *p, const struct esdb_event *e, jv outputs,
                    struct counts *counts) {
    static char room[2][1 << 18];
    struct es_buffer expected = {0};
    enum es_numbers numbers[] = {installed_numbers(), ES_NUMBERS_UNKNOWN};
    bool is_readable = jv_is_valid(outputs), fails = jv_get_kind(outputs) != JV_KIND_ARRAY;
    bool passes = !fails && print_outputs(outputs, &expected);
    int answer = is_readable && is_filtering ? es_predicate_eval(p, e) : ES_PREDICATE_ASK;
    bool is_right = answer == ES_PREDICATE_ASK || (!fails && answer == passes);
    struct esdb_text lines[2];

    for (int i = 0; i < 2; i++) {
        lines[i] = es_predicate_print(p, e, &numbers[i], room[i], sizeof room[i], NULL);
        is_right &= !lines[i].at || (!fails && fmt_text_equal(lines[i], es_buffer_text(&expected)));
    }
    is_right &= !lines[0].at || lines[1].at || numbers[1] == ES_NUMBERS_WANTED;
    counts->pairs++;
    counts->failing += fails;
    counts->native += lines[0].at != NULL;
    counts->decided += answer != ES_PREDICATE_ASK;
    if (!is_right && counts->wrong++ < 10)
        print_error("%s\n  data %.*s\n  filter %d, native %.*s\n  libjq %s%.*s\n", program, (int)e->data.len,
                    e->data.at, answer, (int)lines[0].len, room[0], fails ? "fails" : "", (int)expected.len,
                    expected.len ? expected.chars : "");
    es_buffer_release(&expected);
}

/* Runs programs on the events that `next` makes, until it returns NULL. */
static void compare_all(const char *const *programs, size_t count, const struct esdb_event *(*next)(unsigned n),
                        struct counts *counts) {
    struct es_predicate *native[PROGRAMS];
    jq_state *jq = open_all(programs, count);
    struct es_buffer line = {0};
    const struct esdb_event *e;

    for (size_t i = 0; i < count; i++)
        assert_int_equal(es_predicate_compile(test_text(programs[i]), &native[i], NULL), 0);
    for (unsigned n = 0; (e = next(n)); n++) {
        es_buffer_clear(&line);
        es_event_json(e, &line);
        es_buffer_add(&line, "", 1); /* libjq's messages quote up to a NUL */
        line.len--;

        jv input = jv_parse_sized(line.chars, (int)line.len);
        bool is_readable = jv_is_valid(input);

        if (is_readable)
            jq_start(jq, input, 0);
        else
            jv_free(input);
        for (size_t i = 0; i < count; i++)
            compare(programs[i], native[i], e, is_readable ? jq_next(jq) : jv_invalid(), counts);
    }
    for (size_t i = 0; i < count; i++)
        es_predicate_close(native[i]);
    es_buffer_release(&line);
    jq_teardown(&jq);
}

/* At least `percent` of the pairs that do not fail must be native. */
static void assert_agreement(const struct counts *c, unsigned percent) {
    print_message("%u pairs: %u wrong, %u fail in libjq, %u printed and %u decided natively\n", c->pairs, c->wrong,
                  c->failing, c->native, c->decided);
    assert_int_equal(c->wrong, 0);
    assert_true(c->native >= (uint64_t)(c->pairs - c->failing) * percent / 100);
}

static const struct esdb_event *random_event(unsigned n) {
    static struct gen_event e;

    gen_event(&e);
    return n < EVENTS ? &e.event : NULL;
}

static unsigned wanted_pairs(void) {
    const char *given = getenv("PAIRS");

    return given ? (unsigned)strtoul(given, NULL, 10) : DEFAULT_PAIRS;
}

static void outputs_are_those_of_libjq(void **state) {
    skip_if_quick();
    static struct gen_text text[PROGRAMS];
    const char *programs[PROGRAMS];
    struct counts counts = {0};

    (void)state;
    while (counts.pairs < wanted_pairs()) {
        for (int i = 0; i < PROGRAMS;) {
            struct es_predicate *p = NULL;

            gen_program(&text[i]);
            programs[i] = text[i].at;
            i += es_predicate_compile(test_text(programs[i]), &p, NULL) == 0;
            es_predicate_close(p);
        }
        compare_all(programs, PROGRAMS, random_event, &counts);
    }
    assert_agreement(&counts, 65);
}

/* ---- chosen programs ---- */

static const struct esdb_event *with_data(const char *data) {
    static struct esdb_event e;

    e = (struct esdb_event){.stream_id = test_text("s"), .event_type = test_text("T"), .data = test_text(data)};
    return &e;
}

static void add_number(struct gen_text *t) {
    uint32_t whole = test_below(3) ? test_below(4) : test_below(18), decimals = test_below(2) ? 0 : test_below(19);

    if (whole > 15 && decimals == 0) /* such an integer keeps its digits, unlike in jq 1.6 */
        decimals = 1;
    gen_add(t, test_below(4) ? "" : "-");
    gen_add(t, whole == 0 ? "0" : (char[]){(char)('1' + test_below(9)), 0});
    for (uint32_t i = 1; i < whole; i++)
        gen_add(t, (char[]){(char)('0' + test_below(10)), 0});
    gen_add(t, decimals > 0 ? "." : "");
    for (uint32_t i = 0, zeros = test_below(4) ? 0 : test_below(9); i < decimals; i++)
        gen_add(t, (char[]){(char)('0' + (i < zeros ? 0 : test_below(10))), 0});
}

static const struct esdb_event *two_numbers(unsigned n) {
    static struct gen_text t;

    t.len = 0;
    gen_add(&t, "{\"the numbers\":[");
    add_number(&t);
    gen_add(&t, ",");
    add_number(&t);
    gen_add(&t, "]}");
    return n < 2000 ? with_data(t.at) : NULL;
}

static void numbers_are_computed_and_printed_as_in_libjq(void **state) {
    static const char *const programs[] = {".data",
                                           ".data[][0]",
                                           ".data[] | @csv",
                                           ".data[] | .[0] + .[1]",
                                           ".data[] | .[0] - .[1]",
                                           ".data[] | .[0] * .[1]",
                                           ".data[] | .[0] / .[1]",
                                           ".data[] | .[0] % .[1]",
                                           "-.data[][0]",
                                           ".data[] | -(.[0] + .[1]) == -.[0] - .[1]",
                                           "[.data[][0] * 1] | .[0]",
                                           ".data[] | .[0] * 1 == .[0]"};
    struct counts counts = {0};

    (void)state;
    compare_all(programs, sizeof programs / sizeof *programs, two_numbers, &counts);
    assert_agreement(&counts, 60);
}

static const char *some_value(void) {
    static const char *const chosen[] = {
        "\"2026-01-31T23:59:59Z\"",
        "\"2024-07-01T00:00:00Z\"",
        "\"2026-03-29T02:30:00Z\"",
        "\"2026-02-30T00:00:00Z\"",
        "\"2026-13-01T00:00:00Z\"",
        "\"%Y-%m-%d %H:%M %j %u %e%%\"",
        "\"%Z\"",
        "1774700000.75",
        "-0.5",
        "2.5",
        "0.49999999999999994",
        "\"12.50\"",
        "\" 1\"",
        "\"-0\"",
        "\"1e2\"",
        "\"0x1\"",
        "\"{\\\"a\\\": [1.0, 2]}\"",
        "\"a,b,,a,\"",
        "\",\"",
        "\"a\"",
        "\"b\"",
        "\"aab\"",
        "\"ab\"",
        "\"\\u00e4ab\"",
        "\"Ma\\u00df\"",
        "\"\\u212a\"",
        "\"MISS\"",
        "[3,1,2,1.0]",
        "[\"b\",null,\"a\",true,1.50,\"b\"]",
        "[[2],[1,3],[]]",
        "[\"ab\",\"c\"]",
        "[{\"a\":1},{\"b\":2,\"a\":3}]",
        "[{\"key\":\"a\",\"value\":false},{\"key\":\"b\",\"value\":1},{\"key\":\"a\",\"value\":null}]",
        "[{\"key\":\"a\",\"Value\":1}]",
        "[{\"key\":1,\"value\":1}]",
        "{\"b\":{\"a\":1,\"c\":2},\"a\":{\"b\":\"ab\"},\"B\":0}",
        "{\"a\":{\"b\":\"a\"}}",
        "{\"a\":1,\"\\u0061\":2}",
        "{\"\\n\":1,\"\\u00e4\":2,\"a b\":3,\"a\":null}",
        "null",
        "{}",
        "[]",
        "0",
        "-1"};
    size_t count;
    const char *const *values = gen_values(&count);

    while (values[count])
        count++;
    return test_below(2) ? values[test_below((uint32_t)count)] : chosen[test_below(sizeof chosen / sizeof *chosen)];
}

static const struct esdb_event *two_values(unsigned n) {
    static char data[512];
    const char *input = some_value();

    snprintf(data, sizeof data, "{\"input\":%s,\"b\":%s}", input, some_value());
    return n < wanted_pairs() / 12 ? with_data(data) : NULL;
}

/* The calls of select() keep inputs away on which older versions of libjq crash or run out of memory. */
static void built_ins_are_those_of_libjq(void **state) {
    static const char *const calls[] = {
        "startswith($b)",
        "endswith($b)",
        "contains($b)",
        "inside($b)",
        "select($b != \"\") | index($b)",
        "ltrimstr($b)",
        "rtrimstr($b)",
        "ascii_downcase, ascii_upcase",
        "split($b)",
        "join($b)",
        "tostring, @text, tojson, @json",
        "fromjson",
        "tonumber",
        "floor, ceil, round",
        "select(type == \"number\" and . > -9 and . < 1e12) | ($b | strings) as $f | strftime($f)",
        "select(type == \"number\" and . > -9 and . < 1e12) | todate, todateiso8601",
        "fromdate, fromdateiso8601",
        "first, last",
        "add",
        "reverse",
        "sort, unique, min, max",
        "sort_by(type), unique_by(length), min_by(type), max_by(type)",
        "has($b)",
        "keys, keys_unsorted",
        "to_entries",
        "from_entries",
        "with_entries(.key |= \"k\")",
        "map_values([.])",
        "[values], [booleans], [numbers], [strings], [arrays], [objects], [scalars]",
        "test(\"sS\"; \"i\"), test(\"k\"; \"i\"), test(\"b\")",
        "IN($b, 1)",
        "IN([1], {}, \"a\")",
        ". + $b",
        ". / $b",
        ". * 2",
        "contains($b, .), inside($b, .), ltrimstr($b, .)",
        "(., [7, 8])[0, 1]",
        ". - $b",
        ".[$b]",
        ".[1:], .[:-1], .[-2:9], .[2:1], .[-9:1], .[9:]",
        ".a = $b",
        ".a.b |= [.]",
        ".a += $b",
        "del(.a, .b.a)",
        "del(.a) | .a = 1",
        "select($b | type != \"number\" or . * . < 5) | .[$b] = 1",
        "select($b | type != \"number\" or . * . < 5) | .a[$b] |= [.]",
        "select([$b, .b] | all(type != \"number\" or . * . < 5)) | .[$b][.b] += 1",
        "select($b | type != \"number\" or . * . < 5) | del(.[$b]), del(.a[$b])",
        "-.",
        "{a: 1, ($b): .}",
        "..",
        "if . then $b else -0 end",
        "(tonumber? // $b)"};
    static char text[PROGRAMS][256];
    const char *programs[PROGRAMS];
    const size_t count = sizeof calls / sizeof *calls;
    struct counts counts = {0};

    (void)state;
    assert_true(count <= PROGRAMS);
    for (size_t i = 0; i < count; i++) {
        snprintf(text[i], sizeof text[i], ".data.b as $b | .data.input | %s", calls[i]);
        programs[i] = text[i];
    }
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1); /* fromdate of jq 1.6 depends on daylight saving time */
    tzset();
    compare_all(programs, count, two_values, &counts);
    assert_agreement(&counts, 65);
}

static const struct esdb_event *text_and_separator(unsigned n) {
    static const char *const words[] = {" ",
                                        "a",
                                        "aa",
                                        "b",
                                        "::",
                                        ":",
                                        "\\\"",
                                        "\\\\",
                                        "\xc3\xa4",
                                        "\\u00e4",
                                        "\\u0000",
                                        "\\ud83d\\ude00",
                                        "sixteen-bytes-or-more"};
    const size_t count = sizeof words / sizeof *words;
    static char data[512];
    char line[300] = "";

    for (size_t i = 0, len = 0; i < n % 12; i++)
        len += (size_t)snprintf(line + len, sizeof line - len, "%s", words[test_random() % count]);
    snprintf(data, sizeof data, "{\"line\":\"%s\",\"by\":\"%s\"}", line, words[test_random() % count]);
    return n < 1000 ? with_data(data) : NULL;
}

static void columns_are_those_of_libjq(void **state) {
    static const char *const programs[] = {
        ".data.by as $s | .data.line | split($s)[0], split($s)[1], split($s)[3]?, split($s)[20]",
        ".data.by as $s | .data.line | split($s)[-1], split($s)[-2], split($s)[-20]",
        ".data.by as $s | .data.line | (split($s) | first), (split($s) | .[-1] | length)",
        "(.data.line | split(\"aa\"))[-2], (.data.line | select(length > 9) | split(\" \") | .[1])",
    };
    struct counts counts = {0};

    (void)state;
    compare_all(programs, sizeof programs / sizeof *programs, text_and_separator, &counts);
    assert_agreement(&counts, 95);
}

static const char *const usual_programs[] = {
    ".",
    ".data",
    ".data.total",
    ".position, .data.name",
    "{stream_id, \"event_type\", total: .data.total, end: .data.items | length}",
    "[.version, .data.name, [.data.items[].n]]",
    "[.stream_id, .data.total, .data.name, .data.none, true] | @csv",
    "[.stream_id, .data.total, .data.name, .data.none, true] | @tsv",
    "\"\\(.event_type): \\(.data.name) \\(.data.items) \\(\"\\(1)\")\"",
    ".data.items[] | select(.n > 1) | {n}",
    ".data.items | map(.n * 2 + 1)",
    ".data.name | ascii_downcase, ascii_upcase",
    ".data.total * 1.19 - 3 / .data.items[0].n",
    ".event_type + \"-\" + .stream_id",
    "any(.data.items[]; .n % 2 == 0), (.data.items | all(.n > 1), any, all)",
    "select(.data.items[].n > 0) | .version",
    "\"name\" as $k | {\"a\":[1,-2]} as $o | (-1) as $n | .data[$k], $o.a[$n]",
    ".data | del(.items) + {n: (.items | map(.n) | add)} | .a.b = 1",
    ".data | keys, with_entries(select(.key != \"name\")), (tojson | fromjson)",
    ".data.name | split(\"n\") | reverse | join(\"-\")[1:]",
    "if .data.total > 1 then .epoch_us | floor | todate | fromdate else \"1\" | tonumber end",
    "[.. | numbers] | length",
};

static const struct esdb_event *usual_event(unsigned n) {
    static const char *const data[] = {
        "{\"total\":12.50,\"name\":\"Ann \\\"\\u00c4\\\"\\t\\\\\\/\x7f\",\"items\":[{\"n\":1},{\"n\":2}]}",
        "{\"total\":0.30000000000000004,\"name\":\"\xc3\x84\\u001B\\r\\n\",\"items\":[{\"n\":3.0,\"total\":{}}]}"};

    return n < 2 ? with_data(data[n]) : NULL;
}

static void usual_programs_do_not_need_libjq(void **state) {
    struct counts counts = {0};

    (void)state;
    compare_all(usual_programs, sizeof usual_programs / sizeof *usual_programs, usual_event, &counts);
    assert_int_equal(counts.failing, 0);
    assert_agreement(&counts, 100);
}

/* What an older library may have stored, and what is too deep for libjq. */
static const struct esdb_event *odd_event(unsigned n) {
    static const char *const data[] = {"{\"total\": 1}",          " 1",
                                       "{\"total\":1,",           "{\"total\":1,\"x\":\"\xff\"}",
                                       "{\"name\":\"\xc3\"}",     "{\"total\":1,\"x\":\"\\ud800\"}",
                                       "{\"total\":1,\"x\":tru}", "{\"total\":1,\"x\":2,\"tot\\u0061l\":3}"};
    static struct gen_text t;
    unsigned count = sizeof data / sizeof *data;

    if (n < count)
        return with_data(data[n]);

    unsigned depth = n - count;

    t.len = 0;
    gen_add(&t, "{\"total\":1,\"x\":");
    for (unsigned i = 0; i < depth; i++)
        gen_add(&t, n % 2 ? "[" : "{\"\":");
    gen_add(&t, "1");
    for (unsigned i = 0; i < depth; i++)
        gen_add(&t, n % 2 ? "]" : "}");
    gen_add(&t, "}");
    return depth < 260 ? with_data(t.at) : NULL;
}

/* An object with a byte or two replaced or dropped. */
static const struct esdb_event *damaged_event(unsigned n) {
    static const char bytes[] = "\"\\{}[],:.-0ab1e \t\x7f\xff";
    static char data[128];
    size_t len = (size_t)snprintf(
        data, sizeof data, "%s",
        "{\"total\":-10.05,\"a\":[true,null,{\"a\":0,\"b\":[]}],\"b\":\"more than sixteen b\xc3\xbctes\"}");

    for (uint32_t i = test_below(2); i < 2; i++) {
        size_t at = test_below((uint32_t)len);

        if (test_below(3))
            data[at] = bytes[test_below(sizeof bytes - 1)];
        else
            memmove(data + at, data + at + 1, len-- - at);
    }
    return n < 5000 ? with_data(data) : NULL;
}

static void odd_events_are_left_to_libjq(void **state) {
    struct counts counts = {0};

    (void)state;
    compare_all(usual_programs, 3, odd_event, &counts);
    is_filtering = false;
    compare_all(usual_programs, 3, damaged_event, &counts);
    is_filtering = true;
    assert_agreement(&counts, 0);
}

/* Only libjq has a timeout. */
static void endless_outputs_are_left_to_libjq(void **state) {
    struct gen_text program = {0};
    struct es_predicate *p;

    (void)state;
    for (int i = 0; i < 50; i++)
        gen_add(&program, "(1,1)|");
    gen_add(&program, "empty");
    assert_int_equal(es_predicate_compile(test_text(program.at), &p, NULL), 0);
    assert_int_equal(es_predicate_eval(p, with_data("1")), ES_PREDICATE_ASK);
    es_predicate_close(p);
}

static void bound_literals_keep_the_shortcuts_of_literals(void **state) {
    struct es_needle needle = {0};
    struct es_predicate *p;
    const char *program = "[1] as $l | \"x\" as $t | .data.a == $t and (.data.b | test(\"^a\"))";

    (void)state;
    assert_int_equal(es_predicate_compile_guard(test_text(program), &p), 0);
    assert_int_equal(es_predicate_eval(p, with_data("{\"a\":\"y\"}")), ES_PREDICATE_NO);
    assert_int_equal(es_predicate_eval(p, with_data("{\"a\":\"x\"}")), ES_PREDICATE_ASK);
    es_predicate_offer_needles(p, &needle, FMT_TEXT(""));
    assert_int_equal(needle.parts.count, 1);
    es_predicate_close(p);
}

/* Whatever the size of the room, the output is right or absent. */
static void outputs_stay_in_their_room(void **state) {
    static char large[1 << 16];
    enum es_numbers numbers = installed_numbers();

    (void)state;
    for (size_t i = 0; i < sizeof usual_programs / sizeof *usual_programs; i++) {
        struct es_predicate *p;

        assert_int_equal(es_predicate_compile(test_text(usual_programs[i]), &p, NULL), 0);

        struct esdb_text whole = es_predicate_print(p, usual_event(0), &numbers, large, sizeof large, NULL);

        for (size_t size = 1; size < 1000; size++) {
            char *room = test_malloc(size); /* with guard bytes */
            struct esdb_text lines = es_predicate_print(p, usual_event(0), &numbers, room, size, NULL);

            assert_true(!lines.at || fmt_text_equal(lines, whole));
            test_free(room);
        }
        es_predicate_close(p);
    }
}

/* A program with a piece dropped or added is refused, or taken for native, only if libjq agrees. */
static void mistakes_are_those_of_libjq(void **state) {
    skip_if_quick();
    static struct gen_text text[PROGRAMS];
    const char *programs[PROGRAMS];
    struct counts counts = {0};

    (void)state;
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < PROGRAMS;) {
            struct es_predicate *p = NULL;

            gen_broken(gen_program, &text[i]);
            programs[i] = text[i].at;

            int rc = es_predicate_compile(test_text(programs[i]), &p, NULL);

            if (rc == ESDB_EUSAGE && open_jq(programs[i]))
                fail_msg("libjq accepts %s", programs[i]);
            i += rc == 0;
            es_predicate_close(p);
        }
        compare_all(programs, PROGRAMS, usual_event, &counts);
    }
    assert_agreement(&counts, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(outputs_are_those_of_libjq),
        cmocka_unit_test(numbers_are_computed_and_printed_as_in_libjq),
        cmocka_unit_test(built_ins_are_those_of_libjq),
        cmocka_unit_test(columns_are_those_of_libjq),
        cmocka_unit_test(usual_programs_do_not_need_libjq),
        cmocka_unit_test(odd_events_are_left_to_libjq),
        cmocka_unit_test(endless_outputs_are_left_to_libjq),
        cmocka_unit_test(bound_literals_keep_the_shortcuts_of_literals),
        cmocka_unit_test(outputs_stay_in_their_room),
        cmocka_unit_test(mistakes_are_those_of_libjq),
    };

    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

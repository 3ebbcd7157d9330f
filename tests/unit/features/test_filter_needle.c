/* The needle of --select or --match never rules out an event that the filter would pass or fail on. */
#include "tests/unit/store_fixture.h"

#include "format/checksum.h"
#include "format/processor.h"
#include "libcore/index/segment_view.h"
#include "libcore/query/sieve.h"
#include "tests/unit/predicate_gen.h"

#define LONG "a text that is longer than thirty-two bytes"
#define ANY(list) (list)[test_below(sizeof(list) / sizeof *(list))]

static const char *const filters[] = {
    ".data.a == \"gate\"",
    ".metadata.a == \"gate\"",
    ".data.note.a == \"gate\"",
    ".data.a == \"" LONG "\"",
    ".data.a == \"x\\\"y\"",
    ".data.note | contains(\"gate\")",
    ".data.note | startswith(\"ga\")",
    ".data.note? | endswith(\"te\")",
    ".metadata.note | test(\"t\")",
    ".data[\",\"] | contains(\"gate\")",
    ".data[\"a\\\\b\"] | contains(\"gate\")",
    "select(.data.a == \"gate\")",
    ".data.b > 1 and .data.a == \"gate\"",
    ".metadata.b > 1 and .data.a == \"gate\"",
    "(.data.note | contains(\"x\")) and .data.a == \"gate\"",
    ".data.a == \"gate\" and (.data | @base64 | length > 9)",
    ".data.a == \"gate\" or (.data | @base64 | length > 9)",
    ".data.a == \"gate\" or .data.b == \"x\"",
    "\"gate\" as $x | .data.note | contains($x)",
    ".data.note | contains(\"x\\\"y\")",
    ".data.note | contains(\"x/y\")",
    ".data.note | test(\"GATE\"; \"i\")",
    ".data.a != \"gate\"",
    "{\"data\":{\"a\":\"gate\"}}",
    "{\"data\":{\"note\":{\"a\":\"gate\"}},\"metadata\":{\"b\":\"x\"}}",
    "{\"data\":{\"a\":[\"gate\"]}}",
    "{\"data\":{\"a\":{\"$prefix\":\"ga\"}}}",
    "{\"data\":{\"a\":{\"$prefix\":\"" LONG "\"}}}",
    "{\"data\":{\"a\":{\"$in\":[\"gate\",\"x\"]}}}",
    "{\"data\":{\"a\":{\"$ne\":\"gate\"}}}",
};

static void add_value(struct gen_text *t, unsigned depth);

static void add_object(struct gen_text *t, unsigned depth) {
    static const char *const keys[] = {"\"a\":",      "\"b\":",         "\"note\":", "\"note\":", "\"nope\":",
                                       "\"a note\":", "\"a\\\"note\":", "\"a\\b\":", "\",\":"};
    gen_add(t, "{");
    for (unsigned left = test_below(6); left > 0; left--) {
        gen_add(t, test_below(40) ? ANY(keys) : "\"n\\u006fte\":");
        add_value(t, depth);
        gen_add(t, left > 1 ? "," : "");
    }
    gen_add(t, "}");
}

static void add_value(struct gen_text *t, unsigned depth) {
    static const char *const usual[] = {"\"gate\"", "\"x\"",        "\"the gate\"", "\"gaze\"",
                                        "\":\"",    "\"" LONG "\"", "\"{\"",        "2"};
    static const char *const rare[] = {"\"g\\u0061te\"", "\"gat\\u0065\"", "\"x\\\"y\"", "\"x\\/y\"",
                                       "\"\\ngate\"",    "null",           "[\"gate\"]", "[{\"note\":\"\"}]"};
    if (depth < 2 && test_below(8) == 0)
        add_object(t, depth + 1);
    else
        gen_add(t, test_below(10) ? ANY(usual) : ANY(rare));
}

/* What surrounds the JSON in the log may look like more of it. */
static struct esdb_text make_json(struct gen_text *t) {
    t->len = 0;
    while (t->len < ES_WIDE_TEXT_MIN)
        gen_add(t, test_below(2) ? "\"note\":\"x\"," : "\"a\":2,");
    size_t begin = t->len;
    (test_below(20) ? add_object : add_value)(t, 0);
    struct esdb_text json = {t->at + begin, t->len - begin};
    add_object(t, 1);
    return json;
}

static void only_events_that_do_not_pass_are_excluded(void **state) {
    static struct gen_text data, metadata;
    unsigned excluded = 0;
    (void)state;
    if (!fmt_has_avx2())
        skip();
    for (unsigned round = 0; round < 300; round++) {
        const char *text = ANY(filters);
        struct esdb_query q;
        struct es_sieve sieve = {0};
        esdb_query_init(&q);
        *(text[0] == '{' ? &q.match : &q.select) = test_text(text);
        q.flags = test_below(10) ? 0 : ESDB_INVERT;
        assert_int_equal(es_filter_init(&sieve.filter, &q, NULL), 0);
        es_sieve_tune(&sieve, make_json(&data));
        for (int i = sieve.needle.parts.count > 0 ? 1000 : 0; i > 0; i--) {
            struct fmt_event e = {.flags = FMT_EVENT_HAS_DATA | FMT_EVENT_HAS_METADATA,
                                  .data = make_json(&data),
                                  .metadata = make_json(&metadata)};
            struct esdb_event shown;
            es_event_show(&e, 0, &shown);
            const bool excludes = es_needle_excludes(&sieve.needle, &e);
            if (excludes && es_filter_judge(&sieve.filter, &shown) != ES_VERDICT_NO)
                fail_msg("%s: %.*s %.*s", text, (int)e.data.len, e.data.at, (int)e.metadata.len, e.metadata.at);
            excluded += excludes;
        }
        es_filter_release(&sieve.filter);
    }
    assert_true(excluded > 30000);
}

static void the_wide_checksum_is_xxh3(void **state) {
    unsigned char bytes[2200];
    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (unsigned char)test_random();
    for (size_t len = 0; len <= 2100; len++)
        assert_int_equal(fmt_checksum(bytes + len % 64, len), XXH3_64bits(bytes + len % 64, len));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_events_that_do_not_pass_are_excluded),
        cmocka_unit_test(the_wide_checksum_is_xxh3),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The parts of skimming agree with their plain counterparts. tests/read/skimming.bats compares whole searches. */
#include "tests/unit/store_fixture.h"

#include <sys/param.h>

#include "format/event_layout.h"
#include "format/processor.h"
#include "libcore/filter/grep.h"
#include "libcore/query/sieve.h"
#include "libcore/query/skim.h"

#define ANY(list) (list)[test_below(sizeof(list) / sizeof *(list))]

/* ---- sequences ---- */

/* Many of these have the same low bits, or the same high bits. */
static const unsigned char odd_bytes[] = {'a', 'q', 'A', '1', 'e', 'u', 'o', '/', '\\', 0, 0x7e, 0x7f, 0x81, 0xe1};

static void make_sequences(struct es_sequences *all, struct es_byte_set places[][ES_SEQUENCE_LEN_MAX]) {
    static const unsigned counts[] = {0, 1, 1, 2, 9, ES_SEQUENCES_MAX},
                          lens[] = {1, 2, 3, 4, 5, 9, ES_SEQUENCE_LEN_MAX};
    *all = (struct es_sequences){.also = test_below(8), .is_wide = true};
    for (unsigned count = ANY(counts); all->count < count;) {
        struct es_sequence s = {.places = places[all->count], .len = ANY(lens)};
        for (unsigned i = 0; i < s.len; i++) {
            places[all->count][i] = (struct es_byte_set){0};
            for (unsigned size = test_below(4) ? 1 : 3; size > 0; size--)
                es_byte_set_add(&places[all->count][i], ANY(odd_bytes));
        }
        s.window = s.len > ES_SEQUENCE_WINDOW ? test_below(s.len - ES_SEQUENCE_WINDOW + 1) : 0;
        es_sequences_put(all, s);
    }
}

/* Writes a sequence anywhere, where the ends of the text may cut it. */
static void plant(const struct es_sequence *s, unsigned char *text, int len) {
    const int begin = (int)test_below((unsigned)len + 4) - 2;
    for (int i = MAX(0, -begin); i < (int)s->len && begin + i < len; i++)
        do
            text[begin + i] = ANY(odd_bytes);
        while (!es_byte_set_has(&s->places[i], text[begin + i]));
}

static void both_versions_find_the_same(void **state) {
    static struct es_byte_set places[ES_SEQUENCES_MAX][ES_SEQUENCE_LEN_MAX];
    unsigned found = 0, rounds = 30000;
    struct es_sequences all;
    (void)state;
    if (!fmt_has_avx2())
        skip();
    for (unsigned round = 0; round < rounds; round++) {
        const unsigned len = ES_WIDE_TEXT_MIN + test_below(70);
        unsigned char *bytes = memset(malloc(len), 'b', len); /* a sanitizer sees any read beyond it */
        if (round % 50 == 0)
            make_sequences(&all, places);
        for (unsigned left = test_below(3); left > 0; left--)
            bytes[test_below(len)] = ANY(odd_bytes);
        if (test_below(4) == 0)
            memcpy(bytes + test_below(len - 1), ANY(((const char *[]){"\\u", "\\/", "\\e", "\\o"})), 2);
        if (all.count > 0 && test_below(2))
            plant(&all.at[test_below(all.count)], bytes, (int)len);
        const struct esdb_text text = {(const char *)bytes, len};
        const bool occurs = es_sequences_occur_plainly(&all, text);
        assert_int_equal(es_sequences_occur(&all, text), occurs);
        found += occurs;
        free(bytes);
    }
    assert_in_range(found, rounds / 4, rounds * 3 / 4);
}

/* ---- needles ---- */

static const char *const texts[] = {"gate", "a/b", "/", "x\"y", "\"k", "t\tu", "b\\n", "K", "é", "\x7f", "007f"};
static const char *const pieces[] = {
    "gate", "GA",   "te",  "g\\u0061", "a",      "/",    "\\/",     "b",
    "x",    "\\\"", "y",   "k",        "\u212a", "t",    "\\t",     "u",
    "\\\\", "n",    "\\n", "é",        "É",      "\x7f", "\\u00e9", "a long text that has nothing in it, "};

static void open_filter(struct es_filter *f, struct es_buffer *written) {
    struct esdb_text sought[] = {test_text(ANY(texts)), test_text(ANY(texts))};
    const size_t count = 1 + test_below(2);
    struct esdb_query q;
    esdb_query_init(&q);
    es_buffer_clear(written);
    if (test_below(2)) {
        es_grep_put_condition(written, sought, count, test_below(2), false);
        q.select = es_buffer_text(written);
    } else {
        struct es_buffer grep = {0};
        es_grep_put(&grep, sought, count, test_below(2));
        es_buffer_add_string(written, "{\"$grep\":");
        es_buffer_add_text(written, es_buffer_text(&grep));
        es_buffer_add_string(written, "}");
        es_buffer_release(&grep);
        q.match = es_buffer_text(written);
    }
    assert_int_equal(es_filter_init(f, &q, NULL), 0);
}

static struct esdb_event make_event(struct es_buffer *data) {
    const bool is_object = test_below(2);
    es_buffer_clear(data);
    es_buffer_add_string(data, is_object ? "{\"k\":\"" : "\"");
    for (unsigned left = test_below(6); left > 0; left--)
        es_buffer_add_string(data, ANY(pieces));
    es_buffer_add_string(data, is_object ? "\"}" : "\"");
    return (struct esdb_event){.data = es_buffer_text(data), .binary = test_below(8) == 0};
}

static void a_needle_excludes_only_what_the_filter_rejects(void **state) {
    struct es_buffer written = {0}, data = {0};
    unsigned excluded = 0;
    (void)state;
    if (!fmt_has_avx2())
        skip();
    for (unsigned round = 0; round < 200; round++) {
        struct es_sieve sieve = {0};
        open_filter(&sieve.filter, &written);
        es_sieve_tune(&sieve, make_event(&data).data);
        for (unsigned i = 0; i < 1000; i++) {
            const struct esdb_event e = make_event(&data);
            const struct fmt_event stored = {.flags = e.binary ? FMT_EVENT_BINARY : 0, .data = e.data};
            if (!es_needle_excludes(&sieve.needle, &stored))
                continue;
            if (es_filter_judge(&sieve.filter, &e) != ES_VERDICT_NO)
                fail_msg("%.*s: %.*s", (int)written.len, written.chars, (int)e.data.len, e.data.at);
            excluded++;
        }
        es_filter_release(&sieve.filter);
    }
    assert_true(excluded > 40000);
    es_buffer_release(&written);
    es_buffer_release(&data);
}

/* ---- events ---- */

static size_t encode(const char *stream, const char *data, unsigned char *out) {
    const struct fmt_event e = {.salt = (const unsigned char[FMT_SALT_SIZE]){0},
                                .flags = FMT_EVENT_HAS_DATA,
                                .stream_id = test_text(stream),
                                .event_type = FMT_TEXT("T"),
                                .data = test_text(data)};
    fmt_event_encode(&e, out);
    fmt_event_seal(out, 0, 0);
    return fmt_event_size(&e);
}

static void assert_same_place(struct esdb_text a, struct esdb_text b) {
    assert_ptr_equal(a.at, b.at);
    assert_int_equal(a.len, b.len);
}

static void the_brief_decoder_agrees_with_the_full_one(void **state) {
    struct fmt_event_shape shape = {0};
    unsigned char bytes[256] = {0};
    struct fmt_event brief = {}, full;
    (void)state;
    assert_false(fmt_event_decode_briefly(bytes, sizeof bytes, &shape, &brief));
    for (unsigned round = 0; round < 20000; round++) {
        const size_t len = encode(test_below(8) ? "a" : "another", ANY(pieces), bytes);
        const size_t room = test_below(8) ? sizeof bytes : len - test_below(2);
        for (unsigned left = test_below(3); left > 0; left--)
            bytes[AT_EVENT_LEN + test_below(FMT_EVENT_HEADER_SIZE - AT_EVENT_LEN)] ^= (uint8_t)(1u << test_below(8));
        const bool is_valid = !fmt_event_decode(bytes, room, &full);
        assert_int_equal(fmt_event_decode_briefly(bytes, room, &shape, &brief), is_valid);
        if (!is_valid)
            continue;
        assert_int_equal(brief.checksum, full.checksum);
        assert_int_equal(brief.event_len, full.event_len);
        assert_int_equal(brief.flags, full.flags);
        assert_same_place(brief.stream_id, full.stream_id);
        assert_same_place(brief.data, full.data);
        assert_same_place(brief.metadata, full.metadata);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_versions_find_the_same),
        cmocka_unit_test(a_needle_excludes_only_what_the_filter_rejects),
        cmocka_unit_test(the_brief_decoder_agrees_with_the_full_one),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

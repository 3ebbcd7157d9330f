/* The import API: input split at any byte, pauses, input that never ends, and a second run. The input formats are
 * covered by esdb-append's tests. */
#include "tests/unit/store_fixture.h"

struct seen {
    char receipts[4096], told[4096];
};

static void keep_receipts(void *context, struct esdb_text lines) {
    struct seen *seen = context;
    strncat(seen->receipts, lines.at, lines.len);
}

static void keep_told(void *context, const char *text) {
    struct seen *seen = context;
    strncat(seen->told, text, 1000);
    strncat(seen->told, "\n", 2);
}

static struct esdb_import_options options(struct seen *seen) {
    struct esdb_import_options o;
    *seen = (struct seen){0};
    esdb_import_options_init(&o);
    o.receipts = keep_receipts;
    o.tell = keep_told;
    o.context = seen;
    return o;
}

/* Feeds the text in chunks of `piece` bytes, sometimes through the import's own buffer; `end` also ends the input. */
static int import(esdb *db, const struct esdb_import_options *o, const char *text, size_t piece, bool end,
                  struct esdb_import_result *result, struct esdb_error *err) {
    esdb_import *i;
    int rc = esdb_import_open(db, o, &i, err), wait_ms;
    if (rc != 0)
        return rc;
    for (size_t left = strlen(text), len; left > 0 && rc == 0; left -= len, text += len) {
        size_t room = 0;
        char *at = left % 2 ? esdb_import_room(i, &room) : NULL;
        len = left < piece ? left : piece;
        if (at && room >= len)
            memcpy(at, text, len);
        rc = esdb_import_put(i, at && room >= len ? at : text, len);
        if (rc == 0 && test_below(4) == 0)
            rc = esdb_import_pause(i, &wait_ms);
    }
    if (end && rc == 0)
        esdb_import_put(i, NULL, 0);
    return esdb_import_close(i, result, err);
}

static size_t count_stream(esdb *db, const char *stream) {
    struct esdb_text name = test_text(stream);
    struct esdb_query q;
    int rc;
    esdb_query_init(&q);
    q.streams = &name;
    q.stream_count = 1;
    return test_count(db, &q, &rc);
}

static void test_pieces(void **state) {
    static const char text[] =
        "\xef\xbb\xbf{\"event_type\":\"A\",\"data\":{\"a\" : \"\\u00e4}\"}}\n"
        "{\"event_type\":7}\n {\"event_type\":\"B\",\"metadata\":{\"k\":1}}{\"event_type\":\"C\"}";
    (void)state;
    for (size_t piece = 1; piece <= sizeof text; piece++) {
        struct test_store s;
        struct seen seen;
        struct esdb_import_options o = options(&seen);
        struct esdb_import_result r;
        struct esdb_error err = {0};
        test_store_open(&s, 0);
        o.stream_id = test_text("s");
        o.metadata = test_text("{\"k\":\"v\",\"by\":\"me\"}");
        o.skip_bad = true;
        assert_done(import(s.db, &o, text, piece, true, &r, &err), &err);
        assert_int_equal(r.events, 3);
        assert_int_equal(r.found, 4);
        assert_int_equal(r.skipped, 1);
        assert_int_equal(r.lines, 3);
        assert_string_equal(seen.told, "line 2, byte 15: event_type must be a string\n");
        assert_non_null(strstr(seen.receipts, "\"lines\":3,\"stream_id\":\"s\""));
        assert_int_equal(count_stream(s.db, "s"), 3);
        test_store_close(&s);
    }
}

/* A program that stops early keeps its complete events; an atomic import is all or nothing. */
static void test_no_end(void **state) {
    struct test_store s;
    struct seen seen;
    struct esdb_import_options o = options(&seen);
    struct esdb_import_result r;
    struct esdb_error err = {0};
    (void)state;
    test_store_open(&s, 0);
    o.stream_id = test_text("s");
    o.event_type = test_text("T");
    o.form = ESDB_IMPORT_LINES;
    assert_done(import(s.db, &o, "a\nb\nhal", 3, false, &r, &err), &err);
    assert_int_equal(r.events, 2);
    assert_int_equal(r.lines, 2);
    o.atomic = true;
    assert_done(import(s.db, &o, "a\nb\nhal", 3, false, &r, &err), &err);
    assert_int_equal(r.events, 0);
    assert_int_equal(r.found, 2);
    assert_int_equal(count_stream(s.db, "s"), 2);
    test_store_close(&s);
}

static void test_resume(void **state) {
    static const char text[] = "one\ntwo\nthree\nfour";
    (void)state;
    for (size_t piece = 1; piece < 9; piece++) {
        struct test_store s;
        struct seen seen;
        struct esdb_import_options o = options(&seen);
        struct esdb_import_result r;
        struct esdb_error err = {0};
        test_store_open(&s, 0);
        o.stream_id = test_text("s");
        o.event_type = test_text("T");
        o.form = ESDB_IMPORT_LINES;
        o.resume = "r";
        assert_done(import(s.db, &o, "one\ntwo\nthr", piece, false, &r, &err), &err);
        assert_int_equal(r.events, 2);
        assert_done(import(s.db, &o, text, piece, true, &r, &err), &err);
        assert_int_equal(r.events, 1); /* the last line may be incomplete */
        assert_done(import(s.db, &o, "one\ntwo\nthree\nfour\nfive\n", piece, true, &r, &err), &err);
        assert_int_equal(r.events, 2);
        assert_code(import(s.db, &o, "one\n", piece, true, &r, &err), ESDB_EINVALID, &err);
        assert_string_equal(
            err.text,
            "--resume r: 24 bytes were imported, but this input has only 4; use a new NAME for another input");
        assert_int_equal(count_stream(s.db, "s"), 5);
        test_store_close(&s);
    }
}

/* The first failure is kept, and the events before a bad one are written. */
static void test_failures(void **state) {
    struct test_store s;
    struct seen seen;
    struct esdb_import_options o = options(&seen);
    struct esdb_import_expectation x = {{NULL, 0}, 5};
    struct esdb_import_result r;
    struct esdb_error err = {0};
    (void)state;
    test_store_open(&s, 0);
    assert_code(import(s.db, &o, "{\"event_type\":\"A\",\"stream_id\":\"s\"}\n{]", 1000, true, &r, &err), ESDB_EINVALID,
                &err);
    assert_string_equal(err.text, "line 2, byte 2: invalid JSON: expected a key in double quotes");
    assert_int_equal(r.events, 1);
    o.expectations = &x;
    o.expectation_count = 1;
    err = (struct esdb_error){0};
    assert_code(import(s.db, &o, "{\"event_type\":\"A\",\"stream_id\":\"s\"}", 9, true, &r, &err), ESDB_ECONFLICT,
                &err);
    assert_int_equal(err.actual, 0);
    o.source = test_text("x");
    o.idempotent = true;
    err = (struct esdb_error){0};
    assert_code(import(s.db, &o, "", 1, true, &r, &err), ESDB_EUSAGE, &err);
    assert_int_equal(count_stream(s.db, "s"), 1);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_no_end),
        cmocka_unit_test(test_resume),
        cmocka_unit_test(test_failures),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

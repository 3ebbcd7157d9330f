/* The spans of a program: whatever it passes, each line is JSON that a pipe takes in one piece. */
#include <errno.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/esdb.h"

static char path[] = "/tmp/test_spans.XXXXXX";
static FILE *lines;

/* Returns the next line, which is valid until the next call. */
static struct esdb_text next_line(void) {
    static char line[PIPE_BUF + 1];
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    esdb_telemetry_flush();
    clearerr(lines);
    assert_non_null(fgets(line, sizeof line, lines));
    size_t len = strlen(line);
    assert_int_equal(line[len - 1], '\n');
    assert_int_equal(fmt_json_scan(line, len, &value, &wrong), FMT_JSON_OK);
    return (struct esdb_text){value.at, value.len};
}

static bool has(struct esdb_text line, const char *key) {
    struct esdb_text value;
    return fmt_json_find(line, key, &value);
}

static void test_long_texts_are_cut_and_the_common_members_stay(void **state) {
    static const char *const common[] = {"op", "pid", "span", "parent", "store", "stream", "name", "status", "error"};
    char text[1200];
    (void)state;
    for (const char *byte = "a\"\001\377"; *byte; byte++)
        for (size_t len = 1; len < sizeof text; len += 7) {
            memset(text, *byte, len);
            text[len] = '\0';
            struct esdb_span s = {.op = text, .store = text, .stream = {text, len}, .name = {text, len}};
            struct esdb_field fields[100] = {{"text", 0, text}, {"more", 0, text}};
            for (size_t i = 2; i < 99; i++)
                fields[i] = (struct esdb_field){"a_key_that_is_longer_than_any_key_should_be", UINT64_MAX, NULL};
            esdb_span_start(&s);
            assert_int_equal(esdb_span_end(&s, ESDB_ECONFLICT, fields), ESDB_ECONFLICT);
            assert_false(has(next_line(), "duration_us"));
            struct esdb_text last = next_line();
            for (size_t i = 0; i < sizeof common / sizeof *common; i++)
                assert_true(has(last, common[i]));
            assert_true(len > 100 || has(last, "text"));
        }
}

static void test_empty_texts_are_left_out_and_errno_is_kept(void **state) {
    (void)state;
    errno = EDOM;
    esdb_telemetry_note(&(struct esdb_span){.op = "mine", .store = ""}, ESDB_FIELDS({"why", 0, ""}, {"n", 0, NULL}));
    assert_int_equal(errno, EDOM);
    struct esdb_text line = next_line();
    assert_true(has(line, "n"));
    assert_false(has(line, "why") || has(line, "store") || has(line, "span"));
}

static int start_tracing(void **state) {
    (void)state;
    assert_non_null(lines = fdopen(mkstemp(path), "r"));
    setenv("ESDB_TRACE", path, 1);
    assert_true(esdb_telemetry_is_on());
    assert_true(has(next_line(), "program"));
    return 0;
}

static void remove_trace(void) {
    unlink(path);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_long_texts_are_cut_and_the_common_members_stay),
                                       cmocka_unit_test(test_empty_texts_are_left_out_and_errno_is_kept)};
    atexit(remove_trace);
    return cmocka_run_group_tests(tests, start_tracing, NULL);
}

/* The buffer that remembers failures, the JSON writer, and hexadecimal and decimal digits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "format/text/digits.h"
#include "format/text/hex.h"
#include "libcore/base/json_writer.h"

static void expect_and_release(struct es_buffer *b, const char *expected) {
    char *text = es_buffer_take(b);
    assert_non_null(text);
    assert_string_equal(text, expected);
    free(text);
}

static void a_buffer_remembers_a_failure_until_it_is_cleared(void **state) {
    (void)state;
    struct es_buffer b = {0};
    es_buffer_add_string(&b, "kept");
    assert_int_equal(es_buffer_reserve(&b, SIZE_MAX), -ENOMEM);
    assert_int_equal(b.len, 4);
    es_put_number(&b, "n", 1);
    assert_int_equal(es_buffer_check(&b), -ENOMEM);
    es_buffer_clear(&b);
    es_buffer_printf(&b, "%d", 7);
    assert_int_equal(es_buffer_check(&b), 0);
    expect_and_release(&b, "7");

    es_buffer_add_string(&b, "incomplete");
    es_buffer_reserve(&b, SIZE_MAX);
    assert_null(es_buffer_take(&b));
    assert_int_equal(b.len, 0);
    assert_int_equal(es_buffer_check(&b), 0);
}

static void a_buffer_grows_for_printf(void **state) {
    (void)state;
    struct es_buffer b = {0};
    for (int width = 1; width <= 200; width++) {
        size_t before = b.len;
        assert_int_equal(es_buffer_printf(&b, "%*s", width, "x"), 0);
        assert_int_equal(b.len, before + (size_t)width);
        assert_int_equal(b.chars[b.len - 1], 'x');
    }
    es_buffer_release(&b);
}

static void a_comma_follows_every_kind_of_value(void **state) {
    (void)state;
    struct es_buffer b = {0};
    es_put_array(&b, NULL);
    es_put_bool(&b, NULL, true);
    es_put_bool(&b, NULL, false);
    es_put_null(&b, NULL);
    es_put_number(&b, NULL, UINT64_MAX);
    es_put_signed(&b, NULL, INT64_MIN);
    es_put_fraction(&b, NULL, 0.5, 2);
    es_put_string(&b, NULL, "[");
    es_put_object(&b, NULL);
    es_put_end(&b);
    es_put_array(&b, NULL);
    es_put_array_end(&b);
    es_put_number(&b, NULL, 0);
    es_put_array_end(&b);
    expect_and_release(&b, "[true,false,null,18446744073709551615,-9223372036854775808,0.50,\"[\",{},[],0]");
}

static void members_continue_other_text_and_may_be_absent(void **state) {
    (void)state;
    struct es_buffer b = {0};
    es_buffer_add_string(&b, "{\"a\":1");
    es_put_text(&b, "text", (struct esdb_text){0});
    es_put_string(&b, "string", NULL);
    es_put_json(&b, "json", (struct esdb_text){0});
    es_put_number_or_null(&b, "n", false, 1);
    es_put_key(&b, FMT_TEXT("key"));
    es_put_formatted(&b, NULL, "%s-%d", "x", 2);
    es_put_hex(&b, "hex", "\x00\xab", 2);
    es_put_end(&b);
    expect_and_release(
        &b, "{\"a\":1,\"text\":\"\",\"string\":null,\"json\":null,\"n\":null,\"key\":\"x-2\",\"hex\":\"00ab\"}");
}

static void keys_and_strings_are_escaped_and_made_utf8(void **state) {
    (void)state;
    struct es_buffer b = {0};
    es_put_text(&b, "\"", FMT_TEXT("\\\n\0\xc3\xa4\xff!\xc3"));
    expect_and_release(&b, "\"\\\"\":\"\\\\\\n\\u0000\xc3\xa4\\ufffd!\\ufffd\"");
}

static void only_hexadecimal_digits_have_a_value(void **state) {
    (void)state;
    for (int c = 0; c < 256; c++) {
        char text[2] = {(char)c}, *end;
        long value = strtol(text, &end, 16);
        assert_int_equal(fmt_hex_digit((char)c), end == text ? -1 : value);
    }
}

static void bytes_round_trip_as_hex(void **state) {
    (void)state;
    unsigned char bytes[256], back[256];
    char text[2 * sizeof bytes + 1];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (unsigned char)i;
    fmt_hex_print(bytes, sizeof bytes, text);
    assert_string_equal(text + 2 * 254, "feff");
    assert_true(fmt_hex_parse(text, sizeof back, back));
    assert_memory_equal(bytes, back, sizeof bytes);
    assert_false(fmt_hex_parse("0g", 1, back));
    assert_false(fmt_hex_parse("abc", sizeof back, back)); /* stops at the NUL */
}

static void decimal_digits_end_at_64_bits(void **state) {
    (void)state;
    char text[32] = "";
    uint64_t n;
    fmt_digits_print(text, "v", UINT64_MAX);
    assert_string_equal(text, "v18446744073709551615");
    struct esdb_text largest = FMT_TEXT("18446744073709551615,"), too_large = FMT_TEXT("18446744073709551616");
    assert_true(fmt_digits_take(&largest, &n));
    assert_false(fmt_digits_take(&largest, &n));
    assert_false(fmt_digits_take(&too_large, &n));
    assert_true(n == UINT64_MAX && largest.len == 1 && too_large.len == 20);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_buffer_remembers_a_failure_until_it_is_cleared),
        cmocka_unit_test(a_buffer_grows_for_printf),
        cmocka_unit_test(a_comma_follows_every_kind_of_value),
        cmocka_unit_test(members_continue_other_text_and_may_be_absent),
        cmocka_unit_test(keys_and_strings_are_escaped_and_made_utf8),
        cmocka_unit_test(only_hexadecimal_digits_have_a_value),
        cmocka_unit_test(bytes_round_trip_as_hex),
        cmocka_unit_test(decimal_digits_end_at_64_bits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

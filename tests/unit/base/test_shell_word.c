/* Words of the shell: plain ones stay as they are, and all others are quoted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <string.h>
#include <cmocka.h>

#include "libcore/base/shell_word.h"

static void test_a_word_is_quoted_only_if_necessary(void **unused) {
    static const char *const words[][2] = {
        {"order-1", "order-1"},
        {"", "''"},
        {"a b", "'a b'"},
        {"$link:x", "'$link:x'"},
        {"it's", "'it'\\''s'"},
        {"größe", "'größe'"},
        {"a\n'", "$'a\\012\\047'"},
        {"a\xff", "$'a\\377'"},
        {"\xe2\x80\xae", "$'\\342\\200\\256'"},
    };
    (void)unused;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        assert_string_equal(ES_SHELL_WORD(words[i][0]), words[i][1]);
}

static void test_an_operand_is_not_taken_for_an_option(void **unused) {
    (void)unused;
    assert_string_equal(ES_SHELL_OPERAND("a-b"), "a-b");
    assert_string_equal(ES_SHELL_OPERAND("-a b"), "-- '-a b'");
}

static void test_a_long_word_is_not_cut(void **unused) {
    char text[ES_SHELL_WORD_ROOM];
    (void)unused;
    memset(text, 'a', sizeof text);
    assert_int_equal(strlen(ES_SHELL_TEXT(((struct esdb_text){text, sizeof text - 1}))), sizeof text - 1);
    assert_string_equal(ES_SHELL_TEXT(((struct esdb_text){text, sizeof text})), "...");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_word_is_quoted_only_if_necessary),
                                       cmocka_unit_test(test_an_operand_is_not_taken_for_an_option),
                                       cmocka_unit_test(test_a_long_word_is_not_cut)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

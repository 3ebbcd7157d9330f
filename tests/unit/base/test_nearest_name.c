/* The nearest of some candidates for a misspelt name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <string.h>
#include <cmocka.h>

#include "libcore/base/nearest_name.h"

static void test_each_kind_of_edit_counts_once(void **unused) {
    static const struct {
        const char *a, *b;
        unsigned distance;
    } pairs[] = {{"", "", 0},           {"", "abc", 3},        {"order", "ORDER", 0},    {"order", "orders", 1},
                 {"order", "older", 1}, {"order", "odrer", 1}, {"kitten", "sitting", 3}, {"abcd", "badc", 2}};
    (void)unused;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        assert_int_equal(es_edit_distance(fmt_text(pairs[i].a), fmt_text(pairs[i].b)), pairs[i].distance);
        assert_int_equal(es_edit_distance(fmt_text(pairs[i].b), fmt_text(pairs[i].a)), pairs[i].distance);
    }
}

static void test_the_first_of_the_nearest_is_picked(void **unused) {
    static const char *const candidates[] = {"borders", "orders", "order-1", "order-2", "OrderPlaced", "log", "a"};
    static const char *const picks[][2] = {{"ordrs", "orders"},
                                           {"order-3", "order-1"},
                                           {"orderplaced", "OrderPlaced"},
                                           {"lgo", "log"},
                                           {"lamp", ""},
                                           {"b", ""},
                                           {"", ""},
                                           {"invoices", ""}};
    (void)unused;
    for (size_t i = 0; i < sizeof picks / sizeof *picks; i++) {
        struct es_nearest_name nearest = {.given = fmt_text(picks[i][0])};
        for (size_t c = 0; c < sizeof candidates / sizeof *candidates; c++)
            es_nearest_name_offer(&nearest, fmt_text(candidates[c]));
        assert_string_equal(nearest.name, picks[i][1]);
    }
}

static void test_a_name_that_is_too_long_is_near_to_nothing(void **unused) {
    char text[ES_NEAREST_NAME_MAX + 1];
    struct es_nearest_name nearest = {.given = {text, ES_NEAREST_NAME_MAX}};
    (void)unused;
    memset(text, 'a', sizeof text);
    es_nearest_name_offer(&nearest, (struct esdb_text){text, sizeof text});
    assert_string_equal(nearest.name, "");
    es_nearest_name_offer(&nearest, nearest.given);
    assert_int_equal(strlen(nearest.name), ES_NEAREST_NAME_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_kind_of_edit_counts_once),
                                       cmocka_unit_test(test_the_first_of_the_nearest_is_picked),
                                       cmocka_unit_test(test_a_name_that_is_too_long_is_near_to_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

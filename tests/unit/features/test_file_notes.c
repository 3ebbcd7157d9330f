/* When an import forgets the files that are gone. */
#include "libcore/import/log_files/file_notes.h"
#include "tests/unit/store_fixture.h"

#define DAY_US (24 * ES_HOUR_US)

static void add_gone(struct es_file_records *records, const char *path, uint64_t gone_us) {
    struct es_file_record *r = es_file_records_add(records);

    assert_non_null(r);
    assert_int_equal(es_file_record_set_path(&r->path, path), 0);
    r->gone_us = gone_us;
}

/* Returns whether a look that finds only `file`, or nothing, drops the record of `path`. `newer_gone` files have just gone. */
static bool is_forgotten(const char *path, struct es_file *file, size_t newer_gone, uint64_t age_us) {
    struct es_file_records records = {0};
    struct es_look look = {.files = &file, .count = file != NULL, .records = &records, .now_us = 1 + age_us};

    add_gone(&records, path, 1);
    for (size_t i = 0; i < newer_gone; i++)
        add_gone(&records, "logs/newer", look.now_us);
    es_files_forget(&look);
    bool is_dropped = records.count == 0 || records.at[0].id != 1;

    assert_int_equal(records.count, newer_gone + !is_dropped);
    es_file_records_release(&records);
    return is_dropped;
}

static void test_records_expire_unless_their_directory_may_return(void **state) {
    struct es_file file = {.path = "logs/a.log"};

    (void)state;
    assert_false(is_forgotten("logs/old", &file, 100, ES_SECOND_US));
    assert_false(is_forgotten("logs/old", &file, 99, DAY_US));
    assert_true(is_forgotten("logs/old", &file, 100, DAY_US));
    assert_false(is_forgotten("elsewhere/old", &file, 100, DAY_US));
    assert_true(is_forgotten("elsewhere/old", &file, 0, 31 * DAY_US));
    assert_false(is_forgotten("logs/old", NULL, 100, 1000 * DAY_US));
}

static void test_no_record_expires_while_a_file_may_yet_continue_it(void **state) {
    struct es_file held = {.path = "logs/a.log", .is_held = true};
    struct es_file unreadable = {.path = "logs/a.log", .condition = ES_FILE_IS_UNREADABLE};

    (void)state;
    assert_false(is_forgotten("logs/old", &held, 100, 1000 * DAY_US));
    assert_false(is_forgotten("logs/old", &unreadable, 100, 1000 * DAY_US));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_expire_unless_their_directory_may_return),
        cmocka_unit_test(test_no_record_expires_while_a_file_may_yet_continue_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

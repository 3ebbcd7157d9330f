/* Which file continues which record, and in which order files are imported. */
#include "libcore/import/file_match.h"
#include "tests/unit/store_fixture.h"

#define MOST 8
#define SECOND_US UINT64_C(1000000)
#define DAY_US (86400 * SECOND_US)

struct scene {
    struct es_file files[MOST], *sorted[MOST];
    size_t fits[MOST][MOST], count;
    struct es_file_record records[MOST];
    size_t record_count;
};

static void add_record(struct scene *s, const char *name, uint64_t bytes, uint64_t modified_s) {
    struct es_file_record *r = &s->records[s->record_count++];

    *r = (struct es_file_record){.id = s->record_count, .bytes = bytes, .status.modified_us = modified_s * SECOND_US};
    snprintf(r->name, sizeof r->name, "%s", name);
}

/* `fits`: a digit for each record with whose text it begins. */
static struct es_file *add_file(struct scene *s, const char *name, uint64_t born_s, uint64_t modified_s,
                                const char *fits) {
    struct es_file *f = &s->files[s->count];

    *f = (struct es_file){.name = name, .own = ES_NO_RECORD, .fits = s->fits[s->count], .fit_count = strlen(fits)};
    f->status = (struct es_file_status){.born_us = born_s * SECOND_US, .modified_us = modified_s * SECOND_US};
    for (size_t i = 0; fits[i]; i++)
        s->fits[s->count][i] = (size_t)(fits[i] - '0');
    s->sorted[s->count++] = f;
    return f;
}

/* `expected`: the files in order, each with the record that it continues. */
static void assert_decision(struct scene *s, const char *expected) {
    struct es_file *holders[MOST];
    struct es_buffer text = {0};

    es_files_sort(s->sorted, s->count);
    es_files_match(s->sorted, s->count, &(struct es_file_records){.at = s->records, .count = s->record_count}, holders);
    for (size_t i = 0; i < s->count; i++) {
        es_buffer_printf(&text, " %s", s->sorted[i]->name);
        if (s->sorted[i]->record != ES_NO_RECORD)
            es_buffer_printf(&text, "=%zu", s->sorted[i]->record);
    }
    es_buffer_add(&text, "", 1);
    assert_string_equal(text.chars + 1, expected);
    es_buffer_release(&text);
}

static void test_late_writes_do_not_change_the_order(void **state) {
    struct scene s = {0};

    (void)state;
    add_file(&s, "a.log", 0, 10, "");
    add_file(&s, "a.log.9", 0, 11, "");
    add_file(&s, "a.log.10.gz", 0, 12, "");
    assert_decision(&s, "a.log.10.gz a.log.9 a.log");
}

static void test_times_order_files_that_are_numbered_upwards(void **state) {
    struct scene s = {0};

    (void)state;
    add_file(&s, "a.log.2", 0, 2000, "");
    add_file(&s, "a.log.1", 0, 1000, "");
    add_file(&s, "part-10.csv", 0, 3000, "");
    add_file(&s, "part-9.csv", 0, 3000, "");
    assert_decision(&s, "a.log.1 a.log.2 part-9.csv part-10.csv");
}

static void test_longest_record_wins_and_is_continued_once(void **state) {
    struct scene s = {0};

    (void)state;
    add_record(&s, "x", 5000, 1);
    add_record(&s, "y", 9000, 2);
    add_file(&s, "a", 3, 3, "01");
    add_file(&s, "b", 4, 4, "1");
    assert_decision(&s, "a=1 b");
}

static void test_copy_takes_the_record_of_its_truncated_original(void **state) {
    struct scene s = {0};

    (void)state;
    add_record(&s, "a.log", 8, 2);
    add_file(&s, "a.log", 1, 5, "")->own = 0;
    add_file(&s, "a.log.1", 4, 4, "0");
    add_file(&s, "a.log.2", 3, 3, "0");
    assert_decision(&s, "a.log.2=0 a.log.1 a.log");
}

static void test_older_file_does_not_take_the_record_of_an_equal_one(void **state) {
    struct scene s = {0};

    (void)state;
    add_record(&s, "a.log", 8, 3);
    add_file(&s, "a.log", 2, 3, "")->own = 0;
    add_file(&s, "a.log.1.gz", 4, 1, "0");
    assert_decision(&s, "a.log.1.gz a.log=0");
}

static void test_greeting_of_a_removed_file_is_not_continued(void **state) {
    struct scene s = {0};

    (void)state;
    add_record(&s, "a.log.1.gz", 8, 1);
    add_record(&s, "a.log", 20, 2);
    add_file(&s, "a.log.2.gz", 3, 3, "01");
    add_file(&s, "a.log.1.gz", 4, 4, "0");
    add_file(&s, "a.log", 4, 5, "0");
    assert_decision(&s, "a.log.2.gz=1 a.log.1.gz a.log");
}

static void test_records_expire_unless_their_directory_may_return(void **state) {
    struct es_file_record here = {.gone_us = 1}, elsewhere = {.gone_us = 1, .folder = 1};
    struct scene s = {0};

    (void)state;
    add_file(&s, "a.log", 0, 0, "");
    assert_false(es_file_record_has_expired(&here, s.sorted, 1, 100, SECOND_US));
    assert_false(es_file_record_has_expired(&here, s.sorted, 1, 99, DAY_US));
    assert_true(es_file_record_has_expired(&here, s.sorted, 1, 100, DAY_US));
    assert_false(es_file_record_has_expired(&elsewhere, s.sorted, 1, 100, DAY_US));
    assert_true(es_file_record_has_expired(&elsewhere, s.sorted, 1, 0, 31 * DAY_US));
    assert_false(es_file_record_has_expired(&here, s.sorted, 0, 100, 1000 * DAY_US));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_late_writes_do_not_change_the_order),
        cmocka_unit_test(test_times_order_files_that_are_numbered_upwards),
        cmocka_unit_test(test_longest_record_wins_and_is_continued_once),
        cmocka_unit_test(test_copy_takes_the_record_of_its_truncated_original),
        cmocka_unit_test(test_older_file_does_not_take_the_record_of_an_equal_one),
        cmocka_unit_test(test_greeting_of_a_removed_file_is_not_continued),
        cmocka_unit_test(test_records_expire_unless_their_directory_may_return),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* What the names of log files say about their rotation. tests/rotators tests the rules that use them. */
#include "libcore/import/log_files/log_names.h"
#include "tests/unit/store_fixture.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static void test_rotations_are_named_after_their_log(void **state) {
    static const char *const rotations[] = {"app.log.1",
                                            "app.log-2.gz",
                                            "app.log.12.gz",
                                            "app.1.log",
                                            "app-1.log.gz",
                                            "app.log-20240305",
                                            "app.log.old",
                                            "app.log20240305",
                                            "app-2024-03-05T10-00-00.000.log",
                                            "app.log.2024-03-05.0.gz8172635409.tmp",
                                            "old/app.log-05-03-2024",
                                            "app-Mon.log"};
    static const char *const others[] = {"app.log",  "app2.log",        "app-error.log", "app.log.web1",
                                         "app.logs", "app-Monitor.log", "app-4711.log"};

    (void)state;
    for (size_t i = 0; i < COUNT(rotations); i++)
        if (!es_name_may_be_rotation(rotations[i], "app.log", NULL))
            fail_msg("%s is no rotation", rotations[i]);
    for (size_t i = 0; i < COUNT(others); i++)
        if (es_name_may_be_rotation(others[i], "app.log", NULL))
            fail_msg("%s is a rotation", others[i]);
    assert_true(es_name_may_be_rotation("web120240305.log", "web1.log", NULL));
    assert_false(es_name_may_be_rotation("web1020240305.log", "web1.log", NULL));
    assert_false(es_name_may_be_rotation("order-1202403.log", "order-1.log", NULL));
}

static void test_only_dates_make_a_series(void **state) {
    (void)state;
    assert_true(es_path_series("a/app-2024-03-05.log") == es_path_series("a/app-2024-03-06.log"));
    assert_true(es_path_series("a/app-2024-03-05.log") == es_path_series("a/app.log"));
    assert_true(es_path_series("pg-Mon.log") == es_path_series("pg-Tue.log"));
    assert_false(es_path_series("web1.log") == es_path_series("web2.log"));
    assert_false(es_path_series("10.0.0.1.log") == es_path_series("10.0.0.2.log"));
    assert_false(es_path_series("app-20240305-1.log") == es_path_series("app-20240305-2.log"));
    assert_false(es_path_series("2024-03-05/job.log") == es_path_series("2024-03-06/job.log"));
}

static void test_dates_are_ordered_only_if_every_reading_agrees(void **state) {
    (void)state;
    assert_true(es_names_compare_dates("a.log-20231231", "a.log-20240101.gz") < 0);
    assert_true(es_names_compare_dates("a.log-29-02-2024", "a.log-01-03-2024") < 0);
    assert_true(es_names_compare_dates("a.log-03012024", "a.log-02292024") > 0);
    assert_true(es_names_compare_dates("a.log-31-12-2023", "a.log-01-01-2024") < 0);
    assert_int_equal(es_names_compare_dates("a.log-01-03-2024", "a.log-02-01-2024"), 0);
    assert_int_equal(es_names_compare_dates("pg-Mon.log", "pg-Tue.log"), 0);
}

static void test_paths_differ_by_their_last_dates(void **state) {
    (void)state;
    assert_true(es_paths_differ_in_date("in/a-2024-03-05.csv", "in/a-2024-03-06.csv"));
    assert_true(es_paths_differ_in_date("2020-01-01/in/2024/03/05/a.csv", "2020-01-01/in/2024/03/06/a.csv"));
    assert_false(es_paths_differ_in_date("a-2024-03-05.log", "2024-04/a-20240305-1200.log.gz"));
    assert_false(es_paths_differ_in_date("a-2024-03-05.log", "a.log"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rotations_are_named_after_their_log),
        cmocka_unit_test(test_only_dates_make_a_series),
        cmocka_unit_test(test_paths_differ_by_their_last_dates),
        cmocka_unit_test(test_dates_are_ordered_only_if_every_reading_agrees),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

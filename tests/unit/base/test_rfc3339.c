/* Printing times as RFC 3339 defines them. */
#include "tests/unit/store_fixture.h"

#include <time.h>

#include "libcore/base/rfc3339.h"

#define SOME_US UINT64_C(1763910245012999)

static void utc_is_cut_to_its_precision(void **state) {
    char out[ES_RFC3339_ROOM];

    (void)state;
    assert_string_equal(es_rfc3339(0, ES_TO_MICROSECONDS, out), "1970-01-01T00:00:00.000000Z");
    assert_string_equal(es_rfc3339(SOME_US, ES_TO_MICROSECONDS, out), "2025-11-23T15:04:05.012999Z");
    assert_string_equal(es_rfc3339(SOME_US, ES_TO_MILLISECONDS, out), "2025-11-23T15:04:05.012Z");
    assert_string_equal(es_rfc3339(SOME_US, ES_TO_SECONDS, out), "2025-11-23T15:04:05Z");
    assert_string_equal(es_rfc3339(ES_RFC3339_LAST_US, ES_TO_MICROSECONDS, out), "9999-12-31T23:59:59.999999Z");
    assert_string_equal(es_rfc3339(UINT64_MAX, ES_TO_MICROSECONDS, out), "586524-01-19T08:01:49.551615Z");
    assert_string_equal(es_rfc3339_of_seconds(-1, out), "1969-12-31T23:59:59Z");
    assert_string_equal(es_rfc3339_of_seconds(INT64_MAX, out), "");
}

static void assert_local(const char *zone, uint64_t epoch_us, enum es_time_precision precision, const char *expected) {
    char out[ES_RFC3339_ROOM] = "";

    setenv("TZ", zone, 1);
    tzset();
    assert_int_equal(es_rfc3339_local(epoch_us, precision, out), strlen(expected));
    assert_string_equal(out, expected);
}

static void local_time_has_its_offset(void **state) {
    (void)state;
    assert_local("UTC0", SOME_US, ES_TO_MICROSECONDS, "2025-11-23T15:04:05.012999+00:00");
    assert_local("NPT-5:45", SOME_US, ES_TO_SECONDS, "2025-11-23T20:49:05+05:45");
    assert_local("MMT0:44:30", 0, ES_TO_MILLISECONDS, "1969-12-31T23:15:30.000-00:44");
    assert_local("CET-1", ES_RFC3339_LAST_US, ES_TO_SECONDS, "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(utc_is_cut_to_its_precision),
        cmocka_unit_test(local_time_has_its_offset),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Times as programs print them: read right, or refused. */
#include <time.h>

#include "libcore/filter/logged_time.h"
#include "libcore/import/event_time.h"
#include "tests/unit/store_fixture.h"

#define NOON UINT64_C(1709553600000000) /* 2024-03-04T12:00:00Z */
#define HOUR UINT64_C(3600000000)

static char wrong[300];

/* 0: refused. */
static uint64_t parse(const char *text) {
    uint64_t us = 0;

    return es_printed_time(test_text(text), test_text(".t"), &us, wrong, sizeof wrong) ? us : 0;
}

static void assert_time(const char *text, uint64_t us) {
    if (parse(text) != us)
        fail_msg("%s: %llu; %s", text, (unsigned long long)parse(text), wrong);
}

static void assert_refused(const char *text, const char *why) {
    if (parse(text) != 0 || !strstr(wrong, why))
        fail_msg("%s: %llu; %s", text, (unsigned long long)parse(text), wrong);
}

static void test_forms(void **state) {
    static const char *const noons[] = {"2024-03-04 13:00:00 +0100 CET m=+0.000012",
                                        "2024-03-04 15:00:00 +0300 +03",
                                        "2024-03-04 12:00:00 +0000 UTC",
                                        "2024-03-04T13:00+01:00[Europe/Paris]",
                                        "2024-03-04T12:00Z[UTC]",
                                        "Mon Mar 04 12:00:00 UTC 2024",
                                        "Mon Mar  4 13:00:00 GMT+01:00 2024",
                                        "Mon Mar 04 13:00:00 +0100 2024",
                                        "Mar 4, 2024, 12:00:00\xe2\x80\xafPMZ",
                                        "Monday, March 4, 2024 at 12:00:00 PM UTC",
                                        "2024-03-04T12:00:00.0000000Z",
                                        "MDY 3/4/2024 7:00:00 AM -05:00",
                                        "Mon, 04 Mar 2024 12:00:00 GMT",
                                        "/Date(1709553600000+0100)/",
                                        "638451504000000000 ticks",
                                        "638451540000000000 ticks +01:00",
                                        "2024-03-04 17:30:00+05:30",
                                        "2024-03-04 04:00:00-08",
                                        "04.03.2024 12:00Z",
                                        "DMY 4/3/24 12:00Z",
                                        "YMD 24-03-04 12:00Z",
                                        "DMY 04-Mar-24 12:00Z",
                                        "2024/3/4 12:00:00.000Z",
                                        "45355.5 days",
                                        "45355,5 days",
                                        "45355.5416666667 days +01",
                                        "04/Mar/2024:13:00:00 +0100",
                                        "2024-03-04 -12:00",
                                        "Mon Mar 04 2024 13:00:00 GMT+0100 (Central European Standard Time)",
                                        "2024-03-04t11:59:60z",
                                        "1709553600.000000000",
                                        "1709553600000",
                                        "1709553600000000999",
                                        "1709553600 s",
                                        "20240304T130000+0100",
                                        "YMD 20240304120000Z",
                                        "YMD 20240304 1200Z",
                                        "4. 3. 2024 12.00.00Z",
                                        "DMY 04-03-2024:12.00Z",
                                        "2024-03-04 12:00:00 p.m.Z",
                                        "MDY 2024-03-04 12:00Z"};

    (void)state;
    for (size_t i = 0; i < sizeof noons / sizeof *noons; i++)
        assert_time(noons[i], NOON);
    assert_time("MDY 3/4/2024 12:00 AMZ", NOON - 12 * HOUR);
    assert_time("2024-03-04 12:00:00,1234567Z", NOON + 123456);
    assert_time("45355.5000000116 days", NOON + 1000);
    assert_time("638451504000000000 ns", 638451504000000);
    assert_time("5 ms", 5000);
}

static void test_nothing_is_guessed(void **state) {
    static const char *const malformed[] = {"2024-03-04 13:00+01:00Z",
                                            "2024-03-04 13:00+01:00 +02:00",
                                            "2024-03-04 13:00 CET +01:00",
                                            "2024-03-04 13:00 PM Z",
                                            "2024-03-04 24:00Z",
                                            "2024-03-04 12:00:00:123Z",
                                            "2024-03-04 12:00 GMT+1",
                                            "2024-03-04-05:00",
                                            "2024-03/04Z",
                                            "Mar 4 12:00:00Z",
                                            "2024-03-04 12:00:00+00 BC",
                                            "2024-03-04 12:00:0001Z",
                                            "infinity",
                                            "2024-03-04 12:00.50Z",
                                            "2024-03-04 1200Z",
                                            "200101011200Z",
                                            "DMY 20122012Z",
                                            "YMD 20240304 93000Z",
                                            "-1709553600",
                                            "12:00Z"};

    (void)state;
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_refused(malformed[i], "must be like");
    assert_refused("3/4/2024 12:00",
                   "is ambiguous: --map epoch_us='MDY {.t}Z' takes the month first, and the time as UTC");
    assert_refused("13/4/2024 12:00Z", "is ambiguous: --map epoch_us='DMY {.t}' takes the day first;");
    assert_refused("04.03.24 12:00 CET", "'DMY {.t} local'");
    assert_refused("Mon Mar 04 12:00:00 IST 2024", "abbreviated zone, which is ambiguous: --map epoch_us='{.t} local'");
    assert_refused("638451504000000000", "'{.t} ticks'");
    assert_refused("20240304120000", "'YMD {.t}Z'");
    assert_refused("2024-03-04 13:00 GMT+1", "ambiguous zone");
    assert_refused("45355.5", "'{.t} days'");
    assert_refused("1.70955E+12", "has an exponent");
    assert_refused("133540272000000000", "is not a Unix time after 1990");
    assert_refused("MDY 13/4/2024Z", "is no date in the order MDY");
    assert_refused("2100-02-29Z", "is no date");
    assert_refused("1970-01-01T00:00:00Z", "is not after the start of 1970");
    assert_refused("0001-01-01 00:00:00 +0000 UTC", "is not after the start of 1970");
    assert_refused("", "is empty");
}

static void test_local_zone(void **state) {
    (void)state;
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    assert_time("2024-03-04 13:00 local", NOON);
    assert_time("Mon Mar 04 13:00:00 CET 2024 local", NOON);
    assert_time("Mon Mar 04 13:00:00 2024 CET local", NOON);
    assert_time("2024-10-27 02:30 CEST local", parse("2024-10-27 00:30Z"));
    assert_time("2024-10-27 02:30 CET local", parse("2024-10-27 01:30Z"));
    assert_time("2024-10-27 03:30 local", parse("2024-10-27 02:30Z"));
    assert_refused("2024-10-27 02:30 local", "showed it twice");
    assert_refused("2024-03-31 02:30 local", "does not exist");
    assert_refused("2024-03-04 13:00 EST local", "does not exist");
    setenv("TZ", "Europe/Pariss", 1);
    tzset();
    assert_refused("2024-03-04 13:00 local", "TZ names no known zone");
    setenv("TZ", "XYZ0", 1);
    tzset();
    assert_time("2024-03-04 12:00 local", NOON);
}

static void test_what_strftime_prints(void **state) {
    static const char *const formats[] = {"%FT%TZ", "MDY %-m/%-d/%Y %-I:%M:%S %pZ", "DMY %d-%m-%Y %T UTC",
                                          "%a %b %e %T GMT %Y", "%A, %B %-d, %Y %T +0000"};

    (void)state;
    for (unsigned round = 0; round < 20000; round++) {
        time_t seconds = (time_t)(1 + test_below(200 * 366) * UINT64_C(86400) + test_below(86400));
        char text[100];
        struct tm tm;

        strftime(text, sizeof text, formats[round % 5], gmtime_r(&seconds, &tm));
        assert_time(text, (uint64_t)seconds * 1000000);
    }
}

/* 0: none. */
static uint64_t logged(const char *line, const char *order) {
    struct es_offset_cache offsets = {0};
    uint64_t us = 0;

    return es_logged_is_found(es_logged_time(test_text(line), order, NOON, &offsets, &us)) ? us : 0;
}

static void test_dates_in_stack_traces(void **state) {
    static const char *const messages[] = {"Caused by: token expired at 2024-03-04T12:00:00Z",
                                           "java.io.IOException: 2024-03-04T12:00:00Z is over",
                                           "ValueError: not after 2024-03-04T12:00:00Z",
                                           "\tWHERE day < '2024-03-04T12:00:00Z'", "\tat check(2024-03-04T12:00:00Z)"};
    static const char *const lines[] = {"    INFO 2024-03-04T12:00:00Z", "Error: 2024-03-04T12:00:00Z",
                                        "\t[2024-03-04T12:00:00Z] up", "Started GET / at 2024-03-04T12:00:00Z",
                                        "2024-03-04T12:00:00Z IOException: closed"};

    (void)state;
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(logged(messages[i], NULL), 0);
        assert_int_equal(logged(lines[i], NULL), NOON);
    }
    assert_int_equal(logged("\t\tat check(2024-03-04T12:00:00Z)", NULL), 0);
    assert_int_equal(logged("\tweb1\t2024-03-04T12:00:00Z\tup", NULL), NOON);
}

/* Each line is read after a similar one, whose date may be reused, and after one whose date cannot be. */
static void test_the_line_before_changes_nothing(void **state) {
    static const char *const lines[] = {"10.1.2.3 - - [04/Mar/2024:12:00:00 +0000] \"GET /\" 200",
                                        "2024-03-04T12:00:00.250Z",
                                        "2024-03-04 12:00:00,25 INFO 2024-03-04 13:00",
                                        "03/04/24 1:00:00 PM up",
                                        "Mon, 4 Mar 2024 at 12:00 GMT",
                                        "Mon Mar 4 12:00:00 UTC 2024 up",
                                        "Mar  4 12:00:00 host 2024-03-04 13:00",
                                        "20240304T120000Z"};
    static const char *const orders[] = {NULL, "DMY", "MDY"};
    static const char bytes[] = "0123456789 :-/.TZa";
    unsigned found = 0;

    (void)state;
    for (unsigned round = 0; round < 50000; round++) {
        const char *before = lines[round % 8], *order = orders[round % 3];
        size_t len = strlen(before);
        char line[80];

        memcpy(line, before, len + 1);
        for (unsigned changes = round % 5; changes > 0; changes--)
            line[test_random() % len] = bytes[test_random() % sizeof bytes];
        assert_true(logged("Friday, 31 December 1999 23:59", NULL) > 0);
        uint64_t alone = logged(line, order);

        logged(before, NULL);
        if (logged(line, order) != alone)
            fail_msg("%s has another time after %s", line, before);
        found += alone > 0;
    }
    assert_true(found > 10000);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_forms),
        cmocka_unit_test(test_nothing_is_guessed),
        cmocka_unit_test(test_local_zone),
        cmocka_unit_test(test_what_strftime_prints),
        cmocka_unit_test(test_dates_in_stack_traces),
        cmocka_unit_test(test_the_line_before_changes_nothing),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}

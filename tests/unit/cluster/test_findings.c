/* A node's findings: what is logged about them, and how they travel in a report. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "replicate/health/report.h"
#include "replicate/host/host.h"

static char logged[1024];
static unsigned lines;

static void keep_line(const char *line) {
    snprintf(logged, sizeof logged, "%s", line);
    lines++;
}

static const struct rd_config config = {.node = "b"};
static const struct rd_daemon_options options = {.log = keep_line};
static struct rd_host host = {.options = &options, .config = &config};

static int reset(void **state) {
    (void)state;
    host.findings.count = 0;
    lines = 0;
    return 0;
}

static void test_only_the_beginning_and_the_end_are_logged(void **state) {
    (void)state;
    rd_finding_clear(&host, "wet");
    for (int litres = 1; litres <= 3; litres++)
        rd_finding_set(&host, "wet", RD_DEGRADED, "dry NODE, then ask NODE", "has %d l inside", litres);
    assert_string_equal(logged, "wet: this node has 1 l inside; dry b, then ask b");
    assert_string_equal(host.findings.at[0].problem, "has 3 l inside");
    rd_finding_clear(&host, "wet");
    rd_finding_clear(&host, "wet");
    assert_string_equal(logged, "wet: resolved");
    assert_int_equal(lines, 2);
    assert_int_equal(host.findings.count, 0);
}

static void test_the_gravest_comes_first(void **state) {
    (void)state;
    rd_finding_set(&host, "dusty", RD_NOTICE, "clean it", "is dusty");
    assert_null(rd_findings_gravest(&host.findings, RD_DEGRADED));
    rd_finding_set(&host, "wet", RD_DEGRADED, "dry it", "is wet");
    assert_string_equal(rd_findings_gravest(&host.findings, RD_DEGRADED)->word, "wet");
    rd_finding_set(&host, "torn", RD_SPLIT_BRAIN, "mend it", "is torn");
    assert_null(rd_findings_obstacle(&host.findings));
    rd_finding_set(&host, "dusty", RD_CANNOT_SERVE, "clean it", "is buried");
    assert_ptr_equal(rd_findings_obstacle(&host.findings), &host.findings.at[1]);
    assert_int_equal(host.findings.count, 3);
    assert_int_equal(lines, 4);
}

static void test_the_largest_report_arrives(void **state) {
    static struct rd_report sent = {.condition = RD_UNREADABLE, .term = 7}, got;
    unsigned char bytes[RD_REPORT_SIZE_MAX];
    char word[RD_FINDING_WORD_SIZE] = "", text[2 * RD_FINDING_TEXT_SIZE] = "";
    (void)state;
    memset(sent.error, 'e', sizeof sent.error - 1);
    memset(text, 't', sizeof text - 1);
    memcpy(text + RD_FINDING_TEXT_SIZE - 2, "NODENODENODE", 12);
    for (unsigned i = 0; i < RD_FINDINGS_MAX; i++) {
        memset(word, (int)('a' + i), sizeof word - 1);
        rd_finding_set(&host, word, (enum rd_severity)(i % 4), text, "%s", text);
    }
    sent.findings = host.findings;
    assert_int_equal(rd_report_encode(&sent, 1, bytes), sizeof bytes);
    assert_true(rd_report_decode(bytes, sizeof bytes, &got));
    assert_int_equal(got.findings.count, RD_FINDINGS_MAX);
    assert_memory_equal(&got.findings, &sent.findings, sizeof got.findings);

    sent.findings.count = 0;
    size_t len = rd_report_encode(&sent, 1, bytes);
    assert_int_equal(fmt_get16(bytes), RD_REPORT);
    assert_int_equal(len, 255);
    assert_true(rd_report_decode(bytes, len, &got));
    assert_string_equal(got.error, sent.error);
    assert_int_equal(got.findings.count, 0);
}

static void test_invalid_findings_are_refused(void **state) {
    static struct rd_report r;
    unsigned char bytes[RD_REPORT_SIZE_MAX], *severity = bytes + RD_REPORT_HEAD + 1;
    (void)state;
    rd_finding_set(&host, "wet", RD_DEGRADED, "dry it", "is wet");
    r.findings = host.findings;
    size_t len = rd_report_encode(&r, 1, bytes);
    for (size_t cut = 0; cut < len; cut++)
        assert_false(rd_report_decode(bytes, cut, &r));
    *severity = RD_SPLIT_BRAIN + 1;
    assert_false(rd_report_decode(bytes, len, &r));
    *severity = RD_NOTICE;
    assert_true(rd_report_decode(bytes, len, &r));
    severity[2] = ' '; /* in the word, which is a field of a line and the label of a metric */
    assert_false(rd_report_decode(bytes, len, &r));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_only_the_beginning_and_the_end_are_logged, reset),
        cmocka_unit_test_setup(test_the_gravest_comes_first, reset),
        cmocka_unit_test_setup(test_the_largest_report_arrives, reset),
        cmocka_unit_test_setup(test_invalid_findings_are_refused, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

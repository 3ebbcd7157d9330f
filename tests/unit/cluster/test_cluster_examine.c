/* The verdicts of esdb-cluster check, on random clusters whose nodes lag and have scavenged different frames. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "libcore/os/clock.h"
#define es_monotonic_ms() UINT64_C(0) /* equal to e.until, so there is no waiting */
#include "cmd/cluster/cluster_examine.c"

#define NODES 5
#define FRAMES 200u
#define ROUNDS 3000u

static struct {
    struct cluster_node report;
    uint64_t fork;              /* its first frame that differs from the others'; 0: none */
    bool scavenged[FRAMES + 1]; /* the checksum is gone */
} nodes[NODES];

static unsigned seed, probes;
static struct cluster_examination e;

static uint64_t draw(uint64_t below) {
    return (uint64_t)rand_r(&seed) % below;
}

static struct cluster_node report(size_t i, uint64_t index) {
    struct cluster_node n = nodes[i].report;
    for (n.index = index ? index : n.committed; n.index < n.committed && nodes[i].scavenged[n.index];)
        n.index++;
    if (n.index > n.committed)
        n.index = 0;
    n.checksum = n.index + (nodes[i].fork && n.index >= nodes[i].fork ? FRAMES : 0);
    return n;
}

int cmd_cluster_survey(esdb *db, uint64_t timeout_ms, struct cluster_view *out, struct esdb_error *err) {
    (void)db, (void)timeout_ms, (void)err;
    *out = (struct cluster_view){.node = "a", .leader = "a", .voters = NODES, .count = NODES};
    for (size_t i = 0; i < NODES; i++)
        out->nodes[i] = report(i, 0);
    return 0;
}

int cmd_cluster_probe(esdb *db, uint64_t timeout_ms, const char *name, uint64_t index, struct cluster_node *out,
                      struct esdb_error *err) {
    (void)db, (void)timeout_ms, (void)err;
    probes += index != 0;
    *out = report((size_t)(name[0] - 'a'), index);
    return 0;
}

/* All have every frame, and each has led in a term of its own. */
static void make_cluster(unsigned round) {
    seed = round;
    probes = 0;
    memset(nodes, 0, sizeof nodes);
    for (size_t i = 0; i < NODES; i++)
        nodes[i].report = (struct cluster_node){.name = {(char)('a' + i)},
                                                .membership = "voter",
                                                .condition = "ok",
                                                .leads = draw(2),
                                                .incarnation = 7,
                                                .term = i + 1,
                                                .committed = FRAMES};
}

static void scavenge(size_t i) {
    for (uint64_t runs = draw(6); runs > 0; runs--)
        for (uint64_t at = 1 + draw(FRAMES), end = at + draw(40); at < FRAMES && at <= end; at++)
            nodes[i].scavenged[at] = true;
}

static enum cluster_verdict examine(enum cluster_scope scope) {
    e.scope = scope;
    assert_int_equal(cmd_cluster_examine(NULL, &e, NULL), 0);
    return e.verdict;
}

static void test_lag_and_scavenging_are_no_split_brain(void **state) {
    (void)state;
    for (unsigned round = 0; round < ROUNDS; round++) {
        bool lags = false;
        make_cluster(round);
        for (size_t i = 1; i < NODES; i++) {
            scavenge(i);
            nodes[i].report.committed -= draw(4) ? 0 : draw(FRAMES);
            lags |= nodes[i].report.committed < FRAMES;
        }
        scavenge(0);
        assert_int_equal(examine(CLUSTER_DEEP), lags ? CLUSTER_DEGRADED : CLUSTER_HEALTHY);
    }
}

static void test_deep_finds_the_first_difference_that_is_left(void **state) {
    (void)state;
    for (unsigned round = 0; round < ROUNDS; round++) {
        make_cluster(round);
        size_t odd = 1 + draw(NODES - 1);
        uint64_t first = nodes[odd].fork = 1 + draw(FRAMES);
        bool scavenges = round % 2;
        if (scavenges) {
            scavenge(0);
            scavenge(odd);
        }
        while (nodes[0].scavenged[first] || nodes[odd].scavenged[first])
            first++;
        assert_int_equal(examine(CLUSTER_DEEP), CLUSTER_SPLIT_BRAIN);
        assert_int_equal(e.count, 1);
        assert_string_equal(e.findings[0].node, nodes[odd].report.name);
        assert_int_equal(e.findings[0].frame, first);
        assert_true(scavenges || (probes <= 16 && strstr(e.findings[0].problem, "from frame ")));
        assert_true(first == nodes[odd].fork || strstr(e.findings[0].problem, "one of the frames"));
    }
}

static void test_two_leaders_only_in_one_term(void **state) {
    (void)state;
    make_cluster(0);
    nodes[1].report.leads = nodes[3].report.leads = true;
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_HEALTHY);
    nodes[3].report.term = nodes[1].report.term;
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_SPLIT_BRAIN);
}

static void silence(size_t i) {
    struct cluster_node *n = &nodes[i].report;
    snprintf(n->condition, sizeof n->condition, "silent");
    n->incarnation = n->committed = 0;
    n->leads = false;
}

static void test_quorum_and_replicas(void **state) {
    (void)state;
    make_cluster(0);
    silence(4);
    snprintf(nodes[4].report.membership, sizeof nodes[4].report.membership, "replica");
    assert_int_equal(examine(CLUSTER_VOTERS), CLUSTER_HEALTHY);
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_DEGRADED);
    silence(3);
    assert_int_equal(examine(CLUSTER_VOTERS), CLUSTER_DEGRADED);
    silence(2);
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_NO_QUORUM);
    assert_string_equal(e.findings[0].kind, "no_quorum");
    assert_int_equal(e.count, 4);
}

static void report_finding(size_t i, const char *severity) {
    struct cluster_node *n = &nodes[i].report;
    n->findings[0] = (struct cluster_own_finding){.kind = "wet"};
    snprintf(n->findings[0].severity, sizeof n->findings[0].severity, "%s", severity);
    n->finding_count = 1;
    snprintf(n->condition, sizeof n->condition, strcmp(severity, "notice") == 0 ? "ok" : "wet");
}

static void test_findings_and_the_failure_tolerance(void **state) {
    (void)state;
    make_cluster(0);
    report_finding(1, "notice");
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_HEALTHY);
    report_finding(1, "degraded");
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_DEGRADED);
    assert_int_equal(e.count, 1);
    assert_int_equal(e.failure_tolerance, 2);
    nodes[1].report.committed--; /* its finding does not hide that */
    examine(CLUSTER_ALL);
    assert_int_equal(e.failure_tolerance, 1);
    report_finding(2, "cannot_serve");
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_DEGRADED);
    assert_int_equal(e.failure_tolerance, 0);
    report_finding(3, "split_brain");
    assert_int_equal(examine(CLUSTER_ALL), CLUSTER_SPLIT_BRAIN);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lag_and_scavenging_are_no_split_brain),
        cmocka_unit_test(test_deep_finds_the_first_difference_that_is_left),
        cmocka_unit_test(test_two_leaders_only_in_one_term),
        cmocka_unit_test(test_quorum_and_replicas),
        cmocka_unit_test(test_findings_and_the_failure_tolerance),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

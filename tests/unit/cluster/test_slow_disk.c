/* What the election time-out is derived from: a node's recent syncs, and those of the other voters. */
#include "tests/unit/store_fixture.h"

#include "replicate/raft/slow_disk.h"

static void one_slow_sync_counts_until_the_next_one(void **state) {
    (void)state;
    struct rep_sync_times t = {0};
    rep_sync_times_add(&t, 60000, 3000, false);
    assert_int_equal(rep_expected_sync_ms(&t), 3000);
    rep_sync_times_add(&t, 60001, 1, false);
    assert_int_equal(rep_expected_sync_ms(&t), 1);
}

static void syncs_that_were_slow_together_count_as_one(void **state) {
    (void)state;
    struct rep_sync_times t = {0};
    rep_sync_times_add(&t, REP_SYNC_PERIOD_MS - 1, 3000, false);
    rep_sync_times_add(&t, REP_SYNC_PERIOD_MS, 2800, false);
    rep_sync_times_add(&t, REP_SYNC_PERIOD_MS + 1, 1, false);
    assert_int_equal(rep_expected_sync_ms(&t), 1);
}

static void repeated_slow_syncs_are_remembered_for_two_periods(void **state) {
    (void)state;
    struct rep_sync_times t = {0};
    rep_sync_times_add(&t, 2500, 2500, false);
    rep_sync_times_add(&t, 2501, 1, false);
    rep_sync_times_add(&t, REP_SYNC_PERIOD_MS, 2000, false);
    rep_sync_times_add(&t, 2 * REP_SYNC_PERIOD_MS, 1, false);
    rep_sync_times_add(&t, 3 * REP_SYNC_PERIOD_MS - 1, 1, false);
    assert_int_equal(rep_expected_sync_ms(&t), 2000);
    assert_int_equal(rep_stall_ms(&t), 4000);
    rep_sync_times_add(&t, 3 * REP_SYNC_PERIOD_MS, 1, false);
    assert_int_equal(rep_expected_sync_ms(&t), 1);
    assert_int_equal(rep_stall_ms(&t), REP_STALL_MS);
}

static void a_sync_that_has_hung_counts_until_the_next_one(void **state) {
    (void)state;
    struct rep_sync_times t = {0};
    rep_sync_times_add(&t, 30000, 30000, true);
    rep_sync_times_add(&t, 60000, 30000, true);
    assert_int_equal(rep_expected_sync_ms(&t), 30000);
    rep_sync_times_add(&t, 60001, 1, false);
    assert_int_equal(rep_expected_sync_ms(&t), 1);
}

static void a_slow_voter_counts_only_if_a_majority_needs_it(void **state) {
    (void)state;
    static const struct {
        struct rep_voter_disk voters[3];
        uint64_t sync_ms;
    } cases[] = {
        {{{1, 0}, {2, 0}, {2000, 0}}, 2},
        {{{1, 0}, {300, 0}, {2000, 0}}, 300},
        {{{1, 0}, {2, UINT64_MAX}, {2000, 0}}, 2000},          /* a fast one is down */
        {{{1, 0}, {2, 1200}, {2000, 0}}, 2000},                /* or silent */
        {{{1, 0}, {300, 1200}, {2000, 0}}, 300},               /* its disk explains the silence */
        {{{1, 0}, {2, UINT64_MAX}, {2000, UINT64_MAX}}, 2000}, /* no majority is left */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(rep_majority_sync_ms(cases[i].voters, 3), cases[i].sync_ms);
}

static void a_leader_allows_for_its_own_syncs_and_then_for_its_followers(void **state) {
    (void)state;
    assert_int_equal(rep_sync_ms_to_allow(true, 200, 300), 500);
    assert_int_equal(rep_sync_ms_to_allow(true, 2000, UINT64_MAX), 5000);
    assert_int_equal(rep_sync_ms_to_allow(false, 200, 300), 300);
    assert_int_equal(rep_sync_ms_to_allow(false, 300, 200), 300);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_slow_sync_counts_until_the_next_one),
        cmocka_unit_test(syncs_that_were_slow_together_count_as_one),
        cmocka_unit_test(repeated_slow_syncs_are_remembered_for_two_periods),
        cmocka_unit_test(a_sync_that_has_hung_counts_until_the_next_one),
        cmocka_unit_test(a_slow_voter_counts_only_if_a_majority_needs_it),
        cmocka_unit_test(a_leader_allows_for_its_own_syncs_and_then_for_its_followers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

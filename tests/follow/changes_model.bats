#!/usr/bin/env bats
# A few seeds of changes_model.py and outages_model.py. Any five in a row include a group and a subscription by address.
load ../lib/load

@test "seeks, changes of filters, outages and kills lose no event, a clean stop repeats none, and a dry run lists what comes next" {
    TMPDIR=$BATS_TEST_TMPDIR run "$BATS_TEST_DIRNAME/changes_model.py" --tools "$BUILD_DIR/bin" --seeds 5 3>&-
    assert_success
    assert_output '5 seeds pass, 0 fail'
}

@test "with the defaults, an outage ends by itself, and each stream stays in order" {
    TMPDIR=$BATS_TEST_TMPDIR run "$BATS_TEST_DIRNAME/outages_model.py" --tools "$BUILD_DIR/bin" --seeds 10 3>&-
    assert_success
    assert_output '10 seeds pass, 0 fail'
}

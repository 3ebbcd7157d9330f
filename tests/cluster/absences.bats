#!/usr/bin/env bats
# A few seeds of the model in tests/absences.
load ../lib/load

@test "a node that was away while the others compacted their logs ends up like them" {
    needs_built esdb-raftd
    run "$BATS_TEST_DIRNAME/../absences/run" --tools "$BUILD_DIR/bin" --seeds 4 3>&-
    assert_success
    assert_output '4 seeds pass, 0 fail'
}

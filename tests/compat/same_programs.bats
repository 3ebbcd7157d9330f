#!/usr/bin/env bats
# A few seeds of compare_programs.py.
load ../lib/load

@test "random upcasts, checks, links and reducers give the results of 1.5.0" {
    needs_release 1.5.0 esdb-append esdb-read esdb-schema esdb-link esdb-fold esdb-jq
    run "$BATS_TEST_DIRNAME/compare_programs.py" --released "$OLD" --tools "$BUILD_DIR/bin" --seeds 3 3>&-
    assert_success
    assert_output --regexp '^3 seeds pass, 0 fail; [1-9][0-9]+ copies, [1-9][0-9]+ upcasts, [1-9][0-9]* checks, [1-9][0-9]+ states$'
}

#!/usr/bin/env bats
# A few seeds of losses_model.py.
load ../lib/load

@test "after the loss of everything else, a backup without options gives all events, or a command has failed" {
    run "$BATS_TEST_DIRNAME/losses_model.py" --tools "$BUILD_DIR/bin" --seeds 6 3>&-
    assert_success
    assert_output --regexp '^6 seeds pass, 0 fail; .* [0-9]+ complete restores$'
}

#!/usr/bin/env bats
# The matrix of guarantees, whole: see README.md.
load ../lib/load

@test "every consumer keeps the laws under every disturbance" {
    BUILD=$BUILD_DIR run "$REPO/tests/matrix/run"
    assert_success
    assert_output --regexp '^[0-9]{3} cells pass, 0 fail, [0-9]+ are not applicable$'
}

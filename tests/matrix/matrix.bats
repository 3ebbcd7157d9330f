#!/usr/bin/env bats
# The matrix of guarantees: see README.md.
load ../lib/load

# bats test_tags=quick
@test "every consumer keeps the laws when events are scavenged into an archive and erased" {
    BUILD=$BUILD_DIR run "$REPO/tests/matrix/run" 'erase archived'
    assert_success
    assert_output --regexp '^[0-9]{2} cells pass, 0 fail, 0 are not applicable$'
}

@test "every consumer keeps the laws under every disturbance" {
    BUILD=$BUILD_DIR run "$REPO/tests/matrix/run"
    assert_success
    assert_output --regexp '^[0-9]{3} cells pass, 0 fail, [0-9]+ are not applicable$'
}

#!/usr/bin/env bats
# The matrix of guarantees: see README.md.
load ../lib/load

# bats test_tags=quick
@test "every consumer keeps the guarantees when events are scavenged into an archive and erased" {
    needs_built esdb-httpd esdb.so
    BUILD=$BUILD_DIR run "$REPO/tests/matrix/run" 'erase archived'
    assert_success
    assert_output --regexp '^[0-9]{2} cells pass, 0 fail, 0 are not applicable$'
}

@test "every consumer keeps the guarantees under every disturbance" {
    needs_built esdb-raftd esdb-httpd esdb.so
    BUILD=$BUILD_DIR run "$REPO/tests/matrix/run"
    assert_success
    assert_output --regexp '^[0-9]{3,} cells pass, 0 fail, [0-9]+ are not applicable$'
}

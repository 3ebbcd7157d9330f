#!/usr/bin/env bats
# Programs that versions of libjq read differently mean the same natively, in libjq, and inside what esdb puts around them.
load ../lib/load

setup() {
    esdb_setup
    export ESDB_STORE=$BATS_TEST_TMPDIR/versions
    esdb-append -q --create -t A --data-json '{"e1":{"E2":1e2},"e":1}' a
}

# bats test_tags=quick
@test "a member that looks like an exponent is valid, also for an event that needs libjq" {
    run esdb-read a --jq '.data | [.e1.E2 + 1, .e+1, ".e1 \(.e1 | length) .e1"]'
    assert_equal "$status $output" '0 [101,2,".e1 1 .e1"]'
}

# bats test_tags=quick
@test "a reducer may end with a comment that ends with a backslash" {
    run esdb-fold a --init 0 --reduce ". + 1 # C:\\"
    assert_equal "$status $output" '0 1'
}

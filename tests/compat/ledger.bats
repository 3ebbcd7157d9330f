#!/usr/bin/env bats
# The truncations and parked events of version 1.2.0 keep their meaning. make-ledger shows what the store contains.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.2.0 ledger ledger.answers
}

@test "1.2.0: its store with a truncation verifies and gives the same answers" {
    esdb-verify -q
    answers ledger | diff ledger.answers -
}

@test "1.2.0: only a range that reaches its truncated events is incomplete" {
    assert_empty_stderr esdb-read --strict account --from 2
    run -9 esdb-read --strict account --from 1
}

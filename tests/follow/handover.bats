#!/usr/bin/env bats
# No wake-up is lost: processes pass tokens to each other through a store, and cannot rely on reading once a second.
# HANDOVERS sets their number.
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

# hand_over STORE COUNT
hand_over() {
    local count=${HANDOVERS:-$2}
    run -0 "$BUILD_DIR/faults/handover" "$1" "$count"
    assert [ "$output" -ge $((count / 2)) ] # sleeps on channels
    assert_equal "$(esdb-read -S "$1" --all --count --consistent)" "$count"
}

@test "no wake-up is lost in a store of its own" {
    new_store store --segment-size 1M --durability none
    hand_over store 50000
}

@test "no wake-up is lost on a node that is not the leader" {
    election_timeout=10s cluster_start a b
    hand_over b 5000
}

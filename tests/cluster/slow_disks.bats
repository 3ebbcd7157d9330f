#!/usr/bin/env bats
# Disks on which a sync takes longer than election_timeout. simulator.bats checks how soon a leader is elected.
load ../lib/load
load ../lib/cluster
load ../lib/slow_disks

teardown() {
    cluster_stop
}

# checks NODE FILTER: the filter is true of what esdb-cluster check finds there.
checks() {
    jq_true "$2" <<<"$(esdb-cluster check -S "$1" --json)"
}

@test "a node with a fast disk and one with a slow disk elect a leader" {
    cluster_start_with_shim "$BUILD_DIR" a b c
    # Only b can win, because c lacks an event.
    kill_node c
    esdb-append -S b -q --timeout 30s -t T --no-data stream
    kill_node a
    kill_node b
    start_node_with_shim c
    wait_for 30 status_has c '^node c'
    delay_syncs 500 c
    start_node_with_shim b
    esdb-append -S c -q --timeout 60s -t T --no-data stream
    assert_equal "$(esdb-read -S c --count stream)" 2
}

@test "check names election_timeout while a node's syncs are slow, and still calls the cluster healthy" {
    election_timeout=1s cluster_start_with_shim "$BUILD_DIR" a b
    delay_syncs 500 b
    for _ in 1 2 3; do esdb-append -S a -q --timeout 30s -t T --no-data stream; done
    wait_for 60 checks a '.verdict == "healthy" and any(.findings[]; .kind == "disk_slow" and .nodes == ["b"] and
        (.problem | contains("election_timeout of 1000 ms")) and (.advice | contains("raise election_timeout")))'
    delay_syncs 0 b
    wait_for 60 grep -q 'disk_slow: resolved' b.log
}

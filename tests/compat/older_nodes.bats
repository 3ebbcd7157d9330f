#!/usr/bin/env bats
# shellcheck disable=SC2034,SC2154 # cluster.bash reads $cluster_id; run sets stderr
# A node whose daemon was not restarted after an upgrade is named.
load ../lib/load
load ../lib/cluster
load ../lib/merging

setup() {
    esdb_setup
    skip_if_variant
}

teardown() {
    cluster_stop
}

# Node a runs this version, and node b the release in OLD.
start_mixed_cluster() {
    new_store a
    as_of_old a
    nights 1 16
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_configure a b
    start_node a --bootstrap
    PATH=$OLD:$PATH start_node b
    wait_for 30 voters a 2
    esdb-cluster wait --healthy --timeout 30s -S a
}

older_ones() {
    esdb-cluster check --json -S "$1" | jq -r '[.nodes[] | select(.older_version).node] | join(" ")'
}

@test "a node of 0.3 is named by the scavenge that it keeps from merging" {
    needs_release 0.3.0 esdb-raftd
    start_mixed_cluster
    assert_equal "$(older_ones a)" b
    run -0 esdb-scavenge -S a --upgrade
    assert_output --partial 'could be merged into others, but only while every node'
    assert_line 'esdb-scavenge: b runs an older version of esdb-raftd'
    refute_output --partial 'run esdb-scavenge --upgrade'
    assert_empty_stdout esdb-scavenge -q -S a
}

@test "a node of 0.4 is named on every host, until it is restarted" {
    needs_release 0.4.0 esdb-raftd
    start_mixed_cluster
    for node in a b; do
        assert_equal "$(older_ones $node)" b
        run -0 esdb-cluster check -S $node
        assert_line --index 0 healthy
        assert_line 'b runs an older version of esdb-raftd'
    done
    kill_node b TERM
    start_node b
    esdb-cluster wait --healthy --timeout 30s -S a
    for node in a b; do
        run -0 esdb-cluster check --json -S $node
        assert_equal "$(jq -c '[.findings, .nodes[].older_version]' <<<"$output")" '[[],false,false]'
    done
}

@test "a node of 0.5 is named as one that ignores an archive policy" {
    needs_release 0.5.0 esdb-raftd
    start_mixed_cluster
    danger='b runs an older version of esdb-raftd; a scavenge of that version ignores esdb-stream set --archive'
    run -0 esdb-stream set -S a --archive 'log-*'
    assert_output --partial "$danger"
    esdb-read -S b --consistent --all --count
    for node in a b; do
        assert_equal "$(older_ones $node)" b
        run -0 esdb-cluster check -S $node
        assert_output --partial "$danger"
        run esdb-doctor --json -S $node
        assert_output --partial "$danger"
    done
}

@test "a node of 1.0 is named as older, but not as a danger to archives" {
    needs_release 1.0.0 esdb-raftd esdb-tar # b verifies the archives that it copies
    start_mixed_cluster
    for node in a b; do
        run -0 esdb-stream set -S $node --archive "expiring-$node"
        assert_output ''
        assert_equal "$(older_ones $node)" b
        run -0 esdb-cluster check -S $node
        assert_line 'b runs an older version of esdb-raftd'
        run esdb-doctor --json -S $node
        assert_output --partial 'b runs an older version of esdb-raftd"'
    done
    events 2 expiring-a | esdb-append -S a -q
    esdb-scavenge -S a -q --keep 1 --no-require-snapshot expiring-a
    run -0 esdb-archive -S a delete --before 2200-01-01 expiring-a
    assert_output --partial expiring-a/0-0.archive
    refute_output --partial 'older version'
}

@test "an older node is named when archives expire, and only then" {
    needs_release 0.4.0 esdb-raftd
    start_mixed_cluster
    events 2 expiring | esdb-append -S a -q
    esdb-scavenge -S a -q --archive=cold --keep 1 --no-require-snapshot expiring
    run -0 esdb-archive -S a delete -q --archive cold --before 2200-01-01 expiring
    assert_output --regexp 'b runs an older version.*\[older-version\]'
    run -0 esdb-archive -S a delete -q --archive cold --before 2200-01-01 expiring
    assert_output ''
}

#!/usr/bin/env bats
# Nodes merge segments independently. tests/lib/healing.py does the same at random, under a writer.
load ../lib/load
load ../lib/cluster
load ../lib/merging

# shellcheck disable=SC2034 # for cluster_configure
election_timeout=10s

teardown() {
    cluster_stop
}

# with_small_segments NODE...: the first two are started, and have nine segments.
with_small_segments() {
    new_store a
    unmerged_nights 1 8
    # shellcheck disable=SC2034 # for cluster_configure
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_configure "$@"
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
}

merges() {
    esdb-scavenge -q -S "$1" && [ "$(segment_count "$1")" = 3 ]
}

segment() {
    find "$1/log" -name '*.log' | sort | sed -n "$2p"
}

heals() {
    wait_for 30 esdb-verify -q --repair -S "$1"
    wait_for 30 caught_up
    assert_equal "$(esdb-read -S "$1" kept --count)" "$2"
}

@test "a node heals from a peer that has merged more, or less, and an erased event stays away" {
    with_small_segments a b
    wait_for 30 merges b
    rm -f "$(segment a 6)" "$(segment a 3)" "$(segment a 1)"
    heals a 8
    assert_equal "$(segment_count a)" 9
    esdb-scavenge -q -S b --erase k2
    count=$(segment_count b)
    rm -f "$(segment b 1)"
    heals b 7
    assert_equal "$(segment_count b)" "$count"
    run -1 grep -r kept-2- b/log
}

@test "neighbouring segments without headers heal from a peer that has merged them" {
    with_small_segments a b
    wait_for 30 merges b
    for n in 3 4; do
        chmod u+w "$(segment a $n)"
        dd if=/dev/zero of="$(segment a $n)" bs=512 count=1 conv=notrunc status=none
    done
    heals a 8
}

@test "a node heals from a merged segment that is compressed, and the peer heals from it in turn" {
    with_small_segments a b
    wait_for 30 merges b
    esdb-scavenge -q -S b --compress=zstd
    rm -f "$(segment a 7)" "$(segment a 3)" "$(segment a 1)"
    heals a 8
    verifies a
    rm -f "$(segment b 1)"
    heals b 8
}

@test "a node that heals with a merged segment records that in its settings" {
    with_small_segments a b
    wait_for 30 merges b
    lost=$(segment a 3)
    next=$(segment a 4)
    kill_node a
    rm -f "${lost%log}"{log,idx} "${next%log}"{log,idx}
    start_node a
    heals a 8
    grep -qx 'features_required: 0x10' a/store.yaml
}

@test "a node joins from merged segments" {
    with_small_segments a b c
    wait_for 30 merges a
    wait_for 30 merges b
    start_node c
    wait_for 30 voters a 3
    wait_for 30 caught_up
    grep -qx 'features_required: 0x10' c/store.yaml
}

@test "a node that was away catches up after the others have merged what it lacks" {
    new_store a
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_start a b c
    unmerged_nights 1 2
    wait_for 30 caught_up
    kill_node c
    unmerged_nights 3 10
    wait_for 30 caught_up
    for node in a b; do
        wait_for 30 merges "$node"
    done
    # A running node could still send the frames from its memory.
    for node in a b; do
        kill_node "$node" TERM
    done
    for node in a b c; do
        start_node "$node"
    done
    wait_for 60 voters a 3
    grep -qx 'features_required: 0x10' c/store.yaml
    assert_equal "$(esdb-read -S c kept --count)" 10
    verifies c
}

@test "a node that was killed while it installed segments takes the rest out of a merged one" {
    command -v strace >/dev/null || skip 'needs strace'
    with_small_segments a b c
    wait_for 30 merges a
    run strace -f -o calls -P "$PWD/c/log" -e trace=fsync -e inject=fsync:signal=KILL:when=6 timeout 30 esdb-raftd -c c.yaml
    installed=$(segment_count c)
    [[ $output == *'from b'* ]] || skip 'it has fetched from the leader'
    [ "$installed" -gt 1 ]
    [ "$installed" -lt 7 ]
    wait_for 30 merges b
    start_node c
    wait_for 60 voters a 3
    wait_for 30 caught_up
    assert_equal "$(segment_count c)" "$((installed + 3))"
    esdb-verify -q -S c
}

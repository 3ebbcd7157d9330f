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
    as_of_old a
    nights 1 8
    # shellcheck disable=SC2034 # for cluster_configure
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_configure "$@"
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
}

merges() {
    esdb-scavenge -q --upgrade -S "$1" && [ "$(segment_count "$1")" = 3 ]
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

# is_for_0_3 STORE: neither its settings nor the header of a segment say that it is merged.
is_for_0_3() {
    local file
    run -1 grep '^features_required: 0x1' "$1/store.yaml"
    for file in "$1"/log/*.log; do
        assert_equal "$(($(od -An -tu1 -j24 -N1 "$file") & 16))" 0
    done
}

@test "a node that does not allow merging heals from a merged segment, and stays readable for version 0.3" {
    with_small_segments a b
    wait_for 30 merges b
    esdb-scavenge -q -S b --compress=zstd
    rm -f "$(segment a 7)" "$(segment a 3)" "$(segment a 1)"
    heals a 8
    is_for_0_3 a
    verifies a
    run -1 grep 'esdb 0.3' a.log
    rm -f "$(segment b 1)"
    heals b 8
}

@test "a node that does not allow merging warns if it has to heal with a merged segment" {
    with_small_segments a b
    wait_for 30 merges b
    lost=$(segment a 3)
    next=$(segment a 4)
    kill_node a
    rm -f "${lost%log}"{log,idx} "${next%log}"{log,idx}
    start_node a
    heals a 8
    grep -qx 'features_required: 0x10' a/store.yaml
    assert_equal "$(grep -c 'warning: .*esdb 0.3 can no longer open this store' a.log)" 1
}

@test "a node that does not allow merging warns if it catches up from a merged segment, as --upgrade has said" {
    with_small_segments a b c
    for node in a b; do
        run -0 esdb-scavenge -q --upgrade -S "$node"
        assert_output --partial 'on the rest of the cluster'
        wait_for 30 merges "$node"
        run -0 esdb-scavenge -q --upgrade -S "$node"
        assert_output ''
        as_of_old "$node" # so that c does not copy the permission
    done
    start_node c
    wait_for 30 voters a 3
    wait_for 30 caught_up
    grep -qx 'features_required: 0x10' c/store.yaml
    assert_equal "$(grep -c 'warning: .*esdb 0.3 can no longer open this store' c.log)" 1
}

@test "a node joins from merged segments, and nothing is merged while a node is away" {
    with_small_segments a b c
    wait_for 30 merges a
    wait_for 30 merges b
    start_node c
    wait_for 30 voters a 3
    wait_for 30 caught_up
    grep -qx 'features_required: 0x10' c/store.yaml
    run -1 grep 'esdb 0.3' c.log
    kill_node c
    wait_for 30 bash -c "! grep -E ':$(stat -c %i a/lock) [0-3] 3$' /proc/locks"
    nights 9 14
    assert_equal "$(segment_count a)" 9
    start_node c
    wait_for 30 caught_up
    wait_for 30 merges a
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
    # A running node merges nothing while c is away, so b is given what a has merged.
    kill_node b
    cp -f "$(segment a 1)" b/log
    touch b/log/merging
    start_node b
    start_node c
    wait_for 60 voters a 3
    wait_for 30 caught_up
    assert_equal "$(segment_count c)" "$((installed + 3))"
    esdb-verify -q -S c
}

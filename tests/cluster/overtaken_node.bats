#!/usr/bin/env bats
# A follower falls behind, because it is away or its disk is full, and the others scavenge what it lacks.
# shellcheck disable=SC2154,SC2034 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/merging

teardown() {
    [ -z "${tail:-}" ] || kill "$tail" 2>/dev/null || true
    kill "${followers[@]}" 2>/dev/null || true
    cluster_stop
    ! mountpoint -q "$PWD/c" || umount -l c
}

# The voter a and the replica c.
two_nodes() {
    esdb-init --segment-size 64K --store-id "$cluster_id" a
    found a
    grow a c --replica
    export ESDB_STORE=a
}

# fill STREAM COUNT
fill() {
    seq -f '{"event_type":"T","data":"%080g"}' "$2" | esdb-append -q --timeout 30s --batch 20 "$1"
}

# Merges nothing. Restarts a, which would otherwise remember the frames as they were.
scavenge_a() {
    esdb-scavenge -q --no-compact --keep 10 --no-require-snapshot old
    "$BUILD_DIR/faults/compact_unmerged" a
    kill_node a TERM
    start_node a
    put a 1
}

stop_c() {
    wait_for 30 caught_up
    kill_node c TERM
}

has_recovered() {
    wait_for 30 caught_up
    put c 2
    esdb-verify -q -S c
    assert_equal "$(esdb-read -S c old --count)" 10
    run -1 grep 'damaged' c.log
}

@test "a node that joins takes the segment size from its cluster" {
    two_nodes
    assert_equal "$(grep -E '^(segment_size|features)' c/store.yaml)" "$(grep -E '^(segment_size|features)' a/store.yaml)"
}

@test "a node replaces a segment that it has begun: if the compacted one is shorter, is shifted, or has holes further on" {
    two_nodes
    for shape in 'old 200 0' 'old 20 200' 'kept 20 20'; do
        read -r stream before after <<<"$shape"
        unmerged_nights "$((++night))" "$night"
        fill "$stream" "$before"
        stop_c
        [ "$after" = 0 ] || fill kept "$after"
        fill old 1000
        scavenge_a
        : >c.log
        start_node c
        has_recovered
        grep -q 'fetching all of it' c.log
    done
    grep -qx 'features_required: 0x0' c/store.yaml
}

@test "a node takes a segment that it has begun out of a merged one, and its readers continue" {
    two_nodes
    fill old 1000
    fill kept 5
    stop_c
    esdb-tail -S c kept --cursor-file cursor --no-warn stale-node >tailed 2>said 3>&- &
    tail=$!
    wait_for 30 eval '[ "$(wc -l <tailed)" = 5 ]'
    fill kept 5
    fill old 2000
    esdb-scavenge -q --keep 10 --no-require-snapshot old
    wait_for 30 eval 'esdb-scavenge -q && grep -qx "features_required: 0x10" a/store.yaml'
    scavenge_a
    start_node c
    has_recovered
    grep -q 'fetching all of it' c.log
    wait_for 30 eval '[ "$(wc -l <tailed)" -ge 10 ]'
    assert_equal "$(jq .version tailed)" "$(seq 0 9)"
}

@test "a node that has replaced a begun segment with part of a merged one indexes the new file" {
    two_nodes
    for shape in 'old 200 0' 'old 20 200' 'kept 20 20'; do
        read -r stream before after <<<"$shape"
        nights "$((++night))" "$night"
        fill "$stream" "$before"
        stop_c
        [ "$after" = 0 ] || fill kept "$after"
        fill old 1000
        esdb-scavenge -q --keep 10 --no-require-snapshot old
        scavenge_a
        start_node c
        has_recovered
        wait_for 30 verifies_silently c
    done
}

verifies_silently() {
    local said
    said=$(esdb-verify -q -S "$1" 2>&1) && [ -z "$said" ]
}

# follow OUTPUT ARGUMENT...
follow() {
    esdb-tail "${@:2}" >"$1.events" 2>>said 3>&- &
    followers+=($!)
}

have_delivered() {
    local output
    for output in *.events; do
        [ "$(jq .version "$output")" = "$(seq 0 $(($1 - 1)))" ] || return 1
    done
}

have_released_segments() {
    local pid
    for pid in "${followers[@]}"; do
        ls -l "/proc/$pid/fd" >descriptors || return 1
        ! grep -q '\.log (deleted)' descriptors || return 1
    done
}

@test "followers deliver each event once although their node replaces the segment that they read, and release the old file" {
    two_nodes
    fill old 100
    fill kept 5
    wait_for 30 caught_up
    follow plain -S c kept
    follow named -S c kept --name prints
    follow handled -S c kept --name handles --exec -- cat
    esdb-link -S c create copies kept --jq .
    esdb-link -S c run 2>>said 3>&- &
    followers+=($!)
    follow copied -S c --link copies
    wait_for 30 have_delivered 5
    stop_c
    fill kept 5
    fill old 1000
    scavenge_a
    start_node c
    has_recovered
    grep -q 'fetching all of it' c.log
    fill kept 5
    wait_for 30 have_delivered 15 || fail "$(cat said)"
    wait_for 30 have_released_segments
}

@test "a node that is killed just before or after it replaces a segment goes on" {
    command -v strace >/dev/null || skip 'needs strace'
    two_nodes
    for synced in head log; do
        fill old 100
        stop_c
        fill old 1000
        scavenge_a
        run strace -f -o calls -P "$PWD/c/$synced" -e trace=fsync -e inject=fsync:signal=KILL timeout 30 esdb-raftd -c c.yaml
        assert_output --partial 'fetching all of it'
        refute_output --partial 'installed'
        esdb-read -S c --all --count --no-warn stale-node
        start_node c
        has_recovered
    done
}

with_full_follower() {
    needs_root
    mkdir c
    mount -t tmpfs -o size=2m,mode=755 none c 2>/dev/null || skip 'cannot mount'
    two_nodes
    fill old 14000
    wait_for 30 eval 'esdb-cluster check --timeout 1s >check; grep -q "esdb-scavenge --compress on the full one" check'
    refute cp /dev/zero c/ballast
    fill kept 1500
    scavenge_a
}

@test "a follower whose store fills its disk is told the way out, which works" {
    with_full_follower
    run -6 esdb-scavenge -q -S c --keep 10 --no-require-snapshot old
    assert_output --partial 'because its disk is full'
    assert_output --partial 'esdb-scavenge --compress on the full one'
    wait_for 60 esdb-scavenge -q -S c --compress
    has_recovered
    wait_for 30 esdb-cluster check
}

@test "as a last resort, a full follower rejoins without its log" {
    with_full_follower
    kill_node c TERM
    run -9 esdb-cluster check --timeout 1s
    esdb-verify -q
    rm -r c/log
    start_node c --rejoin
    wait_for 30 healthy c
    wait_for 30 caught_up
}

@test "a full node does not delete the index of a damaged segment to make room" {
    command -v strace >/dev/null || skip 'needs strace'
    skip_if_variant
    two_nodes
    fill old 1500
    stop_c
    esdb-scavenge -q -S c # writes all indexes
    logs=(c/log/*.log)
    chmod u+w "${logs[1]}"
    printf damage | dd of="${logs[1]}" bs=1 seek=9000 conv=notrunc status=none
    exec 7<"${logs[0]%.log}.idx" 8<"${logs[1]%.log}.idx" # a deleted index is built again
    run -1 strace -o calls -P ".${logs[0]##*/}.tmp" -P ".${logs[1]##*/}.tmp" -e inject=openat,openat2:error=ENOSPC \
        esdb-scavenge -q -S c --compress
    refute [ "${logs[0]%.log}.idx" -ef /dev/fd/7 ]
    assert [ "${logs[1]%.log}.idx" -ef /dev/fd/8 ]
}

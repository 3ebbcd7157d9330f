#!/usr/bin/env bats
# Disks that hang, fail or are full: the leader hands over if that helps, and the node says what is wrong with it.
load ../lib/load
load ../lib/cluster
load ../lib/paused

# Long enough that only a hand-over changes the leader.
election_timeout=60s

teardown() {
    kill_paused
    [ -z "${holder:-}" ] || release_syncs
    cluster_stop
    for disk in disk disk-b disk-c; do
        ! mountpoint -q "$PWD/$disk" || umount -l "$disk"
    done
}

append() {
    esdb-append -S "$1" -q --timeout 30s -t T --no-data "$2"
}

traced() {
    ! grep -q 'TracerPid:.0$' /proc/"${node_pid[$1]}"/task/*/status
}

traced_or_refused() {
    traced "$1" || ! kill -0 "$holder"
}

# No sync of node $1 returns before release_syncs.
hold_syncs() {
    strace -qq -f -o syncs -e trace=fdatasync,fsync -e inject=fdatasync,fsync:delay_enter=600s -p "${node_pid[$1]}" 3>&- 4>&- &
    holder=$!
    wait_for 30 traced_or_refused "$1"
    traced "$1" || skip 'strace cannot attach'
}

release_syncs() {
    kill -KILL "$holder" 2>/dev/null || true
    wait "$holder" 2>/dev/null || true
    holder=
}

# The log of node $1 cannot grow, which it takes for a full disk.
limit_files() {
    prlimit --pid "${node_pid[$1]}" --fsize="$2":
}

# found NODE KIND WHERE: esdb-cluster check on NODE has that finding.
found() {
    jq -e --arg kind "$2" --arg node "$3" 'any(.findings[]; .kind == $kind and .nodes == [$node])' \
        <<<"$(esdb-cluster check -S "$1" --json --timeout 500ms)" >/dev/null
}

three_nodes() {
    cluster_start a b c
    wait_for 30 healthy b
    wait_for 30 healthy c
}

@test "a leader whose disk hangs hands over, forwards what was waiting, and catches up when the disk returns" {
    extra='disk_timeout: 1s'
    ESDB_TRACE=$PWD/trace three_nodes
    hold_syncs a
    append a local 3>&- &
    local=$!
    append b forwarded
    wait "$local"
    append a later
    refute [ "$(leader)" = a ]
    for stream in local forwarded later; do
        assert_equal "$(esdb-read -S c --consistent --count "$stream")" 1
    done
    grep -q "handing over to [bc], because this node's disk hangs" a.log
    jq -es 'any(.op == "handover" and .name == "a")' trace
    wait_for 30 found b disk_hangs a
    run esdb-cluster status -S a --json
    jq_true '.role == "follower" and (.healthy | not)' <<<"$output"
    # At most the sync of the log and one probe: nothing is retried, and the term is not saved.
    assert [ "$(grep -c 'sync(' syncs)" -le 2 ]
    release_syncs
    wait_for 30 healthy a
    wait_for 30 caught_up
    esdb-verify -q -S a
}

# Another process holds the sync lock of node $1 until release_syncs, as it would during a slow sync.
hold_sync_lock() {
    python3 -c 'import fcntl, signal, sys
lock = open(sys.argv[1], "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1, 1)
open("locked", "w").close()
signal.pause()' "$1/lock" 3>&- 4>&- &
    holder=$!
    wait_for 30 test -e locked
}

three_nodes_with_small_segments() {
    new_store a --segment-size 64K
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    three_nodes
}

fill_segments() {
    seq -f '%01000.0f' 300 | esdb-append -S a -q --timeout 30s --lines -t Line --batch 50 lines
}

# assert_resumes NODE: the node gets all events of fill_segments once its disk is back, without a restart or a repair.
assert_resumes() {
    assert_not_exists "$1/poison"
    release_syncs
    wait_for 30 healthy "$1"
    assert_equal "$(esdb-read -S "$1" --consistent --count lines)" 300
    esdb-verify -q -S "$1"
}

@test "a follower whose sync is slow at the end of a segment resumes by itself" {
    extra='disk_timeout: 1s'
    three_nodes_with_small_segments
    hold_sync_lock c
    fill_segments
    wait_for 30 found a disk_hangs c
    assert_resumes c
}

@test "an expiry on a follower whose sync is slow waits for the record of another node's expiry" {
    three_nodes
    for n in a c; do
        events 3 "of-$n" | esdb-append -q -S $n
        esdb-scavenge -q -S $n --archive=cold-$n --keep 1 --no-require-snapshot "of-$n"
    done
    wait_for 30 caught_up
    hold_sync_lock c
    esdb-archive -S a delete -q --archive=cold-a --before tomorrow of-a
    esdb-archive -S c delete -q --archive=cold-c --before tomorrow of-c 3>&- &
    expiry=$!
    sleep 3 # sleep: the sync takes this long
    release_syncs
    wait $expiry
    assert_empty_stdout find cold-a cold-c -type f
}

@test "a leader that waits for the sync lock for longer than a lock's time-out resumes by itself" {
    extra='disk_timeout: 6s' # a lock's time-out is 5s
    three_nodes_with_small_segments
    hold_sync_lock a
    fill_segments
    wait_for 30 found b disk_hangs a
    assert_resumes a
}

@test "an idle node finds out that its disk hangs, and is not chosen as a successor" {
    extra='disk_timeout: 1s'
    three_nodes
    hold_syncs b
    wait_for 30 found a disk_hangs b
    append b stream
    kill_node a TERM
    wait_for 30 status_has c '^node c: leader'
}

@test "a node whose probe cannot be written is not healthy, and hands over" {
    extra='disk_timeout: 1s'
    three_nodes
    wait_for 30 sh -c 'rm -f a/raft/probe && mkdir a/raft/probe' # the node may create the file again in between
    wait_for 30 grep -q "handing over to [bc], because this node's disk fails" a.log
    wait_for 30 found b disk_fails a
    rmdir a/raft/probe
    wait_for 30 healthy a
}

@test "a leader whose disk is full hands over without refusing an append, but not if no majority would have space" {
    three_nodes
    limit_files a 200000
    events 3000 big >big
    esdb-append -S a --timeout 30s --batch 200 -q <big
    second=$(leader)
    refute [ "$second" = a ]
    assert_equal "$(esdb-read -S "$second" --count big)" 3000

    limit_files "$second" 200000
    events 20000 big >big
    run esdb-append -S "$second" --timeout 2s --batch 20000 -q <big
    assert_failure 1
    assert_output --partial 'No space left on device'
    assert_equal "$(leader)" "$second"
    assert_equal "$(cat ./*.log | grep -c 'handing over')" 1
}

# The log of the only voter ends with a closed segment, and the disk is full. $1: what to do before it is filled.
restart_on_full_disk() {
    mkdir disk
    mount -t tmpfs -o size=4m none disk 2>/dev/null || skip 'cannot mount'
    mkdir disk/store
    ln -s disk/store a
    esdb-init a --segment-size 64K
    cluster_id=$(esdb-stat -S a --json | jq -r .store_id)
    cluster_start a
    events 500 old >old
    for _ in 1 2 3 4 5 6; do esdb-append -S a -q --batch 500 <old; done
    kill_node a TERM
    "$1"
    indexes=$(ls a/log/*.idx)
    head -c 8M /dev/zero >disk/filler 2>/dev/null || true
    start_node a
    wait_for 30 status_has a '^node a: leader'
}

can_scavenge() {
    esdb-scavenge -q -S a --keep 1 --no-require-snapshot old
    assert_equal "$(esdb-read -S a --count old)" 1
    esdb-verify -q -S a
}

remove_reserve() {
    local newest
    newest=$(printf '%s\n' "${1:-a}"/log/*.log | tail -n 1)
    truncate -s "$(od -An -v -tx8 -w8 "$newest" | awk '$1 != "0000000000000000" { n = NR } END { print n * 8 + 512 }')" "$newest"
}

@test "a sole voter starts and scavenges on a full disk, in the space that it had reserved" {
    needs_root
    restart_on_full_disk true
    # shellcheck disable=SC2086 # a list
    ls $indexes
    can_scavenge
}

@test "a sole voter starts and scavenges on a full disk, in the space of its indexes" {
    needs_root
    restart_on_full_disk remove_reserve
    can_scavenge
}

# The leader a has space. Its followers have full disks, and 600 streams are to be truncated, which takes more than they have reserved.
# Each needs a disk of its own, or one could take the space that the other has freed.
fill_followers() {
    for node in b c; do
        mkdir "disk-$node"
        mount -t tmpfs -o size=12m none "disk-$node" 2>/dev/null || skip 'cannot mount'
        mkdir "disk-$node/store"
        ln -s "disk-$node/store" "$node"
    done
    esdb-init a --segment-size 128K --store-id "$cluster_id"
    three_nodes
    seq 18000 | jq -c '{stream_id: "log-\(. % 600)", event_type: "Line", data: "\(.) \("x" * 100)"}' | esdb-append -S a -q --batch 100
    wait_for 30 caught_up
    for node in b c; do
        esdb-scavenge -q -S "$node" --compact-only
        head -c 12M /dev/zero >"disk-$node/filler" 2>/dev/null || true
    done
}

frees_followers() {
    esdb-scavenge -q -S a --keep 1 --no-require-snapshot 'log-*'
    wait_for 30 caught_up
    for node in b c; do
        esdb-scavenge -q -S "$node" --compact-only
        assert_equal "$(esdb-read -S "$node" --count 'log-*')" 600
    done
    events 3000 later | esdb-append -S a -q --batch 100
    wait_for 30 caught_up
    esdb-verify -q -S b
}

@test "full followers give up indexes for the records of a scavenge" {
    needs_root
    fill_followers
    frees_followers
}

@test "full followers keep their indexes for a client's events, until a scavenge waits behind those" {
    needs_root
    fill_followers
    indexes=$(ls {b,c}/log/*.idx)
    printf "%0$(($(cat b/log/*.idx | wc -c) / 4))d\n" 0 >line
    run -10 esdb-append -S a -q --timeout 2s --lines -t Line big <line
    wait_for 30 found a disk_full b
    assert_equal "$(ls {b,c}/log/*.idx)" "$indexes"
    frees_followers
}

@test "full followers keep their indexes if half of them would not make room for what precedes a scavenge" {
    needs_root
    fill_followers
    indexes=$(ls {b,c}/log/*.idx)
    printf "%0$(($(cat b/log/*.idx | wc -c) / 2))d\n" 0 >line
    run -10 esdb-append -S a -q --timeout 2s --lines -t Line big <line
    run -10 esdb-scavenge -q -S a --keep 1 --no-require-snapshot --no-compact log-1
    assert_equal "$(ls {b,c}/log/*.idx)" "$indexes"
}

# small_follower SEGMENT-SIZE ROUNDS: the follower c has a disk of its own, and indexed segments with the streams "old" and "kept".
small_follower() {
    mkdir disk
    mount -t tmpfs -o size=24m none disk 2>/dev/null || skip 'cannot mount'
    mkdir disk/c
    ln -s disk/c .
    esdb-init a --segment-size "$1" --store-id "$cluster_id"
    three_nodes
    for _ in $(seq "$2"); do
        long_lines 100 old
        long_lines 900 kept
    done
    wait_for 30 caught_up
    esdb-scavenge -q -S c --compact-only
}

long_lines() {
    seq -f %0200.0f "$1" | esdb-append -S a -q --batch 100 --lines -t Line "$2"
}

# fill_disk SIZE: leaves that much free.
fill_disk() {
    run ! dd if=/dev/zero of=disk/filler bs=64K
    truncate -s "-$1" disk/filler
}

has_removal() {
    [ "$(esdb-read -S c --count old --no-warn stale-node)" = 1 ]
}

# The follower is stopped, and lacks some events, a removal, and many more events.
falls_behind_removal() {
    small_follower 512K 8
    long_lines 1 other
    esdb-scavenge -q -S a --erase "$(esdb-read -S a other | jq -r .event_id)" # this begins a new segment
    wait_for 30 caught_up
    kill_node c TERM
    esdb-verify -q -S c --rebuild
    remove_reserve c
    long_lines 100 kept
    esdb-stream -S a truncate --before 799 old
    long_lines 1400 kept
    indexes=(c/log/*.idx)
}

@test "a full follower makes room for a removal, not for the events after it, and logs that" {
    needs_root
    falls_behind_removal
    fill_disk 16K
    start_node c
    wait_for 30 has_removal
    grep -E 'deleted [12] index(es)? \([0-9]+ bytes\) to make room' c.log
    ls "${indexes[@]:2}"
    (($(esdb-read -S c --count kept --no-warn stale-node) < $(esdb-read -S a --count kept)))
}

@test "a full follower stops at half of its indexes if deleting them frees no space" {
    needs_root
    falls_behind_removal
    ln "${indexes[@]}" disk
    fill_disk 16K
    start_node c
    wait_for 30 test ! -e "${indexes[1]}"
    grep -m 1 'to make room' c.log | grep 'deleted 1 index' # at first, a reader might have been the reason
    long_lines 1 kept
    outlast 1 "${node_pid[@]}"
    ls "${indexes[@]: -2}"
}

# scavenge_beside_slow_daemon FREE: the daemon has all segments open, and stops when the first is replaced.
# shellcheck disable=SC2154 # pause_after sets it
scavenge_beside_slow_daemon() {
    small_follower 2M 24
    esdb-stream -S a truncate --before 2399 old
    wait_for 30 has_removal
    kill_node c TERM
    start_node c # it opens all segments
    wait_for 30 healthy a
    fill_disk "$1"
    pause_after /^rename 1 -P "$PWD/disk/c/log" esdb-scavenge -q -S c --compact-only
    freeze "${node_pid[c]}"
    kill -CONT "$paused"
    sleep 4 # sleep: the daemon is this late
    refute has_ended "$paused"
    kill -CONT "${node_pid[c]}"
    finish_paused
}

@test "a scavenge that lacks space waits until a slow daemon has closed the replaced segments" {
    needs_root
    scavenge_beside_slow_daemon 2400K
}

@test "a scavenge that leaves little space ends only when a slow daemon has closed the replaced segments" {
    needs_root
    scavenge_beside_slow_daemon 9M
}

@test "a daemon starts although a slow reader is rebuilding the head page" {
    cluster_start a
    kill_node a TERM
    rm a/head
    pause_after fdatasync 1 esdb-read -S a --all --count --no-warn stale-node
    start_node a
    sleep 1.5 # sleep: the reader's sync takes this long
    finish_paused
    wait_for 30 status_has a '^node a: leader'
}

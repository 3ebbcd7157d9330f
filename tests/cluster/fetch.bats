#!/usr/bin/env bats
# A node that lacks more than the others remember frame by frame fetches segments; a damaged one stops, and begins anew.
load ../lib/load
load ../lib/cluster

# The first node stays the leader even on a busy machine. Tests that need an election set a shorter time-out.
election_timeout=10s

teardown() {
    cluster_stop
    ! mountpoint -q "$PWD/disk" || umount -l disk
}

# big_cluster SEGMENTS NODE...: the first node begins with a store of about so many segments of 64 KiB; only that one is started.
# Nodes remember 64 KiB of the log.
big_cluster() {
    local first=$2
    extra=$'limits:\n  trail: 64K'"${more:-}"
    esdb-init --segment-size 64K "$first" >/dev/null
    cluster_id=$(sed -n 's/^store_id: *//p' "$first/store.yaml")
    cluster_configure "${@:2}"
    events $(($1 * 180)) before | esdb-append -S "$first" -q --batch 20
    start_node "$first" --bootstrap
    wait_for 30 test -S "$first/esdb.sock"
}

join_b_and_c() {
    start_node b
    start_node c
    wait_for 30 voters a 3
}

# Three voters, with segments of 64 KiB and no events yet.
empty_cluster() {
    cluster_configure a b c
    esdb-init --segment-size 64K --store-id "$cluster_id" a >/dev/null
    start_node a --bootstrap
    join_b_and_c
}

# A second per segment. With big_cluster 60, that leaves a test as long to interfere with a fetch as it waits for anything.
slow=$'\n  fetch_rate: 64K'

reloads() {
    grep -c ': reloaded ' "$1.log" || true
}

has_reloaded() {
    [ "$(reloads "$1")" -gt "$2" ]
}

# set_fetch_rate NODE RATE
set_fetch_rate() {
    local before
    wait_for 30 status_has "$1" '^node' # it handles SIGHUP by now
    before=$(reloads "$1")
    sed -i "s/fetch_rate:.*/fetch_rate: $2/" "$1.yaml"
    kill -HUP "${node_pid[$1]}"
    wait_for 30 has_reloaded "$1" "$before"
}

unthrottle() {
    set_fetch_rate "$1" 256M
}

append() {
    printf '{"event_type":"T","data":{"n":%d}}\n' "$2" | esdb-append -S "$1" --timeout 30s "${@:3}" stream
}

same_frames() {
    local n first='' now
    for n in "$@"; do
        now=$(esdb-read -S "$n" --all --system | sha256sum)
        [ "${first:=$now}" = "$now" ] || return 1
    done
}

@test "nodes with empty directories join a store of many segments: they fetch it, and hold the same" {
    election_timeout=1s
    big_cluster 12 a b c
    join_b_and_c
    assert [ "$(find a/log -name '*.log' | wc -l)" -ge 5 ]
    run grep -c 'installed fetched frames' b.log c.log
    assert_line b.log:1
    assert_line c.log:1
    for n in b c; do
        run esdb-verify -S "$n"
        assert_success
        assert [ ! -e "$n/fetch" ]
    done
    append b 1
    wait_for 30 caught_up
    kill_node a
    wait_for 30 append c 2
}

@test "what one node erases is hidden on all, and scavenging removes it from each one's disk" {
    cluster_start a b c
    printf '{"event_type":"T","event_id":"e%d","data":"jellyfish%d"}\n' 1 1 2 2 | esdb-append -q -S b --timeout 30s s
    wait_for 30 caught_up
    esdb-scavenge -q -S c --erase e1
    wait_for 30 caught_up
    assert_equal "$(esdb-read -S a s | jq -r .event_id)" e2
    for n in a b; do esdb-scavenge -q -S "$n"; done
    run grep -rla jellyfish1 a b c
    assert_output ''
    append a 3
    wait_for 30 caught_up
    for n in a b c; do esdb-verify -q -S "$n"; done
    # nothing is left to do: no segment ends for it
    before=$(find a/log -name '*.log' | wc -l)
    esdb-scavenge -q -S a
    assert_equal "$(find a/log -name '*.log' | wc -l)" "$before"
}

@test "compressed segments travel as what they stand for; a node compresses its own" {
    big_cluster 12 a b c
    esdb-scavenge -S a --compress -q
    assert_equal "$(od -An -tu1 -j24 -N1 a/log/0000000000000001.log | tr -d ' ')" 1
    join_b_and_c
    assert_equal "$(grep -c 'installed fetched frames' b.log c.log | sort | tr '\n' ' ')" 'b.log:1 c.log:1 '
    wait_for 30 caught_up
    esdb-scavenge -S c --compress -q
    assert_equal "$(od -An -tu1 -j24 -N1 c/log/0000000000000001.log | tr -d ' ')" 1
    assert_equal "$(od -An -tu1 -j24 -N1 b/log/0000000000000001.log | tr -d ' ')" 0
    append b 1
    wait_for 30 caught_up
    same_frames a b c
    for n in a b c; do
        run esdb-verify -S "$n"
        assert_success
    done
    kill_node c
    append a 2
    start_node c
    wait_for 30 caught_up
    same_frames a c
}

# scavenged_cluster: a store of several segments from which most is removed, on node a.
scavenged_cluster() {
    extra=$'limits:\n  trail: 64K\n  fetch_rate: 64K'
    cluster_configure a b
    esdb-init --segment-size 64K --store-id "$cluster_id" a >/dev/null
    events 3000 s | esdb-append -S a --timeout 30s -q --batch 10
    esdb-scavenge -S a -q --before-version 2000 --no-require-snapshot s
    yes "$(printf '%040000d' 0)" | head -n 50 | esdb-append -S a --timeout 30s -q --batch 1 --lines -t T slow-to-fetch
    start_node a --bootstrap
}

@test "a new node joins a store from which something was scavenged, and who follows it there gets the rest, and is told" {
    scavenged_cluster
    start_node b
    wait_for 30 test -S b/esdb.sock
    freeze "${node_pid[a]}" # or b may have fetched everything before the tail begins
    esdb-tail -S b --all -n 0 --no-warn stale-node >tailed 2>said 3>&- &
    tail=$!
    wait_for 30 is_idle "$tail"
    kill -CONT "${node_pid[a]}"
    unthrottle a
    wait_for 30 grep -q 'installed fetched frames' b.log
    append a 1 -q
    wait_for 30 caught_up
    assert_equal "$(esdb-read -S b s --count)" 1000
    run esdb-verify -S b
    assert_success
    wait_for 30 sh -c '[ "$(wc -l <tailed)" -eq 1051 ]'
    kill "$tail"
    assert_equal "$(cat said)" 'esdb-tail: s: retention removed events up to version 1999 before they were read'
    kill_node b TERM
    start_node b
    wait_for 30 append b 2 -q
}

# Prints the deleted segments that running nodes still have open or mapped; fails if there are any.
no_old_segments() {
    local pid
    for pid in "${node_pid[@]}"; do
        ls -l "/proc/$pid/fd"
        cat "/proc/$pid/maps"
    done | { ! grep '\.log (deleted)'; }
}

@test "running nodes close the segments that were scavenged, and a node that joins receives nothing that was erased" {
    empty_cluster
    echo '{"event_type":"T","event_id":"e1","data":"jellyfish"}' | esdb-append -q -S a --timeout 30s people
    events 1000 s | esdb-append -S a -q --batch 50 --timeout 30s
    esdb-scavenge -q -S a --erase e1
    wait_for 30 caught_up
    esdb-scavenge -q -S a --compress
    esdb-scavenge -q -S b
    wait_for 30 no_old_segments

    kill_node c
    rm -r c
    start_node c
    wait_for 30 grep -q 'installed fetched frames' c.log
    wait_for 30 append c 1 -q
    wait_for 30 caught_up
    run grep -rla jellyfish c
    assert_output ''
    esdb-verify -q -S c
}

@test "a leader closes scavenged segments although a follower with a full disk is stuck in one" {
    needs_root
    mkdir disk
    mount -t tmpfs -o size=64m none disk 2>/dev/null || skip 'cannot mount'
    mkdir disk/store
    ln -s disk/store c
    empty_cluster
    refute cp /dev/zero disk/filler
    events 3000 s | esdb-append -S a -q --batch 50 --timeout 30s
    esdb-scavenge -q -S a --compress
    wait_for 30 no_old_segments
    status_has a '^c .* connected .* lag [1-9]'
    rm disk/filler
    wait_for 30 caught_up
}

@test "only what is missing travels, and a fetch that breaks off goes on where it was" {
    election_timeout=2s
    more=$slow big_cluster 60 a b
    start_node b
    wait_for 30 parts_of b 3
    kill_node b
    kept=$(du -sb b/fetch | cut -f 1)
    assert [ "$kept" -ge 100000 ]
    unthrottle a
    start_node b
    wait_for 30 grep -q 'installed fetched frames' b.log
    wait_for 30 caught_up
    # what the second run says it fetched is what was left
    left=$(grep ' fetched [0-9]* KB' b.log | tail -n 1 | grep -o '[0-9]* KB' | cut -d ' ' -f 1)
    all=$(find a/log -name '*.log' -printf '%s\n' | awk '{ n += $1 } END { print int(n / 1024) }')
    assert [ "$left" -lt $((all - kept / 1024 + 300)) ]
    run esdb-verify -S b
    assert_success
    # a node that was away for long lacks a suffix
    kill_node b
    events 1500 later | esdb-append -S a -q --batch 20 --timeout 300ms || true
    start_node b
    wait_for 30 append a 1
    events 3000 later | esdb-append -S a -q --timeout 30s --batch 20
    wait_for 30 caught_up
    run esdb-verify -S b
    assert_success
}

# parts_of NODE COUNT: it has begun to fetch at least COUNT segments; COUNT is 2 or more.
parts_of() {
    local parts=("$1"/fetch/*.part)
    [ "${#parts[@]}" -ge "$2" ]
}

@test "damage in the active segment: the node stops with status 5, says where, and takes no part" {
    big_cluster 6 a b c
    join_b_and_c
    wait_for 30 caught_up
    kill_node b TERM
    victim=$(find b/log -name '*.log' | sort | tail -n 1)
    cp "$victim" before
    chmod u+w "$victim"
    printf '\377\377\377' | dd of="$victim" bs=1 seek=400 conv=notrunc status=none
    start_node b
    wait_for 30 ended b
    node_status=0
    wait "${node_pid[b]}" || node_status=$?
    unset 'node_pid[b]'
    assert_equal "$node_status" 5
    run tail -n 4 b.log
    assert_output --partial "log/$(basename "$victim"), offset"
    assert_output --partial 'no longer participates'
    cp before "$victim"
    start_node b
    wait_for 30 append b 1
    wait_for 30 caught_up
    run esdb-cluster members -S a
    assert_output --regexp 'b +voter'
}

@test "a leader that finds damage while it looks an event up ends, and the next leader does what was asked for" {
    election_timeout=1s
    cluster_start a b c
    printf '{"event_type":"T","event_id":"%s","data":{"at":"place-%s"}}\n' x x y y | esdb-append -S a --timeout 30s -q --batch 1 stream
    wait_for 30 caught_up
    esdb-cluster transfer a -S a --timeout 30s
    victim=$(find a/log -name '*.log')
    offset=$(grep -abo place-x "$victim" | cut -d : -f 1)
    printf P | dd of="$victim" bs=1 seek="$offset" conv=notrunc status=none
    run esdb-append -S b --timeout 30s --idempotent stream <<<'{"event_type":"T","event_id":"x","data":{"at":"place-x"}}'
    assert_success
    assert_output --partial '"first_version":0,"last_version":0,"existed":true'
    wait_for 30 gone a
    node_status=0
    wait "${node_pid[a]}" || node_status=$?
    unset 'node_pid[a]'
    assert_equal "$node_status" 5
    run tail -n 3 a.log
    assert_output --partial 'no longer participates'
    assert_output --partial 'event checksum is wrong'
}

@test "a node whose disk has no room for what it fetches waits for space" {
    needs_root
    mkdir disk
    mount -t tmpfs -o size=1m none disk 2>/dev/null || skip 'cannot mount'
    mkdir disk/store
    ln -s disk/store b
    big_cluster 80 a b
    start_node b
    wait_for 30 grep -q 'disk full: fetching will resume' b.log
    wait_for 30 test ! -e b/fetch # it has tried again, and given the space back
    kill -0 "${node_pid[b]}"
    mount -o remount,size=64m disk
    wait_for 30 caught_up
    run esdb-verify -S b
    assert_success
}

@test "a node that ends while it installs goes on with a store whose first frames are older than the cluster" {
    more=$slow big_cluster 60 a b
    start_node b
    wait_for 30 parts_of b 2
    third=$(find a/log -name '*.log' | sort | sed -n 3p)
    mkdir "b/log/$(basename "$third")" # installing gets as far as that
    unthrottle a
    wait "${node_pid[b]}" || true
    unset 'node_pid[b]'
    run tail -n 1 b.log
    assert_output --partial 'installing a segment; this frame was not written: Is a directory'
    rmdir "b/log/$(basename "$third")"
    assert_not_exists b/poison
    start_node b
    wait_for 30 grep -q 'committed [1-9]' b.log
    wait_for 30 caught_up
    run esdb-verify -S b
    assert_success
}

ended() {
    tail -n 1 "$1.log" | grep -q 'no longer participates\|esdb-raftd: [^ ]*/log/'
}

@test "--rejoin: the damaged store is kept aside, the node comes back as another one and has everything" {
    election_timeout=1s
    big_cluster 6 a b c
    join_b_and_c
    append a 1
    wait_for 30 caught_up
    kill_node b TERM
    id=$(id_of b)
    victim=$(find b/log -name '*.log' | sort | head -n 1)
    chmod u+w "$victim"
    printf '\377' | dd of="$victim" bs=1 seek=40000 conv=notrunc status=none
    rm b/raft/state
    run timeout 60 esdb-raftd -c b.yaml
    assert_failure 5
    assert_output --partial 'b/raft/state: is missing'
    : >b/raft/state
    run timeout 60 esdb-raftd -c b.yaml
    assert_failure 5
    assert_output --partial 'no longer knows how it voted'
    assert_output --partial 'esdb-raftd --rejoin'
    start_node b --rejoin
    wait_for 30 grep -q 'removing the old membership of b' a.log c.log
    wait_for 30 caught_up
    wait_for 30 append b 2
    run ls -d b.damaged-*
    assert_success
    assert [ "$(id_of b)" != "$id" ]
    run esdb-verify -S b
    assert_success
    wait_for 30 healthy b
    kill_node a
    wait_for 30 append b 3
    wait_for 30 caught_up
}

id_of() {
    grep -o 'starting as .*, raft id [0-9a-f]*' "$1.log" | tail -n 1 | grep -o '[0-9a-f]*$'
}

@test "a daemon that runs keeps its store from --rejoin; another store is not touched" {
    cluster_configure a b
    start_node a --bootstrap
    wait_for 30 test -S a/esdb.sock
    free_port again
    sed "s/^listen.*/listen: 127.0.0.1:$again/" a.yaml >again.yaml
    run timeout 60 esdb-raftd -c again.yaml --rejoin
    assert_failure 6
    assert [ -S a/esdb.sock ]
    esdb-init b >/dev/null
    run timeout 60 esdb-raftd -c b.yaml --rejoin
    assert_failure 2
    assert [ -e b/store.yaml ]
}

@test "a peer whose segment is damaged: what it gave is thrown away, and another one is asked" {
    big_cluster 12 a b c
    start_node b
    wait_for 30 voters a 2
    victim=$(find b/log -name '*.log' | sort | sed -n 3p)
    touch b/quarantine # it cannot heal
    flip "$victim" 30000
    start_node c # asks b, which does not lead
    wait_for 30 grep -q 'installed fetched frames' c.log
    run cat c.log
    assert_output --partial "b sent damaged data: c/fetch/$(basename "$victim" .log).part, offset"
    run esdb-verify -S c
    assert_success
    wait_for 30 same_frames a c # now that c has joined, the leader records that the cluster is formed
}

@test "a node that fetches loses its peer, and is stopped in the middle: it goes on with what it has" {
    more=$slow big_cluster 60 a b c
    unthrottle a
    start_node b
    wait_for 30 voters a 2
    set_fetch_rate a 64K
    start_node c
    wait_for 30 parts_of c 2
    kill_node b
    wait_for 30 parts_of c 5
    kill_node c TERM
    assert_equal "$node_status" 0
    start_node b
    unthrottle a
    unthrottle b
    start_node c
    wait_for 30 grep -q 'installed fetched frames' c.log
    wait_for 30 caught_up
    run esdb-verify -S c
    assert_success
}

@test "a disk that fails while segments come: the node stops, and what the disk did not take is fetched again" {
    more=$slow big_cluster 60 a b
    cp "$BUILD_DIR/faults/eioshim.so" shim.so # LD_PRELOAD cannot name a path with a space
    ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 EIO_SWITCH=$PWD/eio LD_PRELOAD=$PWD/shim.so start_node b
    wait_for 30 parts_of b 3
    : >eio
    wait_for 30 gone b
    node_status=0
    wait "${node_pid[b]}" || node_status=$?
    unset 'node_pid[b]'
    assert_equal "$node_status" 1
    # The part that the disk did not take is gone, and those before it are whole. The next one may have been begun meanwhile.
    parts=(b/fetch/*.part)
    whole=0
    for segment in a/log/*.log; do
        part=b/fetch/$(basename "$segment" .log).part
        [[ ! $part < ${parts[0]} ]] || continue
        [ -e "$part" ] || break
        cmp "$part" "$segment"
        whole=$((whole + 1))
    done
    ((whole > 0 && ${#parts[@]} <= whole + 1))
    cmp -n "$(stat -c %s "${parts[-1]}")" "${parts[-1]}" "a/log/$(basename "${parts[-1]}" .part).log"
    unthrottle a
    start_node b
    wait_for 30 caught_up
    run esdb-verify -S b
    assert_success
}

gone() {
    ! kill -0 "${node_pid[$1]}" 2>/dev/null
}

@test "what was fetched is removed when another leader still had the missing frames" {
    more=$slow big_cluster 60 a b c
    kill_node a TERM
    sed -i '/trail:/d' a.yaml # b remembers less than a
    start_node a
    start_node b
    wait_for 30 voters a 2
    kill_node b TERM
    start_node b
    for restart in no yes; do
        esdb-cluster transfer b -S a --timeout 30s
        start_node c
        wait_for 30 parts_of c 2
        [ $restart = no ] || kill_node c
        esdb-cluster transfer a -S b --timeout 30s
        [ $restart = no ] || start_node c
        wait_for 30 caught_up
        append a 1 -q
        wait_for 30 test ! -e c/fetch
        kill_node c
        rm -rf c
    done
}

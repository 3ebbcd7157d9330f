#!/usr/bin/env bats
# Damage in sealed segments heals from peers. tests/lib/healing.py does the same at random, under a writer.
load ../lib/load
load ../lib/cluster
load ../lib/advice

election_timeout=10s

teardown() {
    cluster_stop
}

# with_segments NODE...: the first one has about seven segments, and only the first two are started. The event with the id eN has the
# data secret-N-…, and is in the stream closed if N is a multiple of 100, or else in old.
with_segments() {
    esdb-init --segment-size 64K "$1" >/dev/null
    cluster_id=$(sed -n 's/^store_id: *//p' "$1/store.yaml")
    cluster_configure "$@"
    seq 1000 | awk '{ printf "{\"stream_id\":\"%s\",\"event_type\":\"T\",\"event_id\":\"e%d\",\"data\":\"secret-%d-%0300d\"}\n",
        $1 % 100 ? "old" : "closed", $1, $1, 0 }' | esdb-append -S "$1" -q --batch 10
    start_node "$1" --bootstrap
    start_node "$2"
    wait_for 30 voters "$1" 2
}

# segment NODE N: the path of its Nth segment.
segment() {
    find "$1/log" -name '*.log' | sort | sed -n "$2p"
}

# has_healed NODE COUNT
has_healed() {
    [ "$(grep -c ': healed log/' "$1.log")" -ge "$2" ] && [ -z "$(find "$1/log" -name '*.healed')" ]
}

# A node builds them in the background.
has_derived_files() {
    [[ $(esdb-verify -q -S "$1" 2>&1) != *derived:* ]]
}

is_sound() {
    run esdb-verify -q -S "$1"
    assert_success
    refute_line --regexp '^(damage|derived)'
}

@test "a node starts with damaged, cut and missing segments, heals them, and leaves a backup's link alone" {
    with_segments a b
    kill_node b
    second=$(segment b 2)
    flip "$second" 5000
    ln "$second" linked
    cp linked before
    chmod u+w b/log/*.log
    flip "$(segment b 5)" 3
    truncate -s 20000 "$(segment b 6)"
    rm "$(segment b 1)" "$(segment b 3)" "$(segment b 4)"
    ESDB_TRACE=$PWD/trace start_node b
    wait_for 30 has_healed b 6
    is_sound b
    caught_up
    cmp linked before
    tail -c +513 "b/quarantine/$(basename "$second" .log)"-* | cmp - before
    wait_for 30 grep -q '"op":"heal".*"state":"healed"' trace
    run esdb-verify -S b --restore-quarantined
    assert_output --partial ' 0 events restored'
}

@test "damage heals when a tool reads it, when an append needs it, and when the scrub comes round again" {
    with_segments a b
    for flips in 1 2 3 4 5; do # the scrub comes round every few seconds, and may heal it before it is read
        flip "$(segment b 2)" 5000
        run esdb-read -S b old --count
        [ "$status" -eq 0 ] || break
    done
    assert_failure 5
    wait_for 30 has_healed b "$flips"
    again=$(esdb-read -S a old --id e1 | jq -c '{event_type, event_id, data}')
    esdb-append -S a -q --idempotent old <<<"$again" # now the leader has the segment open
    chmod u+w a/log/*.log
    truncate -s 0 "$(segment a 1)"
    run esdb-append -S b --timeout 30s --idempotent old <<<"$again"
    assert_success
    assert_output --partial '"existed":true'
    flip "$(segment b 3)" 5000
    wait_for 30 has_healed b $((flips + 1))
    is_sound a
    is_sound b
}

@test "a peer's copy brings back nothing that was erased here, and a later erasure reaches the bytes set aside" {
    with_segments a b
    esdb-stream delete -S b --hard --confirm=closed closed
    esdb-scavenge -S b -q --erase e7
    grep -q secret-7- "$(segment a 1)"
    for _ in 1 2 3 4 5; do # the scrub comes round every few seconds, and may heal it before the request
        flip "$(segment b 1)" $(($(grep -abo secret-9- "$(segment b 1)" | cut -d : -f 1) - 40)) # in the header of that event
        run esdb-verify -S b --repair
        assert_success
        [[ $output == *'no sealed segment needs healing'* ]] || break
    done
    assert_output --partial 'b: healed 1 segment from peers'
    run grep -rlE 'secret-(7|100)-' b
    assert_failure 1
    assert_equal "$(esdb-read -S b old --count)" 989
    esdb-scavenge -S b -q --erase e9 --erase e11
    run grep -rlE 'secret-(9|11)-' b
    assert_failure 1
    grep -q secret-12- b/quarantine/*
}

@test "a copy that has forgotten a closed stream does not uncover its other events" {
    with_segments a b
    esdb-stream delete -S a --hard --confirm=closed closed
    closing=$(find b/log -name '*.log' | sort | tail -n 1)
    esdb-scavenge -S a -q
    esdb-read -S b --all --count --consistent
    flip "$closing" 200
    esdb-verify -q -S b --repair
    assert_equal "$(esdb-read -S b --all --count)" 990
    run esdb-read -S b closed
    refute_output --partial secret
}

@test "damage that no peer can heal is reported, appends go on, and a file from a backup ends it" {
    free_port metrics
    with_segments a b
    esdb-backup -q --copy -S b backup
    erased=$(grep -ao 'secret-[0-9]*-' "$(segment backup 2)" | sed -n 3p)
    for n in a b; do esdb-read -S $n --all --count --consistent; done
    esdb-scavenge -S b -q --erase "e${erased//[^0-9]/}"
    esdb-scavenge -S a -q
    kill_node b
    echo "metrics: 127.0.0.1:$metrics" >>b.yaml
    flip "$(segment a 2)" 5000
    flip "$(segment b 2)" 6000
    start_node b
    wait_for 30 grep -q 'cannot heal.*a has a damaged copy, too' b.log
    run esdb-verify -S b --repair
    assert_failure 5
    assert_output --partial 'healed 0 segments from peers, but still has a damaged segment'
    run esdb-cluster check -S a
    assert_failure 9
    assert_output --partial 'has a damaged segment, log/'
    advised 'follow "Damage on every node" in esdb-raftd'
    rm -f "$(segment b 2 | sed 's/log$/idx/')"
    run -5 esdb-verify b
    advised 'esdb-verify --repair while esdb-raftd is running'
    refute_output --partial -- --rebuild
    run curl -s "127.0.0.1:$metrics/metrics"
    assert_line 'esdb_raft_damaged_segments 1'
    esdb-append -S b -q --timeout 30s -t T --no-data new
    ln "$(segment b 2)" linked
    sed -n '/^\.Ss Damage on every node/,/^\.Ed/p' "$REPO/man/esdb-raftd.8" |
        sed "1,/^\.Bd/d; \$d; s/STORE/b/g; s/BACKUP/backup/; s/FILE/$(basename "$(segment b 2)")/" | sh
    cmp KEPT linked
    esdb-verify -q -S a --repair
    run grep -rl "$erased" a b
    assert_failure 1
    is_sound a
    is_sound b
    wait_for 30 healthy a
}

@test "advice about a node's lost store.yaml and index works" {
    with_segments a b
    kill_node b
    rm -f b/store.yaml b/log/*.idx
    run -2 esdb-init --from-log b
    advised 'copy store.yaml from another node'
    cp a/store.yaml b
    run esdb-verify b
    advised 'while esdb-raftd is stopped'
    $(advised 'esdb-verify --rebuild') b
    is_sound b
    start_node b
    wait_for 30 healthy b
}

@test "a joining node takes each segment from whichever peer has it whole" {
    extra=$'limits:\n  trail: 64K'
    with_segments a b c
    touch a/quarantine b/quarantine # they cannot heal
    flip "$(segment b 2)" 5000
    flip "$(segment a 3)" 3
    flip "$(segment b 4)" 3
    flip "$(segment a 5)" 5000
    start_node c
    wait_for 30 grep -q 'installed fetched frames' c.log
    wait_for 30 has_derived_files c
    is_sound c
    assert_equal "$(esdb-read -S c old --count)" 990
}

#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# Scavenging merges small segments. tests/faults/merging interrupts that, and tests/cluster/merged_nodes.bats has clusters.
load ../lib/load
load ../lib/merging
load ../lib/deleted_files

setup() {
    esdb_setup
    new_store s
    follower=''
}

teardown() {
    [ -z "$follower" ] || { kill -KILL "$follower"; wait "$follower"; } 2>/dev/null || true
}

# answers STORE: by each way of reading.
answers() {
    esdb-read -S "$1" --all
    esdb-read -S "$1" --all -r
    esdb-read -S "$1" kept
    esdb-read -S "$1" --all -t Kept
    esdb-read -S "$1" --all --id k3
    esdb-read -S "$1" --all --since @1 --no-warn removed-events
}

has_answers() {
    answers "$1" >got
    cmp want got
}

# empty_queue: removes all but the last event of the stream q.
empty_queue() {
    esdb-scavenge -q --no-require-snapshot --keep 1 q
}

# bats test_tags=quick
@test "an old store is merged by its first scavenge, and answers as before" {
    unmerged_nights 1 12
    as_of_old s
    answers s >want
    assert_equal "$(segment_count s)" 13
    assert_silent esdb-scavenge -q
    grep -qx 'features_optional: 0x1' s/store.yaml
    assert_equal "$(segment_count s)" 3
    grep -qx 'features_required: 0x10' s/store.yaml
    has_answers s
    verifies s
    before=$(ls -i s s/log)
    assert_empty_stdout esdb-scavenge -q
    assert_equal "$(ls -i s s/log)" "$before"
}

@test "files, holes and indexes do not grow with what was removed" {
    for night in $(seq 20); do
        events 2000 q | esdb-append -q --batch 100
        esdb-sub create --from end "night-$night" other >/dev/null
        empty_queue
    done
    [ "$(segment_count s)" -le 5 ]
    [ "$(stat -c %s s/log/0000000000000001.idx)" -le 32768 ]
    esdb-dump --json s/log/0000000000000001.log | jq -r 'select(.kind) | .kind' >kinds
    grep -q hole kinds
    run -1 grep -E 'hole hole|barrier' <(xargs <kinds)
    verifies s
}

@test "segments that ended with events, compressed or not, are merged with all that remains" {
    new_store small --segment-size 64K
    for n in $(seq 8); do
        events 230 q | esdb-append -q --batch 230
        events 12 kept "$((n * 12))" | jq -c '.data.pad = "x" * 3000' | esdb-append -q --batch 1
    done
    sed -i 's/^segment_size:.*/segment_size: 1048576/' small/store.yaml
    answers small >want
    esdb-scavenge -q --compress=lz4
    assert_equal "$(segment_count small)" 3
    assert_equal "$(od -An -tu1 -j24 -N1 small/log/0000000000000001.log | xargs)" 19
    has_answers small
    verifies small
    python3 -B "$REPO/tests/decoder/esdb_decode.py" small >decoded
    esdb-read --all --system | cmp - decoded
}

@test "a copy with both the merged segment and some that it covers reads once, and an erasure reaches them" {
    unmerged_nights 1 10
    answers s >want
    cp -a s copy
    esdb-scavenge -q
    cp -f s/log/0000000000000001.log copy/log
    cp s/store.yaml copy
    rm -f "$(grep -l kept-5- copy/log/*.log | tail -n 1)"
    has_answers copy
    has_answers copy
    python3 -B "$REPO/tests/decoder/esdb_decode.py" copy >decoded
    assert_equal "$(grep -c kept-3- decoded)" 1

    cp -a copy damaged
    chmod u+w damaged/log/0000000000000001.log
    flip damaged/log/0000000000000001.log 300
    run -5 esdb-scavenge -q -S damaged
    assert_equal "$(grep -l kept-3- damaged/log/*.log | wc -l)" 2

    esdb-scavenge -q -S copy --erase k3
    run -1 grep -r kept-3- copy
    verifies copy
}

@test "readers that are in the middle of the log when it is merged twice get every event once" {
    for n in $(seq 10); do
        events 40 kept "$((n * 40))" | jq -c '.event_type = "Kept" | .data.pad = "x" * 8000' | esdb-append -q
        unmerged_nights "$n" "$n"
    done
    last=$(esdb-read --all -r -n 1 | jq .position)
    ways=('--all' '--all -r' 'kept' 'kept -r' '--all -t Kept') pipes=()
    for i in "${!ways[@]}"; do
        read -ra way <<<"${ways[i]}"
        { esdb-read "${way[@]}" --to "$last"; echo 0; } | tail -n +2 >"want$i"
        exec {pipe}< <(esdb-read "${way[@]}" --to "$last" 3>&-; echo "$?")
        read -ru "$pipe" _
        pipes+=("$pipe")
    done
    esdb-scavenge -q
    nights 11 16
    for i in "${!ways[@]}"; do
        cmp "want$i" - <&"${pipes[i]}"
    done
}

@test "a follower goes on through merges, also after a pause, and releases their files" {
    esdb-tail --all --from start -t Kept >got 3>&- &
    follower=$!
    nights 1 6
    wait_for 30 grep -q kept-6- got
    freeze "$follower"
    nights 7 16
    kill -CONT "$follower"
    wait_for 30 grep -q kept-16- got
    esdb-read kept | cmp - got
    assert_releases "$follower"
    wait_for 30 bash -c "! ls -l /proc/$follower/fd | grep -q memfd:slice"
}

@test "bookmarks inside holes are recognized after two restores, and those of abandoned histories are not" {
    mark() {
        events 3 q | esdb-append -q --batch 1
        esdb-tail --until-end --from start --cursor-file "$1" 'kept*' >/dev/null
        events 3 q | esdb-append -q --batch 1
    }
    for life in 1 2; do
        mark "shared$life"
        esdb-backup -q "backup$life"
        mark "abandoned$life"
        rm -rf s
        esdb-backup restore -q "backup$life" s
    done
    mark shared3
    empty_queue
    nights 1 6
    [ -e s/log/seams ]
    for life in 1 2 3; do
        esdb-tail --until-end --cursor-file "shared$life" 'kept*' >got
        esdb-read kept | cmp - got
    done
    for life in 1 2; do
        run esdb-tail --until-end --cursor-file "abandoned$life" 'kept*'
        assert_failure
        assert_output --partial 'another history'
    done
}

@test "checkpoints verify, backups restore, and both kinds of target accept the next backup" {
    esdb-proof start
    esdb-token keygen key >did
    nights 1 2
    events 9 q | esdb-append -q --batch 1
    esdb-proof checkpoint --key key >checkpoint
    events 9 q | esdb-append -q --batch 1
    esdb-backup -q early
    esdb-backup -q nightly
    esdb-backup -q --follow --once target
    answers s >want
    events 9 q | esdb-append -q --batch 1
    empty_queue
    nights 3 10
    [ -e s/log/seams ]
    esdb-proof verify --signer "$(cat did)" checkpoint
    esdb-backup restore -q early from-early
    has_answers from-early

    answers s >want
    assert_empty_stdout esdb-backup -q nightly
    assert_empty_stdout esdb-backup -q --follow --once target
    for from in nightly target; do
        esdb-backup restore -q "$from" "from-$from"
        has_answers "from-$from"
        esdb-proof verify -S "from-$from" --signer "$(cat did)" checkpoint
    done
}

# bats test_tags=quick
@test "a store that is restored to a position inside a merged segment keeps what it gets afterwards" {
    nights 1 8
    esdb-backup -q backup
    esdb-backup restore -q --to pos:"$(esdb-read --all --id k2 | jq .position)" backup r
    ESDB_STORE=r nights 11 16
    assert_equal "$(esdb-read -S r kept | jq -r .event_id | xargs)" 'k1 k2 k11 k12 k13 k14 k15 k16'
    verifies r
}

# bats test_tags=quick
@test "damage postpones a merge, and a merged segment can be repaired and salvaged" {
    unmerged_nights 1 6
    answers s >want
    first=log/0000000000000001.log
    cp -a s damaged
    chmod u+w "damaged/$first"
    flip "damaged/$first" 250
    run esdb-scavenge -q -S damaged
    assert_output --partial "small segments were not merged: damaged/$first"
    assert_equal "$(segment_count damaged)" 7

    esdb-scavenge -q
    echo nonsense >s/log/seams
    chmod u+w "s/$first"
    dd if=/dev/zero of="s/$first" bs=128 count=1 conv=notrunc status=none
    esdb-verify -q --repair
    has_answers s
    esdb-backup restore -q --salvage s salvaged
    has_answers salvaged
    verifies salvaged
}

@test "a reader whose seams are lost stops with an error, and has skipped nothing" {
    nights 1 5
    events 60 kept | jq -c '.data.pad = "x" * 8000' | esdb-append -q
    for n in 6 7 8 9 10; do
        events 60 kept | jq -c '.data.pad = "x" * 8000' | esdb-append -q
        unmerged_nights "$n" "$n"
        [ "$n" = 7 ] || continue
        exec {pipe}< <(esdb-read --all 2>said 3>&- || echo failed >>said)
        read -ru "$pipe" first
    done
    nights 11 12
    rm s/log/seams
    { echo "$first"; cat <&"$pipe"; } >got
    assert_regex "$(cat said)" 'too many segments were merged.*failed'
    esdb-read --all >want
    head -n "$(lines_of got)" want | cmp - got
}

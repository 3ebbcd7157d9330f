#!/usr/bin/env bats
# esdb-verify: finds every damage, tells it apart from what is harmless, rebuilds what is derived.
load ../lib/load

# sums: what the store's files hold.
sums() {
    find "$ESDB_STORE" -type f -exec sha256sum {} + | sort
}

# A store with several sealed segments.
sealed_store() {
    new_store store --segment-size 64K
    seq 1 2000 | awk '{printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\",\"data\":{\"n\":%d}}\n", $1 % 20, $1}' |
        esdb-append -q --batch 25 --linger 60000
}

# bats test_tags=quick
@test "an intact store is ok: one summary line, status 0, nothing written" {
    new_store
    events 5 a | esdb-append -q --batch 2 --linger 60000
    before=$(sums)
    run_split esdb-verify store
    assert_success
    assert_equal "$stderr" ''
    assert_regex "$output" '^ok: 5 events of 1 stream in 3 frames and 1 segment, [0-9]+ bytes$'
    assert_equal "$(sums)" "$before"
    run esdb-verify --quiet
    assert_success
    assert_output ''
}

@test "an empty store is ok" {
    new_store
    run esdb-verify
    assert_success
    assert_output --partial 'ok: 0 events'
}

@test "sealed segments are verified whole, --json sums up in one object" {
    sealed_store
    run esdb-verify --json
    assert_success
    assert_equal "$(jq -c '[.events, .streams, .frames, .damaged, .torn, .derived, .ok]' <<<"${lines[-1]}")" \
        '[2000,20,80,0,0,0,true]'
    assert_equal "$(jq .segments <<<"${lines[-1]}")" "$(find store/log -name '*.log' | wc -l)"
}

# bats test_tags=quick
@test "a damaged byte of an event is named with file and offset, and is status 5" {
    new_store
    events 3 a | esdb-append -q --batch 1
    flip store/log/0000000000000001.log 330
    run_split esdb-verify store
    assert_equal "$status" 5
    assert_equal "${lines[0]}" 'damage: log/0000000000000001.log: 240: position 0: event checksum is wrong'
    assert_regex "${lines[-1]}" '^damaged: .*; 1 damaged'
    run esdb-verify --json
    assert_failure 5
    assert_equal "$(jq -c '[.finding, .file, .offset, .text]' <<<"${lines[0]}")" \
        '["damage","log/0000000000000001.log",240,"position 0: event checksum is wrong"]'
    assert_equal "$(jq .ok <<<"${lines[-1]}")" false
}

@test "a damaged byte in any sealed segment, first and last one included, is found" {
    sealed_store
    count=0
    for file in store/log/*.log; do
        size=$(esdb-dump --json "$file" | jq -s 'map(select(.what == "frame")) | last | .offset + .length')
        for offset in 40 $((size / 2)) $((size - 20)); do
            flip "$file" "$offset"
            run esdb-verify store
            [ "$status" -eq 5 ] || fail "$file: $offset: status $status: $output"
            assert_output --partial "damage: log/$(basename "$file"): "
            flip "$file" "$offset"
            count=$((count + 1))
        done
    done
    [ "$count" -ge 9 ]
    run esdb-verify store
    assert_success
}

# bats test_tags=quick
@test "an incomplete append is reported as torn, with status 0" {
    new_store
    events 2 a | esdb-append -q --batch 1
    end=$(esdb-dump --json store/log/0000000000000001.log | jq -s 'map(select(.what == "frame")) | last | .offset + .length')
    printf 'ESF1\160\0\001\0half a frame' | dd of=store/log/0000000000000001.log bs=1 seek="$end" conv=notrunc status=none
    run esdb-verify store
    assert_success
    assert_line --regexp "^torn: log/0000000000000001.log: $end: "
    assert_line --regexp '^ok: 2 events .*; 1 torn$'
    echo '{"event_type":"T"}' | esdb-append -q a
    run esdb-verify store
    assert_success
    refute_output --partial torn
    assert_output --partial 'ok: 3 events'
}

# copied_with_damage TEXT: ./copy is a copy of ./store, in which the first byte of TEXT in an event is another one.
copied_with_damage() {
    local at
    cp -R store copy
    at=$(grep -abo -- "$1" store/log/0000000000000001.log | head -n 1 | cut -d: -f1)
    printf X | dd of=copy/log/0000000000000001.log bs=1 seek="$at" conv=notrunc status=none
    sha256sum copy/log/*.log >sum
}

@test "reading a damaged copy reports the damage, shows the rest, and changes nothing" {
    new_store
    events 3000 a | esdb-append -q --batch 3000 --linger 60000
    copied_with_damage '"n":2000'
    local head
    for head in copied none; do
        [ $head = copied ] || rm copy/head
        run --separate-stderr esdb-read -S copy a
        assert_equal "$status, ${#lines[@]} events" '5, 2999 events'
        run -5 --separate-stderr esdb-read -S copy --all --count
        run -5 esdb-verify -q copy
        run -5 esdb-append -S copy b <<<'{"event_type":"Later"}'
        sha256sum -c --quiet sum
    done
    esdb-stat copy
}

@test "data that a repair removes is quarantined, listed and can be restored" {
    new_store
    events 1000 a | esdb-append -q --batch 1000 --linger 60000
    copied_with_damage '"n":700'
    run -0 esdb-verify --repair copy
    assert_line --partial 'bytes to quarantine/0000000000000001-0000000000000080.1'
    assert_line --regexp '^note: quarantine/0000000000000001-0000000000000080.1: 0: .* with 999 whole events$'
    assert_equal "$(esdb-stat --json copy | jq -c '[.end_position, .quarantine_files, .quarantine_events]')" '[0,1,999]'
    run -0 esdb-stat copy
    assert_line --regexp '^quarantine +1 file with 999 whole events'
    events 5 b | esdb-append -q -S copy
    run -0 esdb-verify --restore-quarantined copy
    assert_line --partial '999 events restored, 0 left out'
    run -0 esdb-verify --restore-quarantined copy
    assert_line --partial '0 events restored, 999 left out'
    run -0 esdb-verify -q --repair copy
    diff <(esdb-read -S store a | jq -c '[.event_id, .event_type, .data]') \
        <(esdb-read -S copy a | jq -c '[.event_id, .event_type, .data]') >difference || true
    assert_equal "$(grep -c '^[<>]' difference)" 1
}

@test "erasure reaches quarantined events" {
    new_store
    echo '{"event_id":"gone-1","event_type":"T","data":"secret-one"}
        {"event_id":"stays-1","event_type":"T","data":"harmless"}
        {"event_id":"broken","event_type":"T","data":"secret-two"}' | esdb-append -q --atomic a
    copied_with_damage secret-two
    esdb-verify -q --repair copy
    grep -q secret-one copy/quarantine/*
    esdb-scavenge -S copy --erase gone-1 --reason test
    run -1 grep -rqE 'secret|ecret-two' copy/quarantine copy/log
    run -0 esdb-verify --restore-quarantined copy
    assert_equal "$(esdb-read -S copy a | jq -r .event_id)" stays-1
}

@test "the last frame, when head proves that it was durable, is damage and not torn" {
    new_store
    events 2 a | esdb-append -q --batch 1
    end=$(esdb-dump --json store/log/0000000000000001.log | jq -s 'map(select(.what == "frame")) | last | .offset')
    flip store/log/0000000000000001.log $((end + 20))
    run esdb-verify store
    assert_failure 5
    assert_line --regexp "^damage: log/0000000000000001.log: $end: "
}

@test "a truncated sealed segment is damage" {
    sealed_store
    file=$(find store/log -name '*.log' | sort | head -n 1)
    chmod u+w "$file"
    truncate -s 30000 "$file"
    run esdb-verify store
    assert_failure 5
    assert_output --partial "damage: log/$(basename "$file"): "
}

@test "a missing segment is damage" {
    sealed_store
    rm -f "$(find store/log -name '*.log' | sort | sed -n 2p)"
    run esdb-verify store
    [ "$status" -eq 5 ]
}

@test "when a segment was emptied, a stream's events in the others are shown, and deleted ones stay hidden" {
    new_store emptied --segment-size 64K
    awk 'BEGIN { data = sprintf("%08000d", 0); for (i = 0; i < 30; i++)
        printf "{\"stream_id\":\"s-%d\",\"event_type\":\"A\",\"data\":\"%s\"}\n", i % 2, data }' | esdb-append -q --batch 1
    esdb-stream delete s-1
    second=$(find emptied/log -name '*.log' | sort | sed -n 2p)
    chmod u+w "$second"
    : >"$second"
    run -5 --separate-stderr esdb-read s-0
    assert_equal "$(jq .version <<<"$output" | sed -n '1p;$p' | paste -sd' ')" '0 14'
    assert_regex "$stderr" "${second##*/}, offset 0: truncated segment header"
    run -5 --separate-stderr esdb-read s-1
    assert_equal "$output" ''
}

@test "a damaged index of a sealed segment is derived: status 0, and --rebuild rebuilds it" {
    sealed_store
    index=$(find store/log -name '*.idx' | sort | head -n 1)
    flip "$index" 5000
    run esdb-verify store
    assert_success
    assert_output --partial "derived: log/$(basename "$index"): "
    assert_line --regexp '^ok: .*; [0-9]+ derived to rebuild$'
    run esdb-verify --rebuild store
    assert_success
    refute_output --partial derived
    assert_line --regexp '^ok: 2000 events of 20 streams'
}

@test "a table of the stream directory whose blocks do not all fit the memory for them is whole" {
    new_store store --segment-size 64K
    for _ in {1..9}; do # a segment each; few of the long names share a block
        seq 200 | awk '{ printf "{\"stream_id\":\"%0200d\",\"event_type\":\"T\"}\n", $1 }' | esdb-append -q --atomic
    done
    assert_file_exist store/tables/0000000000000001-0000000000000008.tbl
    run esdb-verify store
    assert_success
    assert_output --regexp '^ok: 1800 events of 200 streams in 9 frames and 9 segments, [0-9]+ bytes$'
}

@test "--rebuild recreates all derived files, and answers stay the same" {
    sealed_store
    before=$(esdb-stream list; esdb-read s-7)
    rm -rf store/head store/tables store/log/*.idx
    run esdb-verify --rebuild store
    assert_success
    assert_output --partial 'ok: 2000 events of 20 streams'
    assert_equal "$(esdb-stream list; esdb-read s-7)" "$before"
    for file in $(find store/log -name '*.log' | sort | head -n -1); do
        assert_file_exist "${file%.log}.idx"
    done
}

@test "--rebuild and scavenging remove no file that esdb did not make" {
    sealed_store
    mine=(log/notes.txt log/0000000000000001.log.bak log/saved.idx log/0000000000000001.idx.mine.tmp log/my-own-notes-16.idx.x.tmp
        tables/README tables/saved.tbl tables/saved.tmp "tables/0000000000000001-00000000000000ff notes")
    for file in "${mine[@]}"; do echo mine >"store/$file"; done
    esdb-verify -q --rebuild store
    esdb-scavenge -q --keep 1 --no-require-snapshot s-1
    esdb-verify -q --rebuild store
    for file in "${mine[@]}"; do assert_equal "$(cat "store/$file")" mine; done
    esdb-verify -q store
}

@test "--repair of an intact store changes nothing that matters" {
    new_store
    events 3 a | esdb-append -q
    before=$(esdb-read a)
    run esdb-verify --repair store
    assert_success
    assert_equal "$(esdb-read a)" "$before"
    echo '{"event_type":"T"}' | esdb-append -q a
    assert_equal "$(esdb-stream version a)" 3
}

@test "a poisoned store refuses appends until --repair, and is read meanwhile" {
    command -v strace >/dev/null || skip 'needs strace'
    new_store
    events 3 a | esdb-append -q
    strace -f -o trace -e trace=fdatasync -e inject=fdatasync:error=EIO:when=1 \
        sh -c 'echo "{\"event_type\":\"Lost\"}" | esdb-append a' >out 2>err && fail 'the append was acknowledged'
    assert_equal "$(cat out)" ''
    grep -q INJECTED trace || skip 'strace could not inject'
    run esdb-stat store
    assert_line --regexp '^poisoned'
    run bash -c 'echo "{\"event_type\":\"T\"}" | esdb-append a'
    assert_failure 1
    assert_output --partial 'esdb-verify --repair'
    [ "$(esdb-read --count a)" -ge 3 ]
    run esdb-verify --repair store
    assert_success
    run bash -c 'echo "{\"event_type\":\"T\"}" | esdb-append -q a'
    assert_success
    run esdb-stat store
    refute_output --partial poisoned
    run esdb-verify store
    assert_success
}

@test "--repair refuses when something durable is damaged, and changes nothing" {
    new_store
    events 3 a | esdb-append -q --batch 1
    flip store/log/0000000000000001.log 330
    before=$(sha256sum store/log/*.log)
    run esdb-verify --repair store
    assert_failure 5
    assert_equal "$(sha256sum store/log/*.log)" "$before"
}

@test "a read-only user can verify, and nothing is written" {
    needs_root
    sealed_store
    open_to_others
    as_nobody test -r store/store.yaml || skip 'the folder is closed to others'
    before=$(sums)
    run as_nobody "$(command -v esdb-verify)" store
    assert_success
    assert_output --partial 'ok: 2000 events'
    assert_equal "$(sums)" "$before"
}

@test "what is not a store is status 2" {
    run_split esdb-verify none
    assert_equal "$status" 2
    assert_equal "$output" ''
    run_split esdb-verify --repair none
    assert_equal "$status" 2
    run_split esdb-verify a b
    assert_equal "$status" 2
}

@test "an index that lists damage is not used once the log is whole again" {
    esdb-init --segment-size 64K s
    events 2000 a | esdb-append -q -S s --batch 10
    log=s/log/0000000000000001.log
    chmod u+w "$log"
    cp "$log" kept
    printf X | dd of="$log" bs=1 seek=2000 conv=notrunc status=none
    rm -f "${log%.log}.idx"
    run_split esdb-verify --rebuild s
    assert_equal "$status" 5
    run_split bash -c 'echo "{\"event_type\":\"A\"}" | esdb-append -S s new'
    assert_equal "$status" 5
    dd if=kept of="$log" bs=1 skip=2000 seek=2000 count=1 conv=notrunc status=none
    echo '{"event_type":"A"}' | esdb-append -q -S s new
    assert_equal "$(esdb-read -S s new --count)" 1
    assert_equal "$(esdb-read -S s a --count)" 2000
}

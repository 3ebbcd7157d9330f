#!/usr/bin/env bats
# esdb-stream: list, info, version, exists.
load ../lib/load

setup() {
    esdb_setup
    new_store
    events 3 orders-1 | esdb-append -q
    events 1 orders-2 | esdb-append -q
    events 2 'a*b' | esdb-append -q
}

names() {
    jq -r .stream_id <<<"$output" | tr '\n' ' '
}

# bats test_tags=quick
@test "list prints streams in byte order with counts and versions, as JSON lines in a pipe" {
    run esdb-stream list
    assert_success
    assert_line --index 0 '{"stream_id":"a*b","count":2,"first_version":0,"last_version":1}'
    assert_line --index 1 '{"stream_id":"orders-1","count":3,"first_version":0,"last_version":2}'
    assert_line --index 2 '{"stream_id":"orders-2","count":1,"first_version":0,"last_version":0}'
    assert_equal "${#lines[@]}" 3
}

@test "list --archived prints the streams of which retention has archived events" {
    new_store other
    for stream in kept log-1 log-2 expired truncated deleted; do seq 3 | esdb-append -q --lines -t Line "$stream"; done
    assert_silent esdb-stream list --archived
    esdb-scavenge -q --no-require-snapshot --before-version 2 --archive 'log-*' deleted
    esdb-scavenge -q --no-require-snapshot --before-version 2 expired
    esdb-stream truncate --before 2 truncated
    esdb-stream delete deleted
    esdb-append -q -t Line --no-data deleted
    run -0 esdb-stream list --archived -o csv --no-header
    assert_equal "$(tr -d '\r' <<<"$output" | xargs)" 'log-1,1,2,2 log-2,1,2,2'
    run -0 esdb-stream list --archived --count kept log-2 'log-*'
    assert_output 2
    run -4 esdb-stream list --archived --exit-status 'e*'
}

@test "list takes patterns; a stream that several match is printed once, in order" {
    run esdb-stream list 'orders-*' '*-2' 'a*'
    assert_success
    assert_equal "$(names)" 'a*b orders-1 orders-2 '
    run esdb-stream list 'orders-?'
    assert_equal "$(names)" 'orders-1 orders-2 '
}

@test "with --regex, patterns are regular expressions, which match system streams only with --system" {
    run esdb-stream list --regex '^orders-[2-9]$' 'b$' 2
    assert_equal "$(names)" 'a*b orders-2 '
    esdb-stream truncate --before 1 orders-1
    run esdb-stream list --regex '$|meta' '^[$]'
    assert_equal "$(names)" 'a*b orders-1 orders-2 '
    run esdb-stream list --regex --system '^[$]meta'
    assert_equal "$(names)" '$meta:orders-1 '
}

@test "--regex needs a valid expression, and is only for list" {
    run_split esdb-stream list --regex '('
    assert_failure 2
    assert_output ''
    run esdb-stream list --regex
    assert_failure 2
    assert_line 'esdb-stream: --regex needs a PATTERN: the expression'
    run esdb-stream list --regex --literal a
    assert_line 'esdb-stream: --regex and --literal are mutually exclusive; use only one of them'
    run esdb-stream info --regex a
    assert_line 'esdb-stream: --regex can only be used with list, not with info'
}

@test "--literal and \\ disable wildcards" {
    events 1 'axb' | esdb-append -q
    run esdb-stream list 'a*b'
    assert_equal "$(names)" 'a*b axb '
    run esdb-stream list --literal 'a*b'
    assert_equal "$(names)" 'a*b '
    run esdb-stream list 'a\*b'
    assert_equal "$(names)" 'a*b '
}

@test "an empty list is status 0, or 4 with --exit-status" {
    run esdb-stream list 'none-*'
    assert_success
    assert_output ''
    run esdb-stream list --exit-status 'none-*'
    assert_failure 4
    run esdb-stream list --exit-status 'orders-*'
    assert_success
}

@test "--count prints the number of streams" {
    run esdb-stream list --count
    assert_output 3
    run esdb-stream list --count 'orders-*' '*-1'
    assert_output 2
    run esdb-stream list --count 'none-*'
    assert_output 0
}

@test "list of an empty store is empty" {
    new_store empty
    run_split esdb-stream list
    assert_success
    assert_output ''
    assert_equal "$stderr" ''
}

@test "list gives all streams but the one whose first event is damaged, and says so" {
    new_store damaged
    for name in a marked c marked a; do
        esdb-append -q <<<'{"stream_id":"'$name'","event_type":"T"}'
    done
    at=$(grep -abo marked damaged/log/0000000000000001.log | head -n 1 | cut -d : -f 1)
    flip damaged/log/0000000000000001.log "$at"
    run_split esdb-stream list
    assert_failure 5
    assert_output '{"stream_id":"a","count":2,"first_version":0,"last_version":1}
{"stream_id":"c","count":1,"first_version":0,"last_version":0}'
    assert_regex "$stderr" '^esdb-stream: .*/damaged/log/0+1\.log, offset [0-9]+: position 1: event checksum is wrong$'
}

@test "list finds streams in sealed segments and counts over all of them" {
    new_store many --segment-size 64K
    for _ in 1 2 3 4; do
        seq 1 800 | awk '{printf "{\"stream_id\":\"s-%03d\",\"event_type\":\"T\",\"data\":{\"n\":%d}}\n", $1 % 200, $1}' |
            esdb-append -q --batch 50
    done
    [ "$(find "$ESDB_STORE/log" -name '*.log' | wc -l)" -gt 3 ]
    run esdb-stream list
    assert_success
    assert_equal "${#lines[@]}" 200
    assert_line --index 7 '{"stream_id":"s-007","count":16,"first_version":0,"last_version":15}'
    assert_equal "$output" "$(LC_ALL=C sort <<<"$output")"
}

@test "info gives versions, positions and times" {
    run esdb-stream info orders-1
    assert_success
    assert_equal "$(jq -c '[.stream_id, .count, .first_version, .last_version, .first_position, .last_position]' <<<"$output")" \
        '["orders-1",3,0,2,0,2]'
    newest=$(esdb-read orders-1 -r -n 1 | jq .epoch_us)
    assert_equal "$(jq .last_epoch_us <<<"$output")" "$newest"
    assert_equal "$(jq '.first_epoch_us <= .last_epoch_us' <<<"$output")" true
}

@test "info continues after a missing stream, and exits with status 4" {
    run_split esdb-stream info none orders-2
    assert_equal "$status" 4
    assert_equal "$(jq -r .stream_id <<<"$output")" orders-2
    assert_regex "$stderr" "none"
}

@test "version prints the newest version; a missing stream is status 4" {
    run esdb-stream version orders-1
    assert_success
    assert_output 2
    run_split esdb-stream version none
    assert_equal "$status" 4
    assert_equal "$output" ''
    assert_regex "$stderr" "^esdb-stream: .*none"
}

@test "exists answers with its status and prints nothing" {
    run esdb-stream exists orders-1
    assert_success
    assert_output ''
    run esdb-stream exists none
    assert_failure 4
    assert_output ''
    run esdb-stream exists orders-1 none orders-2
    assert_failure 4
    run esdb-stream exists orders-1 orders-2 'a*b'
    assert_success
}

@test "a stream of info, version and exists is a name, never a pattern" {
    run esdb-stream exists 'orders-*'
    assert_failure 4
    run esdb-stream version 'a*b'
    assert_output 1
}

@test "a terminal gets a table, unless --json is given" {
    run script -qec 'esdb-stream list' /dev/null
    assert_success
    assert_output --regexp 'events +first +last +stream'
    assert_output --regexp ' 3 +0 +2 +orders-1'
    run script -qec 'esdb-stream list --json' /dev/null
    assert_line --index 0 --regexp '^\{"stream_id":"a\*b"'
    run script -qec 'esdb-stream info orders-1' /dev/null
    assert_output --regexp 'versions +0\.\.2'
}

@test "the first line is written by itself, without a wait before it" {
    seq 1 2000 | awk '{printf "{\"stream_id\":\"z-%d\",\"event_type\":\"T\"}\n", $1}' | esdb-append -q
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -o calls -e trace='write,writev,/sleep' esdb-stream list >list
    assert_regex "$(head -n 1 calls)" "^writev?\(1, .* = $(head -n 1 list | wc -c)\$"
    [ "$(lines_of list)" -gt 2000 ]
}

@test "usage errors are named" {
    run_split esdb-stream
    assert_equal "$status" 2
    assert_regex "$stderr" '^esdb-stream: missing action'
    run_split esdb-stream lst
    assert_equal "$status" 2
    assert_regex "$stderr" "^esdb-stream: unknown action 'lst'"
    run_split esdb-stream info
    assert_equal "$status" 2
    run_split esdb-stream version a b
    assert_equal "$status" 2
    run_split esdb-stream exists --json a
    assert_equal "$status" 2
    run_split esdb-stream info --system a
    assert_equal "$status" 2
    run_split esdb-stream -S none list
    assert_equal "$status" 2
    assert_equal "$output" ''
}

@test "erased events are not counted" {
    new_store s
    for n in 0 1 2 3; do echo "{\"event_type\":\"T\",\"event_id\":\"e$n\"}"; done | esdb-append -q a
    esdb-scavenge -q --erase e1 --erase e3
    assert_equal "$(esdb-stream list a | jq -c '[.count,.first_version,.last_version]')" '[2,0,3]'
    assert_equal "$(esdb-stream info a | jq -c '[.count,.first_version,.last_version]')" '[2,0,3]'
}

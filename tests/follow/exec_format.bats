#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # commands expand their own variables; run sets stderr
# esdb-tail --exec with --jq, --output, --fields and -0, on a directory and at an address.
load ../lib/load
load ../lib/http

FAILS_ON_2='.data.n | ., (select(. == 2) | error("two"))'

on_directory() {
    events 5 a | esdb-append -q
    FROM=$ESDB_STORE
    "$1"
}

at_address() {
    events 5 a | esdb-append -q
    start_server
    FROM=$URL
    "$1"
}

# subscriber NAME OPTION…
subscriber() {
    unless_it_hangs esdb-tail -S "$FROM" a --once --name "$@"
}

formats() {
    local options
    for options in '--jq .data' '-R0 --jq .event_type|ascii_upcase' '--fields version' '--output '{data,table,csv,cloudevents}; do
        esdb-read a $options >expected
        esdb-tail -S "$FROM" a --until-end $options --exec --batch 9 -- cat >actual
        cmp expected actual
    done
    run -0 subscriber csv --output csv --fields version --exec --batch 3 -- xargs
    assert_output $'version 0 1 2\nversion 3 4'
    run -0 subscriber some --jq 'range(.data.n - 2)' --exec -- xargs echo '{version}:'
    assert_output $'3: 0\n4: 0 1'
    run -0 subscriber retried --jq '.data.n | select(. % 2 == 1)' --exec --batch 9 --backoff 1ms -- \
        sh -c 'xargs echo "$ESDB_COUNT:"; [ "$ESDB_ATTEMPT" = 2 ]'
    assert_output $'2: 1 3\n2: 1 3'
    assert_empty_stdout subscriber retried
    assert_empty_stdout subscriber none --jq empty --exec --batch 2 --workers 2 -- echo ran
    assert_empty_stdout subscriber none
}

# parks WHAT FIRST LATER: the numbers that the command gets with the failing program, and after it was corrected.
parks() {
    run -123 --separate-stderr subscriber "$1" --jq "$FAILS_ON_2" --exec --batch 9 --park "$1" -- cat
    assert_equal "${lines[*]}" "$2"
    assert_regex "$stderr" 'is parked: --jq: the program failed at position 2: two'
    esdb-sub parked retry "$1" --every
    run -0 subscriber "$1" --jq .data.n --exec -- cat
    assert_equal "$(sort <<<"$output" | xargs)" "$3"
}

failures() {
    parks event '0 1 3 4' 2
    parks stream '0 1' '2 3 4'
    parks stop '0 1' '2 3 4'
    run -123 --separate-stderr esdb-tail -S "$FROM" a --until-end --jq "$FAILS_ON_2" --exec -- cat
    assert_equal "${lines[*]}" '0 1 3 4'
    run -1 --separate-stderr subscriber endless --jq '.data.n | until(. != 2; .)' --jq-timeout 200ms --exec --batch 9 -- cat
    assert_equal "${lines[*]}" '0 1'
    run -0 subscriber endless --jq .data.n
    assert_equal "${lines[*]}" '2 3 4'
}

@test "the command reads what would be printed" { on_directory formats; }
@test "the command reads what would be printed, at an address" { at_address formats; }
@test "a failing program loses no event" { on_directory failures; }
@test "a failing program loses no event, at an address" { at_address failures; }

@test "the records of parking are not parked in turn" {
    events 1 a | esdb-append -q
    run -123 esdb-tail --all --system --name all --once --jq 'error("no")' --exec -- cat
    run ! esdb-tail --name all --once --jq 'error("no")' --exec -- cat
    assert_output --partial '($parked:all) is skipped'
    assert_equal "$(esdb-sub parked list all --json | jq -r .stream_id)" a
}

# bats test_tags=quick
@test "--exec-loop names the options that it refuses" {
    run -2 esdb-tail a --jq .data --exec-loop -- cat
    assert_output --partial 'use --exec, perhaps with --batch, for --jq'
}

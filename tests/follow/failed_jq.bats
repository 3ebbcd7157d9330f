#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154,SC2086 # names of system streams; $stderr is set by run_split; $options are words
# What followers do with an event on which the program of --jq fails.
load ../lib/load
load ../lib/http

PROGRAM='.data.n + 1' # fails on a string

add() { printf '{"data":{"n":%s}}\n' "$@" | esdb-append -q -t T s; }
parked() { esdb-sub parked list "$1" | jq -sc 'map(.version)'; }
has_reported() { [ "$(grep -c 'failed at position' errors)" -eq "$1" ]; }

# follow ARGUMENT…: starts esdb-tail, which reads what is written to descriptor 6.
follow() {
    rm -f input
    mkfifo input
    : >out
    : >errors
    esdb-tail "$@" >out 2>errors <input 3>&- &
    CLIENTS=("$!")
    exec 6>input
}

ends_with() {
    local code=0
    wait "${CLIENTS[0]}" || code=$?
    CLIENTS=()
    [ "$code" -eq "$1" ] || fail "status $code instead of $1: $(cat errors)"
}

# parks_until_corrected OPTION…
parks_until_corrected() {
    add 0 '"x"' 2 '"y"'
    run_split esdb-tail --name a s --once "$@" --jq "$PROGRAM"
    assert_equal "$status $output" $'8 1\n3'
    assert_regex "$stderr" 'position 1 \(s, version 1\) is parked: --jq: the program failed at position 1: .*cannot be added'
    assert_equal "$(parked a)" '[1,3]'
    assert_equal "$(esdb-sub lag a | jq .lag)" 0
    assert_equal "$(esdb-sub info a | jq .delivered)" 2

    esdb-sub parked retry a 1
    run_split esdb-tail --name a --once "$@" --jq "$PROGRAM"
    assert_equal "$status $output" '8 '
    assert_equal "$(parked a)" '[1,3]'

    esdb-sub parked retry a 1
    run_split esdb-tail --name a --once "$@" --jq .data.n
    assert_equal "$status $output" '0 "x"'
    assert_equal "$(parked a)" '[3]'
}

# bats test_tags=quick
@test "a subscription parks an event on which --jq fails, until a retry succeeds" {
    parks_until_corrected
}

@test "a group parks an event on which --jq fails" {
    parks_until_corrected --group
}

@test "a subscription with a queue parks an event on which --jq fails" {
    parks_until_corrected --overflow drop-oldest --max-queue 2
}

@test "a subscription at an address parks an event on which --jq fails" {
    start_server
    parks_until_corrected -S "$URL"
}

# bats test_tags=quick
@test "failing after some output parks an event, and printing nothing does not" {
    add 0 '"x"' 2
    run_split esdb-tail --name a s --once --jq "select(.version > 0) | .version, $PROGRAM"
    assert_equal "$status $output" $'8 1\n2\n3'
    assert_equal "$(parked a)" '[1]'
}

@test "failures of --jq in many batches park exactly their events" {
    events 5000 s | esdb-append -q
    run_split esdb-tail --name a s --once --jq 'if .version % 1200 == 7 then error("no") else .version end'
    assert_equal "$status ${#lines[@]}" '8 4995'
    assert_equal "$(parked a)" '[7,1207,2407,3607,4807]'
}

@test "--ack stdin and --pull: an event on which --jq fails is parked, and takes no place and no demand" {
    add '"x"' '"y"' 2
    follow --name acked s --once --ack stdin --max-queue 1 --jq "$PROGRAM"
    wait_for 60 grep -qx 3 out
    echo 'ack 2' >&6
    ends_with 8
    assert_equal "$(parked acked)" '[0,1]'

    follow --name pulled s --pull --jq "$PROGRAM"
    echo 'demand 1' >&6
    wait_for 60 grep -qx 3 out
    exec 6>&-
    ends_with 8
    assert_equal "$(parked pulled)" '[0,1]'
}

# reports_each OPTION…: a follower that still runs has named a failure, and then another.
reports_each() {
    local end
    end=$(esdb-read -a --system -r -n 1 --jq '.position + 1')
    follow s --from "pos:$end" "$@"
    for count in 1 2; do
        add '"x"'
        wait_for 20 has_reported $count || fail "$*: $(cat errors)"
    done
    kill "${CLIENTS[0]}"
    ends_with 8
}

every_follower_reports_each() {
    add 0
    for options in '' '--cursor-file c' '--name a' '--name b --ack stdin' '--name g --group'; do
        reports_each "$@" $options --jq "$PROGRAM"
    done
    reports_each "$@" --select "$PROGRAM"
    reports_each "$@" --select "$PROGRAM" --exec -- true
}

@test "followers report each failure of --jq and --select when it happens" {
    every_follower_reports_each
}

@test "followers at an address report each failure of --jq and --select when it happens" {
    start_server
    every_follower_reports_each -S "$URL"
}

@test "a program that fails on the subscription's own records does not park them without end" {
    for option in jq select; do
        new_store "$option"
        add 0
        for _ in 1 2; do
            run -8 esdb-tail --name a --system s '$sub:a' '$parked:a' --once "--$option" 'error("no")'
        done
        assert_output --partial '($parked:a) is skipped'
        assert_equal "$(parked a)" '[0]'
    done
}

@test "two subscriptions to system streams do not park each other's parked records" {
    new_store other
    esdb-append -q -t T --no-data a
    for name in x y x y; do
        run -8 esdb-tail --all --system --name "$name" --once --select '.data.n * 2 > 1'
    done
    run -0 esdb-read '$parked:*' --system --count
    assert_output 2
}

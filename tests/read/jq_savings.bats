#!/usr/bin/env bats
# The work that libjq is spared (pruned events, guards, shared answers) changes no answer, and the way in which
# events are put into batches changes neither limits nor messages.
# shellcheck disable=SC2016,SC2154
load ../lib/load

# A definition keeps a program away from the native evaluator.
LIBJQ='def unused: 1; '

setup() {
    esdb_setup
    export ESDB_STORE=$PWD/store
}

add_events() { # COUNT
    awk -v count="$1" 'BEGIN { for (i = 0; i < count; i++)
        printf "{\"event_type\":\"T\",\"data\":{\"n\":%d,\"k\":%d,\"text\":\"%s %d é\",\"pad\":\"%0900d\"}}\n",
            i, i % 7, i % 5 ? "fine" : "Timeout", i % 150, 0 }' | esdb-append -q --create s
    esdb-read s >events
}

prints_as_jq() { # PROGRAM
    jq -c "$1" events >expected
    assert [ -s expected ]
    esdb-read s --jq "$LIBJQ$1" >got
    cmp expected got
}

@test "shared answers and guards give what jq gives" {
    add_events 2000
    prints_as_jq 'range(.data.k)'
    prints_as_jq 'select(.data.k == 3) | .data'
    prints_as_jq '.data as $d | null | select($d.k > 0) | $d.n'
}

@test "an event on which the guard fails is reported" {
    add_events 2000
    run_split esdb-read s --jq "$LIBJQ"'select(.data.n == 1990 and error("late"))'
    assert_equal "$status" 8
    assert_regex "$stderr" late
}

@test "patterns give what jq gives: with different flags, invalid, and from events" {
    add_events 400
    prints_as_jq '.data.text | [test("timeout"), test("timeout"; "i"), capture("(?<n>[0-9]+) (?<e>.)"), (try test("(") catch .)]'
    prints_as_jq '.data | .n as $n | .text | [gsub("\($n % 100)"; "#"), test("^f")]'
}

@test "a program that reads the clock shares no answer" {
    add_events 20
    esdb-read s --jq 'now as $t | $t | until(. != $t; now)' >clock
    assert_equal "$(sort -u clock | wc -l)" 20
}

@test "a reducer gives what jq gives over several windows, and skips exactly the event that fails" {
    add_events 2200
    local step='(. * 3 + $event.data.k) % 1000003'
    run_split esdb-fold s --init 0 --reduce "$step"
    assert_success
    assert_output "$(jq -n "reduce inputs as \$event (0; $step)" events)"
    run_split esdb-fold s --init 0 --skip-invalid --reduce "if \$event.data.n == 1500 then error(\"no\") else $step end"
    assert_output "$(jq -n "reduce (inputs | select(.data.n != 1500)) as \$event (0; $step)" events)"
}

@test "the time limit is for each event, however many are waiting" {
    add_events 100
    local slow='(now as $t | 0 | until(now > $t + 0.005; .))' # at most 5 ms on any machine
    run -0 esdb-read s --jq-timeout 60ms --jq "$slow"
    assert_equal "${#lines[@]}" 100
    run -0 esdb-read s --select-timeout 60ms --select "$slow == 0" --fields position
    assert_equal "${#lines[@]}" 100
    run -0 esdb-fold s --jq-timeout 60ms --reduce ". + 1 + $slow"
    assert_output 100
}

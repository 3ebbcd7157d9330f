#!/usr/bin/env bats
# shellcheck disable=SC2016 # programs of jq
# The zones, kept states and failing events that version 2.0.0 has stored keep their meaning. make-vault shows what they contain.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 2.0.0 vault vault.answers
}

@test "2.0.0: its store gives the same answers" {
    answers vault | diff vault.answers -
    run -0 esdb-verify -q
}

@test "2.0.0: a search skips zones of its index, and finds the events in the others" {
    local search
    for search in '20 --grep sapphire -i' '140 --grep ticket-4711-0815'; do
        # shellcheck disable=SC2086 # several options
        esdb-read --all ${search#* } --jq .data.n --explain=json >found 2>explained
        assert_equal "$(cat found)" "${search%% *}"
        jq -e '.zones_skipped > 0' explained
    done
}

@test "2.0.0: a state that an erasure has kept outlasts a scavenge, and one that it has given up stays gone" {
    esdb-append -q -t Paid -d n=1 account
    assert_silent esdb-scavenge -q
    run -0 esdb-fold --strict account --reduce '. + $event.data.n'
    assert_output 13
    run -4 esdb-snapshot load visitors
}

@test "2.0.0: a subscription begins with the event that was failing, and still excludes its text" {
    echo 'test again' | esdb-append -q --lines -t Line alarms
    run -0 esdb-tail --name guard --once --output data
    assert_output 'real alarm'
}

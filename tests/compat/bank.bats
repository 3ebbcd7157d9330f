#!/usr/bin/env bats
# shellcheck disable=SC2016 # programs of jq
# The states that version 1.5.0 has kept through a change of their programs, or spared, stay usable. make-bank shows what they contain.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.5.0 bank bank.answers
}

@test "1.5.0: its store gives the same answers" {
    answers bank | diff bank.answers -
}

@test "1.5.0: a changed fold and a changed projection go on from the states that they have kept" {
    esdb-append -q -t Paid -d n=5 account
    run -0 esdb-fold --strict account --reduce '. + 10 * $event.data.n'
    assert_output 123
    run -0 esdb-fold --strict --name total --reduce '. + 100 * $event.data.n'
    assert_output 1203
}

@test "1.5.0: a scavenge does not warn of the kind of fold that was replaced" {
    esdb-append -q -t Paid -d n=1 savings
    esdb-fold savings --save-snapshot --reduce '. + 10 * $event.data.n'
    assert_silent esdb-scavenge -q --keep 0 savings
}

@test "1.5.0: the snapshot that its policy has spared outlasts a scavenge" {
    assert_silent esdb-scavenge -q
    run -0 esdb-fold --strict account --init 0 --reduce '. + 1'
    assert_output 4
}

#!/usr/bin/env bats
# The replays, projections and complete backups of version 1.3.0 keep their meaning. make-harbor shows what the store contains.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.3.0 harbor harbor-backup harbor.answers
}

@test "1.3.0: its store with a replay gives the same answers" {
    answers harbor | diff harbor.answers -
}

@test "1.3.0: its replay delivers the parked event once, in its place" {
    ESDB_STAY_STOPPED=1 run -0 esdb-tail --name pilot --once --jq .data.n
    assert_output "$(seq 3)"
    assert_silent esdb-sub parked list pilot
}

@test "1.3.0: its projection and its reader of a link continue without a warning" {
    esdb-append -q -t Arrived -d n=4 ships
    esdb-link run --once
    run -0 esdb-fold --strict --name fees ships --init 100 --reduce '. + $event.data.n'
    assert_output 110
    run -0 esdb-tail --strict --name customs --once --jq .data.n
    assert_output 4
}

@test "1.3.0: its backup restores the archives of a directory that is gone" {
    esdb-backup restore -q harbor-backup restored
    ESDB_STORE=$PWD/restored
    esdb-archive relocate -q /mnt/esdb-harbor restored/archive
    assert_numbers 1 5 cargo --with-archive --strict
    esdb-verify -q
}

#!/usr/bin/env bats
# esdb-doctor and esdb-verify tell work in progress from what a dead process has left.
load ../lib/load
load ../lib/doctor
load ../lib/paused

setup() {
    esdb_setup
    new_store
    seq 6 | sed 's/.*/{"event_id":"e&","event_type":"T&"}/' | esdb-append -q a
    esdb-scavenge -q --keep 3 --no-require-snapshot --archive a
}

teardown() {
    kill_paused
}

sees_running_erasure() {
    finds erasures note
    assert_output 'an erasure is running; check again when it has ended'
    run -1 grep -E '"erasures","state":"(ok|warning)"' findings
}

@test "a running erasure is no problem, but a killed one is" {
    pause_after /^rename 1 esdb-scavenge -q --erase e1 --erase e5
    sees_running_erasure
    kill_paused
    finds erasures warning
    grep -q 'an erasure that was interrupted' findings
    take_advice
    finds erasures ok
}

@test "an erasure by filters is still running while it compacts" {
    pause_after /^rename 1 -P "$PWD/store/log" esdb-scavenge -q --erase-selected --type T5 a
    sees_running_erasure
    finish_paused
    finds erasures ok
}

@test "an index that a scavenge has yet to build is missing only if the scavenge is killed" {
    esdb-scavenge -q --erase e5 # this ends the segment
    rm store/log/*.idx
    pause_after /^rename 1 -P "$PWD/store/log" esdb-scavenge -q --compress
    assert_silent esdb-verify -q
    kill_paused
    run -0 esdb-verify -q
    assert_output --partial '.idx: 0: is missing'
}

@test "the frame of a slow writer is not torn" {
    segments=("$PWD"/store/log/*.log)
    esdb-append -q -t T --no-data a
    pause_after /^pwrite 1 -P "${segments[-1]}" esdb-append -q -t T --no-data a
    assert_silent esdb-verify -q
    finish_paused
}

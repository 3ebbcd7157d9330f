#!/usr/bin/env bats
# The relocated archives and saved regular expressions of version 1.1.0 keep working. make-attic shows what the store contains.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.1.0 attic attic.answers
}

@test "1.1.0: its store with relocated archives verifies and gives the same answers" {
    esdb-verify -q
    answers attic | diff attic.answers -
}

@test "1.1.0: a scavenge archives to the new location, and the old one is not missed" {
    esdb-append -q toys -t Stored -d n=6
    assert_silent esdb-scavenge -q
    assert_numbers 5 6 toys --no-archive
    assert_numbers 1 6 toys --strict
}

@test "1.1.0: its subscription and its link go on selecting by a regular expression" {
    printf '%s\n' 'CRACK 3' 'leak unknown' | esdb-append -q --lines -t Line roof
    run -0 esdb-tail --name alarm roof -i -E --grep '(leak|crack) [0-9]+' --once
    assert_equal "$(jq -r .data <<<"$output")" 'CRACK 3'
    run -0 esdb-read --link damage -R --jq .data
    assert_output $'Leak 1\nCRACK 3'
}

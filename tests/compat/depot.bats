#!/usr/bin/env bats
# The clean stops, permanent deletions, restored stores and tar files of version 1.4.0 keep their meaning. make-depot shows what they contain.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.4.0 depot depot.tar depot.answers
}

@test "1.4.0: its restored store gives the same answers" {
    answers depot | diff depot.answers -
}

@test "1.4.0: its subscription does not repeat the event that it had handled ahead" {
    run -0 esdb-tail --strict --name loader --once --jq .data.n
    assert_output 2
}

@test "1.4.0: its permanently deleted stream stays deleted" {
    run -3 esdb-append -t Packed -d n=5 crate-4
}

@test "1.4.0: its restored store leaves the configured directory of archives alone" {
    mkdir cold
    echo "defaults: {retention: {archive: $PWD/cold}}" >config.yaml
    esdb-stream set --max-count 1 filler
    ESDB_CONFIG=$PWD/config.yaml run -0 esdb-scavenge -q
    assert_output --partial 'archiving in the store'
    assert_equal "$(ls -A cold)" ''
    assert_equal "$(esdb-read --with-archive filler --count)" 600
}

@test "1.4.0: its tar file can be restored, and replaced" {
    tar -xf depot.tar
    esdb-backup restore -q --strict depot-backup restored
    assert_numbers 1 3 'crate-*' -S ./restored
    esdb-backup -q -S ./depot-backup --tar depot.tar
    grep -aq '^# no archive: 0$' depot.tar
    assert_not_exists depot.tar.kept-1
}

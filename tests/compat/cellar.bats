#!/usr/bin/env bats
# The archive policies, expired archives, import and subscription of version 1.0.0 keep working. make-cellar shows what the store contains.
load ../lib/load
load released

setup() {
    esdb_setup
    copy_released 1.0.0 cellar cellar.answers cellar-logs
}

fill() { # STREAM FIRST LAST
    seq "$2" "$3" | jq -c '{event_type: "Stored", data: {n: .}}' | esdb-append -q "$1"
}

# bats test_tags=quick
@test "1.0.0: its store with archive policies verifies and gives the same answers, also with new indexes" {
    esdb-verify -q
    answers cellar | diff cellar.answers -
    rm -f cellar/log/*.idx cellar/tables/archives
    answers cellar | diff cellar.answers -
}

# bats test_tags=quick
@test "1.0.0: a scavenge obeys its archive policy, but not the withdrawn one" {
    fill wine-red 11 12
    fill milk 3 4
    esdb-scavenge -q
    assert_numbers 11 12 wine-red --no-archive
    assert_numbers 4 12 wine-red
    assert_numbers 3 4 milk
}

# bats test_tags=quick
@test "1.0.0: events stay while the directory of its policy is missing" {
    fill cheese 3 4
    run -9 esdb-scavenge -q
    assert_output --partial /mnt/esdb-cellar
    assert_numbers 1 4 cheese
}

# bats test_tags=quick
@test "1.0.0: its expired archive is not missed, but a lost one is" {
    esdb-stream set --no-archive cheese
    run -0 esdb-archive verify -q
    assert_output ''
    assert_numbers 4 10 wine-red
    rm cellar/archive/wine-red/3-7.archive
    run -9 esdb-read wine-red --with-archive --count
    assert_output --partial 'versions 3..7 were archived'
}

# bats test_tags=quick
@test "1.0.0: its import with two patterns continues, and its subscription selects by logged times" {
    printf '%s\n' '2020/07/01 closed' '2023/06/01 locked' >>cellar-logs/door.log
    esdb-append -q --lines -t Line --resume app --files 'cellar-logs/*.log' --files 'cellar-logs/*.txt' app
    assert_equal "$(esdb-read app --count)" 4
    run -0 esdb-tail --name recent --once --output data
    assert_output $'2022/06/01 cooled\n2023/06/01 locked'
}

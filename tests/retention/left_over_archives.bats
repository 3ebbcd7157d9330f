#!/usr/bin/env bats
# An older copy of a store is put back, and the archives of the history that it has lost are still there.
load ../lib/load
load ../lib/doctor

scavenge() { esdb-scavenge -q --no-require-snapshot "$@"; }
numbers() { esdb-read "$@" | jq -r .data.n | paste -sd ' '; }

# lose_history OPTION: the store is back at the events 0 to 2 of "a". Two archives have these, and the lost ones 3 to 8.
lose_history() {
    new_store
    events 3 a | esdb-append -q
    cp -a store older
    events 7 a 3 | esdb-append -q
    scavenge "$1" --keep 5 a
    scavenge "$1" --keep 1 a
    if [ -d store/archive ]; then mv store/archive older; fi
    rm -rf store
    mv older store
}

@test "a scavenge refuses the stream of a left-over archive, and works once the files are moved" {
    lose_history --archive
    events 9 a 100 | esdb-append -q
    events 3 b | esdb-append -q
    for option in --archive --archive=outside --no-compact; do
        run -3 scavenge "$option" --keep 1 a b
        assert_output --partial 'store/archive/a/0-4.archive: has events of another history'
        assert_output --partial 'store/archive/a/5-8.archive: has events of another history'
        assert_output --partial 'move the file out of the store'
        assert_equal "$(esdb-read --count a) $(esdb-read --count --no-archive b)" '12 1'
        finds archives warning
    done
    mv store/archive/a/{0-4,5-8}.archive .
    scavenge --archive --keep 1 a
    assert_equal "$(numbers --with-archive a)" '0 1 2 100 101 102 103 104 105 106 107 108'
    assert_empty_stdout esdb-doctor -q --deep
}

@test "a left-over archive outside the store is found by the scavenge and the doctor" {
    lose_history --archive=outside
    events 9 a 100 | esdb-append -q
    finds archives warning --archive outside
    assert_output --partial 'another history'
    run -3 scavenge --archive=outside --keep 1 a
    assert_output --partial 'move the file out of that location'
    mv outside/a/*.archive .
    scavenge --archive=outside --keep 1 a
    assert_equal "$(numbers --with-archive=outside a)" '0 1 2 100 101 102 103 104 105 106 107 108'
    assert_empty_stdout esdb-doctor -q --deep --archive outside
}

@test "a left-over archive is found before its stream has reached its versions" {
    lose_history --archive
    rm store/archive/a/0-4.archive
    events 4 a 100 | esdb-append -q
    run -3 scavenge --archive --keep 1 a
    events 20 b | esdb-append -q
    run -3 scavenge --archive --keep 1 a
    finds archives warning
}

@test "a left-over archive is found when its versions were deleted" {
    lose_history --archive
    events 9 a 100 | esdb-append -q
    esdb-stream delete a
    events 3 a 200 | esdb-append -q
    run -3 scavenge --archive --keep 1 a
    assert_output --partial 'another history'
}

@test "a restored store goes on archiving beside the archives of its original" {
    new_store
    events 3 a | esdb-append -q
    esdb-backup -q --copy backup
    events 20 a 3 | esdb-append -q
    scavenge --archive=outside --keep 1 a
    esdb-backup restore -q backup restored
    export ESDB_STORE=$PWD/restored
    events 3 a 100 | esdb-append -q
    assert_empty_stdout scavenge --archive=outside --keep 1 a
    events 30 a 200 | esdb-append -q
    assert_empty_stdout scavenge --archive=outside --keep 1 a
}

@test "an archive in the middle of which a restore ends is not left over" {
    new_store store --segment-size 64K
    events 200 a | esdb-append -q
    middle=$(date -u +%FT%T.%NZ)
    events 200 a 200 | esdb-append -q
    scavenge --archive=outside --keep 1 a
    events 200 a 400 | esdb-append -q
    scavenge --archive=outside --keep 1 a
    esdb-backup -q --no-archive ./backup
    rm -r store
    esdb-backup restore -q --to "$middle" backup store
    events 300 a 1000 | esdb-append -q
    before=$(numbers --with-archive=outside a)
    assert_regex "$before" "^$(seq -s ' ' 0 199) (.* )?$(seq -s ' ' 1000 1299)$"
    for keep in 299 1; do
        assert_silent esdb-doctor -q --deep --archive outside
        assert_silent scavenge --archive=outside --keep "$keep" a
        assert_equal "$(numbers --with-archive=outside a)" "$before"
        esdb-verify -q --strict
    done
}

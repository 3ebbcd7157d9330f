#!/usr/bin/env bats
# esdb-scavenge --erase-selected.
load ../lib/load

setup() {
    esdb_setup
    new_store
    for stream in p-live p-deleted p-archived; do
        esdb-append -q --data-json '"private"' -t A --tag ann --event-id same "$stream"
        esdb-append -q -t B --no-data "$stream"
    done
    esdb-append -q -t A --no-data --tag ann --event-id same other
}

@test "it erases what the dry run lists, hidden and archived events too, and no other event with that id" {
    esdb-stream delete p-deleted
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot p-archived
    esdb-scavenge --erase-selected --dry-run --tag ann 'p-*' >planned
    assert_equal "$(jq -r .stream_id planned | xargs)" 'p-live p-deleted p-archived'
    esdb-scavenge --erase-selected --tag ann 'p-*' --reason asked | grep stream_id | diff planned -
    run -1 grep -rl private "$ESDB_STORE"
    run esdb-archive list
    refute_output --partial p-archived
    assert_equal "$(esdb-read --all --with-archive | jq -r .event_type | xargs)" 'B B A'
    run -4 esdb-scavenge --erase-selected --tag ann 'p-*'
}

@test "archives elsewhere are reported until they are named" {
    esdb-scavenge -q --archive="$PWD/far" --keep 1 --no-require-snapshot p-archived
    run -9 esdb-scavenge --erase-selected --dry-run -t A p-archived
    run -0 esdb-scavenge --erase-selected --dry-run -t A p-archived --archive="$PWD/far"
    run -0 esdb-scavenge --erase-selected -t A p-archived --archive="$PWD/far"
    run -0 find far -type f -path '*p-archived*'
    assert_output ''
}

@test "it needs streams and a filter, and filters need it" {
    run -2 esdb-scavenge --erase-selected --all
    run -2 esdb-scavenge --erase-selected -t A
    run -2 esdb-scavenge --erase-selected -t A '$*'
    run -2 esdb-scavenge --erase-selected --all --match '{'
    run -2 esdb-scavenge --erase-selected --all -t A --keep 1
    run -2 esdb-scavenge --all -t A --keep 1
    run -2 esdb-scavenge --erase same -t B
}

@test "a warning names the former types that are left out" {
    esdb-schema register R --version 1 --renamed-from A --renamed-from B
    run -4 esdb-scavenge --erase-selected p-live -t R
    assert_output --partial 'stored as A, a former type of R'
    assert_output --partial 'stored as B, a former type of R'
    run -0 esdb-scavenge --erase-selected p-live -t R -t A -t 'B*'
    refute_output --partial former
}

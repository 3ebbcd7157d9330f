#!/usr/bin/env bats
# esdb-scavenge --erase-selected.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    for stream in p-live p-deleted p-archived; do
        esdb-append -q --data-json '"private"' -t A --tag ann --event-id same "$stream"
        esdb-append -q -t B --no-data "$stream"
    done
    esdb-append -q -t A --no-data --tag ann --event-id same other
}

teardown() {
    stop_server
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

@test "the present name of a type also erases the events of its former names, but not the other way round" {
    esdb-schema register R --version 1 --renamed-from A
    esdb-append -q -t R --no-data p-live
    run -0 esdb-scavenge --erase-selected --dry-run --json p-live -t A
    local former=${#lines[@]}
    refute_output --partial '"R"'
    run -0 esdb-scavenge --erase-selected --json --no-compact p-live -t R
    assert_equal "${#lines[@]}" $((former + 1))
    assert_equal "$(esdb-read p-live --upcast -t R --count)" 0
}

# expired_order STREAM [OPTION...]: only a snapshot, or an archive, has the address in the first event.
expired_order() {
    esdb-append -q --data-json '{"address":"Elm Street"}' -t Placed --tag bob "$1"
    esdb-fold --save-snapshot "$1" >/dev/null
    esdb-append -q --data-json '{"paid":true}' -t Paid "$1"
    esdb-scavenge -q --keep 1 "$@"
}

# Only sealed segments lose removed events, and an erasure seals the active one.
seal_and_compact() {
    esdb-append -q -t Filler --no-data --event-id filler filler
    esdb-scavenge -q --erase filler
}

@test "it warns of snapshots of events that it cannot search, keeps its status, and its advice works" {
    expired_order order-1
    expired_order order-2
    seal_and_compact
    run -0 esdb-scavenge --strict --erase-selected --dry-run --all --tag ann
    assert_output --regexp 'warning: order-1, order-2: snapshots may keep .*\[remaining-copies\]'
    start_server
    run -0 esdb-scavenge -S "$URL" -q --strict --erase-selected --all --tag ann
    assert_output --regexp 'warning: order-1, order-2: snapshots may keep .*\[remaining-copies\]'
    run -0 esdb-snapshot load order-1
    assert_output --partial 'Elm Street'

    esdb-snapshot delete -q order-1
    run -4 esdb-scavenge --erase-selected order-1 --tag bob
    assert_output --partial 'order-1: snapshots may keep'
    esdb-stream delete --hard --confirm order-1 order-1
    echo '{"address":null}' | esdb-snapshot save -q --version 0 -m fold=tagged order-2
    esdb-stream set --max-count 1 "\$snapshot:order-2"
    esdb-scavenge -q
    run -1 grep -rl 'Elm Street' "$ESDB_STORE"
    assert_equal "$(esdb-fold order-2)" '{"address":null,"paid":true}'
}

@test "it is silent about snapshots that it has searched, that it erases, or that are outside its streams" {
    expired_order order-archived --archive
    expired_order order-erased
    esdb-append -q -t A --data-json '{}' --tag ann order-erased
    esdb-fold --save-snapshot order-erased
    esdb-stream set --max-count 1 "\$snapshot:order-erased"
    expired_order invoice
    seal_and_compact
    expired_order order-hidden --no-compact
    run -0 esdb-scavenge -q --no-require-snapshot --erase-selected 'order-*' --tag ann
    refute_output --partial remaining-copies
}

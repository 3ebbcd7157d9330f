#!/usr/bin/env bats
# Stores that keep their archives in one location: each shows and changes only its own.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    esdb-init other >/dev/null
}

# add STORE STREAM ID...
add() {
    local id
    for id in "${@:3}"; do esdb-append -q -S "$1" -t A --event-id "$id" -d "of=$1" "$2"; done
}

# archive STORE STREAM BEFORE [WHERE]
archive() {
    esdb-scavenge -q -S "$1" --archive="${4:-place}" --no-require-snapshot --before-version "$3" "$2"
}

two_stores() {
    add store order 1 2
    add other invoice 1 2
    archive store order 1
    archive other invoice 1
    cp place/invoice/0-0.archive theirs
}

# owns STORE: whether each archive is its own.
owns() {
    esdb-archive verify -S "$1" --archive=place --json | jq .own | xargs
}

@test "a store of the same id that began separately has another history, and a restored one has not" {
    esdb-init twin --store-id "$(esdb-stat -S store --json | jq -r .store_id)" >/dev/null
    events 4 order | esdb-append -q -S store --atomic
    add twin order 1 2 3 4 5
    esdb-backup -q -S store early
    archive store order 3
    esdb-scavenge -q -S store --archive=place --erase "$(esdb-read -S store order --with-archive=place | jq -r 'select(.version == 2).event_id')"
    assert_equal "$(owns store) $(owns twin)" 'true false'
    run -9 esdb-archive delete -S twin --archive=place order/0-1.archive

    esdb-backup -q -S store late
    esdb-backup restore -q late whole
    esdb-backup restore -q --to pos:2 early cut # that frame gets a new incarnation
    assert_equal "$(owns whole) $(owns cut)" 'true true'
}

@test "an erasure leaves another store's event with the same id alone" {
    two_stores
    esdb-scavenge -q --archive=place --erase 1
    assert_not_exists place/order
    cmp place/invoice/0-0.archive theirs
    run -4 esdb-scavenge -q --archive=place --erase 1
}

@test "list, verify, exists and delete know only the store's own archives" {
    two_stores
    assert_equal "$(esdb-archive list --archive place | jq -r .key)" order/0-0.archive
    assert_equal "$(esdb-archive verify --archive place | jq -r .key)" order/0-0.archive
    run -4 esdb-archive list --archive place invoice
    run -4 esdb-archive exists --archive place invoice/0-0.archive
    run_split esdb-archive delete --archive place invoice/0-0.archive
    assert_message 3 'esdb-archive: place/invoice/0-0.archive: not changed, because it belongs to another store'
    cmp place/invoice/0-0.archive theirs
}

@test "a store that never archived to a location sees all of it, and can restore from it" {
    two_stores
    esdb-init new >/dev/null
    esdb-archive list -S new --archive place | jq -r .key | xargs esdb-archive restore -q -S new --archive place --new-times
    assert_equal "$(esdb-read -S new --all --count)" 2
    run -3 esdb-archive delete -S new --archive place invoice/0-0.archive
}

@test "another store's damaged archive disturbs nothing" {
    two_stores
    echo junk >place/invoice/0-0.archive
    assert_equal "$(esdb-read --all --with-archive=place --count)" 2
    esdb-archive verify -q --archive place
    esdb-scavenge -q --archive=place --erase 1
    run -3 esdb-archive delete --archive place invoice/0-0.archive
    run -5 esdb-archive verify -q -S other --archive place
}

@test "another store's archive of equal events does not replace the store's own" {
    add store a 1 2
    esdb-read a | esdb-append -q -S other --preserve
    archive store a 1
    run_split archive other a 1
    assert_message 3 'esdb-scavenge: place/a/0-0.archive: already exists, and belongs to another store'
    assert_equal "$(esdb-read -S other a --count)" 2
}

@test "another store's archive of the same versions does not hide that the store's own is missing" {
    add store a 1 2 3
    add other a 1 2 3
    archive store a 2 elsewhere
    archive other a 2
    run -9 esdb-read a --with-archive=place
    assert_output --partial 'versions 0..1 were archived, but are not in place'
    run -9 esdb-fold a --with-archive=place
    # and removed without an archive
    add store b 4 5
    add other b 4 5
    archive other b 1
    position=$(esdb-read b --versions 1 | jq .position)
    events 3000 filler | esdb-append -q --batch 100
    esdb-scavenge -q --no-require-snapshot --before-version 1 b
    run -9 esdb-read b --with-archive=place --as-of "pos:$position"
}

@test "a restored copy and its original leave each other's archives alone, and say so" {
    add store a 1
    esdb-backup -q backup
    esdb-backup restore -q backup copy
    add store b 2 3 4
    add copy c 2 3 4
    archive store b 3
    archive copy c 3
    cp place/b/0-2.archive theirs
    run -9 esdb-scavenge -q -S copy --archive=place --erase 4
    assert_output --partial 'place/b/0-2.archive: not changed, because it belongs to another history of the store'
    cmp place/b/0-2.archive theirs
    run -9 esdb-archive delete -S copy --archive place b/0-2.archive
    # also one that has lost its last event
    run -9 esdb-scavenge -q --archive=place --erase 2
    assert_equal "$(esdb-archive read -S copy --archive place c | jq -r .event_id | paste -sd ' ')" '2 3'
}

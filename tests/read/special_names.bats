#!/usr/bin/env bats
# Types, tags and streams whose names contain characters that are special in patterns.
# shellcheck disable=SC1003 # names end with a backslash
load ../lib/load
load ../lib/http

TYPE='App\Seat\Reserved'

add() {
    local type
    for type; do esdb-append -q -t "$type" --no-data s; done
}

# selects POSITIONS OPTION…
selects() {
    run -0 esdb-read "${@:2}" --jq .position
    assert_equal "${*:2}: ${lines[*]}" "${*:2}: $1"
}

@test "every type and tag selects itself, in reads and in conditions" {
    local name position=0
    for name in "$TYPE" '\Root' 'b\' 'c\\d' 'e\*' 'f\g*' 'h*' 'i?' 'j[0]' 'k,l' 'm "n"' 'ö\ü'; do
        esdb-read --all -t "$name" --tag "$name" --count --seen "seen$position"
        esdb-append -q --seen "seen$position" -t "$name" --tag "$name" --no-data s
        run -3 esdb-append -q --seen "seen$position" -t "$name" --no-data s
        selects $position --all -t "$name"
        selects $position --all -t "$name" --upcast
        selects $position s -t None --union -t "$name"
        selects $position --all --tag "$name"
        position=$((position + 1))
    done
}

# bats test_tags=quick
@test "a condition finds a type with backslashes in the index" {
    esdb-read --all -t "$TYPE" --count --seen seen
    add "$TYPE"
    events 500 other | esdb-append -q
    run -3 esdb-append -q --seen seen -t T --no-data s
}

# bats test_tags=quick
@test "backslashes still escape in patterns of types" {
    add "$TYPE" AppSeatReserved 'a*' ab
    selects 0 --all -t "$TYPE"
    selects '1 2 3' --all -v -t "$TYPE"
    selects 0 --all -t 'App\\Seat\\Reserved'
    selects 0 --all -t 'App\\Seat\\*'
    selects 0 --all -t "$TYPE" -t 'App\\Seat\\Reserved'
    selects 2 --all -t 'a\*'
}

# bats test_tags=quick
@test "erasing by a type with backslashes erases what reading shows" {
    add "$TYPE" 'App\Seat\Freed' 'App\\Seat\\Reserved'
    esdb-scavenge --erase-selected -t "$TYPE" s
    selects '1 2' s
}

@test "subscriptions and the server select a type with backslashes" {
    add Other "$TYPE"
    esdb-sub create seats s -t "$TYPE"
    run -0 esdb-tail --name seats --once --jq .position
    assert_output 1
    start_server
    expect 200 GET '/events?type=App%5CSeat%5CReserved'
    assert_json .position 1
}

@test "Python selects a type with backslashes, and SQL compares it exactly" {
    needs_built esdb.so
    skip_if_variant
    add "$TYPE" 'App\\Seat\\Reserved'
    run -0 "$REPO/tests/python/bin/python3" -c 'import sys; from libesdb import Query, Store
with Store("store") as store: print([e.position for e in store.read(Query("s", types=sys.argv[1]))])' "$TYPE"
    assert_output '[0]'
    run -0 "$REPO/tests/sql/with-extension" sqlite3 -batch -init /dev/null :memory: '.load esdb' \
        "SELECT position FROM esdb_events('store') WHERE event_type = '$TYPE'"
    assert_output 0
}

# bats test_tags=quick
@test "a stream with a backslash needs --literal, and the reader is told so" {
    esdb-append -q -t T --no-data 'App\Seat-1'
    run -4 esdb-read 'App\Seat-1' --seen seen
    assert_output --partial 'if it is part of the name, use --literal'
    selects 0 --literal 'App\Seat-1'
}

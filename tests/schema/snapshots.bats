#!/usr/bin/env bats
# Snapshots of folds that upcast.

load ../lib/load
load schema

# started [OPTION…]: the snapshot that a fold of s starts from, and its n.
started() {
    esdb-fold --per-stream s "$@" | jq -c '[.snapshot_version, .state.n]'
}

# multiply TYPE FACTOR [OPTION…]
multiply() {
    esdb-schema register -q "$1" --version 2 --replace --step-jq "1=.data.n *= $2" "${@:3}"
}

@test "a snapshot is used while the types of its events are upcast in the same way" {
    with_n 1 | esdb-append -q s
    esdb-fold s --save-snapshot
    assert_equal "$(started --upcast --save-snapshot)" '[null,1]'
    multiply T 2
    assert_equal "$(started --upcast --save-snapshot)" '[null,2]'
    esdb-append -q -t 'a "later" type' -d m=1 s
    assert_equal "$(started --upcast --save-snapshot)" '[0,2]'
    assert_equal "$(started)" '[0,1]'
    multiply Other 5
    multiply T 2 --check check.jq --description 'no matter'
    assert_equal "$(started --upcast)" '[1,2]'
    before=$(($(records) - 1))
    multiply T 3
    assert_equal "$(started --upcast)" '[null,3]'
    assert_equal "$(started --upcast --as-of "pos:$before")" '[1,2]'
    multiply U 2 --renamed-from T
    assert_equal "$(started --upcast)" '[null,2]'
}

@test "a schema that only checks leaves a snapshot usable, when it comes and when it goes" {
    with_n 1 | esdb-append -q s
    assert_equal "$(started --upcast --save-snapshot)" '[null,1]'
    esdb-schema register -q T --version 1 --check check.jq
    with_n 2 | esdb-append -q s
    assert_equal "$(started --upcast --save-snapshot)" '[0,2]'
    esdb-schema unregister T
    assert_equal "$(started --upcast)" '[1,2]'
}

@test "a scavenged stream has an upcast state only with the schemas of its snapshot" {
    with_n 1 2 | esdb-append -q s
    multiply T 2
    esdb-fold s --upcast --init '{"m":1}' --save-snapshot
    assert_equal "$(esdb-snapshot list s | jq -c .metadata)" '{"fold":"tagged init 79fc14d1b9d3d61c upcast","computed":1,"schemas":{"T":"93b51cc2ce70731d"}}'
    esdb-scavenge -q --before-version 1 s
    multiply T 3
    run_split esdb-fold s --upcast --init '{"m":1}'
    assert_equal "$status $output" '9 '
    assert_regex "$stderr" '^esdb-fold: s: events before version 1 were removed, and no snapshot of this kind of fold with this initial state and these schemas covers them'
    multiply T 2
    assert_equal "$(started --upcast --init '{"m":1}')" '[1,4]'
}

@test "a snapshot without an event that could not be upcast is not used once it can be" {
    with_n 1 | esdb-append -q s
    esdb-append -q -t Other -d m=1 s
    multiply T 'error("no")'
    run -8 esdb-fold s --upcast --skip-invalid --save-snapshot
    assert_equal "$(started --upcast --skip-invalid)" '[1,null]'
    multiply T 2
    assert_equal "$(started --upcast --skip-invalid)" '[null,2]'
}

@test "a snapshot of very many types stays small, and depends on all schemas" {
    { seq -f '{"event_type":"%0200g"}' 50 && with_n 1; } | esdb-append -q s
    esdb-fold s --upcast --save-snapshot
    assert_equal "$(esdb-snapshot list s | jq '.metadata.schemas | length')" 21
    assert_equal "$(started --upcast)" '[50,1]'
    multiply T 2
    assert_equal "$(started --upcast)" '[null,2]'
}

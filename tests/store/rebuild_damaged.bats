#!/usr/bin/env bats
# What worked in a damaged store still works after esdb-verify --rebuild.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    events 1 quiet | esdb-append -q
    events 7000 old | esdb-append -q --batch 50
    esdb-verify -q --rebuild
    logs=(store/log/*.log)
    chmod u+w "${logs[@]}"
}

# is_usable NEW_STREAM
is_usable() {
    esdb-append -q -t T --no-data "$1"
    run -0 esdb-read quiet --count
    assert_output 1
}

survives_rebuild() {
    is_usable before
    run -5 esdb-verify --rebuild
    is_usable after
}

# bats test_tags=quick
@test "a rebuild is not advised for a damaged event, and keeps its index" {
    flip "${logs[2]}" 9000
    flip "${logs[-2]}" 9000 # no table covers this one
    run -5 esdb-verify
    refute_output --partial rebuild
    survives_rebuild
}

@test "a rebuild keeps the index of a damaged compressed segment" {
    esdb-scavenge -q --compress
    flip "${logs[2]}" 2000
    survives_rebuild
}

@test "a rebuild keeps the table of a damaged segment that has no index" {
    flip "${logs[2]}" 9000
    rm -f "${logs[2]%.log}.idx"
    survives_rebuild
}

@test "a rebuild keeps the table of a segment that was cut short" {
    truncate -s 9000 "${logs[2]}"
    survives_rebuild
}

@test "a rebuild changes nothing if a header is damaged" {
    flip "${logs[2]}" 40
    survives_rebuild
}

@test "a rebuild changes nothing if the active segment is damaged" {
    events 3 old | esdb-append -q --batch 1
    flip "${logs[-1]}" 330
    survives_rebuild
}

@test "the indexes of intact segments are rebuilt at once, that of a damaged one when it is restored" {
    local other=${logs[4]%.log}.idx
    cp "$other" good
    flip "$other" 5000
    flip "${logs[2]}" 9000
    flip "${logs[2]%.log}.idx" 5000
    run -5 esdb-verify --rebuild
    assert_output --partial 'run esdb-verify --rebuild once the log is restored'
    cmp good "$other"
    flip "${logs[2]}" 9000
    run -0 esdb-verify -q --rebuild
    assert_output ''
}

@test "scavenging on a full disk does not delete the index of a damaged segment to make room" {
    skip_if_variant
    flip "${logs[-2]}" 9000
    run -1 strace -o calls -e trace=pwrite64 -e inject=pwrite64:error=ENOSPC esdb-scavenge -q --keep 0 --no-require-snapshot quiet
    assert_not_exists "${logs[2]%.log}.idx"
    assert_exists "${logs[-2]%.log}.idx"
    is_usable after
}

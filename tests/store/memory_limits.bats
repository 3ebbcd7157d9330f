#!/usr/bin/env bats
# What the tools do when memory is limited. tests/faults/memory runs all of them on a large store.
load ../lib/load
load ../lib/cgroup

teardown() {
    remove_group
}

@test "a tool that would exceed its control group says how much memory it needs, and is not killed" {
    needs_root
    skip_if_variant
    make_group $((16 << 20)) || skip 'cannot make a control group'
    new_store
    seq -f '{"stream_id":"s-%.0f","event_type":"T","data":{"n":1}}' 200000 | esdb-append -q
    run_split in_group esdb-fold --per-stream --all
    assert_equal "$status" 1
    assert_regex "$stderr" 'needs at least [0-9]+ MiB of memory, but the control group allows 16 MiB'
    run in_group esdb-read --all --count
    assert_output 200000
}

@test "a lack of address space is reported with its limit" {
    skip_if_variant
    new_store
    seq -f '{"stream_id":"s-%.0f","event_type":"T","data":{"n":1}}' 100000 | esdb-append -q
    run_split bash -c 'ulimit -v 24576 && exec esdb-fold --per-stream --all'
    assert_equal "$status" 1
    assert_regex "$stderr" 'ulimit -v allows 24 MiB of address space'
}

@test "64 MiB of address space suffice for the first append to a store, and for the next" {
    skip_if_variant
    new_store
    bash -c 'ulimit -v 65536 && exec esdb-append -q -t T --no-data s'
    bash -c 'ulimit -v 65536 && exec esdb-append -q -t T --no-data s'
    assert_equal "$(esdb-read s --count)" 2
}

@test "under ulimit -v, hundreds of segments can be searched and compared" {
    skip_if_variant
    new_store store --segment-size 64K --durability none
    awk 'BEGIN { for (i = 0; i < 260; i++) {
        printf "{\"event_type\":\"A\",\"event_id\":\"e%d\",\"metadata\":{\"correlation_id\":\"c\"},\"data\":\"", i
        for (k = 0; k < 40; k++) printf "%01000d", 0; print "\"}" } }' | esdb-append -q --batch 1 x
    ulimit -Sn 1024 -v 524288
    assert_equal "$(esdb-read x | lines_of)" 260
    assert_equal "$(esdb-read --id e259 --id e0 --fields position | xargs)" '{position:0} {position:259}'
    assert_equal "$(esdb-trace correlated c | lines_of)" 260
    cp -a store copy
    esdb-diff store copy

    ulimit -Sn 300 # with too few descriptors as well, the message names ulimit -v
    run_split esdb-read x --fields position
    assert_equal "$status" 1
    assert_regex "$stderr" 'ulimit -v allows 512 MiB'
}

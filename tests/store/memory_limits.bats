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

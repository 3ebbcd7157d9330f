#!/usr/bin/env bats
# The saved states that an erasure keeps, in a cluster.
load ../lib/load
load ../lib/cluster

teardown() { cluster_stop; }

count() { esdb-fold --init 0 --reduce '. + 1' orders "$@"; }

@test "every node keeps a state, so none may run version 1.5" {
    needs_release 1.5.0 esdb-raftd
    cluster_configure a b
    start_node a --bootstrap
    PATH=$OLD:$PATH start_node b
    wait_for 60 voters a 2
    events 3 orders | esdb-append -q -S a --timeout 60s
    esdb-append -q -S a -t T -d memo=private --event-id memo orders
    count -S a --save-snapshot
    esdb-scavenge -q -S a --keep 1 orders
    run -2 esdb-scavenge -S a --erase memo --keep-state
    assert_output --partial 'the node b runs esdb 1.5'

    kill_node b TERM
    start_node b
    wait_for 60 healthy a
    wait_for 60 esdb-scavenge -q -S a --erase memo --keep-state
    wait_for 60 voters a 2
    wait_for 60 esdb-scavenge -q -S b
    run -1 grep -r private a b
    assert_equal "$(count -S a) $(count -S b)" '4 4'
}

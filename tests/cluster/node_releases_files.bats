#!/usr/bin/env bats
# shellcheck disable=SC2154 # cluster_id and node_pid are set by cluster.bash
# A node releases the files that esdb-scavenge replaces: indexes and tables as well as segments.
load ../lib/load
load ../lib/cluster
load ../lib/deleted_files

teardown() {
    [ -z "${follower:-}" ] || kill "$follower"
    cluster_stop
}

@test "an idle node and its subscriber release all replaced files" {
    cluster_configure a
    esdb-init --segment-size 64K --store-id "$cluster_id" a >/dev/null
    start_node a --bootstrap
    wait_for 30 test -S a/esdb.sock
    events 6000 s | esdb-append -S a -q --batch 50 --timeout 30s
    echo '{"event_type":"T","event_id":"secret"}' | esdb-append -q -S a --timeout 30s people
    esdb-tail -S a s --name worker >out 3>&- &
    follower=$!
    wait_for 60 grep -q '"n":5999' out
    esdb-stream set -S a --max-count 10 s
    esdb-scavenge -q -S a --ignore-subscriptions
    esdb-scavenge -q -S a --erase secret
    assert_releases "${node_pid[a]}" "$follower"
    events 1 s 6000 | esdb-append -S a -q --timeout 30s
    wait_for 60 grep -q '"n":6000' out
}

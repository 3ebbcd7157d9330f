#!/usr/bin/env bats
# Generated ids in a replicated store.
load ../lib/load
load ../lib/cluster

setup() {
    esdb_setup
}

teardown() {
    cluster_stop
}

@test "ids count upwards through each node, are all different, and are the same on every node" {
    cluster_start a b c
    for node in a b c; do
        seq 200 | esdb-append -q -S "$node" --atomic --lines -t Line --timeout 30s "via-$node"
        esdb-read -S "$node" "via-$node" --consistent --fields event_id >ids
        LC_ALL=C sort --check ids
        cat ids >>appended
    done
    assert_equal "$(sort -u appended | wc -l)" 600
    for node in a b c; do
        esdb-read -S "$node" 'via-*' --consistent --fields event_id | diff appended -
    done
}

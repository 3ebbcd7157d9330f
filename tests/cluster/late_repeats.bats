#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# Deduplication in a cluster whose nodes compact at different times.
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

result() {
    esdb-append -S "$1" -t Billed -d note=secret --source mailer:17 bills
}

@test "--source outlives an erasure, whichever node has compacted or leads" {
    local node
    cluster_start a b c
    result a
    wait_for 30 caught_up
    esdb-scavenge -S b -q --erase "$(esdb-read -S b bills -R --jq .event_id)"
    run -0 result c
    assert_output --partial '"existed":true'
    for node in a c; do
        wait_for 30 caught_up
        esdb-scavenge -S $node -q --all
    done
    run -1 grep -rq secret a/log b/log c/log
    kill_node a
    wait_for 30 result b
    run -0 result c
    assert_output --partial '"existed":true'
    assert_equal "$(esdb-read -S c --all --count)" 0
    assert_equal "$(esdb-read -S c '$removed-ids' --system -t '$id-removed' --count)" 1
}

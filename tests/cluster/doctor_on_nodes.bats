#!/usr/bin/env bats
# esdb-doctor on the nodes of a cluster.
load ../lib/load
load ../lib/cluster
load ../lib/doctor

teardown() { cluster_stop; }

@test "the doctor passes on the cluster's findings, and calls nothing up to date on a stopped or lonely node" {
    cluster_start a b
    events 3 orders | esdb-append -q -S a --timeout 60s
    wait_for 60 esdb-doctor -q --deep a
    wait_for 60 finds cluster ok b

    kill_node b
    rm b/head
    finds cluster warning b
    finds subscriptions unknown b
    finds backups unknown b
    assert_not_exists b/head
    wait_for 60 finds cluster warning a
    wait_for 60 finds links unknown a

    start_node b
    wait_for 60 esdb-doctor -q b
}

@test "a node finishes an erasure, is healed from its peer, and is never told to salvage" {
    cluster_start a b
    events 20 orders | esdb-append -q -S a --timeout 60s
    esdb-append -q -S a -t T -d n=1 --event-id secret other
    esdb-scavenge -q -S a --erase secret
    wait_for 60 finds erasures warning b
    take_advice
    wait_for 60 esdb-doctor -q b
    kill_node b
    chmod u+w b/log/0000000000000001.log
    flip b/log/0000000000000001.log "$(grep -abo orders b/log/0000000000000001.log | sed -n "3s/:.*//p")"
    finds log damaged --deep b
    assert_equal "$(jq .last_resort finding)" null
    start_node b
    wait_for 60 esdb-cluster status -S b
    wait_for 60 take_advice
    wait_for 60 esdb-doctor -q --deep b
}

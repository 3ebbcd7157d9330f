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

@test "an archive that a node lacks is not called lost while another node is silent" {
    cluster_start a b
    events 20 orders | esdb-append -q -S a --timeout 60s
    esdb-scavenge -q -S a --archive --keep 1 --no-require-snapshot orders
    wait_for 60 esdb-doctor -q b
    kill_node a
    kill_node b
    rm -f b/archive/orders/*.archive
    finds archives unknown b
    start_node b
    wait_for 60 esdb-cluster status -S b
    finds archives unknown b
    assert_equal "$(jq .last_resort finding)" null
    wait_for 60 finds cluster unknown b
    start_node a
    wait_for 60 finds archives ok b
}

@test "a segment that no other node has is taken from the named backup" {
    cluster_start a
    events 20 orders | esdb-append -q -S a --timeout 60s
    esdb-append -q -S a -t T -d n=1 --event-id secret other
    esdb-scavenge -q -S a --erase secret
    esdb-backup -q --copy -S a backup
    chmod u+w a/log/0000000000000001.log
    flip a/log/0000000000000001.log "$(grep -abo orders a/log/0000000000000001.log | sed -n "3s/:.*//p")"
    finds log damaged --deep --backup backup a
    take_advice
    wait_for 60 esdb-doctor -q --deep a
}

@test "a node that runs an older version is named" {
    needs_release 1.5.0 esdb-raftd
    cluster_configure a b
    start_node a --bootstrap
    PATH=$OLD:$PATH start_node b
    wait_for 60 healthy a
    wait_for 20 finds cluster warning a
    assert_output --regexp '^b .*older version'
}

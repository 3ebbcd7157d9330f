#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is set by run_split
# esdb-backup on a node of a replicated store.
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

@test "a backup on any node has every acknowledged event; without the daemon it is made with a warning" {
    cluster_start a b
    for n in 1 2 3 4; do
        esdb-append -q -S a -t T -d "n=$n" stream
        esdb-backup -q -S b bk
        assert_equal "$(esdb-read -S bk stream --count)" "$n"
    done
    cluster_stop
    for form in last '--tar=last.tar'; do
        run_split esdb-backup -q -S b "$form"
        assert_equal "$status" 0
        assert_regex "$stderr" 'warning: the backup may lack the newest events'
    done
    assert_equal "$(esdb-read -S last stream --count)" 4
}

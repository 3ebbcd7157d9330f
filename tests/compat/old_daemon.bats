#!/usr/bin/env bats
# esdb-cluster with a daemon of an earlier release, which is built from git.
load ../lib/load
load ../lib/cluster

teardown() { cluster_stop; }

has_two_voters() { [ "$(esdb-cluster members -S a 2>/dev/null | grep -c ' voter ')" -eq 2 ]; }

@test "remove warns that a daemon of 0.2 cannot check for archives" {
    needs_release 0.2.0 esdb-raftd
    cluster_configure a b
    PATH=$OLD:$PATH start_node a --bootstrap
    PATH=$OLD:$PATH start_node b
    wait_for 30 has_two_voters
    run -0 esdb-cluster remove -S a b
    assert_output --partial 'warning: the running esdb-raftd is too old to tell whether b has the only copy of an archive'
}

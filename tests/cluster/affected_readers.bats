#!/usr/bin/env bats
# A change on one node names the readers that were made on another.
load ../lib/load
load ../lib/cluster
load ../lib/affected

teardown() {
    cluster_stop
}

@test "a follower names the readers of a renamed type and of a link that is created again" {
    cluster_start a b c
    events 2 s | esdb-append -q -S a
    esdb-link create -S a l s --jq .
    esdb-link run -S a --once
    esdb-tail -S a --name mailer --link l -t Odd --once
    affects 'subscription mailer' esdb-schema register -q -S b Uneven --renamed-from Odd --version 2
    esdb-link delete -S a --with-stream l
    affects 'subscription mailer' esdb-link create -S c l s --jq .
}

#!/usr/bin/env bats
# --seen in a replicated store.
load ../lib/load
load ../lib/cluster

# shellcheck disable=SC2034 # read by cluster_start
election_timeout=10s

teardown() {
    cluster_stop
}

@test "the leader checks conditions, whichever nodes read and append" {
    local node tags=()
    cluster_start a b c
    for node in {1..40}; do tags+=(--tag "a-condition-of-many-pieces-$node"); done
    for node in a b c; do
        esdb-read -S b --consistent --all "${tags[@]}" --tag seat --count --seen seen
        esdb-append -q -S a --timeout 30s -t Booked --tag other --no-data s
        esdb-append -q -S "$node" --timeout 30s --seen seen -t Booked --tag seat --no-data s
        run -3 esdb-append -q -S c --timeout 30s --seen seen -t Booked --no-data s
        run -3 esdb-append -q -S c --timeout 30s --seen seen -t Booked --no-data s --idempotent --event-id new
    done
    jq -c '.end_position += 1000' seen >ahead
    run -9 esdb-append -q -S b --timeout 30s --seen ahead -t Booked --no-data s
    assert_equal "$(esdb-read -S a --consistent s --count)" 6
    esdb-read -S b --consistent --all -t Closed --union -t Booked --tag seat --count --seen seen
    esdb-append -q -S a --timeout 30s -t Booked --no-data s
    esdb-append -q -S b --timeout 30s --seen seen -t Closed --no-data s
    run -3 esdb-append -q -S c --timeout 30s --seen seen -t Booked --no-data s
    for node in a b c; do
        esdb-read -S "$node" --consistent --all --count --seen seen
        jq -c --arg s "$node" '{seen: .}, {seen: .}, {expect: {($s): 0}}, {expect: {($s): 0}}, {expect: 1}, {} | .events = [{}]' seen >commands
        run -3 esdb-append -S "$node" --timeout 30s --commands -t Booked "$node" <commands
        assert_equal "$(jq -sc 'map(.exit_status), .[3].actual, .[5].last_version' <<<"$output")" $'[0,3,0,3,8,0]\n1\n2'
    done
    run -0 "$BUILD_DIR/faults/deciders" b 4 10
}

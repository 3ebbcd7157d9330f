#!/usr/bin/env bats
# A node that is stopped, cut off or removed does not know what it lacks, and nothing on it says that it is up to date.
# shellcheck disable=SC2154 # node_pid
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/http

setup() {
    esdb_setup
}

teardown() {
    [ -z "${follower:-}" ] || kill -KILL "$follower" 2>/dev/null || true
    cluster_stop
    stop_server
}

# The voter a and the replica r, which has a subscription and a link that have nothing to do.
with_replica() {
    found a
    grow a r --replica
    export ESDB_STORE=r
    esdb-sub create mail orders
    esdb-link create big orders
    wait_for 30 esdb-sub check --max 0
    wait_for 30 eval 'esdb-stat --json | jq_true .up_to_date'
}

admits_it() {
    run -6 esdb-sub check --max 0
    assert_output --partial "$1"
    run -3 esdb-sub check --nagios
    assert_line --partial 'ESDB UNKNOWN - this node may be out of date'
    run -0 esdb-stat --prometheus
    assert_line --regexp '^esdb_up_to_date.* 0$'
}

answers() {
    http GET "$2"
    [ "$CODE" = "$1" ]
}

last_success() {
    esdb-stat --json | jq '.backups[0].last_success_us'
}

@test "a stopped node admits it, and its backups are made but do not count" {
    with_replica
    kill_node r TERM
    admits_it 'esdb-raftd is not running here'
    run -0 esdb-scavenge -q
    assert_output --partial 'may stay on this node'
    for form in ordinary --tar=one.tar '--follow --once continuous'; do
        run -0 esdb-backup $form
        assert_output --partial 'does not count for --check'
        run -9 esdb-backup --check 1h
    done
    assert_output --partial 'lag unknown'
    run -9 esdb-backup --follow --once --keep 0 continuous
    assert_output --partial 'may not know of all erasures'
}

@test "a lag is in doubt as soon as the daemon is gone" {
    election_timeout=60s cluster_start a # so that the node does not refuse reads yet
    export ESDB_STORE=a
    esdb-sub create mail orders
    esdb-link create big orders
    esdb-sub lag
    kill_node a
    for command in 'esdb-sub lag' 'esdb-link info big'; do
        run -0 $command
        assert_output --partial 'warning: this node may lack the newest events'
    done
}

@test "a replica that is cut off admits it, also at /health" {
    with_replica
    start_server
    wait_for 30 answers 200 /health
    freeze "${node_pid[a]}"
    wait_for 30 answers 503 /health
    admits_it 'no majority confirmed'
    kill -CONT "${node_pid[a]}"
    wait_for 30 answers 200 /health
}

@test "a removed node admits it" {
    with_replica
    esdb-cluster remove r -S a --timeout 30s
    wait_for 30 eval '! esdb-sub check'
    admits_it 'was removed'
}

@test "a continuous backup counts no success while its node is down, and goes on afterwards" {
    with_replica
    esdb-backup --follow --interval 50ms target >said 2>&1 3>&- &
    follower=$!
    wait_for 30 esdb-backup --check 1h
    kill_node r
    wait_for 30 grep -q 'may lack the newest events' said
    before=$(last_success)
    wait_for 30 eval '! esdb-backup --check 1s'
    assert_equal "$(last_success)" "$before"
    start_node r
    wait_for 30 eval '[ "$(last_success)" != "$before" ]'
    kill_node r
    kill "$follower"
    code=0
    wait "$follower" || code=$?
    assert_equal "$code" 6
}

@test "a node that may lack the trust in an issuer answers 503, and 401 only when it knows better" {
    with_replica
    did=$(esdb-token keygen admin.key)
    esdb-token keygen stranger.key
    ESDB_NO_WARN=stale-node start_server # which accepts old grants, but not a lack of them
    kill_node r
    esdb-token trust -S a "$did"
    export TOKEN
    TOKEN=$(esdb-token issue -S a --key admin.key --allow 'stream/read=*')
    answers 503 '/streams?no-warn=stale-node'
    start_node r
    wait_for 30 answers 200 /streams
    TOKEN=$(esdb-token issue -S a --key stranger.key --allow 'stream/read=*')
    wait_for 30 answers 401 /streams
}

@test "a purge on a node that still has erased data says what to run, and a restore removes that data" {
    with_replica
    esdb-append -q -t T -d card=SECRET --event-id e person
    esdb-append -q -t T -d card=HIDDEN account
    for removal in 'SECRET esdb-scavenge -q --erase e' 'HIDDEN esdb-stream delete --hard --confirm=account account'; do
        read -r text command <<<"$removal"
        ESDB_STORE=a $command
        run -9 esdb-backup --follow --once --keep 0 target
        assert_output --partial 'run esdb-scavenge -S r --compact-only, and then this command again'
        esdb-backup restore -q --erasures a target "erased-$text"
        esdb-scavenge -S r
        esdb-backup --follow --once --keep 0 target
        esdb-backup restore -q target "plain-$text"
        run -1 grep -rl "$text" target "erased-$text" "plain-$text"
    done
}

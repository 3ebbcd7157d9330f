#!/usr/bin/env bats
# esdb-link run as a service: live events, changes of definitions, other runners, crashes, clusters.
# shellcheck disable=SC2154 # $runner is set by start_runner
load ../lib/load
load ../lib/cluster
load link

teardown() {
    stop_runners
    cluster_stop
}

# A store with two events and a link l.
one_link() {
    new_store store
    add 2 s
    esdb-link create l s --jq .
}

@test "live events are delivered after the history, also to links created later" {
    one_link
    start_runner log
    wait_for 60 has l '0 1'
    add 1 s 2
    wait_for 60 has l '0 1 2'
    esdb-link create odd s -t Odd --jq .
    add 1 s 3
    wait_for 60 has odd '1 3'
    wait_for 60 has l '0 1 2 3'
    end_runner "$runner"
    assert_equal "$(cat log)" ''
}

@test "a link that is started twice is copied once" {
    one_link
    esdb-link start l l
    start_runner first.log
    first=$runner
    wait_for 60 has l '0 1'
    esdb-link start l
    run -6 esdb-link run --once
    assert_output --regexp "^esdb-link: l: is being run by process $first on "
    start_runner second.log
    wait_for 60 grep -q 'standing by' second.log
    add 1 s 2
    wait_for 60 has l '0 1 2'
    kill -KILL "$first"
    add 1 s 3
    wait_for 60 has l '0 1 2 3'
    assert_shows l "\"runner\":{\"pid\":$runner,"
}

@test "stop leaves nothing behind that still copies, and start continues without a gap" {
    one_link
    esdb-link create witness s --jq .
    start_runner log
    wait_for 60 has l '0 1'
    esdb-link stop l
    add 2 s 2
    wait_for 60 has witness '0 1 2 3'
    assert_equal "$(copies l)" '0 1'
    assert_shows l '"state":"stopped"'
    run_split esdb-link run --once l
    assert_message 6 'esdb-link: l: the link is stopped'
    esdb-link start l
    wait_for 60 has l '0 1 2 3'
}

@test "a link that is deleted and created again runs with its new definition" {
    new_store store
    esdb-link create l s --jq empty
    start_runner log l
    wait_for 60 shows l "\"pid\":$runner,"
    esdb-link delete l
    esdb-link create l s --jq '.data.n += 5'
    add 1 s
    wait_for 60 has l 5
}

@test "the state is not running after a crash" {
    one_link
    assert_shows l '"state":"no-runner"'
    start_runner log
    wait_for 60 has l '0 1'
    assert_shows l '"state":"running"'
    kill -KILL "$runner"
    wait "$runner" || true
    assert_shows l '"state":"no-runner"'
    assert_shows l '"runner":null'
}

@test "a service reports skipped events without quoting them" {
    new_store store
    add 2 s
    esdb-link create l s --jq 'if .data.n == 0 then error("secret") else . end'
    start_runner log
    wait_for 60 has l 1
    end_runner "$runner"
    assert_equal "$(cat log)" "esdb-link: warning: l: skipped 1 event; 'esdb-link info --skipped' lists the reasons [skipped-events]"
}

@test "a cluster has one runner, and another node takes over when it ends" {
    election_timeout=10s # a lease cannot be renewed during an election
    cluster_start a b c
    export ESDB_STORE=$PWD/c
    add 2 s
    esdb-link create l s --jq .
    wait_for 60 caught_up
    start_runner a.runner -S a --lease 60min
    first=$runner
    wait_for 60 has l '0 1'
    wait_for 60 caught_up
    assert_shows l '"state":"running"'
    run -6 esdb-link run --once
    start_runner b.runner -S b --lease 5s
    wait_for 60 grep -q "is being run by process $first .*standing by" b.runner
    end_runner "$first" # gives up its lease
    add 1 s 2
    wait_for 60 has l '0 1 2'
    kill -KILL "$runner" # its lease expires
    start_runner c.runner
    add 1 s 3
    wait_for 60 has l '0 1 2 3'
}

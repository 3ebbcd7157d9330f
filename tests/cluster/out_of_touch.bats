#!/usr/bin/env bats
# A node that is out of touch with its cluster does not answer from its old copy, unless the user accepts that.
# shellcheck disable=SC2016,SC2030,SC2031,SC2034,SC2086,SC2154 # commands of several words; variables of bats and cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/http

ADVICE='out of touch with its cluster; use another node, or add'

setup() {
    esdb_setup
    waiting=()
}

teardown() {
    kill -KILL "${waiting[@]}" 2>/dev/null || true
    cluster_stop
    stop_server
}

# pay COUNT
pay() {
    seq "$1" | sed 's/.*/{"event_type":"Paid","data":{"amount":10}}/' | esdb-append -q -S a --timeout 60s account
}

# The voter a and the replica r, which is the default store. Both have three payments.
with_replica() {
    found a
    grow a r --replica
    export ESDB_STORE=r
    pay 3
}

# Stops r, which then misses two payments.
leave_r_behind() {
    wait_for 30 caught_up
    kill_node r TERM
    pay 2
}

# is_refused COMMAND…
is_refused() {
    local said status=0
    said=$(ESDB_TIMEOUT=10ms "$@" 2>&1) || status=$?
    [[ $status == 6 && $said == *"$ADVICE --no-warn stale-node"* ]]
}

# in_background NAME COMMAND…
in_background() {
    "${@:2}" >"$1.got" 2>"$1.err" 3>&- &
    waiting+=($!)
}

has_lines() {
    [ "$(lines_of "$1")" -eq "$2" ]
}

@test "every tool that reads refuses, and answers from the old copy if it is told to" {
    with_replica
    did=$(esdb-token keygen key)
    esdb-token trust "$did"
    esdb-token issue --key key --allow 'stream/read=*' >token
    esdb-append -q --timeout 60s -t T --no-data --event-id first other
    echo '{}' | esdb-snapshot save -q --version 0 other
    esdb-sub create mail account
    esdb-link create paid account
    esdb-fold --save-snapshot account
    leave_r_behind
    for command in 'esdb-read account' 'esdb-read --link paid' 'esdb-read --wait-for pos:0 --timeout 10ms account' \
        'esdb-fold account' 'esdb-fold --save-snapshot account' 'esdb-stream exists account' 'esdb-stream list' \
        'esdb-snapshot load other' 'esdb-trace chain first' 'esdb-sub lag' 'esdb-sub parked list mail' 'esdb-link list' \
        'esdb-schema list' 'esdb-tail account --once' 'esdb-tail --name mail --dry-run' 'esdb-archive read --all' \
        'esdb-token verify token' 'esdb-token revocations'; do
        is_refused $command || fail "$command: $(ESDB_TIMEOUT=10ms $command 2>&1)"
        $command --no-warn stale-node
    done
    for command in 'esdb-stream exists absent' 'esdb-read --link absent'; do
        is_refused $command || fail "$command: $(ESDB_TIMEOUT=10ms $command 2>&1)"
    done
    ESDB_NO_WARN=stale-node run -0 esdb-fold account --sum .data.amount
    assert_output 30
}

@test "jobs that need a leader do not advise accepting old data, and wait for the node" {
    with_replica
    esdb-sub create mail account
    esdb-link create paid account
    leave_r_behind
    for command in 'esdb-tail --name mail --once' 'esdb-tail --name linked --link paid --once' 'esdb-fold --name total account'; do
        ESDB_TIMEOUT=10ms run -6 $command
        assert_output --partial 'esdb-raftd is not running here'
        refute_output --partial stale-node
    done
    export ESDB_TIMEOUT=1h
    in_background sum esdb-fold --name total account --reduce '. + $event.data.amount'
    in_background mail esdb-tail --name mail --once
    for name in sum mail; do wait_for 60 grep waiting $name.err; done
    start_node r
    for job in "${waiting[@]}"; do wait "$job"; done
    assert_equal "$(cat sum.got)" 50
    has_lines mail.got 5
}

@test "--print-cursor asks a majority for as long as its own time-out says" {
    with_replica
    leave_r_behind
    ESDB_TIMEOUT=1h run -6 unless_it_hangs esdb-append --resume orders --print-cursor --timeout 10ms
    assert_output --partial 'esdb-raftd is not running here'
    refute_output --partial stale-node
}

@test "the tools that diagnose, repair, back up or scavenge a node still run" {
    with_replica
    esdb-token keygen key
    leave_r_behind
    export ESDB_TIMEOUT=1h
    for command in esdb-stat 'esdb-backup -q copy' esdb-verify 'esdb-verify --repair' esdb-dump 'esdb-diff r r' \
        'esdb-archive list' 'esdb-archive verify' 'esdb-token issue --key key --allow stream/read=account'; do
        unless_it_hangs $command >/dev/null
    done
    unset ESDB_TIMEOUT
    esdb-scavenge -q --compact-only
    run -9 esdb-doctor
    assert_output --partial esdb-raftd
    esdb-backup restore -q copy restored
    assert_equal "$(esdb-read -S restored account --count)" 3
}

@test "a node stops answering after its daemon is killed, and after it is cut off or removed" {
    with_replica
    for fault in 'kill_node r' 'kill_node a'; do
        wait_for 30 esdb-read account
        $fault
        wait_for 60 is_refused esdb-read account
        start_node "${fault#* }"
    done
    wait_for 30 esdb-read account
    esdb-cluster remove r -S a --timeout 30s
    wait_for 60 is_refused esdb-read account
    wait_for 60 eval 'ESDB_TIMEOUT=10ms esdb-read account 2>&1 | grep "this node, r, was removed"'
    ESDB_TIMEOUT=60s esdb-read -S a account
}

@test "a leader without a majority stops answering, and so does its replica" {
    cluster_start a b
    grow a r --replica
    kill_node b
    for node in a r; do wait_for 60 is_refused esdb-read -S $node --all; done
}

@test "reads and tails wait for the node, and then have what it had missed" {
    with_replica
    start_server
    leave_r_behind
    export ESDB_TIMEOUT=1h
    in_background sum esdb-fold account --sum .data.amount
    in_background remote esdb-read -S "$URL" account --count
    in_background http curl -s "$URL/streams/account?count&wait-for=pos:0&timeout=1h"
    in_background last esdb-tail account -n 1 --fields version
    in_background new esdb-tail account --from end --fields version
    for name in last new; do wait_for 60 grep 'out of touch with its cluster; waiting' $name.err; done
    assert_equal "$(cat ./*.got)" ''
    pay 1
    start_node r
    for name in sum remote http new; do wait_for 60 has_lines $name.got 1; done
    wait_for 60 has_lines last.got 2
    assert_equal "$(cat {sum,remote,http}.got | xargs)" '60 6 6'
    assert_equal "$(jq .version last.got new.got | xargs)" '4 5 5'
}

@test "a client with several addresses goes to a node that is in touch" {
    with_replica
    start_one_server -S a --listen unix:a.socket
    waiting+=("$SERVER")
    start_one_server --listen unix:r.socket
    leave_r_behind
    export ESDB_STORE=unix:r.socket,unix:a.socket
    assert_equal "$(esdb-read account --count)" 5
    assert_equal "$(esdb-tail account --from start --limit 5 | wc -l)" 5
    ESDB_STORE=unix:r.socket is_refused esdb-read account
}

@test "HTTP answers 503, and only the operator can accept old grants" {
    with_replica
    esdb-token keygen key | xargs esdb-token trust
    esdb-token issue --key key --allow 'stream/*=*' --allow store/read=store >token
    start_server
    leave_r_behind
    esdb-token revoke -S a token
    get() { curl -s -o "body.${#waiting[@]}" -w '%{http_code}\n' "${@:2}" "$URL$1"; }
    bearer=(-H "Authorization: Bearer $(cat token)")
    for path in /streams/account /streams/absent /state/account /streams '/events?follow' /subscriptions /ds/account; do
        in_background "data.${#waiting[@]}" get "$path"
    done
    for path in '/streams/account?no-warn=stale-node' '/state/account?no-warn=stale-node' /stat; do
        in_background "grants.${#waiting[@]}" get "$path" "${bearer[@]}"
    done
    in_background "grants.${#waiting[@]}" get /streams/account "${bearer[@]}"
    ESDB_TOKEN_FILE=token run -6 esdb-read -S "$URL" account --no-warn stale-node
    assert_output --partial 'cannot tell whether the token is still valid'
    wait "${waiting[@]}"
    assert_equal "$(sort -u ./*.got)" 503
    assert_file_contains body.0 "$ADVICE no-warn=stale-node"
    assert_file_contains body.7 'cannot tell whether the token is still valid'
    assert_file_contains body.10 'cannot tell whether the token is still valid'
    TOKEN=$(cat token) expect 503 POST '/streams/account?timeout=10ms&fail-if=%5B%7B%22types%22:%5B%22Paid%22%5D%7D%5D' -d '{"event_type":"T"}'
    for path in '/streams/account?no-warn=stale-node' /stat /metrics /id; do expect 200 GET "$path"; done
    stop_server

    start_server --no-warn stale-node
    export TOKEN
    TOKEN=$(cat token)
    expect 200 GET '/streams/account?count&no-warn=stale-node'
    assert_output 3
    expect 503 GET '/streams/account?wait-for=pos:0&timeout=10ms'
    assert_output --partial "$ADVICE"
}

@test "Python and SQL refuse" {
    needs_built esdb.so
    if is_variant && [[ ${CC:-} == *clang* ]]; then skip "clang's sanitizers cannot be loaded into sqlite3"; fi
    with_replica
    leave_r_behind
    "$REPO/tests/python/bin/python3" - <<'END'
from libesdb import Store, Unavailable
from pytest import raises

refusing, accepting = Store("r", timeout=0.01), Store("r", no_warn="stale-node")
for method in "load", "load_aggregate", "load_snapshot", "read", "follow", "fold", "seen":
    for stream in "account", "absent":
        raises(Unavailable, getattr(refusing, method), stream).match('add no_warn="stale-node"')
    getattr(accepting, method)("account")
raises(Unavailable, refusing.end_position)
assert accepting.load("account")[1] == 2
END
    sql() { "$REPO/tests/sql/with-extension" sqlite3 -batch -init /dev/null :memory: '.load esdb' "SELECT count(*) FROM $1"; }
    in_background subscriptions sql "esdb_subscriptions('r')"
    run -1 sql "esdb_events('r')"
    assert_output --regexp "$ADVICE.*no-warn=NAME \(status 6\)"
    wait_for 60 grep 'status 6' subscriptions.err
    assert_equal "$(sql "esdb_events('r', '', '', 'no-warn=stale-node')")" 3
}

@test "a confirmation counts neither in a copy nor after the head page is lost" {
    election_timeout=60s cluster_start a
    pay 1
    esdb-read -S a account
    kill_node a
    esdb-read -S a account
    cp -a a copy
    rm a/head
    for store in copy a; do
        is_refused esdb-read -S ./$store account
        esdb-read -S ./$store --all --no-warn stale-node # this rebuilds the page
        is_refused esdb-read -S ./$store account
    done
}

@test "a user who may only read can tell, and so can a container with other clocks" {
    needs_root
    unshare --time true || skip 'needs time namespaces'
    cluster_configure a
    esdb-init --store-id "$cluster_id" a
    unshare --time --boottime 86400 esdb-raftd -c a.yaml --bootstrap 2>a.log 3>&- &
    node_pid[a]=$!
    wait_for 30 healthy a
    pay 1
    open_to_others
    readers=(as_nobody 'unshare --time --boottime -10' 'unshare --time --boottime 200000')
    for reader in "${readers[@]}"; do ESDB_TIMEOUT=60s $reader esdb-read -S a account; done
    kill_node a
    for reader in "${readers[@]}"; do wait_for 60 is_refused $reader esdb-read -S a account; done
}

@test "a monitor that may only read does not call a subscription healthy on a node that is out of touch" {
    needs_root
    cluster_start a
    pay 1
    esdb-sub create -S a mailer account
    open_to_others
    ESDB_TIMEOUT=60s as_nobody esdb-read -S a account
    wait_for 60 as_nobody esdb-sub check -S a --max 10 --nagios
    kill -STOP "${node_pid[a]}"
    wait_for 60 is_refused as_nobody esdb-read -S a account
    run -6 as_nobody esdb-sub check -S a --max 10
    assert_output --partial 'out of touch'
    run -3 as_nobody esdb-sub check -S a --max 10 --nagios
    assert_output --partial UNKNOWN
    kill -CONT "${node_pid[a]}"
}

@test "beside a daemon of 1.5, reads answer before an upgrade and after a downgrade" {
    needs_release 1.5.0 esdb-raftd
    PATH=$OLD:$PATH cluster_configure a
    PATH=$OLD:$PATH start_node a --bootstrap
    wait_for 30 healthy a
    pay 1
    esdb-read -S a account
    kill_node a TERM
    start_node a
    wait_for 30 healthy a
    kill_node a TERM
    is_refused esdb-read -S a account
    PATH=$OLD:$PATH start_node a
    wait_for 30 healthy a
    esdb-read -S a account
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2034,SC2046,SC2086,SC2154 # election_timeout is for lib/cluster; stderr is set by run
# Clients of a node that has lost its daemon or its leader, on its host and by address.
load ../lib/load
load ../lib/cluster
load ../lib/http

election_timeout=10s

setup() {
    esdb_setup
    CLIENTS=()
    declare -gA at
}

teardown() {
    kill -CONT "${CLIENTS[@]}" 2>/dev/null || true
    kill "${CLIENTS[@]}" 2>/dev/null || true
    cluster_stop
    wait "${CLIENTS[@]}" 2>/dev/null || true
}

# serve NODE…: sets at[NODE] to the address of a server beside it.
serve() {
    local n
    for n; do
        start_one_server -S "$n" --listen 127.0.0.1:0
        at[$n]=$URL
        CLIENTS+=("$SERVER")
    done
}

# in_background NAME COMMAND…: its output is in NAME.out, its messages in NAME.err.
in_background() {
    "${@:2}" >"$1.out" 2>"$1.err" 3>&- &
    CLIENTS+=($!)
}

has_lines() {
    [ "$(lines_of "$1")" -eq "$2" ]
}

deposit() {
    unless_it_hangs esdb-append -q -S "$1" --timeout 1h -t Deposited --data-json '{"balance":{"$sum":10}}' "${@:2}" account
}

# bats test_tags=connection
@test "clients leave a node whose daemon is gone or frozen, and write once" {
    cluster_start a b c
    serve a b
    both=${at[b]},${at[a]}
    deposit "$both"
    in_background prints esdb-tail -S "$both" account --from start
    in_background runs esdb-tail -S "$both" account --from start --exec -- echo '{version}'
    in_background local esdb-tail -S b account --from start
    in_background holds esdb-tail -S "$both" account --name holds --lease 1h
    in_background works esdb-tail -S "$both" account --name works --lease 1h --exec -- echo '{version}'
    for name in prints runs local holds works; do wait_for 60 has_lines $name.out 1; done

    kill_node b
    deposit "$both"
    deposit "$both" --event-id own # it could not be repeated
    for _ in 1 2 3 4; do deposit "random:$both"; done
    for list in "$both" "random:$both" "random:$both"; do
        run_split esdb-fold -S "$list" account
        assert_output '{"balance":70}'
        assert_equal "$stderr" ''
    done
    echo 1 | unless_it_hangs esdb-snapshot save -q -S "$both" --version 0 --consistent --timeout 1h account
    wait_for 60 has_lines prints.out 7
    assert_equal "$(jq .version prints.out | xargs)" '0 1 2 3 4 5 6'
    wait_for 60 grep -qx 6 runs.out
    wait_for 60 grep -q '"version":6' holds.out
    wait_for 60 grep -qx 6 works.out
    run -6 esdb-tail -S a --name holds --once
    grep -F "${at[b]}: esdb-raftd is not running here; reconnecting" prints.err
    wait_for 60 grep -F 'b: esdb-raftd is not running here; no new events arrive' local.err

    start_node b
    wait_for 60 grep -F 'b: this node receives events again' local.err
    mkfifo input
    esdb-append -S "$both" --timeout 1h <input >receipts 3>&- &
    appender=$!
    exec 5>input
    events 1 s >&5
    wait_for 60 has_lines receipts 1
    freeze "${node_pid[b]}"
    events 1 s 1 >&5
    exec 5>&-
    wait_for 60 has_ended $appender
    wait $appender
    kill -CONT "${node_pid[b]}"
    deposit b
    assert_equal "$(esdb-read -S b --consistent --timeout 1min s | jq .data.n | xargs)" '0 1'
}

# bats test_tags=connection
@test "a batch that cannot be repeated leaves a node that was well a moment ago" {
    cluster_start a b c
    serve a b
    mkfifo input receipts
    for signal in STOP KILL; do
        unless_it_hangs esdb-append -S "${at[b]},${at[a]}" --timeout 1h $signal <input >receipts 3>&- &
        appender=$!
        exec 5>input 6<receipts
        echo '{"event_type":"T","event_id":"first-'$signal'"}' >&5
        read -r -u 6 receipt
        if [ $signal = STOP ]; then
            freeze "${node_pid[b]}"
        else
            kill_node b
        fi
        echo '{"event_type":"T","event_id":"second-'$signal'"}' >&5
        exec 5>&-
        wait $appender
        exec 6<&-
        assert_equal "$(esdb-read -S a $signal | jq -r .event_id | xargs)" "first-$signal second-$signal"
        if [ $signal = STOP ]; then
            kill -CONT "${node_pid[b]}"
            wait_for 60 healthy a
        fi
    done
}

# has_helpers PID COUNT
has_helpers() {
    [ "$(wc -w <"/proc/$1/task/$1/children")" -eq "$2" ]
}

# bats test_tags=connection
@test "while an address is silent the next is asked, too, and whichever answers is used" {
    esdb-init store >/dev/null
    deposit store
    serve store
    first=${at[store]}
    serve store
    servers=("${CLIENTS[@]}")
    for answers in 0 1; do
        freeze "${servers[@]}"
        in_background reads esdb-tail -S "$first,${at[store]}" account --from start
        wait_for 60 has_helpers $! 2
        kill -CONT "${servers[answers]}"
        wait_for 60 has_lines reads.out 1
        kill $!
        wait $!
    done
}

# bats test_tags=connection
@test "without a leader anywhere, old data is served on request, and appends say why they wait" {
    cluster_start a b c
    serve b c
    both=${at[b]},${at[c]}
    deposit b
    kill_node a
    kill_node c
    wait_for 60 status_has b '^a .*unreachable'
    assert_equal "$(esdb-read -S "$both" account --count --no-warn stale-node)" 1
    run -6 esdb-read -S "$both" account --consistent --timeout 100ms
    run -6 esdb-append -S "$both" --timeout 100ms -t A --no-data s
    assert_output --partial 'nothing was written'

    # Nothing after the last frame says that it was committed.
    kill_node b
    in_background waits esdb-append -S b --timeout 1h -t A --no-data s
    in_background cycles esdb-append -S "$both" --timeout 1h -t A --no-data s
    in_background single esdb-append -S "${at[b]}" --timeout 1h -t A --no-data s
    wait_for 60 grep -x 'esdb-append: b: esdb-raftd is not running here; waiting' waits.err
    sed -i '/^election_timeout/d' b.yaml c.yaml
    start_node b
    wait_for 60 status_has b 'no leader'
    assert_equal "$(esdb-read -S b account --count --no-warn stale-node)" 1
    start_node c
    for name in waits cycles single; do wait_for 60 has_lines $name.out 1; done
    assert_equal "$(esdb-read -S b --consistent --timeout 1min s --count)" 3
}

# bats test_tags=connection
@test "every tool and route that reads state can be consistent" {
    cluster_start a b
    serve b
    deposit a --event-id first
    echo '{}' | esdb-snapshot save -q -S a --version 0 account
    esdb-sub create -S a mailer account
    commands=('esdb-fold account' 'esdb-snapshot load account' 'esdb-trace chain first' 'esdb-sub info mailer'
        'esdb-sub parked list mailer' 'esdb-tail account --until-end')
    for command in "${commands[@]}"; do
        for store in b "$URL"; do $command -S "$store" --consistent; done
    done
    paths=('state/account' 'state' 'snapshots/account' 'snapshots/account/list' 'traces/chain/first' 'traces/graph/first')
    for path in "${paths[@]}" subscriptions subscriptions/mailer{,/lag,/parked}; do expect 200 GET "/$path?consistent"; done
    run -2 esdb-fold --merge --consistent
    run -2 esdb-trace -S b chain first --timeout 1s

    kill_node a
    for command in "${commands[@]:3}"; do in_background "${command// /-}" $command -S b --consistent; done
    for command in "${commands[@]::3}"; do run -6 $command -S b --consistent --timeout 10ms; done
    for path in "${paths[@]}"; do expect 503 GET "/$path?consistent&timeout=10ms"; done
    for command in "${commands[@]:3}"; do wait_for 60 grep '; waiting$' "${command// /-}.err"; done
}

runs_tools() {
    [ "$(pgrep -c -P "$SERVER")" -eq "$1" ]
}

# bats test_tags=connection
@test "nothing is written after the revocation of its token, even through a node that is behind" {
    cluster_start a b c
    ESDB_NO_WARN=stale-node serve b
    deposit a
    esdb-token keygen admin.key | xargs esdb-token -S a trust
    for name in revoked kept; do esdb-token -S a issue --key admin.key --allow 'stream/*=*' --allow 'snapshot/*=*' >$name; done
    wait_for 60 caught_up
    freeze "${node_pid[b]}"
    esdb-token -S a revoke revoked
    send() {
        in_background "$1" curl -s -o /dev/null -w '%{http_code}\n' -H "Authorization: Bearer $(cat "$2")" -X "$3" "${@:5}" "$URL$4"
    }
    send append revoked POST '/streams/s?timeout=1min' -d '{"event_type":"A"}'
    send delete revoked DELETE /streams/account
    send save revoked PUT '/snapshots/account?version=0' -d 1
    send other kept PUT '/policies/other?max-count=1'
    wait_for 60 runs_tools 2
    wait_for 60 is_quiet "${CLIENTS[@]}" $(pgrep -P "$SERVER")
    kill -CONT "${node_pid[b]}"
    for name in append delete save other; do wait_for 60 has_lines $name.out 1; done
    assert_equal "$(cat append.out delete.out save.out other.out | xargs)" '401 401 401 204'
    assert_equal "$(esdb-read -S a --consistent --all | jq -r .event_type)" Deposited
    run -4 esdb-snapshot exists -S a account
}

#!/usr/bin/env bats
# An append with a long time-out goes on as soon as the cluster works again, and does not wait for an answer that cannot come.
load ../lib/load
load ../lib/cluster

teardown() {
    kill -KILL ${relay:+"$relay"} ${append:+"$append"} 2>/dev/null || true
    cluster_stop
}

# start_relay PORT NODE
start_relay() {
    python3 "$REPO/tests/lib/relay.py" "$1" "${node_port[$2]}" 3>&- 4>&- &
    relay=$!
    wait_for 30 bash -c "exec 2>/dev/null </dev/tcp/127.0.0.1/$1"
}

start_nodes() {
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
}

# start_append NODE
start_append() {
    esdb-append -S "$1" --timeout 10min -t T --no-data patient >receipt 3>&- 4>&- &
    append=$!
}

# has_event NODE
has_event() {
    [ "$(esdb-read -S "$1" --count patient 2>/dev/null)" = 1 ]
}

# finish_append NODE
finish_append() {
    wait_for 30 test -s receipt
    wait "$append"
    append=''
    assert_equal "$(esdb-read -S "$1" --consistent --timeout 30s --count patient)" 1
}

# uncommitted NODE: prints the number of such frames.
uncommitted() {
    esdb-cluster status -S "$1" --json | jq '.last - .commit'
}

# has_more_uncommitted NODE COUNT
has_more_uncommitted() {
    [ "$(uncommitted "$1")" -gt "$2" ]
}

@test "a forwarded append is repeated if its answer was lost with the leader's connection" {
    local port
    election_timeout=30s cluster_configure a b c
    free_port port
    sed -i "/name: b,/s/:${node_port[b]}/:$port/" a.yaml
    start_relay "$port" b
    start_nodes
    freeze "$relay"
    start_append b
    wait_for 30 has_event a
    kill -KILL "$relay"
    wait "$relay" || true
    start_relay "$port" b
    finish_append b
}

@test "a former leader repeats an append although the new leader's log stays shorter than its own was" {
    local frames
    election_timeout=30s cluster_configure a b c
    start_nodes
    kill_node b
    kill_node c
    for _ in 1 2 3 4 5; do run ! esdb-append -S a --timeout 100ms -t T --no-data hasty; done
    frames=$(uncommitted a)
    start_append a
    wait_for 30 has_more_uncommitted a "$frames"
    freeze "${node_pid[a]}"
    sed -i /^election_timeout/d b.yaml c.yaml
    start_node b
    start_node c
    esdb-append -S b -q --timeout 60s -t T --no-data other
    kill -CONT "${node_pid[a]}"
    finish_append a
}

# claims: prints the positions of the claims of the subscription that node a has.
claims() {
    esdb-read -S a '$sub:reader' --type '$sub-claimed' --jq .position
}

@test "a subscription recognizes its claim although the answer was lost and a scavenge has replaced the record" {
    local port claim
    election_timeout=30s cluster_configure a b c
    free_port port
    sed -i "/name: b,/s/:${node_port[b]}/:$port/" a.yaml
    start_relay "$port" b
    start_nodes
    for id in e1 e2 e3; do esdb-append -S b -q --timeout 60s -t T --no-data --event-id $id stream; done
    esdb-sub create -S b reader stream
    wait_for 30 caught_up
    freeze "$relay"
    esdb-tail -S b --name reader --limit 1 >delivered 3>&- 4>&- &
    append=$!
    claim=$(wait_for 30 eval 'claims | grep .')
    for id in e1 e2; do esdb-scavenge -q -S a --erase $id; done
    esdb-scavenge -q -S a
    run -0 claims
    refute_line "$claim"
    kill -KILL "$relay"
    wait "$relay" || true
    start_relay "$port" b
    wait "$append"
    append=''
    assert_file_contains delivered e3
}

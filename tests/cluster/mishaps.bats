#!/usr/bin/env bats
# What goes wrong around a cluster: clients that die and come back elsewhere, too many of them, nodes that went back in time.
load ../lib/load
load ../lib/cluster

# The first node stays the leader even on a busy machine. Tests that need an election set a shorter time-out.
election_timeout=10s

teardown() {
    cluster_stop
    if [ -n "${relay:-}" ]; then
        kill -KILL "$relay"
        wait "$relay" 2>/dev/null || true
    fi
}

append() {
    printf '{"event_type":"T","data":{"n":%d}}\n' "$2" | esdb-append -S "$1" --timeout 30s "${@:3}" stream
}

# b reaches a by a relay, $relay, which can be stopped.
relayed_cluster() {
    local port
    command -v python3 >/dev/null || skip 'needs python3'
    cluster_configure a b c
    free_port port
    sed -i "/name: a,/s/:${node_port[a]}/:$port/" b.yaml
    python3 "$REPO/tests/lib/relay.py" "$port" "${node_port[a]}" 3>&- 4>&- &
    relay=$!
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
}

# awaits_daemon PROCESS: it is connected, and sleeps.
awaits_daemon() {
    find "/proc/$1/fd" -lname 'socket:*' | grep -q . && grep -q '^State:.S' "/proc/$1/status"
}

# An append of `event` on b whose client is killed while it waits for the answer.
append_and_die() {
    esdb-append -S b --timeout 30s stream <event 3>&- 4>&- &
    local client=$!
    wait_for 30 awaits_daemon "$client"
    status_has b '^node b' # so b has read the request
    kill -KILL "$client"
    wait "$client" 2>/dev/null || true
}

@test "a request that is held back, whose client dies and is run again on another node, is written once" {
    relayed_cluster
    append b 1 -q
    echo '{"event_type":"T","event_id":"once"}' >event
    freeze "$relay"
    append_and_die
    run esdb-append -S c --timeout 30s --idempotent stream <event
    assert_success
    kill -CONT "$relay"
    append b 2 -q # behind the first one
    assert_equal "$(esdb-read -S a --consistent --count stream)" 3
}

@test "what no leader was asked for ends with its client" {
    election_timeout=500ms
    cluster_start a b c
    kill_node a
    kill_node c
    wait_for 30 status_has b 'no leader'
    echo '{"event_type":"T","event_id":"once"}' >event
    append_and_die
    start_node a
    wait_for 30 append b 1 -q
    assert_equal "$(esdb-read -S b --consistent --count stream)" 1
}

@test "a node whose store was set back to an older copy ends with status 5, and comes back with --rejoin" {
    cluster_start a b c
    append a 1 -q
    wait_for 30 caught_up
    kill_node b TERM
    cp -a b older
    start_node b
    append a 2 -q
    wait_for 30 healthy a
    kill_node b TERM
    rm -r b
    mv older b
    start_node b
    wait_for 30 grep -q 'no longer participates' b.log
    local status=0
    wait "${node_pid[b]}" || status=$?
    unset 'node_pid[b]'
    assert_equal "$status" 5
    run cat b.log
    assert_output --regexp 'b: this node confirmed frames up to [0-9]+ to [ac], but has only those up to [0-9]+: this is an older copy'
    wait_for 30 status_has a '^not healthy: a node cannot be reached: b$'
    start_node b --rejoin
    wait_for 30 healthy b
    wait_for 30 caught_up
    assert_equal "$(esdb-read -S b --count stream)" 2
}

# Connects until nobody is let in any more, and again when the daemon has taken some of those who wait.
crowd='
import socket, sys, time
all = []
while True:
    all.append(socket.socket(socket.AF_UNIX))
    all[-1].setblocking(False)
    try:
        all[-1].connect(sys.argv[1])
    except BlockingIOError:
        all.pop().close()
        time.sleep(0.01)  # sleep: until it tries again
'

@test "more clients than the daemon serves wait for their turn; when their time is up, nothing was written" {
    extra=$'limits:\n  clients: 2' cluster_start a b c
    local clients=() k
    for ((k = 0; k < 20; k++)); do
        append b "$k" -q --timeout 30s 3>&- 4>&- &
        clients+=($!)
    done
    for k in "${clients[@]}"; do wait "$k"; done
    assert_equal "$(esdb-read -S b --count --consistent stream)" 20
    mkfifo one two
    esdb-append -S b -q --batch 1 stream <one 3>&- 4>&- &
    esdb-append -S b -q --batch 1 stream <two 3>&- 4>&- &
    exec 8>one 9>two
    echo '{"event_type":"T"}' | tee /dev/fd/8 >&9 # both are connected now, and stay so
    wait_for 30 sh -c 'test "$(esdb-read -S b --count stream)" = 22'
    run append b 1 --timeout 300ms
    assert_failure 6
    assert_output --partial 'b: esdb-raftd already has 2 clients; nothing was written'
    wait_for 30 eval 'run esdb-cluster status -S b --timeout 300ms; [[ $output == *"has 2 clients" ]]'
    assert_failure 6
    assert_output 'esdb-cluster: b: esdb-raftd already has 2 clients'
    python3 -c "$crowd" b/esdb.sock 3>&- 4>&- &
    local many=$!
    wait_for 30 eval 'run esdb-cluster status -S b --timeout 1ms; [[ $output == *"has too many clients" ]]'
    kill "$many"
    wait "$many" || true
    exec 8>&- 9>&-
    append b 1 -q
}

@test "a node whose store or log was moved away ends, and confirms nothing" {
    cluster_start a b
    local what
    for what in b b/log; do
        append a 1 -q
        mv "$what" away
        run append a 2 --timeout 2s
        assert_equal "$status" 10
        node_status=0
        wait "${node_pid[b]}" || node_status=$?
        assert_equal "$node_status" 6
        mv away "$what"
        start_node b
        wait_for 30 healthy a
    done
}

has_open() {
    find "/proc/$1/fd" -lname "*/$2" | grep -q .
}

@test "a client that waits for the daemon notices that the directory was set aside" {
    cluster_configure a
    start_node a --bootstrap
    wait_for 30 append a 1 -q
    kill_node a
    esdb-append -S a --timeout 30s -t T --no-data stream 2>err 3>&- &
    local client=$! status=0
    wait_for 30 has_open "$client" a/head
    wait_for 30 grep -q '^State:.S' "/proc/$client/status"
    mv a a.damaged
    wait "$client" || status=$?
    assert_equal "$status" 6
    assert_file_contains err 'moved away or replaced'
}

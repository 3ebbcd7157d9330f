#!/usr/bin/env bats
# shellcheck disable=SC2154 # node_pid is set by lib/cluster
# Tools that run for long outlast a busy lock, a missing leader and an absent server. The usual time-out is five seconds, so each
# test lets many tools wait at once.
load ../lib/load
load ../lib/cluster
load ../lib/http
load ../lib/membership

setup() {
    esdb_setup
    declare -gA pid
}

teardown() {
    kill -KILL "${pid[@]}" 2>/dev/null || true
    cluster_stop
    stop_server
}

# start NAME COMMAND…: it reads NAME.in if that exists, and writes NAME.out and NAME.err.
start() {
    local input=/dev/null
    [ ! -e "$1.in" ] || input=$1.in
    "${@:2}" >"$1.out" 2>"$1.err" <"$input" 3>&- 4>&- &
    pid[$1]=$!
}

# start_on_pipe NAME COMMAND…: the pipe NAME.in has a writer until close_pipe.
start_on_pipe() {
    mkfifo "$1.in"
    start "$@"
    {
        tail -f /dev/null 2>&1 3>&- 4>&- &
    } >"$1.in"
    pid[writer_$1]=$!
}

close_pipe() {
    kill "${pid[writer_$1]}"
}

# import NAME [OPTION…]: imports lines into the stream NAME, of which the first is stored on return.
import() {
    start_on_pipe "$1" esdb-append -q --lines -t Line "$@"
    echo first >"$1.in"
    wait_for 60 has_count "$1" 1
}

has_count() {
    [ "$(esdb-read "$1" --count 2>/dev/null)" = "$2" ]
}

hold_append_lock() {
    start holder python3 -c '
import fcntl, signal, sys
lock = open(sys.argv[1], "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1)
print("held", flush=True)
signal.pause()' "$ESDB_STORE/lock"
    wait_for 60 grep -q held holder.out
}

are_waiting() {
    local name
    for name; do wait_for 60 grep -q '; waiting up to 10 minutes$' "$name.err"; done
}

# ends_with STATUS NAME…
ends_with() {
    local name code
    for name in "${@:2}"; do
        wait_for 60 has_ended "${pid[$name]}"
        code=0
        wait "${pid[$name]}" || code=$?
        [ "$code" = "$1" ] || fail "$name has ended with status $code: $(cat "$name.err")"
    done
}

@test "followers and open pipes wait for a lock, and all else gives up" {
    new_store
    esdb-append -q -t Placed --no-data order
    import piped --strict
    import stopped
    import limited --timeout 5s
    start handler esdb-tail --name handler order --retries 0 --exec -- \
        sh -c 'echo begun; until [ -e go ]; do sleep 0.1; done; esdb-append -q -t Mailed --no-data mails'
    wait_for 60 grep -q begun handler.out
    hold_append_lock
    echo second | tee go app.log piped.in stopped.in >limited.in
    start files esdb-append -q --lines -t Line --resume app --files app.log --follow app
    start named esdb-tail --strict --name named order
    start group esdb-tail --name group --group order
    start shorter env ESDB_TIMEOUT=10ms esdb-tail --name shorter order
    start longer env ESDB_TIMEOUT=6s esdb-tail --name longer order
    start once esdb-tail --name once order --once
    start closed sh -c 'echo line | esdb-append --lines -t Line closed'
    start_on_pipe commands esdb-append --commands other
    echo '{"events":[{"event_type":"A"}]}' >commands.in

    are_waiting piped stopped handler files named group
    kill "${pid[stopped]}"
    close_pipe piped
    ends_with 6 stopped limited shorter longer once closed
    wait_for 60 grep -q '"exit_status":6' commands.out
    grep -x 'esdb-append: the lines after line 1 that were read from the pipe are dropped' stopped.err
    grep -x 'esdb-append: the lines that were read from the pipe are dropped' closed.err
    run -1 grep waiting limited.err shorter.err once.err closed.err commands.err

    kill "${pid[holder]}"
    ends_with 0 piped
    assert_equal "$(cat piped.err)" "esdb-append: $ESDB_STORE: the append lock is busy; waiting up to 10 minutes"
    has_count piped 2
    for stream in app mails; do wait_for 60 has_count $stream 1; done
    for name in named group; do wait_for 60 grep -q Placed $name.out; done
    kill "${pid[handler]}" "${pid[files]}" "${pid[named]}" "${pid[group]}"
    ends_with 0 handler files named group
}

@test "waiting for a checkpoint neither times out a command nor starves the watchdog" {
    new_store
    events 1 s | esdb-append -q
    head -c 300000 /dev/zero | esdb-append -q --raw -t LargerThanAPipe s
    start manager python3 -uc '
import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind("notify")
while True:
    print(s.recv(999).decode())'
    wait_for 60 test -S notify
    start loop env NOTIFY_SOCKET="$PWD/notify" WATCHDOG_USEC=3000000 \
        esdb-tail --name loop s --ack-every 1 --window 2 --retries 0 --timeout 8s --exec-loop -- \
        sh -c 'read -r _; : >begun; until [ -e go ]; do sleep 0.1; done; echo ok; head -n 1 >second; echo ok; cat'
    wait_for 60 test -e begun
    hold_append_lock
    touch go
    are_waiting loop
    before=$(lines_of manager.out)
    has_notified() { [ "$(lines_of manager.out)" -ge $((before + 5)) ]; } # once a second, and so beyond the time-out
    wait_for 60 has_notified
    kill "${pid[holder]}"
    wait_for 60 eval 'esdb-sub lag loop | jq_true ".lag == 0"'
    kill "${pid[loop]}"
    ends_with 0 loop
}

@test "an open pipe and a new follower wait for their server, and then for its lock" {
    new_store
    start_one_server --listen unix:socket
    import piped -S unix:socket
    import stopped -S unix:socket
    start watch esdb-stat -S unix:socket --watch=1s --json
    wait_for 60 test -s watch.out
    stop_server
    echo second | tee piped.in >stopped.in
    start follower esdb-tail -S unix:socket piped
    start shorter env ESDB_TIMEOUT=10ms esdb-tail -S unix:socket piped
    are_waiting piped stopped follower watch
    samples=$(lines_of watch.out)
    kill "${pid[stopped]}"
    ends_with 6 stopped shorter
    grep 'are dropped' stopped.err

    hold_append_lock
    start_one_server --listen unix:socket
    start named esdb-tail -S unix:socket --name named piped
    start limited env ESDB_TIMEOUT=10ms esdb-tail -S unix:socket --name limited piped
    are_waiting named
    ends_with 6 limited
    kill "${pid[holder]}"
    close_pipe piped
    ends_with 0 piped
    has_count piped 2
    for name in follower named; do wait_for 60 grep -q second $name.out; done
    has_new_sample() { [ "$(lines_of watch.out)" -gt "$samples" ]; }
    wait_for 60 has_new_sample
}

@test "a second signal ends an import for which its server is waiting" {
    new_store
    start_one_server --listen unix:socket
    import piped -S unix:socket --timeout 30min
    hold_append_lock
    echo second >piped.in
    is_pipe_empty() { ! read -rt 0 <piped.in; }
    wait_for 60 is_pipe_empty
    kill "${pid[piped]}"
    wait_for 60 grep -q 'a second signal ends the wait' piped.err
    kill "${pid[piped]}"
    ends_with 10 piped
    grep 'stopped before the server answered' piped.err
}

@test "imports and subscriptions outlast a cluster that has no majority for longer than a lease" {
    cluster_start a b
    export ESDB_STORE=a
    start_one_server --listen unix:socket
    import piped
    import stopped
    import remote -S unix:socket
    start prints esdb-tail --name prints piped --from start --change --ack-every 1
    start group esdb-tail --name group --group piped --ack-every 1 --exec -- cat
    start served esdb-tail -S unix:socket --name served piped --ack-every 1 --exec -- cat
    for name in prints group served; do wait_for 60 eval "esdb-sub lag $name | jq_true '.lag == 0'"; done
    freeze "${node_pid[b]}"
    echo second | tee piped.in >remote.in # the leader writes these, and cannot tell their outcome
    start late esdb-tail piped --consistent
    are_waiting piped remote late
    wait_for 60 status_has a 'no leader'
    echo second >stopped.in
    are_waiting stopped
    kill "${pid[stopped]}"
    ends_with 6 stopped
    for name in prints group served; do wait_for 60 grep -q 'the lease has run out' $name.err; done
    are_waiting prints group

    kill -CONT "${node_pid[b]}"
    for name in piped remote; do
        close_pipe $name
        ends_with 0 $name
        wait_for 60 has_count $name 2
    done
    for name in prints group served late; do
        wait_for 60 grep -q second $name.out
        kill "${pid[$name]}"
        ends_with 0 $name
        assert_equal "$(lines_of $name.out)" 2
    done
    has_count stopped 1
}

@test "a subscription whose lease has run out does not repeat what it had delivered" {
    cluster_start a b
    export ESDB_STORE=a
    start_one_server --listen unix:socket
    put a 1
    start prints esdb-tail --name prints numbers --ack-every 1h
    start group esdb-tail --name group --group numbers --ack-every 1h --exec -- cat
    start served esdb-tail -S unix:socket --name served numbers --ack-every 1h
    for name in prints group served; do wait_for 60 test -s $name.out; done
    kill_node b
    for name in prints group served; do wait_for 60 grep -q 'the lease has run out' $name.err; done
    start_node b
    put a 2
    for name in prints group served; do
        wait_for 60 grep -q '"data":2' $name.out
        assert_equal "$name $(jq .data $name.out | xargs)" "$name 1 2"
    done
}

@test "an import waits on if the cluster gives up before the time-out" {
    cluster_start a b
    export ESDB_STORE=a
    mv a/esdb.sock daemon.sock
    start relay python3 "$BATS_TEST_DIRNAME/hasty_relay.py" a/esdb.sock daemon.sock
    wait_for 60 grep -q listening relay.out
    import piped
    freeze "${node_pid[b]}"
    echo second >piped.in
    are_waiting piped
    kill -CONT "${node_pid[b]}"
    close_pipe piped
    ends_with 0 piped
    wait_for 60 has_count piped 2
    assert_file_contains relay.out shortened
}

@test "a joining node waits for a majority" {
    cluster_start a b
    esdb-cluster invite c -S a --timeout 30s >c.invitation
    kill_node b
    join_node c
    wait_for 60 grep -q 'waiting up to 10 minutes' c.log
    sleep 30 # sleep: longer than a node tries if no member answers
    start_node b
    wait_for 60 healthy c
}

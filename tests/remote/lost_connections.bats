#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Stores by address: when servers and connections fail.
load ../lib/load
load ../lib/http

# proxy FAULT…: sets PROXY to an address that leads to the server; see faulty_proxy.py.
proxy() {
    rm -f proxy.out
    mkfifo proxy.out
    python3 "$BATS_TEST_DIRNAME/faulty_proxy.py" "${URL##*:}" "$@" >proxy.out 3>&- &
    CLIENTS+=($!)
    read -r -t 60 PROXY <proxy.out
}

# in_background FILE COMMAND…: sets CLIENT. Messages go to FILE.err.
in_background() {
    "${@:2}" >"$1" 2>"$1.err" 3>&- &
    CLIENT=$!
    CLIENTS+=("$CLIENT")
}

has_lines() {
    [ "$(lines_of "$1")" -ge "$2" ]
}

is_caught_up() {
    [ "$(esdb-sub lag "$1" | jq .lag)" = 0 ]
}

@test "an append whose answer is lost, or that arrives late, is written once" {
    start_server
    proxy lose 502 pass late pass
    run_split esdb-append -S "$PROXY" --timeout 60s -t A --no-data -e no-stream s
    assert_equal "$status $stderr $(jq -c '[.last_version, .existed]' <<<"$output")" '0  [0,null]'
    esdb-append -q -S "$PROXY" --timeout 60s -t B --no-data s
    assert_equal "$(esdb-read s -R --jq .event_type | xargs)" 'A B'
}

@test "the status is 10 if no retry settles an append, and 6 if nothing was sent" {
    start_server
    proxy 502
    run_split esdb-append -S "$PROXY" --timeout 100ms -t A --no-data s
    assert_equal "$status $output" '10 {"outcome":"unknown"}'
    assert_equal "$(esdb-read s --count)" 1
    run_split esdb-append -S unix:absent --timeout 0 -t A --no-data s
    assert_message 6 'esdb-append: unix:absent: No such file or directory'
}

@test "after an unknown outcome, no line is named to continue with" {
    start_server
    proxy pass lose
    run_split esdb-append -S "$PROXY" --timeout 60s -q --batch 1 s < <(printf '{"event_type":"A","event_id":"%s"}\n' a b)
    assert_equal "$status $(esdb-read s --count)" '10 2'
    assert_equal "${stderr##*$'\n'}" 'esdb-append: 1 event written, up to line 1, and perhaps more: see what the store has before you continue'
}

@test "ids from the input are only sent again with --idempotent, and other changes never" {
    start_server
    proxy lose lose pass lose pass
    run_split esdb-append -S "$PROXY" --timeout 60s -q -t A --no-data --event-id x s
    assert_message 10 "esdb-append: $PROXY: the server closed the connection; whether the events were stored is unknown (a retry with --idempotent is safe)"
    esdb-append -S "$PROXY" --timeout 60s -q -t A --no-data --event-id x --idempotent s
    assert_equal "$(esdb-read s --count)" 1
    run_split esdb-stream -S "$PROXY" delete s
    assert_message 10 "esdb-stream: $PROXY: the server closed the connection; whether the store was changed is unknown"
}

@test "a read is repeated until its output begins, and then fails" {
    events 20000 s | esdb-append -q
    start_server
    proxy lose 502 pass cut:900000
    assert_equal "$(esdb-read -S "$PROXY,$PROXY,$PROXY" s --count)" 20000
    run_split esdb-read -S "$PROXY" s --seen file
    assert_equal "$status $stderr" "6 esdb-read: $PROXY: the server closed the connection; the output is incomplete"
    [ ! -s file ]
}

@test "a follower continues without a gap or a repeat, wherever its connection is cut" {
    events 30000 s | esdb-append -q
    start_server
    proxy cut:100 cut:700000 cut:2000000 cut:2000001 pass
    in_background out esdb-tail -S "$PROXY" s --from start
    wait_for 60 has_lines out 30000
    kill "$CLIENT"
    wait "$CLIENT"
    esdb-read s | cmp - out
    assert_equal "$(tail -n 1 out.err)" "esdb-tail: continuing at $PROXY"
}

@test "a follower prints the header of CSV once, however often it connects" {
    events 10000 s | esdb-append -q
    start_server
    proxy cut:100 cut:900000 pass
    esdb-tail -S "$PROXY,$PROXY,$PROXY" s --from start --until-end --output csv >out 2>err
    esdb-read s --output csv | cmp - out
    assert_file_contains err continuing
}

@test "followers move to the next address when their server is killed, but not to another store" {
    local first named unnamed stranger
    start_server
    first=$URL
    in_background second esdb-httpd --listen 127.0.0.1:0
    esdb-init other
    in_background third esdb-httpd -S other --listen 127.0.0.1:0
    wait_for 60 test -s second -a -s third
    events 2 s | esdb-append -q
    in_background stranger esdb-tail -S "$first,$(<third)" s
    stranger=$CLIENT
    in_background unnamed esdb-tail -S "$first,$(<second)" s --exec -- echo '{position}'
    unnamed=$CLIENT
    in_background named esdb-tail -S "$first,$(<second)" s --name n --from start --change --ack-every 1 --exec -- echo '{version}'
    named=$CLIENT
    wait_for 60 has_lines stranger 2
    wait_for 60 has_lines unnamed 2
    wait_for 60 has_lines named 2
    wait_for 60 is_caught_up n
    kill_server
    esdb-append -q -S "$first,$(<second)" -t A --no-data s
    wait_for 60 is_caught_up n
    wait_for 60 grep -qx "$(esdb-read s -r -1 --jq .position)" unnamed
    kill "$named" "$unnamed"
    wait "$named"
    wait "$unnamed"
    assert_equal "$(xargs <named)" '0 1 2'
    status=0
    wait "$stranger" || status=$?
    assert_equal "$status $(tail -n 1 stranger.err)" "2 esdb-tail: $(<third): is another store than $first was"
}

@test "subscriptions and imports end when the next address has an older copy" {
    needs_built esdb-httpd
    local name pids=() statuses=()
    events 2 s | esdb-append -q
    for name in printing running; do esdb-sub create $name s; done
    esdb-backup -q backup
    esdb-backup -q restore backup restored
    in_background second esdb-httpd -S restored --listen 127.0.0.1:0
    start_server
    wait_for 60 test -s second
    in_background printing esdb-tail -S "$URL,$(<second)" --name printing
    pids+=("$CLIENT")
    in_background running esdb-tail -S "$URL,$(<second)" --name running --exec -- echo '{version}'
    pids+=("$CLIENT")
    mkfifo input
    esdb-append -S "$URL,$(<second)" --timeout 60s --lines -t A s <input >receipts 2>receipts.err 3>&- &
    pids+=($!)
    CLIENTS+=($!)
    exec 4>input
    echo lost >&4
    wait_for 60 test -s receipts
    wait_for 60 has_lines printing 3
    wait_for 60 has_lines running 3
    events 9 s | esdb-append -q -S restored
    kill_server
    echo later >&4
    exec 4>&-
    for name in printing running; do wait_for 60 grep -q 'another history' $name.err; done
    for name in "${pids[@]}"; do
        status=0
        wait "$name" || status=$?
        statuses+=("$status")
    done
    # A proxy's 502 does not say whether the first server got the frame.
    assert_equal "${statuses[*]}" "9 9 $(is_proxied && echo 10 || echo 9)"
    assert_equal "$(lines_of printing) $(lines_of running) $(esdb-read -S restored s --count)" '3 3 11'
    grep -q 'is missing; the store may have been restored' receipts.err
}

@test "a checkpoint never passes what the client has not written" {
    events 5000 s | esdb-append -q
    start_server
    mkfifo pipe
    in_background pipe esdb-tail -S "$URL" s --name n --once --ack-every 100
    exec 4<pipe
    read -r <&4
    freeze "$CLIENT"
    esdb-stat -S "$URL" >/dev/null
    kill -KILL "$CLIENT"
    cat <&4 >out
    wait_for 60 metric http_tools_running 0
    [ "$(esdb-sub info n | jq .checkpoint)" -le $(($(lines_of out) + 1)) ]
    proxy cut:300 pass
    esdb-sub seek n start
    esdb-tail -S "$PROXY" --name n --once 2>/dev/null | sort -u | cmp - <(esdb-read s | sort)
}

@test "a signal lets a command finish, and saves the checkpoint" {
    events 3 s | esdb-append -q
    start_server
    mkfifo go
    in_background out esdb-tail -S "$URL" s --name n --exec -- sh -c 'echo {version}; read -r _ <go'
    wait_for 60 test -s out
    kill "$CLIENT"
    echo >go
    wait "$CLIENT"
    assert_equal "$(<out)$(<out.err) $(esdb-sub info n | jq -c '[.checkpoint, .held]')" '0 [1,false]'
}

@test "a reader may pause for longer than the server's time-out" {
    seq -f '%01000g' 30000 | esdb-append -q --lines -t A s
    start_server --timeout 1s
    assert_equal "$(esdb-read -S "$URL" s | { read -r; sleep 3; lines_of; })" 29999 # sleep: a slow reader is the input
}

# bats test_tags=connection
@test "a proxy that refuses connections is named as a possible cause" {
    start_server
    stop_server
    http_proxy=$URL no_proxy='' NO_PROXY='' run -6 esdb-append -S "$URL" --timeout 1ms -t A --no-data s
    assert_output --partial 'Connection refused (http_proxy is set, so this may concern the proxy)'
    https_proxy=$URL run -6 esdb-append -S "$URL" --timeout 1ms -t A --no-data s
    refute_output --partial proxy
}

@test "followers continue when their store is replaced by one of the same history, and end with 9 at another" {
    local name pids=() names=(plain running named)
    events 2 s | esdb-append -q
    esdb-sub create named s
    esdb-backup -q --copy old
    start_server
    in_background plain esdb-tail -S "$URL" s --from start
    pids+=("$CLIENT")
    in_background running esdb-tail -S "$URL" s --from start --exec -- echo '{version}'
    pids+=("$CLIENT")
    in_background named esdb-tail -S "$URL" --name named
    pids+=("$CLIENT")
    for name in "${names[@]}"; do wait_for 60 has_lines "$name" 2; done
    wait_for 60 is_caught_up named
    esdb-backup -q --copy same
    esdb-backup -q restore same restored
    mv "$ESDB_STORE" first
    mv restored "$ESDB_STORE"
    esdb-append -q -t Later --no-data s
    wait_for 60 grep -qx 2 running
    for name in plain named; do wait_for 60 grep -q Later $name; done
    assert_equal "$(lines_of plain)" 3
    esdb-append -q -t Last --no-data s
    wait_for 60 grep -qx 3 running
    for name in plain named; do wait_for 60 grep -q Last $name; done
    esdb-backup -q restore old restored
    events 20 s | esdb-append -q -S restored
    mv "$ESDB_STORE" second
    mv restored "$ESDB_STORE"
    for name in "${names[@]}"; do wait_for 60 grep -q 'another history' "$name.err"; done
    for name in "${pids[@]}"; do
        status=0
        wait "$name" || status=$?
        assert_equal "$status" 9
    done
}

@test "an import that skips bad events does not deny those whose outcome is unknown" {
    start_server
    proxy 502
    run_split esdb-append -S "$PROXY" --timeout 100ms -q --on-error skip s < <(printf 'bad\n{"event_type":"A"}\n')
    assert_failure 10
    assert_equal "$(tail -n 2 <<<"$stderr")" 'esdb-append: the lines that were read from the pipe are dropped, unless they were stored
esdb-append: 0 events written and perhaps more, 1 bad event skipped'
}

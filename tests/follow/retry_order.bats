#!/usr/bin/env bats
# shellcheck disable=SC2016 # commands expand their own variables
# With --park stream or stop, a retry keeps its place, wherever the checkpoint is and whatever the selector says now.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store
}

# put STREAM…: one event for each, at positions 0, 1, …; .data.n is that position.
put() {
    printf '%s\n' "$@" | jq -Rnc '[inputs] | to_entries[] | {stream_id: .value, event_type: "A", data: {n: .key}}' | esdb-append -q
}

parked() { esdb-sub parked list m --json | jq .position | xargs; }
has_parked() { [ "$(parked 2>/dev/null)" = "$1" ]; }

# next_run_has 'POSITION…' OPTION…: in this order, and a dry run shows the same.
next_run_has() {
    assert_equal "$(esdb-tail --name m --once --dry-run "${@:2}" | jq .position | xargs)" "$1"
    assert_equal "$(esdb-tail --name m --once "${@:2}" | jq .position | xargs)" "$1"
}

# stop_once_parked 'POSITION…': the events of stream a are parked, and that of b stays unfinished.
stop_once_parked() {
    esdb-tail --name m a b --exec --workers 4 --park stream --retries 0 --stop-timeout 1ms -- \
        sh -c '[ "$ESDB_STREAM_ID" = a ] || exec tail -f /dev/null; false' 2>/dev/null 3>&- &
    wait_for 60 has_parked "$1"
    kill $!
    wait $! || true
}

# Parks all events, marks them, and lets the next run read them again, with a selector that rejects those at odd positions.
replay_marked() {
    run -123 esdb-tail --name m a b "$@" --park event --once --exec --retries 0 -- false
    esdb-tail --name m a b "$@" --change --select '.data.n % 2 == 0' --once
    esdb-sub parked retry m --every
    esdb-sub seek m start
}

@test "events that are marked after a clean stop come in the order of their stream" {
    put a b a a
    stop_once_parked '0 2 3'
    esdb-sub parked retry m 0 2
    next_run_has '0 1 2 3'
}

@test "the retry of an event after the checkpoint brings those that were parked behind it" {
    put b a a a
    stop_once_parked '1 2 3'
    esdb-sub parked retry m 1
    next_run_has '0 1 2 3'
    assert_empty_stdout esdb-sub parked list m
}

@test "a retry waits for an earlier event of its stream that awaits its next attempt" {
    put a a b
    esdb-tail --name m a b --select 'if .data.n == 1 then error else true end' --exec --workers 4 --park stream \
        --retries 1000000 --backoff 1s --backoff-max 1s -- \
        sh -c '[ -e up ] || { touch "failed-$ESDB_STREAM_ID"; exit 1; }; echo "$ESDB_VERSION" >>"$ESDB_STREAM_ID"' 2>/dev/null 3>&- &
    wait_for 60 test -e failed-a -a -e failed-b
    wait_for 60 has_parked 1
    touch up
    esdb-sub parked retry m 1
    wait_for 60 grep -qs 0 a
    wait_for 60 has_parked ''
    kill $!
    wait $! || true
    assert_equal "$(xargs <a)" '0 1'
}

@test "in the replay of a group, a retry that is no longer selected keeps its place, and leaves no stream blocked" {
    put a a a a b b b
    replay_marked --group
    esdb-tail --name m --group --once --park stream --exec --workers 3 -- sh -c 'echo "$ESDB_VERSION" >>"$ESDB_STREAM_ID"'
    assert_equal "$(xargs <a), $(xargs <b)" '0 1 2 3, 0 1 2'
    assert_empty_stdout esdb-sub parked list m
}

@test "such a retry keeps its place with --park stop, with a limit, and with a queue" {
    put a a a b a b a
    replay_marked
    next_run_has '0 1' --limit 2 --park stop --exec -- cat
    next_run_has '2 3 4' --limit 3 --warn-at 1000
    next_run_has '5 6'
}

@test "a dry run knows that a retry would be parked behind an event on which the selector fails" {
    put a a
    run -123 esdb-tail --name m a --from pos:1 --park stream --once --exec --retries 0 -- false
    esdb-tail --name m a --change --select 'if .data.n == 0 then error else true end' --once
    esdb-sub parked retry m 1
    esdb-sub seek m start
    next_run_has ''
    assert_equal "$(parked)" '0 1'
}

@test "a retry waits for earlier events of its stream that were read past" {
    { events 1500 a; events 1 b; } | esdb-append -q
    esdb-sub create m a b --select 'if .position == 1499 then error else true end'
    esdb-tail --name m --park stream --limit 1 --exec -- true
    start_server
    take() { curl -fsS -X POST "$URL/subscriptions/m/take?client=$1&limit=$2" | jq .position | xargs; }
    assert_equal "$(take first 1)" 1
    assert_equal "$(take second 2)" 1500
    assert_equal "$(parked)" 1499
    esdb-sub parked retry m 1499
    assert_equal "$(take second 1)" ''
    assert_equal "$(take first 1000) $(take first 1000)" "$(seq 2 1499 | xargs)"
}

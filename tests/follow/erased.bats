#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in scripts and names of system streams; $stderr is set by run_split
# An event that is erased while a subscription runs is neither delivered nor parked.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# put STREAM N [PADDING]: events with the ids STREAM.1 ... STREAM.N, and secret-STREAM-N in their data.
put() {
    seq "$2" | jq -c --arg s "$1" --argjson size "${3:-1}" \
        '{event_id: "\($s).\(.)", event_type: "T", data: {x: "secret-\($s)-\(.)", padding: ("x" * $size)}}' | esdb-append -q "$1"
}

is_nowhere() { ! grep -rqa "$1" store; }

@test "a later event is not given to a command" {
    put a 3
    put b 1
    run_split esdb-tail --name m --all --once --exec -- sh -c \
        '[ $ESDB_POSITION != 0 ] || { esdb-scavenge -q --erase a.3; esdb-stream delete --hard --confirm b b; }; jq -r .event_id'
    assert_equal "$status $output" $'0 a.1\na.2'
}

@test "lines that wait for a loop are taken back" {
    put a 4 100000 # more than a pipe holds
    esdb-tail --name m a --once --window 4 --exec-loop -- python3 -c '
import json, subprocess, sys
subprocess.run(["esdb-scavenge", "-q", "--erase", "a.3"], check=True)
for line in sys.stdin:
    print(json.loads(line)["event_id"], file=sys.stderr)
    print("ok", flush=True)' 2>got
    assert_equal "$(xargs <got)" 'a.1 a.2 a.4'
}

@test "it is not retried" {
    put a 1
    run_split esdb-tail --name m a --once --backoff 1ms --exec -- sh -c 'echo run; esdb-scavenge -q --erase a.1; exit 1'
    assert_equal "$status $output" '0 run'
}

@test "it is not parked, nor is a link's copy of it, or an event of a stream that was permanently deleted" {
    put a 1
    put b 1
    put c 1
    esdb-link create copies c --jq .
    esdb-link run --once
    for pair in 'a esdb-scavenge -q --erase a.1' 'b esdb-stream delete --hard --confirm b b' '$link:copies esdb-scavenge -q --erase c.1'; do
        name=${pair%% *}
        run_split esdb-tail --name "of-$name" "$name" --once --retries 0 --exec -- sh -c "${pair#* }; cat >&2; exit 1"
        assert_equal "$status" 0
        assert_regex "$stderr" 'is not parked: the event no longer exists'
        assert_equal "$(esdb-sub info "of-$name" | jq -c '[.lag, .parked_ever]')" '[0,0]'
    done
    is_nowhere secret-a-1
    is_nowhere secret-c-1
}

@test "a loop's standard error is parked only if the child has seen no other event" {
    put a 1
    put b 1
    loop='while read -r e; do echo "$e" >&2; case $e in *secret-b*) exit 1 ;; *) echo ok ;; esac; done'
    run -123 esdb-tail --name first --all --once --retries 0 --window 1 --exec-loop -- sh -c "$loop"
    run -123 esdb-tail --name again --all --once --retries 1 --backoff 1ms --window 1 --exec-loop -- sh -c "$loop"
    assert_equal "$(esdb-sub parked list first | jq .stderr)" null
    assert_regex "$(esdb-sub parked list again | jq .stderr)" secret-b-1
    esdb-scavenge -q --erase a.1
    is_nowhere secret-a-1
}

@test "nor is one that is erased in a store which has just replaced this one" {
    put a 2
    run_split esdb-tail --name m a --exec -- sh -c '[ $ESDB_POSITION != 0 ] ||
        { esdb-backup -q backup && mv store old && esdb-backup restore -q backup store && esdb-scavenge -q --erase a.2; }; jq -r .event_id'
    assert_equal "$status $output" '6 a.1'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # commands expand their own variables; run sets stderr
# A clean stop repeats no event that was handled ahead of an unfinished one, or esdb says that it does.
load ../lib/load
load ../lib/http

# The streams o0 to o7 have one event each, at the position of their number. Those with an odd number have the type Odd.
setup() {
    esdb_setup
    new_store store --segment-size 64K
    for n in 0 1 2 3 4 5 6 7; do events 1 "o$n" $n; done | esdb-append -q
}

positions() { jq .position | sort -n | xargs; }
has_handled() { [ "$(lines_of handled)" -ge "$1" ]; }

# stop_after COUNT OPTION…: runs esdb-tail until its command has written this many lines to the file handled.
stop_after() {
    : >handled
    esdb-tail --backoff 1h --name "${@:2}" 2>said 3>&- &
    local tail=$!
    wait_for 60 has_handled "$1"
    kill $tail
    wait $tail
}

# Closes the segment first, so that the old states of the subscription are removed.
scavenge() {
    for _ in 1 2 3 4 5 6; do printf '{"event_type":"x","data":"%015000d"}\n' 0 | esdb-append -q filler; done
    esdb-scavenge -q
    assert_equal "$(esdb-read '$sub:m' --count)" 1
}

ALL_BUT_1='grep -v "\"position\":1," >>handled'

# acknowledge 'POSITION…' NAME OPTION…: the others stay without an answer.
acknowledge() {
    run_split esdb-tail --ack stdin --name "${@:2}" < <(xargs -n 1 <<<"$1")
    assert_equal "$status" 9
}

# next_run_has 'POSITION…' NAME OPTION…: and a dry run shows the same.
next_run_has() {
    assert_equal "$(esdb-tail --dry-run --name "${@:2}" | positions)" "$1"
    assert_equal "$(esdb-tail --once --name "${@:2}" | positions)" "$1"
}

# bats test_tags=quick
@test "workers, batches and windows repeat nothing after SIGTERM" {
    stop_after 7 workers 'o*' --workers 4 --exec -- sh -c "$ALL_BUT_1"
    assert_equal "$(<said)" ''
    next_run_has 1 workers

    stop_after 6 batches 'o*' --workers 2 --batch 2 --exec -- \
        sh -c 'lines=$(cat); case $lines in *\"position\":1,*) exit 1 ;; esac; echo "$lines" >>handled'
    next_run_has '0 1' batches

    stop_after 8 window 'o*' --window 8 --exec-loop -- \
        sh -c 'while read -r e; do case $e in *\"position\":1,*) echo fail ;; *) echo ok ;; esac; echo >>handled; done'
    next_run_has 1 window
}

@test "by address, workers repeat nothing after SIGTERM" {
    start_server
    stop_after 7 m 'o*' -S "$URL" --workers 4 --exec -- sh -c "$ALL_BUT_1"
    next_run_has 1 m -S "$URL"
}

@test "a reply behind a failed event of its stream does not count" {
    events 1 o1 | esdb-append -q
    stop_after 9 m 'o*' --window 9 --exec-loop -- \
        sh -c 'while read -r e; do case $e in *\"position\":1,*) echo fail ;; *) echo ok ;; esac; echo >>handled; done'
    next_run_has '1 8' m
}

@test "answers add up over several stops, outlast scavenges and another --park, and are counted once" {
    acknowledge '2 6' m 'o*'
    scavenge
    acknowledge '0 3' m --limit 3
    scavenge
    acknowledge 7 m
    scavenge
    assert_equal "$(esdb-tail --name m --once --park stream --exec -- cat | positions)" '1 4 5'
    next_run_has '' m
    esdb-sub info m | jq_true '.delivered == 8'
}

@test "an event that --select has parked after the checkpoint is not parked or reported again" {
    run esdb-tail --name m 'o*' --select 'if .data.n == 3 then error else true end' --ack stdin <<<4
    esdb-sub parked drop m 3
    run -0 esdb-tail --name m --dry-run
    run -0 esdb-tail --name m --once
    assert_equal "$(positions <<<"$output")" '0 1 2 5 6 7'
    assert_empty_stdout esdb-sub parked list m --json
}

@test "with --park stream, the retry of an event does not overtake an earlier one that was unfinished at the stop" {
    { events 1 o1; events 1 o2; } | esdb-append -q
    run -8 stop_after 8 m 'o*' --select 'if .position == 8 then error else true end' --park stream --workers 4 --exec -- sh -c "$ALL_BUT_1"
    esdb-sub parked retry m 8
    assert_equal "$(esdb-tail --name m --once --exec -- cat | jq .position | xargs)" '1 8'
    assert_empty_stdout esdb-sub parked list m --json
}

@test "a retry does not overtake an unfinished event if --park asks for order only after the stop" {
    { events 1 o1; events 1 o2; } | esdb-append -q
    run -8 stop_after 8 m 'o*' --select 'if .position == 8 then error else true end' --park event --workers 4 --exec -- sh -c "$ALL_BUT_1"
    esdb-sub parked retry m 8
    assert_equal "$(esdb-tail --name m --once --park stop --exec -- cat | jq .position | xargs)" '1 8'
    next_run_has '' m
}

# bats test_tags=quick
@test "a change of filter counts the handled events also beside one on which the old filter fails" {
    run_split esdb-tail --ack stdin --name m 'o*' --select 'if .position == 2 then error else true end' <<<$'1\n3'
    run_split esdb-tail --name m 'o*' --change --once
    assert_equal "$status $(positions <<<"$output")" '0 0 1 2 3 4 5 6 7'
    assert_regex "$stderr" 'm: 3 handled events after the checkpoint will be delivered again'
}

@test "a change of filter or a seek skips nothing, and says how many handled events come again" {
    for name in wider moved; do acknowledge '2 4 6' $name 'o*' -t Even; done
    acknowledge '1 2 3' narrower 'o*'
    acknowledge '1 3' other 'o*'

    run_split esdb-tail --name wider 'o*' --change --once --strict
    assert_equal "$status $(positions <<<"$output")" '0 0 1 2 3 4 5 6 7'
    assert_regex "$stderr" 'wider: 3 handled events after the checkpoint will be delivered again.*\[affected-consumers\]$'
    run_split esdb-tail --name narrower 'o*' -t Even --change --once
    assert_regex "$stderr" 'narrower: 1 handled event after'
    run_split esdb-tail --name other 'o*' -t Even --change --once
    assert_equal "$stderr" ''

    esdb-sub seek moved pos:3 --dry-run --json | jq_true '.skipped == 1 and .replayed == 2'
    run_split esdb-sub seek moved pos:3
    assert_regex "$stderr" 'moved: 2 handled events after'
    next_run_has '4 6' moved
}

@test "an undeletion repeats nothing if the stream has no event among the saved answers" {
    esdb-stream delete o0
    esdb-stream delete o7
    acknowledge '1 3 4' m 'o*'
    esdb-stream undelete o0 2>/dev/null
    esdb-stream undelete o7
    next_run_has '2 5 6 7' m
}

@test "an undeletion or a schema that makes the selector match more skips nothing" {
    esdb-stream delete o3
    acknowledge '2 4' undeleted 'o*'
    acknowledge 2 unrelated o0 o2
    esdb-stream undelete o3
    next_run_has '0 1 2 3 4 5 6 7' undeleted
    next_run_has 0 unrelated

    acknowledge '2 4' renamed 'o*' --upcast -t Even
    acknowledge '2 4' plain 'o*' -t Even
    acknowledge '2 4' unfiltered 'o*' --upcast
    esdb-schema register -q Even --renamed-from Odd --version 2
    next_run_has '0 1 2 3 4 5 6 7' renamed
    next_run_has '0 6' plain
    next_run_has '0 1 3 5 6 7' unfiltered
}

@test "over HTTP, a change and a seek say so in a header" {
    acknowledge '2 4' changed 'o*' -t Even
    acknowledge '2 4' moved 'o*'
    start_server
    expect 204 PUT '/subscriptions/changed?stream=o*&change'
    assert_file_contains headers 'changed: 2 handled events after'
    expect 200 POST '/subscriptions/moved/seek?to=start'
    assert_file_contains headers 'moved: 2 handled events after'
}

@test "the stop of a partition or a group says how many events come again, and keeps its status" {
    for option in --partition=1/1 --partition=1/2 --partition=2/2 --group; do
        name=m${option//[^a-z0-9]/}
        events 60 "t-$name" | esdb-append -q
        mapfile -t waiting < <(esdb-tail --name "$name" 'o*' "t-$name" $option --dry-run | jq .position)
        # All are acknowledged but the first, and the first of the long stream.
        first=$(esdb-read "t-$name" -n 1 | jq .position)
        answers=$(printf '%s\n' "${waiting[@]:1}" | grep -vx "$first")
        acknowledge "$answers" "$name" 'o*' "t-$name" $option
        again=$(esdb-tail --name "$name" $option --once | jq .position | grep -cxF "$answers")
        assert_regex "$stderr" "$name: warning: $again handled events? will be delivered again"
    done
    stop_after 7 stopped 'o*' --partition 1/1 --strict --workers 4 --exec -- sh -c "$ALL_BUT_1"
    assert_file_contains said 'stopped: warning: 6 handled events will be delivered again'
    assert_equal "$(esdb-read '$subacks:*' --system --count)" 0
}

#!/usr/bin/env bats
# A read that a decision rests on fails if it lacks removed events.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load
load ../lib/http

REMOVED='course-a: retention has removed events in the selected range'

# expire [OPTION…]: course-a loses the first two of its three events.
expire() {
    for stream in course-a course-a course-a other; do esdb-append -q -t Enrolled --tag x -d n=1 $stream; done
    esdb-scavenge -q --no-require-snapshot --before-version 2 "$@" course-a
}

# refuses TEXT ARGUMENT…: the read fails and leaves no condition, unless the loss is accepted.
refuses() {
    run_split esdb-read --seen seen "${@:2}"
    assert_equal "$status $output$(<seen)" '9 '
    [[ $stderr == "esdb-read: warning: $1"* ]] || fail "${*:2}: $stderr"
    assert_empty_stderr esdb-read --seen seen --no-warn removed-events "${@:2}"
    esdb-append -q --seen seen </dev/null
}

@test "a read with --seen fails on events that retention has destroyed, and one without it does not" {
    expire
    local answer
    for answer in --count '--sum .data.n' '--count-by type' --first '-r -n 3' '--from 1' '--count -n 3' --json; do
        # shellcheck disable=SC2086
        refuses "$REMOVED" --all -t Enrolled --tag x $answer
    done
    assert_empty_stderr esdb-read --all --count
    assert_empty_stderr esdb-read --all --sum .data.n
    assert_empty_stderr esdb-read --all
}

@test "--seen is silent if the removed events cannot change the answer" {
    expire --archive
    assert_empty_stderr esdb-read --seen seen other --count
    assert_empty_stderr esdb-read --seen seen --all --from 2
    assert_empty_stderr esdb-read --seen seen --all -r -n 2
    assert_empty_stderr esdb-read --seen seen --all --any
    assert_empty_stderr esdb-read --seen seen --all --count -n 2
    assert_empty_stderr esdb-read --seen seen --all --count
    assert_output 4
    esdb-stream delete course-a
    assert_empty_stderr esdb-read --seen seen --all --count
}

@test "--seen fails on a truncation" {
    events 2 s | esdb-append -q
    esdb-stream truncate --before 1 s
    refuses 's: events before version 1 were truncated' s --count
}

@test "the failure reaches clients over HTTP" {
    expire
    start_server
    local path
    for path in '/events?tag=x' '/events?tag=x&count' '/events?sum=.data.n' '/streams/course-a?tag=x' '/streams/course-a?count'; do
        expect 409 GET "$path&seen"
        assert_output --partial "$REMOVED"
        expect 200 GET "$path"
        refute grep -qi '^Esdb-Message' headers
    done
    expect 200 GET '/events?reverse&limit=1&seen'
    refute grep -qi '^Esdb-Message' headers
    refuses "$REMOVED" -S "$URL" --all --count
}

at_terminal() { script -qec "$1" /dev/null </dev/null; }

@test "statistics of what is left are silent, at a terminal too, but fail with --strict" {
    expire
    start_server
    local store answer
    for store in "$ESDB_STORE" "$URL"; do
        for answer in --count --sum=.data.n --count-by=type; do
            assert_empty_stderr esdb-read -S "$store" course-a $answer
            run -9 esdb-read -S "$store" course-a $answer --strict
            run -0 at_terminal "esdb-read -S $store course-a $answer"
            refute_output --partial retention
        done
    done
    assert_empty_stderr esdb-read course-a --count --strict --since "$(esdb-read course-a --jq .epoch_us)"
}

@test "a hint's sample and the search for a limit add nothing to a warning" {
    printf 'gone\ntook 1\nother\ntook 2\n' | esdb-append -q --lines -t Line job
    esdb-scavenge -q --no-require-snapshot --before-version 1 job
    run -0 esdb-read job --parse 'took <ms>' --select '(.data.ms | numbers) < 5' --explain
    assert_output --partial '--parse: 1 line did not match'
    run -0 esdb-read job --parse 'took <ms>' --seen seen -r -n 2
    assert_output --partial '--parse: 1 line did not match'
}

@test "with --log-time, the advice is not a later range, which would not help after a bulk import" {
    printf '2024-03-0%d 10:00:00\n' 1 2 | esdb-append -q --lines -t Line job
    esdb-scavenge -q --no-require-snapshot --before-version 1 job
    run -9 esdb-read job --log-time .data --since 2024-03-02 --count --strict
    assert_output --partial 'add --no-warn removed-events'
}

@test "fail-if is silent if the removed events cannot change the outcome" {
    expire
    start_server
    for parameters in after=1 fail-if-stream=other; do
        expect 200 POST "/streams/new?strict&$parameters" --url-query 'fail-if=[{"tags":["y"]}]' --json '{"event_type":"T"}'
    done
    run -0 curl -si "$URL/streams/new?strict" --url-query 'fail-if=[{"tags":["x"]}]' --json '{"event_type":"T"}'
    assert_output --partial '"exit_status":3'
    refute_output --partial removed-events
}

NAME_STREAMS='name the streams that you need'

# book STATUS PARAMETERS: a strict append with a condition that no event matches.
book() {
    expect "$1" POST "/streams/new?strict&$2" --url-query 'fail-if=[{"types":["Enrolled"],"tags":["y"]}]' --json '{"event_type":"T"}'
}

@test "a filter cannot rule out removed events, so the message says to name the streams, which helps" {
    expire
    run -9 esdb-read --strict --all -t Enrolled --since -1d
    assert_output --partial "$NAME_STREAMS"
    assert_empty_stderr esdb-read --strict other -t Enrolled --since -1d
    run -9 esdb-read --strict course-a -t Enrolled --since -1d
    refute_output --partial "$NAME_STREAMS"
    start_server
    book 409 after=-1
    grep -q "$NAME_STREAMS" body
    book 200 fail-if-stream=other
}

@test "fail-if finds the removals of its streams, whether few or many of them were deleted" {
    expire
    for _ in 1 2; do esdb-append -q -t Enrolled --tag x --no-data cut; done
    esdb-stream truncate --before 1 cut
    start_server
    for n in 1 2 3; do
        esdb-append -q -t T --no-data course-old-$n
        esdb-stream delete course-old-$n
        book 200 'fail-if-stream=course-old-*'
        book 200 'fail-if-stream=c*-1&fail-if-stream=course'
        book 409 'fail-if-stream=course-*'
        grep -q "$REMOVED" body
        book 409 'fail-if-stream=course-old-*&fail-if-stream=cut'
        grep -q 'cut: events before version 1 were truncated' body
    done
}

# Prints how often an append with a condition on the orders reads from the log.
reads_of_append() {
    strace -f -y -o trace -e trace=pread64 "$REPO/tests/python/bin/python3" - <<'END' && grep -c '\.log>' trace
from libesdb import NewEvent, Query, Store
with Store("devices") as store:
    store.append("order-1", NewEvent("Placed"), fail_if=Query("order-*", tags="x"))
END
}

@test "a deleted stream does not make fail_if read the removals of other streams" {
    local before after
    new_store devices --segment-size 256K
    for _ in 1 2; do seq -f '{"stream_id":"device-%.0f","event_type":"Seen"}' 5000; done | esdb-append -q --batch 500
    esdb-append -q -t Placed --no-data order-0
    esdb-stream set --max-count 1 'device-*'
    esdb-scavenge -q
    before=$(reads_of_append)
    esdb-stream delete order-0
    after=$(reads_of_append)
    assert [ "$after" -lt $((2 * before)) ]
}

#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# A read includes the archived events that it selects, opens no archive that it does not need, and fails if it cannot be whole.
load ../lib/load
load ../lib/http

# Of the ten payments e1 to e10, at positions 0 to 9, seven are archived in ./cold. The stream "fresh" has lost nothing.
setup() {
    esdb_setup
    new_store store
    seq 10 | sed 's/.*/{"event_id":"e&","event_type":"Paid","data":{"n":&}}/' | esdb-append -q account
    esdb-append -q -t Opened --no-data fresh
    mkdir cold
    esdb-stream set --max-count 3 --archive=cold account
    esdb-scavenge -q
}

# answers OUTPUT COMMAND…
answers() {
    run_split "${@:2}"
    assert_equal "${*:2}: $status $output $stderr" "${*:2}: 0 $1 "
}

refuses() {
    run_split "$@"
    assert_equal "$*: $status $output" "$*: 9 "
}

# Of the five lines of "log", at positions after those of setup(), retention destroys three.
destroy() {
    seq 5 | esdb-append -q --lines -t Line log
    esdb-stream set --max-count 2 log
    esdb-scavenge -q
}

# bats test_tags=quick
@test "every kind of read includes archived events, unless it has --no-archive" {
    answers '{"count":10,"sum":55}' esdb-read account --sum .data.n
    answers '{"count":3,"sum":27}' esdb-read account --sum .data.n --no-archive
    answers 11 esdb-read --all --count
    answers 1 esdb-read account --first --jq .data.n
    answers "$(seq 10 -1 7)" esdb-read account -r -n 4 --jq .data.n
    answers 2 esdb-read --id e1 --id e10 --count
    answers '' esdb-read account --select '.data.n == 2' --any
    answers 4 esdb-read account --as-of 3 --count
    answers 9 esdb-read account --from 1 --count --seen seen
    answers 3 esdb-read account --from 1 --count --no-archive
    run -2 esdb-read account --with-archive --no-archive
}

@test "while the archives are away, only a read that needs them fails" {
    mv cold away
    answers 1 esdb-read fresh --count
    answers "$(seq 10 -1 8)" esdb-read account -r -n 3 --jq .data.n
    answers 4 esdb-read --all --from 7 --count
    answers 3 esdb-read account --versions 7.. --count
    answers 1 esdb-read --id e9 --count
    answers '' esdb-read account --any
    answers 3 esdb-read account --count --no-archive
    run -9 esdb-read account --count
    run -9 esdb-read account -r -n 4
    run -9 esdb-read --id e9 --id e1
    run -9 esdb-read account --select '.data.n == 2' --any
}

@test "a line in the log inherits its time from an archived line outside the range" {
    printf '%s\n' '2024-03-05 10:00:00 failed' '  at main' | esdb-append -q --lines -t Line app
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive app
    TZ=UTC answers 1709632800000000 esdb-read app --log-time .data --versions 1.. --jq .logged_us
}

@test "notices of erasures are read along with archived events, and an erased event stays away" {
    esdb-scavenge -q --erase e2
    run -0 esdb-read account --erasures -R --jq .event_type
    assert_equal "$(sort <<<"$output" | uniq -c | xargs)" '1 $event-erased 9 Paid'
    answers 0 esdb-read --id e2 --count
    esdb-stream delete account
    answers 1 esdb-read --all --count
}

@test "destroyed events fail a start or a decision that reaches them, and no other question" {
    destroy
    answers 2 esdb-read log --count
    run -9 esdb-read log --count --strict
    answers 2 esdb-read log --until now --count
    answers 2 esdb-read log --versions 3.. --count
    answers 5 esdb-read log --since -1d -r -n 1 -o data
    answers '' esdb-read log --since -1d --any
    answers 10 esdb-read account --since -1d --count
    refuses esdb-read log --since -1d --count
    assert_regex "$stderr" 'log: retention has removed events.*\[removed-events\]'
    refuses esdb-read log --from 1
    answers 2 esdb-read log --from 0 --count
    refuses esdb-read log --versions 2..
    refuses esdb-read log --since -1d --no-archive
    refuses esdb-read log --seen seen
    assert [ ! -s seen ]
    answers 2 esdb-read log --since -1d --count --no-warn removed-events
}

@test "a follower does not pass over archived or destroyed events" {
    destroy
    answers "$(seq 10)" esdb-tail account --until-end --from start --jq .data.n
    answers "$(seq 10)" esdb-tail account --until-end --jq .data.n
    refuses esdb-tail log --until-end --since -1d
    answers "$(seq 8 10)" esdb-tail account --until-end --from start --no-archive --jq .data.n
    answers "$(seq 8 10)" esdb-tail account --until-end -n 3 --jq .data.n
    answers "$(seq 3)" esdb-tail account --limit 3 --jq .data.n
    answers "$(seq 4 5)" esdb-tail log --until-end --from start -o data
}

@test "the server reads archives, and lets no cache keep such an answer" {
    destroy
    start_server
    answers 10 esdb-read -S "$URL" account --count
    answers 3 esdb-read -S "$URL" account --count --no-archive
    for target in /streams/account '/events?type=Paid' '/streams/account?seen'; do
        expect 200 GET "$target"
        assert_equal "$(jq -s length body)" 10
    done
    expect 200 GET /streams/account
    assert_equal "$(header Cache-Control)" no-store
    expect 200 GET '/streams/account?no-archive'
    assert_equal "$(jq -s length body)" 3
    expect 200 GET '/streams/account?versions=7..'
    expect 304 GET '/streams/account?versions=7..' -H "If-None-Match: $(header ETag)"
    expect 200 GET /streams/log
    expect 409 GET '/streams/log?since=-1d'
    expect 409 GET '/streams/log?seen'
    expect 200 GET '/streams/log?since=-1d&no-warn=removed-events'
    expect 200 GET '/streams/account?follow&until-end&from=start'
    assert_equal "$(jq -s length body)" 10
    expect 200 GET '/streams/account?follow&until-end&from=start&no-archive'
    expect 409 GET /ds/account
    expect 200 GET '/ds/account?no-archive'
    expect 200 GET '/ds/account?offset=-1&no-archive' # the advice for an offset before archived events
    expect 200 GET /ds/log
    mv cold away
    expect 409 GET /streams/account
    expect 200 GET '/streams/account?reverse&limit=3'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-httpd: pull subscriptions with streams that are far behind, and with workers that die.
load ../lib/load
load ../lib/http

S=/subscriptions/work

# takes QUERY POSITIONS
takes() {
    expect 200 POST "$S/take?$1"
    assert_equal "$(jq .position body | xargs)" "$2"
}

# Positions 0 to 2999 are of job-big, and a holds the first. 3000 and 3001 are of job-small.
hold_a_busy_stream() {
    seq 3000 | esdb-append -q --lines -t Job job-big
    seq 2 | esdb-append -q --lines -t Job job-small
    start_server
    expect 201 PUT "$S?stream=job-*"
    takes 'client=a&limit=1&lease=1h' 0
}

@test "a busy stream does not hold up the others, and stays in order" {
    hold_a_busy_stream
    takes client=b '3000 3001'
    expect 409 POST "$S/ack?client=b&position=2000"
    expect 204 POST "$S/ack?client=b&position=3001,3000"
    expect 204 POST "$S/ack?client=b&position=3000"
    esdb-append -q -t Job --no-data job-big
    last=$(esdb-read job-big --reverse -n 1 | jq .position)
    takes client=b ''
    expect 204 POST "$S/ack?client=a&position=0"
    takes 'client=b&limit=10000' "$(seq 2999 | xargs) $last"
}

@test "what was acknowledged behind a busy stream stays so after kill -9, and the busy stream loses nothing" {
    hold_a_busy_stream
    takes client=b '3000 3001'
    expect 204 POST "$S/ack?client=b&position=3001"
    # Versions that know no lanes must not take the record for theirs.
    assert_equal "$(esdb-read '$subacks:work' | jq -c '.data | [.until, .before, .lanes[0][1]]')" '[null,3002,1001]'
    kill_server
    start_server
    expect 409 POST "$S/ack?client=b&position=2000"
    expect 204 POST "$S/ack?client=b&position=3001"
    takes 'client=a&limit=2' '0 1'
    expect 204 POST "$S/ack?client=a&position=1"
    kill_server
    start_server
    takes 'client=a&limit=10000' "0 $(seq 2 3000 | xargs)"
}

@test "the checkpoint stays before the events of a busy stream that were read past" {
    hold_a_busy_stream
    takes client=b '3000 3001'
    expect 204 POST "$S/ack?client=b&position=3000,3001"
    takes 'client=a&limit=1000' "$(seq 1000 | xargs)"
    expect 204 POST "$S/ack?client=a&position=$(seq -s , 0 1000)"
    stop_server
    assert_equal "$(esdb-tail --name work --once | jq -s ".[0].position")" 1001
}

@test "events of a busy stream that were erased or removed meanwhile are not delivered" {
    hold_a_busy_stream
    takes client=b '3000 3001'
    takes 'client=a&limit=1000' "$(seq 1000 | xargs)"
    esdb-scavenge -q --keep 3 --no-require-snapshot --ignore-subscriptions job-big
    takes client=a '2997 2998 2999'
    assert_regex "$(header Esdb-Message)" 'job-big: retention removed events up to version 2996'
}

@test "after two expired leases, events are handed out alone" {
    for stream in job-1 job-2 job-3; do esdb-append -q -t Job --no-data $stream; done
    start_server
    expect 201 PUT "$S?stream=job-*"
    for _ in 1 2; do # each event is taken once in each round
        taken=0
        while [ $taken -lt 3 ]; do
            expect 200 POST "$S/take?client=dying&lease=1h&wait=60s"
            taken=$((taken + $(wc -l <body)))
        done
        expect 204 POST "$S/lease?client=dying&lease=1ms"
    done
    takes 'client=a&wait=60s' 0
    takes 'client=b&wait=60s' 1
    takes 'client=c&wait=60s&limit=1' 2
    esdb-append -q -t Job --no-data job-4
    takes client=b ''
    expect 204 POST "$S/ack?client=b&position=1"
    expect 200 POST "$S/take?client=b"
    assert_json .stream_id job-4
}

# bats test_tags=connection
@test "a second server says at once that it cannot serve the subscription" {
    esdb-append -q -t Job --no-data job-1
    start_server
    expect 201 PUT $S
    takes client=a 0
    CLIENTS+=("$SERVER")
    start_server
    expect 503 POST "$S/ack?client=a&position=0"
    assert_regex "$output" 'all requests for a subscription must reach one server'
}

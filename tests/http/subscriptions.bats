#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-httpd: durable subscriptions.
load ../lib/load
load ../lib/http

S=/subscriptions/mailer

# Positions 0 to 5, of the streams a and b in turn, and a subscription to them.
subscribe() {
    for n in 0 1 2; do events 1 a $n; events 1 b $n; done | esdb-append -q
    start_server
    expect 201 PUT "$S?stream=a&stream=b"
}

# takes QUERY POSITIONS
takes() {
    expect 200 POST "$S/take?$1"
    assert_equal "$(jq .position body | xargs)" "$2"
}

@test "creating is idempotent, and another selector needs change" {
    subscribe
    expect 204 PUT "$S?stream=a&stream=b&from=end"
    takes 'client=x&limit=1' 0
    assert_output "$(esdb-read a -n 1)"
    expect 409 PUT "$S?stream=b"
    expect 204 PUT "$S?stream=b&change&from=2"
    takes client=x '3 5'
    expect 400 PUT '/subscriptions/other?match=x'
    expect 404 POST /subscriptions/other/take
}

# bats test_tags=quick
@test "clients share a subscription, each stream in order" {
    subscribe
    takes limit=1 0
    first=$(header Esdb-Client)
    takes client=y '1 3 5'
    takes 'client=z&lease=1h' ''
    expect 409 POST "$S/ack?client=z&position=0"
    assert_json .positions '[0]'
    expect 204 POST "$S/ack?client=$first&position=0"
    expect 204 POST "$S/ack?client=$first&position=0"
    takes client=z '2 4'
    expect 204 POST "$S/ack?client=y&position=5,1&position=3"
    expect 204 POST "$S/ack?client=z&position=2,4"
    expect 200 GET "$S/lag"
    assert_json .lag 0
}

@test "events acknowledged out of order do not come again after kill -9" {
    subscribe
    takes client=x '0 1 2 3 4 5'
    expect 204 POST "$S/ack?client=x&position=1,4"
    kill_server
    start_server
    takes 'client=x&limit=2' '0 2'
    expect 204 POST "$S/ack?client=x&position=2"
    kill_server
    start_server
    expect 204 POST "$S/ack?client=x&position=4"
    takes client=y '0 3 5'
}

@test "after a seek, acknowledged events come again" {
    subscribe
    takes client=x '0 1 2 3 4 5'
    expect 204 POST "$S/ack?client=x&position=1,4"
    expect 200 POST "$S/seek?to=start"
    takes client=x '0 1 2 3 4 5'
    expect 204 POST "$S/ack?client=x&position=3"
    kill_server
    esdb-sub seek mailer start
    start_server
    takes client=x '0 1 2 3 4 5'
    expect 200 DELETE $S
    expect 404 POST "$S/take"
}

@test "a client that is gone gives its events back after its lease" {
    subscribe
    expect 204 PUT "$S?stream=a&change"
    takes 'client=x&lease=1&limit=1' 0
    takes 'client=y&wait=60s&limit=1' 0
    expect 409 POST "$S/ack?client=x&position=0"
    expect 204 POST "$S/lease?client=y&lease=0"
    takes 'client=z&limit=1' 0
}

@test "a refused event comes again before later ones of its stream, whose acknowledgement does not count" {
    subscribe
    takes client=x '0 1 2 3 4 5'
    expect 204 POST "$S/refuse?client=x&position=0&reason=later"
    expect 409 POST "$S/ack?client=x&position=1,2,3,4,5"
    assert_json .positions '[2,4]'
    takes 'client=x&wait=60s' 0
    expect 204 POST "$S/ack?client=x&position=0"
    takes client=x '2 4'
}

@test "parked events are listed with their reason, and can be retried" {
    subscribe
    takes 'client=x&limit=1' 0
    expect 204 POST "$S/park?client=x&position=0&reason=no+such+address"
    takes client=x '1 2 3 4 5'
    expect 200 GET "$S/parked/show"
    assert_json '[.position, .reason, .event.stream_id]' '[0,"no such address","a"]'
    expect 200 POST "$S/parked/retry?every"
    takes 'client=x&wait=60s' 0
    expect 204 POST "$S/ack?client=x&position=0"
    expect 404 GET "$S/parked?exit-status"
}

@test "take waits for the first event, and a client that has left gets none" {
    start_server
    expect 201 PUT $S
    curl -s -X POST "$URL$S/take?wait=60s" 3>&- &
    wait_for 60 metric http_requests_waiting 1
    kill $!
    wait_for 60 metric http_connections 1
    curl -s ${THROUGH:+--retry 1} -X POST -H 'Accept: application/json' "$URL$S/take?wait=60s" -o taken 3>&- &
    wait_for 60 metric http_requests_waiting 1
    events 1 s | esdb-append -q
    wait $!
    assert_equal "$(jq -c 'map(.stream_id)' taken)" '["s"]'
}

@test "subscriptions to system streams, and those of other processes, are not served" {
    events 1 s | esdb-append -q
    esdb-tail --name all --all --system --once >/dev/null
    esdb-tail --name mailer s >printed 3>&- &
    CLIENTS+=($!)
    wait_for 60 test -s printed
    start_server
    expect 403 POST /subscriptions/all/take
    expect 403 GET /subscriptions/all/parked/show
    expect 403 POST /projections/all
    expect 403 PUT '/subscriptions/x?stream=$*'
    expect 503 POST "$S/take"
    assert_equal "$(header Retry-After)" 1
    for request in "POST $S/seek?to=start" "DELETE $S" "PUT $S?change&stream=other"; do
        expect 503 "${request% *}" "${request#* }"
        assert_output --regexp 'held by process .*; behind a load balancer, all requests for a subscription must reach one server'
    done
}

@test "a projection goes on where it was" {
    events 3 s | esdb-append -q
    start_server
    expect 200 POST '/projections/total?stream=s&sum=.data.n'
    assert_output 3
    events 1 s 7 | esdb-append -q
    expect 200 POST '/projections/total?sum=.data.n'
    assert_output 10
}

@test "take tells once of events that retention has removed" {
    subscribe
    esdb-scavenge -q --keep 1 --no-require-snapshot --ignore-subscriptions a
    takes client=x '1 3 4 5'
    assert_regex "$(header Esdb-Message)" 'a: retention removed events up to version 1 before they were read'
    expect 204 POST "$S/ack?client=x&position=1"
    kill_server
    start_server
    takes client=x '3 4 5'
    assert_equal "$(header Esdb-Message)" ''
}

@test "take parks an event on which the selector fails, and says so without waiting" {
    esdb-append -q -t T -d n=text a
    esdb-sub create mailer a --select '.data.n + 1 > 0'
    start_server
    takes 'client=x&wait=60s' ''
    assert_regex "$(header Esdb-Message)" 'position 0 .* is parked: .*the expression failed'
    assert_equal "$(esdb-sub parked list mailer | jq .position)" 0
}

@test "creating warns of a link that has no stream" {
    esdb-link create view a
    start_server
    expect 201 PUT "$S?stream=\$link:view"
    assert_regex "$(header Esdb-Message)" 'link view has no program'
}

@test "undelete names a subscription that is past the events" {
    subscribe
    esdb-tail --name mailer --once >/dev/null
    esdb-stream delete a
    http POST /streams/a/undelete
    assert_regex "$(header Esdb-Message)" 'subscription mailer may have passed'
}

@test "acknowledging a position that does not exist promises no delivery" {
    events 1 s | esdb-append -q
    start_server
    expect 201 PUT /subscriptions/m
    expect 409 POST '/subscriptions/m/ack?client=c&position=999'
    assert_output --partial 'has not taken such an event'
}

@test "the advised command parks a failing event of a client that has stopped" {
    failing() { esdb-sub info mailer | jq -r ".failing$1"; }
    subscribe
    run -123 esdb-tail --name mailer --once --backoff 1ms --exec -- false
    takes 'client=x&limit=1' 0
    expect 204 POST "$S/refuse?client=x&position=0"
    run timeout 40 sh -c "$(failing .park_command)"
    assert_equal "$(esdb-sub parked list mailer | jq .position) $(failing)" '0 null'
}

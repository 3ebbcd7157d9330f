#!/usr/bin/env bats
# esdb-httpd: an EventSource, which repeats its request with the last id until the status is not 200.
load ../lib/load
load ../lib/http

# listen PATH: does that, and collects the answers in the file `heard`.
listen() {
    : >heard
    for _ in 1 2 3; do
        http GET "$1" -H 'Accept: text/event-stream' -H 'Cache-Control: no-cache' -H "Last-Event-ID: $(sed -n 's/^id: *//p' heard | tail -n 1)"
        [ "$CODE" = 200 ] || break
        cat body >>heard
    done
    assert_equal "$1: $CODE $output" "$1: 204 "
}

# bats test_tags=quick
@test "an EventSource that has all it asked for is told to stop" {
    { events 3 s; events 2 t; } | esdb-append -q
    start_server
    for case in 3:until-end 3:until-end\&consistent 2:to=1 3:to=3 2:limit=2 1:first 0:until-end\&type=None; do
        listen "/streams/s?${case#*:}"
        assert_equal "$case $(data_of heard | wc -l)" "$case ${case%%:*}"
    done
}

@test "an EventSource keeps its bounds, wherever its connection breaks" {
    local source=(-H 'Accept: text/event-stream' -H 'Cache-Control: no-cache')
    events 3 s | esdb-append -q
    start_server
    for query in until-end limit=3 'until-end&limit=4'; do
        expect 200 GET "/streams/s?$query" "${source[@]}"
        cp body "$query"
    done
    events 3 s | esdb-append -q
    for query in until-end limit=3 'until-end&limit=4'; do
        mapfile -t ids < <(sed -n 's/^id: //p' "$query")
        for got in 0 1 2; do
            expect 200 GET "/streams/s?$query" "${source[@]}" -H "Last-Event-ID: ${ids[got]}"
            assert_equal "$query $(data_of body | jq .version)" "$query $(seq "$got" 2)"
        done
        expect 204 GET "/streams/s?$query" "${source[@]}" -H "Last-Event-ID: ${ids[3]}"
    done
}

@test "a script that is no EventSource pages by the last id" {
    events 3 s | esdb-append -q
    start_server
    expect 200 GET '/streams/s?limit=2&until-end' -H 'Accept: text/event-stream'
    last=$(sed -n 's/^id: //p' body | tail -n 1)
    expect 200 GET '/streams/s?limit=2&until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $last"
    assert_equal "$(data_of body | jq .version)" 2
}

@test "the id of an event leads to the next ones, whatever the limit" {
    events 3 s | esdb-append -q
    start_server
    listen '/streams/s?limit=2'
    expect 200 GET '/streams/s?limit=1' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(sed -n 's/^id: //p' heard | tail -n 1)"
    expect 200 GET '/streams/s?limit=1' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(sed -n 's/^id: //p' heard | sed -n 2p)"
    assert_equal "$(data_of body | jq .version)" 1
}

@test "on /ds it continues after its last event, and stops once it has seen the stream closed" {
    start_server
    expect 201 PUT /ds/s -H 'Content-Type: text/plain' -d one
    curl -sN "$URL/ds/s?offset=-1&live=sse" >first 3>&- &
    CLIENTS+=($!)
    wait_for 60 grep -qs '^id:' first
    id=$(sed -n 's/^id://p' first)
    expect 204 POST /ds/s -H 'Content-Type: text/plain' -H 'Stream-Closed: true' -d two
    expect 200 GET '/ds/s?offset=-1&live=sse' -H "Last-Event-ID: $id"
    assert_equal "$(grep '^data:[a-z]' body)" data:two
    expect 400 GET '/ds/s?offset=-1&live=sse' -H 'Last-Event-ID: x'
    listen '/ds/s?offset=-1&live=sse'
    assert_equal "$(grep -c streamClosed heard)" 1
    expect 200 GET '/ds/s?offset=now&live=sse'
    assert_equal "$(header Stream-Closed) $(header Stream-Up-To-Date) $(header Stream-Next-Offset | cut -d_ -f1)" 'true true 0000000000000002'
}

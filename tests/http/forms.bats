#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-httpd: the form of an answer depends on Accept alone.
load ../lib/load
load ../lib/http

JSON=(-H 'Accept: application/json')

# both_forms PATH: the array has the lines as its elements, and caches are told of the choice.
both_forms() {
    expect 200 GET "$1"
    assert_equal "$1 $(header Content-Type) $(header Vary)" "$1 application/x-ndjson Accept"
    mv body lines
    expect 200 GET "$1" "${JSON[@]}"
    assert_equal "$1 $(header Content-Type) $(header Vary)" "$1 application/json Accept"
    assert_equal "$1 $(tr -d '\n' <body)" "$1 [$(paste -sd , lines)]"
}

# bats test_tags=quick
@test "a list is an array or lines, whether the server or a tool reads it" {
    { events 3 s; events 1 t; } | esdb-append -q
    start_server
    for path in /streams/s '/streams/s?limit=0' '/streams/s?select=false' '/streams/s?fields=data' '/streams/s?jq=1,[2]' \
        '/events?count-by=stream' '/events?output=cloudevents' /streams '/state?per-stream'; do
        both_forms "$path"
    done
    expect 200 GET '/streams/s?follow&until-end' "${JSON[@]}"
    assert_json length 3
    expect 200 GET '/streams/s?follow&until-end' -H 'Accept: application/json, */*'
    assert_equal "$(header Content-Type)" application/x-ndjson
}

@test "every route that gives lines gives an array too" {
    esdb-append -q -t A --no-data --event-id x x
    esdb-sub create x x
    start_server
    expect 200 GET /openapi.json
    jq -r '.paths | to_entries[] | select(any(.value.get.parameters[]?; .name == "Accept")) | .key |
        gsub("{[a-z]+}"; "x")' body >paths
    assert [ "$(lines_of paths)" -gt 15 ]
    while read -r path; do
        http GET "$path" "${JSON[@]}"
        assert_equal "$path $(header Vary)" "$path Accept"
        [[ $CODE == 40[04] ]] || assert_regex "$path $CODE ${output:0:1}${output: -1}" ' 200 \[\]$'
    done <paths
}

@test "what is no list keeps its form, or is refused" {
    events 3 s | esdb-append -q
    start_server
    for path in '/streams/s?count' '/streams?count'; do
        expect 200 GET "$path" "${JSON[@]}"
        assert_json type number
        assert_equal "$(header Content-Type)" application/json
    done
    expect 200 GET '/streams/s?output=table' -H 'Accept: text/plain'
    expect 406 GET '/streams/s?output=table' "${JSON[@]}"
    expect 404 GET '/events?stream=s&stream=none&fields=version' "${JSON[@]}"
    assert_json .output "$(esdb-read s --fields version)"
}

@test "a large array is whole, and one that fails midway stays open" {
    events 5000 s | esdb-append -q
    start_server
    both_forms '/streams/s?jq=.'
    run_split curl -sS "${JSON[@]}" -G "$URL/streams/s" --data-urlencode 'select=.version < 4999 or error' -o body
    assert_failure
    assert_equal "$(head -n 1 body) $(tail -n 1 body | jq .exit_status)" '[ 8'
}

@test "a new projection is of all streams by default, and a link can be read by the name of its stream" {
    { events 2 s; events 1 t; } | esdb-append -q
    esdb-link create l s --jq .
    esdb-link run --once l
    start_server
    for query in 'all?count=true=3' 'all?count=true=3' 'odd?type=Odd&count=true=1' 'odd?type=Odd&count=true=1' 'odd?count=true=1'; do
        expect 200 POST "/projections/${query%=*}"
        assert_output "${query##*=}"
    done
    expect 200 GET '/events?stream=$link:l'
    assert_equal "$(lines_of body)" 2
}

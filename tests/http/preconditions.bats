#!/usr/bin/env bats
# esdb-httpd: the ETags of reads, and the preconditions of changes.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'

# bats test_tags=quick
@test "every read of a stream has its version, and only one that cannot change is 304" {
    events 3 s | esdb-append -q
    start_server
    for path in streams/s?{consistent,wait-for=pos:2,fields=data,count}; do
        expect 200 GET "/$path"
        assert_equal "$path $(header Esdb-Version)" "$path 2"
        expect 304 GET "/$path" -H "If-None-Match: $(header ETag)"
    done
    for path in streams/s?{upcast,select=true,jq=now,since=-1h,as-of=now} state/s; do
        expect 200 GET "/$path"
        tag=$(header ETag)
        assert_equal "$path $(header Esdb-Version) ${tag:0:3} $(header Cache-Control)" "$path 2 \"2- no-store"
        expect 200 GET "/$path" -H "If-None-Match: $tag"
    done
    expect 200 POST /streams/s -d "$A" -H "If-Match: $tag"
    expect 200 GET '/streams/s?as-of=pos:1'
    assert_equal "$(header Esdb-Version)" 1
    expect 412 POST /streams/s -d "$A" -H "If-Match: $(header ETag)"
}

@test "a tool shows the stream as the server has found it" {
    events 3 s | esdb-append -q
    assert_equal "$(ESDB_CLIENT_VERSION=1 esdb-read s --count) $(ESDB_CLIENT_VERSION=1 esdb-fold s --per-stream | jq .version)" '2 1'
    ESDB_CLIENT_VERSION=-1 run -4 esdb-read s
    assert_output 'esdb-read: s: no such stream'
    assert_equal "$(ESDB_CLIENT_VERSION=-1 esdb-fold s --absent 7)" 7
}

@test "a read that waits for a position has the version after the wait" {
    events 1 s | esdb-append -q
    start_server
    expect 503 GET '/streams/s?wait-for=pos:1&timeout=1ms'
    expect 400 GET '/streams/s?timeout=1s'
    curl -s -D headers "$URL/streams/s?wait-for=pos:1&timeout=60s&fields=version" >body 3>&- &
    CLIENTS+=($!)
    wait_for 60 metric http_requests_waiting 1
    events 1 s | esdb-append -q
    wait "${CLIENTS[0]}"
    assert_equal "$(header Esdb-Version) $(tail -n 1 body)" '1 {"version":1}'
}

@test "a tag that a compressing proxy has changed is accepted" {
    events 1 s | esdb-append -q
    start_server
    for coding in gzip br; do
        expect 200 GET /streams/s
        tag=$(header ETag)
        tag=${tag%\"}-$coding\"
        expect 304 GET /streams/s -H "If-None-Match: \"x\", W/$tag"
        expect 200 POST /streams/s -d "$A" -H "If-Match: $tag"
        expect 412 POST /streams/s -d "$A" -H "If-Match: $tag"
    done
    expect 400 POST /streams/s -d "$A" -H 'If-Match: "2-gzipped"'
}

@test "truncating and undeleting evaluate preconditions" {
    events 4 s | esdb-append -q
    start_server
    expect 412 POST '/streams/s/truncate?before=2' -H 'If-Match: "1"'
    assert_json '[.expected, .actual]' '[1,3]'
    expect 200 HEAD /streams/s
    expect 204 POST '/streams/s/truncate?before=2' -H "If-Match: $(header ETag)"
    expect 412 POST '/streams/s/truncate?before=2' -H 'If-Match: "1"' # although there is nothing to do
    expect 204 POST '/streams/s/truncate?before=2' -H 'If-Match: *'
    expect 409 POST '/streams/s/truncate?before=9' -H 'If-Match: *'
    esdb-stream delete s
    events 1 s | esdb-append -q
    expect 412 POST /streams/s/undelete -H 'If-None-Match: *'
    assert_equal "$(esdb-read s --count)" 1
    expect 204 POST /streams/s/undelete -H 'If-Match: "4"'
    assert_equal "$(esdb-read s --count)" 3
}

@test "an ETag does not revive a deleted stream, but a version does" {
    events 2 s | esdb-append -q
    esdb-stream truncate s --before 1
    start_server
    expect 200 GET /streams/s
    first=$(header ETag)
    expect 200 POST /streams/s -d "$A" -H "If-Match: $first" -H 'Idempotency-Key: k'
    tag=$(header ETag)
    expect 412 POST /streams/t -d "$A" -H "If-Match: $tag"
    assert_output --partial 'another stream'
    expect 204 DELETE /streams/s
    expect 412 POST /streams/s -d "$A" -H "If-Match: $tag"
    assert_output --partial 's: was deleted'
    expect 412 POST /streams/s -d "$A" -H 'If-Match: *'
    assert_json .expected -4
    expect 404 GET /streams/s
    expect 200 POST /streams/s -d "$A" -H 'If-Match: "2"'
    expect 200 POST /streams/s -d "$A" -H "If-Match: $(header ETag)"
}

@test "a read evaluates If-Match, or refuses it" {
    events 2 s | esdb-append -q
    start_server
    for path in streams/s streams/s?count streams/s?as-of=pos:1 state/s; do
        expect 200 GET "/$path" -H 'If-Match: *'
        expect 200 GET "/$path" -H "If-Match: $(header ETag)"
        expect 412 GET "/$path" -H 'If-Match: "0"'
    done
    expect 404 GET /streams/none -H 'If-Match: *'
    expect 412 GET '/state/none?absent=1' -H 'If-Match: *'
    expect 400 GET '/streams/s?follow&until-end' -H 'If-Match: "0"'
    expect 400 GET /events -H 'If-Match: "0"'
}

#!/usr/bin/env bats
# esdb-httpd: what RFC 9110, RFC 9112 and HTML's EventSource demand of every route.
load ../lib/load
load ../lib/http
load ../lib/observe

setup() {
    esdb_setup
    new_store
    seq 3 | esdb-append -q --lines -t A short
    seq -f %01000g 400 | esdb-append -q --lines -t A long
}

try() {
    /usr/bin/python3 "$REPO/tests/http/protocol.py" "$1" "$URL" "${@:2}"
}

# bats test_tags=connection
@test "HEAD, 204 and 304 end with their header, state no wrong length, and leave the connection usable or say that they close it" {
    start_server
    expect 201 PUT /ds/d -H 'Content-Type: text/plain' -d hello
    try heads
}

# bats test_tags=connection
@test "an append with headers near or over the limit is answered, and only stored if the answer says so" {
    start_server
    try limits 48
    stop_server
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=localhost \
        -addext subjectAltName=DNS:localhost 2>/dev/null
    start_server --tls-cert cert.pem --tls-key key.pem
    expect 431 GET /health -k -H "X: $(printf %020100d 0)"
    assert_output --partial 'the limit is 16384'
}

# bats test_tags=connection
@test "a request that reaches all limits at once is answered" {
    start_server
    try all-limits
}

# bats test_tags=connection
@test "a request far beyond the limits is refused or cut off, and stores nothing" {
    start_server --timeout 1h --access-log access.log
    try far-beyond
    stop_server
}

# bats test_tags=connection
@test "a client whose refused body never ends is told why" {
    start_server
    try endless-body
}

# bats test_tags=connection
@test "cookies count like any other header" {
    start_server
    expect 200 GET /streams/short -H "Cookie: a=$(printf %015000d 0)"
    expect 200 GET /streams/short -H "Cookie: $(printf 'c%d=y; ' {1..1000})"
    expect 431 GET /streams/short -H "Cookie: a=$(printf %017000d 0)"
    assert_json .status 431
}

# bats test_tags=connection
@test "a request without headers does no harm, however long its first line is" {
    start_server
    try no-headers
    stop_server
}

# bats test_tags=connection
@test "a client that sends a refused request to its end gets the answer, not a reset" {
    start_server
    try refused-bodies
}

# bats test_tags=connection
@test "in HTTP/1.0, a cut answer ends with a reset and a whole one does not" {
    start_server
    try cuts "$SERVER" SIGTERM
    wait "$SERVER"
    start_server
    try cuts "$SERVER" SIGKILL
    wait "$SERVER" || true
    start_server --listen unix:socket
    try unix
}

# bats test_tags=connection
@test "a header that a proxy would not take is cut, or refused with the cause in HTTP/1.0 before anything is saved" {
    start_server
    before=$(esdb-read --all --system --count)
    try large-heads
    assert_equal "$(esdb-read --all --system --count)" "$before"
    try long-warnings
}

# bats test_tags=connection
@test "Host, absolute URLs, OPTIONS *, header names, chunks and Expect are as the RFCs say" {
    start_server
    try syntax
}

@test "a page of an allowed origin may send the headers that its libraries add" {
    start_server --allow-origin https://shop.example
    expect 204 OPTIONS /events -H 'Origin: https://shop.example' -H 'Access-Control-Request-Headers: pragma,x-requested-with'
    assert_regex "$(header Access-Control-Allow-Headers)" 'Cache-Control.*Last-Event-ID.*pragma,x-requested-with'
}

@test "a passing refusal tells an EventSource to come back, and is still a failure for other clients" {
    fake_cgroup 90
    start_server
    run curl -sf -D headers -H 'Accept: text/event-stream' "$URL/streams/short"
    assert_failure 18
    assert_equal "$(header Content-Type)" text/event-stream
    assert_line -n 0 'retry: 1000'
    assert_line -n 1 'event: problem'
    assert_line -n 2 --partial '"status":503,"exit_status":6'
    expect 503 GET '/streams/short?follow'
    expect 400 GET '/streams/short?nothing' -H 'Accept: text/event-stream'
}

#!/usr/bin/env bats
# esdb-httpd: listening, limits, signals, several stores, and clients in other languages.
load ../lib/load
load ../lib/http
load ../lib/pages

A='{"event_type":"A"}'

# bats test_tags=connection
@test "addresses that are invalid or in use are reported" {
    start_server
    run_split esdb-httpd --listen "${URL#http://}"
    assert_message 6 "esdb-httpd: ${URL#http://}: address already in use; choose another one with --listen"
    run_split esdb-httpd --listen 7480
    assert_message 2 'esdb-httpd: 7480: invalid address; use ADDRESS:PORT, [IPV6]:PORT or unix:PATH'
    run esdb-httpd -S none --listen 127.0.0.1:0
    assert_failure 2
}

# bats test_tags=connection
@test "a Unix socket replaces that of a killed server, and is removed at the end" {
    start_server --listen unix:socket
    assert_equal "$URL" unix:socket
    kill_server
    start_server --listen unix:socket
    run curl -s --unix-socket socket -d "$A" http://shop/streams/s
    assert_output --partial '"count":1'
    run esdb-httpd --listen unix:socket
    assert_failure 6
    stop_server
    assert_not_exists socket
}

# bats test_tags=connection
@test "systemd passes the socket, and is told when the server is ready and when it stops" {
    needs_built esdb-httpd
    /usr/bin/python3 "$REPO/tests/http/clients.py" systemd
}

@test "unknown paths, methods and parameters, and bodies that are out of place, are problems" {
    start_server
    expect 404 GET /nothing
    expect 405 PATCH /streams/s
    assert_equal "$(header Allow)" 'POST, GET, HEAD, DELETE, OPTIONS'
    expect 400 GET '/events?limit=1&limit=2'
    expect 400 GET '/events?reverse=maybe'
    expect 400 POST /streams/s/truncate
    expect 400 POST /streams/s/truncate?before=1 -d x
    expect 415 POST /streams/s -d "$A" -H 'Content-Encoding: gzip'
    expect 414 GET "/streams/$(printf %09000d 0)"
    if is_proxied; then
        expect 400 GET /events -H "Authorization: Bearer $(printf %08192d 0)"
        assert_output --partial 'Request Header Or Cookie Too Large'
        return
    fi
    expect 401 GET "/events?type=$(printf %04000d 0)" -H "Authorization: Bearer $(printf %08192d 0)"
    expect 431 GET /events -H "X: $(printf %040000d 0)"
}

# bats test_tags=connection
@test "half-sent, slow, pipelined and surplus connections are handled" {
    start_server --timeout 2s
    /usr/bin/python3 "$REPO/tests/http/clients.py" connections "${URL##*:}"
    assert_equal "$(esdb-read --all --fields stream_id | uniq -c | xargs)" '3 {stream_id:piped}'
    stop_server
    start_server --max-connections 2
    /usr/bin/python3 "$REPO/tests/http/clients.py" surplus "${URL##*:}"
}

# bats test_tags=connection
@test "SIGTERM lets a running append finish, and tells followers to come back" {
    start_server
    follow events /events
    mkfifo pipe
    curl -sSv -X POST -T - -H 'Expect: 100-continue' --expect100-timeout 60 "$URL/streams/s" <pipe >receipt 2>trace 3>&- &
    CLIENTS+=($!)
    exec 5>pipe
    echo "$A" >&5
    wait_for 60 grep -qs '100 Continue' trace
    kill "$SERVER"
    wait "${CLIENTS[0]}" || true
    assert_equal "$(data_of events | jq .status)" 503
    exec 5>&-
    wait "${CLIENTS[1]}"
    assert_equal "$(jq .count receipt)" 1
    wait "$SERVER"
    SERVER=''
}

# bats test_tags=connection
@test "readers that do not read cost a buffer each, and delay nobody" {
    skip_if_variant
    events 100000 s | esdb-append -q
    start_server
    /usr/bin/python3 "$REPO/tests/http/clients.py" stalled "${URL##*:}" "$SERVER"
}

@test "--stores serves the stores of config.yaml, and SIGHUP reloads them" {
    export XDG_CONFIG_HOME=$PWD
    mkdir esdb
    esdb-init other
    printf 'stores:\n  shop: %s/store\n' "$PWD" >esdb/config.yaml
    start_server --stores
    expect 200 POST /stores/shop/streams/s -d "$A"
    expect 200 GET /stores/shop/streams/s/version
    expect 404 GET /streams/s
    expect 404 GET /stores/other/events
    expect 200 GET /health
    printf 'stores:\n  other: %s/other\n' "$PWD" >esdb/config.yaml
    kill -HUP "$SERVER"
    wait_for 60 grep -q reloaded server.err
    expect 404 GET /stores/shop/events
    assert_problem 2 'shop: no such store'
    expect 200 POST /stores/other/streams/t -d "$A"
    esdb-stream -S other exists t
}

@test "erased events and a replaced directory are noticed without a restart" {
    esdb-append -q -t A -d x=secret --event-id e1 s
    events 1 s | esdb-append -q
    cp -a store copy
    start_server
    expect 200 GET /streams/s
    tag=$(header ETag)
    esdb-scavenge --erase e1
    expect 200 GET /streams/s -H "If-None-Match: $tag"
    refute_output --partial secret
    events 1 later | esdb-append -q -S copy
    mv store old && mv copy store
    wait_for 60 curl -sf "$URL/streams/later"
    expect 200 POST /streams/later -d "$A"
    assert_equal "$(esdb-read later --count)" 2
}

@test "Python's requests appends, reads, follows and consumes" {
    start_server
    /usr/bin/python3 "$REPO/tests/http/clients.py" requests "$URL"
}

@test "Node's fetch appends, reads and follows" {
    node -e fetch 2>/dev/null || skip 'needs Node 18 or later'
    start_server
    node "$REPO/tests/http/fetch.mjs" "$URL"
}

@test "/openapi.json and --routes list the same routes, and the manual page has them all" {
    start_server
    expect 200 GET /openapi.json
    jq -r '.paths | to_entries[] | .key as $path | .value | keys[] | "\(ascii_upcase) \($path)"' body | sort >described
    esdb-httpd --routes | grep '^[A-Z]' | sort >listed
    assert_equal "$(comm -23 described listed)" ''
    sed 's/^[A-Z]* //; s/{[a-z]*}//g; s|^/traces/.*|/traces/|' described | sort -u >paths
    sed -n 's/^\.It Li "[A-Z, ]* \(.*\)"$/\1/p' "$REPO/man/esdb-httpd.8" | sed 's/[A-Z]//g; s|^/traces/.*|/traces/|' | sort -u >documented
    assert_equal "$(comm -23 paths documented)" ''
}

@test "docs/building/http.md runs and prints what it shows" { run_page docs/building/http.md; }

@test "the examples of esdb-httpd(8) run" { run_examples esdb-httpd.8; }

@test "a store whose directory is moved away is unavailable until it is back, and only its owner learns its path" {
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    mv "$ESDB_STORE" away
    expect 503 POST /streams/s -d '{"event_type":"A"}'
    assert_problem 6 "$ESDB_STORE: the store's directory was moved or removed"
    expect 503 GET /streams
    expect 503 GET /health
    cp -a away "$ESDB_STORE"
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    mv "$ESDB_STORE" older
    cp -a older "$ESDB_STORE"
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    assert_json .last_version 2
    expect 200 GET /stat
    assert_json .path "$ESDB_STORE"
    TOKEN=$(esdb-token issue --key admin.key --allow 'store/read=*') expect 200 GET /stat
    assert_json .path STORE
}

@test "a request with more parameters than libmicrohttpd can hold does not keep the server from ending" {
    start_server
    # sleep: the request may never be answered.
    curl -gs -m 1 -o /dev/null "$URL/events?limit=1$(printf '&a=%.0s' $(seq 3000))" || true
    expect 200 GET /health
    stop_server
}

# bats test_tags=connection
@test "no byte follows the header of HEAD or of a 304" {
    events 3000 s | esdb-append -q
    start_server
    expect 201 PUT /ds/d -H 'Content-Type: text/plain' -d hello
    after_header() {
        printf '%s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n%b\r\n' "$1" "${2:+$2\r\n}" |
            { exec 5<>"/dev/tcp/127.0.0.1/${URL##*:}" && cat >&5 && cat <&5; } >answer
        assert_regex "$(head -n 1 answer)" "^HTTP/1.1 ${3:-200}"
        assert_equal "$1: $(sed '1,/^\r$/d' answer | wc -c)" "$1: 0"
    }
    for path in /streams/s /events '/events?follow' '/events?fields=data,event_id' /ds/d /stat /; do
        after_header "HEAD $path"
    done
    after_header 'HEAD /streams/none' '' 404
    for path in /streams/s /ds/d; do
        expect 200 GET "$path"
        after_header "GET $path" "If-None-Match: $(header ETag)" 304
    done
}

@test "every route that changes something evaluates a condition or refuses it" {
    events 5 x | esdb-append -q
    start_server
    expect 200 GET '/streams/x?seen'
    seen=$(header Esdb-Seen)
    esdb-stream delete x
    esdb-append -q -t A --no-data x
    before=$(esdb-read --all --system --count)
    esdb-httpd --routes | awk '$1 ~ /^(POST|PUT|DELETE)$/ { gsub(/\{[a-z.]+\}/, "x", $2); print $1, $2 }' |
        sed 's/truncate$/&?before=6/; s,^PUT /snapshots/x$,&?version=5 1,' >routes
    assert [ "$(lines_of routes)" -gt 25 ]
    for condition in 'If-Match: "1"' 'If-None-Match: *' 'If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT' "Esdb-Seen: $seen"; do
        while read -r method path body; do
            http "$method" "$path" -H "$condition" ${body:+-d "$body"}
            [ "$CODE" = 412 ] || assert_output --partial "${condition%%:*} is not supported with $method"
        done <routes
    done
    assert_equal "$(esdb-read --all --system --count)" "$before"
}

@test "a request with hundreds of parameters is answered" {
    events 1 a7 | esdb-append -q
    start_server
    expect 200 GET "/events?limit=1$(printf '&stream=a%d*' $(seq 250))"
    assert_json .stream_id a7
}

# bats test_tags=connection
@test "an append that waits for the store's lock holds up no reader" {
    start_server
    python3 - "${URL#http://}" <<'PY'
import fcntl, http.client, os, select, sys

def append(client):
    client.request('POST', '/streams/a', '{"event_type":"A"}')

def succeeds(client):
    answer = client.getresponse()
    assert answer.status == 200, answer.read()
    answer.read()

first, reader, second = (http.client.HTTPConnection(sys.argv[1]) for _ in range(3))
append(first)
succeeds(first)
with open(os.environ['ESDB_STORE'] + '/lock', 'r+') as lock:
    fcntl.lockf(lock, fcntl.LOCK_EX, 1)
    append(first)
    assert select.select([first.sock], [], [], 0.05)[0] == []
    append(second)
    reader.request('GET', '/streams/a')
    succeeds(reader)
succeeds(first)
succeeds(second)
PY
    stop_server
    assert_equal "$(esdb-read a --count)" 3
}

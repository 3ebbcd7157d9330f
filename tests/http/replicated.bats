#!/usr/bin/env bats
# shellcheck disable=SC2034 # election_timeout is for lib/cluster
# esdb-httpd beside a node of a replicated store.
load ../lib/load
load ../lib/cluster
load ../lib/http

election_timeout=10s

setup() {
    esdb_setup
}

teardown() {
    stop_server || { cluster_stop; return 1; }
    cluster_stop
}

@test "a server on a follower appends, follows and consumes, and can still read when its node is killed" {
    cluster_start a b c
    start_server -S b
    follow events '/streams/s?limit=2'
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}' -H 'Idempotency-Key: k'
    expect 412 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}' -H 'If-None-Match: *'
    esdb-append -q -S c -t B --no-data --timeout 30s s
    expect 200 GET '/streams/s?consistent&timeout=30s&count'
    assert_output 2
    wait_for 60 has_events events 2
    expect 201 PUT /subscriptions/m
    expect 200 POST '/subscriptions/m/take?client=x'
    expect 204 POST "/subscriptions/m/ack?client=x&position=$(jq -s '.[1].position' body)"
    expect 200 GET /cluster
    wait_for 60 curl -sf "$URL/health"
    expect 200 DELETE /subscriptions/m
    esdb-append -q -S "unix:absent,$URL" -t C --no-data --timeout 30s s
    assert_equal "$(esdb-read -S "unix:absent,$URL" s --count)" 3
    kill_node b KILL
    esdb-read -S "$URL" s --no-warn stale-node
    run -6 esdb-read -S "unix:absent,$URL" s --no-warn stale-node # after a change of address, the node must prove that it is up to date
    expect 503 POST '/streams/s?timeout=100ms' -d '{"event_type":"A"}'
    expect 503 GET /health
    expect 200 GET '/streams/s?no-warn=stale-node'
}

start_server_without_20th_thread() {
    mkfifo address
    strace -D -qq -o calls -e trace=clone,clone3 -e inject=clone,clone3:error=EAGAIN:when=20 \
        esdb-httpd -S a --listen 127.0.0.1:0 >address 2>server.err 3>&- &
    SERVER=$!
    read -r -t 60 URL <address
}

@test "a server goes on with fewer writers if the system refuses a thread" {
    skip_if_variant
    needs_built esdb-httpd
    strace -o /dev/null true || skip 'needs strace'
    cluster_start a
    start_server_without_20th_thread
    grep -q INJECTED calls
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}'
}

@test "--park stop lasts when a server on another node takes over, and ends by a retry through a third node" {
    cluster_start a b c
    esdb-tail -S a --name m s --once --park stop --exec -- true
    events 2 s | esdb-append -q -S a --timeout 30s
    start_server -S b
    expect 200 POST '/subscriptions/m/take?client=x&limit=1&wait=30s'
    expect 204 POST "/subscriptions/m/park?client=x&position=$(jq .position body)"
    expect 409 POST '/subscriptions/m/take?client=x'
    stop_server
    start_server -S c
    expect 409 POST '/subscriptions/m/take?client=x'
    esdb-sub parked retry -S a m --every
    expect 200 POST '/subscriptions/m/take?client=x'
    assert_equal "$(jq .version body | xargs)" '0 1'
}

is_unavailable() {
    [ "$(curl -s -o /dev/null -w '%{http_code}' "$URL$1")" = 503 ]
}

@test "with one node of three down, a server on another is healthy, but its cluster is not" {
    cluster_start a b c
    start_server -S b
    wait_for 60 curl -sf "$URL/health/cluster"
    expect 200 GET /cluster
    assert_json '[.node, (.members | length)]' '["b",3]'
    kill_node c
    wait_for 60 is_unavailable /health/cluster
    wait_for 60 curl -sf "$URL/health"
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}'
}

@test "a server whose node runs, but has no majority, is not healthy" {
    cluster_start a b
    start_server -S a
    wait_for 60 curl -sf "$URL/health"
    kill_node b KILL
    wait_for 60 is_unavailable /health
}

@test "all nodes give the same marks, and a follower's ETag of an append has its history" {
    cluster_start a b c
    start_server -S b
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}'
    appended=$(header ETag)
    marks() {
        wait_for 60 curl -sf "$URL/streams/s"
        curl -sI "$URL/streams/s" "$URL/ds/s" | grep -i '^etag\|^stream-next-offset' >"$1"
    }
    marks of-b
    stop_server
    start_server -S c
    marks of-c
    diff of-b of-c
    grep -F "${appended%\"}." of-c
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}' -H "If-Match: $appended"
}

@test "a server goes on appending when its store becomes replicated" {
    new_store a
    cluster_id=$(esdb-stat --json | jq -r .store_id)
    start_server
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    cluster_start a
    expect 200 POST '/streams/s?timeout=30s' -d '{"event_type":"A"}'
    assert_json .last_version 1
}

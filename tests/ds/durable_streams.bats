#!/usr/bin/env bats
# shellcheck disable=SC2034,SC2154 # election_timeout is for lib/cluster; output is set by lib/http
# /ds of esdb-httpd: what the conformance suite (npm/run) cannot know about: the tools, crashes, clusters, tokens.
load ../lib/load
load ../lib/cluster
load ../lib/http
load ../lib/pages

election_timeout=10s
JSON=(-H 'Content-Type: application/json')
TEXT=(-H 'Content-Type: text/plain')
CLOSE=(-H 'Stream-Closed: true')

teardown() {
    local pid code=0
    for pid in "${CLIENTS[@]}"; do kill "$pid" 2>/dev/null || true; done
    stop_server || code=1
    SERVER=${FIRST:-}
    stop_server || code=1
    [ -z "${IS_CLUSTER:-}" ] || cluster_stop
    return "$code"
}

# Starts another server. The running one becomes FIRST, at FIRST_URL.
second_server() {
    FIRST=$SERVER FIRST_URL=$URL
    start_server "$@"
}

# produce CODE NAME EPOCH SEQ [CURL-OPTION…]: appends the message SEQ as the producer p.
produce() {
    expect "$1" POST "/ds/$2" "${JSON[@]}" -H 'Producer-Id: p' -H "Producer-Epoch: $3" -H "Producer-Seq: $4" -d "$4" "${@:5}"
}

# holds NAME BODY
holds() {
    expect 200 GET "/ds/$1"
    assert_output "$2"
}

# listen FILE NAME [OFFSET]: receives server-sent events in the background, and waits until they have begun.
listen() {
    curl -sN "$URL/ds/$2?live=sse&offset=${3:--1}" >"$1" 3>&- &
    CLIENTS+=($!)
    wait_for 60 grep -qs streamNextOffset "$1"
}

is_gone() {
    http HEAD "/ds/$1"
    [ "$CODE" = 404 ]
}

# bats test_tags=quick
@test "messages are the data of events, for /ds and for the tools" {
    printf '%s\n' '{"event_type":"A","data":{"n":1}}' '{"event_type":"B"}' '{"event_type":"C","data_base64":"AP8="}' |
        esdb-append -q 'a/*'
    esdb-append -q -t A --no-data a/other
    start_server
    expect 204 POST '/ds/a/*' "${JSON[@]}" -d '[ {"n": 2}, [3] ]'
    holds 'a%2F*' '[{"n":1},null,"AP8=",{"n":2},[3]]'
    assert_equal "$(esdb-read --literal 'a/*' | jq -c '[.event_type, .data]' | tail -n 2 | xargs)" '[Message,{n:2}] [Message,[3]]'
    expect 400 POST '/ds/a/*' "${JSON[@]}" -d $'[1,\n2,]'
    assert_json '.detail | startswith("line 2, column 3: invalid JSON")' true
    expect 201 PUT /ds/text "${TEXT[@]}" -d hello
    assert_equal "$(esdb-read text | jq -r '"\(.data_content_type) \(.data_base64)"')" 'text/plain aGVsbG8='
    assert_equal "$(esdb-stream list --count)" 3
}

@test "producers, Stream-Seq, closing and lifetimes survive kill -9 and scavenging" {
    start_server
    expect 201 PUT /ds/s "${JSON[@]}" -H 'Stream-Expires-At: 2200-01-01T01:00:00.5+01:00'
    produce 200 s 3 0 -H 'Stream-Seq: a'
    produce 200 s 3 1 -H 'Stream-Seq: b'
    expect 201 PUT /ds/closed "${TEXT[@]}" "${CLOSE[@]}" -H 'Stream-TTL: 86400' -d over
    expect 201 PUT /ds/secret "${TEXT[@]}" -d x
    kill_server
    esdb-stream delete --hard --confirm secret secret
    esdb-scavenge -q
    assert_equal "$(esdb-read --system '$ds*' | jq -r '.stream_id[:11]' | sort | xargs)" '$ds-produce $ds:closed $ds:s'
    start_server
    produce 204 s 3 1
    produce 403 s 2 0
    produce 409 s 3 99
    assert_equal "$(header Producer-Expected-Seq)" 2
    produce 409 s 3 2 -H 'Stream-Seq: b'
    produce 200 s 3 2 -H 'Stream-Seq: c'
    holds s '[0,1,2]'
    expect 200 HEAD /ds/s
    assert_equal "$(header Stream-Expires-At)" 2200-01-01T00:00:00.500Z
    expect 409 POST /ds/closed "${TEXT[@]}" -d more
    expect 200 HEAD /ds/closed
    assert_equal "$(header Content-Type) $(header Stream-Closed) $(header Stream-TTL)" 'text/plain true 86400'
    expect 409 PUT /ds/secret
}

@test "two servers append each message of a producer once, and nothing after closing" {
    start_server
    second_server
    run python3 "$BATS_TEST_DIRNAME/ds_race.py" "$FIRST_URL" "$URL"
    assert_success
}

@test "servers on two nodes of a cluster share streams and producers" {
    unset ESDB_STORE
    IS_CLUSTER=yes
    cluster_start a b c
    start_server -S b
    second_server -S c
    URL=$FIRST_URL expect 201 PUT /ds/s "${JSON[@]}"
    listen events s
    URL=$FIRST_URL produce 200 s 0 0
    produce 204 s 0 0
    produce 200 s 0 1
    holds s '[0,1]'
    URL=$FIRST_URL expect 204 POST /ds/s "${CLOSE[@]}"
    produce 409 s 0 2
    wait_for 60 grep -q streamClosed events
    run python3 "$BATS_TEST_DIRNAME/ds_race.py" "$FIRST_URL" "$URL"
    assert_success
    expect 204 DELETE /ds/s
    URL=$FIRST_URL expect 201 PUT /ds/s "${TEXT[@]}"
}

@test "a stream that is deleted, by whichever tool, starts afresh; undeleting restores it" {
    start_server
    expect 201 PUT /ds/s "${TEXT[@]}" "${CLOSE[@]}" -d old
    old=$(header Stream-Next-Offset)
    expect 204 DELETE /ds/s
    expect 404 GET /ds/s
    esdb-stream undelete s
    holds s old
    assert_equal "$(header Stream-Closed)" true
    esdb-stream delete s
    expect 404 POST /ds/s "${TEXT[@]}" -d x
    esdb-append -q -t A --data-json 7 s
    produce 200 s 5 0
    holds s '[7,0]'
    expect 410 GET "/ds/s?offset=$old"
    listen events s
    expect 204 DELETE /ds/s
    wait_for 60 grep -q '^event: problem' events
    expect 201 PUT /ds/s "${JSON[@]}"
    expect 204 DELETE /ds/s
    expect 404 HEAD /ds/s
    expect 201 PUT /ds/s "${JSON[@]}"
    produce 200 s 0 0
    holds s '[0]'
}

@test "an offset that was truncated, or is of another history, is refused; erasing changes the ETag" {
    start_server
    expect 201 PUT /ds/s "${JSON[@]}" -d 1
    one=$(header Stream-Next-Offset)
    expect 204 POST /ds/s "${JSON[@]}" -d '[2,3,4]'
    four=$(header Stream-Next-Offset)
    expect 201 PUT /ds/other "${JSON[@]}" -d 1
    for offset in "$(header Stream-Next-Offset)" "${one%_*}_1" "${four%_*}_1" "0000000000000005_${four#*_}"; do
        expect 409 GET "/ds/s?offset=$offset"
    done
    expect 200 GET "/ds/s?offset=$one"
    tag=$(header ETag)
    expect 304 GET "/ds/s?offset=$one" -H "If-None-Match: $tag"
    esdb-scavenge -q --erase "$(esdb-read s | jq -r 'select(.data == 3).event_id')"
    expect 200 GET "/ds/s?offset=$one" -H "If-None-Match: $tag"
    assert_output '[2,4]'
    esdb-stream truncate --before 2 s
    expect 410 GET "/ds/s?offset=$one"
    holds s '[4]'
}

@test "after an undelete, a name that was created again shows all its messages, and knows all their producers" {
    start_server
    expect 201 PUT /ds/s "${JSON[@]}"
    produce 200 s 0 0
    old=$(header Stream-Next-Offset)
    expect 204 DELETE /ds/s
    expect 201 PUT /ds/s "${JSON[@]}" -d 7
    esdb-stream undelete s
    holds s '[0,7]'
    holds "s?offset=$old" '[7]'
    produce 204 s 0 0
    produce 200 s 0 1
    expect 204 DELETE /ds/s
    expect 201 PUT /ds/s "${JSON[@]}"
    esdb-stream undelete s
    expect 204 POST /ds/s "${JSON[@]}" "${CLOSE[@]}"
    holds s '[0,7,1]'
    expect 204 DELETE /ds/s
    expect 404 GET /ds/s
}

@test "a producer survives an undelete of a stream that no PUT has created, but not an empty stream that it has closed" {
    events 1 s | esdb-append -q
    esdb-stream delete s
    events 1 s | esdb-append -q
    start_server
    produce 200 s 0 0
    esdb-stream undelete s
    produce 204 s 0 0
    expect 201 PUT /ds/empty "${JSON[@]}"
    expect 204 POST /ds/empty "${CLOSE[@]}" -H 'Producer-Id: p' -H 'Producer-Epoch: 0' -H 'Producer-Seq: 0'
    expect 204 DELETE /ds/empty
    expect 201 PUT /ds/empty "${JSON[@]}"
    produce 200 empty 0 0
}

@test "a producer whose state a restore has lost must begin a higher epoch" {
    start_server
    expect 201 PUT /ds/s "${JSON[@]}"
    produce 200 s 3 0
    position=$(esdb-read s --jq .position)
    produce 200 s 3 1
    stop_server
    esdb-append -q -t Z --event-id filler --no-data filler
    esdb-scavenge -q --erase filler # makes even a small log be compacted
    esdb-backup -q backup
    run -9 esdb-backup restore -q --to "pos:$position" backup restored
    start_server -S restored
    produce 403 s 3 0
    produce 403 s 3 1
    assert_output --partial 'begin an epoch above 3'
    produce 200 s 4 0
}

@test "a read does not delete what a tool has appended after the stream had expired" {
    start_server
    for name in now behind; do
        expect 201 PUT /ds/$name "${JSON[@]}" -H 'Stream-Expires-At: 2001-01-01T00:00:00Z' -d 1
        esdb-append -q -t A --data-json 2 $name
        holds $name '[1,2]'
        assert_regex "$(header Esdb-Message)" 'no longer expires'
        expect 200 HEAD /ds/$name
        assert_equal "$(header Stream-Expires-At)" ''
        jq -nc '{event_type: "T", epoch_us: ((now + 3600) * 1e6 | floor)}' | esdb-append -q --preserve future
    done
}

@test "an expired stream is deleted, and its follower told" {
    start_server
    expect 201 PUT /ds/past "${TEXT[@]}" -H 'Stream-Expires-At: 2001-01-01T00:00:00Z' -d old
    second_server --read-only
    expect 404 GET /ds/past
    esdb-stream exists past
    URL=$FIRST_URL
    expect 404 GET /ds/past
    refute esdb-stream exists past
    expect 201 PUT /ds/past "${JSON[@]}" -d 1
    holds past '[1]'
    expect 201 PUT /ds/idle "${TEXT[@]}" -H 'Stream-TTL: 1' -d x
    expect 201 PUT /ds/soon -H "Stream-Expires-At: $(date -u -d '+2 seconds' +%FT%TZ)"
    expect 404 GET '/ds/soon?offset=-1&live=long-poll&timeout=50'
    wait_for 60 is_gone idle
}

@test "reading a stream with a TTL is recorded once a quarter of it has passed" {
    # Streams that were created that many seconds ago.
    for age in 1200 60; do
        jq -nc --argjson age "$age" '{stream_id: "$ds:s\($age)", event_type: "$ds-state", epoch_us: ((now - $age) * 1e6 | floor),
            data: {first: 0, created: 1, content_type: "text/plain", ttl: 3600}}'
    done | esdb-append -q --system --preserve
    start_server
    expect 200 HEAD /ds/s1200
    assert_equal "$(esdb-read --system --count '$ds:*')" 2
    for name in s60 s1200 s1200; do holds "$name" ''; done
    assert_equal "$(esdb-read --system '$ds:*' | jq -r .stream_id | xargs)" '$ds:s1200 $ds:s60 $ds:s1200'
}

@test "a large stream is read in chunks, and followers need no threads" {
    seq -f '%0200g' 12000 | esdb-append -q --lines -t Line big
    start_server
    offset=-1 requests=0
    until [ "$requests" -gt 0 ] && [ -n "$(header Stream-Up-To-Date)" ]; do
        expect 200 GET "/ds/big?offset=$offset"
        offset=$(header Stream-Next-Offset) requests=$((requests + 1))
        jq -r '.[]' body
    done >got
    assert_equal "$requests" 3
    seq -f '%0200g' 12000 | cmp - got
    listen events big "$offset"
    wait_for 60 metric http_requests_waiting 1
    threads=$(find "/proc/$SERVER/task" -mindepth 1 -maxdepth 1 | wc -l)
    curl --no-progress-meter -Z --parallel-immediate --parallel-max 100 -o 'poll-#1' "$URL/ds/big?offset=$offset&live=long-poll&timeout=60&n=[1-100]" 3>&- &
    CLIENTS+=($!)
    wait_for 60 metric http_requests_waiting 101
    # Behind a proxy, the first follower may have gone to the other server. One thread begins with it.
    is_proxied || assert_equal "$(find "/proc/$SERVER/task" -mindepth 1 -maxdepth 1 | wc -l)" "$threads"
    esdb-append -q -t A --data-json 1 big
    wait "$!"
    assert_equal "$(cat poll-* | grep -o '\[1\]' | wc -l)" 100
    wait_for 60 grep -qx 'data:\[1\]' events
    expect 204 GET '/ds/big?offset=now&live=long-poll&timeout=0'
}

@test "server-sent events keep leading spaces, and end when the server does" {
    start_server
    expect 201 PUT /ds/s "${TEXT[@]}" --data-binary $' a\r\n\nevent: x\rb\n'
    listen events s
    assert_equal "$(sed '/^$/q' events)" $'event: data\ndata:  a\ndata:\ndata:event: x\ndata:b\ndata:'
    stop_server
    wait "$!"
}

@test "tokens need the grants of /streams, and stream/delete to set a lifetime" {
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server
    expect 201 PUT /ds/secret
    TOKEN=$(esdb-token issue --key admin.key --allow 'stream/append=chat/*')
    expect 201 PUT /ds/chat/1 "${JSON[@]}"
    produce 200 chat/1 0 0
    for method in GET HEAD DELETE; do expect 403 "$method" /ds/chat/1; done
    for method in PUT POST; do expect 403 "$method" /ds/secret -d x; done
    expect 403 PUT /ds/chat/2 -H 'Stream-TTL: 5'
    assert_problem 7 'the token does not allow stream/delete on chat/2'
    TOKEN=$(esdb-token issue --key admin.key --allow 'stream/read=chat/*')
    holds chat/1 '[0]'
    expect 403 POST /ds/chat/1 "${CLOSE[@]}"
    expect 403 GET /ds/secret
    TOKEN=''
    expect 403 GET '/ds/$ds:secret'
    expect 401 GET /ds/chat/1 -H 'X-Forwarded-For: 192.0.2.1'
}

@test "what is not supported or too large is refused, and nothing is written" {
    start_server
    expect 201 PUT /ds/s
    for header in 'Stream-Forked-From: /ds/s' 'Stream-Fork-Offset: 1' 'Producer-Id: p' 'If-None-Match: *' \
        'Stream-TTL: 9999999999' 'Stream-Expires-At: tomorrow' 'Stream-Expires-At: 2030-02-30T00:00:00Z'; do
        expect 400 PUT /ds/t -H "$header"
    done
    for header in 'Stream-TTL: 5' 'If-Match: "0"' "Stream-Seq: $(printf %0256d 0)"; do
        expect 400 POST /ds/s -H 'Content-Type: application/octet-stream' -H "$header" -d x
    done
    expect 400 PUT /ds/__ds/subscriptions/x
    assert_problem 2 'the subscriptions of Durable Streams are not supported; see /subscriptions'
    for query in live=yes offset=5 timeout=1 'offset=-1&live=sse&cursor=x'; do expect 400 GET "/ds/s?$query"; done
    head -c 17M /dev/zero | expect 413 POST /ds/s -H 'Content-Type: application/octet-stream' --data-binary @-
    assert_equal "$(esdb-read --all --system --count)" 1
}

@test "hostile names and content types are safe for a browser" {
    name='%3Cscript%3E%22%27%2F..%2F%5C'
    start_server
    expect 201 PUT "/ds/$name" -H 'Content-Type: Text/HTML; charset=utf-8' -d '<script>alert(1)</script>'
    assert_equal "$(header Location)" "$URL/ds/$name"
    holds "$name" '<script>alert(1)</script>'
    assert_equal "$(header Content-Type)" 'text/html; charset=utf-8'
    assert_equal "$(header Content-Security-Policy)" "sandbox; default-src 'none'"
    assert_equal "$(header Content-Disposition) $(header X-Content-Type-Options)" 'attachment nosniff'
    assert_equal "$(header Cross-Origin-Resource-Policy)" same-origin
    expect 404 GET "/ds/x$name"
    assert_problem 4 "x<script>\"'/../\\: no such stream"
    for name in a%00b a%0D%0Ab a%FF "$(printf %0241d 0)"; do expect 400 PUT "/ds/$name"; done
    for type in 'text/plain, text/html' 'text/plain;a=b,text/html' html 'a/<b>' 'a/b c' "a/$(printf %0126d 0)"; do
        expect 400 PUT /ds/t -H "Content-Type: $type"
    done
    expect 201 PUT "/ds/$(printf %0240d 0)" -d x
}

@test "docs/building/durable-streams.md runs and prints what it shows" { run_page docs/building/durable-streams.md; }

@test "a read does not reverse an undelete, and a lifetime does not extend to earlier events" {
    jq -nc '{stream_id: "$ds:idle", event_type: "$ds-state", data: {first: 0, created: 1, content_type: "application/json", ttl: 3600}},
        {stream_id: "idle", event_type: "Message", data: 1} | .epoch_us = ((now - 7200) * 1e6 | floor)' |
        esdb-append -q --system --preserve
    start_server
    expect 201 PUT /ds/past "${JSON[@]}" -H 'Stream-Expires-At: 2001-01-01T00:00:00Z' -d 1
    for name in idle past; do
        esdb-stream delete $name
        esdb-stream undelete $name
        holds $name '[1]'
    done
    esdb-append -q -t A --data-json 1 old
    esdb-stream delete old
    expect 201 PUT /ds/old "${JSON[@]}" -H 'Stream-TTL: 3600'
    esdb-stream undelete old
    expect 200 HEAD /ds/old
    assert_equal "$(header Stream-TTL)" ''
    assert_regex "$(header Esdb-Message)" 'no longer expires'
    holds past '[1]'
    assert_regex "$(header Esdb-Message)" 'no longer expires'
    holds idle '[1]'
    assert_equal "$(header Esdb-Message)" ''
}

# bats test_tags=connection
@test "a read that cannot keep a stream alive warns the client, and the operator once" {
    jq -nc '{stream_id: "$ds:s", event_type: "$ds-state", epoch_us: ((now - 1200) * 1e6 | floor),
        data: {first: 0, created: 1, content_type: "text/plain", ttl: 3600}}' | esdb-append -q --system --preserve
    start_server --read-only
    for _ in 1 2; do
        holds s ''
        assert_regex "$(header Esdb-Message)" '^"warning: s: the stream may expire .* read-only"$'
    done
    assert_equal "$(grep -c 'may expire' server.err)" 1
    second_server
    holds s ''
    assert_equal "$(header Esdb-Message)" ''
}

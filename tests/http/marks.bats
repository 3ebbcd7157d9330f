#!/usr/bin/env bats
# shellcheck disable=SC2154 # output is set by lib/http
# esdb-httpd: ETags, event ids and offsets name their history, and a request has one view of one store.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'
SSE=(-H 'Accept: text/event-stream')

# From now on, all events get the same time.
stop_clock() {
    jq -nc '{event_type: "T", epoch_us: ((now + 3600) * 1e6 | floor)}' | esdb-append -q --preserve future
}

last_id() {
    sed -n 's/^id: //p' "${1:-body}" | tail -n 1
}

# marks STREAM: sets tag, offset and id.
marks() {
    expect 200 GET "/streams/$1"
    tag=$(header ETag)
    expect 200 GET "/ds/$1"
    offset=$(header Stream-Next-Offset)
    expect 200 GET "/streams/$1?until-end" "${SSE[@]}"
    id=$(last_id)
}

keep() {
    esdb-scavenge -q --no-require-snapshot --keep "$@"
}

# exchange DIRECTORY: it takes the place of the store.
exchange() {
    mv store "before-$1"
    mv "$1" store
}

# The store and the marks of version 0.2.0.
released() {
    rm -r store
    cp -R "$REPO/tests/compat/0.2.0/shop" store
    cp -R "$REPO/tests/compat/0.2.0/backup" "$REPO/tests/compat/0.2.0/marks" .
    chmod -R go-w store backup
}

@test "marks of another history are refused, although its events have the same times" {
    stop_clock
    events 1 s | esdb-append -q
    esdb-backup -q backup
    start_server
    expect 200 POST /streams/s -d "$A"
    appended=$(header ETag)
    marks s
    esdb-backup restore -q backup restored
    events 1 s 7 | esdb-append -q -S restored
    exchange restored
    expect 200 GET /streams/s -H "If-None-Match: $tag"
    expect 409 GET '/streams/s?until-end' "${SSE[@]}" -H "Last-Event-ID: $id"
    expect 409 GET "/ds/s?offset=$offset"
    for value in "$tag" "$appended"; do
        expect 412 POST /streams/s -d "$A" -H "If-Match: $value"
        expect 412 DELETE /streams/s -H "If-Match: $value"
    done
    events 3 s | esdb-append -q
    keep 3 s
    expect 409 GET "/ds/s?offset=$offset"
}

@test "an import by address does not continue in another history whose events have the same times" {
    stop_clock
    cp -a store other
    events 2 s | esdb-append -q -S other
    start_server
    mkfifo input
    esdb-append -S "$URL" --lines -t A s <input >receipts 2>messages 3>&- &
    CLIENTS+=($!)
    exec 4>input
    echo lost >&4
    wait_for 60 test -s receipts
    exchange other
    echo later >&4
    exec 4>&-
    status=0
    wait "${CLIENTS[0]}" || status=$?
    assert_equal "$status $(esdb-read s --count)" '9 2'
}

@test "marks stay the same while their stream does, and are of that stream only" {
    { events 2 s; events 2 t; events 50 junk; } | esdb-append -q
    start_server
    marks s
    before="$tag $offset"
    assert_regex "$tag $offset $id" '^"1-[^ ]*" 0{15}2_[0-9a-z_]+ 2-'
    events 50 junk | esdb-append -q
    keep 1 junk --compress=lz4
    stop_server
    start_server
    expect 204 GET '/streams/s?until-end' "${SSE[@]}" -H "Last-Event-ID: $id"
    marks s
    assert_equal "$tag $offset" "$before"
    expect 412 POST /streams/t -d "$A" -H "If-Match: $tag"
    expect 409 GET "/ds/t?offset=$offset"
    expect 200 POST /streams/s -d "$A" -H "If-Match: $tag"
}

@test "a follower is told once what retention has removed after its id, and can go on" {
    events 2 s | esdb-append -q
    start_server
    marks s
    events 4 s 2 | esdb-append -q
    keep 1 s
    for last in "$id" 2; do
        expect 410 GET '/streams/s?follow&until-end' -H "Last-Event-ID: $last"
        assert_problem 9 's: retention removed events up to version 4 before they were read'
    done
    expect 200 GET '/streams/s?until-end' "${SSE[@]}" -H "Last-Event-ID: $(jq -r .next_event_id body)"
    assert_equal "$(data_of body)" "$(esdb-read s)"
    expect 200 GET '/streams/other?follow&limit=0' -H "Last-Event-ID: $id"
    # The first id of a new reader is before the removed events, but it has missed nothing.
    expect 200 GET '/streams/s?limit=0' "${SSE[@]}"
    expect 200 GET '/streams/s?until-end' "${SSE[@]}" -H "Last-Event-ID: $(last_id)"
}

@test "a position alone fails if retention has removed events after it" {
    events 6 s | esdb-append -q
    keep 1 s
    start_server
    for path in '/streams/s?from=2' '/events?from=2&reverse' '/streams/s?from=pos:2&follow&until-end' \
        '/streams/s?versions=4..'; do
        expect 409 GET "$path"
        assert_output --partial '[removed-events]'
        expect 200 GET "$path&no-warn=removed-events"
        assert_output "$(esdb-read s)"
    done
    for path in /streams/s '/streams/s?from=5' '/streams/s?from=start&follow&until-end' \
        '/streams/s?versions=5..' '/events?versions=5..'; do
        expect 200 GET "$path"
        assert_equal "$(header Esdb-Message)" ''
    done
}

@test "a follower that waits is told what retention has removed meanwhile" {
    events 1 s | esdb-append -q
    start_server
    follow got /streams/s
    wait_for 60 metric http_requests_waiting 1
    freeze "$SERVER"
    events 4 s | esdb-append -q
    keep 1 s || true
    kill -CONT "$SERVER"
    wait_for 60 grep -q '^event: problem' got
    wait_for 60 has_events got 2
    assert_equal "$(data_of got | jq -r '.status // .version' | xargs)" '0 410'
}

@test "a follower gets no id beyond an event on which its filter fails" {
    start_server
    follow got '/streams/s?select=.data.n%2B1>0'
    printf '{"event_type":"A","data":{"n":%s}}\n' 0 '"x"' 2 | esdb-append -q s
    wait_for 60 has_events got 2
    assert_equal "$(data_of got | jq -r '.exit_status // .version' | xargs) $(last_id got | cut -d- -f1)" '0 8 1'
    expect 200 GET '/streams/s?follow&until-end&select=.data.n%2B1>0' \
        -H "Last-Event-ID: $(data_of got | jq -r '.next_event_id // empty')"
    assert_json .version 2
}

@test "followers do not go on in another history that takes the store's place" {
    stop_clock
    events 1 s | esdb-append -q
    esdb-backup -q backup
    events 2 s 1 | esdb-append -q
    esdb-backup restore -q backup restored
    events 4 s 11 | esdb-append -q -S restored
    start_server
    follow got /events
    curl -sN "$URL/ds/s?offset=-1&live=sse" >messages 3>&- &
    CLIENTS+=($!)
    wait_for 60 metric http_requests_waiting 2
    wait_for 60 is_quiet "$SERVER" ${TWINS[SERVER]:+"${TWINS[SERVER]}"}
    freeze "$SERVER"
    exchange restored
    kill -CONT "$SERVER"
    for file in got messages; do
        wait_for 60 grep -q '"status":409' $file
        refute grep -q '"n":1[1-4]' $file
    done
}

@test "the next request after a replacement sees only the new store: reads, conditions, tokens, its id" {
    events 1 s | esdb-append -q
    esdb-token keygen key | xargs esdb-token trust
    token=$(esdb-token issue --key key --allow 'stream/read=*' --allow 'stream/append=*')
    esdb-init other >/dev/null
    start_server
    TOKEN=$token expect 200 GET /streams/s
    TOKEN=$token expect 200 POST /streams/s -d "$A"
    exchange other
    expect 200 GET '/events?count&seen'
    assert_equal "$output $(header Esdb-Seen | basenc -d --base64url 2>/dev/null | jq .end_position)" '0 0'
    expect 404 GET /streams/s
    TOKEN=$token expect 401 GET /streams/s
    TOKEN=$token expect 401 POST /streams/s -d "$A"
    expect 200 GET /id
    assert_json .store_id "$(esdb-stat --json | jq -r .store_id)"
}

@test "a subscription that is held is taken from the new store after a replacement" {
    esdb-sub create m s
    cp -a store other
    events 2 s | esdb-append -q
    events 1 s 7 | esdb-append -q -S other
    start_server
    expect 200 POST '/subscriptions/m/take?client=x&limit=1'
    exchange other
    expect 200 POST '/subscriptions/m/take?client=x'
    assert_json .data.n 7
}

# bats test_tags=connection
@test "a request does not go on in a store that has replaced its own" {
    cp -a store other
    start_server
    mkfifo input
    curl -s -X POST -T - "$URL/streams/s?lines&type=A&batch=1" <input >body 3>&- &
    CLIENTS+=($!)
    exec 4>input
    echo first >&4
    wait_for 60 esdb-stream exists s
    exchange other
    echo second >&4
    exec 4>&-
    wait "${CLIENTS[0]}" || true
    assert_json '[.status, .lines]' '[503,1]'
    refute esdb-stream exists s
}

@test "0.2.0: its ETag and offset are refused by another history, also after retention" {
    released
    rm -r store
    run esdb-backup restore -q --to pos:231 backup store
    events $((3 - $(esdb-read order-1 --count))) order-1 | esdb-append -q
    events 1 chat | esdb-append -q
    start_server
    expect 412 POST /streams/order-1 -d "$A" -H "If-Match: $(<marks/etag)"
    expect 409 GET "/ds/chat?offset=$(<marks/offset)"
    events 2 chat | esdb-append -q
    expect 409 GET "/ds/chat?offset=$(<marks/offset)"
    keep 2 chat
    expect 409 GET "/ds/chat?offset=$(<marks/offset)"
}

@test "the id of an earlier link is refused, even if it lies after the creation of the present one" {
    { events 1 b; events 1 a; } | esdb-append -q
    esdb-link create l a
    start_server
    follow out '/events?link=l'
    esdb-link delete l
    esdb-link create l b
    events 1 a | esdb-append -q
    wait_for 60 grep -q '^event: problem' out
    for id in $(sed -n 's/^id: //p' out); do
        expect 410 GET '/events?link=l&until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $id"
    done
    expect 200 GET '/events?link=l&from=start&until-end' -H 'Accept: text/event-stream'
    first=$(sed -n 's/^id: //p' body | head -n 1)
    expect 200 GET '/events?link=l&until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $first"
    assert_equal "$(data_of body | jq -r .stream_id)" b
    esdb-link delete l
    esdb-link create l b --jq .
    expect 204 GET '/events?link=l&until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $first"
    assert_regex "$(header Esdb-Message)" 'has read an earlier link'
}

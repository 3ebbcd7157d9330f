#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-httpd: appending.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'

# bats test_tags=quick
@test "an append is answered with the receipt that esdb-append prints" {
    start_server
    esdb-init twin
    expect 200 POST /streams/order-1 -d '{"event_type":"Placed","data":{"total": 12}}'
    assert_output "$(echo "$A" | esdb-append -S twin order-1)"
    { events 2 a; events 1 b; } >both
    expect 200 POST /events --data-binary @both
    assert_output "$(esdb-append -S twin <both)"
    assert_equal "$(esdb-read order-1 --fields event_type,data)" '{"event_type":"Placed","data":{"total":12}}'
    expect 204 POST /streams/order-1
}

@test "a change refuses the headers of a response, which it would not obey" {
    start_server
    expect 200 POST /streams/s -H 'X-Esdb-Version: 7' -d '{"event_type":"A"}'
    expect 400 POST /streams/s -H 'esdb-version: 0' -d '{"event_type":"A"}'
    assert_output --partial 'to expect a version, send it in If-Match'
    expect 400 POST /events -H 'Esdb-Expect: 0' -d '{"stream_id":"s","event_type":"A"}'
    expect 400 DELETE /streams/s -H 'Esdb-Version: 7'
    expect 200 GET /streams/s -H 'Esdb-Version: 0'
    assert_equal "$(esdb-read s --count)" 1
}

@test "a body may be an array, CloudEvents, lines, rows or bytes" {
    start_server
    expect 200 POST /streams/s -d ' [ {"event_type":"A","data":"]\",{"} , {"event_type":"B","data":[{}]} ] '
    expect 200 POST /events -d '[{"specversion":"1.0","id":"c1","source":"/x","type":"C","subject":"s","data":3}]'
    expect 200 POST '/streams/s?lines&type=L&metadata=by%3Dme&tag=t' --data-binary $'one\n'
    expect 200 POST '/streams/s?csv&type=R&text=zip' --data-binary $'n,zip\n1,2\n'
    expect 200 POST '/streams/s?raw&type=X&caused-by=c1' --data-binary $'\xff'
    expect 200 POST '/events?map=stream_id=.to&map=event_type=.kind' -d '{"to":"s","kind":"M","x":1}'
    run esdb-read s --fields event_type,data,metadata
    assert_output '{"event_type":"A","data":"]\",{"}
{"event_type":"B","data":[{}]}
{"event_type":"C","data":3,"metadata":{"source":"/x"}}
{"event_type":"L","data":"one","metadata":{"by":"me","tags":["t"]}}
{"event_type":"R","data":{"n":1,"zip":"2"}}
{"event_type":"X","data_base64":"/w==","metadata":{"causation_id":"c1","correlation_id":"c1"}}
{"event_type":"M","data":{"x":1}}'
}

@test "an invalid body writes nothing and names line and byte" {
    start_server
    expect 400 POST /streams/s --data-binary "$A"$'\n{"event_type":}'
    assert_json '[.exit_status, .line, .byte]' '[8,2,15]'
    assert_json .detail "$(printf '%s\n{"event_type":}' "$A" | esdb-append --atomic s 2>&1 | sed 's/^esdb-append: //')"
    for body in "[$A" "[$A,]" "[$A $A]" "[$A] $A" '[1]' "[,$A]"; do
        expect 400 POST /streams/s -d "$body"
    done
    assert_json '[.line, .byte]' '[1,2]'
    expect 404 GET /streams/s
}

# bats test_tags=quick
@test "If-Match and If-None-Match are expected versions" {
    start_server
    expect 412 POST /streams/s -d "$A" -H 'If-Match: *'
    expect 200 POST /streams/s -d "$A" -H 'If-None-Match: *'
    expect 412 POST /streams/s -d "$A" -H 'If-None-Match: *'
    expect 200 POST /streams/s -d "$A" -H 'If-Match: "0"'
    expect 200 POST /streams/s -d "$A" -H "If-Match: $(header ETag)"
    expect 200 GET /streams/s
    tag=$(header ETag)
    expect 200 POST /streams/s -d "$A" -H "If-Match: W/$tag"
    expect 412 POST /streams/s -d "$A" -H "If-Match: $tag"
    assert_problem 3 's: expected version 2, found 3'
    assert_json '[.stream_id, .expected, .actual]' '["s",2,3]'
    expect 400 POST /streams/s -d "$A" -H 'If-Match: "3"' -H 'If-Match: "4"'
    expect 412 POST '/events?expect=s=1' -d '{"stream_id":"t","event_type":"A"}'
    expect 200 POST '/events?expect=3' -d '{"stream_id":"s","event_type":"A"}'
}

@test "an ETag from before a restore does not match the same version of another history" {
    events 1 s | esdb-append -q
    cp -a store older
    start_server
    expect 200 POST /streams/s -d "$A"
    tag=$(header ETag)
    stop_server
    events 1 s | esdb-append -q -S older
    start_server -S older
    expect 412 POST /streams/s -d "$A" -H "If-Match: $tag"
    expect 412 DELETE /streams/s -H "If-Match: $tag"
    expect 200 POST /streams/s -d "$A" -H 'If-Match: "1"'
}

@test "Idempotency-Key repeats the receipt, also after a restart; other content is a conflict" {
    start_server
    expect 200 POST /streams/s -d "$A $A" -H 'Idempotency-Key: k' -H 'If-None-Match: *'
    kill_server
    start_server
    expect 200 POST /streams/s -d "$A $A" -H 'Idempotency-Key: k' -H 'If-None-Match: *'
    assert_json '[.existed, .first_version, .last_version]' '[true,0,1]'
    for body in "$A" "$A $A $A" "$A"'{"event_type":"B"}'; do
        expect 409 POST /streams/s -d "$body" -H 'Idempotency-Key: k'
    done
    expect 200 POST /streams/other -d "$A" -H 'Idempotency-Key: k'
    assert_equal "$(esdb-read --all --count)" 3
}

@test "idempotent and source write events once" {
    start_server
    for existed in null true; do
        expect 200 POST '/streams/s?idempotent' -d '{"event_type":"A","event_id":"e1"}'
        assert_json .existed $existed
        expect 200 POST '/streams/s?source=mailer:7' -d "$A"
        assert_json .existed $existed
    done
}

@test "batch streams a body, and its errors say how many lines are durable" {
    start_server
    { events 5 s; echo broken; events 2 s; } >input
    expect 400 POST '/streams/s?batch=2&linger=60s' --data-binary @input -H 'If-None-Match: *'
    assert_json '[.events, .lines, .line]' '[5,5,6]'
    assert_json '.output | split("\n")[:-1] | map(fromjson.count)' '[2,2,1]'
    expect 400 POST '/streams/s?batch=100&on-error=skip' --data-binary @input
    assert_json '.detail | split("\n")[1]' '7 events written, 1 bad event skipped'
    local count=60000
    events $count big >input
    if is_proxied; then # nginx takes 1 MiB
        expect 413 POST '/events?batch=4096' -T - <input
        count=15000
        events $count big >input
    fi
    expect 200 POST '/events?batch=4096' -T - <input
    assert_equal "$(jq -s -c '[(map(.count) | add), .[-1].lines]' body)" "[$count,$count]"
    esdb-read big --fields stream_id,event_type,data | cmp - input
}

@test "an event that fails its schema is invalid input, with its line" {
    echo '.data.n != 3' >check.jq
    esdb-schema register -q N --version 1 --check check.jq
    esdb-schema enforce N
    seq 5 | jq -c '{event_type: "N", data: {n: .}}' >input
    start_server
    expect 400 POST /streams/whole --data-binary @input
    assert_json '[.exit_status, .line, (.detail | test("^line 3: whole: invalid N: .*\nnothing was written$"))]' '[8,3,true]'
    expect 404 GET /streams/whole
    echo broken >>input
    for batch in 2 100; do
        expect 400 POST "/streams/stop$batch?batch=$batch&linger=60s&expect=no-stream" --data-binary @input
        assert_json '[.events, .lines, .line]' '[2,2,3]'
        assert_equal "$(esdb-read stop$batch --jq .data.n | xargs)" '1 2'
    done
    for batch in 1 100; do
        expect 400 POST "/streams/skip$batch?batch=$batch&on-error=skip&expect=no-stream" --data-binary @input
        assert_json '.detail | split("\n")[-1]' '4 events written, 2 bad events skipped'
        assert_equal "$(esdb-read skip$batch --jq .data.n | xargs)" '1 2 4 5'
    done
}

# bats test_tags=connection
@test "with batch, events are durable while the body is still open" {
    start_server
    mkfifo pipe
    curl -sS -X POST -T - "$URL/streams/s?batch=100" <pipe >receipts 3>&- &
    CLIENTS+=($!)
    exec 5>pipe
    echo "$A" >&5
    wait_for 60 esdb-stream exists s
    echo "$A" >&5
    exec 5>&-
    wait "${CLIENTS[0]}"
    assert_equal "$(jq -r .last_version receipts | xargs)" '0 1'
}

# bats test_tags=connection
@test "a body above 64 MiB is refused before it is sent" {
    start_server
    truncate -s 65M large
    expect 413 POST /streams/s -T large -H 'Expect: 100-continue'
    refute grep -q '100 Continue' headers
    expect 413 POST /streams/s -T - <large
    expect 200 POST /streams/s -d "$A" -H 'Expect: 100-continue'
    grep -q '100 Continue' headers
}

@test "system streams, foreign times and files are out of reach" {
    start_server
    expect 403 POST '/streams/$meta:s' -d "$A"
    expect 403 POST /events -d '{"stream_id":"$tokens","event_type":"A"}'
    expect 403 POST '/streams/s?type=A&map=epoch_us=.t' -d '{"t":1}'
    for parameter in preserve system resume=x create store=other; do
        expect 400 POST "/streams/s?$parameter" -d "$A"
    done
    assert_problem 2 "unknown parameter 'store' for POST /streams/{stream}"
    expect 200 POST /streams/s -d '{"event_type":"A","epoch_us":5}'
    assert_equal "$(esdb-read --all --system --select '.epoch_us > 5' --count)" 1
}

# bats test_tags=connection
@test "requests that wait together share a sync, and one of those with the same expectation wins" {
    start_server
    curl -s --parallel --parallel-immediate --parallel-max 16 -d "$A" -H 'If-None-Match: *' -w '%{http_code}\n' \
        -o /dev/null "$URL/streams/one?timeout=[59000-59015]" >codes
    assert_equal "$(sort codes | uniq -c | xargs)" '1 200 15 412'
    /usr/bin/python3 "$REPO/tests/http/together.py" "${URL##*:}" "$SERVER" 32
    assert_equal "$(esdb-read many --count)" 32
    expect 200 GET /metrics
    assert [ "$(sed -n 's/^esdb_http_commits_total //p' body)" -lt $((16 + 32)) ]
}

@test "a CloudEvent in binary mode is stored with its attributes" {
    start_server
    send() { expect "$1" POST "$2" -H 'ce-specversion: 1.0' -H "Ce-Id: $3" -H 'ce-source: /shop' -H 'ce-type: Sold' "${@:4}"; }
    json=(-H 'Content-Type: application/json')
    send 200 /streams/s none "${json[@]}" -d ''
    send 200 /streams/s list "${json[@]}" -d '[ ]'
    send 200 /streams/s typed -H 'Content-Type:' -d '{"event_type":"click"}'
    send 200 /events 'caf%C3%A9' -H 'ce-subject: s' -H 'ce-correlationid: "a\"b"' -H 'ce-rate: 5%' -H 'Content-Type: a/b+json' -d 1
    send 200 '/streams/s?raw' bytes -H 'Content-Type: image/png' --data-binary $'\xff'
    send 200 '/streams/s?idempotent' list "${json[@]}" -d '[]'
    assert_json .existed true
    send 200 /streams/s other -H 'Content-Type: application/cloudevents+json' \
        -d '{"specversion":"1.0","id":"structured","source":"/shop","type":"Sold"}'
    send 400 /streams/s bad "${json[@]}" -d '1,"subject":"t"'
    send 400 /streams/s '%FF' "${json[@]}" -d 1
    send 400 '/streams/s?lines' bad -d 1
    send 400 '/streams/s?batch=1' bad -d 1
    expect 400 POST /streams/s -H 'ce-specversion: 1.0' -d ''
    run jq -c 'del(.position, .stream_id, .version, .epoch_us)' <(esdb-read s)
    assert_output '{"event_id":"none","event_type":"Sold","metadata":{"source":"/shop"}}
{"event_id":"list","event_type":"Sold","data":[],"metadata":{"source":"/shop"}}
{"event_id":"typed","event_type":"Sold","data":{"event_type":"click"},"metadata":{"source":"/shop"}}
{"event_id":"café","event_type":"Sold","data":1,"metadata":{"source":"/shop","correlation_id":"a\"b","rate":"5%"},"data_content_type":"a/b+json"}
{"event_id":"bytes","event_type":"Sold","data_base64":"/w==","metadata":{"source":"/shop"},"data_content_type":"image/png"}
{"event_id":"structured","event_type":"Sold","metadata":{"source":"/shop"}}'
}

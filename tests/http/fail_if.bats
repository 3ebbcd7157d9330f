#!/usr/bin/env bats
# shellcheck disable=SC2034 # TOKEN is used by lib/http
# esdb-httpd: a condition as a query and a position.
load ../lib/load
load ../lib/http

BOOKED='{"event_type":"Booked","metadata":{"tags":["seat"]}}'
SEAT='[{"types":["Closed"]},{"types":["Booked"],"tags":["seat"]}]'

# book CODE ITEMS PARAMETERS [CURL_OPTION...]
book() {
    expect "$1" POST "/streams/s?$3" -d "$BOOKED" --url-query "fail-if=$2" "${@:4}"
}

@test "fail-if refuses an append if an event after the position matches" {
    start_server
    book 200 "$SEAT" after=-1
    book 412 "$SEAT" after=-1
    book 412 "$SEAT" ''
    assert_problem 3 'what was read has changed: Booked in s at position 0; read again'
    esdb-append -q -t Booked --no-data other
    book 412 '[ ]' after=0
    esdb-stream delete other
    book 200 "$SEAT" after=0 -H 'Idempotency-Key: k'
    book 200 "$SEAT" after=0 -H 'Idempotency-Key: k'
    book 412 "$SEAT" after=0
    book 412 "$SEAT" 'fail-if-stream=t*&fail-if-stream=s'
    book 200 "$SEAT" 'fail-if-stream=t*'
    expect 412 POST /events -d '{"stream_id":"s","event_type":"A"}' --url-query 'fail-if=[]'
    assert_equal "$(esdb-read s --count)" 3
}

@test "a fail-if that cannot be checked is refused, never ignored" {
    start_server
    local wrong
    for wrong in '' '[' '{}' '[{}]' '[{"type":"A"}]' '[{"tags":["x"]}],"data":1'; do
        book 400 "$wrong" ''
        grep -q fail-if body
    done
    for wrong in after=-2 after=x after= batch=1 fail-if-stream=; do book 400 "$SEAT" "$wrong"; done
    book 409 "$SEAT" after=0
    expect 400 POST '/streams/s?after=0' -d "$BOOKED"
    expect 404 GET /streams/s
    expect 200 GET /openapi.json
    jq -e '.paths["/events"].post.parameters[] | select(.name == "after") | .schema.type == "integer"' body
}

@test "fail-if needs the right to read the streams that it examines" {
    start_server
    esdb-token keygen admin.key | xargs esdb-token trust
    TOKEN=$(esdb-token issue --key admin.key --allow stream/append=s --allow stream/read=s)
    book 403 "$SEAT" ''
    book 403 "$SEAT" fail-if-stream=secret
    book 200 "$SEAT" fail-if-stream=s
}

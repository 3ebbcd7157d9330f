#!/usr/bin/env bats
# /openapi.json. "make interop" compares the answers to all tests with it, and generates clients: see npm/run.
load ../lib/load
load ../lib/http

@test "/openapi.json has a schema for every answer in JSON, and refers to nothing that it lacks" {
    start_server
    expect 200 GET /openapi.json
    # shellcheck disable=SC2016 # variables of jq
    assert_json '. as $all | [.. | ."$ref"? | strings | select(split("/")[1:] as $path | $all | getpath($path) | not)] | unique' '[]'
    assert_json '[.paths[][] | select(.responses["200"].content == {}) | .operationId]' '[]'
    assert_json "$(jq -c keys "$REPO/serve/rest/openapi_operations.json") - [.paths[][].operationId]" '[]'
}

@test "/openapi.json declares what a client needs to load a stream and append to that version" {
    start_server
    expect 200 GET /openapi.json
    local stream='.paths["/streams/{stream}"]'
    assert_json "$stream"'.get.responses["200"] | [(.headers | has("ETag"), has("Esdb-Version")), (.content | keys_unsorted[0])]' \
        '[true,true,"application/json"]'
    assert_json "$stream"'.get.parameters[] | select(.name == "Accept") | [.required, .schema.default]' '[true,"application/json"]'
    assert_json "$stream"'.post.responses | [(.["200"].headers | has("ETag")), has("412")]' '[true,true]'
}

# So that their schemas are compared, too.
@test "answers that no other test asks for" {
    esdb-append -q a <<'END'
{"event_id":"one","event_type":"A","data":{"n":1},"metadata":{"correlation_id":"c","actor_id":"ann"}}
{"event_id":"two","event_type":"B","data_base64":"AAE=","data_content_type":"image/png","metadata":{"correlation_id":"c","causation_id":"one"}}
END
    start_server
    expect 200 GET /traces/actor/ann
    assert_json .event_id one
    expect 200 GET /traces/correlated/c -H 'Accept: application/json'
    assert_json 'map(.event_id)' '["one","two"]'
    expect 200 GET /traces/graph/one
    assert_json '[.edges, .missing]' '[[{"from":"one","to":"two"}],[]]'
    expect 200 GET '/state/a?per-stream&type=A'
    assert_json .state '{"n":1}'
    expect 200 GET '/state?per-stream&type=A'
    assert_json .state '{"n":1}'
    expect 200 PUT '/snapshots/a?version=1&raw' -d bytes
    expect 200 GET '/snapshots/a?json'
    assert_json .state_base64 Ynl0ZXM=
}

@test "/openapi.json names the parameters that change the type of an answer" {
    start_server
    expect 200 GET /openapi.json
    assert_json '.paths["/events"] | [.get, .post | .description | sub(".*: "; "")]' '["count count-by sum min max mean distinct last percentile fields jq output","batch"]'
}

#!/usr/bin/env bats
# esdb-trace --output otlp.

load ../lib/load

trace=4bf92f3577b34da6a3ce929d0e0e4736
other=0af7651916cd43dd8448eb211c80319c

setup() {
    esdb_setup
    new_store store --durability none
}

# event STREAM ID [CAUSE [TRACEPARENT]]: of the correlation "r", and of a type that is named like it.
event() {
    printf '{"stream_id":"%s","event_id":"%s","event_type":"%s","data":"secret","metadata":{"correlation_id":"r","secret":1%s%s}}\n' \
        "$1" "$2" "$2" "${3:+,\"causation_id\":\"$3\"}" "${4:+,\"traceparent\":\"$4\"}"
}

spans() {
    esdb-trace --output otlp "$@" | jq -c '.resourceSpans[0].scopeSpans[0].spans'
}

# Prints for each span: name, trace, parent, link. Spans of the output appear by name, derived traces as "own".
shape() {
    spans "$@" | jq -r --arg a "$trace" --arg b "$other" '(INDEX(.spanId) | map_values(.name)) as $names | .[] |
        [.name, ({($a): "A", ($b): "B"}[.traceId] // "own"), (.parentSpanId // "-" | $names[.] // .), (.links[0].spanId // "-" | $names[.] // .)] |
        join(" ")'
}

@test "an event is a child of its cause, from the cause's time to its own, without data" {
    event s a | esdb-append -q
    event t b a | esdb-append -q
    assert_equal "$(shape correlated r)" $'a own - -\nb own a -'
    assert_equal "$(spans correlated r | jq -r '.[1] | .startTimeUnixNano, .endTimeUnixNano')" "$(esdb-read --all | jq -r '"\(.epoch_us)000"')"
    spans correlated r | jq_true '.[0].traceId == .[1].traceId and all((.traceId | test("^[0-9a-f]{32}$")) and (.spanId | test("^[0-9a-f]{16}$")))'
    assert_equal "$(spans correlated r | jq -c '.[1].attributes | map(.key + "=" + .value[])')" \
        '["esdb.stream_id=t","esdb.event_id=b","esdb.correlation_id=r","esdb.version=0","esdb.position=1"]'
    assert_equal "$(spans chain b -r)" "$(spans correlated r)"
    OTEL_SERVICE_NAME=shop run -0 esdb-trace topo r --output otlp
    assert_output --partial '{"key":"service.name","value":{"stringValue":"shop"}}'
    refute_output --partial secret
    OTEL_SERVICE_NAME=$'\xff' run -0 esdb-trace topo r --output otlp
    assert_output --partial '{"key":"service.name","value":{"stringValue":"esdb"}}'
}

@test "traceparent joins a service's trace; effects follow; an invalid one is ignored" {
    {
        event s a '' "00-$trace-00f067aa0ba902b7-01"
        event s b a
        event s copied a "00-$trace-00f067aa0ba902b7-01"
        event s c b "01-$other-b7ad6b7169203331-00-future"
        event s d c
        event s zero '' "00-$trace-0000000000000000-01"
        event s upper '' "00-${trace^^}-00f067aa0ba902b7-01"
        event s long '' "00-$trace-00f067aa0ba902b7-01-more"
        event s short '' 00-1
    } | esdb-append -q
    assert_equal "$(shape correlated r)" 'a A 00f067aa0ba902b7 -
b A a -
copied A a -
c B b7ad6b7169203331 b
d B c -
zero own - -
upper own - -
long own - -
short own - -'
}

@test "cycles, missing causes and ids that several streams have give a forest of distinct spans" {
    { event s a b; event s b a; event s self self; event s orphan lost; event t a; } | esdb-append -q
    assert_equal "$(shape correlated r)" $'a own - b\nb own a -\nself own - -\norphan own - -\na own - -'
    assert_equal "$(spans correlated r | jq 'map(.spanId) | unique | length')" 5
    run -0 --separate-stderr esdb-trace chain orphan --output otlp
    jq_true '.resourceSpans[0].scopeSpans[0].spans | length == 1' <<<"$output"
}

@test "errors print no spans" {
    { event s a; event s b a; } | esdb-append -q
    run_split esdb-trace correlated r --output otlp --max 1
    assert_message 2 'esdb-trace: more than 1 events: use a higher --max'
    run_split esdb-trace correlated nothing --output otlp
    assert_message 4 'esdb-trace: nothing: no event has this correlation_id'
    run -2 esdb-trace correlated r --output otlp --fields data
    run -2 esdb-trace tree r --output otlp
    run -2 esdb-read --all --output otlp
}

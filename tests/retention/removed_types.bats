#!/usr/bin/env bats
# A removal records the types that it took, so that it does not concern a question about other types.
load ../lib/load

setup() {
    esdb_setup
    new_store store
    esdb-append -q -t OrderPlaced --no-data order-1
    esdb-stream set --max-count 1 log >/dev/null
}

# expire TYPE...: retention removes an event of each type from the log, and the one that was left there before.
expire() {
    jq -nc '$ARGS.positional[], "Line" | {event_type: .}' --args "$@" | esdb-append -q log
    esdb-scavenge -q
}

recorded_types() {
    esdb-read '$meta:log' -t '$stream-truncated' -r -n 1 | jq -c .metadata.types
}

is_whole() {
    run -0 esdb-read --all --strict --since 2020-01-01 --count "$@"
}

lacks_events() {
    run -9 esdb-read --all --strict --since 2020-01-01 --count "$@"
}

# bats test_tags=quick
@test "a removal concerns only the questions that can select one of its types" {
    expire Line 'Say "hi"' Line 'App\Seat'
    [ "$(recorded_types)" = '["Line","Say \"hi\"","App\\Seat"]' ]
    is_whole -t OrderPlaced
    is_whole -t 'Order*' --where a=b
    is_whole --match '{"$or":[{"types":["OrderPlaced"],"tags":["x"]}]}'
    is_whole --invert-match -t Line -t 'Say*' -t 'App\Seat'
    lacks_events
    lacks_events -t 'L?ne'
    lacks_events -t OrderPlaced -t 'Say "hi"'
    lacks_events -t 'App\Seat'
    lacks_events --match '{"$or":[{"types":["OrderPlaced"]},{"tags":["x"]}]}'
    lacks_events --invert-match -t OrderPlaced
    lacks_events --invert-match -t '*' --where a=b
}

@test "with upcasting, a removed type counts under its new name" {
    expire Ordered
    esdb-schema register OrderPlaced --version 1 --renamed-from Ordered >/dev/null
    is_whole -t OrderPlaced --no-warn doubtful-argument
    lacks_events --upcast -t OrderPlaced
    is_whole --upcast -t Other --no-warn doubtful-argument
}

@test "a summary has the types of all the records that it covers" {
    expire First
    for _ in {1..8}; do expire Line; done
    [ "$(esdb-read '$meta:log' -r -n 1 --jq '.metadata.replaced_position > 0')" = true ]
    [ "$(recorded_types)" = '["Line","First"]' ]
    is_whole -t OrderPlaced
}

@test "too many types are not recorded, also not by a later summary" {
    expire Type{1..40}
    [ "$(recorded_types)" = null ]
    lacks_events -t OrderPlaced
    for _ in {1..8}; do expire Line; done
    [ "$(recorded_types)" = null ]
}

@test "version 1.5 reads a record with types, and its own records may have had any type" {
    needs_release 1.5.0 esdb-read esdb-scavenge
    expire Line
    run -9 "$OLD/esdb-read" log --strict --since 2020-01-01 --count
    is_whole -t OrderPlaced
    esdb-append -q -t Line --no-data log
    "$OLD/esdb-scavenge" -q
    lacks_events -t OrderPlaced
}

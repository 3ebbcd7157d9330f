#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2086 # run_split sets stderr; a form is several words
# A follower treats each event that puts its result in doubt like one on which --select fails, and goes on.
load ../lib/load
load ../lib/http

add() { printf '{"data":{"n":%s}}\n' "$@" | esdb-append -q -t T s; }
log() { printf '%s\n' "$@" | esdb-append -q --lines -t Line s; }
versions() { jq .version <<<"$output" | paste -sd,; }
parked() { esdb-sub parked list "$1" | jq .position | paste -sd,; }

# delivers STATUS VERSIONS ARGUMENT...
delivers() {
    run_split unless_it_hangs esdb-tail s "${@:3}"
    assert_equal "${*:3}: $status $(versions)" "${*:3}: $1 $2"
}

# each_form SUFFIX COMMAND...: the subscriptions have the names a, g and e, with the suffix.
each_form() {
    for form in '--from start --until-end' '--from start --until-end --exec -- cat' "--name a$1 --once" \
        "--name g$1 --group --once" "--name e$1 --once --exec -- cat"; do
        "${@:2}" $form
    done
}

@test "every event that is compared as text is reported or parked, whether it matches or not" {
    add 1 '"-"' 3 '"7"' 5
    each_form 1 delivers 8 0,2,4 --select '.data.n > 0'
    assert_regex "$stderr" '--no-warn text-order accepts it'
    each_form 2 delivers 8 0,2,4 --select '.data.n < 9' --upcast
    for name in a1 g1 e1; do assert_equal "$name $(parked $name)" "$name 1,3"; done
    assert_equal "$(parked a2)" 3
    esdb-sub parked retry --every a1
    delivers 0 1,3 --name a1 --once --select '.data.n > 0' --no-warn text-order
    each_form 3 delivers 0 0,1,2,3,4 --select '.data.n > 0' --no-warn text-order
    assert_equal "$stderr" ''
    start_server
    each_form 4 delivers 8 0,2,4 --select '.data.n > 0' -S "$URL"
}

@test "an empty cell or a dash that is left out is neither reported nor parked" {
    add 1 '"-"' 3 '""' 500
    each_form 1 delivers 0 0,2 --select '.data.n >= 1 and .data.n <= 100'
    assert_empty_stdout parked a1
}

@test "a regular expression does not hide such events from a follower" {
    add 1 '"-"' 3 '"7"' 5
    each_form 1 delivers 8 0,2,4 --select '(.event_type | test("^T+")) and .data.n > 0'
    assert_equal "$(parked a1)" 1,3
    each_form 2 delivers 0 0,1,2,3,4 --select '(.event_type | test("^T+")) and .data.n > 0' --no-warn text-order
}

@test "a follower without an end names each such event, and goes on" {
    add 1 '"-"' '"-"' 3
    delivers 8 0,3 --from start --limit 2 --select '.data.n > 0'
    assert_regex "$stderr" 'failed at position 1: in doubt.*failed at position 2: in doubt'
}

@test "every event that jq has rounded is reported or parked" {
    [ "$(jq . <<<9007199254740993)" != 9007199254740993 ] || skip 'this libjq keeps large numbers'
    add 1 9007199254740993 3 9007199254740995 5
    each_form 1 delivers 8 0,2,4 --select '.data.n | sqrt > 0'
    delivers 8 0,2,4 --from start --until-end --jq '{version, n: (.data.n | sqrt)}'
    delivers 8 0,2,4 --name a2 --once --jq '{version, n: (.data.n | sqrt)}'
    delivers 123 0,2,4 --name e2 --once --jq '{version, n: (.data.n | sqrt)}' --exec -- cat
    for name in a1 a2 e2; do assert_equal "$name $(parked $name)" "$name 1,3"; done
    each_form 3 delivers 0 0,1,2,3,4 --select '.data.n | sqrt > 0' --no-warn rounded-number
}

@test "lines that cannot be parsed never stop a follower" {
    log restart again
    each_form 1 delivers 0 '' --parse combined --select '.data.status? == 500'
    each_form 2 delivers 0 0,1 --parse combined
}

@test "a link records each such event as skipped" {
    add 1 '"-"' 3 '"7"'
    esdb-link create l s --select '.data.n > 0' --jq '{event_type: "U", data}'
    run -8 esdb-link run --once l
    assert_equal "$(esdb-read --link l | jq .data.n | paste -sd,)" 1,3
    esdb-link create m s --select '.data.n > 0' --jq '{event_type: "U", data}'
    esdb-link run --once --no-warn text-order m
    assert_equal "$(esdb-read --link m -c)" 4
}

@test "over HTTP, a subscription parks each such event, and a follower learns where to go on" {
    add 1 '"-"' 3 '"7"' 5
    start_server
    esdb-sub create w s --select '.data.n > 0'
    expect 200 POST /subscriptions/w/take
    assert_equal "$(parked w)" 1,3
    assert_regex "$(header Esdb-Message)" 'no-warn=text-order'
    expect 400 GET '/streams/s?follow&from=start&until-end&select=.data.n%3E0'
    assert_output --partial next_event_id
    expect 200 GET '/streams/s?follow&from=start&until-end&select=.data.n%3E0&no-warn=text-order'
}

@test "over HTTP, a failure has no tag, also for HEAD, while an ordinary answer keeps its caching" {
    add 1 '"-"'
    start_server
    expect 409 GET '/streams/s?select=.data.n%3E0'
    assert_output --partial 'add no-warn=text-order'
    assert_equal "$(header ETag)" ''
    assert_equal "$(curl -s -I -o /dev/null -w '%{http_code}' "$URL/streams/s?select=.data.n%3E0")" 409
    expect 200 GET '/streams/s?from=1'
    expect 304 GET '/streams/s?from=1' -H "If-None-Match: $(header ETag)"
}

#!/usr/bin/env bats
# --union, and $or in --match. Random reads of unions are in read/filters-property.bats.
# shellcheck disable=SC2016 # $or is JSON
load ../lib/load
load ../lib/http

UNION=(-t A --tag x --tag y --all-tags --union -t B)
MATCH='{"$or":[{"types":["A"],"tags":["x","y"]},{"types":["B"]}]}'

# add TYPE [TAG…]
add() {
    local tags=("${@:2}")
    esdb-append -q -t "$1" "${tags[@]/#/--tag=}" -d n=1 s
}

# The union has versions 0, 2 and 4.
fill() {
    add B
    add A x
    add A y x
    add C x y
    add B x y
}

versions() {
    "$@" | jq .version | xargs
}

decides() {
    run "-$1" esdb-append -q --seen seen </dev/null
}

@test "a union is read and folded through the indexes, unless a set has no key" {
    fill
    assert_equal "$(versions esdb-read --all "${UNION[@]}" --explain=json 2>how)" '0 2 4'
    assert_equal "$(jq -r .key how)" 'event_type and tags'
    assert_equal "$(versions esdb-read --all --match "$(jq '.position = {"$gt": 0}' <<<"$MATCH")" -r)" '4 2'
    assert_equal "$(versions esdb-read --all --match "$MATCH" -t B)" '0 4'
    assert_equal "$(versions esdb-read --all -t C --union -t 'B*' --explain=json 2>how)" '0 3 4'
    assert_equal "$(jq -r .path how)" scan
    assert_equal "$(esdb-fold s "${UNION[@]}" --sum .data.n)" 3
}

@test "a condition conflicts with each set and with nothing else, also far back" {
    local count event
    for count in 1 200; do
        for event in 'A x y' B; do
            esdb-read --all "${UNION[@]}" --match '{"data":7}' --seen seen
            assert_equal "$(jq -c .selector.match seen)" "$MATCH"
            jq -nc "range($count) | {event_type: \"A\", metadata: {tags: [\"x\"]}}" | esdb-append -q s
            add C x y
            decides 0
            # shellcheck disable=SC2086 # a type and its tags
            add $event
            decides 3
        done
    done
    jq '.selector.match.data = 7' seen >narrow
    run -2 esdb-append --seen narrow </dev/null
    esdb-read --all -v "${UNION[@]}" --count --seen seen
    add C
    decides 3
}

@test "subscriptions, projections and links keep a union, in whatever order it is given" {
    fill
    assert_equal "$(versions esdb-tail s --name a --from start --once "${UNION[@]}")" '0 2 4'
    esdb-fold s --name total "${UNION[@]}" --sum .data.n
    esdb-link create view s "${UNION[@]}"
    esdb-link create copy s "${UNION[@]}" --jq .
    add A
    add B
    assert_equal "$(versions esdb-tail s --name a --once -t B --union --all-tags --tag y --tag x -t A --union -t B)" 6
    run -2 esdb-tail --name a --once -t B --union
    assert_equal "$(esdb-fold --name total --sum .data.n)" 4
    esdb-link run --once
    assert_equal "$(esdb-read --link copy --count)" 4
    assert_equal "$(versions esdb-read --link view -t B --match '{"position":{"$gt":0}}')" '4 6'
    run -2 esdb-read --link view -t A --union -t C
    assert_output --partial 'the link has its own --union'
}

@test "with --upcast, each set has all names of its types, and sees the tags of the result" {
    fill
    echo '.metadata.tags += ["new"]' >step.jq
    esdb-schema register -q D --version 2 --step 1=step.jq --renamed-from A
    assert_equal "$(versions esdb-read --all --upcast -t A --tag y --union -t C)" '2 3'
    assert_equal "$(versions esdb-read --all --upcast --tag new --union -t C)" '1 2 3'
    assert_equal "$(versions esdb-read --all --upcast -v -t A --union -t C)" '0 4'
    assert_equal "$(versions esdb-read --all --upcast -t D --tag new --union -t C --seen seen)" '1 2 3'
    add B
    decides 0
    add A
    decides 3
}

@test "a follower stops when a rename concerns one of its sets" {
    local pid status=0
    add B
    timeout 60 esdb-tail s -f --upcast "${UNION[@]}" --from start >out 2>log 3>&- 4>&- &
    pid=$!
    wait_for 60 test -s out
    esdb-schema register -q B --version 1 --renamed-from A
    add A
    wait "$pid" || status=$?
    assert_equal "$status $(cat log)" '6 esdb-tail: a selected type was renamed, so reading must start again'
}

@test "a union works by address and over HTTP" {
    local seen
    fill
    start_server
    assert_equal "$(versions esdb-read -S "$URL" --all "${UNION[@]}" --seen seen)" '0 2 4'
    assert_equal "$(versions esdb-tail -S "$URL" s --name a --from start --once "${UNION[@]}")" '0 2 4'
    assert_equal "$(versions esdb-tail -S "$URL" s --name b --from start --once "${UNION[@]}" --exec -- cat)" '0 2 4'
    esdb-sub -S "$URL" create c s --from start "${UNION[@]}"
    assert_equal "$(versions esdb-tail --name c --once)" '0 2 4'
    expect 200 GET "/events?seen&match=$(jq -Rr @uri <<<"$MATCH")"
    assert_equal "$(versions cat body)" '0 2 4'
    seen=$(header Esdb-Seen)
    add A x
    expect 200 POST /streams/s -d '{"event_type":"B"}' -H "Esdb-Seen: $seen"
    expect 412 POST /streams/s -d '{"event_type":"B"}' -H "Esdb-Seen: $seen"
    run -3 esdb-append -S "$URL" --seen seen -t B --no-data s
}

@test "an invalid union is a usage error that names the place" {
    local message line args
    while IFS='|' read -r message line; do
        read -ra args <<<"$line"
        run -2 esdb-read --all "${args[@]}"
        assert_output --partial "$message"
    done <<'END'
each side of --union needs|--union -t A
each side of --union needs|-t A --union --where a=1
on the same side|--tag x --union -t A --all-tags
mutually exclusive|-t A --union -t B --match {"$or":[{"tags":["x"]}]}
valid JSON object|-t A --union -t B --match {
$or takes sets|--match {"$or":[]}
$or takes sets|--match {"$or":{"types":["A"]}}
set 2 of $or has neither|--match {"$or":[{"types":["A"],"tags":[]},{}]}
set 1 of $or can only have|--match {"$or":[{"data":1}]}
set 1 of $or can only have|--match {"$or":[{"tags":[1]}]}
set 1 of $or can only have|--match {"$or":[{"tags":["x"],"tags":["y"]}]}
given twice|--match {"$or":[],"$or":[{"tags":["x"]}]}
no field 'nope'|--match {"$or":[{"tags":["x"]}],"nope":1}
END
    run -2 esdb-read --all -t A --union --tag $'\xff'
}

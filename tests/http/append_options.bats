#!/usr/bin/env bats
# What the parameters of an append add to its events, and how repeats are recognized.
load ../lib/load
load ../lib/http

@test "tags and mapped columns are applied or refused, over HTTP and by address" {
    start_server
    local own='{"event_type":"A","metadata":{"tags":["own"]}}'
    expect 200 POST '/streams/s?tag=t' -d "$own"
    esdb-append -q -S "$URL" --tag t s <<<"$own"
    assert_equal "$(esdb-read s --jq .metadata.tags | uniq)" '["own","t"]'
    expect 400 POST '/streams/s?tag=t' -d '{"event_type":"A","metadata":{"tags":"own"}}'
    expect 400 POST '/streams/s?csv&type=A&map=event_id=.id' --data-binary $'ID\n1\n'
    run -8 esdb-append -S "$URL" --csv -t A --map event_id=.id s <<<$'ID\n1'
    local cause other='{"event_type":"A","metadata":{"causation_id":"other"}}'
    cause=$(esdb-read s -R --jq .event_id | head -n 1)
    expect 400 POST "/streams/s?caused-by=$cause" -d "$other"
    run -8 esdb-append -S "$URL" --caused-by "$cause" s <<<"$other"
    assert_equal "$(esdb-read s --count)" 2
}

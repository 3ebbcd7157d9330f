#!/usr/bin/env bats
# The access log tells which link was read, since two links of one stream may show different parts of it.
load ../lib/load
load ../lib/http

@test "the line of a read names the link as well as its sources" {
    events 2 a | esdb-append -q
    esdb-link create redacted a --jq 'del(.data.n)'
    esdb-link run --once
    start_server --access-log log
    expect 200 GET '/events?link=redacted'
    esdb-read -S "$URL" --link redacted
    esdb-fold -S "$URL" --link redacted --reduce '. + 1' --init 0
    stop_server
    jq_true -s 'map(select(.streams == ["a"]).links) == [range(3) | ["redacted"]]' log
}

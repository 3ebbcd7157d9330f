#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Appends warn while the store's time is far ahead of the clock: locally, over HTTP and by address.
load ../lib/load
load ../lib/http

WARNING="warning: the store's time is 5 hours ahead of the clock; times never decrease, so new events are that far ahead too"

# move_time SECONDS: ahead of the clock.
move_time() {
    esdb-append -q --preserve future <<<"{\"event_type\":\"T\",\"epoch_us\":$((EPOCHSECONDS + $1))000000}"
}

@test "an append warns once if the store's time is far ahead, wherever it comes from" {
    start_server
    run_split move_time 30
    assert_message 0 ''
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    assert_equal "$(header Esdb-Message)" ''

    move_time $((5 * 3600))
    events 3 s >three
    run_split esdb-append -q --batch 1 <three
    assert_message 0 "esdb-append: $WARNING ($ESDB_STORE) [clock]"
    run_split esdb-append -q --batch 1 -S "$URL" <three
    assert_message 0 "esdb-append: $WARNING ($URL) [clock]"
    run_split esdb-stream set -S "$URL" --max-count 9 s
    assert_equal "$stderr" "esdb-stream: $WARNING ($URL) [clock]"
    expect 200 POST '/streams/s?batch=1' -H 'Content-Type: application/x-ndjson' --data-binary @three
    assert_equal "$(header Esdb-Message)" "\"$WARNING [clock]\""
    expect 201 PUT /ds/d
    assert_equal "$(header Esdb-Message)" "\"$WARNING [clock]\""
}

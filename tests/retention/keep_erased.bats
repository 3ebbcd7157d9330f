#!/usr/bin/env bats
# Erased events do not count among those that --keep and --max-count retain.
load ../lib/load

setup() {
    esdb_setup
    new_store
    seq 0 7 | sed 's/.*/{"event_id":"e&","event_type":"T","data":&}/' | esdb-append -q a
    esdb-link create copies a --jq .
    esdb-link run --once
    esdb-scavenge -q --erase e4 --erase e6 --erase e7
}

# assert_left DATA ARGUMENT…: esdb-read prints events with this data.
assert_left() {
    run -0 esdb-read --jq .data "${@:2}"
    assert_equal "${lines[*]}" "$1"
}

# bats test_tags=quick
@test "--keep does not count erased events" {
    local step
    for step in '6:0 1 2 3 5' '5:0 1 2 3 5' '4:1 2 3 5' '2:3 5' '1:5' '0:'; do
        esdb-scavenge -q --keep "${step%:*}" --no-require-snapshot a
        assert_left "${step#*:}" a
    done
}

# bats test_tags=quick
@test "--max-count does not count erased events" {
    esdb-stream set --max-count 2 a
    esdb-scavenge -q
    assert_left '3 5' a
}

# bats test_tags=quick
@test "the copies of erased events do not count in a link's stream" {
    esdb-scavenge -q --keep 3 --no-require-snapshot --link copies
    assert_left '2 3 5' --link copies
    esdb-stream set --max-count 2 --link copies
    esdb-scavenge -q
    assert_left '3 5' --link copies
}

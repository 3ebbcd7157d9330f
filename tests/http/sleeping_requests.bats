#!/usr/bin/env bats
# esdb-httpd: a commit wakes only the requests that it may concern.
load ../lib/load
load ../lib/http

# add STREAM TYPE
add() {
    esdb-append -q -t "$2" --no-data "$1"
}

settle() {
    wait_for 60 is_quiet "$SERVER" "${CLIENTS[@]}"
}

# Prints how many reads the server has made so far.
looks() {
    settle
    awk '/^syscr:/ { n += $2 } END { print n }' "/proc/$SERVER/io"
}

# looks_for_others: prints the same for 20 events that nobody follows.
looks_for_others() {
    local before
    before=$(looks)
    for _ in {1..20}; do
        add other Other
        settle
    done
    echo $(($(looks) - before))
}

# bats test_tags=connection
@test "followers of types, prefixes and several streams sleep until they have an event" {
    local queries=('type=Placed' 'type=Pla*' 'stream=or*' 'stream=order-1&stream=cart-1') n
    add other Other
    start_server
    follow alone '/streams/alone'
    alone=$(looks_for_others)
    for n in {0..19}; do follow "out-$n" "/events?${queries[n % 4]}"; done
    add other Other # the server notes prefixes from here on
    assert [ "$(looks_for_others)" -le $((alone + 200)) ]
    add order-1 Placed
    settle
    for n in {0..19}; do has_events "out-$n" 1; done
}

# bats test_tags=connection
@test "the first follower of a prefix gets the next event" {
    start_server
    follow alone '/streams/alone'
    for prefix in o or ord; do
        follow "$prefix" "/events?stream=$prefix*&from=end"
        settle
        add order-1 Placed
        settle
        has_events "$prefix" 1
    done
}

# bats test_tags=connection
@test "an erasure wakes a follower of a prefix" {
    add order-1 Placed
    start_server
    follow out '/events?stream=order-*&erasures&from=end'
    add other Other
    settle
    esdb-scavenge -q --erase "$(esdb-read order-1 | jq -r .event_id)"
    settle
    has_events out 1
}

# bats test_tags=connection
@test "clients that wait for subscriptions sleep until they have an event" {
    local n before began looks
    add other Other
    start_server
    follow alone '/streams/alone'
    for n in {0..9}; do
        expect 201 PUT "/subscriptions/s$n?stream=order-$n"
        curl -s -X POST "$URL/subscriptions/s$n/take?wait=60s&client=x" >"out-$n" 3>&- &
        CLIENTS+=($!)
    done
    wait_for 60 metric http_requests_waiting 11
    before=$(looks) began=${EPOCHREALTIME/./}
    for n in {1..100}; do add other Other; done
    looks=$(($(looks) - before))
    # The server reads up to 10 times for a commit. Each client also looks four times a second, for its leases, and then reads up to 25 times.
    assert [ "$looks" -le $((100 * 10 + 10 * 25 * ((${EPOCHREALTIME/./} - began) / 250000 + 1))) ]
    add order-3 Placed
    wait "${CLIENTS[4]}"
    assert_equal "$(jq -r .stream_id out-3)" order-3
}

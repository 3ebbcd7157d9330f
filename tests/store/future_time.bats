#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# A store whose events are dated in the future: who is warned that a time leaves them out, and the way back.
load ../lib/load
load ../lib/doctor
load ../lib/http

WARNING='leaves out events that are dated in the future, up to .*\[clock\]'
YEAR=$((365 * 86400))

setup() {
    esdb_setup
    new_store shop
    events 3 orders | esdb-append -q
}

# jump SECONDS: moves the store's time so far ahead, and appends two more orders.
jump() {
    echo "{\"event_type\":\"T\",\"epoch_us\":$((EPOCHSECONDS + $1))000000}" | esdb-append -q --system --preserve boots
    events 2 orders | esdb-append -q
}

warns_once() {
    run_split "$@"
    assert_success
    assert_equal "$*: $(grep -c "$WARNING" <<<"$stderr")" "$*: 1"
}

is_silent() {
    run_split "$@"
    assert_success
    assert_equal "$*: $stderr" "$*: "
}

# each_limit CHECK: runs the check on every command that ends at a time or goes by age.
each_limit() {
    "$1" esdb-read --strict orders --since -1h --until now
    "$1" esdb-read --all --count --until now
    "$1" esdb-read orders --count --until now
    "$1" esdb-read orders --as-of now
    "$1" esdb-fold orders --as-of now --reduce '. + 1' --init 0
    "$1" esdb-stream version orders --at now
    esdb-backup -q ordinary
    esdb-backup -q --follow --once continuous
    "$1" esdb-backup -q restore --to now ordinary first
    "$1" esdb-backup -q restore --to now continuous second
    "$1" esdb-diff --to now shop first
    "$1" esdb-scavenge -q --no-require-snapshot --before -1d orders
    esdb-stream set --max-age 30d orders
    "$1" esdb-scavenge -q --strict
    esdb-scavenge -q --archive --no-require-snapshot --keep 1 orders
    "$1" esdb-read orders --with-archive --until now
    "$1" esdb-archive read orders --until now
    "$1" esdb-archive delete -q --before -1d orders
}

@test "reads, restores and removals warn once if their time leaves out events of next year, and the doctor fails" {
    jump $YEAR
    each_limit warns_once
    finds log warning 2>messages
    assert_output --partial 'behind the newest event'
    assert_equal "$(<messages)" ''
}

@test "a time that an import may set concerns only a person" {
    jump $((23 * 3600))
    run script -qec 'esdb-read orders --count --until now' /dev/null
    assert_output --partial 'hint: the time or age leaves out events that are dated in the future'
    finds log ok
    finds log note
    each_limit is_silent
}

@test "there is no warning unless a time leaves the future events out" {
    jump $YEAR
    is_silent esdb-read orders --since -1h
    is_silent esdb-read orders --until "@$((EPOCHSECONDS + 2 * YEAR))"
    is_silent esdb-read --all --to 1 --until now
    is_silent esdb-read orders --until now --no-warn clock
    is_silent esdb-scavenge -q
    esdb-backup -q backup
    is_silent esdb-backup -q restore --to pos:1 backup restored
}

@test "the warning about future events reaches the clients of a server" {
    jump $YEAR
    start_server
    for limit in until to as-of; do
        expect 200 GET "/streams/orders?$limit=now&strict"
        assert_regex "$(header Esdb-Message)" "$WARNING"
    done
    warns_once esdb-read -S "$URL" orders --until now
}

@test "the steps in troubleshooting.md bring the store's time back, and no erased event" {
    esdb-append -q -t A --no-data --event-id early people
    for stream in soft hard; do events 1 $stream | esdb-append -q; done
    jump $YEAR
    for id in late kept; do esdb-append -q -t A --no-data --event-id $id people; done
    esdb-stream delete soft
    esdb-stream delete --hard --confirm=hard hard
    esdb-scavenge -q --erase early --erase late
    esdb-scavenge -q --archive --no-require-snapshot --keep 1 orders

    awk '/^## / { wanted = /dated in the future/ } wanted && /^```/ { inside = !inside; next } inside' \
        "$REPO/docs/operating/troubleshooting.md" >steps
    bash -e -o pipefail steps >records
    grep -q soft records
    esdb-read orders --with-archive --jq '[.version, .event_id, .data]' >expected

    export ESDB_STORE=$PWD/shop.redated
    is_silent esdb-read orders --with-archive --until now --jq '[.version, .event_id, .data]'
    assert_output "$(<expected)"
    assert_equal "$(esdb-read people | jq -r .event_id)" kept
    assert_equal "$(esdb-read --all | jq -r .stream_id | sort -u | xargs)" 'boots orders people soft'
    assert_empty_stdout esdb-doctor -q --deep
}

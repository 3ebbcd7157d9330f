#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# A running subscription whose events are rare does not hold retention back, and does not write without need.
load ../lib/load
load ../lib/http

follow() { esdb-tail -t Rare --ack-every 10ms --name "$@" 3>&- & }
is_held() { esdb-sub info "$1" | jq_true .held >/dev/null; }
trims() { esdb-scavenge -q --keep 1 --no-require-snapshot "$1" 2>/dev/null; }
has_checkpoint() { esdb-sub info "$1" | jq_true ".checkpoint > 0" >/dev/null; }
records() { esdb-read --system "\$sub:$1" | wc -l; }
is_claimed() { [ "$(records "$1")" -ge 2 ]; }

# passes NAME OPTION…: retention does not wait for events of the stream NAME that a new subscription rejects.
passes() {
    events 5 "$1" | esdb-append -q
    follow "$1" "$@"
    local pid=$!
    wait_for 30 is_held "$1"
    wait_for 30 trims "$1"
    assert_equal "$(esdb-read "$1" | wc -l)" 1
    kill "$pid"
    wait "$pid"
}

@test "retention removes what a running esdb-tail has rejected" {
    passes printing
    passes running --exec -- true
    passes shared --group
    passes divided --partition 1/1
}

@test "a group that has rejected very many events at once saves all its checkpoints, and misses no later event" {
    seq 12000 | awk '{ printf "{\"stream_id\":\"s%d\",\"event_type\":\"T\"}\n", $1 % 200 }' | esdb-append -q --batch 12000
    follow many 's*' --group >out
    local pid=$!
    wait_for 30 is_held many
    wait_for 60 trims 's*'
    assert_equal "$(esdb-read 's*' --count)" 200
    esdb-append -q -t Rare --no-data s1
    wait_for 30 test -s out
    kill "$pid"
    wait "$pid"
    assert_equal "$(jq -r .event_type out)" Rare
}

@test "retention removes what a polling HTTP client will never get" {
    events 5 a | esdb-append -q
    start_server
    expect 201 PUT '/subscriptions/n?stream=a&type=Rare'
    polls_and_trims() { expect 200 POST '/subscriptions/n/take?client=x' && trims a; }
    wait_for 30 polls_and_trims
    assert_equal "$(esdb-read a | wc -l)" 1
}

@test "retention removes what a running link has rejected" {
    esdb-link create rare a -t Rare --jq .
    esdb-link run 3>&- &
    local pid=$!
    is_running() { esdb-link info rare | grep -q running; }
    wait_for 30 is_running
    events 5 a | esdb-append -q
    wait_for 60 trims a
    assert_equal "$(esdb-read a | wc -l)" 1
    kill "$pid"
    wait "$pid"
}

@test "neither other streams nor checkpoints make an idle subscription write" {
    local pids=() before
    follow quiet q
    pids+=($!)
    follow nosy '$sub:*' --system
    pids+=($!)
    follow curious '$sub:*' --system
    pids+=($!)
    for name in quiet nosy curious; do wait_for 30 is_claimed $name; done
    before="$(records quiet) $(records nosy) $(records curious)"
    for name in first second; do
        events 1 $name | esdb-append -q
        follow $name $name
        pids+=($!)
        wait_for 30 has_checkpoint $name
    done
    assert_equal "$(records quiet) $(records nosy) $(records curious)" "$before"
    kill "${pids[@]}"
    wait "${pids[@]}"
}

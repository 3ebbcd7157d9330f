#!/usr/bin/env bats
# shellcheck disable=SC2086,SC2154 # $way has several words; each test sets $last
# Progress is saved only for the events that the reader of a pipe has taken.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    mkfifo pipe
}

# each_way FUNCTION: calls it with $way set to the options for each way to save progress, with a new name each time.
each_way() {
    local store options n=0
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        for options in --name '--group --name' '--max-queue 500 --name' '--warn-at 99999 --name' --cursor-file; do
            way="-S $store s $options n$((++n))"
            # A recorded --park makes it keep track of each event, as it does for a command.
            [[ $options != --max-queue* ]] || esdb-tail $way --from end --park stream --once --exec -- true
            [[ $options != --max-queue* ]] || esdb-sub seek "n$n" start
            echo "# $way"
            "$1"
        done
    done
}

# begin OPTION…: starts a follower in $tail, whose output can be read from descriptor 5.
begin() {
    esdb-tail $way "$@" >pipe 2>errors 3>&- &
    tail=$!
    exec 5<pipe
}

# take LINES: the shell reads a pipe byte by byte, so this takes no more than those.
take() {
    local i
    for ((i = 0; i < $1; i++)); do read -r -t 60 _ <&5; done
}

assert_ends_with() {
    local status=0
    wait "$tail" || status=$?
    assert_equal "$status $(<errors)" "$1 "
}

# assert_continues FIRST LAST
assert_continues() {
    esdb-tail $way --once --jq .data.n >rest
    seq "$1" "$2" | cmp - rest
}

leave_within_a_line() {
    begin --once
    take 30
    read -r -N 5 _ <&5
    exec 5<&-
    assert_ends_with 141
    assert_continues 30 "$last"
}

# bats test_tags=quick
@test "a reader that takes nothing loses nothing" {
    events 100 s | esdb-append -q
    way='--name n s'
    begin --once
    wait_for 60 read -t 0 -u 5
    exec 5<&-
    assert_ends_with 141
    assert_continues 0 99
    assert_equal "$(esdb-sub info n | jq .delivered)" 100
}

@test "after the reader has gone, the next run begins with the first event that it has not taken whole" {
    events 100 s | esdb-append -q
    last=99 each_way leave_within_a_line
}

@test "the same holds if the pipe is full" {
    events 12000 s | esdb-append -q
    last=11999 each_way leave_within_a_line
}

@test "a signal ends the wait for the reader, and saves what was taken" {
    events 100 s | esdb-append -q
    interrupt() {
        begin
        take 30
        kill "$tail"
        assert_ends_with 0
        exec 5<&-
        assert_continues 30 99
    }
    each_way interrupt
}

@test "a reader that takes everything and leaves at once is no failure" {
    events 3 s | esdb-append -q
    take_all() {
        begin --once
        take 3
        exec 5<&-
        assert_ends_with 0
        assert_continues 3 2
    }
    each_way take_all
}

@test "an idle follower ends without a message when its reader leaves, and repeats nothing" {
    events 1 s | esdb-append -q
    leave() {
        begin
        take 1
        exec 5<&-
        assert_ends_with 141
        assert_continues 1 0
    }
    each_way leave
}

@test "progress follows a reader that pauses, and a kill loses nothing" {
    events 100 s | esdb-append -q
    is_saved() { [ "$(esdb-sub info n | jq .checkpoint)" = 30 ]; }
    way='--name n s'
    begin
    take 30
    wait_for 60 is_saved
    kill -KILL "$tail"
    assert_ends_with 137
    exec 5<&-
    assert_continues 30 99
    way='--cursor-file place s'
    begin
    take 30
    wait_for 60 grep -q '^esdb-cursor .* 30$' place
    kill -KILL "$tail"
    assert_ends_with 137
    assert_continues 30 99
}

@test "--pull, and a program of jq, count what was taken too" {
    events 100 s | esdb-append -q
    way='--name pulled s'
    esdb-tail $way --pull <<<'demand 50' >pipe 2>errors 3>&- &
    tail=$!
    exec 5<pipe
    take 30
    exec 5<&-
    assert_ends_with 141
    assert_continues 30 99
    way='--name native s'
    begin --once --jq .data
    take 30
    exec 5<&-
    assert_ends_with 141
    assert_continues 30 99
    way='--name libjq s'
    begin --once --jq '.data.n + now'
    take 30
    exec 5<&-
    assert_ends_with 141
    [ "$(esdb-sub info libjq | jq .checkpoint)" -le 30 ]
}

@test "a parked event stays parked until the reader has taken its retry" {
    events 5 s | esdb-append -q
    way='--name n s'
    run -123 esdb-tail $way --once --retries 0 --exec -- false
    esdb-sub parked retry n --every
    begin --once
    take 2
    exec 5<&-
    assert_ends_with 141
    assert_continues 2 4
}

@test "a client that connects again does not move its cursor file past what is still in the pipe" {
    events 100 s | esdb-append -q
    start_server
    way="-S $URL --cursor-file place s"
    begin
    take 30
    wait_for 60 grep -q '^esdb-cursor .* 30$' place
    stop_server
    esdb-httpd --listen "${URL#http://}" >address 2>log 3>&- 5<&- &
    local server=$!
    wait_for 60 grep -q 'continuing at' errors
    kill "$tail"
    wait "$tail"
    assert_continues 30 99
    kill "$server"
}

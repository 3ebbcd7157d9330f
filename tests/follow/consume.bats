#!/usr/bin/env bats
# esdb_consume(): a C program that holds a durable subscription.
load ../lib/load
load ../lib/consume

setup() {
    esdb_setup
    skip_if_variant
    new_store
    build_consume
}

teardown() {
    local process
    for process in $(jobs -p); do kill -9 "$process" 2>/dev/null || true; done
}

# put TYPE ID...
put() {
    local type=$1 id
    shift
    for id; do printf '{"stream_id":"s-%s","event_type":"%s","event_id":"%s"}\n' "$id" "$type" "$id"; done | esdb-append -q
}
lines_are() { [ "$(lines_of "$1")" -eq "$2" ]; }

@test "the program of docs/building/c-library.md holds a durable subscription" {
    sed -n '/^## A durable/,/^### A cons/{/^```c$/,/^```$/{/^```/!p}}' "$REPO/docs/building/c-library.md" >program.c
    gcc -std=c11 -Wall -Wextra -Werror -I"$REPO/libcore" program.c -o program "$BUILD_DIR/libesdb.a" -lyaml \
        -lzstd -llz4 -pthread
    echo '{"event_type":"A","data":1}' | esdb-append -q s
    ./program "$ESDB_STORE" work >out 3>&- &
    wait_for 30 lines_are out 1
    echo '{"event_type":"A","data":2}' | esdb-append -q s
    wait_for 30 lines_are out 2
    kill "$!"
    wait "$!"
    echo '{"event_type":"A","data":3}' | esdb-append -q s
    run esdb-tail --name work --once --output data
    assert_output 3
}

@test "once: what is there, and nothing twice; esdb-tail continues from there" {
    put T 1 2
    run -0 consume work once
    assert_output $'1\n2'
    run -0 consume work once
    assert_output ''
    put T 3
    run -0 esdb-tail --name work --once --jq .event_id
    assert_output '"3"'
    run -0 consume work recorded once
    assert_output ''
    assert_equal "$(esdb-sub info work | jq -c '[.delivered, .lag]')" '[3,0]'
}

@test "a new subscription may begin at the end" {
    put T 1
    run -0 consume work end once
    assert_output ''
    put T 2
    run -0 consume work once
    assert_output 2
}

@test "an event that fails is tried again, then parked with its reason, and given again on demand" {
    put T 1
    put Bad 2
    put T 3
    run -0 --separate-stderr consume work once
    assert_output $'1\n3'
    assert_equal "$stderr" 'work: position 1 (s-2, version 0) is parked: attempt 4'
    assert_equal "$(esdb-sub info work | jq -c '[.delivered, .retried, .parked]')" '[2,2,1]'
    esdb-sub parked retry work --every
    run -0 consume work once # it fails again
    assert_output --partial 'is parked: attempt 3'
    esdb-sub parked retry work --every
    touch mended
    run -0 consume work once
    assert_output 2
    assert_empty_stdout esdb-sub parked list work
}

@test "an event at which the program stops is the first one the next time" {
    put T 1
    put Stop 2
    put T 3
    for _ in 1 2; do
        run -0 timeout 60 consume work
        [ "$output" = 1 ] || [ "$output" = '' ]
    done
    assert_equal "$(esdb-sub info work | jq .checkpoint)" 1
}

@test "killed at any moment, it leaves no event out" {
    local i
    seq 1 3000 | awk '{ printf "{\"event_type\":\"T\",\"event_id\":\"%d\"}\n", $1 }' | esdb-append -q s
    for i in 1 2 3 4 5 6; do
        consume work >>out 3>&- &
        sleep "0.0$i" # sleep: the moment of the kill is the input
        kill -9 "$!"
        wait "$!" || true
    done
    consume work once >>out
    assert_equal "$(sort -n -u out | grep -c .)" 3000
}

@test "two share the events of a group" {
    put T {1..200}
    consume work group >out.1 3>&- &
    local first=$!
    wait_for 30 lines_are out.1 200
    consume work group >out.2 3>&- &
    wait_for 60 eval '[ "$(esdb-sub info work | jq .members)" = 2 ]'
    # Members look at each other twice a second: one gives partitions up, then the other takes them.
    outlast 0.6 "$first" "$!"
    outlast 0.6 "$first" "$!"
    put T {201..400}
    wait_for 20 eval '[ "$(cat out.1 out.2 | wc -l)" -ge 400 ]'
    assert_equal "$(cat out.1 out.2 | sort -u | wc -l)" 400
    [ "$(lines_of out.2)" -ge 50 ]
}

@test "refusals name the reason" {
    put T 1
    run -4 consume work recorded
    assert_output 'work: no such subscription'
    consume work 3>&- >out &
    wait_for 30 lines_are out 1
    run -6 consume work
    assert_output --partial 'work: '
    kill "$!"
    wait "$!"
    run -2 consume work other
    assert_output 'work: exists with a different selector'
    run -2 consume work group
    assert_output 'work: is not partitioned'
}

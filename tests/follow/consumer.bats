#!/usr/bin/env bats
# esdb_consumer_take() and the like: clients that share a subscription of one program.
load ../lib/load
load ../lib/consume

setup() {
    esdb_setup
    skip_if_variant
    new_store
    build_consume
}

teardown() {
    exec 6>&- 7<&- || true
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

# put STREAM NUMBER...
put() {
    local stream=$1
    shift
    printf '{"event_type":"T","data":%s}\n' "$@" | esdb-append -q "$stream"
}
checkpoint() { esdb-sub info work | jq .checkpoint; }

# begin [WORD]: the program in the background; say asks it.
begin() {
    rm -f asked said
    mkfifo asked said
    take work "$@" <asked >said 3>&- &
    program=$!
    exec 6>asked 7<said
}
# say WORDS ANSWER: of an event the answer is its data; $position is where it is.
say() {
    local line
    printf '%s\n' "$1" >&6
    read -r -t 20 line <&7
    [[ $line != [0-9]* ]] || position=${line%% *} line=${line#* }
    assert_equal "$1: $line" "$1: $2"
}
# soon WORDS ANSWER: asks until the answer is another one than "end".
soon() {
    local line=end
    while [ "$line" = end ]; do
        printf 'wait 1000\n%s\n' "$1" >&6
        read -r -t 20 line <&7
        read -r -t 20 line <&7
    done
    position=${line%% *}
    assert_equal "$1: ${line#* }" "$1: $2"
}
finish() {
    exec 6>&-
    wait "$program"
}

@test "the program of docs/building/c-library.md takes events and answers for them" {
    sed -n '/^### A consumer/,/^## Comp/{/^```c$/,/^```$/{/^```/!p}}' "$REPO/docs/building/c-library.md" >program.c
    gcc -std=c11 -Wall -Wextra -Werror -I"$REPO/libcore" program.c -o program "$BUILD_DIR/libesdb.a" -lyaml \
        -lzstd -llz4 -pthread
    put a 1 2
    run -0 ./program "$ESDB_STORE" work
    assert_output $'1\n2'
    put a 3
    run -0 ./program "$ESDB_STORE" work
    assert_output 3
}

@test "a stream belongs to the client that has events of it; others get those of other streams" {
    put a 1 2
    put b 3
    begin
    say 'take 1' 1
    say 'take 2' 3
    say 'take 2' end
    say 'take 1' 2
    say 'handled 1 1' ok
    say 'take 2' end
    say 'handled 1 0' ok
    put a 4
    soon 'take 2' 4
    say 'take 1' end
}

@test "the checkpoint stays before unanswered events" {
    put a 1 2 3 4
    begin
    for n in 1 2 3 4; do say 'take 1' "$n"; done
    say 'handled 1 3' ok
    say 'handled 1 0' ok
    say 'handled 1 2' ok
    finish
    assert_equal "$(checkpoint)" 1
    begin
    say 'take 5' 2
    finish
    assert_equal "$(checkpoint)" 1
}

@test "what failed is delivered again, in order, then parked; what is refused is parked at once" {
    put a 1 2
    put b 3
    begin
    say 'take 1' 1
    say 'take 1' 2
    say 'take 1' 3
    say 'refused 1 2' ok
    say 'failed 1 0' ok
    say 'handled 1 1' ok # counts for nothing: the one before it comes first
    soon 'take 2' 1
    say 'take 3' end
    say 'failed 2 0' ok
    say 'take 3' 2
    say 'handled 3 1' ok
    finish
    assert_equal "$(checkpoint)" "$(esdb-stat --json | jq .end_position)" || [ "$(checkpoint)" -ge 3 ]
    assert_equal "$(esdb-sub parked list work --json | jq -c '[.position, .attempts, .reason]' | paste -sd' ')" \
        '[0,2,"no reason"] [2,1,"no reason"]'
}

@test "a client that is gone gives back what it had" {
    put a 1 2
    begin
    say 'take 1 100' 1
    say 'take 1 100' 2
    soon 'take 2' 1 # its lease has run out
    say 'handled 1 0' 'work: client 1 does not have position 0'
    say 'take 2' 2
    printf 'lease 2 0\n' >&6
    say 'take 3' 1
    say 'stop 3 0' ok
    say 'take 4' 1
}

@test "the descriptor signals new events and released streams" {
    begin
    say 'take 1' end
    say 'poll 0' ok # it was made just now
    say 'take 1' end
    say 'poll 0' nothing
    put a 1 2
    say 'poll 20000' ok
    say 'take 1' 1
    say 'take 2' end
    say "handled 1 $position" ok
    say 'poll 0' ok
    say 'take 2' 2
    say "handled 2 $position" ok
}

@test "once: it ends when all events are answered; a group shares what one process does not take" {
    put a 1
    begin once
    say 'take 1' 1
    say 'take 2' end
    say 'wait 10' ok
    say 'handled 1 0' ok
    say 'wait 10' end
    finish
    esdb-sub remove work
    begin group
    put b 2
    soon 'take 1' 1
}

@test "an event for which there was no memory is not left out" {
    local n shim=$PWD/shim.so total
    cp "$BUILD_DIR/faults/oomshim.so" "$shim" # LD_PRELOAD cannot name a path with a space
    for n in {1..60}; do echo "{\"stream_id\":\"s-$((n % 7))\",\"event_type\":\"T\",\"event_id\":\"$n\"}"; done | esdb-append -q
    OOM_COUNT=$PWD/count LD_PRELOAD=$shim consume count once >/dev/null
    total=$(cat count)
    for ((n = 1; n <= total; n += 1 + total / 25)); do
        OOM_AT=$n LD_PRELOAD=$shim consume "work$n" once >out 2>/dev/null || true
        consume "work$n" once >>out
        assert_equal "allocation $n: $(sort -u out | wc -l)" "allocation $n: 60"
    done
}

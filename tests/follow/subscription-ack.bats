#!/usr/bin/env bats
# esdb-tail --name: acknowledgements by a coprocess on standard input, or a command. Parked events.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

checkpoint() { esdb-read "\$sub:$1" --reverse -n 1 | jq .data.position; }
numbers() { jq .data.n "$1" | paste -sd' '; }
lines_are() { [ "$(lines_of "$1")" -ge "$2" ]; }

# coprocess ARGUMENT...: esdb-tail --name a --ack stdin in the background; its answers are written to descriptor 6.
coprocess() {
    rm -f answers
    mkfifo answers
    esdb-tail --name a --ack stdin --ack-every 1 "$@" >>out 2>>errors <answers 6<&- &
    tail=$!
    exec 6>answers
}

# answered: $tail has dealt with all that was written to descriptor 6, and with the timers that this has started.
answered() {
    wait_for 60 was_read /proc/self/fd/6
    # shellcheck disable=SC2046 # process ids
    outlast 0.2 "$tail" $(pgrep -P "$tail")
}

@test "--ack stdin: what is not acknowledged comes again" {
    events 5 s | esdb-append -q
    coprocess s
    wait_for 30 lines_are out 5
    printf '0\nack 1\n' >&6
    wait_for 30 eval '[ "$(checkpoint a)" = 2 ]'
    printf '3\n' >&6
    answered
    assert_equal "$(checkpoint a)" 2
    kill -9 "$tail"
    wait "$tail" || true
    rm out
    coprocess
    wait_for 30 lines_are out 3
    assert_equal "$(numbers out)" '2 3 4'
    jq -r .event_id out >&6
    wait_for 30 eval '[ "$(checkpoint a)" -ge 5 ]'
    exec 6>&-
    wait "$tail"
}

@test "--ack stdin: input that ends with events open is status 9; --once waits for the last answer" {
    events 3 s | esdb-append -q
    run bash -c 'printf "0\n" | esdb-tail --name a s --ack stdin 2>&1 >/dev/null'
    assert_failure 9
    assert_output 'esdb-tail: a: standard input ended, 2 events are not acknowledged' ||
        assert_output --partial 'is not an event that waits'
    coprocess --once
    local line position
    while read -r line; do
        position=$(jq .position <<<"$line")
        echo "$position" >&6
    done < <(tail -n +1 -f out --pid "$tail")
    wait "$tail"
    [ "$(checkpoint a)" -ge 3 ]
}

@test "--ack stdin: what was acknowledged before SIGTERM is not delivered again" {
    events 100 s | esdb-append -q
    coprocess s
    wait_for 30 lines_are out 100
    freeze "$tail"
    seq 0 89 >&6
    kill -TERM "$tail"
    kill -CONT "$tail"
    wait "$tail"
    assert_equal "$(checkpoint a)" 90
}

@test "--ack stdin: at most --max-queue wait" {
    events 100 s | esdb-append -q
    coprocess s --max-queue 7
    wait_for 30 lines_are out 7
    answered
    assert_equal "$(lines_of out)" 7
    printf '0\n1\n' >&6
    wait_for 30 lines_are out 9
    answered
    assert_equal "$(lines_of out)" 9
}

@test "nack parks; the event is shown, delivered again, or dropped" {
    events 4 s | esdb-append -q
    coprocess s
    wait_for 30 lines_are out 4
    printf '0\nnack 1 no such customer\nnack 2\n3\n' >&6
    wait_for 30 eval '[ "$(checkpoint a)" -ge 4 ]'
    run jq -c '[.position, .stream_id, .version, .reason, .retry, .attempts]' <(esdb-sub parked list a)
    assert_output '[1,"s",1,"no such customer",false,1]
[2,"s",2,"nack",false,1]'
    run jq -c .event.data <(esdb-sub parked show a 1)
    assert_output '{"n":1}'
    run_split esdb-sub parked show a 3
    assert_message 4 'esdb-sub: a: no parked event at position 3'
    assert_equal "$(esdb-sub info a | jq -c '[.parked, .parked_ever, .delivered]')" '[2,2,2]'
    esdb-sub parked drop a 2
    esdb-sub parked retry a 1
    wait_for 30 lines_are out 5
    assert_equal "$(tail -n 1 out | jq .position)" 1
    printf '1\n' >&6
    wait_for 30 assert_empty_stdout esdb-sub parked list a
    run esdb-sub parked retry a 1
    assert_failure 4
    exec 6>&-
    run wait "$tail"
}

@test "parked events are delivered again by the next holder too" {
    events 3 s | esdb-append -q
    coprocess s --once
    wait_for 30 lines_are out 3
    printf '0\nnack 1\n2\n' >&6
    local status=0
    wait "$tail" || status=$?
    assert_equal "$status" 123
    esdb-sub parked retry a --every
    run jq .data.n <(esdb-tail --name a --once)
    assert_output 1
    assert_empty_stdout esdb-sub parked list a
}

@test "--pull: as many as are asked for" {
    events 10 s | esdb-append -q
    mkfifo demands
    esdb-tail --name a s --pull >out <demands &
    local tail=$!
    exec 6>demands
    wait_for 60 is_idle "$tail"
    answered
    assert_equal "$(lines_of out)" 0
    echo 'demand 3' >&6
    wait_for 30 lines_are out 3
    answered
    assert_equal "$(lines_of out)" 3
    echo 'demand 2' >&6
    wait_for 30 lines_are out 5
    exec 6>&-
    wait "$tail"
    assert_equal "$(checkpoint a)" 5
}

@test "invalid lines on standard input are reported" {
    events 1 s | esdb-append -q
    run bash -c 'printf "99\nnack\nhello world\n%05000d\n" 0 | esdb-tail --name a s --ack stdin 2>&1 >/dev/null'
    assert_failure 9
    assert_output --partial "'hello world' does not name an unacknowledged event"
    assert_output --partial 'a line of more than 4096 bytes was ignored'
}

@test "--exec: status 0 settles; what fails is parked, and the rest continues" {
    events 5 s | esdb-append -q
    # shellcheck disable=SC2016 # for the child
    run --separate-stderr esdb-tail --name a s --once --retries 1 --backoff 10ms --exec -- \
        sh -c 'test "$ESDB_POSITION" != 2 || { echo broken >&2; exit 3; }'
    assert_failure 123
    assert_equal "$(esdb-sub info a | jq -c '[.lag, .delivered, .retried, .parked]')" '[0,4,1,1]'
    run jq -c '[.position, .attempts, .exit_status, .stderr]' <(esdb-sub parked list a)
    assert_output '[2,2,3,"broken\n"]'
    esdb-sub parked retry a 2
    esdb-tail --name a --once --exec -- sh -c 'cat >>again'
    assert_equal "$(numbers again)" 2
    assert_equal "$(esdb-sub info a | jq .parked)" 0
}

@test "--exec: the subscription and the source, in the environment and as placeholders" {
    events 2 s | esdb-append -q
    # shellcheck disable=SC2016 # for the child
    esdb-tail --name a s --once --exec -- sh -c 'echo "$1 $2 $ESDB_SUBSCRIPTION $ESDB_SOURCE" >>out' - '{subscription}' '{source}'
    assert_equal "$(cat out)" 'a a:0 a a:0
a a:1 a a:1'
    esdb-sub seek a start
    # shellcheck disable=SC2016
    esdb-tail --name a --once --exec --batch 9 -- \
        sh -c 'echo "$1 $ESDB_SUBSCRIPTION ${ESDB_SOURCE-none} $ESDB_COUNT $ESDB_FIRST_POSITION $ESDB_LAST_POSITION" >batch' - '{subscription}'
    assert_equal "$(cat batch)" 'a a none 2 0 1'
    run esdb-tail --name a --once --exec --batch 9 -- echo '{source}'
    assert_failure 2
}

@test "--park: what waits behind an event that failed, in this run and the next" {
    { events 2 a; events 2 b; } | esdb-append -q
    local failing='test "$ESDB_POSITION" != 0 && echo "$ESDB_POSITION" >>out'
    # event: only it; stream: the later ones of its stream too; stop: nothing more is done
    run esdb-tail --name event --all --once --retries 0 --exec -- sh -c "$failing"
    assert_failure 123
    assert_equal "$(paste -sd' ' out)" '1 2 3'
    rm out
    run esdb-tail --name stream --all --once --retries 0 --park stream --exec -- sh -c "$failing"
    assert_failure 123
    assert_equal "$(paste -sd' ' out)" '2 3'
    events 1 a 2 | esdb-append -q
    run esdb-tail --name stream --once --park stream --exec -- sh -c "$failing"
    assert_failure 123
    assert_equal "$(paste -sd' ' out)" '2 3'
    local late
    late=$(esdb-read a | tail -n 1 | jq .position)
    assert_equal "$(esdb-sub parked list stream | jq -r .position | paste -sd' ')" "0 1 $late"
    rm out
    run esdb-tail --name stop --all --once --retries 0 --park stop --exec -- sh -c "$failing"
    assert_failure 123
    [ ! -e out ]
    assert_equal "$(esdb-sub parked list stop | jq -r .position)" 0
    esdb-tail --name stop --once --exec -- sh -c "$failing"
    assert_equal "$(paste -sd' ' out)" "1 2 3 $late"
}

@test "the order over workers is not random; a loop with a window settles what it says" {
    seq 400 | awk '{ printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\"}\n", $1 % 7 }' | esdb-append -q
    # shellcheck disable=SC2016 # for the child
    esdb-tail --name a --all --once --exec --workers 4 -- sh -c 'echo "$ESDB_STREAM_ID $ESDB_VERSION" >>order'
    assert_equal "$(lines_of order)" 400
    awk '$2 != next_of[$1] + 0 { print; exit 1 } { next_of[$1] = $2 + 1 }' order
    run esdb-tail --name b --all --once --retries 0 --exec-loop --window 64 -- \
        jq --unbuffered -r 'if .position % 100 == 50 then "fail no" else "ok" end'
    assert_failure 123
    assert_equal "$(esdb-sub parked list b | jq -r .position | paste -sd' ')" '50 150 250 350'
    assert_equal "$(esdb-sub info b | jq -c '[.lag, .delivered, .parked]')" '[0,396,4]'
}

@test "--exec: killed anywhere, every event comes at least once and in order" {
    events 200 s | esdb-append -q
    local kills=0
    esdb-tail --name a s --from end --once
    esdb-sub seek a start
    until [ "$(esdb-sub info a | jq .lag)" = 0 ]; do
        esdb-tail --name a --once --ack-every 5 --exec-loop -- \
            bash -c 'while read -r line; do line=${line#*\"position\":}; echo "${line%%,*}" >>seen; echo ok; done' 2>/dev/null &
        local tail=$!
        sleep "0.$((RANDOM % 2))$((RANDOM % 10))" # sleep: the moment of the kill is the input
        kill -9 "$tail" 2>/dev/null || true
        wait "$tail" 2>/dev/null || true
        kills=$((kills + 1))
        [ "$kills" -lt 300 ]
    done
    assert_equal "$(sort -n seen | uniq | lines_of)" 200
}

@test "--pull: parked events that are to be delivered again wait until they are asked for" {
    three_parked a
    esdb-sub parked retry a --every
    mkfifo demands
    esdb-tail --name a --pull >out <demands &
    local tail=$!
    exec 6>demands
    echo 'demand 1' >&6
    wait_for 30 lines_are out 1
    exec 6>&-
    wait "$tail"
    assert_equal "$(esdb-sub parked list a | jq .position | paste -sd' ')" '3 4'
    esdb-tail --name a --pull --ack stdin >>out <demands &
    tail=$!
    exec 6>demands
    echo 'demand 1' >&6
    wait_for 30 lines_are out 2
    echo 'ack 3' >&6
    exec 6>&-
    wait "$tail" # nothing that was printed is open
    assert_equal "$(esdb-sub parked list a | jq .position)" 4
}

@test "--ack stdin --jq: an event of which the program prints nothing is settled, and takes no place and no demand" {
    events 3000 s | esdb-append -q
    : >out
    : >demanded
    coprocess s --once --max-queue 10 --jq 'select(.data.n == 7 or .data.n == 2999) | .position'
    wait_for 20 lines_are out 1
    echo 7 >&6
    wait_for 20 lines_are out 2
    echo 2999 >&6
    wait_for 60 has_ended "$tail"
    wait "$tail"
    assert_equal "$(<errors)" ''
    assert_equal "$(<out)" $'7\n2999'
    assert_equal "$(esdb-sub info a | jq -c '[.lag, .delivered]')" '[0,3000]'
    mkfifo demands
    esdb-tail --name b s --pull --max-queue 10 --jq 'select(.data.n % 1000 == 0) | .data.n' >demanded 2>&1 <demands 6>&- &
    tail=$!
    exec 6>demands
    echo demand 2 >&6
    wait_for 20 lines_are demanded 2
    answered # a third one must not come
    exec 6>&-
    wait_for 60 has_ended "$tail"
    wait "$tail"
    assert_equal "$(<demanded)" $'0\n1000'
}

# three_parked NAME [ARGUMENT...]: of the five events of stream s those from number 2 on are parked.
three_parked() {
    [ "$(esdb-read s --count)" = 5 ] || events 5 s | esdb-append -q
    # shellcheck disable=SC2016 # for the inner shell
    run esdb-tail --name "$1" s --once --exec "${@:2}" --retries 0 -- sh -c '[ "$ESDB_VERSION" -lt 2 ]'
    assert_failure 123
}

@test "parked retry --every: one run with --once gives all of them again, in every way" {
    local name
    none_parked() { assert_empty_stdout esdb-sub parked list "$name"; }
    for name in exec loop print pull ack group; do
        three_parked "$name"
        esdb-sub parked retry "$name" --every
        case $name in
        exec | group) esdb-tail --name "$name" --once --exec -- echo '{position}' >out ;;
        loop) esdb-tail --name "$name" --once --exec-loop -- sh -c 'while read -r line; do echo "$line" >>out2; echo ok; done' && mv out2 out ;;
        print) esdb-tail --name "$name" --once >out ;;
        pull) : >out && (echo demand 10; wait_for 20 lines_are out 3; wait_for 20 none_parked) |
            esdb-tail --name "$name" --once --pull >out ;;
        ack) : >out && (wait_for 20 lines_are out 3; printf '%s\n' 2 3 4; wait_for 20 none_parked) |
            esdb-tail --name "$name" --once --ack stdin --max-queue 3 >out ;;
        esac
        assert_equal "$name: $(lines_of out) $(esdb-sub parked list "$name" | lines_of)" "$name: 3 0"
    done
}

@test "a parked event whose stream was deleted stays parked, with the reason, and can be shown" {
    three_parked a
    three_parked p
    esdb-stream delete s
    run jq -c '[.position, .event]' <(esdb-sub parked show a --json)
    assert_output $'[2,null]\n[3,null]\n[4,null]'
    esdb-sub parked retry a --every
    esdb-sub parked retry p --every
    run esdb-tail --name a --once --exec -- true
    assert_failure 123
    run esdb-tail --name p --once
    assert_failure 123
    run jq -c '[.position, .retry, .reason]' <(esdb-sub parked list a --json; esdb-sub parked list p --json)
    assert_output "$(printf '[%d,false,"cannot be delivered again: the event was deleted"]\n' 2 3 4 2 3 4)"
    esdb-stream undelete s
    esdb-sub parked retry a --every
    assert_equal "$(esdb-tail --name a --once | jq -c .position | paste -sd' ')" '2 3 4'
    assert_empty_stdout esdb-sub parked list a
}

@test "--park stream: a stream that was deleted is parked still, and no retry is assumed" {
    three_parked a --park stream
    esdb-stream delete s
    events 1 s 5 | esdb-append -q
    run esdb-tail --name a --once --exec --park stream -- true
    assert_failure 123
    assert_equal "$(esdb-sub parked list a | jq .position | lines_of)" 4
}

@test "--park stream: parked events can be delivered again one by one, in order" {
    three_parked a --park stream
    local positions
    positions=$(esdb-sub parked list a | jq .position)
    for position in $positions; do
        esdb-sub parked retry a "$position"
        # shellcheck disable=SC2016 # for the child
        esdb-tail --name a --once --exec --park stream -- sh -c 'echo "$ESDB_POSITION" >>again' || true
    done
    assert_equal "$(cat again)" "$positions"
    assert_empty_stdout esdb-sub parked list a
}

@test "--park stream: what is delivered again comes before later events of its stream" {
    { events 1 a; events 1 b; events 1 d 1; } | esdb-append -q
    run esdb-tail --name s --all --once --retries 0 --park stream --exec -- false
    { events 1 a 1; events 1 c; events 1 b 1; } | esdb-append -q
    esdb-sub parked retry s 0
    mkfifo go
    # shellcheck disable=SC2016 # for the child
    esdb-tail --name s --once --park stream --exec -- \
        sh -c 'echo "$ESDB_STREAM_ID $ESDB_VERSION $(jq -r .stream_id)" >>out; [ "$ESDB_STREAM_ID" != c ] || cat go' &
    local tail=$! status=0
    wait_for 30 lines_are out 3
    esdb-sub parked retry s 2 # read behind an event that is held back
    : >go
    wait "$tail" || status=$?
    assert_equal "$status" 123
    assert_equal "$(cat out)" $'a 0 a\na 1 a\nc 0 c\nd 0 d'
    assert_equal "$(esdb-sub parked list s | jq -r .stream_id | paste -sd' ')" 'b b'
}

@test "a parked event larger than the output's buffer is shown whole" {
    { printf '{"event_type":"T","data":"'; head -c 600000 /dev/zero | tr '\0' x; printf '"}'; } | esdb-append -q s
    run esdb-tail --name a s --once --exec --retries 0 -- false
    assert_equal "$(esdb-sub parked show a | jq '.event.data | length')" 600000
}

@test "scavenging takes no event that is parked, nor what comes after it" {
    three_parked a
    run esdb-scavenge --before-version 4 --no-require-snapshot s
    assert_equal "$(esdb-read s --jq .version | paste -sd' ')" '2 3 4'
    esdb-sub parked drop a --every
    run esdb-scavenge --before-version 4 --no-require-snapshot s
    assert_equal "$(esdb-read s --jq .version | paste -sd' ')" 4
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # commands expand their own variables; run sets stderr
# How esdb-tail stops, and what a subscription keeps for its next run: signals, --park, and slips at a terminal.
load ../lib/load
load ../lib/http

# handle NAME OPTION…: the command fails on the second event of the stream a.
handle() {
    run_split unless_it_hangs esdb-tail --once --retries 0 --name "$@" --exec -- \
        sh -c 'test {stream_id}{version} != a1 && echo {stream_id}{version}'
}

saved_mode() { esdb-sub info "$1" | jq -r .park; }

at_terminal() { run script -qec "$*" /dev/null; }

@test "--until-end that is cut short by a signal ends by that signal; a subscription exits with 0" {
    seq 200000 | esdb-append -q --lines -t Line numbers
    start_server
    mkfifo pipe
    interrupted() {
        esdb-tail "$@" >pipe 3>&- &
        local tail=$!
        { read -r _ && kill "$tail" && wc -l >rest; } <pipe
        status=0
        wait "$tail" || status=$?
    }
    for store in "$ESDB_STORE" "$URL"; do
        interrupted -S "$store" numbers --from start --until-end
        assert_equal "$status" 143
        interrupted -S "$store" numbers --from start --until-end --exec -- echo
        assert_equal "$status" 143
        interrupted -S "$store" numbers --from start
        assert_equal "$status" 0
        interrupted -S "$store" numbers --name n --once --exec -- echo
        assert_equal "$status" 0
    done
}

@test "what a command has started ends with it if it crashes" {
    events 1 a | esdb-append -q
    run -123 esdb-tail --name n a --once --retries 0 --exec -- sh -c 'sleep 300 >/dev/null 2>&1 3>&- & echo $! >child; kill -KILL $$' # sleep: it never ends
    wait_for 30 has_ended "$(<child)"
    run -1 grep '^KillMode=' < <(sed -n '/mail.conf$/,/^```/p' "$REPO/docs/operating/installing.md")
}

@test "the unit stays down after --park stop and after status 255" {
    events 3 a | esdb-append -q
    stays_down() { assert_file_contains "$REPO/packaging/systemd/esdb-tail@.service" "^RestartPreventExitStatus=.*\b$status\b"; }
    handle n a --park stop
    stays_down
    run esdb-tail --name other a --once --exec -- sh -c 'exit 255'
    stays_down
    run -127 esdb-tail --name other a --once --exec -- ./missing
    stays_down
}

@test "the runs of the timer handle nothing after --park stop, until the parked event is dealt with" {
    events 3 a | esdb-append -q
    export "$(sed -n '/STAY_STOPPED/s/^Environment=//p' "$REPO/packaging/systemd/esdb-tail-once@.service")"
    for name in retried dropped relaxed; do
        handle $name a --park stop
        assert_equal "$status $output" '123 a0'
        handle $name
        assert_equal "$status $output" '123 '
        assert_regex "$stderr" "$name: stays stopped until"
    done
    esdb-sub parked retry retried --every
    run -0 esdb-tail --name retried --once --exec -- echo '{version}'
    assert_output $'1\n2'
    esdb-sub parked drop dropped --every
    handle dropped
    assert_equal "$status $output" '0 a2'
    handle relaxed --park event
    assert_equal "$status $output" '0 a2'
}

@test "a standby stops at an event that was parked while it waited, and passes one that it knew of" {
    stand_by() {
        esdb-tail --name n --wait --once --exec -- echo '{version}' >standby 2>said 3>&- &
        standby=$!
        wait_for 30 is_quiet "$standby"
    }
    hold() {
        esdb-tail --name n a --park stop --retries 0 --exec -- sh -c 'touch began; test {version} != 1' 2>/dev/null 3>&- &
        holder=$!
        wait_for 30 test -e began
        rm began
    }
    events 1 a | esdb-append -q
    hold
    stand_by
    printf '1\n2\n' | esdb-append -q --lines -t Line a
    wait "$holder" || assert_equal $? 123
    status=0
    wait "$standby" || status=$?
    assert_equal "$status $(cat standby)" '123 '
    assert_file_contains said 'n: stays stopped until'
    rm began
    hold
    stand_by
    kill "$holder"
    wait "$standby"
    assert_file_contains said '1 event is still parked'
}

@test "the standby of a partition takes over although another partition has stopped" {
    events 1 a | esdb-append -q
    stopping=$(esdb-stream partition a 2)
    esdb-tail --name n --all --park stop --partition $((3 - stopping))/2 --exec -- true 3>&- &
    holder=$!
    wait_for 30 is_quiet "$holder"
    esdb-tail --name n --partition $((3 - stopping))/2 --wait --once 2>said 3>&- &
    standby=$!
    wait_for 30 is_quiet "$standby"
    run -123 esdb-tail --name n --partition "$stopping/2" --once --retries 0 --exec -- false
    kill "$holder"
    wait "$standby"
    assert_file_contains said '1 event is still parked'
}

@test "with ESDB_STAY_STOPPED, no member of a group takes over behind a parked event" {
    export ESDB_STAY_STOPPED=1
    esdb-sub create n a --group
    members=()
    for _ in 1 2; do
        unless_it_hangs esdb-tail --name n --group --park stop --retries 0 --exec -- sh -c 'test {version} != 1 && echo {version}' >>handled 2>>said 3>&- &
        members+=($!)
    done
    has_members() { [ "$(esdb-sub info n | jq .members)" = 2 ]; }
    wait_for 30 has_members
    events 3 a | esdb-append -q
    for member in "${members[@]}"; do
        status=0
        wait "$member" || status=$?
        assert_equal "$status" 123
    done
    assert_equal "$(cat handled)" 0
}

@test "removing a subscription names its parked events, and no advice leads there" {
    events 3 a | esdb-append -q
    handle n a
    run -2 esdb-tail --name n a --group --once
    refute_output --partial 'esdb-sub remove'
    advice=$(grep -o 'esdb-sub parked retry[^;]*' <<<"$output")
    $advice
    run -0 esdb-tail --name n --once --exec -- echo '{version}'
    assert_output 1
    run -2 esdb-tail --name n a --group --once
    assert_output --partial 'esdb-sub remove'
    assert_empty_stdout esdb-sub remove n
    handle n a
    run -0 esdb-sub remove n
    assert_output 'esdb-sub: warning: n: dropped 1 parked event with the subscription, at position 1 [parked-events]'
}

@test "a subscription to \$all is refused with the advice that a read gets" {
    events 1 a | esdb-append -q
    hint='warning: $all: no such stream can exist; for all streams, use --all [doubtful-argument]'
    for _ in 1 2; do
        run -9 esdb-tail --name n '$all' --once
        assert_line --index 0 "esdb-tail: $hint"
    done
    run -9 esdb-sub create other '$ce-order'
    assert_output --partial "use the pattern 'order-*'"
}

@test "a command inherits the store of -S, unless the environment or the configuration names one" {
    new_store other
    events 1 a | esdb-append -q
    inherited() { esdb-tail -S ./other a --until-end --exec -- printenv ESDB_STORE; }
    assert_equal "$(ESDB_STORE=mine inherited)" mine
    unset ESDB_STORE
    assert_equal "$(inherited)" "$(realpath other)"
    printf 'defaults:\n  store: /srv/mine\n' >config.yaml
    assert_equal "$(ESDB_CONFIG=$PWD/config.yaml inherited)" /srv/mine
}

@test "at a terminal, a placeholder in a script gets the advice to use its variable" {
    events 1 a | esdb-append -q
    at_terminal "esdb-tail a -n 1 --until-end --exec -- sh -c ': {stream_id}'"
    assert_output --partial 'the environment variable ESDB_STREAM_ID is safer'
    for command in "sh -c ': {position}'" 'true {stream_id}'; do
        at_terminal "esdb-tail a -n 1 --until-end --exec -- $command"
        assert_equal "$status $output" '0 '
    done
}

@test "ESDB_STAY_STOPPED works at an address too" {
    events 3 a | esdb-append -q
    start_server
    handle n a -S "$URL" --park stop
    ESDB_STAY_STOPPED=1 handle n -S "$URL"
    assert_equal "$status $output" '123 '
    assert_regex "$stderr" "n: stays stopped until .* -S $URL n"
    handle n -S "$URL"
    assert_equal "$status $output" '0 a2'
}

@test "a run that goes on after --park stop warns, unless the parked events are to be retried" {
    events 3 a | esdb-append -q
    for options in '' --group; do
        # shellcheck disable=SC2086 # no word, or one
        handle 'my mail' a --park stop $options
        assert_failure 123
        [[ $stderr != *warning* ]]
        handle 'my mail'
        assert_success
        assert_output a2
        assert_equal "$stderr" "esdb-tail: my mail: warning: 1 event is still parked, and later events go first; see: esdb-sub parked list -S $ESDB_STORE 'my mail' [parked-events]"
        esdb-sub parked retry 'my mail' --every
        run -0 esdb-tail --name 'my mail' --once --exec -- true
        assert_output ''
        esdb-sub remove 'my mail'
    done
}

@test "a subscription remembers --park: also with partitions, in a group and at an address" {
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        for options in '' '--partition 1/1' --group; do
            for mode in stream stop; do
                # shellcheck disable=SC2086 # several words
                set -- n -S "$store" $options
                esdb-sub create "$@" a --from end
                handle "$@" --park "$mode"
                assert_success
                assert_equal "$(saved_mode n)" "$mode"
                [ -e appended ] || events 3 a | esdb-append -q
                touch appended
                esdb-sub seek n start
                handle "$@"
                assert_failure 123
                assert_output a0
                assert_equal "$(esdb-sub parked list n | wc -l)" "$([ $mode = stream ] && echo 2 || echo 1)"
                esdb-sub remove n
            done
        done
    done
}

# python_consumer: prints the events of the subscription n, and parks those of version 1.
python_consumer() {
    "$REPO/tests/python/bin/python3" -c '
import libesdb, os
with libesdb.Store(os.environ["ESDB_STORE"]) as store, store.subscribe("n", once=True) as events:
    for e in events:
        print(e.stream_id + str(e.version))
        if e.version == 1:
            events.fail("no", retry=False)'
}

names() { jq -r '"\(.stream_id)\(.version)"'; }

@test "--park stream holds for every kind of consumer" {
    events 3 a | esdb-append -q
    start_server
    plain() { esdb-tail --name n --once "$@" | names; }
    at_address() { plain -S "$URL"; }
    pulling() { plain --pull < <(echo demand 9 && wait_for 30 test -e pulled) && touch pulled; }
    over_http() { expect 200 POST '/subscriptions/n/take?client=x' && names <body; }
    for consumer in plain at_address pulling python_consumer over_http; do
        esdb-sub remove n 2>/dev/null || true
        handle n a $consumer --park stream
        esdb-append -q a -t Later -d n=1
        esdb-append -q $consumer -t Other -d n=1
        assert_equal "$($consumer)" "${consumer}0"
        assert_equal "$(esdb-sub parked list n | wc -l)" "$(($(esdb-read a | wc -l) - 1))"
    done
}

@test "printing keeps a stream in order around a failure of --jq and its retry" {
    for mode in stream stop; do
        esdb-tail --name $mode $mode --once --park $mode --exec -- true
        events 3 $mode | esdb-append -q
        run_split unless_it_hangs esdb-tail --name $mode --once --jq 'if .version == 1 then error else .version end'
        assert_equal "$status $output" '123 0'
        esdb-sub parked retry $mode --every
        run -0 unless_it_hangs esdb-tail --name $mode --once --jq .version
        assert_output $'1\n2'
    done
}

@test "--park stop ends the run of a program and of --ack=stdin, and the next one warns" {
    esdb-tail --name n a --once --park stop --exec -- true
    events 3 a | esdb-append -q
    run_split python_consumer
    assert_equal "$status $output" $'1 a0\na1'
    assert_regex "$stderr" 'n: has stopped at a parked event'
    run_split unless_it_hangs esdb-tail --name n --ack=stdin < <(echo "nack $(esdb-read a | jq .position | tail -n 1)" && wait_for 30 test -e ended)
    touch ended
    assert_failure 123
    assert_regex "$stderr" 'later events go first'
}

# takes CLIENT LIMIT NAMES: over HTTP. Sets `first` to the position of the first event.
takes() {
    expect 200 POST "/subscriptions/n/take?client=$1&limit=$2"
    assert_equal "$(names <body | xargs)" "$3"
    first=$(jq -s '.[0].position' body)
}

is_stopped() {
    expect 409 POST "/subscriptions/n/take?client=$1"
    assert_regex "$(jq -r .detail body)" 'n: stays stopped .* POST parked/retry\?every or parked/drop\?every'
}

@test "over HTTP, --park stop keeps the leases, and the retried event goes before those that wait" {
    esdb-tail --name n a b --once --park stop --exec -- true
    { events 1 b && events 3 a; } | esdb-append -q
    start_server
    takes y 1 b0
    held=$first
    takes x 2 'a0 a1'
    expect 204 POST "/subscriptions/n/park?client=x&position=$first"
    expect 204 POST '/subscriptions/n/lease?client=x&lease=0'
    for client in x y x; do is_stopped $client; done
    expect 204 POST "/subscriptions/n/ack?client=y&position=$held"
    expect 200 POST '/subscriptions/n/parked/retry?every'
    takes x 1 a0
    expect 204 POST "/subscriptions/n/park?client=x&position=$first"
    is_stopped x
    expect 200 POST '/subscriptions/n/parked/drop?every'
    expect 200 POST '/subscriptions/n/take?client=x&wait=20s'
    assert_equal "$(names <body | xargs)" 'a1 a2'
}

@test "over HTTP, --park stop lasts although an earlier holder has parked the event" {
    events 3 a | esdb-append -q
    handle n a --park stop
    start_server
    is_stopped x
    is_stopped x
    expect 200 POST '/subscriptions/n/parked/retry?every'
    takes x 9 'a1 a2'
    refute_regex "$(header Esdb-Message)" 'go first'
}

@test "over HTTP, --park stop also stops at an event on which the selector fails" {
    esdb-tail --name n a --select 'if .version == 1 then error else true end' --once --park stop --exec -- true
    events 3 a | esdb-append -q
    start_server
    takes x 9 a0
    held=$first
    takes x 9 ''
    expect 204 POST "/subscriptions/n/park?client=x&position=$held"
    is_stopped x
    expect 200 POST '/subscriptions/n/parked/retry?every'
    takes x 9 a0
    expect 204 POST "/subscriptions/n/ack?client=x&position=$held"
    is_stopped x
    expect 200 POST '/subscriptions/n/parked/drop?every'
    takes x 9 a2
}

@test "over HTTP, such an event also waits for a long backlog of another stream" {
    esdb-tail --name n a b --select 'if .stream_id == "b" then error else true end' --once --park stop --exec -- true
    { events 1800 a && events 1 b; } | esdb-append -q
    start_server
    local begin
    for begin in 0 600 1200; do
        takes x 600 "$(seq -f a%g $begin $((begin + 599)) | xargs)"
        held=$(jq .position body | paste -sd ,)
        takes y 9 ''
        assert_empty_stdout esdb-sub parked list n --json
        expect 204 POST "/subscriptions/n/ack?client=x&position=$held"
    done
    is_stopped y
    assert_equal "$(esdb-sub parked list n --json | jq -r .stream_id)" b
}

@test "--park stop stops every kind of consumer at an event on which the selector fails" {
    local n=0 store consumer
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        for consumer in '' '--exec -- cat' '--exec --batch 10 -- cat' '--exec --workers 2 -- cat' '--max-queue 10'; do
            esdb-tail --name "n$((++n))" "a$n" --select 'if .version == 2 then error else true end' --park stop --once --exec -- true
            events 4 "a$n" | esdb-append -q
            # shellcheck disable=SC2086 # several words
            run_split unless_it_hangs esdb-tail -S "$store" --name "n$n" $consumer
            assert_equal "$store $consumer: $status $(jq .version <<<"$output" | xargs)" "$store $consumer: 123 0 1"
            assert_equal "$(esdb-sub parked list "n$n" --json | jq .version)" 2
            run_split esdb-tail --name "n$n" --once --jq .version
            assert_output 3
        done
    done
}

@test "with --park stop, an event on which the selector fails is parked only after the earlier ones are settled" {
    events 4 a | esdb-append -q
    handle n a --select 'if .version == 3 then error else true end' --park stop --workers 2
    assert_failure 123
    assert_equal "$(esdb-sub parked list n --json | jq .version)" 1
    esdb-sub parked retry n --every
    run_split esdb-tail --name n --once --jq .version
    assert_failure 123
    assert_equal "$(xargs <<<"$output")" '1 2'
    assert_equal "$(esdb-sub parked list n --json | jq .version)" 3
}

@test "--park stream lets the notice of an erasure pass, but no event that only has its type" {
    events 2 a | esdb-append -q
    handle n a --erasures --park stream
    handle plain a --park stream
    esdb-scavenge -q --erase "$(esdb-read a -n 1 -R --jq .event_id)"
    events 1 a | esdb-append -q
    run_split esdb-tail --name n --once -R --jq .event_type
    assert_output '$event-erased'
    assert_equal "$(esdb-sub parked list n --json | jq .version | xargs)" '1 2'
    esdb-append -q -t '$event-erased' --no-data a
    run_split esdb-tail --name plain --once
    assert_failure 123
    assert_output ''
    assert_equal "$(esdb-sub parked list plain --json | jq .version | xargs)" '1 2 3'
}

@test "a given --park wins and is saved; nothing else changes it" {
    events 3 a | esdb-append -q
    handle n a --park stream
    esdb-tail --name n --once
    esdb-tail --name n a b --change --once
    seq 120 | esdb-append -q --lines -t Line b
    esdb-tail --name n --once --ack-every 1 >/dev/null
    esdb-scavenge -q
    handle n c --park stop
    assert_failure 2
    assert_equal "$(saved_mode n)" stream
    events 1 a | esdb-append -q
    handle n --park event
    assert_success
    assert_output a3
    assert_equal "$(saved_mode n)" null
}

@test "at a terminal, a new subscription to the name of a file gets a warning" {
    local warning='hint: order-notes is a file, and no stream has that name'
    touch order-notes log
    events 1 log | esdb-append -q
    start_server
    for command in 'esdb-sub create n' "esdb-sub create -S $URL n" 'esdb-tail --once --name n' "esdb-tail -S $URL --once --name n"; do
        at_terminal "$command log order-*"
        assert_success
        assert_output --partial "$warning"
        at_terminal 'esdb-tail --once --name n log order-*'
        refute_output --partial warning
        esdb-sub remove n
        at_terminal "$command log \"order-*\" absent"
        refute_output --partial warning
        esdb-sub remove n
    done
    run -0 esdb-sub create n order-*
    assert_output ''
}

@test "at a terminal, --from for a subscription that exists gets a warning" {
    at_terminal esdb-tail --name n a --once --from end
    assert_output ''
    at_terminal esdb-tail --name n --once --from start
    assert_output --partial 'hint: n continues at its checkpoint; to move it with --from, add --change'
    at_terminal esdb-tail --name n --once --from start --change
    assert_output ''
    run -0 esdb-tail --name n --once --from start
    assert_output ''
}

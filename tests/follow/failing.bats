#!/usr/bin/env bats
# shellcheck disable=SC2154,SC1083,SC2016 # $stderr is set by run_split; placeholders in braces; scripts for children
# Without --retries and --park, an event that keeps failing holds its subscription up, is shown, and can be parked by hand.
load ../lib/load

setup() {
    esdb_setup
    new_store
    events 3 s | esdb-append -q
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

BAD='echo $ESDB_VERSION >>tried; [ $ESDB_VERSION != 1 ]'
once() { unless_it_hangs esdb-tail --name n s --once --backoff 1ms "$@" --exec -- sh -c "$BAD" 3>&-; }
follow() {
    esdb-tail --name n s --backoff 1ms --backoff-max 1ms "$@" 2>said 3>&- &
    tail=$!
}
has_tried() { [ -e tried ] && [ "$(lines_of tried)" -ge "$1" ]; }
failing() { esdb-sub info n | jq -c ".failing$1"; }
is_failing() { [ "$(failing .version)" != null ]; }
has_no_lag() { [ "$(esdb-sub lag n | jq .lag)" = 0 ]; }

# Prints the name of a stream in this partition of a group.
stream_in_partition() {
    local n=0
    until [ "$(esdb-stream partition "good-$n" 64)" = "$1" ]; do n=$((n + 1)); done
    echo "good-$n"
}

# bats test_tags=quick
@test "--once gives up after five retries, and the next run begins with that event" {
    run_split once
    assert_equal "$status $(xargs <tried)" '123 0 1 1 1 1 1 1'
    assert_regex "$stderr" 'position 1 \(s, version 1\) has failed 6 times, and this run stops before it: exit status 1'
    assert_empty_stdout esdb-sub parked list n
    assert_equal "$(esdb-tail --name n --once | jq .version | xargs) $(failing)" '1 2 null'
}

@test "esdb-sub and esdb-doctor show the event, and advise the same command as the message" {
    run_split once
    local said=$stderr command
    assert_equal "$(failing '| [.position, .attempts, .reason]')" '[1,6,"exit status 1"]'
    command=$(esdb-sub lag n | jq -r .failing.park_command)
    assert_equal "${said##*is stopped: }" "$command"
    run -1 esdb-sub check --nagios
    assert_output --partial '1 held up by a failing event'
    run esdb-doctor --json
    assert_failure
    assert_output --partial 'n is held up by position 1 (s), which has failed at least 6 times: exit status 1'
    assert_output --partial 'echo nack 1 '
}

@test "the advised command parks that event and no other, also if it is repeated, in a group or in a partition" {
    local command
    for sharing in '' --group --partition=1/1; do
        run -123 once $sharing
        command=$(esdb-sub info n | jq -r .failing.park_command)
        run sh -c "$command; $command"
        assert_equal "$(esdb-sub parked list n | jq .version) $(failing)" '1 null'
        assert_equal "$(esdb-tail --name n --once $sharing | jq .version)" 2
        esdb-sub remove n
    done
}

@test "many attempts cause few messages and records, also with many failing events" {
    for n in {1..8}; do events 1 "t$n"; done | esdb-append -q
    follow 't*' --workers 2 --exec-loop -- sh -c 'while read -r _; do echo >>tried; echo fail down; done'
    wait_for 60 has_tried 1000
    kill "$tail"
    wait "$tail"
    [ "$(lines_of said)" -le 30 ]
    [ "$(esdb-read --system '$parked:n' '$sub:n' --count)" -le 20 ]
    assert_equal "$(failing '| [.position, .reason]')" '[0,"down"]'
}

@test "a failure that passes within five retries is silent" {
    run_split esdb-tail --name n s --once --backoff 1ms --exec -- test {attempt} = 6
    assert_equal "$status:$stderr" 0:
}

@test "a batch is split to find the failing event" {
    run -123 esdb-tail --name n s --once --backoff 1ms --exec --batch 3 -- sh -c '! grep -q \"version\":1,'
    assert_equal "$(failing .version) $(esdb-sub lag n | jq .lag)" '1 2'
}

@test "--retries, a given or saved --park, and an event that is parked already still lead to parking" {
    for options in '--retries 5' '--park event' '--park stream'; do
        # shellcheck disable=SC2086
        run -123 once $options
        assert_equal "$(esdb-sub parked list n 1 | jq .attempts) $(failing)" '6 null'
        esdb-sub parked retry n 1
        run -123 once
        assert_equal "$(esdb-sub parked list n 1 | jq -c '[.attempts, .retry]')" '[6,false]'
        [ "$options" = '--park stream' ] || esdb-sub remove n
    done
    esdb-sub parked drop n --every
    esdb-sub seek n start
    run -123 once
    assert_equal "$(esdb-sub parked list n | jq .version | xargs)" '1 2'
}

@test "without --name, a failed event is not skipped either" {
    run_split esdb-tail s --from start --until-end --backoff 1ms --exec -- sh -c "$BAD"
    assert_equal "$status $(uniq tried | xargs)" '123 0 1'
    assert_regex "$stderr" 'add --retries 5'
}

@test "a consumer that is held up notices an acknowledgement and a forced seek" {
    for sharing in '' --group; do
        follow $sharing --exec -- sh -c "$BAD"
        wait_for 60 is_failing
        esdb-sub ack n 1
        wait_for 60 has_no_lag
        kill "$tail"
        wait "$tail"
        esdb-sub seek n start
        follow $sharing --exec -- sh -c "$BAD"
        wait_for 60 is_failing
        esdb-sub seek --force n end
        wait "$tail" || status=$?
        assert_equal "$status $(failing)" '6 null'
        esdb-sub remove n
    done
}

@test "a seek and a new subscription of the same name forget the failure" {
    run -123 once
    esdb-sub seek n start
    assert_equal "$(failing)" null
    run -123 once
    esdb-sub remove n
    esdb-sub create n s
    assert_equal "$(failing)" null
}

@test "an erasure of the event removes the reason" {
    run -123 esdb-tail --name n s --once --backoff 1ms --exec-loop -- sed -u 'cfail a-secret'
    grep -rqa a-secret "$ESDB_STORE"
    esdb-scavenge -q --erase "$(esdb-read s --first | jq -r .event_id)"
    assert_equal "$(failing)" null
    run -1 grep -rqa a-secret "$ESDB_STORE"
}

@test "an event that was deleted or truncated is no longer shown as failing" {
    events 1 t | esdb-append -q
    for removal in 'delete s' 'truncate s --before 2 --ignore-subscriptions'; do
        run -123 once t
        is_failing
        # shellcheck disable=SC2086
        esdb-stream $removal
        assert_equal "$(failing)" null
        run esdb-doctor
        refute_output --partial 'held up'
        [ "$removal" != 'delete s' ] || esdb-stream undelete s
    done
}

@test "in a partition or a group, later runs do not repeat the events that have overtaken failing ones" {
    # Two streams fail, in two partitions of a group. Each has another stream of its partition behind it.
    for bad in bad-a bad-b; do
        events 1 "$bad"
        events 2 "$(stream_in_partition "$(esdb-stream partition "$bad" 64)")"
    done | esdb-append -q
    for sharing in --partition=1/1 --group; do
        for _ in 1 2; do
            : >handled
            run -123 unless_it_hangs esdb-tail --name n 'bad-*' 'good-*' "$sharing" --workers 4 --once --backoff 5ms --exec -- \
                sh -c 'case $ESDB_STREAM_ID in bad-*) exit 1 ;; esac; echo $ESDB_POSITION >>handled' 3>&-
        done
        assert_equal "$(xargs <handled)" ''
        unless_it_hangs esdb-tail --name n "$sharing" --workers 4 --once --exec -- true 3>&-
        has_no_lag
        esdb-sub remove n
    done
}

@test "in a window, the later events of a stream do not follow an event that is retried" {
    run -123 esdb-tail --name n s --once --backoff 1ms --exec-loop --window 8 -- sh -c 'while read -r line; do
        case $line in *\"version\":1,*) echo fail ;; *\"version\":2,*) echo >>later; echo ok ;; *) echo ok ;; esac; done'
    assert_equal "$(lines_of later)" 1
}

@test "a truncation does not take the failing event of a running consumer, which reports its loss" {
    follow --exec -- sh -c "$BAD"
    wait_for 60 is_failing
    run -9 esdb-stream truncate s --before 3
    assert_output --partial 'subscription n'
    esdb-stream truncate s --before 1
    esdb-stream truncate s --before 2 --ignore-subscriptions
    wait_for 60 has_no_lag
    assert_regex "$(cat said)" 'position 1 has failed, and is not retried: the event no longer exists'
}

@test "a truncation does not take a parked event of a running consumer" {
    follow --retries 0 --exec -- sh -c "$BAD"
    wait_for 60 has_no_lag
    run -9 esdb-stream truncate s --before 3
    esdb-stream truncate s --before 1
}

@test "after an outage, a handler may truncate the event on which it had failed" {
    follow --exec -- sh -c '[ -e up ] && esdb-stream truncate s --before $((ESDB_VERSION + 1))'
    wait_for 60 is_failing
    touch up
    wait_for 60 has_no_lag
    assert_equal "$(esdb-read s --count)" 0
}

@test "the advised command parks an event far behind the checkpoint of a group" {
    # One member is kept busy by a slow stream. The other has the second half of the partitions, and gets to the bad event.
    slow=$(stream_in_partition 1)
    fast=$(stream_in_partition 64)
    { events 1500 "$slow"; events 11000 "$fast"; } | esdb-append -q
    esdb-sub create n 'good-*' --group
    cat >handler <<EOF
while read -r line; do
    case \$line in *'"$slow"'*) sleep 0.1; echo ok ;; *'"version":10999,'*) echo fail ;; *) echo ok ;; esac # sleep: it is slow
done
EOF
    for _ in 1 2; do
        esdb-tail --name n --group --backoff 1ms --exec-loop -- sh handler 2>/dev/null 3>&- &
        members+=($!)
    done
    wait_for 60 is_failing
    kill "${members[@]}"
    wait "${members[@]}"
    run -9 sh -c "$(esdb-sub info n | jq -r .failing.park_command)"
    assert_equal "$(esdb-sub parked list n | jq .version) $(failing)" '10999 null'
}

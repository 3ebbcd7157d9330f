#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in scripts and names of system streams; $stderr is set by run_split
# An erasure reaches the copies in system streams, for their readers as on disk.
load ../lib/load

setup() {
    esdb_setup
    new_store
    put first first.1
    put a a.1
}

# put STREAM ID...: events with secret-ID in their data.
put() {
    printf '%s\n' "${@:2}" | jq -Rc '{event_id: ., event_type: "T", data: {x: "secret-\(.)"}}' | esdb-append -q "$1"
}

is_nowhere() { ! grep -rqa "$1" store; }

# park NAME SELECTOR...: parks each event with a quotation of it.
park() { esdb-tail --name "$@" --once --retries 0 --exec -- sh -c 'cat >&2; exit 1' 2>/dev/null || true; }

# One copy of a.1 for each kind of stream.
copy_everywhere() {
    park m a
    echo '"secret-a.1"' | esdb-snapshot save a --version 0 >/dev/null
    esdb-link create copies a --jq .
    esdb-link create skips a --jq '.data.x | error'
    esdb-link run --once || assert_equal $? 8
    esdb-fold --name p a --reduce '$event.data.x' >/dev/null
    assert_equal "$(esdb-read --all --system | grep -c secret-a.1)" 6
}

# follow_during COMMAND: it runs while two followers have not yet reached the copies. One waits for its handler, and may go on in
# the compacted segment. The other waits for its pipe, and goes on in the old segment, which has the old records of $sub:m too.
follow_during() {
    noise 4000000 | esdb-append -q --raw -t Filler filler
    copy_everywhere
    mkfifo pipe
    esdb-tail --all --system --from start --until-end >pipe &
    exec 5<pipe
    head -c 10000 <&5 >/dev/null
    esdb-tail --all --system --from start --until-end --exec -- sh -c '[ $ESDB_POSITION != 0 ] || { '"$1"'; }; cat' >handled
    cat <&5 >printed
    wait $!
    grep -q '"$link-state:skips"' handled
    grep -q '"$sub:m"' printed
    run -1 grep secret-a.1 handled printed
}

@test "a running follower gets no copy of an erased event" {
    follow_during 'esdb-scavenge -q --erase a.1'
}

@test "nor of a stream of which only a hash is left" {
    follow_during 'esdb-stream delete --hard --confirm a a; esdb-scavenge -q'
}

@test "a new reader gets none before compaction" {
    copy_everywhere
    park alert --system '$parked:m' '$snapshot:a' '$fold:p'
    esdb-stream delete --hard --confirm a a
    run -0 esdb-read --all --system
    refute_output --partial secret-a.1
    run -0 esdb-read --system '$parked:m' '$snapshot:a' '$fold:p' '$parked:alert'
    refute_output --partial secret-a.1
    assert_empty_stdout esdb-sub parked list alert
}

@test "copies of copies go with the event, and no others" {
    copy_everywhere
    park m2 first
    park alert --system '$parked:m' '$parked:m2' '$parked:$link:skips' '$link:copies' '$snapshot:a' '$fold:p'
    park pager --system '$parked:alert'
    assert_equal "$(esdb-sub parked list pager | wc -l)" 6
    esdb-scavenge -q --erase a.1
    is_nowhere secret-a.1
    assert_equal "$(esdb-sub parked list pager | wc -l)" 1
}

@test "a copy that goes stale in its handler is not parked" {
    park m a
    run_split esdb-tail --name alert --system '$parked:m' --once --retries 0 --exec -- sh -c 'esdb-scavenge -q --erase a.1; cat >&2; exit 1'
    assert_regex "$stderr" 'is not parked'
    is_nowhere secret-a.1
}

@test "an event is found by its parked record, even a dropped one" {
    put a a.2 a.3
    park m a
    esdb-sub parked drop m 2
    esdb-stream truncate --ignore-subscriptions --before 2 a
    esdb-scavenge -q --erase first.1 # compacts the active segment
    assert_equal "$(esdb-read --system '$parked:m' | grep -c secret)" 3
    esdb-scavenge -q --erase a.1 --erase a.2
    is_nowhere secret-a.1
    is_nowhere secret-a.2
    assert_equal "$(esdb-sub parked list m | jq -r .event_id)" a.3
}

# hold_during COMMAND: a.1 is parked, then COMMAND runs, then a.2 is due.
hold_during() {
    put b b.1
    put a a.2
    esdb-tail --name m a b --once --park stream --retries 0 --exec -- sh -c \
        'case $ESDB_EVENT_ID in a.1) exit 1 ;; b.1) '"$1"' >&2 ;; *) echo $ESDB_EVENT_ID ;; esac' 2>/dev/null ||
        [ $? -eq 123 ] # an event was parked
}

@test "--park stream: dropping the only parked event frees its stream" {
    assert_equal "$(hold_during 'esdb-sub parked drop m --every')" a.2
}

@test "--park stream: so does erasing it" {
    assert_equal "$(hold_during 'esdb-scavenge -q --erase a.1')" a.2
}

@test "--park stream: erasing another event does not" {
    assert_empty_stdout hold_during 'esdb-scavenge -q --erase first.1'
}

@test "waiting events that retention removes together get one warning" {
    for options in '--name g --group --once' '--name n --once' '--from start --until-end'; do
        stream=s${#options}
        put "$stream" "$stream".{1..5}
        # shellcheck disable=SC2086
        run_split esdb-tail "$stream" $options --workers 2 --exec -- \
            sh -c 'esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --keep 1 "$0" 2>/dev/null' "$stream"
        assert_equal "$(grep -c 'retention removed' <<<"$stderr")" 1
    done
}

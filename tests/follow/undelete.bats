#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is set by run_split
# esdb-stream undelete names the subscriptions and links that are past the events that come back.
load ../lib/load
load ../lib/affected

setup() {
    esdb_setup
    new_store
    events 2 s | esdb-append -q
    events 1 t | esdb-append -q
    esdb-stream delete s
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

named() { sed -n 's/^esdb-stream: warning: s: \(.*\) may have passed.*/\1/p' <<<"$stderr" | paste -sd,; }

@test "only those that select the events and have passed them are named" {
    esdb-sub create behind s
    esdb-tail --name later s --from end --once
    esdb-tail --name other-stream t --once
    esdb-tail --name other-type --all -t Other --once
    esdb-tail --name past --all --once
    esdb-tail --name shared '?' --group --once
    esdb-link create copies '?' --jq .
    esdb-link create view s
    esdb-link run --once
    run_split esdb-stream undelete s
    assert_equal "$status $(named)" '0 subscription past,subscription shared,link copies'
    run_split esdb-tail --name past --once
    assert_message 0 ''
}

@test "a running subscription is named before it has saved its checkpoint" {
    esdb-tail --name running --all --ack-every 1000 >out &
    wait_for 30 test -s out
    run_split esdb-stream undelete s
    assert_equal "$status $(named)" '0 subscription running'
}

@test "a projection is not named, since it gets the events" {
    run -0 esdb-fold --name counted --sum '.data.n' '?'
    assert_output 0
    run_split esdb-stream undelete s
    assert_equal "$status $stderr" '0 '
    run_split esdb-fold --name counted --sum '.data.n'
    assert_output 1
}

@test "only a person is told that an earlier deletion is undone too, and the advice hides its events again" {
    assert_silent env ESDB_CLIENT_WATCHED=1 esdb-stream undelete s
    delete_twice() {
        esdb-stream delete s
        events 1 s "$1" | esdb-append -q
        esdb-stream delete s
    }
    delete_twice 2
    assert_silent esdb-stream undelete --strict s
    delete_twice 3
    ESDB_CLIENT_WATCHED=1 esdb-stream undelete --strict s 2>warnings
    run_advice 'hint: s: the events before version 3, which an earlier deletion had hidden'
    assert_equal "$(esdb-read s --jq .data.n)" 3
    esdb-stream delete s
    assert_silent env ESDB_CLIENT_WATCHED=1 esdb-stream undelete s
}

@test "a handler that deletes its finished stream is silent" {
    for option in --strict --group; do
        events 2 "job$option" | esdb-append -q
        assert_silent esdb-tail --name "worker$option" "job$option" -t Odd --once "$option" \
            --exec -- esdb-stream delete --strict '{stream_id}'
        run -4 esdb-stream exists "job$option"
    done
}

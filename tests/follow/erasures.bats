#!/usr/bin/env bats
# --erasures: notices for read models. tests/matrix has them for every kind of consumer.
# shellcheck disable=SC2016
load ../lib/load

setup() {
    esdb_setup
    new_store
    esdb-append -q <<'END'
{"stream_id":"person-1","event_type":"A","event_id":"first"}
{"stream_id":"person-1","event_type":"Secret","event_id":"secret","data":"secret"}
{"stream_id":"other","event_type":"A","event_id":"other"}
END
}

brief() {
    "$@" | jq -rs 'map("\(.stream_id) \(.version) \(.event_type)") | join(", ")'
}

close_stream() {
    esdb-stream delete --hard --confirm=person-1 person-1
}

@test "a notice passes every filter and plan, has the version to expect, and nothing of the event" {
    esdb-scavenge -q --erase secret --erase other --reason secret
    for streams in person-1 'person-*'; do
        for filter in --limit=9 --type=A --id=first --versions=0 '--select=.event_id | test("^first")'; do
            run -0 brief esdb-read --erasures "$streams" "$filter"
            assert_output 'person-1 0 A, person-1 1 $event-erased'
        done
    done
    run -0 brief esdb-read --erasures person-1 --upcast --tag none --reverse
    assert_output 'person-1 1 $event-erased'
    run -0 esdb-read --erasures person-1 --count
    assert_output 2
    run -0 esdb-read --erasures --all
    refute_output --regexp '[Ss]ecret'
    esdb-append -q -t A --no-data person-1 -e "$(esdb-read --erasures person-1 | jq -s 'map(.version) | max')"
}

@test "an appended event is no notice, and what has none is refused" {
    esdb-append -q -t '$stream-closed' --no-data other
    run_split brief esdb-read --erasures other
    assert_success
    assert_output 'other 0 A'
    esdb-link create copy other --jq .
    run -2 esdb-read --erasures --link copy
    run -2 esdb-read --erasures --all --system
    run -2 esdb-sub create copies --erasures --link copy
    esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --keep 0 --archive other
    run_split brief esdb-read --erasures other
    assert_output 'other 0 A'
}

@test "the name of a deleted stream stays while its notice is unread or parked, and no longer" {
    esdb-sub create unasked 'person-*'
    esdb-tail --name model --erasures 'person-*' --once
    close_stream
    run -0 esdb-scavenge -q
    assert_output --partial 'person-1: its name is kept until the subscription model'
    run esdb-tail --name model --once --retries 0 --exec -- false
    run -0 esdb-scavenge -q
    assert_output --partial 'its name is kept'
    run -0 esdb-sub parked show model
    assert_equal "$(jq -r .event.stream_id <<<"$output")" person-1
    esdb-sub parked retry model "$(jq .position <<<"$output")"
    run -0 brief esdb-tail --name model --once
    assert_output 'person-1 1 $stream-closed'
    esdb-scavenge -q
    run -1 grep -rl person-1 "$ESDB_STORE"
    esdb-verify -q
}

@test "only a reader that may have missed the notice is told that the name is gone" {
    follow() { esdb-tail --erasures --from start --until-end --cursor-file "$@"; }
    follow pattern 'person-*'
    follow name person-1
    follow unconcerned other
    close_stream
    follow timely 'person-*'
    esdb-scavenge -q
    run -9 follow pattern 'person-*'
    assert_output --partial 'rebuild the read model'
    run -9 follow name person-1
    for reader in timely new; do
        run -0 follow "$reader" 'person-*'
        assert_output ''
    done
    run -0 follow unconcerned other
    assert_output ''
}

@test "a parked notice is not retried as the tombstone, with its reason, once notices are no longer selected" {
    esdb-tail --name model --erasures person-1 --once
    esdb-scavenge -q --erase secret --reason secret
    run -123 esdb-tail --name model --once --retries 0 --exec -- false
    esdb-sub parked retry model "$(esdb-sub parked show model | jq .position)"
    run esdb-tail --name model --change person-1 --once
    refute_output --partial secret
    assert_output --partial 'is parked'
}

@test "a subscription neither keeps nor misses the name of a stream that it does not select" {
    esdb-tail --name model --erasures 'oth*' exact --once
    esdb-tail --name widened --erasures 'oth*' --once
    close_stream
    esdb-scavenge -q
    run -1 grep -rl person-1 "$ESDB_STORE"
    run -0 esdb-tail --name model --once
    assert_output ''
    run esdb-tail --name widened --change --erasures 'oth*' 'person-*' --once
    assert_output --partial 'rebuild the read model'
}

@test "a partition does not miss the name of a stream of another one" {
    part() { esdb-tail --name model --erasures 'person-*' --once --partition "$1/2"; }
    for k in 1 2; do
        part "$k" >delivered
        [ ! -s delivered ] || own=$k
    done
    close_stream
    part "$own"
    esdb-scavenge -q
    run -1 grep -rl person-1 "$ESDB_STORE"
    run -0 part $((3 - own))
    assert_output ''
}

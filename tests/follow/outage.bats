#!/usr/bin/env bats
# shellcheck disable=SC2154,SC1083,SC2016 # $stderr is set by run_split; placeholders in braces; scripts for children
# The way back from an outage of a handler: marking parked events, and delivering them again in order.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# fail_at CONDITION...: handles the events of s whose version passes the test, and parks the stream at the others.
fail_at() { run -123 esdb-tail --name n s --once --retries 0 --park stream --exec -- test {version} "$@"; }
handle() { esdb-tail --name n --once --exec -- printf %s {version}; }
parked() { esdb-sub parked list n | jq .version | xargs; }
marks() { esdb-read --system '$parked:n' -t '$parked-retry' --count; }

# bats test_tags=quick
@test "the events behind a retried one follow it, and naming them afterwards is no error" {
    events 4 s | esdb-append -q
    fail_at != 1
    assert_equal "$(parked)" '1 2 3'
    esdb-sub parked retry n 1
    assert_equal "$(esdb-tail --name n --dry-run | jq .version | xargs)" '1 2 3'
    assert_equal "$(handle)" 123
    assert_empty_stdout esdb-sub parked list n
    esdb-sub parked retry n 2
    run -4 esdb-sub parked retry n 1
    run -4 esdb-sub parked drop n 2
}

@test "they stay parked behind one that fails again, that is dropped, or that has failed itself" {
    events 4 s | esdb-append -q
    fail_at != 0
    esdb-sub parked retry n 0
    fail_at != 0
    assert_equal "$(parked)" '0 1 2 3'
    esdb-sub parked drop n 0
    assert_empty_stdout handle
    esdb-sub parked retry n 1
    fail_at != 2
    assert_equal "$(parked)" '2 3'
    esdb-sub parked retry n 3
    run -123 handle
    assert_equal "$(parked)" '2 3'
}

@test "a run that ends after the retried event leaves the others marked" {
    events 3 s | esdb-append -q
    fail_at != 0
    esdb-sub parked retry n 0
    assert_equal "$(esdb-tail --name n --once --limit 1 | jq .version)" 0
    assert_equal "$(esdb-sub parked list n | jq .retry | xargs)" 'true true'
    assert_equal "$(handle)" 12
}

@test "a long stream is released whole, and each event is marked once" {
    events 600 s | esdb-append -q
    fail_at != 0
    esdb-sub parked retry n 0
    assert_equal "$(esdb-tail --name n --once | jq .version)" "$(seq 0 599)"
    assert_equal "$(marks)" 600
}

@test "--every marks events in one append, and only once" {
    events 50 s | esdb-append -q
    fail_at != 0
    run_split esdb-sub parked retry n --every --json
    assert_equal "${#lines[@]}:$stderr" 50:
    esdb-sub parked retry n --every
    assert_equal "$(marks)" 50
    assert_equal "$(esdb-read --system '$parked:n' -t '$parked-retry' | jq .epoch_us | uniq | wc -l)" 1
}

@test "--every warns of an event that fails meanwhile" {
    local name
    name=$(printf 'mailer%.0s' {1..25}) # so that the output fills a pipe, which holds the command up
    events 900 s | esdb-append -q
    run -123 esdb-tail --name "$name" s t --once --retries 0 --park stream --exec -- false
    esdb-sub parked retry "$name" --every --json 2>err | {
        read -r _
        events 1 t | esdb-append -q
        esdb-tail --name "$name" --once --retries 0 --exec-loop -- sed -u -e '/"stream_id":"t"/cfail' -e cok </dev/null 2>log || true
        cat >/dev/null
    }
    grep -q '1 event has failed meanwhile and stays parked' err
}

@test "--window: the replies behind a parked event of the same stream do not count" {
    events 3 s | esdb-append -q
    run -123 esdb-tail --name n s --once --retries 0 --park stream --exec-loop --window 8 -- sed -u -e 1cfail -e cok
    assert_equal "$(parked)" '0 1 2'
}

@test "--window: nor do they count with --park stop" {
    events 3 s | esdb-append -q
    run -123 esdb-tail --name n s --once --retries 0 --park stop --exec-loop --window 8 -- sed -u -e 1cfail -e cok
    esdb-sub parked retry n 0
    assert_equal "$(handle)" 012
}

@test "retries are tested one by one with the same filter, also where it needs jq or upcasts" {
    for upcast in '' --upcast; do
        for n in 1 2 3 4 5; do printf '{"event_type":"T","data":{"n":%d}}\n' "$n"; done | esdb-append -q "s$upcast"
        run esdb-tail --name "n$upcast" $upcast "s$upcast" --select '.data.mail | test("@")' --once
        esdb-sub parked retry "n$upcast" --every
        run_split esdb-tail --name "n$upcast" $upcast "s$upcast" --change --once --jq .data.n \
            --select '.data.n as $n | try (.data.mail | test("@")) catch ($n % 2 == 1)'
        assert_equal "$output" $'1\n3\n5'
        assert_empty_stdout esdb-sub parked list "n$upcast"
    done
}

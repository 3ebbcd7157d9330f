#!/usr/bin/env bats
# esdb-diff: the same events or not, where first, and how many.
load ../lib/load

numbered() {
    seq "$1" "$2" | awk '{printf "{\"stream_id\":\"s-%d\",\"event_id\":\"e-%d\",\"event_type\":\"T\",\"data\":{\"n\":%d}}\n", $1 % 20, $1, $1}'
}

filled() {
    new_store a --segment-size 64K
    numbered 1 2000 | esdb-append -q --batch 7
}

@test "a store equals itself, its copy, and another store with its events" {
    filled
    run_split esdb-diff a a
    assert_success
    assert_equal "$output" 'same: 2000 events are equal'
    assert_equal "$stderr" ''
    cp -a a b
    run esdb-diff --json a b
    assert_success
    assert_equal "$(jq -c '[.same, .equal, .same_segments]' <<<"$output")" '[true,2000,3]'
    esdb-read --all --system | esdb-append -q -S c --create --preserve --system --batch 100
    run esdb-diff --json a c
    assert_success
    assert_equal "$(jq -c '[.same, .equal, .same_segments]' <<<"$output")" '[true,2000,0]'
}

# bats test_tags=quick
@test "events that only one store has are counted, and the first is named" {
    filled
    cp -a a b
    numbered 2001 2010 | esdb-append -q -S b
    run esdb-diff a b
    assert_failure 9
    assert_output 'different: 2000 events are equal, 0 differ, 0 are in A only, 10 in B only; first at position 2000: missing in A
B has 10 newer events; nothing else differs'
    run esdb-diff --json b a
    assert_failure 9
    assert_equal "$(jq -c '[.same, .only_a, .only_b, .first_position, .what]' <<<"$output")" '[false,10,0,2000,"missing in B"]'
}

@test "every field is compared" {
    event='{"stream_id":"s","event_id":"i","event_type":"T","epoch_us":1700000000000000,"data":{"a":1},"metadata":{"b":1}}'
    new_store a
    esdb-append -q --preserve -S a <<<"$event"
    other() { # FIELD JQ
        rm -rf b
        jq -c "$2" <<<"$event" | esdb-append -q --create --preserve -S b
        run esdb-diff a b
        assert_failure 9
        assert_output --partial "1 differ, 0 are in A only, 0 in B only; first at position 0: $1"
    }
    other stream_id '.stream_id = "t"'
    other event_id '.event_id = "j"'
    other event_type '.event_type = "U"'
    other epoch_us '.epoch_us += 1'
    other data '.data.a = 2'
    other data 'del(.data)'
    other metadata '.metadata.b = 2'
    other metadata 'del(.metadata)'
    other data_content_type '.data_content_type = "application/x+json"'
}

@test "forks differ from the point of divergence; earlier segments are skipped" {
    filled
    esdb-backup restore -q --to pos:1500 a b
    numbered 5001 5499 | esdb-append -q -S b
    run esdb-diff --json a b
    assert_failure 9
    assert_equal "$(jq -c '[.equal, .different, .only_a, .only_b, .first_position, .same_segments]' <<<"$output")" \
        '[1501,499,0,0,1501,2]'
}

@test "-q is silent; usage errors are reported" {
    filled
    esdb-init b
    run esdb-diff -q a b
    assert_failure 9
    assert_output ''
    run_split esdb-diff a
    assert_equal "$status" 2
    run_split esdb-diff a none
    assert_equal "$status" 2
    assert_regex "$stderr" 'none: no such store'
}

@test "damage is reported, not treated as a difference" {
    filled
    cp -a a b
    flip b/log/0000000000000001.log 5000
    run_split esdb-diff a b
    assert_equal "$status" 5
    assert_regex "$stderr" 'b/log/0000000000000001.log, offset [0-9]+'
}

@test "erasing, scavenging and growth are told from a difference" {
    new_store a --durability none
    numbered 1 100 | esdb-append -q
    echo 1 | esdb-snapshot save s-7 --version 4 >/dev/null
    esdb-sub create mailer s-1 >/dev/null
    esdb-backup -q --copy ./before
    esdb-scavenge -q --erase e-7 --reason asked
    run -9 esdb-diff before a
    assert_line --regexp '^different: .*; first at position 6: erased in B$'
    assert_line --regexp '^B has erased 2 events; .*B has [0-9] newer events?; nothing else differs$'
    esdb-stream delete --hard --confirm s-3 s-3
    esdb-stream truncate --before 2 s-4
    esdb-sub seek mailer pos:50 >/dev/null
    esdb-scavenge -q --erase e-8 --reason asked
    run -9 esdb-diff --json a before
    assert_equal "$(jq -c '[.what, .erased_a, .erased_b, .scavenged_a >= 2, .newer_b, .unexplained]' <<<"$output")" '["erased in A",8,0,true,0,0]'
    esdb-backup restore -q --to pos:97 --erasures a before fork
    numbered 10 19 | esdb-append -q -S fork
    run -9 esdb-diff before fork
    assert_line --regexp '^B has erased .*; nothing explains [0-9]+ more, first at position 98: stream_id$'
}

@test "--to compares up to a position or a time, also within a segment that is equal" {
    filled
    cp -a a b
    numbered 2001 2010 | esdb-append -q -S b
    run -0 esdb-diff --to pos:1999 a b
    assert_output 'same: 2000 events are equal'
    run -0 esdb-diff --to pos:9 a b
    assert_output 'same: 10 events are equal'
    run -9 esdb-diff --to pos:2000 a b
    assert_line 'B has 1 newer event; nothing else differs'
    run -0 esdb-diff --to "$(esdb-read --all --reverse -n 1 | jq .epoch_us)" a b
    assert_output 'same: 2000 events are equal'
    run -2 esdb-diff --to soon a b
}

#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # stderr is set by run; the names of links begin with a dollar sign
# What erasures, archives and copies of segments leave behind or leave out is reported when it happens.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K
    for n in 1 2 3 4; do
        printf '{"stream_id":"u","event_type":"A","event_id":"u-%d","data":{"mail":"m%d"}}\n' "$n" "$n"
    done | esdb-append -q
}

# keep COUNT [OPTION...]
keep() { esdb-scavenge -q --no-require-snapshot --keep "$@" u; }

@test "an archive keeps its codec when an event is erased from it" {
    keep 1 --archive --compress=lz4
    esdb-scavenge -q --erase u-2
    assert_equal "$(head -c 4 shop/archive/u/* | od -An -tx1)" ' 04 22 4d 18'
    assert_equal "$(esdb-read u --with-archive | jq -r .event_id | xargs)" 'u-1 u-3 u-4'
}

@test "esdb-archive verify reads the archives of every directory" {
    keep 3 --archive=near
    keep 2 --archive=far
    assert_empty_stdout esdb-archive verify -q --archive=near --archive=far
    flip near/u/* 40
    run -5 esdb-archive verify -q --archive=near --archive=far
    assert_output --partial near/u/
}

@test "a permanent deletion warns of an archive that is missing" {
    events 2 other | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive u other
    mv shop/archive/u away
    assert_empty_stdout esdb-stream delete --hard --confirm=other other
    run -0 esdb-stream delete --hard --confirm=u u
    assert_output --regexp 'warning: the archive u/.* is missing'
}

@test "an erasure warns of a missing archive that has no other events" {
    keep 3 --archive --no-compact
    keep 2 --archive --no-compact
    assert_empty_stdout esdb-scavenge -q --erase u-2 --no-compact
    mv shop/archive/u away
    run -0 esdb-scavenge -q --erase u-1
    assert_output --regexp 'warning: the archive u/.* is missing'
    assert_empty_stdout esdb-scavenge -q
}

@test "every run names a location that may have archives of a permanently deleted stream" {
    keep 1 --archive=far
    esdb-stream delete --hard --confirm=u u
    for _ in 1 2; do
        run -9 esdb-scavenge -q
        assert_output --partial "not examined: archives in $PWD/far"
    done
}

@test "the scavenge that removes the name of a stream says what still has that name" {
    esdb-tail --name named --from start --once u >/dev/null
    esdb-tail --name pattern --from start --once 'u*' >/dev/null
    esdb-link create linked u >/dev/null
    esdb-stream delete --hard --confirm=u u
    run -0 esdb-scavenge -q
    assert_output --partial 'warning: u: its name stays in the subscription or projection named,'
    assert_output --partial 'warning: u: its name stays in the link $link:linked,'
    refute_output --partial pattern
    assert_empty_stdout esdb-scavenge -q
}

@test "an erasure by a filter takes the events that match only after upcasting, also in archives" {
    esdb-schema register A --version 2 --step-jq 1='.data = {email: .data.mail}' >/dev/null
    echo '{"stream_id":"u","event_type":"A","data":{"email":"m1"},"metadata":{"schema_version":2}}' | esdb-append -q
    run -0 esdb-scavenge --erase-selected --dry-run --json u --match '{"data":{"email":"m1"}}'
    assert_equal "$(jq .version <<<"$output" | xargs)" '0 4'
    keep 2 --archive
    assert_silent esdb-scavenge --erase-selected -q u --match '{"data":{"email":"m1"}}'
    assert_silent esdb-scavenge --erase-selected -q u --match '{"data":{"mail":"m2"}}'
    assert_equal "$(esdb-read u | jq -r .event_id | xargs)" 'u-3 u-4'
}

@test "an event that cannot be upcast fails an erasure that does not take it, and the others go" {
    esdb-append -q -t A --data-json '"text"' --event-id odd u
    esdb-append -q -t A -d mail=m1 u
    esdb-schema register A --version 2 --step-jq 1='.data = {email: .data.mail}' >/dev/null
    run -9 esdb-scavenge --erase-selected -q u --match '{"data":{"email":"m1"}}'
    assert_output --regexp 'the event at position 4 cannot be upcast.*\[incomplete-erasure\]'
    assert_equal "$(esdb-read u --grep m1 --count)" 0
    assert_silent esdb-scavenge --erase-selected -q u --match '{"data":{"email":"m2"}}' --no-warn incomplete-erasure
    assert_silent esdb-scavenge --erase-selected -q u --id odd
}

@test "esdb-verify names the versions that a segment from after a scavenge lacks" {
    seq 200 | awk '{ printf "{\"stream_id\":\"u\",\"event_type\":\"A\",\"data\":\"%01000d\"}\n", $1 }' | esdb-append -q --batch 5
    cp -a shop before
    keep 1
    run -0 esdb-verify shop
    refute_output --partial 'are missing'
    cp -f shop/log/0000000000000001.{log,idx} before/log/
    run esdb-verify before
    assert_output --regexp 'u: versions 0 to [0-9]+ are missing, and no removal is on record'
}

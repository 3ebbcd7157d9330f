#!/usr/bin/env bats
# An erasure that has missed an archive stays unfinished until it is repeated, or the archive is given up.
load ../lib/load
load ../lib/doctor

setup() {
    esdb_setup
    new_store store --durability none 2>/dev/null
}

# archived STREAM [=LOCATION]: afterwards, the ids STREAM.0 to STREAM.2 are only in an archive, and STREAM.3 is in the log.
archived() {
    seq 0 3 | sed "s/.*/{\"event_id\":\"$1.&\",\"event_type\":\"T&\"}/" | esdb-append -q "$1"
    esdb-scavenge -q --keep 1 --no-require-snapshot "--archive${2:-}" "$1"
    esdb-append -q -t T --no-data --event-id filler filler
    run esdb-scavenge -q "--archive${2:-}" --erase filler # an erasure makes even a small log be compacted
}

must_be_repeated() {
    run -9 esdb-scavenge -q "$@"
    assert_output --partial 'repeat the original'
    finds erasures warning
    assert_regex "$(jq -r .advice finding)" 'repeat the original'
    assert_equal "$(jq .command finding)" null
}

is_finished() {
    finds erasures ok
    esdb-scavenge -q
}

@test "only a repeated erasure finishes one whose archive has come back" {
    archived a
    for search in '--erase a.1' '--erase a.1 --erase a.3' '--erase-selected a -t T1'; do
        mv store/archive/a lost
        run ! esdb-scavenge -q $search
        mv lost store/archive/a
        must_be_repeated
        esdb-scavenge -q --dry-run --erase-selected a -t T0
        must_be_repeated
        run esdb-scavenge -q $search
        assert_output --partial 'counts as the repetition'
        is_finished
    done
    assert_equal "$(esdb-read a --with-archive --jq .version | xargs)" '0 2'
}

@test "giving up finishes an erasure only if no missed archive is left" {
    archived a
    archived b
    mv store/archive/a store/archive/b .
    run -4 esdb-scavenge -q --erase a.1
    mv a store/archive
    esdb-archive delete -q --lost b/0-2.archive
    must_be_repeated
    esdb-archive delete -q a/0-2.archive
    is_finished
}

@test "an erasure must be repeated after a damaged archive was repaired" {
    archived a
    esdb-backup -q --copy backup
    flip store/archive/a/0-2.archive 40
    run -5 esdb-scavenge -q --erase a.1
    esdb-verify -q --repair --from-backup backup
    must_be_repeated
    esdb-scavenge -q --erase a.1
    is_finished
}

@test "the repetition must name the location of the missed archive" {
    archived a =cold
    mv cold unmounted
    run ! esdb-scavenge -q --archive=cold --erase a.1
    mv -T unmounted cold
    run -4 esdb-scavenge -q --erase a.1
    must_be_repeated --archive=cold
    esdb-scavenge -q --archive=cold --erase a.1
    is_finished
}

@test "with several locations, a missed archive is still noticed and can be searched" {
    archived a
    archived b =cold
    archived c =colder
    esdb-scavenge -q --archive=cold
    mv store/archive/a lost
    run -4 esdb-scavenge -q --erase unknown
    mv lost store/archive/a
    must_be_repeated
    run -4 esdb-scavenge -q --erase unknown
    is_finished
}

@test "more missed archives than a record can list are remembered too" {
    seq 260 | sed 's/.*/{"stream_id":"s&","event_type":"T"}/' | esdb-append -q
    esdb-scavenge -q --keep 0 --no-require-snapshot --archive --all
    mv store/archive lost
    run -4 esdb-scavenge -q --erase unknown
    mv -T lost store/archive
    must_be_repeated
    run -4 esdb-scavenge -q --erase unknown
    is_finished
}

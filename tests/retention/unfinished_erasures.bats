#!/usr/bin/env bats
# An erasure says that it is unfinished, and how to finish it, until it has reached all archives and copies.
load ../lib/load

setup() {
    esdb_setup
    new_store store --durability none 2>/dev/null
}

# add STREAM FIRST LAST: appends events with the ids STREAM.N.
add() {
    seq "$2" "$3" | sed "s/.*/{\"event_id\":\"$1.&\",\"event_type\":\"A\",\"data\":\"secret-$1-&\"}/" | esdb-append -q "$1"
}

# scavenge STREAM [OPTION…]: takes all but its last event out of the log. An erasure makes even a small log be compacted.
scavenge() {
    esdb-scavenge -q --keep 1 --no-require-snapshot "$@"
    add filler 0 0
    esdb-scavenge -q "${@:2}" --erase filler.0
}

# give_up: runs the command that the last message has recommended.
give_up() {
    assert_output --partial 'give it up: '
    eval "$(sed -n 's/.*give it up: //p' <<<"$output")"
}

cloud_event() {
    echo "{\"specversion\":\"1.0\",\"id\":\"7\",\"source\":\"$1\",\"type\":\"A\",\"data\":\"from $1\"}" | esdb-append -q a
}

# copy: makes the link l, whose copies have no metadata of their sources.
copy() {
    esdb-link create l a --jq '{data}'
    esdb-link run --once
}

@test "a search that has left out a location must be repeated with it" {
    add a 0 3
    scavenge a --archive=cold
    run -9 esdb-scavenge -q --erase-selected a -t A
    assert_output --partial 'until this command has been repeated with each such --archive'
    esdb-scavenge -q --erase-selected a -t A --archive=cold
    assert_empty_stdout find cold -type f
}

@test "an unfinished search that is repeated also awaits what was archived since" {
    add a 0 3
    scavenge a --archive=cold
    run -9 esdb-scavenge -q --erase-selected a -t A
    add a 4 6
    run -9 esdb-scavenge -q --keep 1 --no-require-snapshot --archive=colder a
    run -9 esdb-scavenge -q --erase-selected a -t A --archive=cold
    run -9 esdb-scavenge -q
    assert_output --partial "has not searched the archives in $PWD/colder"
    run esdb-scavenge -q --erase-selected a -t A --archive=colder
    assert_silent esdb-scavenge -q
    assert_silent find cold colder -type f
}

@test "an erasure is unfinished until a lost archive is back and was searched" {
    add a 0 3
    scavenge a --archive
    mv store/archive/a/0-2.archive lost
    run -4 esdb-scavenge -q --erase a.1
    assert_output --partial 'a missing archive'
    run -9 esdb-scavenge -q --erase a.3
    run -9 esdb-scavenge -q
    mv lost store/archive/a/0-2.archive
    esdb-scavenge -q
    assert_equal "$(esdb-read a --with-archive --jq .version | xargs)" '0 2'
}

@test "an archive that was written and lost since the last erasure is noticed, and can be given up" {
    add a 0 3
    scavenge a --archive
    add a 4 6
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive a
    rm store/archive/a/3-5.archive
    run -9 esdb-scavenge -q --erase-selected a --id a.0
    flip store/tables/archived 8
    run -9 esdb-scavenge -q
    give_up
    esdb-scavenge -q
    esdb-scavenge -q --erase a.1
}

@test "a location that is missing or not mounted does not count as examined" {
    add a 0 3
    scavenge a --archive=cold
    esdb-stream delete --hard --confirm a a
    mv cold unmounted
    run -9 esdb-scavenge -q --archive=cold
    mkdir cold
    run -9 esdb-scavenge -q --archive=cold
    run -9 esdb-scavenge -q
    mv -T unmounted cold
    esdb-scavenge -q --archive=cold
    assert_empty_stdout find cold -type f
    add b 0 0
    esdb-scavenge -q --archive=cold --erase b.0 # now it is known to be empty
}

@test "a location that was given up holds no erasure back, and leaves no hashes" {
    add a 0 3
    scavenge a --archive=cold
    rm -r cold
    run -9 esdb-scavenge -q --archive=cold --erase a.3
    give_up
    esdb-scavenge -q
    assert_empty_stdout find store/tables -name 'archives-*'
}

@test "a location that lacks one of its archives does not count as examined" {
    add a 0 3
    add b 0 3
    scavenge '?' --archive=cold
    rm -r cold/a
    run -9 esdb-scavenge -q --erase b.3
    run -9 esdb-scavenge -q --archive=cold
    give_up
    esdb-scavenge -q --archive=cold
    esdb-scavenge -q
}

@test "the hashes of an event that an older esdb has erased go with the next scavenge" {
    add a 0 3
    scavenge a --archive
    cp store/tables/archives index
    esdb-scavenge -q --erase a.1
    cp index store/tables/archives
    esdb-scavenge -q
    assert_equal "$(wc -c <store/tables/archives)" $((28 + 2 * 8))
}

@test "the nightly unit fails for an unfinished erasure, but not for events that are still needed" {
    local unit=$BATS_TEST_DIRNAME/../../packaging/systemd/esdb-scavenge@.service
    grep -q '^ExecStart=.* --allow-kept ' "$unit"
    run -1 grep SuccessExitStatus "$unit"
    add a 0 3
    run -9 esdb-scavenge -q --keep 1 a
    run -0 esdb-scavenge -q --keep 1 --allow-kept a
    scavenge a --archive=cold
    esdb-stream delete --hard --confirm a a
    run -9 esdb-scavenge -q --allow-kept
}

@test "--source reports a copy whose source is unknown, in the log and in an archive" {
    cloud_event /web
    add a 1 1
    copy
    scavenge a
    for _ in logged archived; do
        run -4 esdb-scavenge -q --erase 7 --source /web
        assert_output --partial '$link:l has a copy with the id 7'
        scavenge '$link:l' --archive
    done
    esdb-scavenge -q --erase 7
    assert_equal "$(esdb-read --link l --with-archive --jq .event_id)" '"a.1"'
}

@test "--source does not report the copy of an archived event from another source" {
    cloud_event /shop
    cloud_event /web
    copy
    scavenge a --archive
    esdb-scavenge -q --erase 7 --source /web
    assert_equal "$(esdb-read --link l --jq .data)" '"from /shop"'
}

@test "--source reports an event of which only a parked record is left" {
    cloud_event /web
    run -123 esdb-tail --name m a --once --retries 0 --exec -- false
    add a 1 1
    scavenge a --ignore-subscriptions
    run -4 esdb-scavenge -q --erase 7 --source /web
    assert_output --partial '$parked:m has a copy'
    esdb-scavenge -q --erase 7
}

@test "--erase-selected reports a matching copy that has outlived its source" {
    add a 0 1
    copy
    scavenge a
    run -9 esdb-scavenge -q --erase-selected a -t A
    assert_output --partial 'erase it by its id: --erase a.0'
    esdb-scavenge -q --erase a.0
    run -4 esdb-scavenge -q --erase-selected a -t A
    run -1 grep -r secret store
}

@test "the past of a link is incomplete once a source of that time is erased" {
    add a 0 2
    copy
    before=$(esdb-read --all --system -r -n 1 --jq .position)
    esdb-scavenge -q --no-compact --erase a.1
    run -9 esdb-read --link l --as-of "pos:$before"
    esdb-scavenge -q
    run -9 esdb-fold --link l --sum .version --as-of "pos:$before"
    after=$(esdb-read --all --system -r -n 1 --jq .position)
    add a 3 3
    esdb-scavenge -q --erase a.3
    run -0 esdb-read --link l --as-of "pos:$after"
}

@test "the erasures of an expired stream still reach an old archive that comes back" {
    seq 100 | sed 's/.*/{"stream_id":"job-&","event_type":"A"}/' | esdb-append -q
    add a 0 3
    esdb-scavenge -q --keep 0 --no-require-snapshot 'job-*'
    esdb-scavenge -q --keep 0 --no-require-snapshot --archive a
    cp store/archive/a/0-3.archive old
    esdb-scavenge -q --erase a.1
    esdb-scavenge -q --erase a.2
    esdb-scavenge -q
    grep -qF '"erased":[[1,2]]' store/tables/unexpired
    cp old store/archive/a/0-3.archive
    esdb-scavenge -q
    assert_equal "$(zstdcat store/archive/a/0-3.archive | grep -ao 'secret-a-.' | xargs)" 'secret-a-0 secret-a-3'
    esdb-stream delete --hard --confirm a a
    esdb-scavenge -q
    run -1 grep -F erased store/tables/unexpired
}

@test "erasing a new event also finishes what is left to do in the archives" {
    add a 0 3
    add b 0 3
    scavenge '?' --archive
    cp store/archive/a/0-2.archive old
    esdb-scavenge -q --erase a.0
    cp old store/archive/a/0-2.archive
    esdb-scavenge -q --erase b.3
    assert_not_exists store/archive/a/0-2.archive
    esdb-stream delete --hard --confirm b b
    esdb-scavenge -q --erase a.3
    assert_not_exists store/archive/b
}

@test "compaction finds erased events and their copies among many expired streams" {
    seq 300 | sed 's/.*/{"stream_id":"job-&","event_type":"A"}\n{"stream_id":"#&","event_type":"A"}/' | esdb-append -q
    add a 0 1
    add z 0 1
    copy
    echo '"secret-z-0"' | esdb-snapshot save --version 0 z
    esdb-scavenge -q --keep 0 --no-require-snapshot 'job-*' '#*'
    scavenge a
    scavenge z --archive
    assert_exists store/tables/unexpired
    for id in a.0 z.0 z.1; do
        esdb-scavenge -q --erase $id
        run -1 grep -r "secret-${id/./-}" store
    done
}

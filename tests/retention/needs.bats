#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # run_split sets stderr; dollar signs of jq and of system streams
# A removal or erasure names the saved states that needed the events, and so does its dry run.
load ../lib/load
load counted

total() { esdb-fold --name total --init 0 --reduce '. + 1' 'a*' -t T "$@"; }
count() { esdb-fold --reduce '. + 1' "$@"; }

# warns REGEX COMMAND...: it succeeds with one warning.
warns() {
    run_split "${@:2}"
    assert_success
    assert_regex "$stderr" "warning: $1"
    assert_equal "$(wc -l <<<"$stderr")" 1
}

# A projection of 6 events, of which 2 are gone. It has not read the event "home".
outlive_events() {
    put a1 1 4
    esdb-append -q -t Address --no-data --event-id home a2
    put a2 1 2
    total
    assert_empty_stderr scavenge --keep 2 a1 "$@"
}

@test "an erasure, its dry runs and the doctor name a projection that cannot be rebuilt" {
    outlive_events
    warns 'a2: the projection total could not go on' esdb-scavenge --no-require-snapshot --erase home --dry-run
    warns 'a1 and other streams: the projection total could not' esdb-scavenge --no-require-snapshot --erase-selected --all -t T --dry-run
    assert_equal "$(total)" 6
    warns 'a2: the projection total cannot go on.*--change.*\[affected-consumers\]' esdb-scavenge --no-require-snapshot --erase home
    run -9 total
    run esdb-doctor
    assert_output --partial 'the projection total must be rebuilt'
    assert_equal "$(total --change --no-snapshot)" 4
    run esdb-doctor
    refute_output --partial 'must be rebuilt'
}

@test "a permanent deletion names the projection too" {
    outlive_events
    warns 'a2: the projection total cannot go on' esdb-stream delete --no-require-snapshot --hard --confirm=a2 a2
    run -9 total
}

@test "an erasure is silent about a projection that archives rebuild" {
    outlive_events --archive
    assert_empty_stderr esdb-stream delete --hard --confirm=a2 a2
    run -9 total --no-archive
    assert_equal "$(total) $(total --no-archive)" '4 4'
}

@test "an erasure is silent about projections that keep their state, can be rebuilt or are gone" {
    outlive_events
    put a2 3 4
    put b 1 2
    esdb-fold --name whole b
    assert_empty_stderr esdb-scavenge --erase a2-3 --erase b-1 --dry-run
    assert_empty_stderr esdb-scavenge --erase a2-3 --erase b-1
    assert_equal "$(total)" 7
    esdb-sub remove total
    assert_empty_stderr esdb-scavenge --erase home
}

@test "a scavenge names a projection that is waiting to be rebuilt" {
    put a 1 5
    total
    assert_empty_stderr esdb-scavenge --erase a-5
    warns 'a: the projection total could not go on.*waiting to be rebuilt' scavenge --keep 1 a --dry-run
    warns 'a: the projection total cannot go on' scavenge --keep 1 a
    run -9 total
}

@test "a scavenge that overtakes a projection names it, unless it is run first" {
    put a 1 2
    total
    put a 3 6
    warns 'a: the projection total could not.*Run it first' scavenge --ignore-subscriptions --keep 1 a --plan
    total
    assert_empty_stderr scavenge --ignore-subscriptions --archive --keep 1 a
    put a 7 9
    assert_empty_stderr scavenge --ignore-subscriptions --archive --keep 1 a
    run -9 total --no-archive
    assert_equal "$(total)" 9
}

@test "a scavenge names a fold whose snapshot is left behind, once for all streams" {
    for stream in a1 a2; do
        put $stream 1 2
        count --save-snapshot $stream
        put $stream 3 6
        esdb-fold --save-snapshot $stream
    done
    assert_empty_stderr scavenge --keep 4 'a*'
    warns 'a1 and other streams: the fold "jq .*" could no longer' scavenge --keep 3 'a*' --dry-run
    count --save-snapshot a2
    warns 'a1: the fold "jq .*" can no longer .* version 2 ' scavenge --keep 3 'a*'
    assert_empty_stderr esdb-scavenge --keep 2 'a*'
    run -9 count a1
}

@test "a truncation by hand names a fold that it leaves behind" {
    put a 1 2
    esdb-fold --save-snapshot a
    put a 3 6
    assert_empty_stderr esdb-stream truncate a --before 2
    warns 'a: the fold "tagged" can no longer' esdb-stream truncate a --before 3 --no-require-snapshot
}

@test "an erasure names the fold that loses its snapshot, though another keeps one" {
    put a 1 3
    count --save-snapshot a
    put a 4 6
    count --save-snapshot a
    esdb-fold --save-snapshot a
    assert_empty_stderr esdb-scavenge --keep 3 a
    warns 'a: no snapshot would be left .* the fold "tagged"' esdb-scavenge --no-require-snapshot --erase a-5 --dry-run
    warns 'a: no snapshot is left .* the fold "tagged"' esdb-scavenge --no-require-snapshot --erase a-5
    run -9 esdb-fold a
    assert_equal "$(count a)" 5
}

@test "--erase --dry-run counts events in the log, in archives and in copies, and changes nothing" {
    put a 1 3
    put b 1 2
    esdb-link create l b --jq .
    esdb-link run --once
    esdb-fold --link l --save-snapshot
    scavenge --archive --keep 1 a '$link:l'
    scavenge --keep 0 b
    before=$(cat s/log/* | cksum)
    for id in a-1 a-3 b-1 b-2; do
        run_split esdb-scavenge --dry-run --erase $id
        assert_equal "$status $output" "0 {\"event_id\":\"$id\",\"count\":1}"
    done
    assert_equal "$stderr" '' # the link's archives can restore its snapshot
    run -4 esdb-scavenge --dry-run --erase none
    run -4 esdb-scavenge --dry-run --erase a-1 --source elsewhere
    run -2 esdb-scavenge --dry-run --erase a-1 --compress
    assert_equal "$(cat s/log/* | cksum)" "$before"
}

@test "--erase --dry-run names the archives that it has not searched" {
    put a 1 3
    scavenge --archive=away --keep 1 a
    run -9 esdb-scavenge --dry-run --erase a-3
    assert_output --partial 'not examined'
    refute_output --partial 'unfinished'
    assert_empty_stderr esdb-scavenge --dry-run --erase a-1 --archive=away
}

log() { seq -f "%.0f $(printf '%0200d' 0)" "$2" | esdb-append -q --lines -t Line --batch 100 "$1"; }

@test "a size limit names the snapshot for which younger events go, unless it holds little" {
    esdb-stream set --max-size 2M --no-require-snapshot 'log-*'
    put log-a 1 1
    esdb-fold --save-snapshot log-a
    log log-a 5
    log log-b 8000
    assert_empty_stderr esdb-scavenge -q
    log log-a 1000
    log log-b 8000
    warns '.* log-a keeps 1005 older events until a newer snapshot' esdb-scavenge -q --dry-run
    warns '.* log-a keeps 1005 older events until a newer snapshot.*\[backlog\]' esdb-scavenge -q
    log log-b 2000
    scavenge
    assert_equal "$(esdb-read log-a --count)" 0
}

@test "a size limit names the subscription for which younger events go" {
    esdb-stream set --max-size 2M 'log-*'
    put log-a 1 1
    esdb-tail log-a --name slow --once
    log log-a 1000
    log log-b 8000
    warns '.* log-a keeps 1000 older events until the subscription slow' esdb-scavenge -q
    log log-b 2000
    assert_empty_stderr esdb-scavenge -q --ignore-subscriptions
    assert_equal "$(esdb-read log-a --count)" 0
}

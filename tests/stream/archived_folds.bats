#!/usr/bin/env bats
# A fold reads the archived events that it needs, and prints or saves no state that lacks events.
# shellcheck disable=SC2016,SC2086,SC2154 # programs of jq; lists of arguments; stderr is set by run_split
load ../lib/load
load ../lib/http

ADD='. + $event.data.n'

setup() {
    esdb_setup
    new_store store
    mkdir cold
    put a 1 2 4
    put b 8
}

put() { for n in "${@:2}"; do esdb-append -q -t T -d "n=$n" "$1"; done; }
archive() { esdb-scavenge -q --no-require-snapshot --archive=cold --keep 1 "$@"; }
expire() { esdb-scavenge -q --no-require-snapshot --keep 1 "$@"; }

gives() {
    run_split esdb-fold "${@:2}"
    assert_equal "$status: $output, messages: $stderr" "0: $1, messages: "
}

refuses() {
    run_split esdb-fold "${@:2}"
    assert_equal "$status: $output" '9: '
    assert_regex "$stderr" "$1"
}

# each_fold FUNCTION RESULT_OF_a RESULT_OF_ALL ARGUMENT…
each_fold() {
    "$1" "$2" a --reduce "$ADD" "${@:4}"
    "$1" "$2" a --reduce "$ADD" --init 0 "${@:4}"
    "$1" "$2" a --reduce "$ADD" -t T "${@:4}"
    "$1" "$2" a --reduce "$ADD" --right "${@:4}"
    "$1" "$2" a --sum .data.n --until 2100-01-01T00:00:00Z "${@:4}"
    "$1" "$2" a --reduce "$ADD" --name one --change "${@:4}"
    "$1" "$3" a b --sum .data.n "${@:4}"
    "$1" "$3" --all --sum .data.n --name all --change "${@:4}"
}

@test "every kind of fold includes archived events, also by address and over HTTP" {
    archive a
    each_fold gives 7 15
    start_server
    gives 7 -S "$URL" a --reduce "$ADD"
    gives 4 -S "$URL" a --sum .data.n --no-archive
    assert_equal "$(curl -sSfG "$URL/state/a" --data-urlencode "reduce=$ADD")" 7
    assert_equal "$(curl -sSf "$URL/state/a?sum=.data.n&no-archive=true")" 4
}

@test "every kind of fold is refused if events are gone, and saves such a state only with --no-snapshot" {
    expire a
    each_fold refuses 'removed-events|--no-snapshot' 'removed-events|--no-snapshot'
    gives 4 a --reduce "$ADD" --no-warn removed-events
    gives 4 a --reduce "$ADD" --right --no-warn removed-events
    gives 12 a b --sum .data.n --no-warn removed-events
    refuses --no-snapshot a --reduce "$ADD" --name one --no-warn removed-events
    refuses 'without --save-snapshot' a --reduce "$ADD" --save-snapshot --no-warn removed-events
    assert_empty_stdout esdb-sub list
    each_fold gives 4 12 --no-snapshot
}

@test "a projection goes on after a stream was archived ahead of it, and then deleted" {
    add() { for _ in $(seq "$1"); do esdb-append -q -t T -d n=1 c; done; }
    add 2
    gives 2 --name p c --sum .data.n
    add 3
    esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --before-version 4 --archive c
    esdb-stream delete c >/dev/null
    add 1
    gives 1 --name p c --sum .data.n
}

@test "a projection follows the deletion of a stream that it has read from archives" {
    for _ in 1 2 3; do esdb-append -q -t T -d n=1 c; done
    esdb-scavenge -q --no-require-snapshot --before-version 3 --archive c
    gives 3 --name p c --sum .data.n
    esdb-stream delete c >/dev/null
    run_split esdb-fold --name p c --sum .data.n
    assert_equal "$status $output" '0 0'
}

@test "every kind of fold is refused if its archives are away, and records nothing for --seen" {
    archive a
    mv cold away
    each_fold refuses 'were archived, but are not in' 'were archived, but are not in'
    refuses 'with-archive=WHERE' a --sum .data.n --seen seen --no-snapshot
    assert_equal "$(<seen)" ''
    each_fold gives 7 15 --with-archive=away
}

@test "a fold that needs no archive works while they are away" {
    esdb-fold a --reduce "$ADD" --save-snapshot
    esdb-fold --all --sum .data.n --name all
    archive a
    put a 16
    mv cold away
    gives 8 b --sum .data.n
    gives 23 a --reduce "$ADD"
    gives $'23\n8' '?' --per-stream --reduce "$ADD" --fields state -R
    gives 31 --sum .data.n --name all
    gives 16 a --sum .data.n --since "$(esdb-read a --versions 3 --jq '"@\(.epoch_us / 1e6)"' -R)"
}

@test "--no-archive leaves archived events out of a total, but not out of a snapshot" {
    archive a
    gives 12 a b --sum .data.n --no-archive
    refuses 'no snapshot of this kind' a --reduce "$ADD" --no-archive
    refuses 'no snapshot of this kind' a --reduce "$ADD" --no-archive --no-snapshot --save-snapshot
    assert_empty_stdout esdb-snapshot list a
    run -2 esdb-fold a --no-archive --with-archive
}

@test "the past is read from events that were archived later" {
    archive a
    gives 3 a --reduce "$ADD" --as-of pos:1
    gives 3 --all --sum .data.n --as-of pos:1
}

# An erasure compacts the log.
compact() {
    esdb-append -q -t U --no-data --event-id unused other
    esdb-scavenge -q --archive=cold --erase unused
}

@test "the past of a stream is read from its archives after the stream was deleted" {
    archive a
    compact
    esdb-stream delete a
    gives 7 a --reduce "$ADD" --as-of pos:2
    gives 7 a --sum .data.n --as-of pos:2
}

@test "a fold of a link leaves out the archived copies of a permanently deleted stream at once" {
    put a 16
    for name in copy lossy; do esdb-link create $name '?' --jq .; done
    esdb-link run --once
    expire --link lossy
    put a 32
    esdb-link run --once
    for name in copy lossy; do archive --link $name; done
    esdb-stream delete --hard --confirm b b
    gives 55 --link copy --reduce "$ADD"
    refuses 'were removed' --link lossy --reduce "$ADD"
}

@test "archives of one stream do not make up for the removed events of another" {
    put b 16
    esdb-fold --all --sum .data.n --name all
    archive a
    expire b
    refuses 'b: retention has removed' --all --sum .data.n
    refuses 'b: retention has removed' --sum .data.n --name all --change
    gives 31 --sum .data.n --name all
    esdb-scavenge -q --archive=cold --no-require-snapshot --erase "$(esdb-read a --versions 2 | jq -r .event_id)"
    refuses 'must be rebuilt .*, but older events of b' --sum .data.n --name all
}

@test "a projection is overtaken only by removals of the types that it selects" {
    gives 15 --all -t T --sum .data.n --name typed
    for stream in archived expired; do seq 3 | esdb-append -q --lines -t Line $stream; done
    archive --ignore-subscriptions archived
    expire --ignore-subscriptions expired
    put c 16 32
    archive --ignore-subscriptions c
    refuses 'c: retention has removed' --sum .data.n --name typed --no-archive
    gives 63 --sum .data.n --name typed
    seq 3 | esdb-append -q --lines -t Line archived
    archive --ignore-subscriptions archived
    mv cold away
    gives 63 --sum .data.n --name typed
    put d 1 2
    expire --ignore-subscriptions d
    refuses 'd: retention has removed.*--no-snapshot' --sum .data.n --name typed
}

@test "the doctor lists a projection that 1.5 began without its first events, until it is rebuilt or accepted" {
    needs_release 1.5.0 esdb-fold
    archive a
    for name in rebuilt accepted; do "$OLD/esdb-fold" --all --sum .data.n --name $name; done
    refuses 'a: retention has removed.*--no-snapshot' --all --sum .data.n --name meant --no-archive
    gives 12 --all --sum .data.n --name meant --no-archive --no-snapshot
    run esdb-doctor
    assert_output --regexp 'projection accepted was begun without.*projection rebuilt was begun without'
    refute_output --partial meant
    eval "gives 15 $(grep -om1 -- '-S .* --name=rebuilt --change' <<<"$output") --sum .data.n"
    gives 12 --sum .data.n --name accepted --no-snapshot
    run esdb-doctor
    refute_output --partial 'was begun without'
}

@test "the past is refused if one of its archived events was erased since" {
    put a 16
    archive a
    esdb-scavenge -q --archive=cold --erase "$(esdb-read a --versions 1 | jq -r .event_id)"
    refuses 'have since been removed' a --reduce "$ADD" --as-of pos:1
    run -9 esdb-read a --as-of pos:1
}

#!/usr/bin/env bats
# esdb-tail: runs that end by themselves, with --limit and --once.
load ../lib/load
load ../lib/http

# gets DATA ARGUMENT...: esdb-tail ends by itself, and delivers the events with this data.
gets() {
    unless_it_hangs esdb-tail "${@:2}" >out
    assert_equal "$(jq .data out | sort -n | xargs)" "$1"
}

takes_portions() {
    local how
    seq 5 | esdb-append -q --json -t A s
    gets '1 2' "$@" s --follow --limit 2
    gets '3 4' "$@" s -n 3 --limit 2 --exec -- cat
    for how in '--cursor-file place' '--name a' '--name b --park stream --exec -- cat' '--name c --exec --batch 9 -- cat' \
        '--name d --exec --workers 3 --order none -- cat' '--name e --overflow error'; do
        gets '1 2' "$@" s --limit 2 $how
        gets '3 4' "$@" s --limit 2 --once $how
        gets 5 "$@" s --limit 2 --once $how
    done
}

@test "the run after one with --limit gets the next event" {
    takes_portions
}

@test "--limit works by address" {
    start_server
    takes_portions -S "$URL"
}

@test "--limit waits for its events, and a signal is not taken for success" {
    seq 1 | esdb-append -q --json -t A s
    esdb-tail s --limit 2 >two &
    local two=$!
    esdb-tail s --limit 3 >three &
    local three=$! code=0
    wait_for 60 test -s two -a -s three
    esdb-append -q -t A --no-data s
    wait "$two"
    assert_equal "$(wc -l <two)" 2
    kill "$three"
    wait "$three" || code=$?
    assert_equal "$code" 143
}

@test "--limit counts an event once for all its attempts, and counts parked events that are delivered again" {
    seq 3 | esdb-append -q --json -t A s
    run esdb-tail --name n s --limit 3 --retries 1 --backoff 1ms --exec -- sh -c 'cat >>tried; false'
    assert_equal "$(jq .data tried | xargs)" '1 1 2 2 3 3'
    esdb-sub parked retry --every n
    gets 1 --name n --limit 1
    gets 2 --name n --limit 1 --exec -- cat
    gets 3 --name n --once
}

@test "--limit does not count anew after a lost connection" {
    local how pid code
    seq 1 | esdb-append -q --json -t A s
    for how in '' '--name a' '--exec -- cat'; do
        start_server
        rm -f out
        unless_it_hangs esdb-tail -S "$URL" s --limit 2 $how >out &
        pid=$! code=0
        wait_for 60 test -s out
        stop_server
        wait "$pid" || code=$?
        assert_equal "$how $code" "$how 6"
    done
}

# bats test_tags=quick
@test "--once needs no name, but a command must be told where to begin" {
    seq 12 | esdb-append -q --json -t A s
    gets '11 12' s -n 2 --once
    run -2 esdb-tail s --once --exec -- cat
    assert_output --partial '--from start'
    gets "$(seq 12 | xargs)" s --once --from start --exec -- cat
    run -0 script -qec 'esdb-tail s --once --limit 2' /dev/null </dev/null
    assert_output --partial '--limit counts from the first of the last ten events'
    run -2 esdb-tail s --name g --group --limit 1
}

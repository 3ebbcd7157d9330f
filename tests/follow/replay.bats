#!/usr/bin/env bats
# shellcheck disable=SC2154,SC1083 # $stderr is set by run_split; placeholders in braces
# Seeks and changes of a subscription: what becomes of parked events, and who is told what.
load ../lib/load
load ../lib/http
load ../lib/pages

setup() {
    esdb_setup
    new_store
    events 4 s | esdb-append -q
}

# park_second NAME [OPTION...]
park_second() { run -123 esdb-tail --name "$@" s --once --retries 0 --exec -- test {version} != 1; }
handle() { esdb-tail --name "$@" --once --exec -- printf %s {version}; }
print() { esdb-tail --name "$@" --once --jq .version | tr -d '\n'; }
everything() { esdb-read --all --system --count; }

# bats test_tags=quick
@test "a replay delivers a parked event once, in its place, and settles it" {
    for mode in event stream stop; do
        for deliver in handle print; do
            for marks in true false; do
                name=$mode-$deliver-$marks
                park_second "$name" --park "$mode"
                assert_silent esdb-sub seek "$name" start
                if "$marks"; then esdb-sub parked retry "$name" --every; fi
                ESDB_STAY_STOPPED=1 run -0 "$deliver" "$name"
                assert_output 0123
                assert_silent esdb-sub parked list "$name"
            done
        done
    done
}

@test "a replay over HTTP is not stopped by the event that it will repeat" {
    park_second m --park stop
    start_server
    expect 409 POST /subscriptions/m/take
    expect 200 POST '/subscriptions/m/seek?to=-1h'
    expect 200 POST '/subscriptions/m/take?client=x'
    assert_equal "$(jq -j .version body)" 0123
    expect 204 POST '/subscriptions/m/ack?client=x&position=0,1,2,3'
    assert_silent esdb-sub parked list m
}

@test "without a seek, an event that was parked after the checkpoint still stops the subscription" {
    park_second m --park stop
    esdb-sub seek m start
    start_server
    expect 200 POST '/subscriptions/m/take?client=x'
    expect 204 POST '/subscriptions/m/park?client=x&position=1'
    expect 409 POST '/subscriptions/m/take?client=x'
}

@test "only the holder of its partition retries an event" {
    for part in 1 2; do run esdb-tail --name m s --partition "$part/2" --once --retries 0 --exec -- false; done
    esdb-sub parked retry m --every
    own=1
    [ "$(esdb-read --all --partition 1/2 --count)" = 4 ] || own=2
    assert_silent handle m --partition "$((3 - own))/2"
    run -0 handle m --partition "$own/2"
    assert_output 0123
}

@test "an event that --select parked is tested again when it is retried" {
    run -8 esdb-tail --name m s --select 'error("wrong")' --once
    esdb-sub parked retry m --every
    run -0 handle m s --change --select 'if .version == 3 then error("still") else .version == 1 end'
    assert_output 13
    assert_silent esdb-sub parked list m
}

@test "a refused position leaves the selector as it was" {
    esdb-sub create m s
    esdb-sub create g s --group
    start_server
    before=$(everything)
    run -4 esdb-tail --name m other --change --from pos:999 --once
    run -4 esdb-tail --name g other --change --from pos:999 --once
    expect 404 PUT '/subscriptions/m?stream=other&change&from=999'
    assert_equal "$(everything)" "$before"
}

@test "a person is told what a seek skips, replays and lacks, and a script is not" {
    esdb-sub create m s
    run -0 as_if_watched esdb-sub seek m pos:3
    assert_line --partial 'moved from position 0 to 3'
    assert_line --partial 'skips 3 waiting events'
    esdb-scavenge -q --no-require-snapshot --keep 3 --archive s
    run -0 as_if_watched handle m --change --from start --strict --no-archive
    assert_line --regexp 'replays 2 events.*--source'
    assert_line --partial 'leaves out archived events'
    run -0 handle m --change --from start --strict --no-archive
    assert_output 123
}

@test "the advice to use --change mentions a given start" {
    esdb-sub create m s
    run -2 handle m other --since -1h
    assert_output --partial '--since also moves the checkpoint'
    run -2 handle m other
    refute_output --partial 'moves the checkpoint'
}

@test "a time in the future warns if it skips events, with the command that goes back" {
    later=@$(($(date +%s) + 7200))
    esdb-sub create 'my name' s
    run -0 esdb-sub seek --strict 'my name' "$later"
    assert_output --regexp 'skips all that waits \(4 events\).*\[clock\]'
    advice=${output#*run: }
    assert_silent esdb-sub seek 'my name' "$later"
    eval "${advice% \[clock\]}"
    run -0 handle 'my name' --change --from "$later"
    assert_output --partial '(4 events)'
}

@test "a person is told that a new condition with now is tested only once" {
    run -0 as_if_watched esdb-sub create m s --select '.epoch_us / 1e6 < now - 60'
    assert_output --partial 'tested only once'
    assert_silent as_if_watched handle m
    assert_silent esdb-sub create script s --select '.epoch_us / 1e6 < now - 60'
    assert_silent as_if_watched esdb-sub create words s --select '.data.now == "now" or .data == {now: 1}'
}

@test "a person is told that a command inherits another store than that of -S" {
    esdb-init staging
    run -0 as_if_watched handle m s -S staging
    assert_output --partial 'inherits ESDB_STORE'
    assert_silent handle m s -S staging
    run -0 as_if_watched handle m s -S "$ESDB_STORE/."
    assert_output 0123
}

@test "a running subscriber hears of a link that started over before it delivers, and so does its next run" {
    esdb-link create l s --jq .
    esdb-link run --once
    esdb-tail --strict --name m --link l >got 2>err 3>&- &
    CLIENTS+=($!)
    wait_for 30 grep -q '"version":3' got
    esdb-link delete --with-stream l
    esdb-link create l s --jq .
    esdb-link run --once
    wait_for 30 has_ended "${CLIENTS[0]}"
    assert_equal "$(lines_of got)" 4
    grep -q 'has read an earlier link' err
    run -9 handle m --strict
    run -0 handle m
    assert_output --regexp 'has read an earlier link.*4567'
    assert_silent handle m --strict
}

@test "the warning of a new link ends after the advised run, and one that repeats nothing causes none" {
    esdb-link create l s --jq .
    esdb-link run --once
    handle m --link l
    esdb-link delete --with-stream l
    esdb-link create l s --jq . --from pos:4
    events 1 s | esdb-append -q
    esdb-link run --once
    run -0 handle m --strict
    assert_output 4

    esdb-link delete --with-stream l
    esdb-link create l s --jq .
    run -9 handle m --strict
    assert_output --partial 'once with --no-warn saved-state'
    assert_silent handle m --strict --no-warn saved-state
    assert_silent handle m --strict
}

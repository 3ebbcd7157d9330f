#!/usr/bin/env bats
# esdb-scavenge --every: what the repetition survives, and what ends it.
load ../lib/load

setup() {
    esdb_setup
    new_store
    events 3 log | esdb-append -q
}

teardown() {
    [ -z "${PID:-}" ] || kill -9 "$PID" 2>/dev/null || true
}

start() {
    "$@" >out 2>err 3>&- &
    PID=$!
}

# stop [PROCESS]: SIGTERM must end the repetition with status 0.
stop() {
    kill "${1:-$PID}"
    wait_for 60 has_ended "$PID"
    wait "$PID"
    PID=
}

has_events() {
    [ "$(esdb-read log --count)" = "$1" ]
}

is_between_runs() {
    [ -s out ] && ! pgrep -P "$PID"
}

@test "--every evaluates a relative time for each run, and is silent while all is well" {
    start esdb-scavenge log -q --every 1s --before -1s --no-require-snapshot
    wait_for 60 has_events 0
    events 3 log | esdb-append -q
    wait_for 60 has_events 0
    stop
    assert_silent cat out err
}

@test "--every waits for a store that does not exist yet, and follows one that is replaced" {
    cp -a store second
    mv store first
    start esdb-scavenge -S store --every 1s --keep 1 --no-require-snapshot log
    wait_for 60 grep -q 'the run could not open the store; the next one begins in 1s' err
    mv first store
    wait_for 60 has_events 1
    mv store first
    mv second store
    wait_for 60 has_events 1
    stop
}

@test "--every looks up a link in each run" {
    mv store later
    start esdb-scavenge --every 1s --keep 1 --no-require-snapshot --link feed
    wait_for 60 grep -q 'the run could not open the store' err
    mv later store
    wait_for 60 grep -q 'no such link' err
    esdb-link create feed log --jq .
    esdb-link run --once feed
    wait_for 60 grep -q '"count":2' out
    stop
}

@test "--every survives failed runs, and reads the configuration for each" {
    esdb-init empty
    echo "defaults: {store: $PWD/empty}" >config.yaml
    start env -u ESDB_STORE ESDB_CONFIG=config.yaml esdb-scavenge --every 1s --keep 1 --no-require-snapshot log
    wait_for 60 grep -q 'the run ended with status 4' err
    echo 'defaults: {' >config.yaml
    wait_for 60 grep -q 'the run ended with status 2' err
    echo "defaults: {store: $PWD/store}" >config.yaml
    wait_for 60 has_events 1
    stop
}

@test "--every has nothing of the store open between runs" {
    start esdb-scavenge --every 1d --keep 1 --no-require-snapshot log
    wait_for 60 is_between_runs
    ls -l "/proc/$PID/fd" >open
    run -1 grep -F "$ESDB_STORE" open "/proc/$PID/maps"
    stop
}

@test "--every survives a killed run, and SIGTERM interrupts one that hangs" {
    local run
    printf '%s\n' '#!/bin/sh' 'touch called' "exec tail -f --pid=\$(pgrep -P \$(cat pid)) /dev/null" >hang
    chmod +x hang
    start sh -c 'echo $$ >pid; exec esdb-scavenge --every 1s --keep 1 --no-require-snapshot --archive=exec:./hang log'
    wait_for 60 rm called
    kill -9 "$(pgrep -P "$PID")"
    wait_for 60 rm called
    assert_file_contains err 'the run was ended by signal 9'
    run=$(pgrep -P "$PID")
    stop
    has_ended "$run"
    has_events 3
}

@test "--every ends at SIGTERM as process 1" {
    local container=(unshare --map-current-user --pid --mount-proc --kill-child)
    "${container[@]}" true || skip 'needs user namespaces'
    start "${container[@]}" esdb scavenge --every 10min --keep 1 --no-require-snapshot log
    wait_for 60 has_events 1
    stop "$(pgrep -P "$PID")"
}

@test "--every does not repeat a usage error, nor what makes sense only once" {
    local words message
    while IFS='|' read -r words message; do
        # shellcheck disable=SC2086 # several words
        run -2 unless_it_hangs esdb-scavenge --every 1h $words
        assert_output --partial "$message"
    done <<'END'
--keep 1|no streams given
--compress lz4|write --compress=lz4
--every 0s|is not a positive time
--every 60|with a unit
--erase e1|mutually exclusive
--erase-selected --all -t Odd|mutually exclusive
--plan|mutually exclusive
--apply plan.json|mutually exclusive
--dry-run|mutually exclusive
-S unix:socket|not an address
END
    ESDB_STORE='' run -2 unless_it_hangs esdb-scavenge --every 1h
    assert_output --partial 'no store given'
}

#!/usr/bin/env bats
# What links, imports and backups do and say while a slow writer holds a lock of the store. See also long_waits.bats.
load ../lib/load

APPEND_LOCK=0
SYNC_LOCK=1

setup() {
    esdb_setup
    declare -gA pid
    new_store
    events 1 order | esdb-append -q
}

teardown() {
    kill -KILL "${pid[@]}" 2>/dev/null || true
}

# start NAME COMMAND…: all its output goes to NAME.out.
start() {
    "${@:2}" >"$1.out" 2>&1 </dev/null 3>&- 4>&- &
    pid[$1]=$!
}

hold_lock() {
    start holder python3 -c '
import fcntl, signal, sys
lock = open(sys.argv[1], "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1, int(sys.argv[2]))
print("held", flush=True)
signal.pause()' "$ESDB_STORE/lock" "$1"
    wait_for 60 grep -q held holder.out
}

# ends_with STATUS NAME
ends_with() {
    local code=0
    wait_for 60 has_ended "${pid[$2]}"
    wait "${pid[$2]}" || code=$?
    assert_equal "$code" "$1"
}

@test "a link waits for the lock until it is free or a signal comes, but not with --once" {
    for name in patient stopped once; do esdb-link create $name order --jq .; done
    hold_lock $APPEND_LOCK
    for name in patient stopped; do start $name esdb-link run $name; done
    start once esdb-link run --once once
    for name in patient stopped; do wait_for 60 grep -q waiting $name.out; done
    kill "${pid[stopped]}"
    ends_with 0 stopped
    ends_with 6 once

    kill "${pid[holder]}"
    wait_for 60 eval 'esdb-read --link patient --count | grep -x 1'
    assert_equal "$(cat patient.out)" "esdb-link: $ESDB_STORE: the append lock is busy; waiting up to 10 minutes"
}

@test "an import that follows announces a time-out of its own, obeys it, and ends at a signal" {
    echo line >app.log
    follow=(esdb-append -q --lines -t Line --files app.log --follow app)
    hold_lock $APPEND_LOCK
    start option "${follow[@]}" --resume option --timeout 30min
    start variable env ESDB_TIMEOUT=30min "${follow[@]}" --resume variable
    start limited "${follow[@]}" --resume limited --timeout 6s
    for name in option variable; do
        wait_for 60 grep -q 'waiting up to 30 minutes$' $name.out
        kill "${pid[$name]}"
        ends_with 6 $name
    done
    ends_with 6 limited
}

@test "at a terminal, the notice of a wait replaces the progress" {
    start terminal script -qec 'while echo line; do sleep 0.2; done | esdb-append -q --lines -t Line app' /dev/null
    wait_for 60 grep -q B/s terminal.out
    hold_lock $APPEND_LOCK
    wait_for 60 grep -q waiting terminal.out
    grep -F $'\r\e[K'"esdb-append: $ESDB_STORE: the append lock is busy" terminal.out
}

@test "events that are still being synced are not taken for those of a killed writer" {
    hold_lock $SYNC_LOCK
    start writer esdb-append -q --timeout 10min -t Slow --no-data order
    wait_for 60 eval '! esdb-read order --consistent --timeout 10ms 2>refusal'
    run -0 esdb-backup -q backup
    assert_output ''
    assert_equal "$(esdb-read -S backup order --count)" 1
    grep 'another process is still syncing the log' refusal
}

#!/usr/bin/env bats
# Crosses what a tool can wait for with no time-out, a short one, a long one and a signal. All cells run at once.
# Waiting for disk space needs root, and is in store/full_disk.bats.
load ../lib/load
load ../lib/cluster
load ../lib/http

# A cell has the status with which the tool gives up, or the minutes that it says it will wait. In that case, it must succeed once the
# obstacle is gone. With "twice", the tool must say that it goes on after the first signal.
#   name            none  short long  signal  command
# shellcheck disable=SC2016 # the cell's shell expands them
TABLE='
    lock-import     6     6     30min twice:6 esdb-append -S locked -q --lines -t Line s <line
    lock-once       6     6     30min 6       esdb-tail -S locked --name $CELL --once s
    lock-follower   10min 6     30min 6       esdb-tail -S locked --name $CELL --limit 1 s
    lock-scavenge   6     6     30min 143     esdb-scavenge -S locked -q --keep 1 --no-require-snapshot old
    archives        60min 60min 60min 143     esdb-scavenge -S $CELL -q --archive=cold --keep 1 --no-require-snapshot $CELL
    daemon-import   6     6     30min twice:6 esdb-append -S b -q --lines -t Line s <line
    leader-read     6     6     30min 143     esdb-read -S a --consistent s
    leader-once     6     6     30min 6       esdb-tail -S a --name $CELL --once s
    leader-scavenge 6     6     30min 143     esdb-scavenge -S a -q --no-compact --keep 1 --no-require-snapshot old
    server-option   20min 20min 20min 143     esdb-read -S unix:socket --consistent --timeout 20min s
    server-read     6     6     30min 143     esdb-read -S unix:socket s
    server-follower 10min 6     30min 6       esdb-tail -S unix:socket --name $CELL --limit 1 s'

setup() {
    esdb_setup
    declare -gA pid expected
}

teardown() {
    kill -KILL "${pid[@]}" 2>/dev/null || true
    cluster_stop
    stop_server
}

prepare_stores() {
    local name
    echo line >line
    mkdir cold
    for name in locked served archives.{none,short,long,signal,cron}; do esdb-init "./$name"; done
    for name in archives.*; do events 2 "$name" | esdb-append -q -S "./$name"; done
    cluster_start a b
    for name in locked served a; do events 1 s | esdb-append -q -S $name --timeout 60s; done
    for name in locked a; do events 2 old | esdb-append -q -S $name --timeout 60s; done
}

add_obstacles() {
    kill_node b
    python3 -c '
import fcntl, os, signal
lock = open("locked/lock", "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1)
fcntl.flock(os.open("cold", os.O_RDONLY), fcntl.LOCK_EX)
print("held", flush=True)
signal.pause()' >holder.out 3>&- 4>&- &
    pid[holder]=$!
    wait_for 60 grep -q held holder.out
    wait_for 60 status_has a 'no leader'
}

remove_obstacles() {
    kill "${pid[holder]}"
    start_node b
    ESDB_STORE=served start_one_server --listen unix:socket
}

# start_cell CELL OUTCOME COMMAND [TIME-OUT]: standard error is a terminal, which CELL.err records.
start_cell() {
    env SHELL=/bin/sh CELL="$1" ${4:+"ESDB_TIMEOUT=$4"} script -qec "echo \$\$ >$1.pid; exec $3 >/dev/null" /dev/null \
        >"$1.err" </dev/null 3>&- 4>&- &
    pid[$1]=$!
    expected[$1]=$2
}

says() {
    wait_for 60 grep -q "$2" "$1.err" || fail "$1 has said: $(cat "$1.err")"
}

ends_with() {
    local code=0
    wait_for 60 has_ended "${pid[$1]}" || fail "$1 has not ended: $(cat "$1.err")"
    wait "${pid[$1]}" || code=$?
    unset "pid[$1]"
    [ "$code" = "$2" ] || fail "$1 has ended with status $code: $(cat "$1.err")"
}

stop_cell() {
    says "$1" 'waiting up to'
    kill "$(cat "$1.pid")"
    [[ ${expected[$1]} = twice:* ]] || return 0
    says "$1" 'a second signal ends the wait'
    kill "$(cat "$1.pid")"
}

@test "each wait obeys its time-out, is announced once, and ends at a signal" {
    prepare_stores
    add_obstacles
    esdb-scavenge -S archives.cron -q --archive=cold --keep 1 --no-require-snapshot archives.cron 2>cron.err 3>&- 4>&- &
    pid[cron]=$!
    while read -r name none short long signal command; do
        start_cell "$name.none" "$none" "$command"
        start_cell "$name.short" "$short" "$command" 100ms
        start_cell "$name.long" "$long" "$command" 30min
        start_cell "$name.signal" "$signal" "$command" 30min
    done < <(grep . <<<"$TABLE")
    start_cell monitor.long 6 'esdb-sub lag -S unix:socket' 30min

    patient=()
    for cell in "${!expected[@]}"; do
        [[ $cell != *.signal ]] || stop_cell "$cell"
        if [[ ${expected[$cell]} = *min ]]; then
            says "$cell" "waiting up to ${expected[$cell]%min} minutes"
            patient+=("$cell")
        else
            ends_with "$cell" "${expected[$cell]#twice:}"
        fi
    done
    for name in lock-import lock-follower; do assert_file_contains $name.short.err 'for 100 ms'; done
    for name in lock-once lock-scavenge; do assert_file_contains $name.short.err 'for 5000 ms'; done

    remove_obstacles
    for cell in "${patient[@]}"; do
        ends_with "$cell" 0
        assert_equal "$cell $(grep -c 'waiting up to' "$cell.err")" "$cell 1"
    done
    ends_with cron 0
    run -1 grep waiting cron.err
    for name in locked a; do assert_equal "$(esdb-read -S $name --consistent --timeout 60s -t Line s --count)" 1; done
}

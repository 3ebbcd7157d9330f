#!/usr/bin/env bats
# An erasure has several steps. If the store becomes unavailable between them, the status must not say that nothing has changed.
load ../lib/load
load ../lib/cluster
load ../lib/paused

election_timeout=5s # so that the leader stays

setup() {
    esdb_setup
    new_store store --durability none 2>/dev/null
    for n in 0 1 2; do esdb-append -q -t A --no-data --event-id "e$n" a; done
}

teardown() {
    kill_paused
    cluster_stop
}

# erase_in_copy N OPTION...: runs esdb-scavenge on a copy of the store, named N. From its Nth call on the lock file, all locks are busy.
erase_in_copy() {
    cp -a store "$1"
    esdb-append -q -S "$1" -t A --no-data b
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o "$1.calls" -P "$(realpath "$1/lock")" \
        -e trace=fcntl -e "inject=fcntl:error=EAGAIN:when=$1+" esdb-scavenge -q -S "$1" "${@:2}"
}

# refuse_each_step OPTION...: the options erase e1 and e2. A step begins by taking the append lock or the compaction lock.
refuse_each_step() {
    local step steps status statuses='' pids=()
    erase_in_copy 9999 "$@"
    steps=$(grep -n 'SETLK.*F_WRLCK.*l_start=[02],' 9999.calls | cut -d : -f 1)
    for step in $steps; do
        erase_in_copy "$step" "$@" 2>"$step.err" 3>&- & # all at once, since each waits for five seconds
        pids[step]=$!
    done
    for step in $steps; do
        status=0
        wait "${pids[step]}" || status=$?
        statuses+="$status "
        if [ "$status" -eq 6 ]; then
            esdb-scavenge -q -S "$step" # it would finish an erasure that is on record
            assert_equal "$(esdb-read -S "$step" --id e1 --id e2 --count)" 2
        elif [ "$status" -eq 10 ]; then
            assert_file_contains "$step.err" 'the erasure has begun; repeat it'
        fi
    done
    assert_regex "$statuses" '^(6 )+(10 )+(0 )*$'
}

@test "an erasure by id has status 6 only if it has erased nothing" {
    refuse_each_step --erase e1 --erase e2
}

@test "an erasure by selection has status 6 only if it has erased nothing" {
    refuse_each_step --erase-selected a --id e1 --id e2
}

@test "an erasure that the next scavenge would finish does not have status 6" {
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive a
    refuse_each_step --erase e1 --erase e2
}

# All three nodes have the event e1, and then the syncs of c hang.
hang_follower() {
    cluster_start a b c
    kill_node c
    cp "$BUILD_DIR/faults/machineshim.so" . # LD_PRELOAD cannot name a path with a space
    truncate -s 4096 switches
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 LD_PRELOAD=./machineshim.so MACHINE_SWITCHES=switches start_node c
    esdb-append -q -S c --timeout 60s -t A --no-data --event-id e1 s
    wait_for 60 caught_up
    printf '\1' 1<>switches
}

@test "an erasure that its own node has yet to see does not have status 6" {
    hang_follower
    run esdb-scavenge -q -S c --erase e1
    printf '\0' 1<>switches
    assert_failure 10
    assert_equal "$(esdb-read -S a --consistent --timeout 60s --id e1 --count)" 0
}

@test "an erasure on a node that is behind is refused, and does not deny the event" {
    hang_follower
    esdb-append -q -S a --timeout 60s -t B --no-data --event-id e2 s
    run -6 esdb-scavenge -q -S c --erase e2
    run -6 esdb-scavenge -q -S c --erase-selected s --type B
    printf '\0' 1<>switches
    wait_for 60 esdb-scavenge -q -S c --erase e2
}

@test "a slow erasure that a scavenge has finished meanwhile does not deny the event" {
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive=cold a
    erase_in_copy 9999 --erase e2 || true
    cp -a store slow
    esdb-append -q -S slow -t A --no-data b
    # The first append puts the erasure on record.
    step=$(grep -n -m 1 'SETLK.*F_UNLCK.*l_start=0,' 9999.calls | cut -d : -f 1)
    pause_after fcntl "$step" -P "$(realpath slow/lock)" esdb-scavenge -q -S slow --erase e2 2>said
    assert_equal "$(esdb-read -S slow --consistent --id e2 --count)" 1
    run esdb-scavenge -q -S slow
    assert_equal "$(esdb-read -S slow --id e2 --count)" 0
    status=0
    finish_paused || status=$?
    assert_equal "$status" 9 # it was not given the directory of archives
    run -1 grep 'no such event' said
}

@test "a slow erasure does not deny the event if the first archive is written meanwhile" {
    local copy reads step
    for copy in trial slow; do
        cp -a store "$copy"
        esdb-append -q -S "$copy" -t A --no-data b
    done
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o trial.calls -e 'trace=pread64,fcntl,/^openat' \
        -P "$(realpath trial)" -P "$(realpath trial/lock)" -P "$(realpath trial/log/*.log)" esdb-scavenge -q -S trial --erase e2
    # It is held twice: at the read before its last look for archives, and after its first append, which puts it on record.
    read -r reads step < <(awk '/^pread64/ { n++ } /"archive"/ { reads = n } /^fcntl/ { step++ }
        /SETLK.*F_UNLCK.*l_start=0,/ { print reads, step; exit }' trial.calls)
    pause_after pread64 "$reads" -e trace=pread64,fcntl -e "inject=fcntl:signal=STOP:when=$step" \
        -P "$(realpath slow)" -P "$(realpath slow/lock)" -P "$(realpath slow/log/*.log)" esdb-scavenge -q -S slow --erase e2 2>said
    esdb-scavenge -q -S slow --keep 2 --no-require-snapshot --archive a
    kill -CONT "$paused"
    is_held_again() { [ "$(grep -c 'stopped by' paused.calls)" -eq 2 ]; }
    wait_for 60 is_held_again
    assert_equal "$(esdb-read -S slow --consistent --id e2 --count)" 1
    esdb-scavenge -q -S slow
    assert_equal "$(esdb-read -S slow --id e2 --count)" 0
    status=0
    finish_paused || status=$?
    assert_equal "$status: $(<said)" '0: '
}

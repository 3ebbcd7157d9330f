#!/usr/bin/env bats
# A commit wakes only the followers that it may concern. FORMAT.md, "Channels".
load ../lib/load
load ../lib/cluster
load ../lib/paused

setup() {
    esdb_setup
    new_store
    add other
    followers=()
}

teardown() {
    kill_paused
    stop_followers
    cluster_stop
    cd /
    umount "$BATS_TEST_TMPDIR/mounted" 2>/dev/null || true
}

# add STREAM [TYPE]
add() {
    esdb-append -q -t "${2:-Other}" --no-data "$1"
}

# start FILE COMMAND...: starts a follower that prints to FILE.
start() {
    "${@:2}" >"$1" 3>&- &
    followers+=($!)
}

stop_followers() {
    [ ${#followers[@]} -eq 0 ] || { kill -KILL "${followers[@]}"; wait "${followers[@]}"; } 2>/dev/null || true
    followers=()
}

has_lines() {
    [ "$(lines_of "$1")" -eq "$2" ]
}

# Whether somebody has asked to be woken on a channel, and was not woken since.
is_any_listening() {
    ! cmp -s -n 1920 -i 2048:0 "$ESDB_STORE/head" /dev/zero
}

sleeps_of() {
    cat "/proc/$1/task/"*/status | awk '/^voluntary_ctxt_switches:/ { n += $2 } END { print n }'
}

# sleeps_through COMMAND...: fails if the newest follower wakes for 100 runs of the command. Its timers may wake it.
sleeps_through() {
    local before began=$SECONDS woken
    wait_for 60 is_any_listening
    wait_for 60 is_quiet "${followers[-1]}"
    before=$(sleeps_of "${followers[-1]}")
    for _ in {1..100}; do "$@"; done
    woken=$(($(sleeps_of "${followers[-1]}") - before))
    [ "$woken" -le $((20 + 10 * (SECONDS - began))) ] || fail "the follower woke $woken times"
}

# wakes_for COMMAND...: fails unless the command wakes the only follower. That is stopped meanwhile, or it would listen again.
wakes_for() {
    wait_for 60 is_any_listening
    freeze "${followers[-1]}"
    "$@"
    if is_any_listening; then fail "the follower was not woken by: $*"; fi
    kill -CONT "${followers[-1]}"
}

# sleeps_until_its_event TAIL-ARGUMENT...: they must select the stream order-1 with the type Placed.
sleeps_until_its_event() {
    export ESDB_STORE=$PWD/store-$((++stores))
    esdb-init "$ESDB_STORE"
    add order-1 Placed
    start out esdb-tail --from start "$@"
    wait_for 60 has_lines out 1
    sleeps_through add other
    add order-1 Placed
    wait_for 60 is_quiet "${followers[-1]}"
    has_lines out 2
    stop_followers
}

# bats test_tags=quick
@test "a tail of a stream sleeps through the events of others" {
    start out esdb-tail order-1
    sleeps_through add other
    wakes_for add order-1
    wait_for 60 has_lines out 1
}

@test "so do tails of types, of prefixes and of several streams" {
    sleeps_until_its_event --all --type Placed
    sleeps_until_its_event --all --type 'Pla*'
    sleeps_until_its_event 'or*'
    sleeps_until_its_event order-1 order-2 'cart-*'
}

@test "so do subscriptions, however they deliver" {
    sleeps_until_its_event order-1 --name printed
    sleeps_until_its_event order-1 --name queued --overflow drop-oldest
    start out esdb-tail order-2 --name handled --exec -- cat
    sleeps_through add other
    wakes_for add order-2
    wait_for 60 has_lines out 1
}

@test "a follower of all streams sleeps through checkpoints" {
    checkpoint() {
        esdb-tail other --name reader --from start --once --limit 1 >/dev/null
    }
    events 101 other | esdb-append -q
    checkpoint
    start out esdb-tail --all -n 0
    sleeps_through checkpoint
}

@test "deletions, erasures, seeks and retries wake everybody" {
    events 3 a | esdb-append -q
    add b
    run esdb-tail a --name failing --from start --once --retries 0 --exec -- false
    start out esdb-tail order-1
    wakes_for esdb-sub parked retry --every failing
    wakes_for esdb-sub seek failing start
    wakes_for esdb-stream truncate --ignore-subscriptions --before 1 a
    wakes_for esdb-scavenge -q --erase "$(esdb-read a --reverse -n 1 | jq -r .event_id)"
    wakes_for esdb-stream delete b
}

@test "on a node, a subscription sleeps through other events and the renewals of leases" {
    election_timeout=30s cluster_start a b
    export ESDB_STORE=$PWD/b
    start out esdb-tail order-1 --name orders
    sleeps_through add other
    add order-1
    wait_for 60 has_lines out 1
    stop_followers

    start renewing esdb-tail --all --system --name renewing --lease 3s # it listens on no channel
    wait_for 60 grep -q 'sub-renewed' renewing
    start out esdb-tail order-2
    wait_for 60 is_idle "${followers[-1]}"
    wait_for 60 is_any_listening
    freeze "${followers[-1]}"
    renewals() { [ "$(grep -c 'sub-renewed' renewing)" -ge "$1" ]; }
    wait_for 60 renewals $(($(grep -c 'sub-renewed' renewing) + 2))
    is_any_listening
}

@test "an event arrives although its writer is killed before it notifies the channels" {
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o calls -e trace=futex,fdatasync esdb-append -q -t Other --no-data other
    first_after_sync=$(awk '/^futex/ { n++ } /^fdatasync/ { before = n } END { print before + 1 }' calls)
    start out esdb-tail order-1
    wait_for 60 is_any_listening
    freeze "${followers[-1]}"
    pause_after futex "$first_after_sync" esdb-append -q -t Placed --no-data order-1
    kill_paused
    assert_equal "$(esdb-read order-1 --count)" 1
    is_any_listening
    kill -CONT "${followers[-1]}"
    wait_for 60 has_lines out 1
    sleeps_through add other
}

@test "a follower that may not write is woken beside those on channels" {
    needs_root
    open_to_others
    start listening esdb-tail order-1
    start reading setpriv --reuid=65534 --regid=65534 --clear-groups esdb-tail order-1 --from start
    add order-1
    wait_for 60 has_lines reading 1
    wait_for 60 is_quiet "${followers[-1]}"
    before=$(sleeps_of "${followers[-1]}")
    for _ in {1..20}; do
        add other
        wait_for 60 is_quiet "${followers[-1]}"
    done
    assert [ $(($(sleeps_of "${followers[-1]}") - before)) -ge 20 ]
    wait_for 60 has_lines listening 1
}

@test "a writer of 1.5 wakes a follower for its events, and for no others" {
    needs_release 1.5.0 esdb-append
    add_as_released() {
        PATH=$OLD:$PATH add "$@"
    }
    start out esdb-tail order-1
    sleeps_through add_as_released other
    wakes_for add_as_released order-1
    wait_for 60 has_lines out 1
    wakes_for add order-1
    wait_for 60 has_lines out 2
    sleeps_through add other
    wakes_for add_as_released order-1
    wait_for 60 has_lines out 3
}

@test "a follower of 1.5 is woken on its channel, and from then on by every commit" {
    needs_release 1.5.0 esdb-init esdb-append esdb-tail
    export ESDB_STORE=$PWD/released
    "$OLD/esdb-init" "$ESDB_STORE"
    PATH=$OLD:$PATH add other
    start out "$OLD/esdb-tail" order-1
    wakes_for add order-1
    wait_for 60 has_lines out 1
    wait_for 60 is_quiet "${followers[-1]}"
    run ! is_any_listening
    before=$(sleeps_of "${followers[-1]}")
    for _ in {1..10}; do
        for tools in "$OLD:$PATH" "$PATH"; do
            PATH=$tools add order-1
            wait_for 60 is_quiet "${followers[-1]}"
        done
    done
    assert [ $(($(sleeps_of "${followers[-1]}") - before)) -ge 20 ]
    wait_for 60 has_lines out 21
}

@test "on a full btrfs a follower cannot listen, and goes on" {
    needs_root
    command -v mkfs.btrfs >/dev/null || skip 'needs mkfs.btrfs'
    truncate -s 128M image
    mkfs.btrfs -q image >/dev/null
    mkdir mounted
    mount -o loop image mounted 2>/dev/null || skip 'btrfs cannot be mounted here'
    new_store mounted/store --segment-size 1M
    add order-1
    btrfs -q subvolume snapshot mounted mounted/snapshot # now every change needs new space
    for size in 1M 64K 4K; do
        dd if=/dev/zero of="mounted/$size" bs="$size" 2>/dev/null || true
        sync -f mounted
    done
    start out esdb-tail order-1 --from start
    wait_for 60 has_lines out 1
    wait_for 60 is_quiet "${followers[-1]}"
    run ! is_any_listening
    run ! has_ended "${followers[-1]}"
    rm mounted/1M
    sync -f mounted
    add order-1
    wait_for 60 has_lines out 2
    sleeps_through add other
}

@test "on overlayfs, a follower that may not write copies nothing up, and one that may uses channels" {
    needs_root
    open_to_others
    mkdir lower upper work mounted
    mv store lower
    mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work mounted 2>/dev/null ||
        skip 'overlayfs cannot be mounted here'
    export ESDB_STORE=$PWD/mounted/store
    start reading setpriv --reuid=65534 --regid=65534 --clear-groups esdb-tail other --from start
    wait_for 60 has_lines reading 1
    wait_for 60 is_quiet "${followers[-1]}"
    assert_silent find upper -type f
    add other
    start listening esdb-tail other --from start
    wait_for 60 has_lines listening 2
    sleeps_through add unrelated
    wakes_for add other
    wait_for 60 has_lines listening 3
    wait_for 60 has_lines reading 3
}

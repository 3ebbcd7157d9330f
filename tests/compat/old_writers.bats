#!/usr/bin/env bats
# Writers of version 1.1, which do not stamp the head page with its mount, share a store with today's.
load ../lib/load

setup() {
    esdb_setup
    needs_release 1.1.0 esdb-append
    new_store probe
    esdb-append -q -t A --no-data a
    [ "$(word_at 768)" -ne 0 ] || skip 'needs TMPDIR on ext4, XFS or btrfs'
    new_store store
    "$OLD/esdb-append" -q -t A --no-data a
}

teardown() {
    touch stop
    wait
}

word_at() {
    od -An -tu8 -j "$1" -N 8 "$ESDB_STORE/head"
}

@test "writers of 1.1 and of today take turns after one rebuild" {
    local old new version
    old=$(word_at 64)
    esdb-append -q --expect 0 -t A --no-data a
    new=$(word_at 64)
    assert_not_equal "$new" "$old"
    for version in 1 3 5; do
        "$OLD/esdb-append" -q --expect "$version" -t A --no-data a
        strace -f -o trace -e trace=fsync,unlinkat -E ASAN_OPTIONS=detect_leaks=0 esdb-append -q --expect $((version + 1)) -t A --no-data a
        run -1 grep -E 'fsync|unlink' trace
    done
    assert_equal "$(word_at 64)" "$new"
}

@test "the rebuild interrupts no running writer of 1.1" {
    local generation writers=() k
    generation=$(word_at 64)
    until_stopped() {
        until [ -e stop ]; do
            events 20 a
            wait_for 60 was_read /proc/self/fd/1
        done
    }
    for k in 1 2 3; do
        until_stopped 3>&- | "$OLD/esdb-append" --batch 1 >"receipts-$k" 3>&- &
        writers+=($!)
        wait_for 60 test -s "receipts-$k"
    done
    events 100 a | esdb-append --batch 1 >receipts-new
    touch stop
    for k in "${writers[@]}"; do wait "$k"; done
    [ "$(word_at 768)" -ne 0 ]
    assert_equal "$(word_at 64)" "$generation"
    assert_equal "$(esdb-read a --count)" $((1 + $(cat receipts-* | lines_of)))
    assert_silent esdb-verify -q
}

#!/usr/bin/env bats
# A directory of archives is empty or away. The checks tell an expiry from a move and from a loss.
load ../lib/load

setup() {
    esdb_setup
    new_store
    mkdir old new
    esdb-stream set --max-count 1 --archive=old a
}

teardown() {
    umount "$BATS_TEST_TMPDIR/old" 2>/dev/null || true
}

night() {
    events 5 a | esdb-append -q
    esdb-scavenge -q
}

verify() { esdb-archive verify -q --strict --archive "$1"; }
expire() { esdb-archive delete -q --before tomorrow "$@"; }

@test "a strict verification fails for a directory whose archives have moved away" {
    assert_silent verify old
    night
    mv old/a new
    esdb-stream set --archive=new a
    run -9 verify old
    assert_output --partial 'record that with esdb-archive relocate'
    esdb-archive relocate old new
    night
    run -9 verify old
    assert_output --partial 'old: the store no longer keeps its archives here'
    run -0 esdb-archive verify -q --archive old
    assert_output --partial '[missing-archives]'
    assert_silent verify new
    esdb-stream set --archive=old b
    assert_silent verify old
}

@test "a directory that an expiry has emptied passes, and excuses no loss" {
    night
    esdb-stream set --archive=new a
    assert_silent verify new
    night
    expire --archive old a
    assert_silent verify old
    rm store/tables/archives*
    assert_silent verify old
    assert_silent esdb-doctor -q
    rm new/a/4-8.archive
    for check in 'esdb-archive verify' esdb-verify esdb-doctor; do
        run -5 eval "$check -q"
        assert_output --partial 'a/4-8.archive: is missing'
    done
    run -9 expire --strict a
    rmdir old
    run -9 esdb-archive verify
    assert_output --partial 'not checked'
}

@test "a verification fails while a former directory that has needed archives is away" {
    night
    esdb-stream set --archive=new a
    night
    mv old away
    for check in 'esdb-archive verify' esdb-verify; do
        run -9 eval "$check -q"
        assert_output --partial '[missing-archives]'
        run -0 eval "$check -q --no-warn missing-archives"
    done
    esdb-archive verify --archive=new
    run -9 esdb-verify -q
    eval "$(sed -n 's/.*if it is lost, run \(.*\) \[missing-archives\]/\1/p' <<<"$output")"
    assert_silent esdb-verify -q
}

@test "a verification passes without a former directory whose archives have expired" {
    night
    esdb-stream set --archive=new a
    expire --archive old a
    rm -r old
    esdb-verify -q
}

@test "an expiry is silent about archives that a former directory keeps" {
    night
    esdb-stream set --archive=new a
    assert_silent expire --strict a
    assert_exists old/a/0-3.archive
}

@test "a former directory that has gone to tape does not disturb an expiry" {
    night
    esdb-stream set --archive=new a
    mv old tape
    assert_silent expire --strict a
    night
    esdb-stream set --no-archive a
    assert_silent expire --strict --archive new a
    assert_not_exists new/a/4-8.archive
}

# The archive in `old` has a copy in `new`.
assert_old_copy_waits_for_new_directory() {
    mv new away
    run -9 expire --archive old a
    assert_output --partial 'nothing was deleted'
    run -9 expire --archive old --dry-run a
    run -9 esdb-archive delete --archive old a/0-3.archive
    assert_exists old/a/0-3.archive
    mv away new
    assert_silent expire --archive old a
    rm new/a/0-3.archive
    run -5 verify new
}

@test "old copies are not deleted while the directory to which they were relocated is away" {
    night
    esdb-stream set --no-archive a
    cp -a old/a new
    esdb-archive relocate old new
    assert_old_copy_waits_for_new_directory
}

@test "old copies are not deleted while the new directory of their policy is away" {
    night
    cp -a old/a new
    esdb-stream set --archive=new a
    night
    assert_old_copy_waits_for_new_directory
}

@test "deleting the store's own copies of relocated archives excuses no loss" {
    esdb-stream set --archive a
    night
    night
    cp -a store/archive/a new
    esdb-archive relocate store/archive new
    esdb-archive delete -q a/0-3.archive
    assert_silent expire --archive store/archive a
    assert_silent esdb-backup -q ./backup
    assert_silent esdb-verify -q --strict
    mv new/a lost
    run -5 esdb-archive verify -q
    assert_output --partial 'a/0-3.archive: is missing'
    assert_output --partial 'a/4-8.archive: is missing'
    mv lost new/a
    assert_silent expire a
    assert_silent esdb-verify -q --strict
}

copy_own_archive_out() {
    esdb-stream set --archive a
    night
    cp -a "$ESDB_STORE/archive/a" new
    esdb-archive relocate "$ESDB_STORE/archive" new
    esdb-stream set --archive a
}

assert_only_earlier_archive_waits() {
    mv new away
    run -9 expire a
    assert_output --partial 'nothing was deleted'
    run -9 esdb-archive delete a/0-3.archive
    mv away new
    esdb-archive delete -q --archive "$ESDB_STORE/archive" a/0-3.archive
    mv new away
    assert_silent expire --strict a
    assert_not_exists "$ESDB_STORE/archive/a/4-8.archive"
    mv away new
    rm new/a/0-3.archive
    run -5 verify new
}

@test "the store's own copy waits for its new directory, but a later archive does not" {
    copy_own_archive_out
    night
    touch "$ESDB_STORE/archive/a/0-3.archive"
    assert_only_earlier_archive_waits
}

@test "the store's own copy still waits when a summary has replaced its truncation" {
    new_store small --segment-size 64K
    esdb-stream set --max-count 1 a
    copy_own_archive_out
    for _ in {1..10}; do night; done
    printf '%033000d\n' 0 0 0 | esdb-append -q --batch 1 --lines -t A filler
    esdb-scavenge -q
    run -0 esdb-read --system "\$meta:a" --jq .data.truncated_before
    refute_line 4
    assert_only_earlier_archive_waits
}

@test "an expiry does not wait for a directory to which other archives were relocated" {
    night
    esdb-stream set --archive=new a
    night
    esdb-stream set --no-archive a
    mv old third
    esdb-archive relocate old third
    mv third tape
    assert_silent expire --strict --archive new a
}

@test "an expiry deletes nothing while the directory of the stream's policy is away" {
    esdb-stream set --archive a
    esdb-stream set --max-count 1 --archive b
    events 5 b | esdb-append -q
    night
    esdb-stream set --archive=old a
    night
    mv old away
    run -9 expire a b
    assert_output --partial 'nothing was deleted'
    assert_exists store/archive/a/0-3.archive
    assert_exists store/archive/b/0-3.archive
    assert_silent expire b
    mv away old
    assert_silent expire a
    assert_empty_stdout esdb-archive list
}

@test "an empty mount point stops an expiry, and is not checked as a former directory" {
    needs_root
    mount -t tmpfs none old || skip 'cannot mount'
    esdb-stream set --archive a
    night
    esdb-stream set --archive=old a
    night
    umount old
    run -6 expire a
    assert_exists store/archive/a/0-3.archive
    esdb-stream set --archive=new a
    run -9 esdb-archive verify
    assert_output --partial 'not checked'
}

@test "an erasure does not count a directory that is away as searched" {
    night
    esdb-stream set --no-archive a
    expire --archive old a
    mv old away
    run esdb-scavenge -q --archive=old --erase unknown
    assert_failure
    mv away old
    run -9 esdb-scavenge -q
    assert_output --partial "--archive=$PWD/old"
    esdb-scavenge -q --archive=old
    assert_silent esdb-scavenge -q
}

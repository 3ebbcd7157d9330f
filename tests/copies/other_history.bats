#!/usr/bin/env bats
# An older copy of a store is put back, used and scavenged. It keeps its incarnation, and the scavenge removes the checksums
# that would show the difference. Backups, cursor files, plans and the doctor must notice all the same.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K --durability none
    orders 1
    lines 1
    cp -a shop copy
}

teardown() {
    [ -z "${mounted-}" ] || umount "$mounted"
}

orders() {
    local n
    for n; do esdb-append -q -t Placed -d n="$n" orders; done
}

# lines N: appends N events of half a segment each
lines() {
    seq -f '%033000g' "$1" | esdb-append -q --lines -t Line --batch 1 log
}

scavenge() {
    esdb-scavenge -q --keep 1 --no-require-snapshot log
}

# The directory keeps its inode, as when a snapshot of the disk is rolled back.
put_back() {
    find shop -mindepth 1 -delete
    cp -a copy/. shop
}

orders_of() {
    esdb-read -S "$1" orders --jq .data.n | paste -sd' '
}

# bats test_tags=quick
@test "a backup is not overwritten if the event before the hole differs" {
    orders 2 3 4
    esdb-backup -q --copy bk
    put_back
    orders 101
    lines 8
    scavenge
    run -3 esdb-backup -q --copy bk
    assert_output --partial 'another history'
    assert_equal "$(orders_of bk)" '1 2 3 4'
}

@test "a backup is not overwritten if the hole begins before the copy was made, and no tombstone covers its events" {
    orders 2 3 4
    esdb-backup -q --copy bk
    put_back
    lines 8
    scavenge
    run -3 esdb-backup -q --copy bk
    assert_equal "$(orders_of bk)" '1 2 3 4'
}

@test "a backup is not overwritten if it has the lost events only in its archives" {
    orders 2 3
    lines 2
    esdb-scavenge -q --archive --before-version 3 --no-require-snapshot orders
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot log
    esdb-backup -q --copy bk
    put_back
    lines 12
    scavenge
    run -3 esdb-backup -q --copy bk
    assert_equal "$(esdb-read -S bk orders --with-archive --count)" 3
}

@test "a backup is not overwritten if the store has archived other events under the versions of the lost ones" {
    lines 1
    esdb-backup -q --copy bk
    put_back
    lines 8
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot log
    run -3 esdb-backup -q --copy bk
}

# bats test_tags=quick
@test "a backup is not overwritten if the store has truncated other events with the versions of the lost ones" {
    esdb-backup -q --copy bk
    rm -r copy
    cp -a shop copy
    lines 2
    esdb-backup -q --copy bk
    put_back
    lines 8
    scavenge
    run -3 esdb-backup -q --copy bk
    assert_output --partial 'does not remember making this backup'
    assert_equal "$(esdb-read -S bk log --count)" 3
    run -9 esdb-doctor --backup bk
    assert_output --partial 'bk may be a backup of another history'
    esdb-backup -q --copy new
}

@test "nor if the copy is older than the first backup, and the archives are outside the store" {
    lines 2
    esdb-backup -q --copy bk
    put_back
    lines 8
    esdb-scavenge -q --archive=outside --keep 1 --no-require-snapshot log
    run -3 esdb-backup -q --copy bk
}

@test "nor after that copy was restored, which may still replace the backup that it came from" {
    lines 2
    esdb-backup -q --copy bk
    put_back
    lines 4
    esdb-backup -q --copy own
    rm -r shop
    esdb-backup -q restore --copy own shop
    lines 8
    scavenge
    run -3 esdb-backup -q --copy bk
    assert_output --partial 'does not remember making this backup'
    esdb-backup -q --copy own
}

@test "nor if the copy was copied over the store, whose list of backups survives that" {
    orders 2
    cp -a shop recent
    orders 3
    esdb-backup -q --copy bk
    cp -af recent/. shop
    orders 101 102 103
    lines 8
    esdb-scavenge -q --keep 0 --no-require-snapshot orders log
    run -3 esdb-backup -q --copy bk
    assert_output --partial 'does not remember making this backup'
    assert_equal "$(orders_of bk)" '1 2 3'
}

@test "a restored store may replace the earlier backups of its history" {
    for source in daily old; do
        rm -rf weekly daily old
        lines 2
        esdb-backup -q --copy weekly
        lines 2
        esdb-backup -q --copy daily
        mv shop old
        esdb-backup -q restore --copy "$source" shop
        lines 8
        scavenge
        esdb-backup -q --copy daily
        esdb-backup -q --copy weekly
    done
}

@test "the time of a truncation protects a backup that the store could not list" {
    seq -f '%033000g' 2 | esdb-append -q --lines -t Line --batch 1 other
    mkdir -p shop/backup-state/ends
    esdb-backup -q --copy bk
    run ! grep end_listed bk/backup.manifest
    put_back
    seq -f '%033000g' 8 | esdb-append -q --lines -t Line --batch 1 other
    esdb-scavenge -q --keep 1 --no-require-snapshot other
    run -3 esdb-backup -q --copy bk
    assert_output --partial 'another history'
}

@test "a backup on a disk that was away for long is still accepted" {
    lines 2
    esdb-backup -q --copy away
    cp -a away longer
    lines 8
    scavenge
    esdb-backup -q --copy bk
    esdb-backup -q --copy away

    # A full list of later ends.
    python3 -c 'import struct, sys; sys.stdout.buffer.write(struct.pack("<QQ", 9, 9) * 1024)' >shop/backup-state/ends
    esdb-backup -q --copy longer
    assert_equal "$(stat -c %s shop/backup-state/ends)" 16384
}

@test "a backup is not overwritten if it has an erasure that the store has lost" {
    esdb-scavenge -q --erase "$(esdb-read orders -R --jq .event_id)"
    esdb-backup -q --copy bk
    put_back
    lines 8
    scavenge
    run -3 esdb-backup -q --copy bk
}

@test "a continuous backup keeps the lost events in their own history" {
    esdb-backup -q --follow --once target
    cp -a shop/backup-state copy/
    orders 2 3 4
    esdb-backup -q --follow --once target
    old=$(esdb-backup list --json target | jq -r .history)
    # With this record, the target's newest manifest is no sign of another writer.
    cp -a shop/backup-state copy/
    put_back
    lines 8
    scavenge
    run -0 esdb-backup -q --follow --once --keep 0 target
    assert_output --partial 'beginning history'
    esdb-backup -q restore --history "$old" target again
    assert_equal "$(orders_of again)" '1 2 3 4'
}

@test "the doctor and a repair tell a backup of the other history" {
    orders 2 3 4
    esdb-backup -q --copy bk
    esdb-backup -q --follow --once target
    put_back
    orders 101
    lines 8
    scavenge
    for backup in bk target; do
        run -9 esdb-doctor --backup "$backup"
        assert_output --partial "$backup is a backup of another history"
        run -3 esdb-verify --repair --from-backup "$backup" shop
        assert_output --partial 'another history'
    done
}

# bats test_tags=quick
@test "a cursor file and a plan are refused" {
    orders 2 3 4
    esdb-tail 'order*' --cursor-file cursor --from start --until-end >/dev/null
    esdb-scavenge --plan --keep 1 --no-require-snapshot orders >plan
    put_back
    orders 101
    lines 8
    orders 102 103
    scavenge
    run -9 esdb-tail 'order*' --cursor-file cursor --until-end
    assert_output --partial 'another history'
    run -9 esdb-scavenge --apply plan
    assert_output --partial 'another history'
}

@test "ordinary scavenging alarms neither backups nor readers nor the doctor" {
    for night in 1 2 3 4 5 6; do
        lines 3
        esdb-backup -q --copy bk
        esdb-backup -q --follow --once target 2>>said
        esdb-tail 'order*' --cursor-file cursor --from start --until-end --jq .data.n >>got
        lines 3
        [ $((night % 2)) = 0 ] || orders $((night + 1))
        scavenge
        esdb-doctor -q --backup bk --backup target
    done
    assert_equal "$(paste -sd' ' got)" '1 2 4 6'
    assert_empty_stdout cat said
    assert_equal "$(esdb-backup list --json target | jq -r .history | sort -u | wc -l)" 1
}

@test "nor do archiving, checkpoints, summaries and permanent deletions" {
    for night in $(seq 10); do
        lines 2
        esdb-append -q -t Opened --no-data "session-$night"
        esdb-tail --name reader log --from start --once >/dev/null
        esdb-backup -q --copy bk
        lines 2
        esdb-tail --name reader --once >/dev/null
        esdb-stream delete --hard --confirm="session-$night" "session-$night"
        esdb-scavenge -q --archive --keep 1 --no-require-snapshot log
    done
    esdb-backup -q --copy bk
}

@test "a backup that has vanished is made again with a warning" {
    esdb-backup -q bk
    esdb-backup -q --follow --once target
    rm -rf bk target
    run -0 esdb-backup -q bk
    assert_output --partial 'warning: bk: the earlier backup is no longer there'
    run -0 esdb-backup -q --follow --once target
    assert_equal "$(grep -c 'has lost the backup that was there' <<<"$output")" 1
    run -0 esdb-backup -q bk
    refute_output
}

@test "no backup is written under the mount point of a disk that is not mounted" {
    needs_root
    mkdir disk
    mount -t tmpfs none disk || skip 'cannot mount'
    mounted=$PWD/disk
    esdb-backup -q disk/bk
    esdb-backup -q --follow --once disk/target
    umount disk
    mounted=
    run -6 esdb-backup -q disk/bk
    assert_output --partial 'on another file system'
    run -6 esdb-backup -q --follow --once disk/target
    assert_output --partial 'on another file system'
    run -6 esdb-backup -q disk/tuesday
    run -6 esdb-backup -q --tar disk/bk.tar
    orders 2
    run -6 esdb-scavenge -q --archive=disk/archives --keep 1 --no-require-snapshot orders
    assert_empty_stdout ls -A disk

    # Nor into backups that were written there by mistake.
    cp shop/tables/places remembered
    rm shop/tables/places
    esdb-backup -q disk/bk
    esdb-backup -q --follow --once disk/target
    cp remembered shop/tables/places
    run -6 esdb-backup -q disk/bk
    run -6 esdb-backup -q --follow --once disk/target
}

#!/usr/bin/env bats
# Where archives and backups go: volumes of containers, private temporary directories, subvolumes, and full disks.
load ../lib/load
load ../lib/advice
load ../lib/cluster

setup() {
    esdb_setup
    new_store store
    events 9 a | esdb-append -q
    mounts=()
}

teardown() {
    cluster_stop
    for place in "${mounts[@]}"; do umount -l "$place" 2>/dev/null || true; done
}

# mount_at DIRECTORY ARGUMENT...
mount_at() {
    mkdir -p "$1"
    mount "${@:2}" "$1" || skip 'cannot mount'
    mounts=("$PWD/$1" "${mounts[@]}")
}

archive_to() {
    esdb-scavenge -q --keep "${2:-2}" --no-require-snapshot --archive="$1" a
}

# refuses_all DIRECTORY TEXT: no kind of backup and no archive is written there.
refuses_all() {
    local command
    for command in 'esdb-backup' 'esdb-backup --tar' 'esdb-backup --follow --once' archive_to; do
        run -6 $command "$1/new"
        assert_output --partial "$2"
    done
    assert_empty_stdout ls -A "$1"
    assert_equal "$(esdb-read a --count)" 9
}

@test "a container's volume is refused while it leads to the store's file system, but another disk is accepted" {
    needs_root
    mount_at top -t tmpfs none
    for day in monday tuesday; do
        mount_at disk -t tmpfs none
        mount_at top/volume --bind disk
        assert_empty_stdout esdb-backup -q "top/volume/$day"
        umount top/volume disk
    done
    mount_at top/volume --bind disk
    refuses_all top/volume 'on another file system'
    eval "$(advised 'rm .*')"
    esdb-backup -q top/volume/wednesday
    esdb-backup -q top/volume/thursday
}

@test "a store may move to the disk of its backups" {
    needs_root
    mount_at disk -t tmpfs none
    esdb-backup -q disk/monday
    mv store disk/store
    assert_empty_stdout esdb-backup -q -S disk/store disk/tuesday
}

@test "a unit's private temporary directory takes only copies of a store that is in it too" {
    needs_root
    mkdir -p systemd-private-0-job.service-0/tmp lasting
    mount_at tmp --bind systemd-private-0-job.service-0/tmp
    ln -s tmp link
    refuses_all tmp 'private temporary directory'
    refuses_all link/ 'use a directory outside'
    archive_to outside
    mount_at tmp/bound --bind lasting
    esdb-backup -q tmp/bound/backup
    esdb-init tmp/store
    esdb-backup -q -S tmp/store tmp/backup
}

@test "archives on a tmpfs get a warning, and a disconnected private temporary directory takes none" {
    needs_root
    mount_at memory -t tmpfs none
    mkdir memory/var-tmp
    mount_at tmp --bind memory/var-tmp
    refuses_all tmp 'private temporary directory'
    unset ESDB_NO_WARN
    assert_empty_stdout archive_to beside 5
    run -0 archive_to memory/cold
    assert_output --regexp 'memory/cold: .*lost at the next reboot'
}

@test "lost+found in a directory of archives is never opened" {
    mkdir -p disk/lost+found
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0
    archive_to disk
    run -0 strace -o trace -e trace=/^open esdb-read a --with-archive=disk --count
    assert_output 9
    run -1 grep -F lost+found trace
}

@test "a refused chown is an error only in the store" {
    needs_root
    refusing() { ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -o trace -e trace=/^fchown -e inject=/^fchown:error=EPERM "$@"; }
    refusing esdb-backup -q ./backup
    refusing esdb-backup -q --follow --once ./continuous
    refusing esdb-scavenge -q --keep 5 --no-require-snapshot --archive=disk a
    run ! refusing esdb-scavenge -q --keep 2 --no-require-snapshot --archive a
    assert_equal "$(esdb-read a --no-archive --count)" 5
}

@test "an empty btrfs subvolume is named as the obstacle" {
    needs_root
    command -v mkfs.btrfs >/dev/null || skip 'mkfs.btrfs is missing'
    truncate -s 200M image
    mkfs.btrfs -q image
    mount_at disk -o loop image
    btrfs subvolume create disk/shop
    esdb-backup -q backup
    for how in '' 'restore backup'; do
        run -2 esdb-backup $how disk/shop
        assert_output --partial 'is a btrfs subvolume, which cannot be replaced; use a directory inside it'
    done
    esdb-backup -q disk/shop/inside
}

@test "a renamed backup causes no warning, but another store's backup does not stand in for it" {
    esdb-backup -q latest
    mv latest before
    run -0 esdb-backup -q latest
    refute_output
    esdb-init mill
    esdb-backup -q -S mill mill.backup
    rm -rf latest before
    run -0 esdb-backup -q latest
    assert_output --partial 'the earlier backup is no longer there'
}

@test "the doctor names a missing mount first, and does not judge what lies under it" {
    needs_root
    mount_at top -t tmpfs none
    mount_at top/disk -t tmpfs none
    archive_to top/disk/archives
    esdb-backup -q top/disk/backup
    cp -a top/disk/archives copy
    umount top/disk
    mount -o remount,ro top
    for option in --archive=top/disk/archives --backup=top/disk/backup; do
        run -9 esdb-doctor -q "$option"
        assert_line --index 0 --partial "mounted at $(pwd -P)/top/disk; mount it"
        refute_output --regexp 'read-only|damaged'
    done
    mount -o remount,rw top
    cp -a copy top/disk/archives
    assert_empty_stdout esdb-doctor -q --archive=top/disk/archives
}

# ---- full disks ----

log_lines() {
    awk -v n="$1" 'BEGIN { for (i = 0; i < n; i++)
        printf "{\"stream_id\":\"log-%d\",\"event_type\":\"Line\",\"data\":\"%0500d\"}\n", i % 200, i }' |
        esdb-append -q --batch 200
}

# The store and $TMPDIR are on the disk, which 200 streams and then another program fill to the last byte.
frees_full_disk() {
    local count
    mkdir disk/tmp
    esdb-stream set --max-size 7M 'log-*'
    run ! log_lines 20000
    run ! dd if=/dev/zero of=disk/ballast bs=4K
    count=$(esdb-read 'log-*' --count)
    TMPDIR=$PWD/disk/tmp run -0 esdb-scavenge -q --allow-kept --archive=old
    refute_output
    assert_equal "$(esdb-read 'log-*' --with-archive=old --count)" "$count"
    log_lines 1000
    esdb-verify -q
}

@test "a scavenge that archives frees a full disk" {
    needs_root
    mount_at disk -t tmpfs -o size=10m none
    export ESDB_STORE=disk/store
    esdb-init --segment-size 1M
    frees_full_disk
}

@test "a scavenge that archives frees the full disk of a node" {
    needs_root
    mount_at disk -t tmpfs -o size=10m none
    mkdir disk/store
    ln -s disk/store a
    export ESDB_STORE=a
    esdb-init --segment-size 1M --store-id "$cluster_id"
    cluster_start a
    frees_full_disk
}

@test "a scavenge frees the disk of a node that was full before the segments could be sealed" {
    needs_root
    mount_at disk -t tmpfs -o size=10m none
    mkdir disk/store
    ln -s disk/store a
    export ESDB_STORE=a
    esdb-init --segment-size 1M --store-id "$cluster_id"
    cluster_start a
    esdb-stream set --max-count 1 'log-*'
    awk 'BEGIN { for (i = 0; i < 20000; i++)
        printf "{\"stream_id\":\"log-%d\",\"event_type\":\"Line\",\"data\":\"%0500d\"}\n", i % 1000, i }' >lines
    # Nobody seals a segment while the compaction lock is held.
    run ! python3 -c '
import fcntl, subprocess, sys
lock = open("disk/store/lock", "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1, 2)
sys.exit(subprocess.call("esdb-append -q --batch 200 <lines || dd if=/dev/zero of=disk/ballast bs=4K", shell=True))'
    esdb-scavenge -q --archive=old
    assert_equal "$(esdb-read 'log-*' --no-archive --count)" 1000
    log_lines 1000
    esdb-verify -q
}

@test "nodes copy archives without a temporary directory" {
    export ESDB_STORE=a
    TMPDIR=$PWD/missing cluster_start a b
    mkdir -p b/archive
    events 9 a | esdb-append -q
    TMPDIR=$PWD/missing archive_to a/archive
    cmp {a,b}/archive/a/0-6.archive
}

@test "a disk that has room for an archive need not have room for its draft" {
    needs_root
    mount_at disk -t tmpfs -o size=256k none
    printf '%0100000d\n' {1..20} | esdb-append -q --lines -t Line a
    archive_to disk/archives
    assert_equal "$(esdb-read a --with-archive=disk/archives --count)" 29
}

@test "only archives for a command need a temporary directory" {
    TMPDIR=$PWD/missing archive_to old
    assert_equal "$(find old -type f)" old/a/0-6.archive
    TMPDIR=$PWD/missing run -1 archive_to exec:true 1
    assert_output --partial 'a temporary file'
}

@test "the first scavenge that archives frees a disk that the log has filled" {
    needs_root
    mount_at disk -t tmpfs -o size=4m none
    export ESDB_STORE=disk/store
    esdb-init --segment-size 512K
    mkdir old
    esdb-stream set --max-size 2M --archive=old log
    seq -f %0200g 20000 >lines
    run ! esdb-append -q --lines -t Line --batch 20 log <lines
    count=$(esdb-read log --count)
    assert_empty_stdout esdb-scavenge -q
    assert_equal "$(esdb-read log --with-archive --count)" "$count"
    head -n 1000 lines | esdb-append -q --lines -t Line log
}

@test "the doctor checks the disk of an archive policy: its room, and first of all its mount" {
    needs_root
    mount_at disk -t tmpfs -o size=1m none
    mkdir disk/old
    esdb-stream set --max-count 2 --archive=disk/old a
    esdb-scavenge -q
    assert_empty_stdout esdb-doctor -q
    run ! dd if=/dev/zero of=disk/ballast bs=4K
    run -9 esdb-doctor -q
    assert_line --index 0 --regexp 'space .*disk/old'
    umount disk
    run -9 esdb-doctor -q
    assert_line --index 0 --regexp 'space .*mount it'
}

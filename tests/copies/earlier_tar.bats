#!/usr/bin/env bats
# esdb-backup --tar FILE compares the store with the archive that it replaces.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K --durability none
    lines 1
    cp -a shop copy
}

# lines N: appends N events of half a segment each
lines() {
    seq -f '%033000g' "$1" | esdb-append -q --lines -t Line --batch 1 log
}

scavenge() {
    lines 6
    esdb-scavenge -q --keep 1 --no-require-snapshot log
}

put_back() {
    find shop -mindepth 1 -delete
    cp -a copy/. shop
}

back_up() {
    assert_empty_stdout esdb-backup -q --tar b.tar
    assert_empty_stdout esdb-backup -q --tar b.zst --compress
    assert_empty_stdout esdb-backup -q --tar b.lz4 --compress
}

# Makes a backup that the store does not list, as for a user who may only read it.
back_up_unlisted() {
    rm -rf shop/backup-state
    touch shop/backup-state
    back_up
    rm shop/backup-state
}

assert_refused() {
    local file
    cksum b.* >before
    ln -sfn . link
    for file in b.tar b.zst b.lz4 "$PWD/b.tar" "../${PWD##*/}/b.tar" link/b.tar; do
        run -3 esdb-backup -q --tar "$file" --compress
        assert_output --regexp "$file: $1.*back up to another file"
    done
    cksum b.* | cmp - before
}

@test "a tar file with lost events is kept, whatever the store does next" {
    esdb-append -q -t Placed --no-data orders
    back_up
    put_back
    assert_refused 'is ahead of the store'
    lines 1
    assert_refused 'is a backup of another history'
    scavenge
    assert_refused 'is a backup of another history'
    assert_empty_stdout esdb-backup -q --tar another.tar
}

@test "a tar file that the store never listed is compared by its events" {
    lines 3
    esdb-append -q -t Placed --no-data orders
    back_up_unlisted
    put_back
    scavenge
    assert_refused 'is a backup of another history'
}

@test "a job replaces its own tar file silently, also after scavenges" {
    back_up
    back_up
    scavenge
    back_up_unlisted
    scavenge
    back_up
    mkdir unpacked
    tar -xf b.tar -C unpacked
    esdb-backup -q --verify unpacked/shop
}

@test "the beginning of a tar file suffices if the store recognizes it" {
    head -c 600000 /dev/urandom | base64 -w 30000 | esdb-append -q --lines -t Line --batch 1 log
    back_up
    scavenge
    truncate -s 300000 b.*
    back_up
    truncate -s 2048 b.tar
    put_back
    run -0 esdb-backup -q --tar b.tar
    assert_output --partial 'warning: b.tar: was a damaged backup'
    assert_equal "$(stat -c %s b.tar.kept-1)" 2048
}

@test "other files are replaced, but a backup of another store is kept under a new name" {
    seq 1000 >b.tar
    touch b.zst
    printf '\x04\x22\x4d\x18 not lz4' >b.lz4
    back_up
    new_store mill
    events 1 a | esdb-append -q -S mill
    cp b.tar first
    run -0 esdb-backup -q -S mill --tar b.tar
    assert_output --partial 'warning: b.tar: was a backup of another store; it is kept as b.tar.kept-1'
    run -0 esdb-backup -q -S mill --tar b.tar
    refute_output
    cp b.tar second
    esdb-backup -q -S shop --tar b.tar
    cmp first b.tar.kept-1
    cmp second b.tar.kept-2
}

@test "a backup warns if the store's disk is too full to list it" {
    local target
    skip_if_variant
    esdb-backup -q first
    for target in bk --tar=b.tar; do
        run -0 strace -o calls -P "$PWD/shop/backup-state/ends" -e trace=pwrite64 -e inject=pwrite64:error=ENOSPC \
            esdb-backup -q "$target"
        assert_output --regexp 'warning: .*could not record this backup in the store: No space left'
    done
    esdb-backup -q --verify bk
}

@test "a named pipe, and a link to standard output, are not replaced" {
    mkfifo pipe
    run -2 esdb-backup --tar pipe
    assert_output --partial 'pipe is not a regular file'
    assert [ -p pipe ]
    ln -s /proc/self/fd/1 stdout
    run -2 sh -c 'esdb-backup --tar stdout >output'
    assert [ -L stdout ]
}

@test "the doctor does not call an archive a lost backup" {
    esdb-backup -q --tar shop.tar
    run -9 esdb-doctor -q --backup shop.tar
    assert_output --partial 'extract it'
}

#!/usr/bin/env bats
# Backups and archives on a network share. bindfs stands in for NFS: both keep a deleted file under a hidden name while it is open.
load ../lib/load

setup() {
    esdb_setup
    export ESDB_STORE=$PWD/shop
    esdb-init
    events 5000 a | esdb-append -q
}

teardown() {
    exec 7<&- 8<&-
    umount -l "$BATS_TEST_TMPDIR/share" 2>/dev/null || true
}

# mount_share [OPTION…]: mounts the directory "server" on "share".
mount_share() {
    needs_root
    command -v bindfs >/dev/null || skip 'needs bindfs'
    mkdir -p server share
    bindfs "$@" server share 3>&- || skip 'FUSE cannot be mounted here'
}

# start_reader COMMAND…: takes one line of its output, as a pager would.
start_reader() {
    exec 7< <(exec 3>&-; timeout 20 "$@" 2>said && echo 0 >ended || echo $? >ended)
    read -ru 7
}

# finish_reader STATUS MESSAGES: the reader prints all other events, and ends with this status and this many messages.
finish_reader() {
    assert_equal "$(wc -l <&7)" 4999
    assert_equal "$(cat ended) $(wc -l <said)" "$1 $2"
}

has_no_deleted_files() {
    [ -z "$(find server -name '.fuse_hidden*')" ]
}

@test "a reader of a backup ends when the backup is replaced" {
    mount_share
    esdb-backup -q share/bk
    start_reader esdb-read -S share/bk a
    esdb-backup -q share/bk
    finish_reader 6 2
}

@test "a waiting follower ends when the files of its log are gone" {
    esdb-backup -q bk
    start_reader esdb-tail -S bk --all -n 1
    rm bk/log/*
    cat <&7
    assert_equal "$(cat ended) $(wc -l <said)" '5 1'
}

@test "damage that cannot be skipped is reported once, and ends the read" {
    start_reader esdb-read --all
    rm shop/log/*
    dd if=/dev/zero of=shop/head bs=64 count=1 conv=notrunc status=none
    finish_reader 6 2
    grep -q 'cannot be read any further' said
}

@test "open files of earlier backups block no run, and a later run removes what is left" {
    mount_share
    esdb-backup -q share/bk
    exec 7<share/bk/log/0000000000000001.log
    esdb-backup -q share/bk
    exec 8<share/bk/store.yaml
    esdb-backup -q share/bk
    events 1 b | esdb-append -q
    run_split esdb-backup -q share/bk
    assert_message 0 ''
    esdb-diff shop share/bk
    assert_equal "$(find server/.bk.esdb-* -type f ! -name '.fuse_hidden*')" ''
    exec 7<&- 8<&-
    wait_for 30 has_no_deleted_files
    mv share/bk share/yesterday
    esdb-backup -q share/bk
    assert_equal "$(find server -name '.bk*')" ''
}

@test "an open file of an interrupted run does not get into the next backup" {
    mount_share
    esdb-backup -q share/bk
    mv share/bk share/.bk.esdb-new
    exec 7<share/.bk.esdb-new/log/0000000000000001.log
    esdb-backup -q share/bk
    esdb-diff shop share/bk
    assert_equal "$(find server/bk -name '.*')" ''
}

@test "deleted files that a client of NFS has left are removed, but a user's file is not" {
    esdb-backup -q bk
    mkdir -p bk/archive/a .bk.esdb-old/log
    touch {bk,bk/log,bk/archive/a,.bk.esdb-old/log}/.nfs00000000000a01b200000001
    esdb-backup -q --verify bk
    esdb-backup -q bk
    assert_equal "$(find . -name '.nfs*' -o -name '.bk*')" ''
    touch bk/.nfs-notes
    run -2 esdb-backup -q bk
    assert_output --partial "holds '.nfs-notes'"
}

@test "on a share that squashes users, the refusal of a backup gives advice that works" {
    mkdir -m 777 server
    mount_share --create-for-user=65534 --chown-deny
    run -7 esdb-backup -q share/bk
    assert_output --partial "create a directory on it with 'mkdir -m 700'"
    run -7 esdb-backup -q --follow --once share/target
    assert_output --partial "create a directory on it with 'mkdir -m 700'"
    assert_equal "$(find server -mindepth 1 -type d)" ''
    mkdir -m 700 share/esdb
    for _ in 1 2; do
        events 1 b | esdb-append -q
        esdb-backup -q share/esdb/bk
        esdb-backup -q --follow --once share/esdb/target
    done
    esdb-diff shop share/esdb/bk
    esdb-backup -q restore share/esdb/target restored
    esdb-diff shop restored
}

@test "on a share that squashes users, the refusal of an archive policy gives advice that works" {
    needs_root
    chown -R 4321 shop
    mount_share --create-for-user=65534 --chown-deny
    mkdir share/cold
    run -7 esdb-stream set --max-count 1 --archive=share/cold a
    assert_output --partial 'export it with anonuid=4321'
    umount share
    chown 4321 server/cold
    mount_share --create-for-user=4321 --chown-deny
    esdb-stream set --max-count 1 --archive=share/cold a
    esdb-scavenge -q
    assert_equal "$(esdb-read a --no-archive --count) $(esdb-read a --count)" '1 5000'
}

#!/usr/bin/env bats
# esdb-rclone with Debian's rclone, against its WebDAV server on loopback.
load ../../lib/load

setup() {
    esdb_setup
    mkdir served
    export RCLONE_CONFIG=/dev/null no_proxy='*'
    rclone serve webdav --addr 127.0.0.1:0 served 2>server.log 3>&- &
    server=$! follower=''
    wait_for 60 grep -q 'http://127' server.log
    RCLONE_CONFIG_FAR_URL=$(grep -o 'http://127[0-9.:]*' server.log) RCLONE_CONFIG_SAFE_PASSWORD=$(rclone obscure test)
    export RCLONE_CONFIG_FAR_URL RCLONE_CONFIG_FAR_TYPE=webdav
    export RCLONE_CONFIG_SAFE_PASSWORD RCLONE_CONFIG_SAFE_TYPE=crypt RCLONE_CONFIG_SAFE_REMOTE=far:safe
    new_store shop --segment-size 64K
    events 700 a | esdb-append -q --batch 50
}

teardown() {
    kill -KILL "$server" ${follower:+"$follower"} 2>/dev/null || true
}

@test "a store is followed, verified and restored; a server that is gone is no empty target" {
    local target='exec:esdb-rclone far:backups/shop'
    esdb-backup -q --follow --keep 0 "$target" 2>said 3>&- &
    follower=$!
    wait_for 120 esdb-backup --check 1h
    esdb-scavenge -q --erase "$(esdb-read a -n 1 | jq -r .event_id)"
    events 5 b | esdb-append -q
    kill "$follower"
    wait "$follower"
    assert_equal "$(cat said)" ''
    esdb-backup --verify -S shop "$target"
    esdb-backup restore "$target" back
    esdb-diff shop back
    rclone -q purge far:backups/shop/pieces
    run -5 esdb-backup --verify "$target"
    kill "$server"
    wait "$server" || true
    run -6 esdb-backup list "$target"
}

@test "an encrypted remote keeps backups and archives" {
    esdb-scavenge -q --keep 5 --no-require-snapshot --archive='exec:esdb-rclone safe:archives' a
    esdb-backup --no-archive --follow --once 'exec:esdb-rclone safe:shop'
    esdb-backup --follow --once 'exec:esdb-rclone safe:shop'
    assert_equal "$(rclone -q lsf safe:shop/recent | lines_of)" 1
    run -1 grep -r ESDBLOG served
    esdb-backup restore 'exec:esdb-rclone safe:shop' back
    esdb-diff shop back
}

@test "on a local disk, a new directory is closed to other users, and an open one stays open" {
    umask 022
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive="exec:esdb-rclone $PWD/cold" a
    esdb-backup -q --follow --once --no-archive "exec:esdb-rclone $PWD/pieces"
    assert_equal "$(stat -c %a cold pieces | xargs)" '750 750'
    mkdir open
    esdb-backup -q --follow --once --no-archive "exec:esdb-rclone $PWD/open"
    assert_silent find open ! -perm -o=r
}

#!/usr/bin/env bats
# esdb-rclone with the rclone in PATH, against its SFTP server on loopback, which breaks off uploads and runs out of space.
load ../../lib/load
load ../../lib/advice

target='exec:esdb-rclone far:backup'
place='exec:esdb-rclone far:archives'

setup() {
    esdb_setup
    mkdir served
    export RCLONE_CONFIG=$PWD/rclone.conf RCLONE_CACHE_DIR=$BATS_FILE_TMPDIR/cache
    started=()
    rclone serve sftp --addr 127.0.0.1:0 --authorized-keys '' --user u --pass p --dir-cache-time 0s served 2>server.log 3>&- &
    started+=($!)
    wait_for 60 grep -q 'listening on' server.log
    python3 "$BATS_TEST_DIRNAME/breaking_relay.py" "$(sed -n 's/.*listening on 127.0.0.1:\([0-9]*\).*/\1/p' server.log)" >port 3>&- &
    started+=($!)
    wait_for 60 test -s port
    printf '[far]\ntype = sftp\nhost = 127.0.0.1\nport = %s\nuser = u\npass = %s\n' "$(cat port)" "$(rclone obscure p)" >rclone.conf
    new_store
    noisy 300 a
}

teardown() {
    kill "${started[@]}" || true
    wait "${started[@]}" || true
    umount "$BATS_TEST_TMPDIR/served" 2>/dev/null || true
}

# noisy N STREAM: appends N events of a kilobyte that do not compress. Their ids are STREAM1, STREAM2, and so on.
noisy() {
    noise $(($1 * 750)) | base64 -w 1000 |
        awk -v s="$2" '{ printf "{\"event_id\":\"%s%d\",\"event_type\":\"A\",\"data\":\"%s\"}\n", s, NR, $0 }' | esdb-append -q "$2"
}

back_up() { esdb-backup -q --follow --once "$target"; }
archive() { esdb-scavenge -q --keep 1 --no-require-snapshot --archive="$place" a; }

small_disk() {
    needs_root
    mount -t tmpfs -o size=2M none served || skip 'cannot mount'
}

# These leave the server able to take only the beginning of an upload, until mend.
break_uploads() { touch break; }
use_up_space() {
    run ! dd if=/dev/zero of=served/ballast bs=4K
    truncate -s -40K served/ballast
}
mend() { rm -f break served/ballast; }

archives_survive() {
    "$1"
    run -6 archive
    assert_equal "$(esdb-read a --count)" 300
    mend
    archive
    cp served/archives/a/0-298.archive before
    "$1"
    run ! esdb-scavenge -q --erase a7 --archive="$place"
    cmp before served/archives/a/0-298.archive
    mend
    esdb-scavenge -q --erase a7 --archive="$place"
    assert_equal "$(esdb-read a --with-archive="$place" --count)" 299
    assert_equal "$(find served -type f)" served/archives/a/0-298.archive
}

@test "uploads of archives that are broken off lose no event, and leave no copy of an erased one" {
    archives_survive break_uploads
}

@test "uploads of archives to a full disk lose no event, and leave no copy of an erased one" {
    small_disk
    archives_survive use_up_space
}

@test "an upload that is broken off once is repeated in silence, for a backup, an archive and its replacement" {
    touch break once
    assert_silent back_up
    [ ! -e once ]
    esdb-backup --verify "$target"
    touch break once
    assert_silent archive
    [ ! -e once ]
    touch break once
    esdb-scavenge -q --erase a7 --archive="$place"
    [ ! -e once ]
    assert_equal "$(esdb-read a --with-archive="$place" --count)" 299
    assert_equal "$(find served/archives -type f)" served/archives/a/0-298.archive
}

@test "a backup whose upload is broken off says why, stays intact, and continues" {
    back_up
    noisy 200 b
    break_uploads
    run -6 back_up
    assert_output --partial 'Failed to rcat'
    esdb-backup --verify "$target"
    mend
    back_up
    esdb-backup restore -q "$target" restored
    esdb-diff store restored
}

@test "a backup on a full disk stays intact, and continues after the advised command" {
    small_disk
    back_up
    esdb-scavenge -q --keep 1 --no-require-snapshot a
    back_up
    noisy 100 b
    use_up_space
    run -6 back_up
    command=$(advised 'esdb-backup -S .*')
    esdb-backup --verify "$target"
    eval "$command"
    esdb-backup restore -q "$target" restored
    esdb-diff store restored
}

@test "a place that is missing or unreachable is not an empty one" {
    esdb-archive list --archive "$place" # the store has not used it yet
    archive
    mv served/archives unmounted
    run_split esdb-archive list --archive "$place"
    assert_message 4 "esdb-archive: $place: no such archive directory"
    kill "${started[1]}"
    wait "${started[1]}" || true
    run -6 esdb-archive list --archive "$place"
    assert_output --partial 'connection refused'
}

@test "settings in the environment change no result, and the configuration is not written to" {
    cp rclone.conf before
    export RCLONE_PROGRESS=true RCLONE_LOG_LEVEL=INFO RCLONE_DRY_RUN=true RCLONE_MIN_AGE=1d RCLONE_HEAD=5 RCLONE_FORMAT=sp
    back_up
    esdb-backup --verify "$target"
    cmp before rclone.conf
}

@test "with known_hosts_file, as in the manual, only a server with a known key gets the store" {
    grep -q known_hosts_file= "$REPO/docs/operating/backup.md"
    echo "known_hosts_file = $PWD/known_hosts" >>rclone.conf
    touch known_hosts
    run -6 back_up
    assert_output --partial knownhosts
    assert_empty_stdout find served -type f
    sed "s/^/[127.0.0.1]:$(cat port) /" "$RCLONE_CACHE_DIR"/serve-sftp/*.pub >known_hosts
    back_up
}

@test "on S3, a missing object is reported as missing, not as damaged" {
    rclone serve --help | grep -q '^ *s3 ' || skip 'needs an rclone that serves S3'
    mkdir served/backup
    rclone serve s3 --addr 127.0.0.1:0 --auth-key key,secret --dir-cache-time 0s served 2>s3.log 3>&- &
    started+=($!)
    wait_for 60 grep -q 'http://127' s3.log
    printf '[far]\ntype = s3\nprovider = Other\nendpoint = %s\naccess_key_id = key\nsecret_access_key = secret\n' \
        "$(grep -o 'http://127[0-9.:]*' s3.log)" >rclone.conf
    export no_proxy=127.0.0.1 AWS_EC2_METADATA_DISABLED=true
    unset AWS_CA_BUNDLE
    back_up
    rm served/backup/pieces/*
    run -5 esdb-backup --verify "$target"
    refute_output --partial 'damaged or incomplete'
}

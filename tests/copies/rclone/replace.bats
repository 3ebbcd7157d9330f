#!/usr/bin/env bats
# Uploads through esdb-rclone that fail or are interrupted, against rclone's SFTP server on loopback.
load ../../lib/load

place='exec:esdb-rclone far:archives'
archive=served/archives/a/0-998.archive

setup() {
    esdb_setup
    mkdir served
    export RCLONE_CONFIG=$PWD/rclone.conf RCLONE_CACHE_DIR=$BATS_FILE_TMPDIR/cache
    server=''
    serve unlimited
    new_store
    noise e | esdb-append -q a
}

teardown() {
    kill "$server"
    wait "$server" || true
}

# noise PREFIX: a thousand events that do not compress to less than 64 KiB.
noise() {
    awk -v prefix="$1" 'BEGIN {
        srand(1)
        for (i = 0; i < 1000; i++) {
            printf "{\"event_id\":\"%s%d\",\"event_type\":\"A\",\"data\":\"", prefix, i
            for (k = 0; k < 60; k++) printf "%06x", int(rand() * 16777216)
            print "\"}"
        }
    }'
}

# serve KIB: starts the server again, which cannot make a file larger than that.
serve() {
    if [ -n "$server" ]; then
        kill "$server"
        wait "$server" || true
    fi
    : >server.log
    (
        trap '' XFSZ
        ulimit -f "$1"
        exec rclone serve sftp --addr 127.0.0.1:0 --authorized-keys '' --user u --pass p --dir-cache-time 0s served
    ) 2>server.log 3>&- &
    server=$!
    wait_for 60 grep -q 'listening on' server.log
    printf '[far]\ntype = sftp\nhost = 127.0.0.1\nport = %s\nuser = u\npass = %s\n' \
        "$(sed -n 's/.*listening on 127.0.0.1:\([0-9]*\).*/\1/p' server.log)" "$(rclone obscure p)" >rclone.conf
}

archive_events() {
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive="$place" a
}

assert_events() {
    esdb-read --with-archive="$place" a >events.jsonl
    assert_equal "$(lines_of events.jsonl)" "$1"
}

erase_fails_then_succeeds() {
    serve 64
    run ! esdb-scavenge -q --erase e500 --archive="$place"
    cmp before "$archive"
    serve unlimited
    esdb-scavenge -q --erase e500 --archive="$place"
    assert_events 999
    run -1 cmp -s before "$archive"
    assert_equal "$(find served -type f)" "$archive"
}

@test "an erasure whose upload fails leaves the archive as it was" {
    archive_events
    cp "$archive" before
    erase_fails_then_succeeds
}

@test "a replacement whose move was interrupted is the archive, and survives a failed upload" {
    archive_events
    cp "$archive" before
    mv "$archive" "$archive.new"
    assert_events 1000
    erase_fails_then_succeeds
}

@test "an incomplete replacement is not read, and replacements are deleted with their archive" {
    archive_events
    cp "$archive" before
    head -c 1000 before >"$archive.new"
    assert_events 1000
    esdb-archive delete --archive "$place" a/0-998.archive
    run -0 find served -type f
    assert_output ''
    cp before "$archive.new"
    esdb-archive delete --archive "$place" a/0-998.archive
    run -0 find served -type f
    assert_output ''
}

@test "failed uploads of a continuous backup change none of its objects and manifests" {
    local target='exec:esdb-rclone far:backup'
    esdb-backup -q --follow --once "$target"
    esdb-read a >before
    find served -type f -exec sha256sum {} + >sums
    noise f | esdb-append -q a
    esdb-scavenge -q --erase e500
    serve 64
    run -6 esdb-backup -q --follow --once --keep 0 "$target"
    sha256sum -c --quiet sums
    esdb-backup restore -q --no-erasures "$target" back
    esdb-read -S back a | cmp - before
}

@test "half of a first upload is no archive, and the next scavenge deletes it" {
    serve 64
    run -6 archive_events
    assert_not_exists "$archive"
    serve unlimited
    head -c 1000 /dev/zero >"$archive.esdb-part"
    esdb-append -q -t A -d n=1 a
    run -0 archive_events
    assert_output ''
    assert_events 1001
    assert_equal "$(find served -type f)" served/archives/a/0-999.archive
}

@test "an erasure deletes interrupted uploads, except those of other stores" {
    archive_events
    mkdir served/archives/foreign
    touch served/archives/a/999-999.archive{,-0123456789abcdef}.esdb-part served/archives/foreign/0-1.archive.esdb-part
    esdb-scavenge -q --erase e999 --archive="$place"
    assert_equal "$(find served -name '*.esdb-part')" served/archives/foreign/0-1.archive.esdb-part
}

# before_move PATTERN COMMAND: as another writer would, runs COMMAND before the first move of a file that matches PATTERN.
before_move() {
    mkdir bin
    cat >bin/rclone <<END
#!/bin/bash
if [[ " \$* " = *' moveto '* && \${*: -2:1} = $1 ]] && mkdir intervened 2>/dev/null; then $2; fi
exec $(command -v rclone) "\$@"
END
    chmod +x bin/rclone
    PATH=$PWD/bin:$PATH
}

@test "the half-finished upload of another writer does not replace an archive" {
    archive_events
    before_move '*' "echo half | tee $archive.new >$archive.esdb-part"
    esdb-scavenge -q --erase e500 --archive="$place"
    assert_exists intervened
    assert_events 999
}

@test "a replacement is stored again if two moves at once have left no copy" {
    archive_events
    before_move '*.new' "rm $archive $archive.new"
    esdb-scavenge -q --erase e500 --archive="$place"
    assert_exists intervened
    assert_events 999
    assert_equal "$(find served -type f)" "$archive"
}

@test "two writers can store the same new archive" {
    before_move '*' "cp $archive*.esdb-part $archive; rm -f $archive.esdb-part"
    archive_events
    assert_exists intervened
    assert_events 1000
    assert_equal "$(find served -type f)" "$archive"
}

# When S3 fails a request for a file, rclone takes it for an empty directory, although listings name it.
@test "an archive that is listed and reads as nothing is neither missing nor damaged" {
    archive_events
    mkdir bin
    printf '#!/bin/bash\n[[ " $* " =~ \\ (cat|lsf)\\  && ${!#} = *.archive* ]] || exec %s "$@"\n' "$(command -v rclone)" >bin/rclone
    chmod +x bin/rclone
    PATH=$PWD/bin:$PATH run -6 esdb-scavenge -q --erase e500 --archive="$place"
    assert_output --partial 'is listed, but cannot be read'
    PATH=$PWD/bin:$PATH esdb-archive exists --archive "$place" a/0-998.archive
    : >"$archive"
    run -5 esdb-archive verify --archive "$place"
}

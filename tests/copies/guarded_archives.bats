#!/usr/bin/env bats
# Archives hold the only copy of their events, so checks, backups and restores guard them like segments.
load ../lib/load
load ../retention/counted

# Archives versions 0..9 and 10..19 of the stream a, and leaves 10 events in the log.
archive_twice() {
    put a 1 30
    scavenge --archive --keep 20 a
    scavenge --archive --keep 10 a
}

spoil() {
    printf XXXX | dd of="$1" bs=1 seek=200 conv=notrunc status=none
}

teardown() {
    [ -z "${follower-}" ] || kill -KILL "$follower"
}

has_no_lag() {
    esdb-stat --json | jq_true '.backups[0].lag == 0' >/dev/null
}

# assert_restores BACKUP COUNT
assert_restores() {
    rm -rf r
    esdb-backup restore -q "$1" r
    esdb-verify -q r
    run -0 esdb-read -S r a --with-archive --count
    assert_output "$2"
}

# bats test_tags=quick
@test "verification names a lost or damaged archive until it is put back or given up" {
    archive_twice
    mv s/archive/a/0-9.archive saved
    run -5 esdb-verify
    assert_line --partial 'damage: a/0-9.archive: is missing'
    run -5 esdb-archive verify -q
    assert_line --partial 'a/0-9.archive: is missing'
    assert_line --partial 'esdb-archive delete KEY'
    cp saved s/archive/a/0-9.archive
    esdb-verify
    spoil s/archive/a/0-9.archive
    run -5 esdb-verify
    assert_line --regexp '^damage: .*a/0-9.archive'

    rm s/archive/a/0-9.archive
    esdb-archive delete a/0-99.archive
    esdb-verify
    esdb-archive verify
    run -4 esdb-archive delete a/0-9.archive
    rm s/archive/a/10-19.archive # it was within that key, but not lost then
    run -5 esdb-verify
}

@test "what was erased, truncated or permanently deleted is not missing, and leaves both kinds of backup" {
    archive_twice
    put b 1 3
    scavenge --archive --keep 1 b
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    esdb-scavenge -q --erase a-20
    esdb-stream delete --hard --confirm=b b
    esdb-stream truncate --before 10 a
    scavenge
    rm s/archive/a/0-9.archive
    for command in 'esdb-verify' 'esdb-backup backup' 'esdb-backup --follow --once target'; do
        run -0 $command -q
        assert_output ''
    done
    assert_restores target 19
    assert_equal "$(find backup r -name '*.archive' | paste -sd ' ')" 'backup/archive/a/10-18.archive r/archive/a/10-18.archive'
}

@test "a command that only the log names is not run, and does not hide the loss of an own archive" {
    mkdir -p far/a
    # shellcheck disable=SC2016 # the script's own arguments
    echo 'touch ran; cd far || exit 1
          case $1 in put) cat >"$2" ;; get | exists) cat "$2" 2>&- || exit 4 ;; list) ls a/* ;; esac' >place
    put a 1 30
    scavenge --archive='exec:sh place' --keep 20 a
    for keep in $(seq 19 -1 10); do scavenge --archive --keep "$keep" a; done
    esdb-scavenge -q --erase a-30 --archive='exec:sh place' # compacts the records that a summary has replaced
    rm ran
    run -9 esdb-backup backup
    esdb-backup -q --no-archive backup
    for command in esdb-verify 'esdb-archive verify' 'esdb-backup --verify backup'; do
        run -0 $command
        assert_output --partial 'not checked'
    done
    run -4 esdb-archive delete a/0-9.archive
    [ ! -e ran ]
    run -0 esdb-archive verify --archive='exec:sh place'
    refute_output --partial 'not checked'
    rm s/archive/a/10-10.archive
    run -5 esdb-verify
    assert_line --partial 'a/10-10.archive: is missing'
    assert_line --partial '1 damaged'
}

@test "a configured place that is gone is not empty, and can be given up and used again" {
    put a 1 30
    scavenge --archive=cold --keep 20 a
    scavenge --archive --keep 10 a
    echo "defaults: {retention: {archive: $PWD/cold}}" >config.yaml
    run -3 esdb-archive delete --lost --archive cold
    run -4 esdb-archive delete --lost --archive other
    run -2 esdb-archive delete --lost
    rm -r cold/a
    ESDB_CONFIG=config.yaml run -5 esdb-verify
    rmdir cold
    ESDB_CONFIG=config.yaml run -6 esdb-verify
    run -9 esdb-scavenge -q --erase a-30

    mv s/archive/a/10-19.archive saved
    esdb-archive delete --lost --archive cold
    run -5 esdb-verify # that one was not in the place
    mv saved s/archive/a/10-19.archive
    ESDB_CONFIG=config.yaml run -0 esdb-verify -q
    assert_output ''
    scavenge

    scavenge --archive=cold --keep 5 a
    run -0 esdb-archive verify
    assert_output --partial a/20-23.archive
    rm -r cold/a
    esdb-archive delete --lost a/20-29.archive
    esdb-archive verify --archive cold
}

@test "directories and tar files include archives, even those with the longest keys" {
    local name
    name=$(printf '%%%.0s' $(seq 200))
    archive_twice
    esdb-append -q -t T --no-data "$name"
    scavenge --archive --keep 0 "$name"
    esdb-backup -q backup
    ln backup/archive/a/0-9.archive first
    esdb-backup -q backup
    [ first -ef backup/archive/a/0-9.archive ]
    [ ! -e .backup.esdb-new ]
    esdb-backup -q --tar b.tar --name unpacked
    tar -xf b.tar
    for backup in backup unpacked; do
        esdb-backup --verify $backup
        assert_restores $backup 30
        diff -r s/archive r/archive
    done
    touch backup/archive/a/notes
    run -2 esdb-backup backup
    assert_output --partial "holds 'archive/a/notes'"
}

@test "both kinds of backup keep their good copies and take new events, until the archives are given up" {
    archive_twice
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    spoil s/archive/a/0-9.archive
    rm s/archive/a/10-19.archive
    for count in 31 32; do
        put a $count $count
        for how in backup '--follow --once --keep 0 target'; do
            # shellcheck disable=SC2086 # several words
            run -0 esdb-backup -q $how
            assert_line --partial 'a/10-19.archive: is missing or unreadable; the backup keeps its earlier copy'
            assert_restores "${how##* }" $count
        done
    done
    esdb-archive delete a/0-9.archive a/10-19.archive
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    assert_restores backup 12
    assert_restores target 12
}

@test "a kept copy does not bring back an event that was erased since" {
    archive_twice
    esdb-backup -q backup
    esdb-scavenge -q --erase a-5
    rm s/archive/a/0-9.archive
    run -0 esdb-backup -q backup
    assert_output --partial 'may hold events that were erased since'
    assert_restores backup 29
    esdb-archive verify -S r a/0-9.archive | jq_true '.count == 9'
}

@test "without a good copy, the log is backed up, restored and salvaged with status 9" {
    archive_twice
    spoil s/archive/a/0-9.archive
    for how in backup '--follow --once target' '--tar b.tar.zst --compress --name unpacked' '-S s --verify target'; do
        # shellcheck disable=SC2086 # several words
        run -9 esdb-backup -q $how
        assert_line --partial 'the backup lacks the archive a/0-9.archive'
    done
    run -5 esdb-backup --verify backup
    zstd -dc b.tar.zst | tar -x
    for how in backup target unpacked '--salvage s'; do
        rm -rf r
        # shellcheck disable=SC2086 # several words
        run -9 esdb-backup restore -q $how r
        assert_line --partial 'a/0-9.archive: is missing'
        run -0 esdb-read -S r a --with-archive --versions 10.. --count
        assert_output 20
    done
}

@test "versions that were lost before a salvage are not expected in archives" {
    local log=s/log/0000000000000001.log
    for n in 0 1 2 3 4 5; do esdb-append -q -t T -d x=mark$n a; done
    for n in 0 3; do
        printf X | dd of=$log bs=1 seek="$(grep -abo mark$n $log | cut -d: -f1)" conv=notrunc status=none
    done
    run -9 esdb-backup restore -q --salvage s salvaged
    scavenge -S salvaged --archive --before-version 4 a
    assert_restores salvaged 4
    rm salvaged/archive/a/1-2.archive
    run -5 esdb-verify salvaged
}

@test "an archive that a backup has lost is reported, and copied again by the next run" {
    archive_twice
    esdb-backup -q backup
    for harm in spoil rm; do
        $harm backup/archive/a/0-9.archive
        run -5 esdb-backup --verify backup
        run -9 esdb-backup restore -q backup $harm
        esdb-backup -q backup
        assert_restores backup 30
    done
}

@test "restore --to leaves out a later archive whose earlier events are in the log" {
    put a 1 7
    scavenge --archive --no-compact --keep 1 a
    esdb-backup restore -q --to pos:3 s r
    [ ! -e r/archive ]
    run -0 esdb-read -S r a --with-archive --count
    assert_output 4
}

@test "restore --to cuts a later archive whose earlier events have left the log" {
    put a 1 1500
    put b 1 1
    put a 1501 3000
    scavenge --archive --keep 1 a
    run -0 esdb-backup restore -q --to pos:1500 s r
    esdb-archive verify -S r | jq_true '.key == "a/0-1499.archive" and .own'
    ESDB_STORE=r put a 5001 5003
    scavenge -S r --archive --keep 1 a
    esdb-verify -q r
    run -0 esdb-read -S r a --with-archive --count
    assert_output 1503
}

@test "a backup has the features that the store gains while it is made" {
    put a 1 20000
    mkfifo pipe
    esdb-backup --tar - --name unpacked >pipe 3>&- &
    local backup=$!
    {
        dd bs=1 count=1 status=none
        sed -i 's/^features_required: .*/features_required: 16/' s/store.yaml
        cat
    } <pipe | tar -x
    wait $backup
    grep -E '^features_required: (16|0x0*10)$' unpacked/store.yaml
}

# bats test_tags=quick
@test "list refuses filters, because it selects only by stream" {
    archive_twice
    run -2 esdb-archive list a --type U
    assert_output --partial 'list selects only by stream, unlike read, and cannot be used with --type'
    run -2 esdb-archive list a --since 2020-01-01
}

# bats test_tags=quick
@test "deleting an archive gives up only the versions that no other one has" {
    put a 1 30
    cp -a s twin
    scavenge -S twin --archive=ext --keep 10 a
    scavenge --archive --keep 20 a
    scavenge --archive --keep 10 a
    rm s/archive/a/10-19.archive
    esdb-archive delete --archive ext a/0-19.archive
    esdb-verify -q
    rm s/archive/a/0-9.archive
    run -5 esdb-verify
    assert_line --partial 'a/0-9.archive: is missing'
}

# bats test_tags=quick
@test "a deletion that is not permitted gives nothing up" {
    local unprivileged=()
    [ "$(id -u)" -ne 0 ] || unprivileged=(setpriv --bounding-set=-dac_override)
    archive_twice
    chmod a-w s/archive/a
    run "${unprivileged[@]}" esdb-archive delete a/0-9.archive
    chmod u+w s/archive/a
    assert_failure
    assert_output --partial 'Permission denied'
    rm s/archive/a/0-9.archive
    run -5 esdb-verify
}

@test "backups keep their copy of a damaged archive that was once given up" {
    archive_twice
    mv s/archive/a/0-9.archive saved
    esdb-archive delete a/0-9.archive
    mv saved s/archive/a/0-9.archive
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    spoil s/archive/a/0-9.archive
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    assert_restores backup 30
    assert_restores target 30
}

@test "an archive of a fork does not pass for the store's own" {
    put a 1 2
    esdb-backup restore -q s fork
    ESDB_STORE=fork put a 103 130
    scavenge -S fork --archive --keep 20 a
    put a 3 30
    scavenge --archive --keep 20 a
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    cp fork/archive/a/0-9.archive s/archive/a
    run -5 esdb-verify
    assert_line --partial 'a/0-9.archive: belongs to another history'
    run -5 esdb-archive verify
    for how in backup '--follow --once target'; do
        # shellcheck disable=SC2086 # several words
        run -0 esdb-backup -q $how
        assert_line --partial 'keeps its earlier copy'
        assert_restores "${how##* }" 30
    done
    run -9 esdb-backup restore -q s copy
    run -9 esdb-read -S copy a --with-archive
    refute_output --partial '"a-103"'

    cp backup/archive/a/0-9.archive fork/archive/a
    run -5 esdb-verify fork
}

@test "an ancestor's archive that spans the fork raises no alarm" {
    put a 1 5
    esdb-backup restore -q s fork
    put a 6 30
    scavenge --archive --keep 20 a
    ESDB_STORE=fork put a 106 130
    scavenge -S fork --archive --keep 10 a
    cp s/archive/a/0-9.archive fork/archive/a
    for command in 'esdb-verify fork' 'esdb-backup -S fork backup' 'esdb-backup restore backup r' 'esdb-verify r'; do
        run -0 $command -q
        refute_output --partial archive
    done
}

@test "the loss of a later archive that restore --to has taken is noticed" {
    esdb-backup restore -q s restored
    for store in s restored; do
        export ESDB_STORE=$store
        put a 1 15
        put kept 1 1
        put a 16 30
        scavenge --archive --keep 20 a
        scavenge --archive --keep 10 a
        put b 1 1
        esdb-scavenge -q --erase b-1 # compacts the log
        for last in 15 30; do
            rm -rf r
            run -0 esdb-backup restore -q --to pos:$last $store r
            esdb-verify -q r
            run -0 esdb-read -S r a --with-archive --count
            assert_output $last
            rm r/archive/a/*
            run -5 esdb-verify r
            assert_line --partial 'a/0-9.archive: is missing'
            assert_line --regexp 'a/10-1[49].archive: is missing'
        done
    done
}

# bats test_tags=quick
@test "a restore can be repeated after one that was killed and left its caches" {
    archive_twice
    mkdir -p .r.esdb-new/tables
    touch .r.esdb-new/tables/{archives,archives-0123456789abcdef,archived,unexpired,tree,.{archived,unexpired,tree}.tmp}
    assert_restores s 30
    [ ! -e .r.esdb-new ]
}

@test "a restore that lacks both an archive and the end of the log reports both" {
    archive_twice
    rm s/archive/a/0-9.archive
    esdb-backup -q --follow --interval 10ms target 2>said 3>&- &
    follower=$!
    wait_for 60 has_no_lag
    put a 31 32
    wait_for 60 has_no_lag
    kill -KILL $follower
    wait $follower || follower=''
    local recent=(target/recent/*)
    truncate -s 10 "${recent[-1]}"
    run -9 esdb-backup restore -q target r
    assert_line --partial 'restored without some archived events'
    assert_line --partial 'is incomplete; restored up to position'
}

#!/usr/bin/env bats
# esdb-backup restore --archive: archives that a directory outside the new store has are left there.
# shellcheck disable=SC2016 # the names of system streams
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    mkdir cold
    esdb-stream set --archive="$PWD/cold" a
    printf '{"event_id":"e%s","event_type":"A","data":1}\n' {0..4} | esdb-append -q --batch 1 a
    esdb-append -q -t A --no-data b
    printf '{"event_id":"e%s","event_type":"A","data":1}\n' {5..9} | esdb-append -q --batch 1 a
    keep 7
    keep 4
    esdb-backup -q --with-archive bk
}

# keep COUNT [OPTION...]
keep() {
    esdb-scavenge -q --no-require-snapshot --keep "$@" a
}

# assert_copies NAME...: the archives in the new store.
assert_copies() {
    assert_equal "$(find new -name '*.archive' -printf '%f\n' | sort | paste -s -d ' ')" "$*"
}

assert_events() {
    esdb-read -S ./new --with-archive a --json >events
    assert_equal "$(jq -r .event_id events | paste -s -d ' ')" "$*"
}

state_of() {
    find "$1" -printf '%p %s %C@\n' | sort
}

# follow_advice WORDS: runs the commands that the restore has advised after these words.
follow_advice() {
    grep -q -E "$1,? run: " advice
    sed -n -E "s/.*$1,? run: //p" advice | bash -e
}

@test "archives stay in a directory that has survived, which is only read until it is handed over" {
    before=$(state_of cold)
    esdb-backup restore --strict --archive=cold bk new 2>advice
    assert_copies
    assert_events e{0..9}
    esdb-verify -q new
    run ! grep relocate advice
    run ! esdb-scavenge -q -S ./new --erase e1
    assert_equal "$(state_of cold)" "$before"

    follow_advice 'archive in that directory'
    esdb-scavenge -q -S ./new --erase e1
    assert_events e0 e{2..9}
    assert_not_equal "$(state_of cold)" "$before"
}

@test "a copy on a new disk is recorded, also for the archives of the store's own directory" {
    keep 2 --archive="$ESDB_STORE/archive"
    esdb-backup -q bk
    rm -r cold
    cp -a bk/archive disk
    before=$(state_of disk)
    esdb-backup restore --strict --archive=disk bk new 2>advice
    assert_equal "$(state_of disk)" "$before"
    assert_copies
    assert_events e{0..9}

    follow_advice 'is lost'
    follow_advice 'archive in that directory'
    esdb-verify -q --strict new
    run -0 esdb-backup -q --strict -S ./new plain
    assert_output ''
    esdb-backup -q --strict -S ./new --with-archive again
    esdb-scavenge -q -S ./new --erase e7
    assert_events e{0..6} e8 e9
}

@test "the advice hands a new disk over in place of the configured directory" {
    echo "defaults: {retention: {archive: $PWD/cold}}" >config.yaml
    rm -r cold
    cp -a bk/archive disk
    ESDB_CONFIG=$PWD/config.yaml esdb-backup restore --archive=disk bk new 2>advice
    assert_file_contains advice 'keep that directory'
    follow_advice 'is lost'
    follow_advice 'change that setting, and'
    assert_silent esdb-scavenge -q -S ./new --erase e1
}

@test "an archive goes into the store if the directory's file is missing, or differs in one byte" {
    keep 2
    esdb-backup -q bk
    rm cold/a/0-2.archive
    chmod u+w cold/a/3-5.archive
    byte=$(od -An -tu1 -j40 -N1 cold/a/3-5.archive)
    printf '%b' "\\0$(printf %o $((byte ^ 1)))" | dd of=cold/a/3-5.archive bs=1 seek=40 conv=notrunc status=none
    mv cold disk
    esdb-backup restore -q --archive=disk bk new
    assert_copies 0-2.archive 3-5.archive
    assert_events e{0..9}
}

@test "a directory without archives is named, and is not recorded" {
    mkdir empty
    run -0 esdb-backup restore -q --archive=empty bk new
    assert_output --partial 'no archive was left out'
    assert_copies 0-2.archive 3-5.archive
    esdb-read -S ./new --system '$archives' --json >records
    run -1 grep /empty records
}

@test "an archive that --to cuts goes into the store" {
    position=$(esdb-read b --json | jq .position)
    # Compaction takes the archived events out of the log.
    head -c 70000 /dev/zero | tr '\0' x | esdb-append -q --lines -t A filler
    esdb-append -q -t A --no-data filler
    esdb-scavenge -q
    esdb-backup -q bk
    mv cold disk
    esdb-backup restore -q --to "pos:$position" --archive=disk bk new
    assert_events e{0..4}
    assert_copies 3-4.archive
}

@test "an archive that needs an erasure goes into the store, and the erasure waits for the directory" {
    cp -a cold disk
    esdb-scavenge -q --erase e4
    rm -r cold
    before=$(state_of disk)
    esdb-backup restore --erasures store --archive=disk bk new 2>advice
    assert_copies 3-5.archive
    assert_events e{0..3} e{5..9}
    follow_advice 'is lost'
    run -9 esdb-scavenge -q -S ./new
    assert_output --partial "not examined: archives in $PWD/disk"
    assert_equal "$(state_of disk)" "$before"

    follow_advice 'archive in that directory'
    esdb-scavenge -q -S ./new
    run ! cmp -s disk/a/3-5.archive bk/archive/a/3-5.archive
}

@test "a restore repeats the erasure of an event that the directory still has" {
    esdb-scavenge -q --erase e1
    cp -a bk/archive disk
    run -0 esdb-backup restore -q --archive=disk bk new
    assert_copies 0-2.archive
    assert_output --partial 'repeated 1 later erasure'

    esdb-backup -q bk
    run -0 esdb-backup restore -q --archive=cold bk other
    refute_output --partial repeated
}

@test "an archive that has already lost its erased event is left out" {
    esdb-scavenge -q --erase e4
    esdb-backup -q bk
    esdb-backup restore -q --archive=cold bk new
    assert_copies
    assert_events e{0..3} e{5..9}
}

@test "an unfinished erasure reaches an archive that would be left out, and waits for the directory" {
    mv cold disk
    run ! esdb-scavenge -q --erase e4
    esdb-backup restore --erasures store --archive=disk bk new 2>advice
    assert_copies 3-5.archive
    assert_events e{0..3} e{5..9}
    follow_advice 'is lost'
    run -9 esdb-scavenge -q -S ./new
    follow_advice 'archive in that directory'
    esdb-scavenge -q -S ./new
    run ! cmp -s disk/a/3-5.archive bk/archive/a/3-5.archive
}

@test "the archives of a stream that was deleted permanently stay out of the store" {
    cp -a cold disk
    esdb-stream delete --hard --confirm a a
    esdb-backup restore -q --erasures store --archive=disk bk new
    assert_copies
    run -9 esdb-scavenge -q -S ./new
    [ -f disk/a/0-2.archive ]
}

@test "a backup without outside archives finds them in the directory to which they were moved" {
    esdb-backup -q plain
    mv cold disk
    esdb-backup restore -q --archive=disk plain new
    assert_events e{0..9}
}

@test "the option works with a tar file, a continuous backup and a salvage" {
    keep 2 --archive="$ESDB_STORE/archive"
    cp -a store/archive/a/6-7.archive cold/a/
    esdb-backup -q --with-archive --tar - --name untarred | tar -xf -
    esdb-backup -q --follow --once target
    for source in untarred target '--salvage target' '--salvage store'; do
        # shellcheck disable=SC2086 # an option and an operand
        esdb-backup restore -q --archive=cold $source new
        assert_copies
        assert_events e{0..9}
        esdb-verify -q new
        rm -r new
    done
}

@test "a command, a missing directory, and one inside the backup or the new store are refused" {
    ln -s bk/archive link
    for directory in 'exec:touch ran' '' bk bk/archive link new new/archive; do
        run -2 esdb-backup restore --archive="$directory" bk new
        assert_output --regexp ': --archive'
    done
    run -4 esdb-backup restore --archive=absent bk new
    run -2 esdb-backup --archive bk
    assert_output --partial 'finds the directories of archives'
    run -2 esdb-backup --verify --archive=cold bk
    for name in new ran absent; do [ ! -e $name ]; done
}

@test "a restore that fills the disk names the option" {
    strace -o calls true || skip 'strace does not work here'
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 run -1 strace -o calls -e trace=mkdirat -P a -e inject=mkdirat:error=ENOSPC esdb-backup restore bk new
    assert_output --regexp 'No space left.*--archive=DIR'
}

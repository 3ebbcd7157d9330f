#!/usr/bin/env bats
# Backups that include the archives in directories outside the store.
# shellcheck disable=SC2030,SC2031 # each test has its own ESDB_STORE
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
    mkdir cold
    esdb-stream set --archive="$PWD/cold" a
    add e{0..9}
    keep 4
}

add() {
    local id
    for id; do
        printf '{"event_id":"%s","event_type":"A","data":1}\n' "$id" | esdb-append -q a
    done
}

# keep COUNT [OPTION...]
keep() {
    esdb-scavenge -q --no-require-snapshot --keep "$@" a
}

backs_up_silently() {
    run -0 esdb-backup -q --strict --with-archive bk
    assert_output ''
}

assert_copies() {
    assert_equal "$(find bk -name '*.archive' -printf '%f\n' | sort | paste -s -d ' ')" "$*"
}

# assert_events STORE ID...
assert_events() {
    esdb-read -S "./$1" --with-archive a --json >events
    assert_equal "$(jq -r .event_id events | paste -s -d ' ')" "${*:2}"
}

# restores_alone ID...: the backup has these events, without any directory of archives.
restores_alone() {
    rm -rf cold colder
    esdb-backup -q --verify bk
    esdb-backup restore bk new 2>advice
    assert_events new "$@"
}

# follow_advice WORDS: runs the commands that the restore has advised after these words.
follow_advice() {
    grep -q "$1, run: " advice
    sed -n "s/.*$1, run: //p" advice | bash -e
}

@test "the backup alone restores the archives of all directories, and the advised step frees the store from them" {
    keep 3 --archive="$PWD/colder"
    keep 2 --archive="$ESDB_STORE/archive"
    before=$(find cold colder -printf '%p %C@\n')
    backs_up_silently
    assert_equal "$(find cold colder -printf '%p %C@\n')" "$before"
    restores_alone e{0..9}
    follow_advice 'is lost'
    ESDB_STORE=$PWD/new
    keep 1
    esdb-scavenge -q --erase e2
    esdb-verify -q
    assert_events new e0 e1 e{3..9}
}

@test "the advice for a rehearsal leaves the original's directory alone" {
    backs_up_silently
    esdb-backup restore bk new 2>advice
    follow_advice rehearsal
    ESDB_STORE=$PWD/new keep 1
    assert_equal "$(ls cold/a)" 0-5.archive
    assert_events new e{0..9}
}

@test "the target remembers the option, and copies no unchanged or moved archive again" {
    backs_up_silently
    ln bk/archive/a/0-5.archive first
    keep 2
    run -0 esdb-backup bk
    assert_copies 0-5.archive 6-7.archive
    ESDB_LIBEXEC=$PWD/nothing backs_up_silently # nothing is even unpacked
    cp -r cold colder
    rm -r cold
    esdb-archive relocate "$PWD/cold" "$PWD/colder"
    backs_up_silently
    [ first -ef bk/archive/a/0-5.archive ]
}

@test "a tar archive includes them, and other forms are refused" {
    run -2 esdb-backup --with-archive=cold bk
    esdb-backup --with-archive --tar - --name bk | tar -xf -
    restores_alone e{0..9}
}

@test "an earlier copy stays while the archive is away or damaged, and goes when it is deleted" {
    backs_up_silently
    mv cold away
    run -0 esdb-backup -q bk
    assert_output --partial 'keeps its earlier one of a/0-5.archive'
    cp -r away cold
    truncate -s 100 cold/a/0-5.archive
    run -0 esdb-backup -q bk
    cmp away/a/0-5.archive bk/archive/a/0-5.archive
    run -9 esdb-backup -q --with-archive other
    assert_output --partial "not backed up from $PWD/cold: a/0-5.archive"
    cp away/a/0-5.archive cold/a
    esdb-archive delete --archive="$PWD/cold" a/0-5.archive
    backs_up_silently
    assert_copies
}

@test "a deleted stream keeps its copies, so that it can be brought back" {
    esdb-stream delete a
    backs_up_silently
    assert_copies 0-5.archive
}

@test "a damaged copy is replaced" {
    backs_up_silently
    truncate -s 100 bk/archive/a/0-5.archive
    backs_up_silently
    restores_alone e{0..9}
}

@test "archives behind a command give status 9, which --no-archive ends" {
    mkdir colder
    cat >remote <<END
#!/bin/sh
touch '$PWD/called'
cd '$PWD/colder' || exit
case \$1 in
put) mkdir -p a && cat >"\$2" ;;
get) cat "\$2" || exit 4 ;;
list) find . -type f -printf '%P\n' ;;
esac
END
    chmod +x remote
    keep 2 --archive="exec:$PWD/remote"
    rm called
    run -9 esdb-backup -q --with-archive bk
    assert_output --partial 'lacks the archive a/6-7.archive'
    assert_output --partial 'leave them out with --no-archive'
    refute_output --partial -- --lost
    assert_copies 0-5.archive
    esdb-backup -q --strict --no-archive other
    [ ! -e called ]
}

@test "an archive that is lost from the store's own directory brings no advice about tapes" {
    keep 2 --archive="$ESDB_STORE/archive"
    rm "$ESDB_STORE/archive/a/6-7.archive"
    run -9 esdb-backup -q --with-archive bk
    assert_output --partial 'run esdb-verify'
    refute_output --partial tape
}

@test "another store's file with the same name is skipped" {
    mv cold away
    (
        esdb-init other
        ESDB_STORE=$PWD/other
        add x{0..9}
        keep 4 --archive="$PWD/cold"
    )
    run -9 esdb-backup -q --with-archive bk
    assert_copies
}

@test "a rewritten archive replaces its copy, and an older file does not replace that" {
    backs_up_silently
    cp -r cold older
    esdb-scavenge -q --erase e2
    backs_up_silently
    cmp cold/a/0-5.archive bk/archive/a/0-5.archive
    esdb-scavenge -q --erase e0
    backs_up_silently
    mv cold/a/1-5.archive current
    cp older/a/0-5.archive cold/a
    run -0 esdb-backup -q bk
    assert_copies 1-5.archive
    run -9 esdb-backup -q --with-archive other
    assert_output --partial incomplete-erasure
}

@test "erased data in the log gets a warning that keeps the status, and its advice works" {
    esdb-append -q -t A --data-json '"Elm Street"' customer
    esdb-stream delete --hard --confirm customer customer
    for target in bk --tar=bk.tar; do
        run -0 esdb-backup -q --strict --with-archive "$target"
        assert_output --regexp 'may hold erased data.* --compact-only, .*\[remaining-copies\]'
    done
    run -0 esdb-backup -q bk # the target remembers the option
    assert_output --partial remaining-copies
    run -0 esdb-backup -q --no-archive plain
    assert_output ''
    esdb-scavenge -q --compact-only
    backs_up_silently
    run -1 grep -rl 'Elm Street' bk
}

@test "a kept copy with an erased event gives status 9" {
    backs_up_silently
    esdb-scavenge -q --erase e2
    mv cold away
    run -9 esdb-backup -q bk
    run -9 esdb-backup -q bk
    assert_output --partial incomplete-erasure
    restores_alone e0 e1 e{3..9}
}

@test "an erasure that has missed the directory gives status 9 until it is finished" {
    backs_up_silently
    mv cold away
    run ! esdb-scavenge -q --erase e2
    run -9 esdb-backup -q bk
    mv away cold
    run -9 esdb-backup -q bk
    assert_output --partial incomplete-erasure
    esdb-scavenge -q
    backs_up_silently
    cmp cold/a/0-5.archive bk/archive/a/0-5.archive
}

# fork_inside_archive [OPTION]: goes on with a store that was restored to the time of e12, which is in the middle of the original's archive 6-14.
fork_inside_archive() {
    add e{10..12}
    events 1 marker | esdb-append -q
    position=$(esdb-read marker --jq .position)
    add e{13..15}
    events 1000 filler | esdb-append -q --batch 100 # so that the scavenge compacts the segment
    keep 1
    esdb-backup -q "${1:---no-archive}" plain
    esdb-backup -q restore --to "pos:$position" plain fork
    ESDB_STORE=$PWD/fork
    mkdir colder
    esdb-stream set --archive="$PWD/colder" a
    add f{0..3}
}

@test "an inherited archive that spans a fork brings in no event of the other history" {
    fork_inside_archive
    backs_up_silently
    assert_copies 0-5.archive 6-14.archive
    ln bk/archive/a/6-14.archive first
    keep 1
    backs_up_silently
    [ first -ef bk/archive/a/6-14.archive ]
    restores_alone e{0..12} f{0..3}
    follow_advice 'is lost'
    assert_events new e{0..12} f{0..3}
    esdb-verify -q ./new
    esdb-doctor -q --deep ./new
    esdb-backup -q --strict -S ./new again
}

@test "a restore to a time cuts the backup's copy of such an archive, and the next backup prefers that part" {
    fork_inside_archive --with-archive
    keep 1
    backs_up_silently
    assert_copies 0-5.archive 13-15.archive 6-12.archive
    restores_alone e{0..12} f{0..3}
}

@test "a restore to a time before the fork cuts an inherited archive, and its versions go on from there" {
    time=$(esdb-read a --id e8 --jq .epoch_us)
    fork_inside_archive
    backs_up_silently
    rm -r cold colder
    esdb-backup restore --to "$time" bk new 2>advice
    assert_events new e{0..8}
    follow_advice 'is lost'
    ESDB_STORE=$PWD/new
    add g0 g1
    assert_equal "$(esdb-read a --id g0 --jq .version)" 9
    keep 1
    assert_events new e{0..8} g0 g1
    esdb-verify -q
}

@test "events that a restore to a time has dropped do not return with a second restore to that time" {
    time=$(esdb-read a --id e8 --jq .epoch_us)
    fork_inside_archive
    esdb-backup -q restore --to "$time" plain earlier
    ESDB_STORE=$PWD/earlier
    esdb-stream set --archive="$PWD/colder" a
    add g{0..3}
    keep 1
    backs_up_silently
    rm -r cold colder
    esdb-backup -q restore --to "$time" bk new
    assert_events new e{0..8}
}

@test "versions that a restore has skipped are not missed" {
    for _ in {1..12}; do printf '%020000d\n' 0 | esdb-append -q --lines -t A a; done
    position=$(esdb-read a --versions 12 --jq .position)
    events 1000 filler | esdb-append -q --batch 100
    keep 1
    esdb-backup -q restore --to "pos:$position" "$ESDB_STORE" fork
    ESDB_STORE=$PWD/fork
    add f0 f1
    assert [ "$(esdb-read a --id f0 --jq .version)" -gt 13 ]
    keep 1 --archive="$PWD/cold"
    mapfile -t ids < <(esdb-read a --with-archive --json | jq -r .event_id)
    backs_up_silently
    restores_alone "${ids[@]}"
    follow_advice 'is lost'
    assert_events new "${ids[@]}"
    esdb-verify -q ./new
    esdb-backup -q --strict -S ./new again
}

@test "a repair leaves an inherited archive where it is, and brings it back if it is lost" {
    fork_inside_archive
    backs_up_silently
    run -0 esdb-verify -q --repair --from-backup bk
    refute_output --partial 'not repaired'
    rm cold/a/6-14.archive
    esdb-verify -q --repair --from-backup bk
    assert_events fork e{0..12} f{0..3}
}

@test "an inherited archive does not hide that the store's own is lost" {
    fork_inside_archive
    keep 3
    rm colder/a/*
    run -9 esdb-backup -q --with-archive bk
    run -9 esdb-backup -q --verify bk
    run -9 esdb-backup -q restore bk new
}

@test "a repair takes only what no directory has" {
    keep 2
    backs_up_silently
    rm cold/a/6-7.archive
    esdb-verify -q --repair --from-backup bk
    assert_equal "$(ls "$ESDB_STORE/archive/a")" 6-7.archive
    assert_equal "$(ls cold/a)" 0-5.archive
}

@test "the doctor's advice brings back an archive that is damaged outside the store" {
    backs_up_silently
    truncate -s 100 cold/a/0-5.archive
    run -5 esdb-verify -q
    refute_output --partial 'move it away'
    run ! esdb-doctor --deep --backup bk
    eval "$(grep -o 'esdb-verify --repair.*' <<<"$output")" || true # the damaged file is still there
    run ! esdb-doctor --deep --backup bk
    assert_output --partial 'Move the file out'
    run -5 esdb-verify -q
    assert_output --regexp 'cold/a/0-5.archive: .*move it away'
    rm cold/a/0-5.archive
    esdb-verify -q
}

@test "the doctor notes a stream with archives and a limit, but no archive policy" {
    printf '{"event_type":"A"}\n%.0s' 1 2 3 | esdb-append -q b
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive="$PWD/cold" b
    esdb-stream set --max-count 100 a
    run -0 esdb-doctor
    refute_output --partial 'no archive policy'
    esdb-stream set --max-count 100 'b*'
    run -0 esdb-doctor
    assert_output --partial 'b has archives and a limit, but no archive policy'
    run -0 esdb-doctor -q
    assert_output ''
    esdb-stream set --archive="$PWD/cold" 'b*'
    run -0 esdb-doctor
    refute_output --partial 'no archive policy'
}

@test "the advice for a lost directory also works if all archives have expired" {
    esdb-archive delete -q --before tomorrow a
    backs_up_silently
    rm -r cold
    esdb-backup restore bk new 2>advice
    follow_advice 'is lost'
    ESDB_STORE=$PWD/new keep 1
    esdb-verify -q ./new
}

@test "a repair warns before it takes a directory for lost" {
    backs_up_silently
    mv cold away
    run esdb-verify -q --repair --from-backup bk
    assert_line --index 0 --regexp "warning: .*count as lost.*$PWD/cold"
    assert_events store e{0..9}
}

@test "the earlier backup is kept, once, if its log has the events of a lost archive" {
    backs_up_silently
    keep 1
    rm cold/a/6-8.archive
    run -9 esdb-backup -q bk/
    assert_output --partial 'kept as bk.kept-1'
    run -9 esdb-backup -q bk
    assert_not_exists bk.kept-2
    esdb-backup -q restore bk.kept-1 new
    assert_events new e{0..9}
}

@test "a tar file that lacks archives does not overwrite the earlier one" {
    esdb-backup -q --with-archive --tar bk.tar --name bk
    rm -r cold
    run -9 esdb-backup -q --with-archive --tar bk.tar
    run -9 esdb-backup -q --with-archive --tar first.tar
    tar -xf bk.tar.kept-1
    restores_alone e{0..9}
}

back_up_tar() {
    run "-$1" esdb-backup -q --with-archive --tar bk.tar --name bk --compress
}

# back_up_both STATUS: to the directory bk, and to the file bk.tar.
back_up_both() {
    run "-$1" esdb-backup -q --with-archive bk
    back_up_tar "$1"
}

seal_and_compact() {
    printf '%033000d\n' 0 0 0 | esdb-append -q --batch 1 --lines -t A filler
    esdb-scavenge -q --compact-only
}

assert_kept() {
    assert_equal "$(find . -maxdepth 1 -name '*.kept-*' -printf '%f\n' | sort | paste -s -d ' ')" "$*"
}

@test "an earlier backup that has none of the lacking events is replaced" {
    keep 0
    seal_and_compact
    back_up_both 0
    add e10 e11
    keep 0
    rm cold/a/10-11.archive
    back_up_both 9
    assert_kept
}

@test "while archives are away, only the last tar file that has them is kept, and it stays" {
    back_up_tar 0
    cp bk.tar complete
    mv cold away
    for _ in 1 2 3; do
        events 1 other | esdb-append -q
        back_up_tar 9
    done
    mv away cold
    back_up_tar 0
    assert_kept bk.tar.kept-1
    cmp complete bk.tar.kept-1
}

@test "the archives of a stream with a long name count when a tar file is replaced" {
    local name
    name=$(printf 'b%.0s' {1..120})
    events 3 "$name" | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive="$PWD/cold" "$name"
    back_up_tar 0
    mv cold/a away
    back_up_tar 9
    rm bk.tar.kept-1
    back_up_tar 9
    assert_kept
    rm -r cold/b*
    back_up_tar 9
    assert_kept bk.tar.kept-1
}

@test "an earlier backup is kept if its log shows one of the lacking events" {
    keep 1
    back_up_both 0
    add e10 e11
    keep 1
    rm cold/a/9-10.archive
    back_up_both 9
    assert_kept bk.kept-1 bk.tar.kept-1
    tar -xf bk.tar.kept-1 --one-top-level=unpacked
    esdb-backup -q restore unpacked/bk new
    assert_events new e{0..9}
}

@test "an earlier backup is kept once compaction has left it with the only copy of hidden events" {
    events 3 b | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive="$PWD/cold" b
    rm -r cold/b
    back_up_both 9
    back_up_both 9
    assert_kept
    seal_and_compact
    back_up_both 9
    assert_kept bk.kept-1 bk.tar.kept-1
}

@test "an earlier backup that is too damaged to search is kept" {
    keep 0
    esdb-backup -q --with-archive --copy bk
    back_up_tar 0
    add e10 e11
    keep 0
    rm cold/a/10-11.archive
    chmod u+w bk/log/*.log
    truncate -s -8 bk/log/*.log
    truncate -s 500 bk.tar
    back_up_both 9
    assert_kept bk.kept-1 bk.tar.kept-1
}

@test "a check of the backup names an outside directory only if the backup needs it" {
    esdb-backup -q --no-archive bk
    run -0 esdb-backup -q --verify bk
    assert_output --partial 'not checked'
    backs_up_silently
    run -0 esdb-backup -q --verify bk
    assert_output ''
}

@test "inherited archives of skipped versions are neither damage nor missed after a restore to a time" {
    for _ in {1..10}; do
        printf '%033000d\n' 0 0 0 0 | esdb-append -q --batch 1 --lines -t A a
        events 1 marker | esdb-append -q
        seq 2 | esdb-append -q --batch 1 --lines -t A a
        keep 1
    done
    esdb-backup -q restore --to "pos:$(esdb-read marker --versions 5 --jq .position)" "$ESDB_STORE" first
    esdb-backup -q restore --to "pos:$(esdb-read marker --versions 2 --jq .position)" first fork
    ESDB_STORE=$PWD/fork
    add f0 f1
    backs_up_silently
    rm -r cold
    esdb-backup restore --to "pos:$(esdb-read a --id f0 --jq .position)" bk new 2>advice
    follow_advice 'is lost'
    esdb-verify -q ./new
    run -0 esdb-read -S ./new a --with-archive --count
    assert_output 27

    # This restore ends before the record of the skipped versions, and has to skip them again.
    esdb-backup restore --to "pos:$(esdb-read marker --versions 2 --jq .position)" bk earlier 2>advice
    run -0 esdb-read -S ./earlier a --with-archive --count
    assert_output 26
    follow_advice 'is lost'
    esdb-verify -q ./earlier
}

@test "an archive that readers still get is backed up, although the log says that it was deleted" {
    cp -p cold/a/0-5.archive .
    esdb-archive delete -q a/0-5.archive
    install -D -m 444 0-5.archive cold/a/0-5.archive
    assert_events store e{0..9}
    backs_up_silently
    restores_alone e{0..9}
    backs_up_silently
    assert_copies
}

@test "the doctor's advice frees a restored store from a directory that is lost" {
    backs_up_silently
    restores_alone e{0..9}
    run -9 esdb-doctor -S new
    eval "$(sed -n -E 's/.*run (esdb-archive relocate .*) NEW\. .* NEW is (.*)\.$/\1 \2/p' <<<"$output")"
    esdb-doctor -S new
}

@test "a backup does not map archives, which some file systems cannot" {
    head -c 200000 /dev/urandom | base64 -w 20000 | esdb-append -q --batch 1 --lines -t A b
    esdb-scavenge -q --no-require-snapshot --keep 0 --archive="$PWD/cold" b
    for target in other --tar=bk.tar; do
        ASAN_OPTIONS=detect_leaks=0 strace -f -y -o calls -e trace=mmap,pread64 esdb-backup -q --with-archive "$target"
        grep -q 'pread64.*/cold/b/' calls
        run -1 grep 'mmap.*/cold/.*archive' calls
    done
    tar -xf bk.tar --one-top-level=unpacked
    cmp cold/b/*.archive unpacked/store/archive/b/*.archive
    esdb-backup -q --verify unpacked/store
}

@test "a backup that lacks archives says so when it is verified or restored" {
    keep 2
    mv cold away
    back_up_both 9
    esdb-backup -q --no-archive plain
    tar -xf bk.tar --one-top-level=unpacked
    for backup in bk unpacked/bk; do
        run -9 esdb-backup --verify "$backup"
        assert_line --regexp '^incomplete: '
        assert_output --partial "$backup: the backup lacks the archive a/0-5.archive, and 1 more"
        run -9 esdb-backup -q restore "$backup" new
        assert_output --partial 'lacks the archive a/0-5.archive'
        assert_equal "$(esdb-read -S ./new a --count)" 2
        rm -rf new
    done
    run -9 esdb-backup --verify --json bk
    assert_output --partial '"ok":false'
    run -9 esdb-backup -q restore --salvage bk salvaged
    esdb-backup -q --verify plain
    esdb-backup -q restore plain new
}

@test "a restore to a time misses only the archives that the new store needs" {
    add e10 e11
    position=$(esdb-read a --id e10 --jq .position)
    keep 0
    rm cold/a/6-11.archive
    run -9 esdb-backup -q --with-archive bk
    esdb-backup -q --strict restore --to "pos:$position" bk new
    assert_events new e{0..10}
    rm cold/a/0-5.archive
    run -9 esdb-backup -q --with-archive other
    run -9 esdb-backup -q restore --to "pos:$position" other lacking
    assert_output --regexp 'lacks the archive a/0-5.archive'$'\n'
}

@test "a backup does not lack an archive that was given up" {
    rm cold/a/0-5.archive
    esdb-archive delete -q --lost a/0-5.archive
    backs_up_silently
    esdb-backup -q --strict --verify bk
    esdb-backup -q --strict restore bk new
}

@test "a backup that lacks archives does not count for --check" {
    mv cold away
    back_up_both 9
    run -9 esdb-backup --check 1h
    mv away cold
    back_up_tar 0
    esdb-backup --check 1h
}

@test "the summary counts the archives, and names the backups that were set aside" {
    keep 2
    mkdir -p disk/bk.kept-{10,2,old} disk/other.kept-1
    run -0 esdb-backup --with-archive disk/bk/
    assert_line --index 0 --regexp '^backed up: .*\), and 2 archives$'
    assert_line --index 1 --partial 'set aside: disk/bk.kept-2, '
    assert_line --index 2 --partial 'set aside: disk/bk.kept-10, '
    assert_equal "${#lines[@]}" 3
    back_up_tar 0
    rm cold/a/0-5.archive
    esdb-backup --with-archive --tar bk.tar --json >summary || true
    assert_equal "$(jq -c '[.archives, .set_aside]' summary)" '[1,["bk.tar.kept-1"]]'
}

@test "a tar file remembers the option for its own store" {
    back_up_tar 0
    for _ in 1 2; do
        run -0 esdb-backup --strict --tar bk.tar --name bk
        tar -tf bk.tar bk/archive/a/0-5.archive
    done
    esdb-init other
    esdb-backup -q -S ./other --tar bk.tar
    run -1 grep -a 'with_archive' bk.tar
}

@test "backups that version 1.3 made are restored and updated" {
    needs_release 1.3.0 esdb-backup esdb-tar
    PATH=$OLD:$PATH back_up_both 0
    esdb-backup -q --strict restore bk from-old
    assert_events from-old e{0..9}
    keep 2
    backs_up_silently
    esdb-backup -q --strict --tar bk.tar --name bk # the option is only in the manifest of the earlier file
    rm -r bk
    tar -xf bk.tar
    restores_alone e{0..9}
}

@test "a backup with --no-archive keeps an earlier one that has the store's own lost archive, once" {
    esdb-backup -q --no-archive bk
    keep 2 --archive="$ESDB_STORE/archive"
    esdb-backup -q --no-archive --tar bk.tar
    cp bk.tar complete
    rm "$ESDB_STORE/archive/a/6-7.archive"
    for _ in 1 2; do
        run -9 esdb-backup -q --tar bk.tar
        run -9 esdb-backup -q bk
    done
    assert_kept bk.kept-1 bk.tar.kept-1
    cmp complete bk.tar.kept-1
    esdb-backup --check 1h
}

@test "a deep check by the doctor names what a backup lacks, and does not take that for damage" {
    mv cold away
    run -9 esdb-backup -q --with-archive bk
    mv away cold
    run -9 esdb-doctor --deep --backup bk
    assert_output --partial 'lacks the archive a/0-5.archive'
    refute_output --partial 'mv '
    esdb-backup -q bk
    esdb-doctor -q --deep --backup bk
}

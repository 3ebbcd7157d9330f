#!/usr/bin/env bats
# Users have copied the script nightly-1.2.0 from the manual of that version, so it must go on working unchanged. So must the steps
# in docs/operating/upgrading.md for restoring from its mirror.
load ../lib/load

setup() {
    esdb_setup
    guide=$REPO/docs/operating/archives.md
    cp "$BATS_TEST_DIRNAME/nightly-1.2.0" nightly
    sed -n '/^esdb-backup restore /,/^```/{/^```/!p}' "$REPO/docs/operating/upgrading.md" >restore
    mkdir -p backups machine/{first,second,'third disk'}
    export ESDB_STORE=$PWD/machine/store
    esdb-init --segment-size 64K >/dev/null
    esdb-stream set --max-count 1 --archive=machine/first 'visit*'
    days=0
}

teardown() {
    umount "$BATS_TEST_TMPDIR/machine/first" "$BATS_TEST_TMPDIR/disk" 2>/dev/null || true
}

# Appends three events to each of two streams, and adds their ids to the file `expected`.
day() {
    days=$((days + 1))
    printf '%s\n' "day$days"-{visits,visitors}-{1,2,3} | tee -a expected |
        jq -Rc '{event_id: ., stream_id: split("-")[1], event_type: "Visited", data: {text: ("secret of " + .)}}' | esdb-append -q
}

night() {
    bash nightly backups
}

ordinary_day() {
    day
    assert_silent night
}

# While the store and its directories are out of reach, a copy of `backups` yields exactly the expected events.
assert_restorable() {
    mv machine unreachable
    mkdir elsewhere
    cp -a backups elsewhere
    run -0 env -C elsewhere ESDB_STORE="$PWD/elsewhere/store" bash -e -o pipefail ../restore
    run -0 esdb-read -S elsewhere/store --strict --with-archive 'visit*' -R --jq .event_id
    assert_output "$(cat expected)"
    run -0 esdb-verify -q --strict elsewhere/store
    rm -rf elsewhere
    mv unreachable machine
}

backups_hold() {
    find backups -type f -exec zstd -dcf {} + | grep -a "secret of $1" >/dev/null
}

@test "the backup and the mirror restore every event after a new directory, a move, an erasure and an expiry" {
    assert_silent night
    ordinary_day
    assert_restorable

    esdb-stream set --archive=machine/second 'visit*'
    ordinary_day
    assert_restorable

    mv machine/second/* 'machine/third disk'
    esdb-archive relocate -q machine/second 'machine/third disk'
    ordinary_day
    assert_restorable

    backups_hold day2-visits-1
    esdb-scavenge -q --archive=machine/first --erase day2-visits-1
    sed -i /day2-visits-1/d expected
    ordinary_day
    run -1 backups_hold day2-visits-1
    assert_restorable

    # The last event of a day is archived with those of the next.
    third_day=$(esdb-read --with-archive visits --id day3-visits-1 --jq .epoch_us)
    esdb-archive delete -q --before "$third_day" --archive=machine/first 'visit*'
    sed -i "s/-365d/$third_day/" nightly
    sed -i '/^day1-/d; /^day2-.*-[12]$/d' expected
    ordinary_day
    run -1 backups_hold day1-
    assert_restorable
}

@test "the mirror keeps the archives of a former directory that is missing or empty, and still gets new ones" {
    ordinary_day
    esdb-stream set --archive=machine/second 'visit*'
    mv machine/first away
    day
    run ! night
    assert_output --partial machine/first
    assert_restorable

    mkdir machine/first
    day
    run -5 night
    assert_restorable

    mv -T away machine/first
    assert_silent night
}

@test "nothing is lost while a disk is not mounted, whether a policy names its directory or not" {
    needs_root
    mkdir disk
    mount -t tmpfs none disk || skip 'cannot mount'
    mount --bind disk machine/first
    ordinary_day
    umount machine/first
    day
    run -6 night
    assert_restorable

    esdb-stream set --archive=machine/second 'visit*'
    day
    run -6 night
    assert_restorable

    mount --bind disk machine/first
    assert_silent night
}

@test "neither damage nor a loss reaches the mirror" {
    ordinary_day
    echo damage >machine/first/visits/0-1.archive
    day
    run -5 night
    assert_restorable

    rm -r machine/first/*
    day
    run -5 night
    assert_restorable
}

@test "the empty store of a rebuilt machine does not empty the mirror" {
    ordinary_day
    rm -rf machine
    mkdir -p machine/first
    esdb-init >/dev/null
    esdb-stream set --max-count 1 --archive=machine/first 'visit*'
    run ! night
    assert_restorable
}

@test "the mirror leaves out unfinished files and lost+found" {
    mkdir machine/first/lost+found
    touch machine/first/.unfinished
    ordinary_day
    assert_equal "$(ls -A backups/mirror)" $'visitors\nvisits'
}

@test "without a directory outside the store, the script keeps the mirror, backs up, and fails" {
    ordinary_day
    mkdir -p machine/store/archive
    mv machine/first/* machine/store/archive
    esdb-archive relocate -q machine/first machine/store/archive
    run -1 night
    assert_output --partial 'found no directory of archives outside the store'
    assert_exists backups/mirror/visits/0-1.archive
    assert_exists backups/store/archive/visits/0-1.archive
}

@test "the guide's three commands take over the script's backup, also without an archive policy" {
    ordinary_day
    esdb-stream set --no-archive 'visit*'
    sed -n '/^esdb-scavenge -q --allow-kept/,/^esdb-backup /p' "$guide" |
        sed '1,2s|$| --archive=machine/first|; s|\./backup$|backups/store|' >nightly
    ordinary_day
    assert_exists machine/first/visits/2-4.archive
    rm -r backups/mirror
    echo 'esdb-backup restore -q backups/store ./store' >restore
    assert_restorable
}

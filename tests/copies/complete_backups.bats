#!/usr/bin/env bats
# A backup has the archives outside the store, or fails until the user accepts that or another backup has their events.
# shellcheck disable=SC2154 # $stderr is set by run_split
load ../lib/load

setup() {
    esdb_setup
    new_store store --durability none
    mkdir cold disk
    esdb-stream set --max-count 1 --archive="$PWD/cold" 'order-*'
    events 5 order-1 | esdb-append -q
}

teardown() {
    [ -z "${follower-}" ] || kill -KILL "$follower" 2>/dev/null || true
    cd /
    umount "$BATS_TEST_TMPDIR/disk" 2>/dev/null || true
}

scavenge() {
    esdb-scavenge -q --no-require-snapshot
}

count_copies() {
    find "$1" -name '*.archive' | wc -l
}

archive_behind_command() {
    mkdir tape
    cat >remote <<END
#!/bin/sh
cd '$PWD/tape' || exit
case \$1 in
put) mkdir -p log && cat >"\$2" ;;
get) cat "\$2" || exit 4 ;;
list) find . -type f -printf '%P\n' ;;
esac
END
    chmod +x remote
    events 3 log | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive="exec:$PWD/remote" log
}

# bats test_tags=quick
@test "a backup without options is enough after the loss of everything else" {
    scavenge
    assert_silent esdb-backup -q --strict bk
    assert_silent esdb-backup -q --strict --tar bk.tar --name unpacked
    assert_silent esdb-backup -q --check 1h
    rm -r store cold
    tar -xf bk.tar
    for backup in bk unpacked; do
        assert_silent esdb-backup -q --strict --verify $backup
        assert_silent esdb-backup -q --strict restore $backup from-$backup
        assert_equal "$(esdb-read -S from-$backup order-1 --count)" 5
    done
}

@test "a backup can still be read after the store has archived newer events in its directory" {
    scavenge
    esdb-read --all >then.jsonl
    esdb-backup -q bk
    esdb-backup -q --no-archive partial
    events 3 order-1 | esdb-append -q
    events 3 order-2 | esdb-append -q
    scavenge
    for backup in bk partial; do
        esdb-read -S $backup --all --strict >now.jsonl
        cmp then.jsonl now.jsonl
        run -0 esdb-fold -S $backup order-1 --reduce '. + 1' --init 0
        assert_output 5
    done
}

@test "--no-archive leaves out only the archives outside the store, until --with-archive undoes it" {
    scavenge
    events 3 own | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive own
    for option in --no-archive --strict; do
        assert_silent esdb-backup -q $option bk
        assert_silent esdb-backup -q $option --tar bk.tar
        assert_equal "$(ls bk/archive)" own
        assert_equal "$(tar -tf bk.tar | grep '\.archive$')" store/archive/own/0-1.archive
        assert_silent esdb-backup -q --check 1h
    done
    run -2 esdb-backup --no-archive --with-archive bk
    for option in --with-archive --strict; do
        esdb-backup -q $option bk
        esdb-backup -q $option --tar bk.tar
        assert_equal "$(count_copies bk) $(tar -tf bk.tar | grep -c '\.archive$')" '2 2'
    done
}

@test "a target that gets --no-archive drops a copy only when the directory has the archive" {
    scavenge
    esdb-backup -q bk
    mv cold away
    run -0 esdb-backup -q --no-archive bk
    assert_output --partial 'keeps its earlier copy'
    assert_equal "$(count_copies bk)" 1
    mv away cold
    assert_silent esdb-backup -q bk
    assert_equal "$(count_copies bk)" 0
}

@test "a policy that has archived nothing stops no backup, even if its directory is away" {
    rmdir cold
    assert_silent esdb-backup -q --strict bk
    assert_silent esdb-backup -q --strict --follow --once target
    assert_silent esdb-backup -q --check 1h
    assert_silent esdb-backup -q --strict restore target new
}

@test "archives behind a command fail the backup and the check, until that is accepted" {
    esdb-backup -q bk
    scavenge
    archive_behind_command
    run -9 esdb-backup -q bk
    assert_output --partial -- --no-archive
    assert_equal "$(count_copies bk)" 1
    run -9 esdb-backup --check 1h
    assert_line --regexp '^incomplete: ordinary, .*, lacks archives$'
    run -9 esdb-backup -q --follow --once target
    assert_output --partial 'copy them yourself'
    for option in --no-archive --strict; do
        assert_silent esdb-backup -q $option bk
        assert_silent esdb-backup -q $option --follow --once target
        assert_silent esdb-backup -q --check 1h
    done
    run -9 esdb-backup -q --with-archive --follow --once target
    run -9 esdb-backup -q --check 1h
}

@test "every monitor shows what a continuous backup lacks, until an ordinary one has it" {
    scavenge
    run -9 esdb-backup -q --follow --once target
    assert_output --partial "no backup has the archives in $PWD/cold"
    run -9 esdb-backup -q --check 1h
    run -9 esdb-backup -q -S store --verify target
    run -9 esdb-doctor -q
    assert_output --partial "no backup has the archives in $PWD/cold"
    esdb-stat --prometheus | grep '^esdb_backup_lacks_archives{.*backup="follow-.*} 1$'
    assert_equal "$(esdb-stat --json | jq '.backups[0].lacks_archives')" true
    esdb-backup -q --no-archive partial
    run -9 esdb-backup -q --check 1h

    esdb-backup -q bk
    esdb-backup -q partial
    assert_silent esdb-backup -q --check 1h
    assert_silent esdb-backup -q --follow --once target
    assert_silent esdb-backup -q -S store --verify target
    assert_silent esdb-doctor -q
    esdb-stat --prometheus | grep '^esdb_backup_lacks_archives{.*backup="follow-.*} 0$'
    esdb-backup -q --no-archive bk
    run -9 esdb-backup -q --check 1h
}

@test "a scavenge raises no alarm if an ordinary backup already has the events that it archives" {
    esdb-backup -q bk
    scavenge
    assert_silent esdb-backup -q --follow --once target
    assert_silent esdb-backup -q --check 1h
    events 2 order-1 | esdb-append -q
    scavenge
    run -9 esdb-backup -q --check 1h
    esdb-archive delete -q --before tomorrow order-1
    assert_silent esdb-backup -q --check 1h
}

@test "a running continuous backup says what it lacks, and goes on" {
    scavenge
    esdb-backup -q --strict --follow --interval 20ms target 2>said 3>&- &
    follower=$!
    wait_for 60 grep -q 'no backup has the archives' said
    events 3 later | esdb-append -q
    has_no_lag() { esdb-stat --json | jq_true '.backups[0].lag == 0'; }
    wait_for 60 has_no_lag
    kill -TERM $follower
    local code=0
    wait $follower || code=$?
    assert_equal $code 9
    esdb-backup -q restore target new
    assert_equal "$(esdb-read -S new later --count)" 3
}

@test "a restore fails if archives are neither in the backup nor in their directory, and its advice works" {
    scavenge
    esdb-backup -q bk
    esdb-backup -q --no-archive partial
    esdb-backup -q --follow --once target
    rm -r store cold
    assert_silent esdb-backup -q restore partial accepted
    run -9 esdb-backup -q restore target new
    assert_output --partial "without the archives of $PWD/cold"
    local relocation=${output#*after that repair, run: }
    esdb-verify -q --repair --from-backup bk new || true # it also reports the lost directory
    eval "${relocation%%$'\n'*}"
    esdb-verify -q new
    esdb-doctor -q -S new
    assert_equal "$(esdb-read -S new order-1 --count)" 5
}

@test "a store that was restored with all its archives needs no other backup than a continuous one" {
    scavenge
    esdb-backup -q bk
    rm -r store cold
    esdb-backup -q restore bk store
    assert_silent esdb-backup -q --follow --once target
    assert_silent esdb-backup -q --check 1h
}

@test "if the archives outside the store do not fit, the rest is backed up and the disk keeps its room" {
    needs_root
    mount -t tmpfs -o size=1m,mode=755 none disk || skip 'cannot mount'
    scavenge
    esdb-backup -q disk/bk
    for stream in order-2 order-3; do
        noise 600000 | base64 -w 10000 | esdb-append -q --lines -t A $stream
    done
    scavenge
    events 3 own | esdb-append -q
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive own
    for target in disk/bk disk/bk --tar=disk/bk.tar; do
        run -9 esdb-backup -q $target
        assert_output --partial 'no room for the archives outside the store'
    done
    assert_equal "$(ls disk/bk/archive | paste -s -d ' ')" 'order-1 own'
    esdb-diff -q store disk/bk
    run -9 esdb-backup -q --check 1h
    mount -o remount,size=2m disk
    assert_silent esdb-backup -q disk/bk
    assert_silent esdb-backup -q disk/bk # archives that it has take no more room
    assert_equal "$(count_copies disk/bk)" 4
}

@test "if an archive that an erasure has rewritten does not fit, the backup asks for room" {
    needs_root
    mount -t tmpfs -o size=1m,mode=755 none disk || skip 'cannot mount'
    noise 600000 | base64 -w 10000 | esdb-append -q --lines -t A order-2
    esdb-scavenge -q --no-require-snapshot --compress
    esdb-backup -q disk/bk
    esdb-scavenge -q --erase "$(esdb-read order-2 --first -R --jq .event_id)"
    run -9 esdb-backup -q disk/bk
    assert_output --partial 'may hold erased events, because its disk has no room'
    refute_output --regexp 'finish the erasure|no directory has a good copy'
    mount -o remount,size=2m disk
    assert_silent esdb-backup -q disk/bk
}

@test "the targets and records of version 1.5 are continued, and that version can still use them" {
    needs_release 1.5.0 esdb-backup
    scavenge
    for target in bk --tar=bk.tar '--follow --once target'; do
        # shellcheck disable=SC2086 # the options are separate words
        "$OLD/esdb-backup" -q $target
    done
    local history
    history=$(esdb-backup list --json target | jq -r .history)
    run -9 esdb-backup -q --check 1h
    assert_silent esdb-backup -q bk
    assert_silent esdb-backup -q --tar bk.tar
    assert_equal "$(count_copies bk) $(tar -tf bk.tar | grep -c '\.archive$')" '1 1'
    assert_silent esdb-backup -q --follow --once target
    assert_silent "$OLD/esdb-backup" -q --follow --once target
    assert_silent esdb-backup -q --check 1h
    assert_equal "$(esdb-backup list --json target | jq -r .history)" "$history"
}

#!/usr/bin/env bats
# esdb-doctor after the accidents of ordinary life: copies, moves, clocks and jobs that have stopped.
load ../lib/load
load ../lib/doctor

teardown() {
    [ -z "${follower:-}" ] || kill "$follower" 2>/dev/null || true
    if mountpoint -q disk; then umount disk; fi
}

append_ahead() { echo "{\"event_type\":\"T\",\"epoch_us\":$(($(date +%s) + 72000))000000}" | esdb-append -q --preserve other; }

# bats test_tags=quick
@test "the quick check finds an older copy that was copied over the store" {
    new_store store --segment-size 64K
    events 1100 a | esdb-append -q --batch 100
    cp -a store older
    events 2000 a | esdb-append -q --batch 100
    cp -af older/. store/
    finds log damaged
    assert_output --partial 'older copy'
    run -5 esdb-append -t T --no-data a
}

# bats test_tags=quick
@test "the quick check finds a damaged last frame, and files that appenders refuse" {
    new_store
    esdb-append -q -t T -d text=last a
    for file in lock head log/0000000000000001.log; do
        ln "store/$file" second-name
        finds log warning
        assert_output --partial "$file: has more than one hard link"
        run -7 esdb-append -t T --no-data a
        rm second-name
    done
    flip store/log/0000000000000001.log "$(grep -abo last store/log/0000000000000001.log | cut -d: -f1)"
    finds log damaged
    run ! esdb-append -t T --no-data a
}

@test "a backup that refuses its next run is a warning" {
    new_store
    events 10 a | esdb-append -q
    cp -a store older
    events 10 a | esdb-append -q
    esdb-backup -q --copy backup
    touch backup/README
    finds backups warning --backup backup
    assert_output --partial README
    run -2 esdb-backup -q --copy backup
    rm backup/README
    finds backups ok --backup backup

    rm -rf store
    mv older store
    events 5 a | esdb-append -q
    finds backups warning --deep --backup backup
    assert_output --partial 'another history'
}

@test "a store that was moved still warns of a backup that has stopped" {
    new_store
    events 3 a | esdb-append -q
    esdb-backup -q --copy backup
    cp -a store moved
    export ESDB_STORE=$PWD/moved
    finds backups note
    assert_output --partial 'since the store was moved'
    touch -d '3 days ago' moved/backup-state/ordinary
    finds backups warning
    esdb-backup -q --copy backup
    finds backups ok
}

@test "an erased event in an outside archive that was put back is found, and erased again" {
    new_store
    for n in 1 2 3; do esdb-append -q -t T -d "n=$n" --event-id "note-$n" notes; done
    esdb-scavenge -q --archive=outside --before-version 2 --no-require-snapshot notes
    cp -a outside own-copy
    esdb-scavenge -q --erase note-1 --archive=outside
    finds erasures ok --archive outside
    rm -rf outside
    cp -a own-copy outside
    finds erasures warning --archive outside
    finds erasures warning --deep --archive outside
    take_advice
    assert_empty_stdout esdb-doctor -q --deep --archive outside
}

@test "events wait by the clock, also after it was ahead" {
    new_store
    append_ahead
    esdb-sub create mailer a
    esdb-link create copy a --jq .
    esdb-backup -q backup
    events 1 a | esdb-append -q
    assert_empty_stdout esdb-doctor -q --backup backup
    finds subscriptions warning --max-wait 0
    finds links warning --max-wait 0
    finds backups warning --max-age 0 --backup backup
    assert_output --partial 'lacks events'
}

@test "events that have outlived their policy are a warning only once a scavenge is overdue" {
    new_store
    for n in 1 2 3; do echo "{\"event_type\":\"T\",\"epoch_us\":100000000000000$n}"; done | esdb-append -q --preserve a
    esdb-stream set --max-age 30d a
    finds retention ok
    assert_output --partial 'the next scavenge removes 3 expired events'
    finds retention warning --max-age 0
    assert_output --partial 'a still has 3 events'
    take_advice
    assert_equal "$(esdb-read a --count)" 3
    esdb-scavenge -q
    finds retention ok --max-age 0
}

@test "events are not overdue while a subscription or a snapshot holds them, nor right afterwards" {
    new_store store --max-count 1
    esdb-sub create reader a
    events 3 a | esdb-append -q
    events 1 b | esdb-append -q
    echo '{}' | esdb-snapshot save b --version 0 >/dev/null
    events 3 b | esdb-append -q
    run -9 esdb-scavenge -q
    finds retention note --max-age 0
    sleep 4 # sleep: the events have been held for longer than --max-age
    esdb-tail --name reader a --once >/dev/null
    echo '{}' | esdb-snapshot save b --version 3 >/dev/null
    finds retention ok --max-age 3s
    finds retention warning --max-age 0
    assert_output --partial '2 streams'
}

@test "an import that has stopped at an error is a warning until it goes on" {
    new_store
    printf '%s\n' '{"data":1}' '{"unknown":2}' '{"data":3}' >input
    for source in '--files input' '<input'; do
        command="esdb-append -q --resume 'from $source' -t T a $source"
        run -8 sh -c "$command"
        finds imports warning
        assert_output --regexp "^from $source stopped .* status 8"
        take_advice last_resort
        finds imports ok
        run -8 sh -c "$command"
        finds imports warning
        run sh -c "$command --on-error=skip"
        finds imports ok
        cp -a store before
        sh -c "$command"
        diff -r before/log store/log
        diff -r before/tables store/tables
        rm -rf before
    done
}

@test "a follower that cannot import one of its files is a warning while that lasts" {
    new_store
    echo one >a.log
    printf '\037\213\010 not gzip at all\n' >b.log
    touch -d '2 hours ago' b.log
    esdb-append -q --resume logs --files '*.log' --follow --lines -t T a 3>&- &
    follower=$!
    wait_for 30 finds imports warning
    rm b.log
    wait_for 30 finds imports ok
}

@test "a disk of archives or of a backup that is full or read-only is a warning" {
    needs_root
    mkdir disk
    mount -t tmpfs -o size=2m none disk || skip 'cannot mount'
    new_store store --segment-size 64K
    events 5 a | esdb-append -q
    esdb-backup -q disk/backup
    for place in --archive=disk/new --backup=disk/backup; do
        finds space ok "$place"
        run -1 cp /dev/zero disk/ballast
        finds space warning "$place"
        assert_output --partial 'has no room'
        rm disk/ballast
        mount -o remount,ro disk
        finds space warning "$place"
        assert_output --partial read-only
        mount -o remount,rw disk
    done
}

@test "a directory in which the owner cannot create archives or the next backup is a warning" {
    needs_root
    new_store
    mkdir -m 755 places
    esdb-backup -q --copy places/backup
    chown -R 65534:65534 store places/backup
    for place in --archive=places --archive=places/new --backup=places/backup; do
        chown 0 places
        finds owners warning "$place"
        assert_output --partial "cannot write to $PWD/places,"
        chown 65534 places
        finds owners ok "$place"
    done
}

@test "an append to a segment of another user is refused, and works once it is given back" {
    needs_root
    append_as_owner() { setpriv --reuid 65534 --regid 65534 --clear-groups ./esdb-append -q -S . -t T --no-data a; }
    new_store
    events 1 a | esdb-append -q
    cp "$BUILD_DIR/bin/esdb-append" store
    chown -R 65534:65534 store
    chown 0:0 store/log/*.log
    chmod 644 store/log/*.log
    cd store
    run -7 append_as_owner
    chown 65534:65534 log/*.log
    append_as_owner
}

@test "a directory on the way that is closed, or open only to another group, is a warning" {
    needs_root
    mkdir -p above archives
    new_store above/store
    chown -R 65534:65534 above/store
    finds owners ok
    chmod 700 above
    finds owners warning
    assert_output --partial "cannot enter $PWD/above,"
    chmod 755 above
    chmod 775 archives
    chgrp adm archives
    finds owners warning --archive archives
    chgrp 65534 archives
    finds owners ok --archive archives
}

@test "a location that a scavenge would refuse is a warning" {
    new_store other
    events 5 a | esdb-append -q
    esdb-scavenge -q --archive=shared --keep 1 --no-require-snapshot a
    finds archives ok --archive shared
    new_store store
    events 5 b | esdb-append -q
    finds archives ok --archive shared
    events 5 a | esdb-append -q
    finds archives warning --archive shared
    run -3 esdb-scavenge -q --archive=shared --keep 1 --no-require-snapshot a
    finds archives note --archive new
    finds archives warning --archive missing/new
}

@test "a backup that has a stray archive, or lacks the room for the new segments, is a warning" {
    new_store store --segment-size 64K
    events 5 a | esdb-append -q
    esdb-backup -q --copy backup
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot a
    cp -a store/archive backup
    finds backups warning --backup backup
    run -2 esdb-backup -q --copy backup

    needs_root
    mkdir disk
    mount -t tmpfs -o size=1m none disk || skip 'cannot mount'
    esdb-backup -q disk/backup
    finds space ok --backup disk/backup
    events 10000 a | esdb-append -q --batch 100
    finds space warning --backup disk/backup
    run -1 esdb-backup -q disk/backup
}

@test "a store that stays over its size limit is a warning, also after the clock was ahead" {
    new_store store --segment-size 64K
    append_ahead
    esdb-stream set --max-size 300K a
    events 5000 a | esdb-append -q --batch 100
    finds size ok
    finds size warning --max-age 0
}

@test "a store that stays over its size limit within its newest segment is a warning" {
    new_store store --segment-size 16M
    esdb-stream set --max-size 300K a
    events 5000 a | esdb-append -q --batch 100
    finds size ok
    sleep 4 # sleep: the store has been over its limit for longer than --max-age
    events 1 a | esdb-append -q
    finds size warning --max-age 3s
    esdb-scavenge -q
    finds size ok --max-age 0
}

@test "an earlier generation beside a newer backup is a note, and is not to be updated" {
    new_store
    events 5 a | esdb-append -q
    esdb-backup -q --copy monday
    events 5 a | esdb-append -q
    finds backups warning --max-age 0 --backup monday
    esdb-backup -q --copy thursday
    finds backups note --max-age 0 --backup monday --backup thursday
    assert_equal "$(jq .command finding)" null
}

@test "a continuous backup whose first pass has not finished is not called damaged" {
    new_store
    events 5 a | esdb-append -q
    mkdir objects
    cat >transport <<END
case "\$1 \$2" in 'put recent/'*) exit 1 ;; esac
exec '$REPO/tests/lib/target' '$PWD/objects' "\$@"
END
    run ! esdb-backup -q --follow --once "exec:sh $PWD/transport"
    finds backups warning --backup "exec:sh $PWD/transport"
    assert_output --partial 'first pass has not finished'
    run -9 esdb-doctor -q
    assert_output --partial 'wait for its first pass'
}

@test "an archive that an older copy of the store has left in its folder is a warning" {
    new_store
    events 5 a | esdb-append -q
    cp -a store older
    events 5 a | esdb-append -q
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot a
    cp -a store/archive older
    export ESDB_STORE=$PWD/older
    finds archives warning
    assert_output --partial 'another history'
    events 9 a | esdb-append -q
    finds archives warning
    mv older/archive/a/*.archive .
    finds archives ok
}

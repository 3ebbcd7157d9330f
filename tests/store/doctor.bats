#!/usr/bin/env bats
# esdb-doctor: what each check finds, and that its advice works as printed. tests/faults/doctor injures every kind of file.
load ../lib/load
load ../lib/doctor

teardown() {
    if mountpoint -q small; then umount small; fi
}

several_segments() {
    new_store store --segment-size 64K
    events 2000 a | esdb-append -q --batch 100
}

archive() { esdb-scavenge -q --no-require-snapshot --before-version "$@" a; }

# bats test_tags=quick
@test "a healthy store has a line for each check, and none with -q" {
    new_store
    esdb-doctor --json >found
    assert_equal "$(jq -r .check found | uniq | xargs)" \
        'log space owners cluster archives erasures imports subscriptions parked links retention backups proofs'
    assert_empty_stdout esdb-doctor -q --deep
}

# bats test_tags=quick
@test "the doctor refuses what is no store, and invalid options" {
    new_store
    esdb-backup -q backup
    run -2 esdb-doctor ./absent
    run -2 esdb-doctor backup
    assert_output --partial 'is a backup'
    eval "${output#*check it with }"
    run -2 esdb-doctor --skip log
    run -2 esdb-doctor --backup ''
    run -2 esdb-doctor store store
}

@test "a lost or cut segment is found without --deep, and comes back from the backup that is intact" {
    several_segments
    esdb-backup -q --copy good
    esdb-backup -q --copy bad
    rm -f bad/log/0000000000000001.log
    logs=(store/log/*.log)
    for log in "${logs[0]}" "${logs[1]}" "${logs[-1]}"; do
        for injury in 'rm -f' 'truncate -s 500'; do
            chmod u+w "$log"
            $injury "$log"
            finds backups damaged --backup bad
            assert_equal "$(jq .command finding)" null
            finds log damaged --backup bad --backup good
            assert_output --partial "$log"
            take_advice
            assert_empty_stdout esdb-doctor -q --deep
        done
    done
    assert_equal "$(esdb-read a --count)" 2000
}

# bats test_tags=quick
@test "the doctor rebuilds no derived file, and does not call ok what it cannot check without them" {
    several_segments
    rm -f store/head store/lock store/log/*.idx store/log/*.live
    cp -a store before
    finds log note
    finds log note --deep
    diff -r before store
    take_advice
    finds log ok --deep
}

# bats test_tags=quick
@test "a damaged store.yaml is made again, but not one of a newer format" {
    several_segments
    sed -i 's/^format: 1/format: 2/' store/store.yaml
    finds log unknown
    assert_equal "$(jq .command finding)" null
    echo '{' >store/store.yaml
    finds subscriptions unknown
    finds log damaged
    take_advice
    sed -i 's/^store_id: ......../store_id: 00000000/' store/store.yaml
    finds log damaged
    take_advice
    assert_empty_stdout esdb-doctor -q --deep
}

@test "a store that has lost its whole log is restored" {
    several_segments
    esdb-backup -q backup
    rm -rf store/log
    finds log damaged --backup backup
    take_advice last_resort
    assert_equal "$(esdb-read -S store.restored a --count)" 2000
}

# bats test_tags=quick
@test "advice can be pasted whatever the store is called" {
    for name in "it's \$HOME *" $'two\nlines\xff' -n; do
        esdb-init "./$name"
        echo 'Input/output error' >"./$name/poison"
        run -5 esdb-doctor -q "./$name"
        (cd / && eval "${lines[2]}")
        assert_empty_stdout esdb-doctor -q "./$name"
    done
}

@test "a full disk is found, and the advice applies no retention policy" {
    needs_root
    mkdir small
    mount -t tmpfs -o size=6m none small || skip 'cannot mount'
    export ESDB_STORE=$PWD/small/store
    esdb-init --segment-size 256K --max-count 1
    yes "$(printf %01000d 0)" | head -n 3000 | esdb-append -q --lines -t T --batch 50 a
    run -1 cp /dev/zero small/other
    finds space warning
    take_advice
    finds space ok
    assert_equal "$(esdb-read a --count)" 3000
}

@test "files of root are given back, but not keys, linked files, or what a link points to" {
    needs_root
    several_segments
    touch store/private.key linked target
    ln linked store/log/hard
    ln -s ../../target store/log/soft
    chmod -R go= store
    chown 65534:65534 store
    finds owners warning
    take_advice
    assert_equal "$(stat -c %u store/private.key linked target store/head | xargs)" '0 0 0 65534'
    rm store/log/hard
    finds owners ok
    for injury in 'chown 0:0 store' 'chmod u-w store/head' 'chmod u-w store'; do
        $injury
        finds owners warning
        take_advice
        finds owners ok
    done
}

# bats test_tags=quick
@test "in a shared store, the group must be able to write" {
    new_store store --shared=group
    events 1 a | esdb-append -q
    finds owners ok
    chmod g-w store/head
    finds owners warning
    take_advice
    finds owners ok
}

# bats test_tags=quick
@test "a subscription that waits is found, with what it holds back" {
    new_store store --max-count 1
    esdb-sub create -- '-the reader' a
    events 3 a | esdb-append -q
    finds subscriptions ok
    finds retention note
    assert_output 'a keeps 2 expired events until -the reader has caught up'
    run -9 take_advice
    assert_empty_stdout esdb-doctor -q --max-wait 0 --skip subscriptions
    finds subscriptions warning --max-wait 0
    take_advice
    take_advice last_resort
    finds retention ok
}

@test "parked events are a warning until they are delivered" {
    new_store
    events 1 a | esdb-append -q
    run esdb-tail --name mailer a --once --retries 0 --exec -- false
    finds parked warning
    take_advice
    finds parked warning
    eval "$(jq -r .advice finding | sed 's/.*COMMAND: //; s/COMMAND$/true/')"
    finds parked ok
}

@test "a link that waits is a warning, unless it was stopped" {
    new_store
    esdb-link create copy a --jq .
    events 3 a | esdb-append -q
    esdb-link stop copy
    finds links note --max-wait 0
    take_advice
    finds links warning --max-wait 0
    take_advice
    finds links ok --max-wait 0
}

@test "a place of archives appears in a command only if it is named" {
    several_segments
    id=$(esdb-read a -r -n 1 | jq -r .event_id)
    archive 10 --archive=outside
    run -9 esdb-scavenge --erase "$id"
    finds archives ok
    finds erasures warning
    assert_equal "$(jq .command finding)" null
    finds erasures warning --archive outside
    take_advice
    finds erasures ok
    rm -rf outside
    finds archives note
    finds archives unknown --archive outside
    take_advice last_resort
    assert_empty_stdout esdb-doctor -q --archive outside
}

@test "only --deep reads many archives to rule out erased events" {
    new_store
    esdb-link create copy a --jq .
    events 20 a | esdb-append -q
    esdb-link run --once
    esdb-scavenge -q --erase "$(esdb-read a -r -n 1 | jq -r .event_id)"
    for version in $(seq 18); do
        esdb-scavenge -q --no-require-snapshot --archive --before-version "$version" --link copy
    done
    rm -f store/tables/archives
    finds erasures note
    assert_output --partial 'in 2 archives'
    finds erasures ok --deep
}

@test "backups that are absent, old or another store's are found" {
    several_segments
    finds backups note
    finds backups warning --max-age 1d
    mkdir other-files
    finds backups warning --backup other-files
    assert_equal "$(jq .command finding)" null
    esdb-init other
    esdb-backup -q -S other foreign
    finds backups warning --backup foreign
    assert_output --partial 'another store'

    esdb-backup -q --follow --once target
    events 1 a | esdb-append -q
    finds backups warning --backup target --max-age 0
    take_advice
    finds backups ok --backup target --max-age 0
    finds backups warning --max-age 0
    take_advice last_resort
    finds backups note
}

@test "an index that a compaction is about to replace is no finding, but one that it has left behind is" {
    several_segments
    cp store/log/0000000000000001.idx old.idx
    esdb-scavenge -q --no-require-snapshot --before-version 300 a
    mv -f old.idx store/log/0000000000000001.idx
    assert_empty_stdout python3 -c 'import fcntl, subprocess
lock = open("store/lock", "r+")
fcntl.lockf(lock, fcntl.LOCK_EX, 1, 2)  # the byte that a compaction locks
subprocess.run(["esdb-verify", "-q"], check=True)'
    finds log warning --deep
    take_advice
    finds log ok --deep
}

@test "a user who may not read the store is told nothing is known" {
    needs_root
    several_segments
    open_to_others
    chmod 700 store/log
    run -9 as_nobody esdb-doctor
    assert_line --regexp '^unknown +log .*Permission denied'
    refute_line --regexp '^ok +(owners|archives|backups)'
}

# bats test_tags=quick
@test "a checkpoint is too old only if events have followed it" {
    new_store
    esdb-proof start
    finds proofs note
    esdb-token keygen key
    esdb-proof checkpoint --key key
    finds proofs ok --max-age 0
    events 1 a | esdb-append -q
    finds proofs ok
    finds proofs warning --max-age 0
}

@test "behind a command, a backup whose follower overtakes the doctor is not damaged, but one that lacks objects is" {
    several_segments
    mkdir objects
    cat >transport <<END
cd '$PWD'
case "\$1 \$2" in 'get pieces/'*)
    if rm overtake 2>/dev/null; then
        esdb-scavenge -q --compress >&2
        esdb-backup -q --follow --once --keep 0 "\$TARGET" >&2
    fi
esac
exec '$REPO/tests/lib/target' objects "\$@"
END
    export TARGET="exec:sh $PWD/transport"
    esdb-backup -q --follow --once "$TARGET"
    touch overtake
    assert_empty_stdout esdb-doctor -q --deep --backup "$TARGET"
    assert_not_exists overtake

    rm objects/pieces/*
    finds backups damaged --backup "$TARGET"
    run -5 take_advice
    esdb-backup -q --follow --once "$TARGET"
    assert_empty_stdout esdb-doctor -q --deep --backup "$TARGET"
}

#!/usr/bin/env bats
# What root writes stays usable for the service, which is the user 65534 here.
load ../lib/load

setup() {
    esdb_setup
    needs_root
    open_to_others
    chown 65534:65534 .
    new_store store --segment-size 64K
    events 1500 a | esdb-append -q --batch 100
}

teardown() {
    umount "$BATS_TEST_TMPDIR/disk" 2>/dev/null || true
}

# belongs_to USER:GROUP PATH...
belongs_to() {
    assert_empty_stdout find "${@:2}" ! -uid "${1%:*}" -o ! -gid "${1#*:}"
}

@test "every kind of restore follows the owner of an empty directory, and gives nothing of the backup away" {
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    esdb-scavenge -q --keep 1000 --no-require-snapshot --archive a
    esdb-backup -q --follow --once target
    for from in backup '--salvage backup' target '--to pos:1200 target'; do
        as_nobody mkdir restored
        # shellcheck disable=SC2086 # words
        esdb-backup restore -q $from restored
        belongs_to 65534:65534 restored
        belongs_to 0:0 store backup target
        events 1 b | as_nobody esdb-append -q -S restored
        as_nobody esdb-verify -S restored
        rm -r restored
    done
}

@test "where the directory is absent or root's, a restore follows the owner of the backup" {
    chown -R 65534:65534 store
    esdb-backup -q backup
    esdb-backup -q --follow --once target
    for from in backup target; do
        mkdir "$from.empty" "$from.group"
        chgrp 4242 "$from.group"
        for to in absent empty group; do esdb-backup restore -q "$from" "$from.$to"; done
        belongs_to 65534:65534 "$from.absent" "$from.empty" "$from"
        belongs_to 65534:4242 "$from.group"
    done
}

@test "an empty mount point is refused at once, and a directory inside it works" {
    mkdir disk
    mount -t tmpfs -o size=8M,mode=755 none disk || skip 'cannot mount'
    esdb-backup -q --follow --once target
    for action in 'restore target' 'restore store' '--follow --once' --copy; do
        # shellcheck disable=SC2086 # words
        run_split esdb-backup -q $action disk
        assert_message 2 'esdb-backup: disk: is a mount point, which cannot be replaced; use a directory inside it'
        # shellcheck disable=SC2086 # words
        esdb-backup -q $action disk/inside
        rm -r disk/inside
    done
}

@test "the service can back up after root's backup was killed" {
    command -v strace >/dev/null || skip 'needs strace'
    chown -R 65534:65534 store
    run ! strace -o calls -e inject=linkat:signal=KILL:when=2 esdb-backup -q backup
    assert_exists .backup.esdb-new/log
    as_nobody esdb-backup -q backup
    mkdir -m 700 .restored.esdb-new
    run -7 as_nobody esdb-backup restore -q backup restored
    assert_output --partial 'remove it as root'
    rmdir .restored.esdb-new
    as_nobody esdb-backup restore -q backup restored
}

@test "state files keep their owner, but a tar backup is not given away" {
    chown -R 65534:65534 store
    as_nobody esdb-tail a --until-end --cursor-file cursor
    as_nobody esdb-stat --prometheus=store.prom
    as_nobody esdb-token keygen key
    as_nobody touch store.tar
    esdb-proof start
    umask 077
    for _ in first again; do
        events 1 a | esdb-append -q
        esdb-tail a --until-end --cursor-file cursor
        esdb-stat --prometheus=store.prom
        esdb-proof checkpoint --key key
        esdb-backup -q --follow --once target
        esdb-backup -q --tar store.tar
        belongs_to 65534:65534 cursor store.prom key.*.checkpoint store target
        belongs_to 0:0 store.tar
    done
    as_nobody esdb-proof checkpoint --key key
    touch cursor.tmp # as if root had been killed
    events 1 a | esdb-append -q
    as_nobody esdb-tail a --until-end --cursor-file cursor
}

@test "a link at a cursor file's temporary name is neither written through nor given away" {
    as_nobody touch cursor
    echo mine >other
    ln other cursor.tmp
    esdb-tail a --until-end --cursor-file cursor
    ln -s other cursor.tmp
    events 1 a | esdb-append -q
    run -1 esdb-tail a --until-end --cursor-file cursor
    assert_equal "$(cat other)" mine
    belongs_to 0:0 other
}

@test "a shared store is backed up, archived and restored where the set-group-id bit is forbidden" {
    unit() { python3 "$REPO/tests/lib/without_setgid.py" setpriv --reuid 65534 --regid 65534 --groups 4242 "$@"; }
    unit true || skip 'needs systemd'
    install -d -o 65534 -g 4242 shared
    new_store shared --shared group --segment-size 64K
    events 1500 a | esdb-append -q --batch 100
    umask 027
    unit esdb-backup -q backup
    unit esdb-backup -q --follow --once target
    unit esdb-scavenge -q --keep 1 --no-require-snapshot --archive a
    unit esdb-backup restore -q backup restored
    events 1500 a | unit esdb-append -q -S restored --batch 100
    belongs_to 65534:4242 shared backup target restored
    assert_empty_stdout find shared backup target restored -type d ! -perm -070
}

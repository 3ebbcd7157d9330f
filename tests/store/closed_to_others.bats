#!/usr/bin/env bats
# The directories that esdb creates for events are closed to other users. Those that exist keep their modes.
load ../lib/load

setup() {
    esdb_setup
    umask 022
}

modes() { stat -c %a "$@" | xargs; }

# Makes a store as version 1.5 did, which everybody can read.
open_store() {
    mkdir old
    esdb-init old
    export ESDB_STORE=$PWD/old
    events 3 s | esdb-append -q
}

@test "a new store can be read by its group, and by nobody else" {
    esdb-init new
    assert_equal "$(modes new new/log new/log/*.log)" '750 750 640'
    (umask 077 && esdb-init own)
    (umask 000 && esdb-init loose)
    esdb-init --shared group shared
    assert_equal "$(modes own loose shared)" '700 770 2770'
}

@test "new backups, restores and archive directories of an open store are closed" {
    open_store
    esdb-backup -q backup
    esdb-backup -q --follow --once pieces
    esdb-backup -q restore old from-store
    esdb-backup -q restore pieces from-pieces
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive=cold s
    assert_equal "$(modes old backup pieces from-store from-pieces cold)" '755 750 750 750 750 750'
}

@test "a restore of an open store into an open directory stays open, from either kind of backup" {
    open_store
    mkdir backup from-backup from-pieces
    esdb-backup -q backup
    esdb-backup -q --follow --once pieces
    esdb-backup -q restore backup from-backup
    esdb-backup -q restore pieces from-pieces
    assert_equal "$(modes from-backup from-backup/log from-pieces from-pieces/log)" '755 755 755 755'
}

@test "a tar file, and the store that is restored from it, keep the rights of the group and give others none" {
    local store
    open_store
    (umask 077 && esdb-init own)
    esdb-init --shared group shared
    for store in old own shared; do
        events 3 t | esdb-append -q -S $store
        mkdir unpacked-$store
        esdb-backup -q -S $store --tar - | tar -x -p -C unpacked-$store
        esdb-backup -q restore unpacked-$store/* restored-$store
    done
    assert_equal "$(modes unpacked-old/*/{,log,log/*.log,store.yaml}) $(modes restored-old)" '750 750 440 640 750'
    assert_equal "$(modes unpacked-own/*/{,log,log/*.log,store.yaml}) $(modes restored-own)" '700 700 400 600 700'
    assert_equal "$(modes unpacked-shared/*/{,log,log/*.log,store.yaml}) $(modes restored-shared)" '2770 2770 440 660 2770'
}

@test "directories that exist keep their modes" {
    open_store
    mkdir backup cold
    esdb-backup -q closed
    for _ in 1 2; do
        esdb-backup -q backup
        esdb-backup -q closed
    done
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive=cold s
    assert_equal "$(modes old old/log/*.log | cut -c 1-3) $(modes backup cold closed)" '755 755 755 750'
}

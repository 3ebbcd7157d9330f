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

# Its files get the group of whoever unpacks them, which need not be the store's.
@test "what a tar file holds is private, and so is its restore until the group is given its rights" {
    open_store
    mkdir unpacked
    esdb-backup -q --tar - | tar -x -p -C unpacked
    esdb-backup -q restore unpacked/old private
    chmod -R g+rX unpacked/old
    esdb-backup -q restore unpacked/old for-group
    assert_equal "$(modes private for-group for-group/log for-group/store.yaml)" '700 750 750 640'
}

@test "a user who may not read a continuous backup is told so" {
    open_store
    esdb-backup -q --follow --once pieces
    chmod 0 pieces
    run -7 as_nobody esdb-backup list pieces
    chmod 700 pieces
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

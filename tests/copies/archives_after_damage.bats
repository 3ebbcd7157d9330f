#!/usr/bin/env bats
# Archives that a restore has moved into the store, and archives whose manifest names a wrong owner.
load ../lib/load

archive=store/archive/visits/0-2.archive

setup() {
    esdb_setup
    new_store store
    seq 5 | esdb-append -q --lines -t Visited visits
}

# Changes the store's id in the manifest, which no checksum covers.
change_owner() {
    local old
    old=$(zstd -dc <$archive | grep -ao '"store_id":"........')
    zstd -dc <$archive | LC_ALL=C sed "s/$old/\"store_id\":\"0000000a/${1:-}" | zstd -q >changed
    mv -f changed $archive
}

@test "a repair replaces an archive of the store's events that names another store, and keeps the file" {
    local more
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive visits
    esdb-backup -q --copy backup
    for more in '' ';s/Visited/Vixited/'; do # the second also fails its checksum
        change_owner "$more"
        cp $archive damaged
        run -0 esdb-verify -q --repair --from-backup backup
        assert_output --partial 'moved it to quarantine/archive-'
        assert_equal "$(esdb-read visits --with-archive --count)" 5
        tail -c +513 "$ESDB_STORE"/quarantine/archive-* | cmp damaged -
        assert_silent esdb-doctor -q --deep
        assert_silent esdb-backup -q --copy backup
        run -0 esdb-verify --restore-quarantined
        assert_output --regexp 'quarantine/archive-[0-9]+: .* bytes \(a damaged archive that was replaced\)'
        rm "$ESDB_STORE"/quarantine/archive-*
    done
}

# Leaves a replaced archive in the quarantine, and one where version 1.5 left it.
replace_archive() {
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive visits
    esdb-backup -q --copy backup
    change_owner
    cp $archive "$archive.replaced-1700000000000000"
    esdb-verify -q --repair --from-backup backup
}

replaced() { find "$ESDB_STORE" -name 'archive-*' -o -name '*.replaced-*' | wc -l; }

@test "replaced archives go when one of their events is erased, and not before" {
    replace_archive
    esdb-scavenge -q --erase "$(esdb-read visits --reverse -n 1 | jq -r .event_id)"
    assert_equal "$(replaced)" 2
    assert_silent esdb-scavenge -q --strict --erase "$(esdb-read visits -n 1 | jq -r .event_id)"
    assert_equal "$(replaced)" 0
    assert_equal "$(esdb-read visits --count)" 3
}

@test "replaced archives go with their stream, and so does its name" {
    replace_archive
    esdb-stream delete --hard --confirm visits visits
    esdb-scavenge -q
    assert_equal "$(replaced)" 0
    assert_not_exists "${archive%/*}"
}

@test "a repair leaves an intact archive of another store in its place" {
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive visits
    esdb-backup -q --copy backup
    new_store other
    seq 5 | esdb-append -q --lines -t Visited visits
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive visits
    cp -f other/archive/visits/0-2.archive $archive
    run -5 esdb-verify -q --repair --from-backup backup store
    assert_output --partial 'an archive of another store or history is in its place'
    cmp other/archive/visits/0-2.archive $archive
}

@test "after a restore, expiry in a named directory warns of old archives inside the store" {
    mkdir cold
    esdb-scavenge -q --keep 2 --no-require-snapshot --archive="$PWD/cold" visits
    esdb-backup -q --with-archive backup
    rm -rf store
    esdb-backup restore -q backup store
    assert_silent esdb-archive delete -q --before 2020-01-01T00:00:00Z --archive="$PWD/cold" visits
    run -0 esdb-archive delete -q --before now --archive="$PWD/cold" visits
    assert_output --partial 'to delete them, run this command without --archive first'
    assert_silent esdb-archive delete -q --before now visits
    assert_silent esdb-archive delete -q --before now --archive="$PWD/cold" visits
    assert_equal "$(esdb-read visits --with-archive --count)" 2
}

@test "expiry in a named directory is silent about archives that a store keeps inside on purpose" {
    mkdir cold
    esdb-scavenge -q --keep 3 --no-require-snapshot --archive="$PWD/cold" visits
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive visits
    assert_silent esdb-archive delete -q --before now --archive="$PWD/cold" visits
}

#!/usr/bin/env bats
# A restored store inherits the directory of an archive policy, which its original may still use.
load ../lib/load
load ../lib/advice

setup() {
    esdb_setup
    new_store store --segment-size 64K
    mkdir cold
    esdb-stream set --max-count 2 --archive=cold '*'
    night 1
    esdb-backup -q --no-archive ./backup
    esdb-backup -q restore backup copy
    original=$(checksums)
    export ESDB_STORE=copy
}

# add N: appends the events N.1 to N.5 to the stream a.
add() {
    seq 5 | sed "s/.*/{\"event_id\":\"$1.&\",\"event_type\":\"T\",\"data\":&}/" | esdb-append -q a
}

night() {
    add "$1"
    esdb-scavenge -q
}

checksums() {
    find cold -type f -exec cksum {} + | sort
}

# refused STATUS COMMAND...: it names both remedies, and does not advise a scavenge of the original's directory.
refused() {
    run "-$1" "${@:2}"
    assert_output --regexp 'replaces the original.*esdb-stream set .*--archive=.*rehearsal.*esdb-stream set '
    refute_output --regexp 'esdb-scavenge [^:]*--archive|\(--archive='
    assert_equal "$(sort <<<"$output" | uniq -d)" ''
    assert_equal "$(checksums)" "$original"
}

confirm() {
    eval "$(advised 'esdb-stream set [^;]*--archive=[^;]*')"
}

@test "a restored store reads an inherited directory, but neither adds, erases nor deletes there" {
    assert_equal "$(esdb-read a --with-archive --count)" 5
    assert_silent esdb-scavenge -q
    refused 9 esdb-doctor -q
    refused 3 esdb-archive delete a/0-2.archive
    refused 3 esdb-archive delete --before tomorrow a
    refused 3 esdb-archive delete --before tomorrow --dry-run a
    add 2
    refused 9 esdb-scavenge --dry-run
    refused 9 esdb-scavenge -q --allow-kept
    assert_equal "$(esdb-read a --with-archive --count)" 10
    refused 9 esdb-scavenge -q --erase 1.2 --dry-run
    refused 9 esdb-scavenge -q --erase 1.2
    refused 9 esdb-scavenge -q --erase-selected --type T a
    esdb-stream delete --hard --confirm a a
    refused 9 esdb-scavenge -q
    refused 9 esdb-doctor -q --deep
}

@test "a restored store that has replaced its original finishes an erasure once the advice is followed" {
    refused 9 esdb-scavenge -q --erase 1.2
    confirm
    assert_silent night 2
    assert_equal "$(esdb-read a --with-archive -R --jq .event_id | xargs)" '1.1 1.3 1.4 1.5 2.1 2.2 2.3 2.4 2.5'
    assert_silent esdb-doctor -q --deep

    esdb-backup -q --no-archive ./second
    esdb-backup -q restore second again
    original=$(checksums)
    refused 3 esdb-archive -S again delete a/3-7.archive
}

@test "a rehearsal that follows the advice leaves the original's archives alone" {
    refused 9 night 2
    eval "$(advised 'esdb-stream set [^;]*--archive [^;]*$')"
    assert_silent esdb-scavenge -q
    run -9 esdb-scavenge -q --erase 2.1
    eval "$(advised 'esdb-archive delete [^;]*--lost --archive=[^[:space:]]*')"
    assert_silent night 3
    assert_silent esdb-doctor -q
    assert_equal "$(checksums)" "$original"
}

@test "naming the inherited directory allows one command to change it" {
    assert_silent esdb-scavenge -q --erase 1.2 --archive=cold
    assert_equal "$(esdb-read -S store a --with-archive --count)" 4
    original=$(checksums)
    refused 9 night 2
}

@test "the configuration does not give a restored store the directory of a policy" {
    printf 'defaults:\n  retention:\n    archive: %s\n' "$PWD/cold" >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml
    refused 9 night 2
    refused 9 esdb-scavenge -q --erase 1.2
    confirm
    assert_silent esdb-scavenge -q
}

@test "a backup does not delete the archives of its store, but a store that was moved does" {
    run -3 esdb-archive -S backup delete a/0-2.archive
    assert_equal "$(checksums)" "$original"
    mv store moved
    assert_silent esdb-archive -S moved delete a/0-2.archive
}

# The original archives once more before it is lost, so its last archive has events that the restored store never had.
replace_original() {
    ESDB_STORE=store night lost
    rm -r store
    esdb-stream set --archive=cold '*'
    night 2
    night 3
}

@test "an archive of the lost history is reported only if it hides that one of the store's own is missing" {
    esdb-stream set -S store --max-count 1 '*'
    replace_original
    run -0 esdb-read a --with-archive --count
    assert_output 15
    assert_silent esdb-doctor -q --deep
    esdb-verify -q
    rm cold/a/3-7.archive
    run -5 esdb-verify -q
    run -5 esdb-archive verify -q
    run -9 esdb-read a --with-archive --id 2.1
    run -9 esdb-read a --with-archive --count
    assert_output --partial 'another history in a/3-8.archive'
    run -5 esdb-doctor -q
    assert_output --partial cold/a/3-8.archive
    run -9 esdb-scavenge -q --erase-selected --type T a
    assert_output --partial cold/a/3-8.archive
}

@test "the scavenge names two ways past an archive of the lost history that has the name of its next one" {
    ESDB_STORE=store night 2
    esdb-stream set --max-count 2 --archive=cold '*'
    add 3
    run -9 esdb-scavenge -q
    assert_output --regexp 'cold/a/3-7.archive: already exists.*move it away and keep it, or archive to another place'
    cp -a copy second
    mkdir other
    esdb-stream set -S second --max-count 2 --archive=other '*'
    assert_silent esdb-scavenge -q -S second
    assert_equal "$(esdb-read -S second a --with-archive --strict | jq -r .event_id | xargs)" "$(echo {1,3}.{1..5})"
    mv cold/a/3-7.archive .
    assert_silent esdb-scavenge -q
    assert_equal "$(esdb-read a --with-archive --strict | jq -r .event_id | xargs)" "$(echo {1,3}.{1..5})"
}

@test "the doctor does not advise moving an archive of the lost history that is the only copy of earlier events" {
    export ESDB_STORE=store
    position=$(esdb-read a -r -n 1 --jq .position)
    esdb-stream set --max-count 1 '*'
    night lost
    events 3000 filler | esdb-append -q --batch 100
    esdb-scavenge -q
    esdb-backup -q restore --to "pos:$position" store earlier || (($? == 9))
    export ESDB_STORE=earlier
    esdb-stream set --archive=cold '*'
    night 2
    run -0 esdb-read a --with-archive --count
    assert_output 10
    assert_silent esdb-doctor -q --deep
    rm cold/a/[5-8]-*.archive
    run -9 esdb-read a --with-archive --count
    run -5 esdb-doctor -q --deep
    assert_output --regexp 'cold/a/3-8.archive: .*is still needed'
}

@test "the scavenge and the doctor say how to finish a permanent deletion that an archive of the lost history holds up" {
    esdb-stream set -S store --max-count 1 '*'
    replace_original
    esdb-stream delete --hard --confirm a a
    for command in 'esdb-scavenge -q' 'esdb-scavenge -q --compact-only --archive=cold' 'esdb-doctor -q'; do
        # shellcheck disable=SC2086 # words
        run -9 $command
        assert_output --regexp 'cold/a/3-8.archive.*[Dd]elete the file'
        refute_output --partial --compact-only
        assert_equal "$(grep -c 3-8.archive <<<"$output")" 1
    done
    rm cold/a/3-8.archive
    assert_silent esdb-scavenge -q
    assert_silent esdb-doctor -q --deep
}

@test "every kind of erasure names an inherited directory that got its first archive after the backup" {
    rm -r store backup copy cold/*
    export ESDB_STORE=store
    esdb-init store
    esdb-stream set --max-count 2 --archive=cold '*'
    add 1
    esdb-backup -q ./backup
    esdb-scavenge -q
    original=$(checksums)
    for name in by-id selected deleted; do esdb-backup -q restore backup $name; done
    refused 9 esdb-scavenge -q -S by-id --erase 1.2
    refused 9 esdb-scavenge -q -S selected --erase-selected --type T a
    esdb-stream delete -S deleted --hard --confirm a a
    refused 9 esdb-scavenge -q -S deleted
    assert_silent esdb-scavenge -q -S by-id --compact-only --archive=cold
    assert_equal "$(esdb-archive read a -R --jq .event_id | xargs)" '1.1 1.3'
}

@test "an archive of the lost history does not keep a reader from a former directory" {
    ESDB_STORE=store night lost
    add 2
    esdb-scavenge -q --archive=other
    run -0 esdb-read a --with-archive --count
    assert_output 10
}

# restore_with_spares: the copy has each archive of "cold" in its own directory too.
restore_with_spares() {
    esdb-backup -q -S store --with-archive ./whole
    rm -r store copy
    esdb-backup -q restore whole copy
    esdb-stream set --archive=cold '*'
}

backup_keeps_what_cold_loses() {
    assert_silent esdb-backup -q --strict --with-archive ./whole
    rm -r cold/a
    run -9 esdb-backup -q --strict --with-archive ./whole
    assert_equal "$(esdb-read -S ./whole a --with-archive --count)" 5
}

@test "deleting the spare copy in a restored store gives nothing up" {
    restore_with_spares
    esdb-archive delete --archive=copy/archive a/0-2.archive
    backup_keeps_what_cold_loses
}

@test "expiring only the spare copy gives nothing up either" {
    restore_with_spares
    esdb-archive delete -q --archive=copy/archive --before tomorrow a
    backup_keeps_what_cold_loses
}

@test "an expiry that names no location gives the events up, although a former directory has a copy" {
    restore_with_spares
    esdb-stream set --archive '*'
    assert_silent esdb-archive delete -q --strict --before tomorrow a
    rm -r cold
    assert_silent esdb-backup -q --strict --with-archive ./whole
}

@test "deleting the last copy is recorded, and so is deleting one whose twin is damaged" {
    restore_with_spares
    cp -a copy twin
    esdb-archive delete --archive=copy/archive a/0-2.archive
    truncate -s 20 cold/a/0-2.archive
    esdb-archive -S twin delete --archive=twin/archive a/0-2.archive
    esdb-archive delete --archive=cold a/0-2.archive
    esdb-verify -q
    esdb-verify -q -S twin
}

@test "a copy that was made by hand in the directory of a policy is expected there" {
    esdb-stream set --archive '*'
    night 2
    mkdir later
    cp -a copy/archive/a later
    esdb-stream set --archive=later '*'
    esdb-archive delete --archive=copy/archive a/3-7.archive
    esdb-verify -q
    rm later/a/3-7.archive
    run -5 esdb-verify -q
}

# configure [before | after]: the original has no policy and archives in the configured directory, before the backup or only after it.
configure() {
    rm -r store copy backup cold/*
    echo "defaults: {retention: {archive: $PWD/cold}}" >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml ESDB_STORE=store
    esdb-init store >/dev/null
    esdb-stream set --max-count 2 '*'
    add 1
    [[ ${1-} == after ]] || esdb-scavenge -q
    esdb-backup -q --no-archive ./backup
    esdb-scavenge -q
    run -0 esdb-backup restore backup copy
    assert_output --partial 'does not change the configured directory'
    original=$(checksums)
    export ESDB_STORE=copy
}

@test "a rehearsal leaves the configured directory alone, whenever that got its first archive" {
    for when in before after; do
        configure $when
        run -0 night 2
        assert_output --partial 'archiving in the store'
        run -9 esdb-scavenge -q --erase 1.2
        assert_output --partial 'does not change the configured directory'
        advice=$(advised 'esdb-archive delete [^;]*--lost --archive=[^[:space:]]*')
        run -9 esdb-doctor
        refute_line --regexp 'esdb-scavenge .*--archive='
        eval "$advice"
        esdb-stream set --archive '*'
        assert_silent night 3
        assert_silent esdb-scavenge -q --erase 2.1
        run esdb-doctor
        refute_line --regexp 'esdb-scavenge .*--archive='
        [ $when = after ] || assert_empty_stdout esdb-read a --with-archive --id 1.1 --no-warn missing-archives
        assert_equal "$(checksums)" "$original"
    done
}

@test "the configured directory can be named for one command, or handed over" {
    configure
    assert_silent esdb-scavenge -q --erase 1.1 --archive=cold
    run -4 esdb-scavenge -q --erase 1.2
    output=$(grep "replaces the original" <<<"$output")
    confirm
    esdb-scavenge -q --erase 1.2
    assert_silent night 2
    assert_equal "$(esdb-archive read --archive=cold a | jq -r .event_id | xargs)" '1.3 1.4 1.5 2.1 2.2 2.3'
    assert_silent esdb-doctor -q --deep
}

@test "a store that was restored without the mark goes on using the configured directory" {
    configure
    sed -i 's/^features_optional: 0x5$/features_optional: 0x1/' copy/store.yaml
    assert_silent night 2
    assert_silent esdb-scavenge -q --strict --erase 1.2
    assert [ -f cold/a/3-7.archive ]
}

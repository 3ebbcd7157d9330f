#!/usr/bin/env bats
# The directory of an archive policy is moved, unmounted, replaced with a link, or shared with a restored copy.
load ../lib/load
load ../lib/advice

setup() {
    esdb_setup
    new_store store --segment-size 64K
    mkdir old new
    here=$(pwd -P)
}

teardown() {
    umount "$BATS_TEST_TMPDIR/disk" 2>/dev/null || true
}

mount_disk() {
    needs_root
    mkdir disk
    mount -t tmpfs none disk || skip 'cannot mount'
}

# night STREAM...: appends five events to each stream, and scavenges.
night() {
    local stream
    for stream; do events 5 "$stream" | esdb-append -q; done
    esdb-scavenge -q
}

# copy_archives DIRECTORY: the recipe from the manual of 1.1, which is still in people's jobs.
copy_archives() {
    esdb-archive verify -q --strict --archive "$1" && rsync -a --delete --exclude '.*' --exclude lost+found "$1/" mirror/
}

@test "readers of archives name a disk that is not mounted" {
    mount_disk
    esdb-stream set --max-count 1 --archive=disk '*'
    night a
    assert_silent esdb-archive list 'b*'
    umount disk
    for words in list 'read a*' 'read --all --archive=disk' 'exists a/0-3.archive'; do
        read -ra arguments <<<"$words"
        run -6 esdb-archive "${arguments[@]}"
        assert_output --partial "on another file system, mounted at $here/disk;"
    done
}

@test "giving up a directory counts the archives that are in no other location" {
    esdb-stream set --max-count 1 --archive=old '*'
    night a b c
    mv old/c new
    mv old new
    esdb-stream set --archive=new '*'
    run -0 esdb-archive delete -q --lost --archive=old
    assert_output --regexp 'old: gave up 8 events in at least 2 archives, .*\[missing-archives\]'
    mv new/old/* new
    assert_equal "$(esdb-read --with-archive --all --count)" 15
}

@test "the disk to which archives were moved is missed before anything was written there" {
    mount_disk
    esdb-stream set --max-count 1 --archive=old a
    night a
    mv old/* disk
    esdb-stream set --archive=disk a
    assert_silent esdb-archive delete -q --lost --archive=old
    umount disk
    run -9 esdb-doctor -q
    assert_line --index 0 --partial "mounted at $here/disk;"
    run -9 night a
    assert_output --partial "mounted at $here/disk;"
    assert_not_exists disk/a
}

@test "a scavenge with nothing to archive learns of the disk, as on a node that has never written there" {
    mount_disk
    esdb-stream set --max-count 1 --archive=disk a
    night a
    rm store/tables/places
    assert_silent night
    umount disk
    assert_silent night
    run -9 night a
    assert_not_exists disk/a
}

@test "esdb-verify checks the directory of a policy" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    night a
    assert_silent esdb-verify -q
    mv old/a/0-3.archive saved
    run -5 esdb-verify -q
    assert_output --partial 'a/0-3.archive: is missing'
    echo damage >old/a/0-3.archive
    run -5 esdb-verify -q
}

@test "the guide's steps for moving archives leave the doctor nothing to report, even after an erasure" {
    esdb-stream set --max-count 1 --archive=old 'log-*'
    night log-a
    esdb-scavenge -q --erase "$(esdb-archive read log-a -n 1 -R --jq .event_id)"
    sed -n '/^mv -T /,/^```/{/^```/d; s/cold/old/; s/bigger/new/; p}' "$REPO/docs/operating/archives.md" >steps
    bash -e steps
    assert_not_exists old
    assert_silent esdb-doctor -q
    assert_equal "$(esdb-read log-a --with-archive --count)" 4
}

@test "a verified copy of one directory follows a deletion, but neither damage nor an empty mount point" {
    esdb-stream set --max-count 1 --archive=old '*'
    night a b
    assert_silent copy_archives old
    assert_exists mirror/b/0-3.archive
    esdb-archive delete -q b/0-3.archive
    assert_silent copy_archives old
    assert_not_exists mirror/b/0-3.archive

    mv old/a/0-3.archive intact
    echo damage >old/a/0-3.archive
    run -5 copy_archives old
    rm -r old/*
    run -5 copy_archives old
    esdb-stream set --archive=new '*'
    run -5 copy_archives old
    cmp intact mirror/a/0-3.archive
}

@test "backups pass after archives were moved to another directory" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    mv -T old new
    esdb-stream set --archive=new a
    assert_silent esdb-archive delete -q --lost --archive=old
    assert_silent esdb-backup -q ./backup
    night a
    assert_silent esdb-backup -q ./backup
}

@test "the doctor and esdb-verify name a directory that a scavenge would refuse" {
    needs_root
    esdb-stream set --max-count 1 --archive=old a
    night a
    chown nobody old
    run -9 esdb-doctor -q
    assert_output --partial "old: does not belong to the store's owner"
    run -6 esdb-verify -q
    assert_output --partial "old: does not belong to the store's owner"
    chown 0 old
    assert_silent esdb-doctor -q
}

@test "a restored copy with a directory of its own leaves the old one to the original, and finishes erasures" {
    esdb-stream set --max-count 2 --archive=old a
    night a
    esdb-backup -q ./backup
    esdb-backup -q restore backup copy
    export ESDB_STORE=copy
    run -3 esdb-archive delete --lost --archive=old
    esdb-stream set --archive=new a
    run -9 esdb-scavenge -q --erase "$(esdb-read a -n 1 -R --jq .event_id)"
    run -0 esdb-archive delete --lost --archive=old
    assert_output --partial 'left to the store from which this one was restored'
    assert_silent night a
    assert_silent esdb-archive verify -q
    assert_equal "$(esdb-read -S store a --with-archive --count)" 5

    esdb-stream set --no-archive a
    run -3 esdb-archive delete --lost --archive=new
}

@test "an erasure finishes after a symbolic link has replaced the directory, once the advice is followed" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    mv -T old new
    ln -s new old
    id=$(esdb-archive read a -n 1 -R --jq .event_id)
    run -9 esdb-scavenge -q --erase "$id"
    ESDB_STORE='' run -0 eval "$(advised 'esdb-archive relocate [[:print:]]*')"
    assert_silent night a
    assert_silent esdb-verify -q
    assert_equal "$(esdb-read a --with-archive --count)" 9
    run -3 esdb-archive delete --lost --archive=old
    rm old
    assert_silent night a
}

@test "delete --lost also records a move behind a symbolic link" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    mv -T old new
    ln -s new old
    id=$(esdb-archive read a -n 1 -R --jq .event_id)
    run -9 esdb-scavenge -q --erase "$id"
    run -0 esdb-archive delete --lost --archive=old
    refute_output --partial 'gave up'
    assert_silent night a
    assert_equal "$(esdb-read a --with-archive --count)" 9
}

@test "the doctor advises relocate for archives that were moved without it" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    mv old/a new
    run ! esdb-doctor -q --json
    assert_output --partial 'record that with esdb-archive relocate'
    rmdir old
    run ! esdb-doctor -q --json
    command=$(advised 'esdb-archive relocate [^"]* NEW')
    ESDB_STORE='' eval "${command%NEW} new"
    assert_silent esdb-doctor -q
    assert_equal "$(esdb-read a --with-archive --count)" 5
}

@test "archives that were moved out of the store are expected in their new directory, and others in the store" {
    esdb-stream set --max-count 1 --archive '*'
    night a b
    night a
    esdb-backup -q ./backup
    run -4 esdb-archive delete -q --lost --archive=store/archive
    mv store/archive/a new
    esdb-stream set --archive=new a
    assert_silent esdb-archive delete -q --lost --archive=store/archive
    for target in backup fresh; do
        assert_silent esdb-backup -q "./$target"
        run -0 esdb-backup --verify "$target"
    done
    assert_silent esdb-verify -q
    assert_silent esdb-scavenge -q --erase "$(esdb-archive read a -n 1 -R --jq .event_id)"
    assert_equal "$(esdb-read a --with-archive --count)" 9
    rm new/a/4-8.archive store/archive/b/0-3.archive
    run -5 esdb-verify -q
    assert_output --partial 'a/4-8.archive: is missing'
    run -9 esdb-backup -q ./third
    assert_output --partial b/0-3.archive
    refute_output --partial a/4-8.archive
}

@test "a dry run refuses a disk that is not mounted, like the scavenge itself" {
    mount_disk
    esdb-stream set --max-count 1 --archive=disk a
    night a
    events 5 a | esdb-append -q
    run -0 esdb-scavenge --dry-run
    umount disk
    for option in --dry-run -q; do
        run -9 esdb-scavenge "$option"
        assert_output --partial "mounted at $here/disk;"
        run -6 esdb-scavenge "$option" --archive=disk/more
    done
}

@test "relocate changes the policies, and forgets the old directory once it is empty" {
    mkdir third
    esdb-stream set --max-count 1 --archive=old '*'
    esdb-stream set --archive=third c
    night a b c
    cp -a old/. new
    run -0 esdb-archive relocate old new
    assert_output --partial 'old: still has archives'
    assert_equal "$(esdb-stream set | jq -r .archive_directory | xargs)" "$here/new $here/third"
    run -9 esdb-scavenge -q --erase "$(esdb-archive read a -n 1 -R --jq .event_id)"
    assert_output --partial "$here/old"
    rm -r old
    esdb-archive relocate old new
    assert_silent night a
    assert_silent esdb-doctor -q --deep
    assert_equal "$(esdb-read --with-archive --all --count)" 19
    run -4 esdb-archive relocate old new
}

@test "relocate takes archives out of the store, behind a symbolic link, and back" {
    esdb-stream set --max-count 1 --archive a
    night a
    mv store/archive/a old
    assert_silent esdb-archive relocate store/archive old
    assert_silent esdb-backup -q ./backup
    night a
    mv -T old new
    ln -s new old
    assert_silent esdb-archive relocate old new
    night a
    mv new/a store/archive
    assert_silent esdb-archive relocate new store/archive
    rm -r old new
    assert_silent night a
    assert_silent esdb-verify -q
    assert_equal "$(esdb-read --with-archive a --count)" 20
}

@test "relocate changes nothing if an archive is missing, cut short, or another store's" {
    esdb-stream set --max-count 1 --archive=old '*'
    night a b
    esdb-init other
    events 5 a | esdb-append -q -S other
    esdb-scavenge -q -S other --archive --keep 1 --no-require-snapshot a
    count=$(esdb-read --all --system --count)
    for mishap in rm 'truncate -s 100' 'cp -f other/archive/a/0-3.archive'; do
        cp -a old/. new
        $mishap new/a/0-3.archive
        run -5 esdb-archive relocate old new
        assert_output --partial a/0-3.archive
    done
    run -4 esdb-archive relocate old absent
    run -2 esdb-archive relocate old ./old
    run -2 esdb-archive relocate old
    run -2 esdb-archive relocate old new --archive=new
    run -2 esdb-archive relocate old exec:true
    assert_equal "$(esdb-read --all --system --count)" "$count"
}

@test "relocate names all missing archives at once" {
    esdb-stream set --max-count 1 --archive=old '*'
    night a b
    night a
    mv -T old new
    rm new/{a,b}/0-3.archive
    run -5 esdb-archive relocate old new
    grep -o '[ab]/[0-9-]*\.archive' <<<"$output" | xargs esdb-archive delete --lost
    assert_silent esdb-archive relocate old new
    assert_silent esdb-verify -q
}

@test "both ways to record a move warn of a tmpfs, and remember its mount point" {
    mount_disk
    esdb-stream set --max-count 1 --archive=old a
    night a
    esdb-stream set --no-archive a
    cp -a store twin
    mv old/a disk
    ESDB_NO_WARN='' run -0 esdb-archive relocate old disk
    assert_output --partial '[volatile-archives]'
    ESDB_NO_WARN='' run -0 esdb-archive delete -S twin --lost --archive=disk --archive=old
    assert_output --partial '[volatile-archives]'
    umount disk
    run -6 esdb-archive verify --archive=disk
    run -6 esdb-archive verify -S twin --archive=disk
}

@test "a backup keeps its copy of a moved archive until the new one is intact" {
    esdb-stream set --max-count 1 --archive a
    night a
    esdb-backup -q --no-archive ./backup
    mv store/archive/a new
    esdb-stream set --archive=new a
    truncate -s 100 new/a/0-3.archive
    run -5 esdb-archive delete --lost --archive=store/archive
    cp backup/archive/a/0-3.archive new/a
    assert_silent esdb-archive delete --lost --archive=store/archive
    truncate -s 100 new/a/0-3.archive
    run -0 esdb-backup -q ./backup
    assert_output --partial 'keeps its earlier copy'
    cp backup/archive/a/0-3.archive new/a
    assert_silent esdb-backup -q ./backup
    assert_not_exists backup/archive/a/0-3.archive
}

@test "the doctor notices a lost archive of a restored store although its original has one with the same key" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    esdb-backup -q ./backup
    night a
    export ESDB_STORE=$PWD/restored
    esdb-backup restore -q ./backup restored
    esdb-stream set --archive=new a
    night a
    assert_silent esdb-doctor -q
    rm new/a/4-8.archive
    assert_exists old/a/4-8.archive
    run -5 esdb-doctor -q
    assert_output --partial 'is missing'
}

@test "deleting from a mirror does not hide the loss of the original" {
    esdb-stream set --max-count 1 --archive=old a
    events 5 b | esdb-append -q
    esdb-scavenge -q --archive=old --keep 1 --no-require-snapshot b
    night a
    cp -a old/. new
    rm -r old/a
    assert_silent esdb-archive delete -q --archive=new --before tomorrow a b
    cp -a old/. new
    assert_silent esdb-archive delete --archive=new b/0-3.archive
    rm -r old/b
    run -5 esdb-archive verify -q
    assert_output --partial 'a/0-3.archive: is missing'
    assert_output --partial 'b/0-3.archive: is missing'
}

@test "a restored copy that is told of a move still leaves the archives to its original" {
    esdb-stream set --max-count 1 --archive=old a
    night a
    esdb-backup -q ./backup
    mv -T old new
    esdb-archive relocate old new
    for copy in rehearsal replacement; do
        esdb-backup -q restore backup "$copy"
        assert_silent esdb-archive relocate -S "$copy" old new
        assert_equal "$(esdb-read -S "$copy" a --with-archive --count)" 5
        run -3 esdb-archive delete -S "$copy" --before tomorrow a
        assert_output --partial "--archive=$here/new"
    done
    esdb-stream set -S rehearsal --archive a
    esdb-archive delete -S rehearsal --lost --archive=new
    assert_exists new/a/0-3.archive
    esdb-stream set -S replacement --archive=new a
    assert_silent esdb-archive delete -q -S replacement --before tomorrow a
    assert_not_exists new/a/0-3.archive
}

@test "relocate warns if it forgets an old location that it cannot list" {
    [ "$(id -u)" != 0 ] || skip 'root can list any directory'
    esdb-stream set --max-count 1 --archive=old a
    night a
    cp -a old/. new
    chmod 0 old
    run esdb-archive relocate old new
    chmod 700 old
    assert_success
    assert_output --regexp 'old: .*erasures no longer search it \[incomplete-erasure\]'
}

@test "relocate warns if it forgets an old disk that is not mounted" {
    mount_disk
    esdb-stream set --max-count 1 --archive=disk a
    night a
    cp -a disk/a new
    umount disk
    run -0 esdb-archive relocate disk new
    assert_output --regexp 'disk: .*erasures no longer search it \[incomplete-erasure\]'
}

@test "a verified copy of one directory keeps a lost one while a former directory is away, and skips lost+found" {
    esdb-stream set --max-count 1 --archive=old '*'
    night a
    esdb-stream set --archive=new '*'
    night a b
    mv old away
    mkdir new/lost+found
    assert_silent copy_archives new
    assert_not_exists mirror/lost+found
    rm new/a/4-8.archive
    assert_silent esdb-archive verify -q --archive new
    run -9 copy_archives new
    assert_output --partial "a/4-8.archive: is missing from $here/new, unless it is in $here/old"
    assert_exists mirror/a/4-8.archive
}

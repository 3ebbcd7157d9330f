#!/usr/bin/env bats
# Locations of archives that are not mounted, cannot be read, ignore case or limit names.
load ../lib/load
load ../lib/advice

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

teardown() {
    umount "$BATS_TEST_TMPDIR/mnt" "$BATS_TEST_TMPDIR/store/archive" 2>/dev/null || true
}

# night WHERE STREAM…: appends five events to each stream, and archives all but the newest event of every stream.
night() {
    local where=$1 stream
    shift
    for stream; do events 5 "$stream" | esdb-append -q; done
    esdb-scavenge -q --all --keep 1 --no-require-snapshot --archive="$where"
}

mount_disk() {
    needs_root
    mkdir -p "$1"
    mount -t tmpfs none "$1" || skip 'cannot mount'
}

# ---- disks that are not mounted ----

@test "a scavenge refuses a location whose disk is not mounted, until the advice is followed" {
    mount_disk mnt
    night mnt/archives a
    umount mnt
    run -6 night mnt/archives a
    assert_output --partial "mnt/archives: had its archives on another file system, mounted at $(pwd -P)/mnt;"
    assert_not_exists mnt/archives
    assert_equal "$(esdb-read a --count)" 6
    eval "$(advised 'rm .*')"
    run -0 night mnt/archives
    assert_output --partial 'warning: mnt/archives: shows none of the archives'
    assert_equal "$(esdb-read a --no-archive --count)" 1
}

@test "the store's own folder may be the mount point, and a moved store is not refused" {
    mount_disk store/archive
    night store/archive a
    umount store/archive
    run -6 night store/archive a
    assert_output --partial 'on another file system'

    mount_disk mnt
    new_store mnt/first
    ESDB_STORE=mnt/first night mnt/archives a
    cp -a mnt/first moved
    umount mnt
    mv moved mnt/first
    ESDB_STORE=mnt/first run -0 night mnt/archives a
    assert_output --partial 'shows none of the archives'
}

@test "checks do not take an empty mount point for lost archives" {
    mount_disk mnt
    night mnt a
    umount mnt
    run -6 esdb-archive verify --archive mnt
    assert_output --partial 'on another file system'
    refute_output --partial 'is missing'
    run ! esdb-doctor -q --archive mnt
    assert_output --partial 'Check that its disk is mounted'
    esdb-archive delete --lost --archive mnt
    esdb-archive verify -q
}

@test "stray archives under a mount point are not taken for its disk, but a whole copy is" {
    mount_disk mnt
    night mnt a
    night mnt a
    cp -a mnt copy
    umount mnt
    mkdir mnt/a
    cp copy/a/0-3.archive mnt/a
    run -6 night mnt a
    assert_output --partial 'on another file system'
    cp copy/a/* mnt/a
    run -0 night mnt
    assert_output ''
}

@test "a location that was emptied on the same file system gets one warning" {
    for where in outside store/archive; do
        run -0 night "$where" a
        assert_output ''
        mv "$where" "tape-${where##*/}"
        run -0 night "$where" a
        assert_output --partial "warning: $where: shows none of the archives"
        run -0 night "$where" a
        assert_output ''
    done
}

@test "a location that esdb has emptied, or that was given up, gets no warning" {
    for where in store/archive outside; do
        night "$where" a
        esdb-archive delete --archive "$where" "$(esdb-archive list --archive "$where" | jq -r .key)"
        run -0 night "$where" a
        assert_output ''
    done
    rm -r outside
    esdb-archive delete --lost --archive outside
    run -0 night outside a
    assert_output ''
}

@test "a lost archive is reported after the records of truncations to two locations were summed up" {
    for n in $(seq 20); do
        printf '{"event_type":"A","data":"%033000d"}\n' 1 2 | esdb-append -q --batch 1 a
        night "$([ "$n" = 4 ] && echo outside || echo store/archive)"
    done
    esdb-read '$meta:a' --system | jq_true -s 'any(.metadata.replaced_position)'
    rm store/archive/a/1-2.archive
    run -5 esdb-archive verify -q
    assert_output --partial 'a/1-2.archive: is missing'
}

# ---- names ----

# A command that ignores case and keeps the first spelling of a folder. It takes no folder that `refused` matches.
picky_place() {
    mkdir kept
    echo '.{144}' >refused
    cat >picky <<'SCRIPT'
#!/bin/bash
echo "$*" >>calls
if [ "$1" != list ] && grep -Eqf refused <<<"${2%/*}"; then echo 'name too long' >&2; exit 2; fi
cd kept || exit 2
folder=$(find . -ipath "./${2%/*}")
file=${folder:-${2%/*}}/${2##*/}
case $1 in
put) mkdir -p "${file%/*}" && cat >"$file" ;;
get) [ -e "$file" ] || exit 4; cat "$file" ;;
exists) [ -e "$file" ] ;;
delete) rm "$file" ;;
list) find . -type f | cut -c 3- ;;
esac
SCRIPT
    chmod +x picky
}

@test "of two streams that a location cannot tell apart, one is refused with the cause" {
    picky_place
    night exec:./picky aB
    for stream in same-key other-key; do
        run -3 night exec:./picky ab "$stream"
        assert_output --partial 'ignores case'
        assert_output --partial 'ab: keeps its events'
        refute_output --partial damaged
        assert_equal "$(esdb-read "$stream" --count)" 1
        assert_equal "$(ls kept/aB)" 0-3.archive
    done
    assert_equal "$(esdb-read ab --count)" 10
    assert_equal "$(esdb-read aB --with-archive=exec:./picky --count)" 5
    esdb-archive verify -q --archive exec:./picky
}

@test "a location that tells case apart keeps both streams" {
    run -0 night outside aB ab
    assert_output ''
    assert_equal "$(esdb-read aB ab --with-archive=outside --count)" 10
}

@test "streams whose names a location refuses do not hold up the others" {
    picky_place
    run -6 night exec:./picky a "b-заказ-на-доставку-цветов-и-открытки-"{1..12} c
    assert_output --partial 'name too long'
    assert_equal "$(grep -c 'keeps its events' <<<"$output")" 12
    assert_equal "$(esdb-read a c --count)" 2
    assert_equal "$(esdb-read --all --with-archive=exec:./picky --count)" 70
}

@test "a location that takes nothing is not tried for every stream" {
    picky_place
    echo '^s' >refused
    run -6 night exec:./picky s{1..30}
    assert_equal "$(grep -c '^get s' calls)" 10
    echo . >refused
    rm calls
    run -6 night exec:./picky
    assert_equal "$(grep -c '^get s' calls)" 1
    assert_equal "$(esdb-read --all --count)" 150
}

# ---- locations that have moved ----

@test "a symbolic link to a directory that is gone is refused as such" {
    mkdir disk
    ln -s disk link
    night link a
    mv disk away
    run -6 night link a
    assert_output --partial 'link: is a symbolic link to a directory that does not exist'
    mv away disk
    night link
    assert_equal "$(esdb-read a --with-archive=link --count)" 10
}

@test "a location that has the archives of one that is given up takes its place" {
    night old a
    mv old new
    mkdir unrelated
    esdb-archive delete --lost --archive=unrelated --archive=new --archive=old
    esdb-verify -q
    run -9 esdb-scavenge -q --erase "$(esdb-archive read --archive new a | jq -rs '.[1].event_id')"
    assert_output --partial "$(pwd -P)/new"
    refute_output --partial unrelated
    rm new/a/*.archive
    run esdb-archive verify --archive=new
    assert_failure
    assert_output --partial "is missing"
}

@test "esdb-verify says that it has only listed the archives of a configured command" {
    new_store listed
    mkdir far
    echo "defaults: {retention: {archive: 'exec:$REPO/tests/lib/target far'}}" >listed.yaml
    export ESDB_CONFIG=$PWD/listed.yaml
    events 3 a | esdb-append -q
    esdb-scavenge -q --keep 1 --no-require-snapshot a
    run -0 esdb-verify
    assert_output --partial 'listed, but not read: the archives in exec:'
    run -0 esdb-verify -q
    assert_output ''
}

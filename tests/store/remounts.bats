#!/usr/bin/env bats
# A new mount has the effect of a new boot. The torture row "remounts" cuts volumes off at random moments.
load ../lib/load
load ../lib/cluster

teardown() {
    exec 5>&- 6<&-
    cluster_stop
    wait
    ! mountpoint -q volume || umount volume
    [ -z "${LOOP:-}" ] || losetup -d "$LOOP"
}

# store_on FILE_SYSTEM: the volume keeps its device, so only the mount changes.
store_on() {
    needs_root
    command -v "mkfs.$1" >/dev/null || skip "needs mkfs.$1"
    truncate -s 320M image
    "mkfs.$1" -q image >/dev/null
    mkdir volume
    LOOP=$(losetup -f --show image) || skip 'needs a loop device'
    mount "$LOOP" volume || skip "$1 cannot be mounted here"
    new_store volume/store --segment-size 1M
    events 1 orders | esdb-append -q
    open_to_others
}

# A test that runs beside this one may have copied the mount into a namespace, which would keep the file system alive.
# Removing the mount point detaches such copies.
remount() {
    umount volume
    rmdir volume
    mkdir volume
    mount "$LOOP" volume
}

# hiding DIRECTORY COMMAND…: as in a container that lacks that part of /sys.
hiding() {
    # shellcheck disable=SC2016 # for the inner shell
    unshare -m sh -c 'mount -t tmpfs none "$0" && exec "$@"' "$@"
}

word_at() {
    od -An -tx8 -j "$1" -N 8 "$ESDB_STORE/head"
}

remove_stamp() {
    dd if=/dev/zero of="$ESDB_STORE/head" bs=8 seek=96 count=3 conv=notrunc status=none
}

# Appends two events to orders. Of the live index, only the header and the entries reach the disk, but not the buckets.
append_with_torn_index() {
    local index capacity buckets
    index=$(echo "$ESDB_STORE"/log/*.live)
    capacity=$(od -An -tu8 -j 56 -N 8 "$index")
    buckets=$((4096 + 40 * capacity))
    cp "$index" old-index
    events 2 orders 1 | esdb-append -q
    dd if=old-index of="$index" bs=1024 skip=$((buckets / 1024)) seek=$((buckets / 1024)) conv=notrunc status=none
    events 1 other | esdb-append -q
}

recovers_on() {
    store_on "$1"
    local mount
    mount=$(word_at 768)
    append_with_torn_index
    remount
    assert_equal "$(as_nobody esdb-read orders --count)" 3
    assert_equal "$(as_nobody esdb-read --all --count)" 4
    run -3 esdb-append --expect 0 -t Late --no-data orders
    assert_not_equal "$(word_at 768)" "$mount"
    assert_silent esdb-verify -q
}

@test "a torn index does not outlive a mount of ext4" {
    recovers_on ext4
}

@test "a torn index does not outlive a mount of XFS" {
    recovers_on xfs
}

@test "a torn index does not outlive a mount of btrfs" {
    recovers_on btrfs
}

@test "a container that hides the block devices notices a new mount" {
    store_on ext4
    append_with_torn_index
    remount
    run -3 hiding /sys/dev/block esdb-append --expect 0 -t Late --no-data orders
}

@test "bind mounts, containers and new options of the same mount rebuild nothing" {
    store_on ext4
    local generation
    generation=$(word_at 64)
    mkdir bound
    unshare -mn sh -c 'mount -t sysfs none /sys && mount --bind volume bound && esdb-append -q -S bound/store -t A --no-data a'
    hiding /sys esdb-append -q -t A --no-data a
    hiding /sys/dev/block esdb-append -q -t A --no-data a
    mount -o remount,noatime volume
    esdb-append -q -t A --no-data a
    assert_equal "$(word_at 64)" "$generation"
}

@test "without /sys, a repair makes the store safe after a new mount" {
    store_on ext4
    cp "$ESDB_STORE/head" old-head
    append_with_torn_index
    cp old-head "$ESDB_STORE/head"
    remount
    hiding /sys esdb-verify -q --repair
    assert_equal "$(hiding /sys esdb-read orders --count)" 3
    run -3 hiding /sys esdb-append --expect 0 -t Late --no-data orders
}

@test "a running writer that has not noticed the new mount makes nobody trust the index" {
    store_on ext4
    append_with_torn_index
    remount
    mkfifo input
    hiding /sys esdb-append --batch 1 >receipts <input 3>&- &
    exec 5>input
    events 1 other >&5
    wait_for 60 test -s receipts
    assert_equal "$(as_nobody esdb-read orders --count)" 3
    assert_equal "$(as_nobody esdb-read other --count)" 2
    run -3 esdb-append --expect 0 -t Late --no-data orders
}

@test "a reader that may write does not trust a head page without a stamp" {
    store_on ext4
    append_with_torn_index
    remove_stamp
    remount
    assert_equal "$(esdb-read orders --count)" 3
}

@test "the reader that stamps the head page leaves a live index" {
    store_on ext4
    for cause in remove_stamp remount; do
        "$cause"
        assert_equal "$(esdb-read orders --count)" 1
        assert_file_exists "$ESDB_STORE"/log/*.live
        assert_silent esdb-verify -q
    done
}

@test "a reader without room for the live index says nothing and leaves nothing" {
    store_on ext4
    remove_stamp
    run -0 strace -f -o trace -e inject=fallocate:error=ENOSPC -E ASAN_OPTIONS=detect_leaks=0 esdb-read orders --count
    assert_output 1
    grep -q ENOSPC trace
    assert_equal "$(find "$ESDB_STORE/log" -name '*live*')" ''
}

@test "a rebuild after a clean remount keeps the generation only for a running writer" {
    store_on ext4
    local generation mount
    generation=$(word_at 64) mount=$(word_at 768)
    remount
    mkfifo input
    hiding /sys/fs esdb-append --batch 1 >receipts <input 3>&- &
    exec 5>input
    events 1 orders >&5
    wait_for 60 test -s receipts
    esdb-append -q --expect 1 -t Placed --no-data orders
    assert_not_equal "$(word_at 768)" "$mount"
    assert_equal "$(word_at 64)" "$generation"
    events 1 orders >&5
    exec 5>&-
    wait $!
    remount
    assert_equal "$(esdb-read orders --jq .version | xargs)" '0 1 2 3'
    assert_not_equal "$(word_at 64)" "$generation"
}

@test "a follower stops walking the log once it sees a writer use the old head page" {
    store_on ext4
    remount
    strace -f -o trace -e trace=fdatasync -u nobody -E ASAN_OPTIONS=detect_leaks=0 \
        timeout 60 esdb-tail orders --from start --limit 5 >shown 3>&- &
    for version in 0 1 2 3; do
        wait_for 60 grep -q "\"version\":$version" shown
        hiding /sys/fs esdb-append -q -t Placed --no-data orders
    done
    wait $!
    assert [ "$(grep -c 'fdatasync(' trace)" -le 2 ] # each walk that finds new frames syncs them
}

@test "a running read omits what a writer erases through the old head page" {
    store_on ext4
    new_store volume/large
    events 20000 orders | esdb-append -q
    open_to_others
    remount
    mkfifo output
    as_nobody timeout 60 esdb-read orders >output 3>&- &
    exec 6<output
    read -r <&6
    hiding /sys/fs esdb-append -q -t Placed --no-data other
    head -n 5000 <&6 >/dev/null
    hiding /sys/fs esdb-stream delete --hard --confirm orders orders
    run -1 grep '"n":19999' <&6
    wait $!
}

@test "readers keep up with a daemon that has not noticed the new mount" {
    store_on ext4
    cluster_configure a
    sed -i 's|^store: a$|store: volume/a|' a.yaml
    start_node a --bootstrap
    wait_for 30 healthy volume/a
    kill_node a TERM
    remount
    unshare -m sh -c 'mount -t tmpfs none /sys/fs && exec esdb-raftd -c a.yaml' 2>>a.log 3>&- &
    # shellcheck disable=SC2034,SC2154 # for cluster_stop
    node_pid[a]=$!
    wait_for 30 healthy volume/a
    assert_equal "$(esdb-stat -S volume/a --json | jq -r .head)" stale
    for count in 1 2 3; do
        esdb-append -q -S volume/a -t Placed --no-data order
        assert_equal "$(esdb-read -S volume/a --all --count)" "$count"
    done
}

@test "frames that a daemon syncs during a walk are neither damage nor committed" {
    store_on ext4
    election_timeout=60s cluster_configure a b
    sed -i 's|^store: a$|store: volume/a|' a.yaml
    start_node a --bootstrap
    start_node b
    wait_for 30 healthy volume/a
    esdb-append -q -S volume/a -t Placed --no-data order
    kill_node b
    # Only the reader sees another mount, so the daemon stays the leader. Each of its walks ends with a delay.
    # shellcheck disable=SC2016 # for the inner shell
    hiding /sys/fs/ext4 sh -c 'mkdir "$0" && exec "$@"' "/sys/fs/ext4/${LOOP##*/}" \
        timeout 60 strace -o trace -e inject=munmap:delay_exit=150000 -E ASAN_OPTIONS=detect_leaks=0 \
        esdb-read -S volume/a --all --count --no-warn stale-node >count 3>&- &
    local reader=$!
    while kill -0 "$reader" 2>/dev/null; do
        timeout 0.5 esdb-append -q -S volume/a -t Late --no-data late 2>/dev/null 3>&- & # sleep: they need not succeed
        sleep 0.05 # sleep: the pace of the appends
    done
    wait "$reader"
    assert_equal "$(cat count)" 1
}

@test "a user who may only read is not shown the last append unless it can be synced" {
    store_on ext4
    remount
    run -0 strace -f -o trace -e inject=fdatasync:error=EIO -u nobody -E ASAN_OPTIONS=detect_leaks=0 -E LLVM_PROFILE_FILE esdb-read --all --count
    assert_output 0
    assert_equal "$(as_nobody esdb-read --all --count)" 1
}

@test "a store with a version twice is mended as the guide says" {
    new_store shop --segment-size 64K
    events 5 logs | esdb-append -q
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot logs
    events 1 orders | esdb-append -q
    append_with_torn_index
    events 1 orders 3 | esdb-append -q --expect 0
    events 2000 other | esdb-append -q --batch 100
    run -5 esdb-doctor -q --deep
    assert_output --partial 'orders: found version 1, expected 3; see "A stream has a version twice" in troubleshooting.md'
    run -5 esdb-verify -q
    assert_output --partial 'see "A stream has a version twice"'
    run -5 esdb-verify -q --repair
    assert_output --partial 'see "A stream has a version twice"'

    awk '/^## / { wanted = /a version twice/ } wanted && /^```/ { inside = !inside; next } inside' \
        "$REPO/docs/operating/troubleshooting.md" >steps
    bash -e -o pipefail steps >listed
    assert_equal "$(jq -c '[.version, .data.n]' listed | xargs)" '[1,1] [1,3]'
    assert_equal "$(esdb-read -S shop.renumbered orders --jq '[.version, .data.n]' | xargs)" '[0,0] [1,1] [2,2] [3,3]'
    assert_equal "$(esdb-read -S shop.renumbered --all --count)" 2010
}

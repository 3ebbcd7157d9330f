#!/usr/bin/env bats
# Stores on file systems that are not like others: overlayfs, as containers have it, and a full btrfs.
load ../lib/load

setup() {
    esdb_setup
    chmod 755 . # for readers who are somebody else
}

teardown() {
    kill ${follower:-} ${second:-} 2>/dev/null && wait || true
    cd /
    for place in "$BATS_TEST_TMPDIR"/mounted*; do umount "$place" 2>/dev/null || true; done
}

# overlay LOWER NAME: mounts that layer, and a new one above it, on mounted.
overlay() {
    mkdir -p mounted "$2" "$2.work"
    mount -t overlay overlay -o "lowerdir=$1,upperdir=$2,workdir=$2.work" mounted 2>/dev/null ||
        skip 'overlayfs cannot be mounted here'
}

as_nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)

@test "overlayfs: a follower of a lower-layer store sees the first append and all later ones" {
    mkdir none
    overlay none image
    mkdir mounted/store # so that other users can read it
    esdb-init mounted/store
    events 3 a | esdb-append -q -S mounted/store
    "${as_nobody[@]}" test -r mounted/store/head || skip 'other users cannot come here'
    # Until the kernel gives the same device number twice, so that the head of the lower layer is valid. Whoever may write would
    # copy it up already by opening it.
    layers=image:none
    for try in 1 2 3 4 5 6 7 8; do
        umount mounted
        overlay "$layers" "run$try"
        "${as_nobody[@]}" esdb-stat -S mounted/store | grep -q '^head *valid' && break
        esdb-read -S mounted/store --all >/dev/null
        layers=run$try:$layers
    done
    "${as_nobody[@]}" esdb-tail -S mounted/store --all -n 9 >all 3>&- &
    follower=$!
    "${as_nobody[@]}" esdb-tail -S mounted/store a -n 9 >one 3>&- &
    second=$!
    wait_for 30 eval '[ "$(cat all one | wc -l)" = 6 ]'
    for i in 1 2 3; do events 1 a | esdb-append -q -S mounted/store; done
    wait_for 30 eval '[ "$(cat all one | wc -l)" = 12 ]'
    assert_equal "$(cat all)" "$(esdb-read -S mounted/store --all)"
}

@test "overlayfs: a backup in a lower layer is replaced, also by the next run when one was killed" {
    mkdir image
    esdb-init store
    events 3 a | esdb-append -q -S store
    esdb-backup -q -S store image/bk
    events 3 a | esdb-append -q -S store
    overlay image run1
    esdb-backup -q -S store mounted/bk
    esdb-backup --verify mounted/bk
    esdb-diff store mounted/bk
    assert_equal "$(ls -A mounted)" bk
    # killed while the earlier one was being removed
    umount mounted
    overlay image run2
    cp -a mounted/bk mounted/.bk.esdb-next
    rm mounted/bk/store.yaml
    esdb-backup -q -S store mounted/bk
    esdb-diff store mounted/bk
    assert_equal "$(ls -A mounted)" bk
}

@test "a full btrfs is reported as full, and appends resume once there is space" {
    command -v mkfs.btrfs >/dev/null || skip 'needs mkfs.btrfs'
    truncate -s 128M image
    mkfs.btrfs -q image >/dev/null
    mkdir mounted
    mount -o loop image mounted 2>/dev/null || skip 'btrfs cannot be mounted here'
    esdb-init mounted/store --segment-size 1M
    events 1 a | esdb-append -q -S mounted/store
    for size in 1M 64K; do dd if=/dev/zero of="mounted/$size" bs="$size" 2>/dev/null || true; done
    sync -f mounted
    events 3000 a >input # a single event may still fit into what the log has allocated
    for i in 1 2 3; do
        esdb-append -q --batch 3000 -S mounted/store <input 2>"said$i" &
    done
    wait
    for i in 1 2 3; do grep -q 'No space left on device' "said$i"; done
    rm mounted/1M
    sync -f mounted
    events 1 a | esdb-append -q -S mounted/store
    assert_equal "$(esdb-read -S mounted/store --all --count)" 2
}

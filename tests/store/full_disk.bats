#!/usr/bin/env bats
# On a full disk, the step that the message names works: for a standalone store, and for the target of a backup.
load ../lib/load
load ../lib/advice
load ../lib/paused

setup() {
    esdb_setup
    needs_root
    mkdir disk
}

teardown() {
    kill_paused
    cd /
    umount "$BATS_TEST_TMPDIR/disk" 2>/dev/null || true
}

small_disk() {
    mount -t tmpfs -o "size=$1,mode=755" none disk || skip 'cannot mount'
}

use_up_space() {
    run ! dd if=/dev/zero of=disk/ballast bs=4K oflag=append conv=notrunc
}

# A store whose only segment fills the disk. $output is what the last append has said.
full_store() {
    small_disk 3M
    esdb-init disk/store
    export ESDB_STORE=disk/store
    events 40000 a >input
    run -1 esdb-append -q --batch 100 <input
    use_up_space
    count=$(esdb-read a --count)
    run -1 esdb-append -q --batch 5000 <input
}

# noisy N STREAM: about N bytes of events that do not compress.
noisy() {
    noise "$1" | base64 -w 1000 | sed 's/.*/{"event_type":"A","data":"&"}/' | esdb-append -q --batch 20 "$2"
}

@test "a store whose active segment fills the disk is scavenged as advised" {
    full_store
    command=$(advised 'esdb-scavenge -S [^ ]* --keep N STREAM')
    run ${command/N STREAM/10 a}
    advised --no-require-snapshot # the stream has no snapshot, so the user is asked first
    ${command/N STREAM/10 a} --no-require-snapshot
    events 1000 a | esdb-append -q
    assert_equal "$(esdb-read a --count)" 1010
    esdb-verify
}

@test "archives that do not fit go to another disk" {
    full_store
    run -1 esdb-scavenge -q --keep 10 --no-require-snapshot --archive a
    advised 'another disk with --archive=DIRECTORY'
    esdb-scavenge -q --keep 10 --no-require-snapshot --archive=elsewhere a
    assert_equal "$(esdb-read a --with-archive=elsewhere --count)" "$count"
}

@test "remaining events that do not fit twice may fit when they are compressed" {
    full_store
    run -1 esdb-scavenge -q --keep 3500 --no-require-snapshot a
    advised 'add --compress'
    esdb-scavenge -q --keep 3500 --no-require-snapshot --compress a
    events 1000 a | esdb-append -q
    assert_equal "$(esdb-read a --count)" 4500
}

@test "a store whose remaining events do not fit twice is scavenged on a larger disk" {
    full_store
    run -1 esdb-scavenge -q --keep 8000 --no-require-snapshot a
    advised 'move disk/store to a larger disk; then scavenge again'
    mv disk/store moved
    esdb-scavenge -q -S moved
    mv moved disk/store
    events 1000 a | esdb-append -q
    assert_equal "$(esdb-read a --count)" 9000
    esdb-verify
}

# scavenge_beside_reader BYTES: the segments mix events that go with so many bytes that stay. Hard links keep their space, as a
# reader would, until the scavenge waits.
scavenge_beside_reader() {
    small_disk 4M
    new_store disk/store --segment-size 64K
    for _ in $(seq 20); do
        noisy 20000 old
        noisy "$1" kept
    done
    mkdir disk/held
    segments=(disk/store/log/*.log)
    ln "${segments[@]:0:${#segments[@]}-1}" disk/held
    use_up_space
    truncate -s -200K disk/ballast
    pause_after /nanosleep 1 esdb-scavenge -q --keep 1 --no-require-snapshot old # sleep: the scavenge's own, at which it is stopped
    rm -r disk/held
    finish_paused
    noisy 250000 new
}

@test "a scavenge on a full disk gives readers time to close the old files before it ends" {
    scavenge_beside_reader 10
}

@test "a scavenge that lacks space goes on when readers have closed the old files" {
    scavenge_beside_reader 20000
}

@test "a scavenge reaches its size limit and prints its report before it waits for readers" {
    small_disk 4M
    new_store disk/store --segment-size 64K
    for _ in $(seq 40); do
        noisy 10 old
        noisy 40000 logs
    done
    esdb-stream truncate --before 39 old
    esdb-stream set --max-size 2M logs
    segments=(disk/store/log/*.log)
    ln "${segments[@]:0:4}" disk # as if a reader had them open
    use_up_space
    truncate -s -600K disk/ballast
    pause_after /nanosleep 1 esdb-scavenge >report # sleep: the scavenge's own, at which it is stopped
    esdb-stat --json | jq_true '.log_size + .index_size + .table_size <= 2097152'
    tail -n 1 report | jq_true '.segments > 0'
    finish_paused
}

@test "a scavenge on a full disk says if a reader keeps the space, and does not wait without one" {
    small_disk 4M
    new_store disk/store --segment-size 1M
    noisy 600000 old
    noisy 10 old
    use_up_space
    truncate -s -300K disk/ballast
    segments=(disk/store/log/*.log)
    ESDB_TIMEOUT=1h run -0 esdb-scavenge -q --keep 1 --no-require-snapshot old 8<"${segments[0]}"
    assert_output --partial 'a reader probably still has them open'

    rm disk/ballast
    new_store disk/other --segment-size 64K
    for _ in $(seq 12); do
        events 1 old | esdb-append -q
        noisy 40000 kept
    done
    use_up_space
    truncate -s -300K disk/ballast
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 run -0 strace -qq -e trace=/nanosleep esdb-scavenge -q --keep 1 --no-require-snapshot old
    assert_output ''
}

@test "a scavenge does not wait for readers if the disk has room" {
    small_disk 4M
    new_store disk/store --segment-size 64K
    noisy 200000 old
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o sleeps -e trace=/nanosleep esdb-scavenge -q --keep 1 --no-require-snapshot old
    assert_empty_stdout cat sleeps
}

@test "a segment that there was no space to begin is not reported as lost" {
    small_disk 1M
    new_store disk/store --segment-size 64K
    noisy 30000 a
    use_up_space
    run -1 esdb-scavenge -q --keep 1 --no-require-snapshot a
    rm disk/store/head disk/ballast
    events 1 a | esdb-append -q
    esdb-verify
}

@test "an ordinary backup on a full disk stays as it was" {
    small_disk 1M
    new_store
    events 10 a | esdb-append -q
    esdb-backup -q disk/backup
    use_up_space
    run -1 esdb-backup -q disk/backup
    advised 'free some space on its disk'
    esdb-backup --verify disk/backup
    rm disk/ballast
    esdb-backup -q disk/backup
}

@test "a full target gives up the states from before scavenges only when told to" {
    small_disk 2M
    new_store store --segment-size 64K
    for target in disk/target "exec:$REPO/tests/lib/target far"; do
        rm -rf disk/* restored
        mkdir disk/far
        ln -sfn disk/far far
        noisy 600000 a
        esdb-backup -q --follow --once "$target"
        esdb-scavenge -q --keep 5 --no-require-snapshot a
        esdb-backup -q --follow --once "$target"
        use_up_space
        noisy 50000 b
        run ! esdb-backup -q --follow --once "$target"
        command=$(advised 'esdb-backup -S .*')
        esdb-backup --verify "$target"
        eval "$command"
        esdb-backup --verify -S store "$target"
        esdb-backup restore -q "$target" restored
        esdb-diff store restored
    done
}

@test "what failed attempts have left does not keep a target full" {
    small_disk 1M
    new_store store --segment-size 64K
    events 10 a | esdb-append -q
    esdb-backup -q --follow --once disk/target
    noisy 1200000 a
    for _ in first again; do
        run -1 esdb-backup -q --follow --once disk/target
        advised 'the target is full: free some space there, or back up to a new target'
        esdb-backup --verify disk/target
    done
    esdb-backup -q --follow --once larger
    esdb-scavenge -q --keep 400 --no-require-snapshot a
    esdb-backup -q --follow --once disk/target
    esdb-backup restore -q disk/target restored
    esdb-diff store restored
}

@test "after a snapshot, a full btrfs is an error for new and running writers, and readers go on" {
    command -v mkfs.btrfs >/dev/null || skip 'needs mkfs.btrfs'
    truncate -s 128M image
    mkfs.btrfs -q image
    mount -o loop image disk || skip 'btrfs cannot be mounted here'
    btrfs -q subvolume create disk/volume
    new_store disk/volume/store
    mkfifo input
    esdb-append --batch 1 >receipts 2>said <input 3>&- &
    local writer=$! ended=0
    exec 5>input
    events 50 a >&5
    has_receipts() { [ "$(lines_of receipts)" -eq 50 ]; }
    wait_for 60 has_receipts
    btrfs -q subvolume snapshot -r disk/volume disk/snapshot
    for _ in 1 2 3 4; do
        use_up_space
        sync -f disk
    done
    events 1 a >&5
    exec 5>&-
    wait "$writer" || ended=$?
    assert_equal "$ended" 1
    grep 'No space left on device' said
    run -1 esdb-append -q -t A --no-data a
    advised 'delete other files, or snapshots'
    assert_equal "$(esdb-read a --count)" 50
    assert_equal "$(esdb-read a --consistent --count)" 50
    rm disk/ballast
    sync -f disk
    esdb-append -q -t A --no-data a
    esdb-verify
}

@test "a size limit frees a full disk" {
    small_disk 4M
    new_store disk/store --segment-size 256K
    esdb-stream set --max-size 2M 'logs-*'
    run ! noisy 4000000 logs-a
    use_up_space
    esdb-scavenge -q
    esdb-stat --json | jq_true '.log_size + .index_size + .table_size <= 2097152'
    assert [ "$(esdb-read logs-a --count)" -gt 1000 ]
    noisy 100000 logs-a
}

#!/usr/bin/env bats
# shellcheck disable=SC2034 # cluster.bash reads $cluster_id
# esdb-verify --repair --from-backup. tests/faults/repairs interrupts it, and tries many more random stores.
load ../lib/load
load ../lib/advice
load ../lib/cluster

FIRST=shop/log/0000000000000001.log

# The store has three sealed segments, and the events from about 400 on are in the active one.
setup() {
    esdb_setup
    new_store shop --segment-size 64K
    add 0 449
    esdb-backup -q --copy bk
}

teardown() {
    [ -z "${follower:-}" ] || kill "$follower"
    cluster_stop
    ! mountpoint -q disk || umount disk
}

# add FROM TO [OPTION...]: appends the events with the ids eFROM to eTO. The data of each begins with "nNUMBER.".
add() {
    seq "$1" "$2" | awk '{ printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\",\"event_id\":\"e%d\",\"data\":\"n%d.%0400d\"}\n",
        $1 % 3, $1, $1, 0 }' | esdb-append -q --batch 10 "${@:3}"
}

# spoil NUMBER [STORE]: damages that event.
spoil() {
    local found
    found=$(grep -Hboa -F "\"n$1." "${2:-shop}"/log/*.log | head -n 1)
    flip "${found%%:*}" "$(cut -d: -f2 <<<"$found")"
}

newest() {
    printf '%s\n' shop/log/*.log | tail -n 1
}

remember() {
    esdb-read --all --with-archive >want
}

is_as_before() {
    esdb-read --all --with-archive >got
    cmp got want
}

# repairs [BACKUP]
repairs() {
    run esdb-verify --repair --from-backup "${1:-bk}"
    assert_success
    refute_output --partial derived
    is_as_before
}

# fails STATUS TEXT [BACKUP]
fails() {
    run esdb-verify --repair --from-backup "${3:-bk}"
    assert_failure "$1"
    assert_output --partial "$2"
}

# obey REGEX: runs the command in the last message.
obey() {
    local command
    command=$(advised "$1") || return 1
    command=${command/BACKUP/bk}
    ${command/STORE/shop}
}

fingerprint() {
    cat shop/store.yaml shop/log/*.log | cksum
}

archive() {
    esdb-scavenge -q --keep 100 --no-require-snapshot --archive -- "$@"
}

# bats test_tags=quick
@test "damaged, cut and missing segments are repaired, and newer events and bookmarks stay" {
    add 450 700
    remember
    esdb-tail --all --from start --until-end --cursor-file cursor >/dev/null
    segments=(shop/log/*.log)
    spoil 440
    spoil 300
    truncate -s 9000 "${segments[2]}"
    rm -f "$FIRST" "${FIRST%log}idx" "${segments[1]}"
    repairs
    assert_output --partial "${segments[3]}: repaired with 1 frame from the backup"
    assert_empty_stdout esdb-tail --all --until-end --cursor-file cursor
    grep -q '^features_required: 0x0$' shop/store.yaml # older versions can still open it
    repairs
    assert_output --partial 'nothing was taken from the backup'
}

@test "what was erased, truncated or deleted since the backup is in no file afterwards" {
    esdb-stream delete --hard --confirm=s-2 s-2
    esdb-scavenge -q --keep 130 --no-require-snapshot -- s-1
    esdb-scavenge -q --erase e3
    remember
    spoil 6
    repairs
    run -1 grep -r -l -a -E '"n[1-5]\.|"n58\.' shop
    rm -f "$FIRST"
    repairs
    run -1 grep -r -l -a -E '"n[1-5]\.|"n58\.' shop
}

@test "a continuous backup repairs the store, and only the needed objects are fetched" {
    target="exec:$REPO/tests/lib/target $PWD/objects"
    esdb-backup -q --follow --once "$target"
    remember
    spoil 5
    echo 'get fails 1' >objects.fault
    fails 6 'exited with status 3' "$target"
    rm objects.calls
    repairs "$target"
    assert_equal "$(xargs <objects.calls)" 'list get get'
}

@test "of the histories at a target, the one that leads to the store is used" {
    esdb-backup -q --follow --once target
    rm -rf shop
    esdb-backup restore -q --to pos:299 target shop
    add 1000 1009
    esdb-backup -q --follow --once target
    remember
    spoil 1005
    repairs target
}

@test "archives come back without what was erased, but not those that were deleted" {
    archive 's-*'
    esdb-backup -q --copy bk
    esdb-scavenge -q --erase e0 --erase e30
    esdb-archive delete s-2/0-49.archive
    remember
    flip shop/archive/s-0/1-49.archive 100
    rm -f shop/archive/s-1/0-49.archive
    run -5 esdb-verify
    obey 'esdb-verify --repair --from-backup BACKUP STORE'
    is_as_before
    assert_equal "$(echo shop/archive/*/*)" 'shop/archive/s-0/1-49.archive shop/archive/s-1/0-49.archive'
    tar -xOf shop/archive/s-0/1-49.archive events.jsonl >lines
    run -1 grep -E '"n(0|30)\.' lines

    rm -f shop/archive/s-1/0-49.archive
    flip bk/archive/s-1/0-49.archive 100
    fails 5 "s-1/0-49.archive: not repaired: the backup's copy is damaged, too"
}

@test "a link's archive comes back without the copy of an event that was erased while it was missing" {
    esdb-link create feed s-0 --jq .
    esdb-link run --once feed
    esdb-scavenge -q --link feed --keep 100 --no-require-snapshot --archive
    esdb-backup -q --copy bk
    rm -rf shop/archive
    run esdb-scavenge -q --erase e30
    esdb-verify --repair --from-backup bk
    tar -xOf shop/archive/*/*.archive events.jsonl >lines
    assert_equal "$(wc -l <lines)" 49
    run -1 grep -F '"n30.' lines
}

@test "a writer and a follower go on while the newest segment and a sealed one are repaired" {
    mkfifo input
    esdb-append -q --batch 1 <input 3>&- &
    writer=$!
    esdb-tail --from start live >followed 3>&- &
    follower=$!
    exec {feed}>input
    events 1 live >&"$feed"
    wait_for 30 test -s followed
    remember
    spoil 5
    spoil 435
    repairs
    events 1 live >&"$feed"
    exec {feed}>&-
    wait "$writer"
    wait_for 30 grep -q '"version":1' followed
    esdb-verify
}

@test "the newest segment is repaired if it is cut or missing, or damaged without a head page" {
    remember
    truncate -s 3000 "$(newest)"
    run -5 esdb-verify --repair
    obey 'esdb-verify --repair --from-backup BACKUP STORE'
    is_as_before
    rm -f shop/log/*
    repairs
    spoil 445
    rm shop/head
    repairs
    add 450 451
}

@test "acknowledged events that the backup lacks are never given up, and the advised salvage has all others" {
    add 450 459
    truncate -s 3000 "$(newest)"
    fails 5 'The store had acknowledged 460 positions, and the backup has 450'
    run -9 obey 'esdb-backup restore --salvage .* NEW'
    assert_equal "$(esdb-read -S NEW --all --count)" 450
    run ! add 460 460
}

@test "if the newest segment is lost with events that the backup lacks, a restore is advised" {
    add 450 459
    rm "$(newest)"
    before=$(fingerprint)
    fails 5 'the backup ends before it'
    run -9 obey 'esdb-backup restore BACKUP NEW' # the lost frames may record erasures
    rm -rf NEW shop/head
    fails 3 'is ahead of the store'
    run -9 obey 'esdb-backup restore BACKUP NEW'
    assert_equal "$(fingerprint)" "$before"
}

@test "nothing is taken that would undo an erasure whose record is lost" {
    esdb-scavenge -q --erase e3
    rm -f "$FIRST"
    truncate -s 3000 "$(newest)"
    fails 5 'may record erasures, must be repaired first'
    run -1 grep -r -l -a -F '"n3.' shop
}

@test "a backup of another store or history is refused" {
    esdb-init other
    add 0 9 -S other
    cp -a shop copied
    esdb-backup restore -q --copy bk restored
    add 450 470
    spoil 5
    before=$(fingerprint)
    for store in other copied restored; do
        add 1000 1000 -S "$store"
        esdb-backup -q -S "$store" "$store.bk"
        esdb-backup -q -S "$store" --follow --once "$store.target"
        fails 3 'is a backup of another' "$store.bk"
        fails 3 'is a backup of another' "$store.target"
    done
    assert_equal "$(fingerprint)" "$before"
}

@test "a restored store is repaired from the backup that it was made of" {
    rm -rf shop
    esdb-backup restore -q --copy bk shop
    add 450 700
    remember
    spoil 5
    spoil 445
    spoil 449
    repairs
}

@test "a backup with the same damage is named, and one with other damage will do" {
    esdb-backup -q linked
    remember
    spoil 5
    fails 5 'its file is a hard link to this one' linked
    spoil 50 bk
    run -5 esdb-backup again
    obey 'esdb-verify --repair --from-backup BACKUP STORE'
    is_as_before
}

@test "store.yaml is repaired, with the features that were added since" {
    esdb-proof start
    remember
    grep -v ^features_required shop/store.yaml >settings
    rm shop/store.yaml
    run -5 esdb-read --all
    obey 'esdb-verify --repair --from-backup BACKUP STORE'
    # shellcheck disable=SC2016 # the last line
    for change in 's/^incarnation/x/' '3,$d' 's/^format/\x01/' 's/^store_id: ......../store_id: 00000000/'; do
        sed -i "$change" shop/store.yaml
        repairs
        grep -v '^features_required: 0x18$' shop/store.yaml | cmp - settings
    done
    sed -i 's/^format: 1/format: 2/' shop/store.yaml
    fails 2 'the store has format 2'
}

@test "an unknown format or feature may be damage to store.yaml, which only a person can tell" {
    remember
    for change in 's/^format: 1/format: 9/' 's/^features_required: 0x/&4/'; do
        sed -i "$change" shop/store.yaml
        before=$(fingerprint)
        fails 2 'store.yaml is damaged: move it aside, and repeat this command'
        assert_equal "$(fingerprint)" "$before"
        mv -f shop/store.yaml aside
        repairs
    done
}

@test "an older copy that was put over the store is repaired, and later erasures hold" {
    cp -a shop older
    add 450 899
    esdb-backup -q --copy bk
    esdb-scavenge -q --erase e460
    add 900 909
    remember
    cp -af older/. shop
    repairs
    run -1 grep -r -F '"n460.' shop/log
    add 910 919
    assert_equal "$(esdb-read --all --count)" 919
}

@test "frames from a backup that is older than the proofs get a warning" {
    esdb-proof start
    esdb-backup -q --copy newer
    remember
    spoil 5
    repairs bk
    assert_output --partial 'warning: the backup was made before proofs were turned on'
    spoil 5
    repairs newer
    refute_output --partial warning
}

@test "a restored store does not get the store.yaml of its ancestor" {
    rm -rf shop
    esdb-backup restore -q bk shop
    add 450 450
    rm shop/store.yaml
    fails 3 'run esdb-init --from-log'
    esdb-init --from-log shop
    esdb-verify
}

@test "what is no backup is refused, and a tar file works once it is unpacked" {
    esdb-backup -q --tar - >backup.tar
    remember
    spoil 5
    run -2 esdb-verify --from-backup bk
    fails 2 'no such backup' nothing
    fails 2 'is not a backup' shop
    fails 2 'unpack a tar file with tar -xf' backup.tar
    mkdir unpacked
    tar -xf backup.tar -C unpacked
    repairs unpacked/*
}

@test "a running node that no peer can heal is repaired from a backup" {
    cluster_id=$(sed -n 's/^store_id: *//p' shop/store.yaml)
    cluster_configure shop
    start_node shop --bootstrap
    wait_for 30 voters shop 1
    esdb-scavenge -q --keep 130 --no-require-snapshot -- s-1
    remember
    spoil 5
    esdb-verify --repair --from-backup bk
    assert_equal "$(esdb-read s-1 --count)" 130
    run -1 grep -l -a -F '"n1.' "$FIRST" # the versions of s-1 would have a gap after it
    is_as_before
    add 460 469
}

@test "root leaves only files of the store's owner" {
    needs_root
    archive s-0
    esdb-backup -q --copy bk
    remember
    spoil 200
    rm -rf "$FIRST" "$(newest)" shop/archive shop/store.yaml
    chown -R 65534:65534 shop
    repairs
    assert_empty_stdout find shop ! -uid 65534
}

@test "on a full disk the damaged segment keeps its index, and the repair works once there is space" {
    needs_root
    mkdir disk
    mount -t tmpfs -o size=4m,mode=755 none disk 2>/dev/null || skip 'cannot mount'
    mv shop disk
    ln -s disk/shop shop
    remember
    spoil 5
    run ! dd if=/dev/zero of=disk/filler bs=4k
    for _ in 1 2 3; do
        fails 1 'free some space there, and run this command again'
        [ -e "${FIRST%log}idx" ]
        truncate -s -48K disk/filler
    done
    rm disk/filler
    repairs
}

@test "stores with random histories and random damage are repaired" {
    TMPDIR=$PWD run "$REPO/tests/copies/random_repairs.py" 1 6
    assert_success
    assert_output --regexp '^[1-6] of 6 stores repaired, 0 bad$'
}

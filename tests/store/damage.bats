#!/usr/bin/env bats
# Damaged stores and incomplete copies: what readers and appends do, and what esdb-verify --repair restores.
# shellcheck disable=SC2154 # run --separate-stderr sets $stderr
load ../lib/load

# segments: a store with the streams a, b and c, one after the other. Sets `logs` to its segments, and keeps all events
# in the file `all`. Stream b begins in logs[1] and ends in logs[2].
segments() {
    new_store store --segment-size 64K
    local stream
    for stream in a b c; do
        events 700 $stream | esdb-append -q --batch 20 --linger 60000
    done
    logs=(store/log/*.log)
    [ "${#logs[@]}" -ge 4 ]
    esdb-read --all >all
}

# overwrite FILE OFFSET COUNT [BYTE]: overwrites with zeros or BYTE, and keeps the file's mode.
overwrite() {
    local mode
    mode=$(stat -c %a "$1")
    chmod u+w "$1"
    head -c "$3" /dev/zero | tr '\0' "${4:-\0}" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
    chmod "$mode" "$1"
}

@test "--repair restores a segment header with one changed byte exactly, in any segment" {
    segments
    esdb-scavenge -q --compress
    events 700 d | esdb-append -q --batch 20 --linger 60000
    esdb-read --all >all
    logs=(store/log/*.log)
    local log before offset=0
    for log in "${logs[0]}" "${logs[-2]}" "${logs[-1]}"; do # compressed, sealed, active
        before=$(cksum <"$log"; stat -c %a "$log")
        overwrite "$log" $offset 1 "$(printf '\\%o' $((255 - $(od -An -tu1 -j $offset -N 1 "$log"))))"
        run_split esdb-read --all --count
        assert_failure 5
        assert_regex "$stderr" "^esdb-read: [^ ]*$log, offset 0: [a-z ]* \(try esdb-verify --repair\)$"
        run_split esdb-verify --repair
        assert_success
        assert_regex "$stderr" "$log: restored the segment header"
        assert_equal "$(cksum <"$log"; stat -c %a "$log")" "$before"
        esdb-read --all | cmp - all
        offset=$((offset + 58))
    done
    events 1 a | esdb-append -q
}

@test "--repair derives a destroyed segment header from the segments around it" {
    segments
    esdb-scavenge -q --keep 300 --no-require-snapshot b
    events 1 c | esdb-append -q
    esdb-read --all >all
    local log
    for log in store/log/*.log; do
        overwrite "$log" 0 128
        run -0 esdb-verify --repair --rebuild
        esdb-read --all | cmp - all
    done
    assert_equal "$(esdb-read b --count)" 300
}

@test "a zeroed first sector costs one frame after --repair, not the segment" {
    segments
    overwrite "${logs[1]}" 0 512
    run_split esdb-verify --repair
    assert_failure 5
    assert_regex "$stderr" 'restored the segment header'
    run_split esdb-read --all --count
    assert_failure 5
    assert_output 2080
}

@test "--repair leaves a damaged header alone unless the frames prove what it was" {
    segments
    mv store other
    segments
    cp -a store whole
    local log case before
    for case in foreign:1 foreign:-1 zeros:-1 compressed:1; do
        rm -rf store
        cp -R whole store
        log=${logs[${case#*:}]}
        case $case in
        foreign:*) cp -f "other/${log#store/}" "$log" ;;
        zeros:*) overwrite "$log" 0 65536 ;;
        compressed:*) esdb-scavenge -q --compress ;;
        esac
        overwrite "$log" 0 128
        before=$(cat store/log/*.log | cksum)
        run_split esdb-verify --repair
        assert_equal "$case: $status" "$case: 5"
        assert_equal "$case: $(cat store/log/*.log | cksum)" "$case: $before"
    done
}

@test "--repair does not write to a backup that links to the damaged segment" {
    segments
    ln "${logs[0]}" linked
    overwrite linked 40 1 x
    local before
    before=$(cksum <linked)
    run -0 esdb-verify --repair
    assert_equal "$(cksum <linked)" "$before"
}

@test "with an earlier segment damaged or missing, an append gets the right version or is refused" {
    segments
    mv store whole
    local case stream
    for case in {header,zeros,missing}:{indexed,bare}; do
        rm -rf store
        cp -a whole store
        esdb-verify -q --rebuild # the head page is valid from here on
        [ "${case#*:}" = indexed ] || rm -f store/log/*.idx store/tables/*
        case $case in
        header:*) overwrite "${logs[2]}" 40 1 x ;;
        zeros:*) overwrite "${logs[2]}" 128 60000 ;;
        missing:*) rm -f "${logs[2]}" ;;
        esac
        for stream in a b; do
            run_split esdb-append -t T --no-data $stream
            [ "$status" -eq 5 ] || assert_equal "$case: $(jq .first_version <<<"$output")" "$case: 700"
        done
        [[ $case == header:* ]] || run -0 esdb-append -t T --no-data --expect 699 c
        run -5 esdb-verify
    done
}

@test "a reader warns about intact frames that it hides after an incomplete append" {
    cp -R "$REPO/tests/golden/torn-round/store" store
    run_split esdb-read -S store --all --count
    assert_success
    assert_regex "$stderr" '^esdb-read: [^ ]*, offset [0-9]+: incomplete append; frames 4 to 6 are not shown[^:]*$'
    esdb-append -q -S store -t T --no-data a
    run_split esdb-verify --restore-quarantined store
    assert_regex "$stderr" '[1-9][0-9]* events restored'
    run_split esdb-read -S store --all --count
    assert_equal "$stderr" ''
}

@test "a copy whose last segment is truncated is damaged; one whose head page was copied last is not" {
    segments
    cp -a store early
    events 100 c 700 | esdb-append -q --batch 20 --linger 60000
    local size
    for size in 128 4096; do
        rm -rf copy
        cp -a store copy
        truncate -s $size "copy/${logs[-1]#store/}"
        run -5 esdb-read -S copy --all --count
        run -5 esdb-append -S copy -t T --no-data a
        run -5 esdb-verify --repair copy
    done
    rm copy/head # the documented way to accept the loss
    run -0 esdb-verify --repair copy
    cp store/head early/head
    assert_equal "$(esdb-read -S early --all --count)" 2100
    esdb-append -q -S early -t T --no-data a
}

@test "a backup that is truncated or lacks its manifest is damaged for every reader" {
    segments
    esdb-backup -q --copy whole
    local case
    for case in truncated unfinished; do
        rm -rf backup
        cp -R whole backup
        chmod -R u+w backup
        if [ $case = truncated ]; then truncate -s 2000 "backup/${logs[-1]#store/}"; else rm backup/backup.manifest; fi
        run -5 esdb-read -S backup --all --count
        run -5 esdb-read -S backup c --count
        run -5 esdb-verify backup
    done
    assert_output --partial 'the backup is incomplete: backup.manifest is missing'
}

@test "a backup whose files have hard links can be verified and restored; a store cannot be opened" {
    segments
    esdb-backup -q --copy backup
    cp -al backup linked
    esdb-backup -q --verify linked
    esdb-backup -q restore linked restored
    esdb-read -S restored --all | cmp - all
    ln store/store.yaml settings
    run -7 esdb-read --all
}

@test "esdb-init --from-log replaces an empty store.yaml, and finds where the store was restored" {
    segments
    esdb-backup -q restore store restored
    events 700 d | esdb-append -q -S restored --batch 20 --linger 60000
    cp restored/store.yaml expected
    : >restored/store.yaml
    run -5 esdb-read -S restored --all
    assert_output --partial 'esdb-init --from-log'
    run -0 esdb-init --from-log --segment-size 64K restored
    assert_output --partial 'using segment size 65536, durability fsync, shared no'
    # The log does not say which version has restored the store, so the mark of an inherited archive directory cannot come back.
    sed -i 's/^features_optional: 0x5$/features_optional: 0x1/' expected
    diff expected restored/store.yaml
}

@test "esdb-init accepts the root of a new file system" {
    mkdir -p store/lost+found
    esdb-init store
    assert_exists store/lost+found
}

@test "--restore-quarantined warns when it restores part of an atomic append" {
    new_store
    events 50 a | esdb-append -q --atomic
    rm store/head
    truncate -s 2048 store/log/*.log
    esdb-append -q -t T --no-data b
    run -0 esdb-verify --restore-quarantined
    assert_output --regexp 'restored only [0-9]+ of the 50 events of an atomic append'
}

@test "a node without store.yaml is not turned into a standalone store" {
    cp -R "$REPO/tests/golden/extended/store" store # its log has a membership frame
    rm store/store.yaml
    run -2 esdb-init --from-log store
    assert_output --partial 'the log belongs to a replicated store'
    mkdir store/raft
    run -5 esdb-read -S store --all
    assert_output --partial 'copy it from another node'
    mkdir -p waiting/raft
    run -2 esdb-read -S waiting --all
    assert_output --partial 'has not joined its cluster yet'
    refute_output --partial bootstrap
}

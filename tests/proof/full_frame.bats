#!/usr/bin/env bats
# With proofs, an emptied event keeps its digest, so compaction can make a frame larger than any append.
load ../lib/load

# Appends one frame within 1 KiB of the limit: 9,000 streams of one tiny event, a secret, and eight large events.
append_full_frame() {
    local size=$((((64 << 20) - 9001 * 72 - 1024) / 8))
    {
        seq 10000 18999 | sed 's/.*/{"stream_id":"u&","event_type":"A","event_id":"x"}/'
        echo '{"stream_id":"k","event_type":"A","event_id":"SECRET"}'
        for _ in {1..8}; do
            printf '{"stream_id":"a","event_type":"A","event_id":"y","data":"'
            head -c "$size" /dev/zero | tr '\0' z
            echo '"}'
        done
    } | esdb-append -q --atomic
}

scavenge_and_erase() {
    local signer
    signer=$(esdb-token keygen log.key)
    esdb-proof checkpoint --key log.key >checkpoint
    esdb-scavenge -q --keep 0 --no-require-snapshot 'u*'
    esdb-scavenge -q --erase SECRET
    run -1 grep -rq SECRET store/log
    esdb-proof verify --signer "$signer" checkpoint
}

assert_whole() {
    esdb-verify -q "$1"
    esdb-read -S "$1" --all >all
    assert_equal "$(lines_of all)" 8
}

@test "a full frame can be scavenged and erased from, and then salvaged" {
    new_store
    esdb-proof start
    append_full_frame
    scavenge_and_erase
    assert_whole store
    esdb-backup restore -q --salvage store salvaged
    assert_whole salvaged
}

@test "a full frame from before proofs can be scavenged and erased from, and then compressed and backed up" {
    new_store
    append_full_frame
    esdb-proof start
    scavenge_and_erase
    esdb-scavenge -q --compress
    esdb-backup -q --follow --once target
    esdb-backup restore -q target restored
    assert_whole restored
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # dollar signs of jq
# An erasure reaches the originals and the copies that esdb-archive restore --into relates.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

# put STREAM ID…
put() {
    local stream=$1 id
    shift
    for id; do
        printf '{"stream_id":"%s","event_id":"%s","event_type":"E","data":"secret-%s"}\n' "$stream" "$id" "$id" |
            esdb-append -q
    done
}

# cut_off ARGUMENT…: truncates, and removes the events from the log
cut_off() {
    seq 3000 | esdb-append -q --batch 500 --lines -t F filler
    esdb-scavenge -q --no-require-snapshot "$@"
}

ids() {
    esdb-read "$@" | jq -r .event_id | paste -sd' '
}

@test "erasing a copy removes the snapshots and projections of the original and of other copies" {
    put a a1 a2 a3 a4
    esdb-fold --reduce '.s += $event.data' --save-snapshot a
    esdb-fold --name p --reduce '.s += $event.data' a
    cut_off --archive --keep 1 a
    esdb-archive restore -q --new-times --into b a/0-2.archive
    esdb-archive restore -q --new-times --into c a/0-2.archive
    put c c4
    cut_off --archive --keep 1 c
    esdb-archive restore -q --new-times --into d c/0-2.archive
    put d d4
    esdb-fold --reduce '.s += $event.data' --save-snapshot d
    cut_off --keep 1 d
    esdb-archive delete -q a/0-2.archive
    esdb-archive delete -q c/0-2.archive
    esdb-scavenge -q --erase a2
    run -1 grep -r secret-a2 store
    assert_equal "$(ids b)" 'a1 a3'
    esdb-verify -q
}

@test "restore --erasures reaches a copy that only the backup has" {
    put a a1 a2 a3
    cut_off --archive --keep 1 a
    esdb-archive restore -q --new-times --into c a/0-1.archive
    esdb-backup -q backup
    cut_off --before-version 2 c
    esdb-scavenge -q --erase a1
    esdb-backup -q restore --erasures store backup again
    assert_equal "$(ids -S again c)" a2
    run -1 grep -r secret-a1 again
}

@test "an erasure spares the copy of another history's event with the same version" {
    put a a1
    esdb-backup -q backup
    esdb-backup -q restore backup other
    put a mine
    ESDB_STORE=other put a theirs a3
    esdb-scavenge -q -S other --no-require-snapshot --archive="$PWD/away" --before-version 3 a
    esdb-archive restore -q --new-times --archive away --into c a/0-2.archive
    esdb-backup -q later
    esdb-scavenge -q --erase mine
    assert_equal "$(ids c)" 'a1 theirs a3'
    esdb-backup -q restore --erasures store later again
    assert_equal "$(ids -S again c)" 'a1 theirs a3'
}

@test "erasing a copy from another history spares the archived event with the same version" {
    esdb-backup -q backup
    esdb-backup -q restore backup other
    put a a1 a2 a3 a4
    cut_off --archive --keep 1 a
    ESDB_STORE=other put a b1 b2 b3
    esdb-scavenge -q -S other --no-require-snapshot --archive="$PWD/away" --before-version 3 a
    esdb-archive restore -q --new-times --archive away --into c a/0-2.archive
    esdb-scavenge -q --erase b2
    assert_equal "$(ids c)" 'b1 b3'
    assert_equal "$(ids --with-archive a)" 'a1 a2 a3 a4'
}

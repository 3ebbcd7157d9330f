#!/usr/bin/env bats
# A node that was away joins its old segments to newer ones from which compaction has removed a permanent deletion. These tests
# give a store that shape by putting its own old segments back. cluster/returning_node.bats has real nodes.
load ../lib/load
load ../lib/merging

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    esdb-init --segment-size 64K store >/dev/null
    export ESDB_STORE=store
    seq -f 'secret-%g' 10 | esdb-append -q --lines -t Line customer
    esdb-stream truncate --before 2 customer
}

end_segment() {
    seq -f '%01000g' 70 | esdb-append -q --lines -t Line --batch 1 filler
}

# Nothing but the hash of the name says that the stream is deleted, and the old segment has its events and its truncation.
miss_the_deletion() {
    end_segment
    cp store/log/0000000000000001.log old.log
    esdb-stream delete --hard --confirm customer customer
    esdb-scavenge -q
    cp -f old.log store/log/0000000000000001.log
    rm -f store/log/*.idx store/tables/*
}

no_file_has() {
    run -1 grep -r -l -a -e "$1" store
}

# bats test_tags=quick
@test "a permanent deletion wins over an older tombstone" {
    miss_the_deletion
    assert_equal "$(esdb-read --system '$meta:customer' --count)" 1
    run -4 esdb-read customer
    assert_equal "$(esdb-read 'cust*' --count)" 0
    assert_equal "$(esdb-read --all --count)" 70
    assert_equal "$(esdb-read --all --reverse | wc -l)" 70
    assert_equal "$(esdb-read --all --as-of 9 --count 2>/dev/null)" 0
    assert_equal "$(esdb-stream list --json | jq -r .stream_id)" filler
    run -3 esdb-append -t Late customer -d n=1
    assert_output --partial 'permanently deleted'
    run -4 esdb-stream truncate --before 4 customer
}

@test "a scavenge removes the events and the name of that stream, and records nothing again" {
    miss_the_deletion
    run esdb-doctor
    assert_output --partial "erased events are still in the store's files"
    assert_silent esdb-scavenge -q
    no_file_has secret-
    no_file_has customer
    assert_equal "$(esdb-read --system '$meta:$closed:*' --count)" 1
    verifies store
}

@test "a list of unexpired streams does not hide that stream from a scavenge" {
    seq -f '{"stream_id":"order-%g","event_type":"T"}' 100 | esdb-append -q
    esdb-scavenge -q --before now --no-require-snapshot customer 'order-*'
    end_segment
    esdb-scavenge -q
    assert_file_exists store/tables/unexpired
    run -1 grep -a customer store/tables/unexpired

    # Another node deletes the stream and scavenges. The sealed segments of this one stay as they are.
    end_segment
    end_segment
    cp -a store other
    esdb-stream delete -S other --hard --confirm customer customer
    esdb-scavenge -q -S other
    local active
    active=$(find store/log -name '*.log' -printf '%f\n' | sort | tail -n 1)
    rm -f store/log/*.live store/head
    find other/log -name '*.log' -printf '%f\n' | awk -v from="$active" '$0 "" >= from ""' | xargs -I {} cp -f other/log/{} store/log/
    assert_equal "$(esdb-read --system '$meta:customer' --type '$stream-closed' --count 2>/dev/null)" 0

    assert_silent esdb-scavenge -q
    no_file_has customer
}

@test "events that version 1.3 acknowledged after the deletion stay until the stream is deleted again, and the advice saves them" {
    needs_release 1.3.0 esdb-append
    miss_the_deletion
    printf '{"event_type":"T","data":["late-%s",1234567890123456789]}\n' 1 2 3 | "$OLD/esdb-append" -q customer
    for _ in 1 2; do
        run -0 esdb-scavenge -q
        assert_output --partial 'customer: 3 events were appended after its permanent deletion, from version 10 on'
        no_file_has secret-
    done
    run -0 esdb-scavenge -q --compress
    local advice=$output
    assert_equal "$(esdb-read --all --count)" 70
    verifies store

    bash -e -o pipefail -c "$(sed -n -E 's/.*to save them, run: (.*) \[.*/\1/p' <<<"$advice")"
    assert_equal "$(jq -r '.data[0]' saved.jsonl | xargs)" 'late-1 late-2 late-3'
    assert_equal "$(grep -c 1234567890123456789 saved.jsonl)" 3
    run -0 bash -c "$(sed -n -E 's/.*to give them up, run: (.*) \[.*/\1/p' <<<"$advice")"
    assert_output --partial 'this also deletes the 3 events'
    assert_silent esdb-scavenge -q --decompress
    no_file_has late-
    no_file_has customer
    run -4 esdb-stream delete --hard --confirm customer customer
}

@test "a node that did not miss the deletion names those events too, and gives up only the ones that it has" {
    needs_release 1.3.0 esdb-append
    miss_the_deletion
    "$OLD/esdb-append" -q -t T -d text=late-1 customer
    end_segment
    "$OLD/esdb-append" -q -t T -d text=late-2 customer

    # On the other node, version 1.3 has removed all but the event in the active segment.
    cp -a store other
    esdb-stream delete -S other --hard --confirm customer customer 2>/dev/null
    esdb-scavenge -q -S other
    local active file
    active=$(find store/log -name '*.log' -printf '%f\n' | sort | tail -n 1)
    cp -a store/log own
    for file in own/*.log; do
        [ "$file" = "own/$active" ] || cp -f "other/log/${file#own/}" store/log
    done
    rm -f store/log/*.idx store/tables/*
    run -0 esdb-scavenge -q
    assert_output --partial 'customer: 1 event was appended after its permanent deletion, from version 11 on'
    esdb-stream delete --hard --confirm customer customer
    assert_silent esdb-scavenge -q
    no_file_has late-

    for file in own/*.log; do
        [ "$file" = "own/$active" ] || cp -f "$file" store/log
    done
    rm -f store/log/*.idx store/tables/*
    run -0 esdb-scavenge -q
    assert_output --partial 'customer: 1 event was appended after its permanent deletion, from version 10 on'
    grep -q -r -a late-1 store/log
}

@test "the second reader of the format hides that stream too" {
    miss_the_deletion
    python3 -B "$REPO/tests/decoder/esdb_decode.py" store | python3 -B "$REPO/tests/decoder/esdb_visible.py" >shown
    assert_equal "$(jq -r 'select(.event_type == "Line") | .stream_id' shown | uniq -c | xargs)" '70 filler'
}

#!/usr/bin/env bats
# A strict listing fails if its range lacks truncated events, and only then, even after compaction has removed them.
load ../lib/load

LAST_US=1709650800000000

# The account has old entries at positions 0 and 1, and today's balance at position 3.
setup() {
    esdb_setup
    new_store store --segment-size 256K
    printf '{"event_type":"Entry","epoch_us":%s}\n' 1709632800000000 $LAST_US | esdb-append -q --preserve account
    esdb-append -q -t Line --no-data other
    esdb-append -q -t Balance --no-data account
}

compact() {
    seq -f %0100.0f 3000 | esdb-append -q --lines -t Line --batch 500 other
    esdb-scavenge -q
    run -1 env LC_ALL=C grep -rlP '(?<!")Entry' "$ESDB_STORE/log" # the record of a removal quotes the type
}

ends_at_last_entry() {
    assert_empty_stderr esdb-read --strict account --since $((LAST_US + 1)) "$@"
    assert_empty_stderr esdb-read --strict account --from 2 "$@"
    run -9 esdb-read --strict account --since $LAST_US "$@"
    run -9 esdb-read --strict account --from 1 "$@"
}

@test "a range lacks truncated events exactly if it reaches the last of them" {
    esdb-stream truncate --before 2 account
    ends_at_last_entry
    compact
    ends_at_last_entry
    ends_at_last_entry -t Entry
    run -9 esdb-read --strict --all -t Entry --since $LAST_US
}

@test "a truncation of old events does not hide one of recent events" {
    esdb-stream truncate --before 2 account
    esdb-stream truncate --before 3 account
    compact
    run -9 esdb-read --strict --all -t Balance --since -1d
    assert_output --partial 'before version 3 were truncated'
}

@test "a truncation of archived events ends where they did" {
    esdb-scavenge -q --no-require-snapshot --archive --before-version 2 account
    compact
    esdb-stream truncate --before 2 account
    ends_at_last_entry --with-archive
}

@test "a truncation by 1.1, which does not record its end, may reach up to the next event" {
    needs_release 1.1.0 esdb-stream
    "$OLD/esdb-stream" truncate --before 2 account
    compact
    run -9 esdb-read --strict account --since -1d
    assert_empty_stderr esdb-read --strict account --from 3
}

#!/usr/bin/env bats
# Removals from a stream in which an older release has written a version twice.
load ../lib/load

# Gives orders the versions 0, 1, 2 and 1, by putting back outdated buckets of the live index.
store_with_version_twice() {
    local index buckets
    new_store shop --segment-size 64K
    events 1 orders | esdb-append -q
    index=$(echo "$ESDB_STORE"/log/*.live)
    buckets=$(((4096 + 40 * $(od -An -tu8 -j 56 -N 8 "$index")) / 1024))
    cp "$index" old-index
    events 2 orders 1 | esdb-append -q
    dd if=old-index of="$index" bs=1024 skip="$buckets" seek="$buckets" conv=notrunc status=none
    events 1 other | esdb-append -q
    esdb-append -q --expect 0 -t Late --event-id late --no-data orders
}

refused() {
    run -5 "$@"
    assert_output --partial 'orders: cannot remove events, because some share a version; see "A stream has a version twice"'
}

removals_are_refused() {
    refused esdb-scavenge --keep 0 --no-require-snapshot orders
    refused esdb-scavenge --archive --keep 0 --no-require-snapshot orders
    refused esdb-scavenge --erase late
    refused esdb-stream truncate --before 2 orders
    refused esdb-stream delete orders
    esdb-scavenge -q --keep 0 --no-require-snapshot other
    assert_equal "$(esdb-read --all --with-archive --jq .version | xargs)" '0 1 2 1'
}

@test "a version twice in the active segment stops removals from that stream" {
    store_with_version_twice
    run -5 esdb-verify -q --rebuild
    removals_are_refused
}

@test "a version twice in a sealed segment stops removals from that stream" {
    store_with_version_twice
    events 2000 other | esdb-append -q --batch 100
    removals_are_refused
}

@test "a stream with a version twice can be deleted permanently" {
    store_with_version_twice
    run -5 esdb-verify -q --rebuild
    esdb-stream delete --hard --confirm orders orders
    assert_equal "$(esdb-read --all --count)" 1
}

#!/usr/bin/env bats
# esdb-stream hash.
load ../lib/load

@test "hash agrees with xxhsum, the test vectors of FNV-1a, and partition" {
    run esdb-stream hash a foobar
    assert_equal "$(jq -r .fnv1a <<<"$output")" $'af63dc4c8601ec8c\n85944171f73967e8'
    for name in a order-1 'Zürich 7'; do
        read -r xxh64 xxh3 < <(esdb-stream hash "$name" | jq -r '.xxh64 + " " + .xxh3')
        assert_regex "$(printf %s "$name" | xxhsum -H1)" "$xxh64"
        assert_regex "$(printf %s "$name" | xxhsum -H3)" "$xxh3"
        assert_equal "$(esdb-stream partition "$name" 64)" $(((16#${xxh3: -2}) % 64 + 1))
    done
}

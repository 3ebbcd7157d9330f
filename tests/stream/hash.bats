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

@test "partition takes many streams" {
    want=$(for name in a b c 7; do esdb-stream partition "$name" 1000; done)
    assert_equal "$(esdb-stream partition a b c 7 1000)" "$want"
    assert_equal "$(esdb-stream partition --json a b c 7 1000 | jq -r '"\(.stream_id) \(.partition)"')" \
        "$(paste -d ' ' <(printf '%s\n' a b c 7) - <<<"$want")"
}

@test "hash with a seed gives the test vectors of xxHash" {
    assert_equal "$(esdb-stream hash --seed 2654435761 '' | jq -r .xxh64)" ac75fda2929b17ef
    assert_equal "$(esdb-stream hash --seed 11400714785074694797 '' | jq -r .xxh3)" a8a6b918b2f0364a
    run -2 esdb-stream partition --seed 1 a 4
}

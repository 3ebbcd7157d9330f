#!/usr/bin/env bats
# esdb-scavenge --compact-only reclaims space and compresses, but applies no policies.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store --segment-size 64K
    events 2000 hidden | esdb-append -q --batch 100
    events 2000 kept | esdb-append -q --batch 100
    esdb-stream truncate --before 2000 hidden
    esdb-stream set kept --max-count 1
}

@test "hidden events go, and those that a policy would remove stay" {
    run -0 esdb-scavenge --compact-only
    assert_equal "$(jq .events <<<"$output")" 2000
    assert_equal "$(esdb-read kept --count)" 2000
    esdb-scavenge -q
    assert_equal "$(esdb-read kept --count)" 1
}

@test "it compresses and decompresses, as does a rule that matches nothing" {
    for way in --compact-only '--all --before-version 0'; do
        # shellcheck disable=SC2086 # words
        esdb-scavenge $way --compress | jq_true '.compressed > 0'
        # shellcheck disable=SC2086 # words
        esdb-scavenge $way --decompress | jq_true '.decompressed > 0'
        assert_equal "$(esdb-read kept --count)" 2000
    done
}

@test "it works by address" {
    esdb-token keygen admin.key | xargs esdb-token trust
    esdb-token issue --key admin.key --allow admin/scavenge='*' >token
    start_server
    ESDB_TOKEN_FILE=token run -0 esdb-scavenge -S "$URL" --compact-only
    assert_equal "$(jq .events <<<"$output")" 2000
    assert_equal "$(esdb-read kept --count)" 2000
}

@test "it takes no rule, pattern or erasure" {
    for other in --keep=1 --before-version=5 --all --erase=x --plan --no-compact kept; do
        run -2 esdb-scavenge --compact-only "$other"
        assert_output --partial --compact-only
        refute_output --partial 'unknown option'
    done
}

#!/usr/bin/env bats
# Output without names: -R with one field, and --no-header.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '{"event_type":"T","data":%s}\n' '{"v":"a\"b"}' '{}' '{"v":[1.50]}' | esdb-append -q s
}

@test "-R and -o raw print the value of exactly one field" {
    local raw
    for raw in -R -oraw; do
        assert_equal "$(esdb-read s --fields data.v "$raw")" $'a"b\n\n[1.50]'
        assert_equal "$(esdb-tail s -n 2 --until-end "$raw" --fields type -0 | tr '\0' :)" T:T:
        run -2 esdb-read s "$raw"
        run -2 esdb-read s "$raw" --fields type,version
        run -2 esdb-read s "$raw" --fields 'data[]'
    done
    run -2 esdb-read s -R --fields type -o csv
    assert_equal "$(esdb-read s -n 1 -o raw --json --fields version)" '{"version":0}'
}

@test "a read of many events prints raw values too" {
    seq 50000 | esdb-append -q --lines -t Line many
    esdb-read many --fields data -R | cmp - <(seq 50000)
}

@test "--no-header leaves out the first line of events, groups, lists and states" {
    local command
    for command in 'read s' 'read s -t None' 'read s --count-by type' 'tail s -n 2 --until-end' 'stream list' 'sub list' 'fold s'; do
        # shellcheck disable=SC2086 # several words
        run -0 esdb $command -o tsv --no-header
        # shellcheck disable=SC2086
        assert_equal "$output" "$(esdb $command -o tsv | tail -n +2)"
    done
    run -2 esdb-stream list --no-header
}

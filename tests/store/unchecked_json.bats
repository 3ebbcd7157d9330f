#!/usr/bin/env bats
# Stores with events whose JSON an older version of the library did not check.
load ../lib/load
load ../lib/cluster

setup() {
    esdb_setup
    new_store
    "$BUILD_DIR/faults/unchecked" "$ESDB_STORE" s $'{\n  "total": 12\n}'
    "$BUILD_DIR/faults/unchecked" "$ESDB_STORE" s hello 'by ann'
    "$BUILD_DIR/faults/unchecked" "$ESDB_STORE" s 1 $'\xff'
    esdb-append -q -t A --no-data s
}

teardown() {
    cluster_stop
}

@test "esdb-verify names them, and they are read and backed up unchanged" {
    run -0 esdb-verify -q
    assert_equal "${#lines[@]}" 4
    assert_line -n 0 --partial 'position 0: data has white space between its tokens (event '
    assert_line -n 1 --partial 'position 1: data is not valid JSON'
    assert_line -n 3 --partial 'position 2: metadata is not valid JSON'
    esdb-backup -q backup
    esdb-backup restore -q backup restored
    cmp <(esdb-read s) <(esdb-read -S restored s)
    assert_equal "$(esdb-read -S restored s --count)" 4
}

@test "they are archived and restored as valid events, with all their content" {
    local key
    cp -a "$ESDB_STORE" before
    esdb-scavenge -q --archive="$PWD/archives" --keep 1 --no-require-snapshot s
    key=$(esdb-archive list --archive archives --json | jq -r .key)
    esdb-init other
    esdb-archive restore -q --archive archives -S other "$key"
    run esdb-read -S other s --fields data,metadata
    assert_output '{"data":{"total":12}}
{"data_base64":"aGVsbG8=","metadata":"by ann"}
{"data":1,"metadata":"/w=="}'
    esdb-archive restore -q --archive archives -S before "$key" # which has them already
}

@test "a daemon refuses such events, and removes white space" {
    cluster_start a
    run -8 "$BUILD_DIR/faults/unchecked" a s hello
    "$BUILD_DIR/faults/unchecked" a s '[ 1 ]'
    assert_equal "$(esdb-read -S a s --output data)" '[1]'
}

#!/usr/bin/env bats
# The steps that the tools recommend after damage leave the store and its backups as they were before.
load ../lib/load
load ../lib/doctor

setup() {
    esdb_setup
    new_store store --segment-size 64K
    events 1000 a | esdb-append -q --batch 50
}

keeps_features() {
    grep -x "features_required: $1" store/store.yaml
    mv store/store.yaml kept
    esdb-init --from-log --segment-size 64K store
    diff <(grep ^features kept) <(grep ^features store/store.yaml)
}

@test "the backup that replaces a damaged one shares no file with the store" {
    esdb-backup -q --copy backup
    flip backup/log/0000000000000001.log 9000
    finds backups ok
    assert_output --partial 'only --deep'
    finds backups damaged --deep --backup backup
    take_advice
    assert_empty_stdout find backup -type f -links +1
}

@test "for an empty store.yaml, the doctor first asks for a backup" {
    : >store/store.yaml
    finds log damaged
    assert_regex "$(jq -r .advice finding)" '^If you have a backup'
}

@test "a new store.yaml requires the features that the log needs" {
    keeps_features 0x0
    esdb-scavenge -q --compress
    keeps_features 0x0
    events 5000 a | esdb-append -q --batch 50
    esdb-scavenge -q --decompress --keep 1 --no-require-snapshot a
    keeps_features 0x10
    esdb-proof start
    keeps_features 0x18
    esdb-verify -q
}

@test "one command finishes a deletion in the store and in the named location" {
    esdb-scavenge -q --keep 1 --no-require-snapshot --archive=cold a
    esdb-stream delete --hard --confirm a a
    finds erasures warning --archive cold
    take_advice
    finds erasures ok
}

@test "esdb-verify says how to give up a missing archive" {
    esdb-scavenge -q --before-version 10 --no-require-snapshot --archive a
    rm -f store/archive/a/0-9.archive
    run -5 esdb-verify
    assert_output --partial 'esdb-archive delete --lost KEY'
    esdb-archive delete --lost a/0-9.archive
    esdb-verify -q
}

@test "a salvage speaks of a backup only if it has read one" {
    esdb-backup -q backup
    run -0 env -u ESDB_STORE esdb-backup restore --salvage store one
    refute_output --partial 'the backup'
    run -0 env -u ESDB_STORE esdb-backup restore --salvage backup two
    assert_output --partial 'erased after the backup'
}

@test "esdb-diff says to restore a continuous backup first" {
    esdb-backup -q --follow --once target
    run -2 esdb-diff store target
    assert_output --partial 'esdb-backup restore BACKUP NEW'
    esdb-backup restore -q target new
    esdb-diff store new
}

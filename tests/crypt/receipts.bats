#!/usr/bin/env bats
# shellcheck disable=SC2016 # variables of jq
# esdb-crypt destroy with --dry-run and --reason.
load ../lib/load

setup() {
    esdb_setup
    export ESDB_CRYPT_KEYS=$PWD/k ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
    printf '{"u":"%s","v":1}\n' ann bob | esdb-crypt encrypt --subject .u --field .v >sealed
}

# bats test_tags=quick
@test "a dry run and a wrong reason destroy nothing, and give no receipt" {
    cp -a k before
    run -4 esdb-crypt destroy --dry-run --reason asked ann nobody
    assert_line 'esdb-crypt: ann: its key would be destroyed'
    refute_output --partial KeyDestroyed
    run -0 esdb-crypt destroy --dry-run --force nobody
    assert_line 'esdb-crypt: nobody: has no key here, but would get a tombstone and could never have a key'
    run -2 esdb-crypt destroy --reason '' ann
    run -2 esdb-crypt destroy --reason $'\xff' ann
    diff -r before k
}

# bats test_tags=quick
@test "a receipt has the key, the time and the reason, but no subject, and can be appended" {
    new_store
    run -4 --separate-stderr esdb-crypt destroy --reason 'request "17"' ann nobody
    assert_equal "${#lines[@]}" 1
    refute_output --partial ann
    assert_equal "$(esdb-crypt decrypt <sealed | jq -sc 'map(.v)')" '[null,1]'

    key=$(esdb-crypt list ann | jq -r .key)
    touch -d 2026-01-02T03:04:05Z "k/destroyed/$key"
    for _ in 1 2; do esdb-crypt destroy --reason 'request "17"' ann | esdb-append -q --skip-known erasures; done
    run -0 esdb-read erasures --output data
    assert_output '{"key":"'"$key"'","destroyed_at":"2026-01-02T03:04:05Z","reason":"request \"17\""}'
}

# bats test_tags=quick
@test "the command in the help files each receipt once, however it is repeated" {
    new_store
    read -ra append < <(esdb-crypt --help | grep -o 'esdb-append .*erasures')
    file_receipts() { esdb-crypt destroy --reason r "$@" | "${append[@]}"; }
    echo '{"u":"cy","v":1}' | esdb-crypt encrypt --subject .u --field .v >>sealed
    run file_receipts ann typo
    assert_equal "$(esdb-read erasures --count)" 1
    file_receipts ann bob
    file_receipts cy cy
    touch -d 2026-01-02 k/destroyed/* # a copy of the keys has other times
    file_receipts ann bob cy
    assert_equal "$(esdb-read erasures --jq .data.key)" "$(esdb-crypt list ann bob cy | jq .key)"
}

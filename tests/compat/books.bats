#!/usr/bin/env bats
# The proofs, encrypted fields and continuous backup of each release keep working. make-books shows what the store contains.
load ../lib/load
load released

SIGNER=did:key:z6MktwupdmLXVVqTzCw4i46r4uGyosGXRnR3XjN4Zq7oMMsw

# for_each_release FUNCTION: calls it in a fresh copy of the files of each release.
for_each_release() {
    local version
    for version in 0.3.0 0.4.0 0.5.0 1.0.0 1.1.0 1.2.0 1.3.0 1.4.0 1.5.0 2.0.0; do
        echo "with the files of $version:"
        mkdir "$BATS_TEST_TMPDIR/$version"
        cd "$BATS_TEST_TMPDIR/$version" || return 1
        copy_released "$version" books books.answers proofs crypt target
        export ESDB_CRYPT_KEYS=$PWD/crypt/keys ESDB_CRYPT_MASTER=$PWD/crypt/master
        "$1"
    done
}

sign() {
    "$BATS_TEST_DIRNAME/signing-key" proofs/key
    esdb-proof checkpoint --key proofs/key
}

# Verifies the released checkpoints, and any others that are given.
verify_checkpoints() {
    esdb-proof verify --signer "$SIGNER" proofs/first proofs/second "$@" >findings
}

assert_decrypts() {
    esdb-read users --output data >encrypted
    run -0 esdb-crypt decrypt <encrypted
    assert_output '{"user":"u-7","contact":null}
{"user":"u-8","contact":{"street":"1 Elm St","floor":2}}'
}

compare_answers() {
    esdb-verify -q
    esdb-archive verify -q
    answers books | diff books.answers -
}

# bats test_tags=quick
@test "each release: its store with proofs verifies and gives the same answers" {
    for_each_release compare_answers
}

verify_proofs() {
    verify_checkpoints
    run -0 jq -r 'select(.result != "ok") | "\(.result) \(.stream_id) \(.removed) \(.archived) \(.signed)"' findings
    assert_output 'removal notes 1 0 true
removal trimmed 17 0 true
removal archived 15 15 true'
    for id in pay-1500 archived-2; do
        esdb-proof check --signer "$SIGNER" "proofs/$id.tlog-proof" >event
        assert_equal "$(jq -r .event_id event)" "$id"
    done
    esdb-proof check --signer "$SIGNER" --extends proofs/first proofs/since-first
}

# bats test_tags=quick
@test "each release: its checkpoints and proofs verify, and each removal is accounted for" {
    for_each_release verify_proofs
}

assert_same_proofs() {
    for id in pay-1500 archived-2; do
        esdb-proof prove "$id" | diff "proofs/$id.tlog-proof" -
    done
    esdb-proof prove --extends proofs/first | diff proofs/since-first -
    sign | diff proofs/second -
}

repeat_proofs() {
    # A cache that is not accepted would be replaced by another file.
    ln books/tables/tree released-cache
    assert_same_proofs
    [ books/tables/tree -ef released-cache ]
    rm books/tables/tree
    assert_same_proofs
}

# bats test_tags=quick
@test "each release: the root hash and the proofs come out the same, with its cache of the tree and without" {
    for_each_release repeat_proofs
}

extend_checkpoints() {
    events 1024 later | esdb-append -q
    esdb-scavenge -q --erase pay-1500
    esdb-scavenge -q --archive --no-require-snapshot --before-version 18 archived
    sign >third
    verify_checkpoints third
    for old in proofs/first proofs/second; do
        esdb-proof prove --checkpoint third --extends "$old" >extension
        esdb-proof check --signer "$SIGNER" --extends "$old" extension
    done
}

@test "each release: a new checkpoint extends its checkpoints, after more events, an erasure and a scavenge" {
    for_each_release extend_checkpoints
}

decrypt_fields() {
    assert_decrypts
    esdb-crypt rotate new-master
    ESDB_CRYPT_MASTER=$PWD/new-master assert_decrypts
}

# bats test_tags=quick
@test "each release: its fields are decrypted unless their key was destroyed, also with a new master key" {
    for_each_release decrypt_fields
}

encrypt_again() {
    local encrypt=(esdb-crypt encrypt --subject .data.user --field .data.contact)
    grep u-8 crypt/plain.jsonl | "${encrypt[@]}" >retry
    assert_equal "$(jq -c .data retry)" "$(esdb-read --id bob --output data)"
    run -3 "${encrypt[@]}" <crypt/plain.jsonl
}

# bats test_tags=quick
@test "each release: a retry gives the same ciphertext, and a destroyed key is not made again" {
    for_each_release encrypt_again
}

restore_target() {
    esdb-backup -q --verify target
    rm -rf books
    esdb-backup restore -q target books
    answers books | diff books.answers -
    verify_checkpoints
}

# bats test_tags=quick
@test "each release: its continuous backup verifies, and is restored with its archive and its proofs" {
    for_each_release restore_target
}

continue_target() {
    python3 "$BATS_TEST_DIRNAME/adopt_record.py" books target
    events 3 later | esdb-append -q
    esdb-backup -q --follow --once target
    esdb-backup list target >histories
    assert_equal "$(grep -c '^history ' histories)" 1
    esdb-backup -q --verify target
    esdb-backup restore -q target restored
    esdb-diff -q restored books
}

@test "each release: its continuous backup is continued in the same history" {
    for_each_release continue_target
}

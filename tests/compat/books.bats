#!/usr/bin/env bats
# The proofs, encrypted fields and continuous backup of version 0.3.0 keep working. make-books shows what the store contains.
load ../lib/load
load released

SIGNER=did:key:z6MktwupdmLXVVqTzCw4i46r4uGyosGXRnR3XjN4Zq7oMMsw

setup() {
    esdb_setup
    copy_released 0.3.0 books books.answers proofs crypt target
    export ESDB_CRYPT_KEYS=$PWD/crypt/keys ESDB_CRYPT_MASTER=$PWD/crypt/master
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

# bats test_tags=quick
@test "0.3.0: its store with proofs verifies and gives the same answers" {
    esdb-verify -q
    esdb-archive verify -q
    answers books | diff books.answers -
}

# bats test_tags=quick
@test "0.3.0: its checkpoints and proofs verify, and each removal is accounted for" {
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

assert_same_proofs() {
    for id in pay-1500 archived-2; do
        esdb-proof prove "$id" | diff "proofs/$id.tlog-proof" -
    done
    esdb-proof prove --extends proofs/first | diff proofs/since-first -
    sign | diff proofs/second -
}

# bats test_tags=quick
@test "0.3.0: the root hash and the proofs come out the same, with its cache of the tree and without" {
    # A cache that is not accepted would be replaced by another file.
    ln books/tables/tree released-cache
    assert_same_proofs
    [ books/tables/tree -ef released-cache ]
    rm books/tables/tree
    assert_same_proofs
}

@test "0.3.0: a new checkpoint extends its checkpoints, after more events, an erasure and a scavenge" {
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

# bats test_tags=quick
@test "0.3.0: its fields are decrypted unless their key was destroyed, also with a new master key" {
    assert_decrypts
    esdb-crypt rotate new-master
    ESDB_CRYPT_MASTER=$PWD/new-master assert_decrypts
}

# bats test_tags=quick
@test "0.3.0: a retry gives the same ciphertext, and a destroyed key is not made again" {
    local encrypt=(esdb-crypt encrypt --subject .data.user --field .data.contact)
    grep u-8 crypt/plain.jsonl | "${encrypt[@]}" >retry
    assert_equal "$(jq -c .data retry)" "$(esdb-read --id bob --output data)"
    run -3 "${encrypt[@]}" <crypt/plain.jsonl
}

# bats test_tags=quick
@test "0.3.0: its continuous backup verifies, and is restored with its archive and its proofs" {
    esdb-backup -q --verify target
    rm -rf books
    esdb-backup restore -q target books
    answers books | diff books.answers -
    verify_checkpoints
}

@test "0.3.0: its continuous backup is continued in the same history" {
    python3 "$BATS_TEST_DIRNAME/adopt_record.py" books target
    events 3 later | esdb-append -q
    esdb-backup -q --follow --once target
    esdb-backup list target >histories
    assert_equal "$(grep -c '^history ' histories)" 1
    esdb-backup -q --verify target
    esdb-backup restore -q target restored
    esdb-diff -q restored books
}

#!/usr/bin/env bats
# Trust and revocations, and how they fare in scavenging, copies, damage and clusters.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

# The store trusts admin.key, which has signed the tokens `kept` and `leaked`.
trust_and_issue() {
    admin=$(esdb-token keygen admin.key)
    esdb-token trust "$admin"
    esdb-token issue --key admin.key --allow '*=*' >kept
    esdb-token issue --key admin.key --allow '*=*' >leaked
}

is_revoked() {
    [[ $(esdb-token verify "$@" 2>&1) == *' was revoked' ]]
}

@test "trust can be withdrawn and given again, but a revoked key stays revoked" {
    new_store
    trust_and_issue
    esdb-token trust "$admin"
    assert_equal "$(esdb-token trust | jq -c '[.id, .max_ttl]')" "[\"$admin\",86400]"
    esdb-token trust --remove "$admin"
    run_split esdb-token verify kept
    assert_message 7 "esdb-token: issuer $admin is not trusted"
    run_split esdb-token trust --remove "$admin"
    assert_message 4 "esdb-token: issuer $admin is not trusted"
    esdb-token trust "$admin"
    esdb-token verify kept
    esdb-token revoke "$admin" "$admin"
    run_split esdb-token trust "$admin"
    assert_message 3 "esdb-token: key $admin was revoked and cannot be trusted again"
    is_revoked kept
    assert_empty_stdout esdb-token trust
    run jq -r .event_type < <(esdb-read '$tokens')
    assert_output "$(printf '$%s\n' issuer-trusted issuer-distrusted issuer-trusted revoked)"
}

@test "revoke takes files, standard input and ids, and continues after a bad one" {
    new_store
    trust_and_issue
    for name in piped by-id; do esdb-token issue --key admin.key --allow '*=*' >$name; done
    esdb-token issue --key admin.key --allow '*=*' -S esdb://00000000-0000-4000-8000-000000000000 >foreign
    head -c -5 kept >torn
    run_split esdb-token revoke --reason 'in a "log"' foreign leaked did:key:x admin.key - torn none \
        "$(esdb-token inspect by-id | jq -r .id)" <piped
    assert_message 2 "esdb-token: foreign: token is for another store, esdb://00000000-0000-4000-8000-000000000000
esdb-token: did:key:x: expected the did:key of an Ed25519 key or the id of a token
esdb-token: admin.key: is a key file; revoke the key or its delegation by the id that inspect shows
esdb-token: torn: invalid token: the signature is not 64 bytes in canonical base64url
esdb-token: none: No such file or directory"
    for name in leaked piped by-id; do is_revoked $name; done
    esdb-token verify kept
    run jq -c '[.reason, has("expires")]' < <(esdb-token revocations)
    assert_output "$(printf '["in a \\"log\\"",%s]\n' true true false)"
    run -2 esdb-token revoke --reason "$(printf %0257d 0)" kept
}

@test "revocations of expired tokens are listed only with --all" {
    new_store
    printf '{"stream_id":"$tokens","version":0,"event_id":"a","epoch_us":1,"event_type":"$revoked","data":{"id":"%064d","expires":1000}}\n' 0 |
        esdb-append -q --preserve --system
    assert_empty_stdout esdb-token revocations
    assert_equal "$(esdb-token revocations --all | jq .expires)" 1000
}

@test "scavenging and rebuilding keep trust and revocations" {
    new_store store --segment-size 64K
    trust_and_issue
    esdb-token revoke leaked
    events 3000 order-1 | esdb-append -q --batch 100
    esdb-scavenge --all --keep 1 --no-require-snapshot
    run -2 esdb-scavenge '$tokens' --keep 1 --no-require-snapshot
    run -2 esdb-stream delete '$tokens'
    run -4 esdb-scavenge --erase "$(esdb-read '$tokens' | jq -r .event_id | tail -n 1)"
    esdb-verify --rebuild store
    assert_equal "$(esdb-read order-1 | lines_of)" 1
    esdb-token verify kept
    is_revoked leaked
}

@test "a backup has the trust and the revocations" {
    new_store
    trust_and_issue
    esdb-token revoke leaked
    esdb-backup -q backup
    esdb-backup -q restore backup restored
    for copy in backup restored; do
        esdb-token verify -S $copy kept
        is_revoked -S $copy leaked
    done
}

@test "a restore repeats later revocations, or warns that it cannot" {
    new_store
    trust_and_issue
    esdb-token revoke leaked
    esdb-backup -q backup
    esdb-token revoke kept
    ESDB_STORE=gone run_split esdb-backup -q restore --to pos:0 backup early
    assert_success
    assert_regex "$stderr" 'esdb-backup: warning: tokens and keys that were revoked after the backup are valid again in early;'
    is_revoked -S early leaked
    esdb-token verify -S early kept
    run_split esdb-backup -q restore --erasures store backup complete
    assert_message 0 ''
    is_revoked -S complete kept
    esdb-verify complete
    run_split esdb-backup -q restore backup configured
    assert_message 0 'esdb-backup: repeated 0 later erasures and 1 later revocation; to undo them instead, restore with --no-erasures'
    is_revoked -S configured kept
    assert_silent esdb-backup -q restore --no-erasures backup undone
    esdb-token verify -S undone kept
}

@test "a copy by pipe brings revocations into another store, but no trust" {
    new_store
    trust_and_issue
    local thief
    thief=$(esdb-token keygen thief.key)
    esdb-token revoke "$thief"
    esdb-init copy
    esdb-read --all --system | esdb-append -q --preserve --system -S copy
    assert_empty_stdout esdb-token trust -S copy
    assert_equal "$(esdb-token revocations -S copy | jq -r .id)" "$thief"
    run -7 esdb-token verify -S copy kept
    assert_output --partial 'token is for another store'
}

@test "no token is accepted while a revocation is damaged" {
    new_store store --segment-size 64K
    trust_and_issue
    esdb-token revoke --reason needle leaked
    local log=store/log/0000000000000001.log offset
    offset=$(grep -abo needle $log | cut -d: -f1)
    for more in 1 3000; do # in the active segment, then in a sealed one
        events $more order-1 | esdb-append -q --batch 100
        flip $log "$offset"
        run -5 esdb-token verify leaked
        run -5 esdb-token verify kept
        flip $log "$offset"
        is_revoked leaked
    done
}

@test "trust and revocations made on any node of a cluster reach all of them" {
    cluster_start a b c
    ESDB_STORE=b trust_and_issue
    esdb-token revoke -S c leaked
    for node in a b c; do
        wait_for 20 is_revoked -S $node leaked
        esdb-token verify -S $node kept
    done
}

@test "revocations answers for a key or a token by its status" {
    new_store
    trust_and_issue
    esdb-token revoke leaked
    gone=$(esdb-token revocations | jq -r .id) key=$(esdb-token keygen other.key)
    run -4 esdb-token revocations "$key"
    assert_output "esdb-token: $key: is not revoked"
    run -4 esdb-token revocations "$key" "$gone"
    esdb-token revoke "$key"
    run -0 esdb-token revocations "$key"
    assert_equal "$(jq -r .id <<<"$output")" "$key"
    esdb-token revocations "$gone" "$key"
    run -2 esdb-token revocations "$(cat leaked)"
    refute_output --partial eyJ
    run -2 esdb-token revocations --all "$key"
}

#!/usr/bin/env bats
# Ciphertext is an object, so features that add to the metadata add to encrypted metadata too. It must still decrypt.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export ESDB_CRYPT_KEYS=$PWD/k ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
}

# sealed METADATA: an event of the stream s.
sealed() {
    printf '{"stream_id":"s","event_type":"T","data":{},"metadata":%s}\n' "$1" |
        esdb-crypt encrypt --subject .stream_id --field .metadata
}

# newest SELECTION...: the decrypted metadata of the last event.
newest() {
    esdb-read "$@" >stored && esdb-crypt decrypt <stored >plain && jq -sc 'last.metadata' plain
}

# bats test_tags=quick
@test "the server's stamp stays, also against one that the client has encrypted, and after the key is gone" {
    start_server --stamp
    expect 200 POST /events --data-binary "$(sealed '{"name":"Ann","authid":"boss","AuthID":"boss"}')"
    assert_equal "$(newest s)" '{"name":"Ann","authid":"local"}'
    esdb-crypt destroy s
    assert_equal "$(newest s)" '{"authid":"local"}'
}

# bats test_tags=quick
@test "tags, defaults, causes and raised times are added as to plaintext" {
    esdb-append -q -t T --no-data --event-id cause other
    sealed '{"name":"Ann","tags":["a"]}' | esdb-append -q --tag a --tag b -m name=nobody --caused-by cause
    newest s | jq_true '. == {name: "Ann", tags: ["a", "b"], causation_id: "cause", correlation_id: "cause"}'
    sealed '{"name":"Ann"}' | jq -c '.epoch_us = 1700000000000000' | esdb-append -q --preserve --raise-times
    newest s | jq_true '[.[]] == ["Ann", 1700000000000000]'
    echo '{"event_type":"T","metadata":{"u":1,"tags":["a"]}}' | esdb-crypt encrypt --subject .metadata.u --field .metadata.tags >in
    run -8 esdb-append --tag b s <in
    assert_output --partial 'tags that are not an array'
}

@test "a link's copy, an upcast and a CloudEvent with another attribute decrypt" {
    sealed '{"name":"Ann","schema_version":1,"link_source":"forged"}' | esdb-append -q
    esdb-link create copies s --jq .
    esdb-link run --once
    newest --link copies | jq_true '.name == "Ann" and .link_source.stream_id == "s"'
    echo . >step.jq
    esdb-schema register -q T --version 2 --step 1=step.jq
    newest s --upcast | jq_true '.name == "Ann" and .schema_version == 2'
    esdb-init second
    esdb-read s --output cloudevents | jq -c '.region = "eu"' | esdb-append -q -S second s
    newest -S second s | jq_true '.name == "Ann" and .region == "eu"'
}

# bats test_tags=quick
@test "values that are no objects are kept, added ciphertext decrypts, and a doubled one is damage" {
    run -0 esdb-crypt decrypt < <({ sealed '[1]' && sealed null; } | jq -c '[0, {a: .metadata} + .metadata]')
    assert_output $'[0,{"esdb-plaintext":[1],"a":[1]}]\n[0,{"a":null}]'
    sealed 1 | sed 's/"esdb-crypt-1":"[^"]*"/&,&/' >doubled
    run -5 --separate-stderr esdb-crypt decrypt <doubled
    assert_output "$(<doubled)"
}

@test "decrypt warns once of ciphertext that a CloudEvent has packed into a string" {
    { sealed '{"ip":1}' && sealed '{"ip":2}'; } | esdb-append -q
    esdb-read s --output cloudevents >packed
    esdb-crypt decrypt <packed >printed 2>messages
    cmp packed printed
    assert_equal "$(<messages)" \
        'esdb-crypt: warning: ciphertext inside a string is not decrypted; decrypt before you convert JSON to a string [encryption]'
}

@test "encrypt warns once of members that it hides from esdb; a script hears only of schema_version" {
    local encrypt='esdb-crypt encrypt --subject .stream_id --field .metadata'
    printf '{"stream_id":"s","metadata":{"schema_version":%d}}\n' 2 3 >versioned
    echo '{"stream_id":"s","metadata":{"tags":["a"]}}' >tagged
    $encrypt <versioned 2>warnings >sealed
    assert_equal "$(grep -c 'warning: esdb cannot act on schema_version' warnings)" 1
    $encrypt <tagged 2>warnings >sealed
    [ ! -s warnings ]
    run -0 script -qec "$encrypt <tagged" /dev/null </dev/null
    assert_output --partial 'hint: esdb cannot act on tags'
}

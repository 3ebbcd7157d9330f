#!/usr/bin/env bats
# What an auditor gives to esdb-proof verify, and gets from it.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    events 2 a | esdb-append -q
    esdb-proof start
    esdb-token keygen key >did
    sign >first
}

sign() { esdb-proof checkpoint --key key; }
verdict() { script -qec "esdb-proof verify --signer did $*" /dev/null </dev/null | tr -d '\r' | tail -n 1; }

reasons() {
    esdb-proof verify --signer did first >findings &&
        jq -sc 'map(select(.result == "removal") | [.stream_id, .reason]) | sort' findings
}

# bats test_tags=quick
@test "one file holds several checkpoints, and another their signers" {
    events 1 a | esdb-append -q
    esdb-token keygen next >>did
    { cat first first && echo && esdb-proof checkpoint --key next; } | sed 's/$/\r/' >all
    run -0 esdb-proof verify --signer did all
    jq_true -s 'map(select(.result == "ok").checkpoint) | sort == ["all#1", "all#2", "all#3"]' <<<"$output"
    run -5 esdb-proof verify --signer "$(head -n 1 did)" all
    assert_output 'esdb-proof: all#3: was altered, or signed with another key'
    head -n 8 all >partial
    run -5 esdb-proof verify --signer did partial
    assert_output --partial 'partial#2, line 4'
    run -2 esdb-proof check --signer key first
    assert_output 'esdb-proof: key, line 1: is not a public key, such as did:key:z6Mk...'
    run -2 esdb-proof check --signer /dev/null first
}

# bats test_tags=quick
@test "a file that is no checkpoint is a mistake, and a damaged checkpoint is not" {
    for words in 'verify --signer did first' 'check --signer did' 'prove --extends' 'prove pos:0 --checkpoint'; do
        # shellcheck disable=SC2086
        run -2 esdb-proof $words did
        assert_output 'esdb-proof: did: is not a checkpoint or a proof, so nothing was checked'
    done
    sed 1d first >headless
    run -5 esdb-proof verify --signer did headless
}

@test "at a terminal, the last line is the verdict" {
    assert_equal "$(verdict first)" 'Verified: positions 0 to 3 are as they were signed.'
    cp -a store older
    esdb-stream delete a
    assert_regex "$(verdict first)" 'signed, apart from 1 recorded removal; these checkpoints do not cover the later events.$'
    sign >second
    assert_equal "$(verdict -S older second)" 'Not verified: the store was altered or damaged.'
    sed '2s/.*/1/' first >altered
    assert_regex "$(verdict altered)" '^Not verified: a checkpoint was altered'
    assert_regex "$(verdict did)" '^No verdict'
    assert_regex "$(verdict --json first)" '^\{'
}

@test "the audit shows why a stream was deleted, also when its name is gone" {
    events 1 b | esdb-append -q
    run -8 esdb-stream delete --reason $'\xff' a
    run -8 esdb-stream delete --reason "$(printf %01025d 0)" a
    esdb-stream delete --reason 'entered "twice"' a
    esdb-stream delete --hard --confirm b --reason 'request 17' b
    assert_equal "$(reasons)" '[["a","entered \"twice\""],["b","request 17"]]'
    esdb-scavenge -q
    assert_equal "$(reasons)" '[[null,"request 17"],["a","entered \"twice\""]]'
    run -3 esdb-append -t T --no-data b
}

@test "the reason for a deletion can be given over HTTP and by address" {
    events 1 b | esdb-append -q
    start_server
    expect 204 DELETE '/streams/a?reason=request%2017'
    esdb-stream -S "$URL" delete --reason 'request 18' b
    assert_equal "$(reasons)" '[["a","request 17"],["b","request 18"]]'
}

# bats test_tags=quick
@test "each of several checkpoints may have a byte order mark, and only verify takes several" {
    sed '1s/^/\xef\xbb\xbf/; s/$/\r/' first >mailed
    cat mailed mailed >both
    run -0 esdb-proof verify --signer did both
    assert_output --partial 'both#2'
    for words in 'check --signer did' 'check --signer did first --extends' 'prove --extends' 'prove pos:0 --checkpoint'; do
        # shellcheck disable=SC2086
        run -2 esdb-proof $words both
        assert_output 'esdb-proof: both: holds several checkpoints or proofs, but this command takes one'
    done
    { cat first && echo junk; } >damaged
    run -5 esdb-proof check --signer did damaged
}

@test "a permanent deletion replaces the earlier reasons of its stream" {
    esdb-stream delete --reason 'entered twice' a
    esdb-stream delete --hard --confirm a a
    assert_equal "$(reasons)" '[["a",null]]'
    esdb-scavenge -q
    assert_equal "$(reasons)" '[[null,null]]'
    run -0 esdb-read --all --system
    refute_output --partial 'entered twice'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ne is JSON
# An erasure by selection does not succeed while a saved state keeps a text of its filters, unless the user keeps that state.
load ../lib/load
load ../lib/http

ADDRESS=ann@example.org
ERASE=(esdb-scavenge -q --erase-selected --all --match "{ \"data\": {\"email\": \"$ADDRESS\"} }")

# The event with the address has expired, and only a snapshot and a projection have it. Another event with it is still there.
setup() {
    esdb_setup
    new_store shop --segment-size 64K
    esdb-append -q -t Joined -d email=$ADDRESS user-7
    esdb-append -q -t Seen -d visits=1 user-7
    esdb-fold user-7 --save-snapshot >/dev/null
    esdb-fold user-7 --reduce '. + 1' --init 0 --save-snapshot >/dev/null
    esdb-fold --name users 'user-*' >/dev/null
    esdb-fold --name total 'user-*' --reduce '. + 1' --init 0 >/dev/null
    seq 1500 | sed 's/.*/{"event_type":"Line","data":&}/' | esdb-append -q --batch 100 other
    esdb-scavenge -q --keep 1 user-7
    esdb-append -q -t Sent -d email=$ADDRESS mails
}

teardown() { stop_server; }

files_with_address() { grep -rl $ADDRESS "$ESDB_STORE" | wc -l; }

@test "it refuses, names both states and both ways, and changes nothing" {
    local before
    before=$(esdb-read --all --system --count)
    start_server
    for more in --dry-run "-S$URL" --strict; do
        run -9 "${ERASE[@]}" "$more"
        assert_output --regexp 'would stay in the snapshots .?user-7:tagged.*, the projection users\. .*--keep-state.*--no-require-snapshot'
        refute_output --regexp "total|$ADDRESS|remaining-copies"
    done
    assert_equal "$(esdb-read --all --system --count)" "$before"
}

@test "kept states go on as they are" {
    run -9 "${ERASE[@]}" --keep-state=users
    refute_output --partial 'projection users'
    assert_silent "${ERASE[@]}" --keep-state
    assert_equal "$(esdb-read mails --count)" 0
    assert_equal "$(esdb-fold user-7 | jq -r .email) $(esdb-fold --name users | jq -r .email)" "$ADDRESS $ADDRESS"
}

@test "states that are given up leave no file with the text, and the others stay" {
    run -0 "${ERASE[@]}" --no-require-snapshot --dry-run
    assert_output --partial 'would give up the snapshots'
    run -0 "${ERASE[@]}" --no-require-snapshot
    assert_output --regexp 'gives up the snapshots .*, the projection users'
    assert_equal "$(files_with_address)" 0
    run -9 esdb-fold user-7
    run -9 esdb-fold --name users
    assert_equal "$(esdb-fold user-7 --reduce '. + 1' --init 0)" 2
    assert_equal "$(esdb-fold --name total --reduce '. + 1' --init 0)" 2
    esdb-verify -q
}

@test "a restore gives up the same states, unless it undoes erasures or they were saved afterwards" {
    esdb-backup -q before
    run -0 "${ERASE[@]}" --no-require-snapshot
    esdb-fold --name users --change --no-snapshot 'user-*' >/dev/null
    esdb-scavenge -q
    run -0 esdb-backup -q restore before repeated
    assert_output --regexp 'given up the snapshots .?user-7:tagged.*, the projection users'
    run -1 grep -rl $ADDRESS repeated
    run -9 esdb-fold -S repeated user-7
    run -9 esdb-fold -S repeated --name users
    assert_equal "$(esdb-fold -S repeated --name total --reduce '. + 1' --init 0)" 2
    esdb-verify -q repeated
    assert_silent esdb-backup -q restore --no-erasures before undone
    assert_equal "$(esdb-fold -S undone user-7 | jq -r .email)" $ADDRESS

    esdb-fold -S repeated --name users --change --no-snapshot 'user-*' >/dev/null
    for store in "$ESDB_STORE" repeated; do
        assert_silent esdb-backup -q restore --erasures "$ESDB_STORE" "$store" again
        assert_equal "$(esdb-fold -S again --name users)" '{"visits":1}'
        rm -r again
    done
}

@test "a restore says that it has repeated an erasure that found only states, and a deleted stream leaves no name" {
    esdb-scavenge -q --erase-selected mails -t Sent
    esdb-backup -q before
    run -0 "${ERASE[@]}" --no-require-snapshot
    run -0 esdb-backup -q restore before repeated
    assert_output --partial 'repeated 1 later erasure'
    run -1 grep -rl $ADDRESS repeated
    esdb-stream delete --hard --no-require-snapshot --confirm user-7 user-7
    esdb-scavenge -q
    run -0 esdb-backup -q restore before deleted
    run -1 grep -r user-7 "$ESDB_STORE/log" deleted/log
}

@test "one state is kept and the other given up, but not after a slip in the name" {
    run -2 "${ERASE[@]}" --no-require-snapshot --keep-state=usres
    run -0 "${ERASE[@]}" --no-require-snapshot --keep-state=users
    assert_equal "$(esdb-fold --name users | jq -r .email)" $ADDRESS
    run -9 esdb-fold user-7
}

@test "the states count even if no event matches" {
    esdb-scavenge -q --erase-selected mails -t Sent
    esdb-fold --name users >/dev/null
    run -9 "${ERASE[@]}"
    run -0 "${ERASE[@]}" --no-require-snapshot
    assert_equal "$(files_with_address)" 0
    run -4 "${ERASE[@]}"
}

@test "tags and values of metadata count, also as keys, inside longer texts, and in compressed, binary and deleted snapshots" {
    local state
    for state in '{"bob":1}' '["Bob <\u0062ob>"]' "[\"$(printf %01000d 0)\",\"bob\"]" $'\x01xbob\xff'; do
        esdb-append -q -t A --no-data cart
        printf %s "$state" | esdb-snapshot save -q --version "$(esdb-stream version cart)" cart
        run -9 esdb-scavenge -q --erase-selected cart --tag bob
        esdb-snapshot delete -q cart
        run -9 esdb-scavenge -q --erase-selected cart --where name=bob
        run -0 esdb-scavenge -q --erase-selected cart --tag bob --no-require-snapshot
        run -4 esdb-scavenge -q --erase-selected cart --tag bob
        run -1 grep -rl '"bob"\|xbob' "$ESDB_STORE"
    done
}

@test "parts of words, numbers, types, excluded values and the states of other streams do not count" {
    esdb-append -q -t A --no-data cart
    echo '{"joann":"ann.smith@example.org","count":7,"A":"closed"}' | esdb-snapshot save -q --version 0 cart
    run -4 esdb-scavenge -q --erase-selected cart --tag ann --where id=7 --match '{"event_type":"A","data":{"$ne":{"s":["closed"]}}}'
    assert_silent esdb-scavenge -q --erase-selected mails --match "{\"data\":{\"email\":\"$ADDRESS\"}}"
}

@test "states that go with the erased events do not count, and a replaced state of a projection goes too" {
    esdb-append -q -t Joined -d email=bob@example.org customer-1
    esdb-fold customer-1 --save-snapshot >/dev/null
    esdb-fold --name customers 'customer-*' >/dev/null
    assert_silent esdb-scavenge -q --erase-selected 'customer-*' --match '{"data":{"email":"bob@example.org"}}'
    esdb-append -q -t Seen -d visits=2 user-7
    esdb-fold --name users >/dev/null
    esdb-append -q -t Left -d email=none user-7
    esdb-fold --name users >/dev/null
    run -0 "${ERASE[@]}" --no-require-snapshot
    refute_output --partial 'projection users'
    assert_equal "$(files_with_address) $(esdb-fold --name users | jq -r .email)" '0 none'
}

@test "a snapshot that a deleted program had replaced does not come back when that is emptied" {
    needs_release 1.5.0 esdb-snapshot
    echo "{\"email\":\"new\",\"note\":\"cy\"}" | "$OLD/esdb-snapshot" save -q --version 1 user-7
    run -0 esdb-scavenge -q --erase-selected user-7 --tag cy --no-require-snapshot
    run -4 esdb-snapshot load user-7
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # the names must not be expanded; output is set by run
# Advised commands work when they are pasted into a shell, whatever the names in them, and run nothing else.
load ../lib/load

AWKWARD="it's \$(touch ran) *"

# pasted BEFORE [AFTER]: prints what stands between these two texts in the output of the last run.
pasted() {
    [[ $output == *"$1"* ]] || fail "no '$1' in: $output" || return
    local rest=${output#*"$1"}
    rest=${rest%%$'\n'*}
    echo "${rest%"${2:-}"}"
}

archived() {
    for n in 1 2 3; do esdb-append -q -t Noted -d n=$n --event-id note-$n notes; done
    esdb-scavenge -q --archive="$1" --keep 1 --no-require-snapshot notes
}

@test "the option that finishes an erasure" {
    new_store
    archived "$PWD/$AWKWARD"
    run esdb-scavenge -q --erase note-1
    option=$(pasted '(--archive=' ')')
    bash -c "esdb-scavenge -q --erase note-1 --archive=$option"
    assert_equal "$(esdb-archive read --archive "$AWKWARD" notes --count)" 1
    [ ! -e ran ]
}

@test "the command that gives up an empty location" {
    new_store
    archived "$PWD/$AWKWARD"
    rm -r "$AWKWARD/notes"
    run -9 esdb-scavenge -q --erase note-3 --archive="$PWD/$AWKWARD"
    location=$(pasted 'esdb-archive delete --lost --archive=')
    bash -c "esdb-archive delete --lost --archive=$location"
    esdb-scavenge -q
    [ ! -e ran ]
}

@test "the command that gives up a missing archive whose key begins with a dash" {
    new_store
    events 3 -a | esdb-append -q
    esdb-append -q -t A --no-data --event-id gone b
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot -- -a
    rm -r store/archive/-a
    run -9 esdb-scavenge -q --erase gone
    key=$(pasted 'esdb-archive delete --lost ')
    bash -c "esdb-archive delete --lost $key"
    esdb-verify -q
}

@test "the confirmation of a permanent deletion" {
    new_store
    esdb-append -q -t A --no-data "$AWKWARD"
    run -2 esdb-stream delete --hard "$AWKWARD"
    name=$(pasted --confirm=)
    bash -c "esdb-stream delete --hard --confirm=$name $name"
    run -4 esdb-stream exists "$AWKWARD"
    [ ! -e ran ]
}

@test "the doctor's command, for a store whose path begins with a dash" {
    esdb-init -- "-$AWKWARD"
    events 1 a | esdb-append -q -S "-$AWKWARD"
    echo 'an I/O error' >"./-$AWKWARD/poison"
    run esdb-doctor -- "-$AWKWARD"
    store=$(pasted 'esdb-verify --repair ')
    bash -c "esdb-verify --repair $store"
    [ ! -e "./-$AWKWARD/poison" ]
    [ ! -e ran ]
}

@test "an advised command names the store that -S has named" {
    esdb-init "$AWKWARD"
    esdb-append -q -S "$AWKWARD" -t A --no-data a
    run -123 esdb-tail -S "$AWKWARD" --name k a --once --exec --retries 0 --park stop -- false
    run -0 esdb-tail -S "$AWKWARD" --name k a --once --exec -- true
    assert_equal "$(bash -c "$(pasted 'see: ' ' [parked-events]')" | jq .position)" 0
    [ ! -e ran ]
}

#!/usr/bin/env bats
# shellcheck disable=SC2154 # run_split sets stderr
# A run that parks events says once how to retry them.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    events 3 s | esdb-append -q
}

# advice_works NAME
advice_works() {
    run_split esdb-tail --name="$1" s --once --exec --retries 0 -- false
    assert_equal "$status $(grep -c 'parked retry' <<<"$stderr")" '123 1'
    local advice
    advice=$(sed -n 's/.*run: //p' <<<"$stderr")
    [[ $advice == *"$ESDB_STORE"* ]]
    run_split esdb-tail --name="$1" --once --exec -- cat
    assert_equal "$status $output$stderr" '0 '
    env -u ESDB_STORE bash -c "$advice"
    assert_equal "$(esdb-tail --name="$1" --once | jq .position | xargs)" '0 1 2'
}

@test "the run that parks prints the command that retries, and later runs are silent" {
    advice_works "-it's"
}

@test "by address, the command names that address" {
    start_server
    export ESDB_STORE=$URL
    advice_works m
}

#!/usr/bin/env bats
# shellcheck disable=SC2154,SC1083 # $stderr is set by run_split; placeholders in braces
# esdb-tail --dry-run and esdb-sub seek --dry-run.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    events 4 s | esdb-append -q
}

# shows VERSIONS NAME [ARGUMENT...]: a dry run prints these, and writes nothing.
shows() {
    local before
    before=$(esdb-read --all --system --count)
    run -0 esdb-tail --dry-run --jq .version --name "${@:2}"
    assert_equal "$(xargs <<<"$output")" "$1"
    assert_equal "$(esdb-read --all --system --count)" "$before"
}

# bats test_tags=quick
@test "a dry run creates nothing, changes nothing, and runs no command" {
    shows '0 1 2 3' m s
    run -4 esdb-tail --name m --dry-run
    esdb-sub create m s --from pos:1
    shows '1 2 3' m --exec --park stop -- touch ran
    [ ! -e ran ]
    shows '1 2' m --limit 2 --ack stdin
    shows '1 3' m s --change --select '.version != 2'
    shows '0 1 2 3' m --change --from start
    run -2 esdb-tail --name m other --dry-run
    run -4 esdb-tail --name m --change --from pos:999 --dry-run
    run -2 esdb-tail s --dry-run
}

@test "both dry runs work while the consumer runs" {
    esdb-tail --name m s --exec -- sh -c 'touch began; until [ -e go ]; do sleep 0.1; done' 3>&- &
    CLIENTS+=($!)
    wait_for 30 test -e began
    shows '0 1 2 3' m
    esdb-sub seek --dry-run m end | jq_true '.held and .skipped == 4'
    touch go
}

@test "a dry run leaves out what a client of the server has acknowledged" {
    esdb-sub create m s
    start_server
    expect 200 POST '/subscriptions/m/take?client=x'
    expect 204 POST '/subscriptions/m/ack?client=x&position=2'
    run -0 esdb-tail --name m --dry-run --jq .version
    assert_equal "$(xargs <<<"$output")" '0 1 3'
}

@test "seek --dry-run counts from the checkpoint of each partition" {
    for n in 1 2 3 4 5 6; do events 1 "t$n"; done | esdb-append -q
    esdb-tail --name m --all --partition 1/2 --once >first
    esdb-sub seek --dry-run m -1h | jq_true ".replayed == $(lines_of first) and .skipped == 0 and .previous == 0"
    esdb-sub seek m end --dry-run | jq_true ".replayed == 0 and .skipped == 10 - $(lines_of first)"
    shows '' m --partition 1/2
    run -4 esdb-sub seek --dry-run m pos:999
    run -2 esdb-sub remove --dry-run m
}

@test "a dry run with the wrong partitions names the option, and advises no removal" {
    esdb-tail --name parts s --partition 1/2 --once >/dev/null
    esdb-sub create whole s
    esdb-sub create shared s --group
    run -2 esdb-tail --dry-run --name parts
    assert_line --index 1 --partial 'one partition at a time, such as --partition 1/2'
    refute_output --partial remove
    run -2 esdb-tail --dry-run --name whole --group
    assert_line --index 1 --partial 'leave out --group'
    run -2 esdb-tail --dry-run --name shared --partition 1/2
    assert_line --index 1 --partial 'leave out --partition'
}

@test "by address, both dry runs work" {
    esdb-sub create m s --from pos:2
    start_server
    shows '2 3' m -S "$URL" --exec --retries 0 -- touch ran
    [ ! -e ran ]
    esdb-sub seek -S "$URL" --dry-run m -1h | jq_true '.replayed == 2'
    expect 400 POST '/subscriptions/m/seek?to=end&dry-run'
    shows '2 3' m -S "$URL"
}

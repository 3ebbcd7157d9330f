#!/usr/bin/env bats
# esdb-stat --watch and --prometheus.

load ../lib/load
load ../lib/observe

setup() {
    esdb_setup
    new_store store --durability none
    events 2 orders | esdb-append -q
    esdb-tail --name 'say "hi"' orders --once --retries 0 --exec -- sh -c '[ "$ESDB_VERSION" = 0 ]' 2>/dev/null || true
    events 3 orders | esdb-append -q
    esdb-tail --name current orders --once >/dev/null
}

teardown() {
    stop_background
}

@test "--watch prints rows with the subscription that is furthest behind, or everything as JSON" {
    run -0 esdb-stat --watch=100ms -n 2
    assert_equal "${#lines[@]}" 3
    assert_line --index 1 --regexp '^..:..:.. +[0-9]+ +- +0.0 +1 +3 +[0-9]+  say "hi"$'
    assert_line --index 2 --regexp '^..:..:.. +[0-9]+ +0.0 +0.0 +1 +3 '
    assert_equal "$(esdb-stat --watch -n 1 --json | jq -c '.subscriptions | map([.name, .lag, .parked, .held])')" \
        '[["current",0,0,false],["say \"hi\"",3,1,false]]'
    esdb-stat --json | jq_true 'has("subscriptions") | not'
}

@test "--watch sees new events, and ends with status 0 on SIGTERM" {
    background esdb-stat --watch=100ms --json >out
    wait_for 60 has_lines out 1
    events 4 orders | esdb-append -q
    wait_for 60 traced out '.subscriptions[1].lag == 7'
    kill "$job"
    wait "$job"
}

@test "--watch continues after an error, unless it is in the first sample" {
    run -1 esdb-stat --watch=100ms --prometheus=metrics/store.prom
    mkdir metrics
    background esdb-stat --watch=100ms --prometheus=metrics/store.prom 2>err
    wait_for 60 test -e metrics/store.prom
    mv metrics gone
    wait_for 60 grep -q 'No such file' err
    mkdir metrics
    wait_for 60 test -e metrics/store.prom
    kill "$job"
    wait "$job"
}

@test "an argument that is taken for the store gets a hint" {
    run -2 esdb-stat --watch 5s
    assert_line 'esdb-stat: if that is the argument of --watch, write --watch=5s'
    run -2 esdb-stat --prometheus store.prom
    assert_line --partial 'write --prometheus=store.prom'
    run -2 esdb-stat nowhere --watch -n 1
    refute_output --partial 'argument'
    run -0 esdb-stat --prometheus store
}

@test "--prometheus prints metrics that promtool accepts" {
    esdb-stat --prometheus=- | grep -c '^esdb_poisoned'
    run -0 esdb-stat --prometheus
    store="store=\"$(pwd -P)/store\""
    assert_line "esdb_end_position{$store} $(esdb-stat --json | jq .end_position)"
    assert_line "esdb_subscription_lag_events{$store,subscription=\"say \\\"hi\\\"\"} 3"
    assert_line "esdb_subscription_parked_events{$store,subscription=\"say \\\"hi\\\"\"} 1"
    assert_line "esdb_subscription_lag_seconds{$store,subscription=\"current\"} 0.000000"
    assert_line "esdb_subscription_delivered_total{$store,subscription=\"current\"} 5"
    for name in $(sed -n 's/^# TYPE esdb_\([a-z_]*\) .*/\1/p' <<<"$output"); do grep -qw "$name" "$REPO/man/esdb-stat.1"; done
    if command -v promtool >/dev/null; then promtool check metrics <<<"$output"; fi
}

@test "--prometheus=FILE replaces the file whole, or leaves it" {
    mkdir metrics
    echo old >metrics/store.prom
    ln metrics/store.prom earlier
    run -2 esdb-stat nowhere --prometheus=metrics/store.prom
    run -1 env -u LLVM_PROFILE_FILE bash -c 'ulimit -f 1; esdb-stat --prometheus=metrics/store.prom'
    assert_output 'esdb-stat: metrics/store.prom: File too large'
    assert_equal "$(cat metrics/*)" old
    run_split esdb-stat --prometheus=metrics/store.prom --watch=100ms -n 2
    assert_message 0 ''
    assert_equal "$(ls -A metrics) $(cat earlier)" 'store.prom old'
    grep -q '^esdb_poisoned{.*} 0$' metrics/store.prom
    run_split esdb-stat --prometheus=metrics
    assert_message 2 'esdb-stat: metrics: not a regular file'
}

@test "options that contradict each other are usage errors" {
    for options in '--json --prometheus' '-n 1' '--watch --prometheus' --watch=5 '--watch -n 0' '--memory store' --prometheus=; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-stat $options
    done
}

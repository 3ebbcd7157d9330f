#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # programs of jq; variables of one test; $stderr is of bats
# esdb-fold --name: a state of many streams that is kept with its position, and goes on where it was.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '{"stream_id":"order-%d","event_type":"Placed","event_id":"e%d","data":{"total":%d}}\n' 1 1 10 2 2 20 3 3 30 | esdb-append -q
}

total='.[$event.stream_id] += $event.data.total'

# bats test_tags=quick
@test "--name continues where it stopped, and needs its streams only once" {
    run esdb-fold --name totals --reduce "$total" 'order-*'
    assert_output '{"order-1":10,"order-2":20,"order-3":30}'
    assert_equal "$(esdb-sub info --json totals | jq -c '[.delivered, .lag]')" '[3,0]'
    esdb-append -q order-1 <<<'{"event_type":"Placed","data":{"total":5}}'
    esdb-append -q other <<<'{"event_type":"Placed","data":{"total":5}}'
    run esdb-fold --name totals --reduce "$total"
    assert_output '{"order-1":15,"order-2":20,"order-3":30}'
    # State and position are one event: the newest, with what came before it.
    run esdb-read --system --literal '$fold:totals' --jq '.data | [.state["order-1"], .position > 4]'
    assert_output $'[10,false]\n[15,true]'
    run esdb-fold --name totals --reduce "$total"
    assert_output '{"order-1":15,"order-2":20,"order-3":30}'
    assert_equal "$(esdb-read --system --literal '$fold:totals' --count)" 2
}

@test "sums, counts and tagged values can be projections too" {
    for n in 1 2; do
        assert_equal "$(esdb-fold --name sum --sum .data.total 'order-*')" $((n * 60))
        assert_equal "$(esdb-fold --name count --count '.data.total > 10' 'order-*')" $((n * 2))
        esdb-append -q < <(printf '{"stream_id":"order-%d","event_type":"Placed","data":{"total":%d}}\n' 1 10 2 20 3 30)
    done
    esdb-append -q stock <<<'{"event_type":"In","data":{"left":{"$sum":3}}}'
    assert_equal "$(esdb-fold --name stock stock)" '{"left":3}'
    esdb-append -q stock <<<'{"event_type":"In","data":{"left":{"$sum":4}}}'
    assert_equal "$(esdb-fold --name stock)" '{"left":7}'
}

@test "another program or selector is refused without --change" {
    esdb-fold --name totals --reduce "$total" 'order-*'
    run_split esdb-fold --name totals --reduce '. + 1'
    assert_message 2 'esdb-fold: totals: its state was computed with different options or a different program
esdb-fold: use the same options as before, or --keep-state to continue with another program or other filters; --change discards the state and starts over'
    run_split esdb-fold --name totals --reduce "$total" order-1
    assert_failure 2
    assert_regex "$stderr" 'totals: exists with a different selector'
    run esdb-fold --name totals --change --reduce '. + 1' --all
    assert_output 3
    run_split esdb-fold --name none --reduce '. + 1'
    assert_failure 4
    esdb-tail --name seen --all --once >/dev/null
    run_split esdb-fold --name seen --reduce '. + 1'
    assert_message 3 'esdb-fold: seen: is a subscription, not a projection'
}

@test "a projection covers all events: a time or a partition is refused" {
    local option
    for option in '--since 2020-01-01' '--until 2020-01-01' '--as-of 1' '--as-of 2020-01-01' '--partition 1/2'; do
        # shellcheck disable=SC2086 # an option and its value
        run esdb-fold --name totals --sum .data.total $option --all
        assert_failure 2
    done
    run esdb-sub exists totals
    assert_failure
}

@test "a subscription that took the name of a removed projection is left alone" {
    esdb-fold --name totals --reduce "$total" 'order-*'
    esdb-sub remove totals
    esdb-tail --name totals --all --once >/dev/null
    esdb-append -q other <<<'{"event_type":"Placed"}'
    run_split esdb-fold --name totals --reduce "$total"
    assert_message 3 'esdb-fold: totals: is a subscription, not a projection'
    assert_equal "$(esdb-tail --name totals --once | lines_of)" 1
}

@test "a subscription that has not run yet is left alone" {
    esdb-sub create mailer 'order-*'
    run_split esdb-fold --name mailer --count true
    assert_message 3 'esdb-fold: mailer: is a subscription, not a projection'
    run -3 esdb-fold --name mailer --change --count true --all
    assert_equal "$(esdb-tail --name mailer --once | lines_of)" 3
}

@test "the events of a projection cannot be consumed, acknowledged or skipped" {
    local command
    esdb-fold --name totals --sum .data.total 'order-*'
    esdb-append -q order-1 <<<'{"event_type":"Placed","data":{"total":5}}'
    for command in 'esdb-tail --once --name totals' 'esdb-tail --once --name totals --change --all' 'esdb-sub ack totals 6' \
        'esdb-sub seek totals end' 'esdb-sub seek --force totals start'; do
        # shellcheck disable=SC2086 # a command and its arguments
        run -3 $command
        assert_output --partial 'totals: is a projection, not a subscription'
    done
    assert_equal "$(esdb-fold --name totals --sum .data.total)" 65
    esdb-sub remove totals
}

@test "only one process at a time runs a projection" {
    esdb-fold --name totals --reduce "$total" 'order-*'
    esdb-fold --name totals --change --jq-timeout 60s --reduce 'until(false; .)' 3>&- &
    wait_for 30 eval 'esdb-sub info --json totals | jq_true .held >/dev/null'
    run_split esdb-fold --name totals --reduce "$total"
    kill $!
    wait $! || true
    assert_failure 6
    assert_regex "$stderr" 'totals: held by process'
}

@test "nothing of an erased event stays in a projection" {
    esdb-fold --name totals --reduce "$total" 'order-*'
    esdb-scavenge --erase e2 >/dev/null
    run esdb-fold --name totals --reduce "$total"
    assert_output '{"order-1":10,"order-3":30}'
}

@test "--absent is the state of a new aggregate" {
    run esdb-fold --per-stream --absent '{ "left": 0 }' order-9
    assert_success
    assert_output '{"stream_id":"order-9","version":-1,"events":0,"state":{"left":0}}'
    run esdb-fold --absent '{"left":0}' order-9
    assert_output '{"left":0}'
    run esdb-fold --absent '{"left":0}' order-1
    assert_output '{"total":10}'
    run_split esdb-fold --absent '{' order-9
    assert_failure 2
}

@test "--reduce-file takes the program from a file" {
    printf '# sums\n%s\n' '. + $event.data.total' >sums.jq
    assert_equal "$(esdb-fold --reduce-file sums.jq 'order-*')" 60
}

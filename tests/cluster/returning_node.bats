#!/usr/bin/env bats
# A node that was away removes nothing by limits that have changed meanwhile.
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

# raised_without_c OPTION OLD NEW [PATTERN]: c is stopped, and knows only the old limit.
raised_without_c() {
    esdb-stream set -S a "$1" "$2" "${4:-audit-*}"
    wait_for 30 caught_up
    esdb-read -S c --consistent audit-1 --count
    kill_node c TERM
    esdb-stream set -S a "$1" "$3" "${4:-audit-*}"
}

with_events() {
    cluster_start a b c
    seq -f "%.0f $(printf '%01000d' 0)" 3000 | esdb-append -S a -q --lines -t Line --batch 50 audit-1
}

# The scavenge begins before the daemon does.
nothing_is_lost_when_c_returns() {
    esdb-scavenge -S c -q 2>said 3>&- &
    local job=$!
    wait_for 30 test -s said
    start_node c
    wait "$job" || [ $? = 6 ]
    assert_equal "$(esdb-read -S a --consistent audit-1 --count)" 3000
}

@test "a returning node does not scavenge by an old policy" {
    with_events
    raised_without_c --max-count 10 5000
    run -6 esdb-scavenge -S c
    assert_output --partial 'no events are removed, because this node may not be up to date'
    assert_output --partial '"segments":'
    run -6 esdb-scavenge -S c --no-compact
    run -0 esdb-scavenge -S c --dry-run
    assert_output --partial '"count":2990'
    esdb-scavenge -S c --plan >plan
    esdb-scavenge -S c --plan --require-snapshot --allow-kept >careful-plan
    nothing_is_lost_when_c_returns
    wait_for 30 healthy c
    run -3 esdb-scavenge -S c --apply plan
    assert_output --partial 'audit-1: its size limit or policy is newer than the plan'
    assert_equal "$(jq -c '[.by_policy, .logs_need_snapshot]' careful-plan)" '[false,true]'
}

@test "a returning node does not scavenge by an old size limit" {
    with_events
    raised_without_c --max-size 2M 1G
    run -6 esdb-scavenge -S c --no-compact
    assert_output --partial 'this node may not be up to date'
    nothing_is_lost_when_c_returns
}

#!/usr/bin/env bats
# A change on a node that is behind never answers that there is nothing to do.
# shellcheck disable=SC2154 # node_pid, stderr
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/http

setup() {
    esdb_setup
    waiting=()
}

teardown() {
    kill -KILL "${waiting[@]}" 2>/dev/null || true
    cluster_stop
    stop_server
}

# add STREAM COUNT
add() {
    seq -f '{"event_type":"T","data":%g}' "$2" | esdb-append -q -S a --timeout 30s "$1"
}

snapshot() {
    echo '{}' | esdb-snapshot save -q "$@"
}

park_all() {
    run -123 esdb-tail -S a --name "$1" --once --exec --retries 0 -- false
}

# The voter a, and the replica r, which is the default store.
with_replica() {
    found a
    grow a r --replica
    export ESDB_STORE=r ESDB_TIMEOUT=30s
    add old 3
    snapshot -S a old --version 0
    esdb-sub create -S a mail old
    esdb-sub ack -S a mail 0
    esdb-sub create -S a gone old
}

stop_r() {
    wait_for 30 caught_up
    kill_node r TERM
}

is_unavailable() {
    local said status=0
    said=$(ESDB_NO_WARN=stale-node ESDB_TIMEOUT=1s "$@" 2>&1) || status=$?
    [[ $status == 6 && $said == *'esdb-raftd is not running here'* ]] || fail "$*: status $status: $said"
}

# while_behind COMMAND…: starts it on the stopped node, and returns once it has had its first look.
while_behind() {
    local said=said.${#waiting[@]}
    "$@" >/dev/null 2>"$said" 3>&- &
    waiting+=($!)
    wait_for 30 grep -q waiting "$said" || fail "$*: $(cat "$said")"
}

all_succeed_when_r_returns() {
    local pid
    start_node r
    for pid in "${waiting[@]}"; do
        wait "$pid" || fail "$(tail said.*)"
    done
    waiting=()
}

@test "on a stopped node, a change that finds nothing to do exits with 6, even if old data is accepted" {
    with_replica
    did=$(esdb-token keygen key)
    stop_r
    for command in 'esdb-stream delete new' 'esdb-stream delete --hard --confirm=new new' 'esdb-stream undelete old' \
        'esdb-stream truncate --before 0 old' 'esdb-stream truncate --before 9 old' 'esdb-stream set --max-count 1 --link new' \
        'snapshot new --version 0' 'snapshot old --version 9' 'esdb-snapshot delete new' 'esdb-snapshot prune --keep 1 old' \
        'esdb-snapshot delete --link new' 'esdb-sub create mail old' 'esdb-sub create other --link new' 'esdb-sub remove new' \
        'esdb-sub seek new start' 'esdb-sub ack new 0' 'esdb-sub ack mail 0' 'esdb-sub ack mail 999' \
        'esdb-sub parked retry mail --every' 'esdb-sub parked drop mail 1' 'esdb-link delete new' \
        'esdb-link create other --link new' 'esdb-schema unregister New' "esdb-token trust --remove $did"; do
        is_unavailable $command 3>&- & # all at once, because each waits for the daemon
        waiting+=($!)
    done
    for pid in "${waiting[@]}"; do wait "$pid"; done
    for command in 'esdb-stream info new' 'esdb-sub parked list new' 'esdb-sub seek --dry-run new start' 'esdb-read --link new'; do
        run -4 $command --no-warn stale-node
    done
}

@test "on a healthy node, a change that has nothing to do answers as in a standalone store" {
    with_replica
    assert_silent esdb-stream truncate --before 0 old
    assert_silent esdb-snapshot prune -q --keep 1 old
    assert_silent esdb-sub ack mail 0
    assert_silent esdb-sub parked retry mail --every
    run -4 esdb-stream delete new
    assert_output 'esdb-stream: new: no such stream'
    run -4 esdb-sub remove new
    assert_output 'esdb-sub: new: no such subscription'
    run -3 esdb-sub create mail old
    assert_output 'esdb-sub: mail: subscription already exists'
}

@test "a change looks again when its node has caught up" {
    with_replica
    for stream in hidden short parked-1; do add "$stream" 1; done
    esdb-sub create -S a fails 'parked-*'
    park_all fails
    stop_r
    for stream in new short saved parked-2; do add "$stream" 3; done
    esdb-stream delete -S a hidden
    snapshot -S a old --version 2
    esdb-sub remove -S a gone
    esdb-sub create -S a late old
    park_all fails

    while_behind esdb-stream delete --hard --confirm=new new
    while_behind esdb-stream undelete hidden
    while_behind esdb-stream truncate --before 3 short
    while_behind snapshot saved --version 2
    while_behind esdb-snapshot prune --keep 1 old
    while_behind esdb-sub create gone short
    while_behind esdb-sub remove late
    while_behind esdb-sub parked retry fails --every
    all_succeed_when_r_returns

    run -4 esdb-stream exists new
    assert_equal "$(esdb-read hidden --count) $(esdb-read short --count)" '1 1'
    assert_equal "$(esdb-snapshot list saved | jq .version) $(esdb-snapshot list old | jq .version)" '2 2'
    assert_equal "$(esdb-sub list | jq -r .name | sort | xargs)" 'fails gone mail'
    assert_equal "$(esdb-sub parked list fails | jq .retry | xargs)" 'true true true true'
}

@test "a deletion that expects a version which its node lacks hides all events up to that version" {
    with_replica
    stop_r
    add old 3
    while_behind esdb-stream delete --expect 5 old
    all_succeed_when_r_returns
    run -4 esdb-stream exists old
}

@test "--update keeps the other limit as it is now, and not as a node that is behind remembers it" {
    with_replica
    esdb-stream set -S a --max-count 1 old
    stop_r
    esdb-stream set -S a --max-count 1000 old
    while_behind esdb-stream set --update --max-age 30d old
    all_succeed_when_r_returns
    assert_equal "$(esdb-stream set | jq .max_count)" 1000
}

@test "a subscription that is created at the end, or moved there, skips the events that its node lacked" {
    with_replica
    stop_r
    add old 3
    while_behind esdb-sub seek mail end
    while_behind esdb-sub create late old --from end
    all_succeed_when_r_returns
    assert_empty_stdout esdb-tail --name mail --once
    assert_empty_stdout esdb-tail --name late --once
}

@test "the server of a stopped node answers such changes with 503" {
    with_replica
    start_server --insecure-no-token
    expect 201 PUT '/subscriptions/web?stream=old'
    expect 204 PUT '/subscriptions/web?stream=old'
    expect 404 DELETE /streams/new
    stop_r
    for request in 'DELETE /streams/new' 'PUT /subscriptions/web?stream=old' 'POST /subscriptions/mail/parked/retry?every'; do
        curl -s -o /dev/null -w '%{http_code}\n' -X "${request% *}" "$URL${request#* }" >>codes 3>&- &
        waiting+=($!)
    done
    wait "${waiting[@]}"
    assert_equal "$(xargs <codes)" '503 503 503'
}

@test "no record of a permanently deleted stream gets a version twice after the leader has scavenged" {
    with_replica
    changes=('--max-count 5 old' '--max-size 1G old' '--archive old' '--max-count 5 $snapshot:old')
    for change in "${changes[@]}"; do esdb-stream set $change; done
    esdb-stream delete --hard --confirm=old old
    esdb-sub remove mail gone
    esdb-scavenge -q -S a
    kill_node a TERM # it would remember the versions
    start_node a
    for change in "${changes[@]}" '--max-count 0 old' '--no-archive old'; do
        assert_silent esdb-stream set $change
    done
    run -4 snapshot old --version 0
    run -4 esdb-snapshot delete old
    assert_silent esdb-verify -q
    run -1 grep -r ':old' a/log
    esdb-stream set --max-count 5 'old*'
    esdb-scavenge -q
    assert_equal "$(esdb-stream set | jq -r .pattern)" 'old*'
}

#!/usr/bin/env bats
# A log in which old segments meet newer ones that were compacted elsewhere, so that records in the middle are missing.
#
# Each case has three steps: CASE_before fills the old segments, CASE_meanwhile happens without them, and CASE_check must
# hold once they are back. The last test runs all cases with a node that was really away.
# shellcheck disable=SC2016,SC2154 # dollar signs of stream names; cluster.bash sets cluster_id
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

end_segment() {
    noise 70000 | base64 -w 0 | esdb-append -q --lines -t Pad pad
    esdb-append -q -t Pad pad </dev/null -d n=1
}

scavenge() {
    esdb-scavenge -q --compact-only
}

records() {
    esdb-read --system --literal "$1" --jq .version | xargs
}

in_log() {
    cat "$ESDB_STORE"/log/*.log | grep -ac "$1" || true
}

keep_old() {
    cp -a s/log old
    rm "$(find old -name '*.log' | sort | tail -n 1)"
}

bring_back_old() {
    rm -f s/log/*.idx s/tables/*
    cp -f old/*.log s/log
}

mix() {
    new_store s --segment-size 64K
    "$1_before"
    end_segment
    keep_old
    "$1_meanwhile"
    end_segment
    scavenge
    "$1_meanwhile_again"
    bring_back_old
}

holds() {
    "$1_check"
    scavenge
    "$1_check"
    "$1_scavenged"
    esdb-verify -q
}

# ---- snapshots ----

snapshot_before() {
    events 9 order | esdb-append -q
    echo '"WRONG"' | esdb-snapshot save -q --version 1 order
}

snapshot_meanwhile() {
    esdb-snapshot delete -q order
    echo '"right"' | esdb-snapshot save -q --version 5 order
    esdb-stream set --max-count 1 '$snapshot:order'
}

snapshot_meanwhile_again() {
    esdb-stream set --max-count 100 '$snapshot:order'
}

snapshot_check() {
    assert_equal "$(esdb-snapshot list --json order | jq .version | xargs)" 5
    run -4 esdb-snapshot load --upto 4 order
}

snapshot_scavenged() {
    assert_equal "$(in_log WRONG)" 0
}

@test "a deleted snapshot stays deleted" {
    mix snapshot
    holds snapshot
}

# ---- parked events ----

# park SUBSCRIPTION STREAM: parks all its events.
park() {
    esdb-tail --name "$1" --once --retries 0 "$2" --exec -- false 2>/dev/null || true
}

parked() {
    esdb-sub parked list --json "$1" | jq .version | xargs
}

removed_before() {
    events 1 mail | esdb-append -q
    park mailer mail
    assert_equal "$(parked mailer)" 0
}

removed_meanwhile() {
    esdb-sub remove --force mailer 2>/dev/null
}

removed_meanwhile_again() {
    esdb-sub create mailer mail --from end
}

removed_check() {
    assert_empty_stdout esdb-sub parked list --json mailer
}

removed_scavenged() { :; }

@test "a new subscription does not inherit the parked event of a removed one" {
    mix removed
    holds removed
}

settled_before() {
    events 1 bill | esdb-append -q
    park biller bill
    assert_equal "$(parked biller)" 0
}

settled_meanwhile() {
    esdb-sub parked drop biller --every
    esdb-append -q -t T --event-id erased-bill -d n=1 bill
    park biller bill
    esdb-stream set --max-count 1 '$parked:biller'
    esdb-scavenge -q --erase erased-bill
}

settled_meanwhile_again() {
    esdb-stream set --max-count 100 '$parked:biller'
}

settled_check() {
    assert_empty_stdout esdb-sub parked list --json biller
}

settled_scavenged() {
    assert_empty_stdout esdb-read --system '$parked:biller'
}

@test "a dropped event is not parked again, though only an emptied record follows the gap" {
    mix settled
    holds settled
}

# ---- states that hold data of a permanently deleted stream ----

names() {
    esdb-fold --name "$1" --init '[]' --reduce '. + [$event.data.name]' "${@:2}" 2>/dev/null
}

states_before() {
    esdb-append -q -t T -d name=SECRET user-1
    esdb-append -q -t T -d name=Ann user-2
    esdb-append -q -t T -d name=Rex pet-1
    esdb-link create users 'user-*' --jq .
    esdb-link run --once
    end_segment # so that compaction comes to the states after the events
    names by-pattern 'user-*'
    names by-name user-1 user-2
    names by-link --link users
    names pets 'pet-*'
    echo '"SECRET"' | esdb-snapshot save -q --version 1 '$link:users'
}

states_meanwhile() {
    esdb-stream delete --hard --confirm user-1 user-1
}

states_meanwhile_again() { :; }

states_check() {
    assert_equal "$(esdb-read --system '$fold:*' --jq .stream_id -R)" '$fold:pets'
    run -4 esdb-snapshot load '$link:users'
}

states_scavenged() {
    assert_equal "$(in_log SECRET)" 0
    run -4 esdb-stream info user-1
    refute_output --partial 'permanently deleted' # its last event is gone too
    assert_equal "$(names by-pattern 'user-*')" '["Ann"]'
}

@test "saved states go with a permanently deleted stream of which only the hash is on record" {
    mix states
    holds states
}

@test "they also go if the log has lost the name, whether they select by a pattern or by a regular expression" {
    new_store s --segment-size 64K
    esdb-append -q -t T -d name=SECRET user-1
    esdb-append -q -t T -d name=Rex pet-1
    end_segment
    names by-pattern 'user-*'
    names by-regex --regex '^user-.$'
    names pets --regex '^pet-.$'
    end_segment
    keep_old
    rm old/0000000000000001.log # the only segment with the name
    states_meanwhile
    scavenge
    bring_back_old
    assert_equal "$(in_log user-1)" 0
    assert_equal "$(in_log SECRET)" 2
    assert_equal "$(esdb-read --system '$fold:*' --jq .stream_id -R)" '$fold:pets'
    scavenge
    assert_equal "$(in_log SECRET)" 0
}

@test "a purge of a backup, and the doctor, notice the events of such a stream" {
    mix states
    run -9 esdb-backup --follow --once --keep 0 target
    assert_output --partial 'erased data is still in the files of this store'
    run esdb-doctor
    assert_output --partial user-1
    scavenge
    esdb-backup -q --follow --once --keep 0 target
}

# ---- the past ----

past_before() {
    events 3 meter | esdb-append -q
}

past_meanwhile() {
    events 3 meter | esdb-append -q
    then=$(esdb-read meter --reverse --limit 1 --jq .position)
    events 3 meter | esdb-append -q
    esdb-stream truncate --before 7 meter
}

past_meanwhile_again() { :; }

past_check() {
    run -9 esdb-read --as-of "pos:$then" meter --count
    assert_equal "$(esdb-read meter --jq .version | xargs)" '7 8'
}

past_scavenged() { :; }

@test "a read of the past reports truncated events that are missing after older ones" {
    mix past
    holds past
}

@test "a restore records the truncations again that are missing after older ones" {
    local night point
    new_store s --segment-size 64K
    for night in {0..8}; do
        events 2 meter | esdb-append -q
        esdb-scavenge -q --no-compact --no-require-snapshot --keep 1 meter
        [ "$night" != 0 ] || { end_segment && keep_old; }
        [ "$night" != 7 ] || point=$(esdb-read --system '$meta:meter' --reverse --limit 1 --jq .position)
    done
    end_segment
    scavenge
    bring_back_old
    assert_equal "$(records '$meta:meter')" '0 7 8'
    esdb-backup -q backup
    esdb-backup restore -q --to "pos:$point" backup restored || [ $? = 9 ]
    run -0 esdb-read -S restored --system '$meta:meter' --jq '.metadata | .first_version <= 5 and 5 <= .last_version'
    assert_line true
}

# ---- clusters ----

start_nodes() {
    local name
    cluster_configure "$@"
    new_store a --segment-size 64K --store-id "$cluster_id"
    start_node a --bootstrap
    for name in "${@:2}"; do start_node "$name"; done
    wait_for 30 voters a $#
}

has_healed() {
    grep -q ': healed log/' "$1.log" && [ -z "$(find "$1/log" -name '*.healed')" ]
}

@test "healing does not bring back a state from a node that has yet to scavenge" {
    local file
    start_nodes a b
    states_before
    end_segment
    states_meanwhile
    scavenge
    kill_node a TERM
    file=$(grep -laF '$fold:by-pattern' a/log/*.log)
    flip "$file" $(($(stat -c %s "$file") - 9))
    start_node a
    wait_for 30 has_healed a
    states_check
    assert_equal "$(in_log SECRET)" 0
}

@test "a node that was away gets such a log, and agrees with the others" {
    local cases=(snapshot removed settled states past) name
    start_nodes a b c
    for name in "${cases[@]}"; do "${name}_before"; done
    end_segment
    wait_for 30 caught_up
    kill_node c TERM

    for name in "${cases[@]}"; do "${name}_meanwhile"; done
    end_segment
    scavenge
    ESDB_STORE=b scavenge
    for name in "${cases[@]}"; do "${name}_meanwhile_again"; done
    kill_node a TERM # a node may keep sending from the files that it had open
    kill_node b TERM
    for name in a b c; do start_node "$name"; done
    wait_for 30 healthy c

    export ESDB_STORE=c
    esdb-read --consistent pad --count
    assert_equal "$(records '$snapshot:order')" '0 2'
    for name in "${cases[@]}"; do "${name}_check"; done
    for name in "${cases[@]}"; do holds "$name"; done
}

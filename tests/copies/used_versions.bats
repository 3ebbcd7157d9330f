#!/usr/bin/env bats
# esdb-backup restore --to and --salvage: a stream does not hand out a version again that something still names.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K
    add a1 a2
}

# add ID...: appends events to the stream a, one at a time
add() {
    local id
    for id; do
        echo "{\"stream_id\":\"a\",\"event_id\":\"$id\",\"event_type\":\"E\",\"data\":{\"v\":\"<$id>\"}}" | esdb-append -q
    done
}

ids() {
    esdb-read "$@" -R --jq .event_id | paste -sd' '
}

# restore_removed: goes on in a store that is restored to now, after retention has removed all that a has now
restore_removed() {
    local position
    esdb-append -q -t T -d n=1 other
    position=$(esdb-read --all --system -r -n1 --jq .position)
    add a3 a4
    seq 3000 | esdb-append -q --batch 500 --lines -t F fill
    esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --keep 1 a
    esdb-backup -q bk
    run esdb-backup -q restore --to "pos:$position" bk again
    assert_equal "$status" 9
    export ESDB_STORE=$PWD/again
    esdb-verify again
}

# salvage_last: goes on in a store that is salvaged without a2
salvage_last() {
    local found
    cp -r shop damaged
    found=$(grep -Hboa -F '<a2>' damaged/log/*.log | head -n 1)
    flip "${found%%:*}" "$(cut -d: -f2 <<<"$found")"
    run esdb-backup -q restore --salvage damaged again
    assert_equal "$status" 9
    export ESDB_STORE=$PWD/again
    esdb-verify again
}

# copies_outlive RESTORE LINK_STATUS: erasing the next event leaves the copies of the lost ones alone
copies_outlive() {
    esdb-link create l a --jq .
    esdb-link run --once
    "$1"
    add n1
    run esdb-link run --once
    assert_equal "$status" "$2"
    assert_equal "$(ids --link l)" 'a1 a2 n1'
    esdb-scavenge -q --erase n1
    assert_equal "$(ids --link l)" 'a1 a2'
}

@test "--to: a stream of which nothing is left goes on after the versions that it had" {
    restore_removed
    add n1
    assert_equal "$(esdb-read a --jq '[.version, .event_id]')" '[2,"n1"]'
}

@test "--to: erasing a new event spares the link copies of removed ones" {
    copies_outlive restore_removed 9 # the backup does not show that the link had passed the removed events
}

@test "--salvage: a snapshot of a lost version does not stand for a new event" {
    esdb-fold --save-snapshot a
    salvage_last
    add n1
    assert_equal "$(esdb-fold a | jq -r .v)" '<n1>'
}

@test "--salvage: erasing a new event spares the link copy of a lost one" {
    copies_outlive salvage_last 0
}

@test "--salvage --erasures: the link copy of a lost event is erased if the event was" {
    local found
    esdb-link create l a --jq .
    esdb-link run --once
    cp -r shop damaged
    esdb-scavenge -q --erase a2
    found=$(grep -Hboa -F '<a2>' damaged/log/*.log | head -n 1)
    flip "${found%%:*}" "$(cut -d: -f2 <<<"$found")"
    run esdb-backup -q restore --salvage --erasures shop damaged again
    assert_equal "$status" 9
    assert_equal "$(ids -S again --link l)" a1
    assert_equal "$(grep -rlaF '<a2>' again)" ''
}

@test "--salvage: a lost version is not among the events that a scavenge keeps" {
    add a3
    salvage_last
    esdb-scavenge -q --no-require-snapshot --keep 2 a
    assert_equal "$(ids a)" 'a1 a3'
}

#!/usr/bin/env bats
# esdb-backup --follow: continuous backups, and what can be done with their target.
load ../lib/load

setup() {
    esdb_setup
    new_store shop --segment-size 64K
    events 900 a | esdb-append -q --batch 50
    cp "$BATS_TEST_DIRNAME/../lib/target" transport
    remote='exec:./transport t' follower=''
}

teardown() {
    [ -z "$follower" ] || kill -KILL "$follower" 2>/dev/null || true
}

once() {
    esdb-backup -q --follow --once "$@"
}

has_no_lag() {
    esdb-stat --json | jq_true '.backups[0].lag == 0' >/dev/null
}

follow() {
    esdb-backup -q --follow --interval 10ms "$@" 2>said 3>&- &
    follower=$!
    wait_for 60 has_no_lag
}

stop() {
    kill "$follower"
    wait "$follower"
    follower=''
}

# add N: so many runs of one event.
add() {
    for _ in $(seq "$1"); do
        events 1 b | esdb-append -q
        wait_for 60 has_no_lag
    done
}

# restores STORE [OPTION…]: the target t gives that store.
restores() {
    rm -rf back
    esdb-backup restore -q "${@:2}" t back
    esdb-verify -q back
    esdb-diff "$1" back
}

scavenge() {
    esdb-scavenge -q --keep 5 --no-require-snapshot "$@" a
    echo "{\"event_type\":\"T\",\"event_id\":\"filler-$RANDOM\"}" | esdb-append -q filler
    esdb-scavenge -q --erase "$(esdb-read filler | jq -r .event_id)"
}

newest() {
    esdb-backup list --json t | jq -r 'select(.newest).history'
}

# bats test_tags=quick
@test "a target alone gives the store back, whole or up to a position or time" {
    once t
    ln -s /nowhere t/foreign
    restores shop
    assert_equal "$(stat -c %a back back/log/*01.log)" "$(stat -c %a shop shop/log/*01.log)"
    local time
    time=$(date +%FT%T.%N)
    events 3 b | esdb-append -q
    once t
    esdb-backup restore -q --to "$time" t earlier
    esdb-backup restore -q --to pos:6 t seven
    assert_equal "$(esdb-read -S earlier --all --count) $(esdb-read -S seven --all --count)" '900 7'
    run_split esdb-backup restore --to pos:903 t none
    assert_message 4 'esdb-backup: t: has no position 903, it ends before 903'
    run_split esdb-backup restore --to 2001-01-01 t none
    assert_message 4 'esdb-backup: t: its first event is later than that time'
    [ ! -e none ]
    run_split esdb-backup restore -q --to 2001-01-01 shop empty
    assert_message 0 'esdb-backup: warning: shop: its first event is later than that time, so the new store is empty [incomplete-backup]'
    assert_equal "$(find . -name '*.esdb-new')" ''
}

@test "known failure: nothing is backed up after a restore" {
    follow t
    local old
    old=$(newest)
    esdb-backup restore -q --to pos:99 t restored
    mv shop lost
    mv restored shop
    add 2
    stop
    restores shop
    restores lost --history "$old"
    run -3 esdb-backup forget t "$(newest)"
    esdb-backup forget t "$old"
    assert_equal "$(find t -name "*-$old-*")" ''
    restores shop
}

@test "the history of a drill does not displace the live one in silence" {
    follow "$remote"
    local live
    live=$(newest)
    run -0 esdb-backup restore --to pos:0 t drill
    assert_output --partial '1 position in'
    once -S drill t
    run -0 esdb-backup restore t short
    assert_output --partial "warning: t: history $live has later events"
    run -3 esdb-backup forget t "$live"
    events 1 b | esdb-append -q -S drill
    once -S drill t
    run -0 esdb-backup forget t "$live"
    assert_output --partial 'restart its follower'
    stop
    restores shop
}

@test "known failure: a gap that shows only on the day of the restore" {
    follow t
    add 3
    stop
    local object recent=(t/recent/*) pieces=(t/pieces/*)
    for object in t/*/*; do
        mv "$object" kept
        run -5 esdb-backup --verify -S shop t
        [ "$object" = "${recent[3]}" ] || run -5 esdb-backup --verify t
        cp kept "$object"
        flip "$object" 40
        run -5 esdb-backup --verify t
        mv kept "$object"
    done
    flip "${recent[3]}" 40
    run -9 esdb-backup restore t most
    assert_output --partial 'restored up to position 901 (20'
    rm "${recent[2]}"
    run -9 esdb-backup restore t less
    assert_equal "$(esdb-read -S less --all --count)" 901
    rm "${pieces[0]}"
    run -5 esdb-backup restore t none
    [ ! -e none ]
    esdb-backup list t | grep 'cannot be restored'
    run -9 esdb-backup restore --salvage t rest
    assert_output --partial 'restored what could be salvaged'
    assert_equal "$(esdb-read -S rest b --count)" 1
    once t
    restores shop
}

@test "known failure: a follower that stalls in silence" {
    run -9 esdb-backup --check 1h
    follow --timeout 1h "$remote"
    esdb-backup --check 1h
    echo put hangs >t.fault
    events 1 b | esdb-append -q
    wait_for 60 test -s t.faults
    events 1 b | unless_it_hangs esdb-append -q
    wait_for 60 eval '! esdb-backup --check 1s'
    esdb-stat | grep 'follow-.*lag 2$'
    esdb-stat --prometheus | grep '^esdb_backup_lag_events{.*backup="follow-.*} 2$'
    stop
    restores shop
    echo list hangs >t.fault
    run -6 once --timeout 100ms "$remote"
    assert_output --partial 'list did not finish in time'
    esdb-backup --check 60m
    run -6 once exec:false
    local name=${output##*(}
    run -9 esdb-backup --check 1d
    assert_output --partial "too old: ${name%)}"
}

@test "known failure: retention that deletes what a restore needs" {
    follow "$remote"
    add 2
    esdb-backup -q --copy before
    stop
    rm shop/backup-state/ordinary
    scavenge
    echo list twice 1 >t.fault
    once "$remote"
    restores before --to pos:901
    restores shop

    # Until the new manifest is listed, nothing is deleted, and nothing reported.
    events 1 b | esdb-append -q
    touch t.late
    run -6 once --keep 0 --timeout 500ms "$remote"
    run ! has_no_lag
    esdb-backup --verify "$remote"
    rm t.late
    once --keep 0 "$remote"
    restores shop
    run -9 esdb-backup restore --to pos:901 t thinned
}

@test "known failure: two writers to one target" {
    follow --keep 0 t
    local first
    first=$(newest)
    run -3 once ./t/
    esdb-init other
    run -3 once -S other t
    cp -a shop twin
    add 1
    ESDB_STORE=twin scavenge
    once -S twin --keep 0 t
    stop
    restores twin
    restores shop --history "$first"
}

@test "a store that is rolled back in place leaves its history alone" {
    follow t
    local first
    first=$(newest)
    cp -a shop snapshot
    add 1
    stop
    cp -a shop lost
    rm -r shop/*
    cp -a snapshot/* shop
    events 3 c | esdb-append -q --batch 1
    once --keep 0 t
    restores shop
    restores lost --history "$first"
}

@test "archives are restored; what was erased is not, and leaves the target after --keep" {
    echo '{"event_type":"T","event_id":"secret","data":"QZXJKVWPYG"}' | esdb-append -q a
    events 9 a | esdb-append -q
    once t
    scavenge --archive
    once t
    local end
    end=$(esdb-stat --json | jq '.end_position - 1')
    esdb-scavenge -q --erase secret
    once t
    restores shop
    diff -r shop/archive back/archive
    esdb-backup restore -q --to pos:909 t unarchived
    assert_equal "$(esdb-read -S unarchived a --count)" 909
    esdb-backup restore -q --to "pos:$end" t archived
    assert_equal "$(tar -xOf archived/archive/a/* events.jsonl | lines_of)" 904
    run -2 esdb-backup restore --erasures nowhere t failed
    [ ! -e .failed.esdb-new ]
    grep -rq ZXJKVWPY t
    once --keep 0 t
    run -1 grep -rq ZXJKVWPY t unarchived archived
}

@test "--no-erasures undoes an erasure, or says that it is too late" {
    once t
    cp -a shop before
    esdb-scavenge -q --erase "$(esdb-read a -n 1 | jq -r .event_id)"
    once t
    restores before --to pos:899 --no-erasures
    once --keep 0 t
    run -9 esdb-backup restore --to pos:899 --no-erasures t late
    esdb-verify -q late
    assert_equal "$(esdb-read -S late a --count)" 899
    run -2 esdb-backup restore --to pos:1 --no-erasures --erasures shop t none
}

@test "a lost manifest is reported, and sent again" {
    follow t
    rm t/recent/*
    wait_for 60 esdb-backup --verify t
    grep 'has lost the manifest; sending it again' said
    stop
    rm t/recent/*
    run -5 esdb-backup restore t none
    assert_output --partial 'cannot be restored: its manifest is lost'
    rm -r t shop/backup-state
    follow "$remote"
    rm t/recent/*
    add 1
    stop
    restores shop
}

@test "a piece that is sent again also mends the states from before a scavenge" {
    once t
    cp -a shop before
    local pieces=(t/pieces/*)
    erase_line() { esdb-scavenge -q --erase "$(esdb-read a | jq -r .event_id | sed -n "$1")"; }
    erase_line 900p
    once t
    rm "${pieces[0]}"
    once t
    erase_line 1p
    once t
    restores before --to pos:899 --no-erasures
}

@test "a running follower sends a changed store.yaml" {
    follow t
    sed -i 's/^segment_size:.*/segment_size: 131072/' shop/store.yaml
    stop
    restores shop
    grep 'segment_size: 131072' back/store.yaml
}

@test "half an object is sent again, and an idle store costs no request" {
    follow "$remote"
    echo put half >t.fault
    add 1
    grep 'reading back.*trying again' said
    wait_for 60 eval '[ "$(ls t/recent | lines_of)" = 1 ]'
    add 3
    rm t.calls
    stop
    assert_equal "$(grep 'put\|get\|list' t.calls)" list # before the last report
    restores shop
}

@test "runs are merged" {
    new_store wide
    mkfifo reports
    esdb-backup --follow --json --interval 1ms t >reports 3>&- &
    follower=$!
    exec 7<reports
    for _ in $(seq 110); do
        read -r -u 7
        esdb-append -q b <<<'{"event_type":"T"}'
    done
    wait_for 60 eval '[ "$(find t -type f | lines_of)" -lt 20 ]'
    stop
    restores wide
}

@test "damage in the store does not replace what was backed up" {
    follow t
    add 1
    stop
    cp -a shop whole
    local logs=(shop/log/*.log)
    flip "${logs[-1]}" 400
    run -5 once --keep 0 t
    restores whole
}

@test "ordinary backups keep their forms, and have an age" {
    local name
    for name in list forget exec:x; do
        esdb-backup -q "$name"
        esdb-backup --verify "$name"
        esdb-backup restore -q "$name" "$name.store"
    done
    run -0 esdb-backup list
    assert_output --partial 'warning: making a backup in ./list'
    run -0 esdb-backup --check 1h
    assert_output --regexp '^ok: ordinary, last success [0-9]+ s ago, lag 0$'
    once t
    for name in '--follow list' '--follow shop/t' '--follow s3://b' '--follow far:b' t 'list list' '--once x' '--follow --copy t' 'forget t x' \
        'list --keep 1d t' '--check 1h t' '--follow --timeout 1s t' 'restore t list'; do
        # shellcheck disable=SC2086 # several words
        run -2 esdb-backup $name
    done
}

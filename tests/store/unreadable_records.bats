#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in names of system streams; run_split sets $stderr
# A deletion, subscription or policy that cannot be read is not taken for absent.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

# add STREAM COUNT [TYPE]: the events have the ids STREAM-1 and so on.
add() {
    seq "$2" | sed "s/.*/{\"event_id\":\"$1-&\",\"event_type\":\"${3:-Placed}\",\"data\":\"$1 &\"}/" | esdb-append -q --batch 1 "$1"
}

newest_segment() {
    local segments=(store/log/*.log)
    echo "${segments[-1]}"
}

next_segment() {
    local before
    before=$(newest_segment)
    while [ "$(newest_segment)" = "$before" ]; do
        head -c 40000 /dev/zero | tr '\0' x | esdb-append -q --lines -t Filler filler
    done
}

# spoil_name NAME: damages the first event of that stream in the active segment.
spoil_name() {
    flip "$(newest_segment)" $(($(grep -abo -F -m 1 "$1" "$(newest_segment)" | head -n 1 | cut -d: -f1) + 2))
}

zero_first_block() {
    chmod u+w "$1"
    dd if=/dev/zero of="$1" bs=4096 count=1 conv=notrunc status=none
}

delete_customer() {
    esdb-stream delete --hard --confirm customer customer 2>/dev/null
}

assert_short_reads_fail() {
    run -5 esdb-read --all -n 2
    run -5 esdb-read --all --first
    run -5 esdb-read --all -n 2 --upcast
    run -5 esdb-read --all -n 2 --with-archive
    run -5 esdb-read --all --to 1
    run -5 esdb-read --all --to 1 --reverse
    run -5 esdb-read --all -t Registered
    run -5 esdb-read --all --id customer-2
    run -5 esdb-read 'cust*' -n 2
    run -5 esdb-read customer -n 2
}

@test "a read reports a deletion whose name is damaged, if it returns an earlier event" {
    add customer 3 Registered
    delete_customer
    add later 3
    spoil_name '$meta:customer'
    assert_short_reads_fail
    run -5 esdb-trace chain customer-2
    run_split esdb-read --all --reverse -n 1 --fields event_id
    assert_equal "$status $output $stderr" '0 {"event_id":"later-3"} '
}

@test "a short read reports a later segment that is zeroed or missing, also in a copy" {
    local lost is_last damage
    add customer 3 Registered
    next_segment
    delete_customer
    lost=$(newest_segment)
    for is_last in true false; do
        for damage in zero_first_block rm; do
            [ "$is_last $damage" != 'true rm' ] || continue # a copy cannot know that its last segment has gone
            cp -a store copy
            "$damage" "copy/${lost#store/}"
            ESDB_STORE=$PWD/copy assert_short_reads_fail
            rm -rf copy
        done
        next_segment
    done
    add later 1
    zero_first_block "$lost"
    assert_short_reads_fail
    run_split esdb-read --all --reverse -n 1 --fields event_id
    assert_equal "$status $output $stderr" '0 {"event_id":"later-1"} '
}

@test "a later event of a stream supplies its damaged name" {
    add customer 3 Registered
    esdb-stream truncate --before 1 customer
    delete_customer
    add later 1
    spoil_name '$meta:customer'
    assert_silent esdb-read --all -t Registered
    assert_silent esdb-sub list
}

@test "damage after the last deletion raises no doubt" {
    add customer 3 Registered
    esdb-stream truncate --before 1 customer
    add other 1
    add later 1
    spoil_name other
    run_split esdb-read --all --first --fields event_id
    assert_equal "$status $output $stderr" '0 {"event_id":"customer-2"} '
}

@test "a scavenge refuses if a subscription or policy may be unreadable" {
    local name
    for name in '$sub:mailer' '$meta:$policy:orders'; do
        rm -rf store
        new_store store
        add orders 5
        esdb-stream set --max-count 1 'o*'
        esdb-stream set --max-count 9 orders
        esdb-sub create mailer orders
        add later 1
        spoil_name "$name"
        run -5 esdb-scavenge --allow-kept orders
        assert_output --regexp 'log/0+1.log, offset [0-9]+: position [0-9]+: event checksum is wrong'
        assert_equal "$(esdb-read orders --count)" 5
    done
}

@test "an erasure goes on beside a damaged name, and reaches snapshots and archives" {
    add secret 4
    esdb-snapshot save --version 3 secret <<<'"secret 4"'
    esdb-scavenge -q --keep 2 --archive secret
    next_segment
    add other 1
    esdb-stream delete filler
    spoil_name other
    run -0 esdb-scavenge -q --no-require-snapshot --erase secret-4
    run -0 esdb-scavenge -q --erase secret-1
    run -1 grep -r 'secret 4' store
    assert_equal "$(esdb-read secret --with-archive --fields event_id | jq -r .event_id | xargs)" 'secret-2 secret-3'
}

@test "a follower stops before an event that the unreadable part may have deleted" {
    local how
    add customer 3 Registered
    delete_customer
    add later 2 Registered
    spoil_name '$meta:customer'
    start_server
    for how in '--name a' '--name b --group' '--name c --exec -- cat' '--name d --warn-at 9' '--name e --upcast' '--cursor-file place' \
        '--limit 1' '--exec -- cat' '--select .position+now>0' "-S $URL --name f" "-S $URL"; do
        # shellcheck disable=SC2086 # several words
        run_split unless_it_hangs esdb-tail --all -t Registered --from start $how
        assert_equal "$how: $status $output" "$how: 5 "
        assert_regex "$stderr" 'may have deleted the event at position 0,'
    done
    assert_equal "$(esdb-sub info a | jq .checkpoint)" 0
    assert_file_contains place '^esdb-cursor .* 0$'
    http GET '/events?follow&from=start&type=Registered'
    assert_equal "$CODE $(jq .exit_status body)" '500 5'
    run_split esdb-tail --all -t Registered -n 2 --once --fields event_id
    assert_equal "$status ${lines[*]}" '0 {"event_id":"later-1"} {"event_id":"later-2"}'
}

@test "a server reads and appends other streams after a listing has met a damaged name" {
    add orders 2
    esdb-sub create mailer orders
    esdb-stream truncate --ignore-subscriptions --before 1 orders
    spoil_name '$sub:mailer'
    start_server
    http GET /subscriptions
    assert_equal "$CODE" 500
    http GET /streams/orders
    assert_equal "$CODE" 200
    http POST /streams/fresh -H 'Content-Type: application/json' -d '{"event_type":"Placed"}'
    assert_equal "$CODE" 200
}

@test "links go on beside a damaged name, and say that one may be missing" {
    add orders 1
    esdb-link create copies orders --jq .
    add unrelated 1
    add later 1
    spoil_name unrelated
    run_split esdb-link run --once
    assert_regex "$status $stderr" '^0 .*a link may be missing'
    assert_equal "$(esdb-read --link copies --count)" 1
}

@test "a salvage names the kinds of records that may be lost" {
    esdb-token keygen key | xargs esdb-token trust
    esdb-stream set --max-count 2 orders
    add orders 3
    add later 1
    cp -a store copy
    flip copy/log/*.log "$(grep -abo -F 'orders 2' copy/log/*.log | cut -d: -f1)"
    run -9 esdb-backup restore --salvage copy known
    refute_output --regexp 'policy|token|subscription'
    spoil_name '$tokens'
    run -9 esdb-backup restore --salvage store unknown
    assert_output --partial 'an older one may apply again'
    assert_output --partial 'may have revoked a token'
    assert_output --partial 'changed a subscription'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # the names of system streams begin with $; $stderr is set by run_split
# Imports, links, subscriptions, projections and /ds after a restore, a salvage, or a return from quarantine: nothing is
# written twice or skipped silently.
load ../lib/load
load ../lib/http

TEXT=(-H 'Content-Type: text/plain')

# put STREAM FROM TO: events with the ids STREAM.N
put() {
    seq "$2" "$3" | sed "s/.*/{\"event_id\":\"$1.&\",\"event_type\":\"A\",\"data\":{\"n\":{\"\$sum\":1}}}/" | esdb-append -q "$1"
}

# import LINES [OPTION…]: imports that many numbered lines into the stream log
import() {
    seq -f 'line-%g.' "$1" | esdb-append -q --lines -t L --linger 10000 --resume job "${@:2}" log
}

# produce CODE EPOCH SEQ: appends to the durable stream d
produce() {
    expect "$1" POST /ds/d "${TEXT[@]}" -H 'Producer-Id: p' -H "Producer-Epoch: $2" -H "Producer-Seq: $3" -d "m$3"
}

newest() {
    esdb-read --all --system -r -n 1 --jq .position
}

copies() {
    esdb-read -S "$1" --link l -R --jq .event_id | xargs
}

# compact: an erasure makes even a small log be rewritten
compact() {
    esdb-append -q -t Z --event-id filler --no-data filler
    esdb-scavenge -q --erase filler
}

# restore_to STATUS POSITION: restores the default store as r
restore_to() {
    run_split esdb-backup restore -q --to "pos:$2" "$ESDB_STORE" r
    assert_equal "$status" "$1"
}

# spoil TEXT: makes a copy of the store in `damaged`, with a flipped byte at the last TEXT
spoil() {
    local found
    cp -r "$ESDB_STORE" damaged
    found=$(grep -Hboa -F "$1" damaged/log/*.log | tail -n 1)
    flip "${found%%:*}" "$(cut -d: -f2 <<<"$found")"
}

# tear BYTES: makes a copy of the store in `torn`, whose last append lacks its last sectors and is in quarantine
tear() {
    local log=torn/log/0000000000000001.log end
    cp -r "$ESDB_STORE" torn
    end=$(esdb-dump "$log" | awk '$3 == "zeros" { print $1 }')
    dd if=/dev/zero of="$log" bs=512 seek=$(((end - $1) / 512)) count=$(($1 / 512 + 2)) conv=notrunc status=none
    esdb-append -q -S torn -t Later --no-data later
    [ -d torn/quarantine ]
}

@test "a restore does not end inside a frame with a link's checkpoint" {
    put a 1 3
    esdb-link create l a --jq .
    restore_to 4 $(($(newest) - 1))
    esdb-link run --once
    restore_to 4 $(($(newest) - 1))
    [[ $stderr == *'belong to one batch with its bookkeeping'* ]]
    restore_to 0 "$(newest)"
    esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3'
}

@test "a restore does not end between a producer's record and its message" {
    start_server
    expect 201 PUT /ds/d "${TEXT[@]}"
    produce 200 0 0
    restore_to 4 $(($(newest) - 1))
}

@test "an import whose progress of that time was scavenged is reported, and refuses to repeat its events" {
    import 3
    at=$(newest)
    put other 1 1
    import 5
    compact
    restore_to 9 "$at"
    [[ $stderr == *'$import:job: '* ]]
    run -9 import 5 -S r
    assert_equal "$(esdb-read -S r log --count)" 3
    esdb-verify -q r

    # Such a store says the same when it is restored to a time before it was made.
    run -9 esdb-backup restore -q --to "pos:$at" r again
    assert_output --partial '$import:job: '
    run -9 import 5 -S again
    assert_equal "$(esdb-read -S again log --count)" 3
}

@test "records that were written and scavenged after the restored position are no loss" {
    put other 1 2
    import 3
    import 5
    compact
    restore_to 0 1
    import 5 -S r
    assert_equal "$(esdb-read -S r log --count)" 5
}

@test "a link whose checkpoint of that time was scavenged refuses to run, and can be read, deleted and created again" {
    put a 1 3
    esdb-link create l a --jq .
    esdb-link run --once
    at=$(newest)
    put a 4 5
    esdb-link run --once
    compact
    restore_to 9 "$at"
    [[ $stderr == *'$link-state:l: '* ]]
    run -9 esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3'
    esdb-link -S r delete --with-stream l
    esdb-link -S r create l a --jq .
    esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3'
    esdb-verify -q r
}

@test "a link whose definition of that time was scavenged gets the later one, and continues" {
    put a 1 3
    esdb-link create l a --jq .
    esdb-link run --once
    put a 4 4
    at=$(newest)
    esdb-link stop l
    compact
    restore_to 9 "$at"
    esdb-link -S r start l
    esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3 a.4'
}

@test "the copies of a link that was deleted later are not added to by a new one" {
    put a 1 3
    esdb-link create l a --jq .
    esdb-link run --once
    at=$(newest)
    put a 4 5
    esdb-link run --once
    esdb-link delete l
    compact
    restore_to 9 "$at"
    run -3 esdb-link -S r create l a --jq .
    esdb-link -S r delete --with-stream l
    esdb-link -S r create l a --jq .
    esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3'
}

@test "a subscription whose checkpoint of that time was scavenged begins again at its start, and skips nothing" {
    put a 1 1
    esdb-sub create mail a --from end
    put a 2 3
    esdb-tail --name mail --once >/dev/null
    put a 4 4
    at=$(newest)
    put a 5 5
    esdb-tail --name mail --once >/dev/null
    esdb-sub create later a --from end
    put a 6 6
    esdb-tail --name later --once >/dev/null
    compact
    restore_to 9 "$at"
    [[ $stderr == *'$sub:mail: '*'begins again at its start'* ]]
    assert_equal "$(esdb-tail -S r --name mail --once | jq -r .event_id | xargs)" 'a.2 a.3 a.4'
    esdb-sub -S r remove mail
    run -4 esdb-sub -S r info later
}

@test "a projection whose state of that time was scavenged is computed again" {
    put a 1 3
    esdb-fold --name total a >/dev/null
    put a 4 4
    at=$(newest)
    put a 5 6
    esdb-fold --name total >/dev/null
    compact
    restore_to 9 "$at"
    assert_equal "$(esdb-fold -S r --name total)" "$(esdb-fold -S r a)"
}

@test "a durable stream whose records of that time were scavenged keeps its type, and takes a new epoch of its producer" {
    start_server
    expect 201 PUT /ds/d "${TEXT[@]}"
    produce 200 0 0
    at=$(newest)
    produce 200 0 1
    expect 204 POST /ds/d -H 'Stream-Closed: true'
    stop_server
    compact
    restore_to 9 "$at"
    ESDB_STORE=r start_server
    produce 403 0 0
    produce 403 0 1
    produce 200 1 0
    expect 200 GET /ds/d
    assert_output m0m0
}

@test "a salvage leaves out the last frame of an import whole, whichever of its events is damaged" {
    import 10
    import 20
    for text in line-15. '"bytes"' '$import:job'; do
        spoil "$text"
        run -9 esdb-backup restore -q --salvage damaged r
        assert_output --partial 'lost 11 events'
        import 20 -S r
        esdb-read -S r log -R --jq .data | cmp - <(seq -f 'line-%g.' 20)
        esdb-verify -q r
        rm -rf damaged r
    done
}

@test "a salvage keeps the intact events of an import that has gone on" {
    import 10
    import 20
    spoil line-5.
    run -9 esdb-backup restore -q --salvage damaged r
    assert_output --partial 'lost 1 event at'
    import 20 -S r
    assert_equal "$(esdb-read -S r log --count)" 19
}

@test "an import refuses to start over if a salvage has lost its only record" {
    import 10
    import 20
    compact
    spoil line-15.
    run -9 esdb-backup restore -q --salvage damaged r
    assert_output --partial '$import:job: its newest record is lost'
    run -9 import 20 -S r
}

@test "a salvaged link copies again what its damaged frame had" {
    put a 1 2
    esdb-link create l a --jq .
    esdb-link run --once
    put a 3 4
    esdb-link run --once
    spoil '"next_copy"'
    run -9 esdb-backup restore -q --salvage damaged r
    esdb-link -S r run --once
    assert_equal "$(copies r)" 'a.1 a.2 a.3 a.4'
}

@test "the torn frame of an import stays in quarantine, even if its record is gone, and is imported again" {
    put other 1 1
    import 100
    tear 1000
    run -0 esdb-verify -q --restore-quarantined torn
    assert_output --partial 'run that again'
    import 100 -S torn
    esdb-read -S torn log -R --jq .data | cmp - <(seq -f 'line-%g.' 100)
}

@test "an event comes back from quarantine once, even after retention has removed it" {
    put other 1 1
    events 100 a | esdb-append -q --atomic
    tear 1
    export ESDB_STORE=torn
    esdb-verify -q --restore-quarantined
    [ "$(esdb-read a --count)" -gt 90 ]
    esdb-scavenge -q --no-require-snapshot --keep 1 a
    compact
    run -0 esdb-verify -q --restore-quarantined
    assert_output --partial '0 events restored'
    assert_equal "$(esdb-read a --count)" 1
}

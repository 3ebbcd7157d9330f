#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # programs of jq; variables of bats and of the libraries
# A saved state that depends on the time zone does not continue under another one.
load ../lib/load
load ../lib/http

teardown() { stop_server; }

BERLIN=CET-1CEST,M3.5.0,M10.5.0/3
HOURS='. + [$event.data | strflocaltime("%H")]'

# Noon in UTC on a day in July.
put() { esdb-append -q --json -t Seen a <<<1719835200; }
hours() { esdb-fold a --reduce "$HOURS" "$@"; }
cut_before() { esdb-scavenge -q --no-require-snapshot --before-version "$1" a; }
kind() { esdb-snapshot list a | jq -sr 'max_by(.position).metadata.fold'; }

# gives OUTPUT COMMAND...: the command succeeds without a message.
gives() {
    run -0 "${@:2}"
    assert_output "$1"
}

@test "in another zone, a fold starts from the first event, or is refused and can keep its state" {
    put
    TZ=$BERLIN hours --save-snapshot
    put
    gives '["12","12"]' hours
    cut_before 1
    run -9 hours
    assert_output --partial 'in this time zone'
    assert_output --regexp "keep-state='jq [0-9a-f]{16} zone \+0100/[0-9a-f]{8}'"
    TZ=$BERLIN gives '["14","14"]' hours
    gives '["14","12"]' hours --keep-state="$(kind)" --save-snapshot
    gives '["14","12"]' hours --strict
}

@test "a projection is refused in another zone if its program or its filter depends on that" {
    put
    local morning='.data | localtime[3] < 13' date='.data | todate | fromdate == 1719835200'
    hours --name program
    esdb-fold a --name filter --sum .data --select "$morning"
    esdb-fold a --name date --count "$date"
    put
    export TZ=$BERLIN
    run -2 hours --name program
    assert_output --partial 'program: its state was computed in another time zone'
    run -2 esdb-fold --name filter --sum .data
    run -2 esdb-fold --name date --count "$date"
    TZ=JST-9 gives 2 esdb-fold --name date --count "$date"
    gives '["12","14"]' hours --name program --keep-state
    gives '["12","14"]' hours --name program
}

@test "another name of the zone, and a program that does not depend on it, go on" {
    put
    local plain='{localtime: ($event.data | strftime("%H"))}'
    hours --save-snapshot
    hours --name p
    esdb-fold a --reduce "$plain" --save-snapshot
    cut_before 1
    TZ=GMT0 gives '["12"]' hours
    TZ=GMT0 gives '["12"]' hours --name p
    TZ=$BERLIN gives '{"localtime":"12"}' esdb-fold a --reduce "$plain"
    start_server
    gives '["12"]' hours -S "$URL"
    TZ=JST-9 run -9 hours -S "$URL"
}

@test "the states of 1.5 get the zone in which they are next saved" {
    needs_release 1.5.0 esdb-fold esdb-jq
    put
    TZ=$BERLIN "$OLD/esdb-fold" a --reduce "$HOURS" --save-snapshot
    TZ=$BERLIN "$OLD/esdb-fold" a --reduce "$HOURS" --name p
    cut_before 1
    put
    TZ=$BERLIN gives '["14","14"]' hours --save-snapshot --strict
    TZ=$BERLIN gives '["14","14"]' hours --name p --strict
    run -9 hours
    run -2 hours --name p
    gives '' cut_before 2
}

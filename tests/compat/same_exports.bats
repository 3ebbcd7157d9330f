#!/usr/bin/env bats
# esdb-read prints the same tables and messages, and has the same status, as 2.0.0, which is built from git.
load ../lib/load
load ../lib/http

NAMED='version,data.b,data.a,data.nested.a,data.list[0],data."a.b",data.é,data.absent,metadata.a,data_base64'

# The store is large enough for threads to read most of it, and its last event brings a column.
setup() {
    needs_release 2.0.0 esdb-read
    esdb_setup
    new_store store --durability none --segment-size 3M 2>/dev/null
    python3 "$REPO/tests/compat/export_events.py" 12000 "$SEED" >input
    esdb-append -q <input
    esdb-append -q s -t T -d late=1
}

# same STATUS ARGUMENT...: with one thread and with four.
same() {
    local status=0 threads
    "$OLD/esdb-read" "${@:2}" >expected 2>expected-messages || status=$?
    assert_equal "$status" "$1"
    for threads in 1 4; do
        status=0
        esdb-read "${@:2}" --threads "$threads" >printed 2>messages || status=$?
        assert_equal "$(<messages)" "$(<expected-messages)"
        assert_equal "$status" "$1"
        cmp printed expected
    done
}

@test "2.0.0: named fields are the same in CSV, TSV and JSON" {
    same 0 --all --output csv
    same 0 s --fields "$NAMED" --output csv
    same 0 --all --fields "$NAMED" --output tsv --exact
    same 0 --all --fields data.a --output csv
    same 0 s --fields "time,event_type,data,$NAMED"
    same 0 --all --fields data.a -0
    same 0 --all --fields data.a --color=always
}

@test "2.0.0: the columns of data[] are the same" {
    same 0 --all --fields 'data[]' --output csv
    assert_regex "$(grep -a -m 1 late printed | tr -d '\0')" ',data\.late$'
    same 0 s -r --fields 'data[],metadata[]' --output tsv --exact
    same 0 s t --fields 'data.a,data[],data.nested[],data,data."a.b"' --output csv
    same 0 s --fields 'data.absent[]' --output csv
    same 0 s -n 100 --fields 'data[]' --output csv
    esdb-stream truncate s --before 8000 >/dev/null
    same 0 --all --fields 'data[]' --output csv
}

@test "2.0.0: logged times are the same, also where a line inherits its time" {
    seq 20000 | awk '{ if ($1 % 3) printf "2026-03-01T10:%02d:%02dZ ", $1 / 600, $1 / 10 % 60; print "some text" }' |
        esdb-append -q log --lines -t Line
    same 0 log --log-time .data --fields time,data --output csv
    same 0 log --log-time .data --fields time,data
}

@test "2.0.0: a table by address is the same" {
    start_server
    "$OLD/esdb-read" s --fields 'time,data.a,data[]' --output csv >expected
    esdb-read -S "$URL" s --fields 'time,data.a,data[]' --output csv >printed
    cmp printed expected
}

@test "2.0.0: rows that are too long or too wide for the threads are the same" {
    jq -nc '{event_type: "T", data: {a: ("\"x" * 300000)}}' | esdb-append -q s
    same 0 s --fields "data,data[],$NAMED" --output csv
    same 0 s --fields "data,$NAMED"
    jq -nc '{event_type: "T", data: ([range(2500) | {key: "k\(.)", value: .}] | from_entries)}' | esdb-append -q s
    same 0 s --fields 'data[]' --output csv
}

@test "2.0.0: exports fail in the same way" {
    same 4 s absent --fields 'data[]' --output csv
    same 2 s --fields 'data[]'
    same 2 s --fields 'version[]' --output csv
    same 2 s --fields data.a,data.a --output csv
    same 2 s --output csv -0
    same 2 s --fields date --output csv

    jq -nc '{event_type: "T", data: ([range(10001) | {key: "k\(.)", value: .}] | from_entries)}' | esdb-append -q wide
    same 8 --all --fields 'data[]' --output csv
    local segments=(store/log/*.log)
    chmod u+w "${segments[0]}"
    printf damage | dd of="${segments[0]}" bs=1 seek=$((1500000 + RANDOM)) conv=notrunc status=none
    same 5 s t --fields 'data[]' --output csv
    same 5 --all --fields "$NAMED" --output csv
}

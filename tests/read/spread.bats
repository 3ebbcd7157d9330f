#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is of bats, $URL of start_server
# --fields data[]: a column of CSV for each field of the data.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
}

# with_data JSON...: appends an event for each.
with_data() {
    printf '{"event_type":"T","data":%s}\n' "$@" | esdb-append -q s
}

@test "a field of the last event has a column, also by address" {
    seq 20000 | sed 's/.*/{"event_type":"T","data":{"n":&}}/' | esdb-append -q s
    with_data '{"late":"=1,2","n":[1]}'
    esdb-read s --fields 'version,data[]' --output csv >table
    assert_equal "$(sed -n '1,2p;$p' table)" 'version,data.n,data.late
0,1,
20000,[1],"'\''=1,2"'
    start_server
    esdb-read -S "$URL" s --fields 'version,data[]' --output csv | cmp - table
    run -0 esdb-read s -n 1 --fields 'data[]' --output csv
    assert_output $'data.n\n1'
    run -0 esdb-read s -r -n 2 --fields 'data[]' --output csv
    assert_line --index 0 data.late,data.n
    assert_line --index 2 ,20000
}

@test "a named field has one column, however its name is written" {
    with_data '{"first name":"Ann","o":{"a":1,"b":2}}'
    run -0 esdb-read s --fields 'data."first name",data["o"].a,data.o[],data."o",data[]' --output csv
    assert_line --index 1 'Ann,1,2,"{""a"":1,""b"":2}"'
}

@test "values that are not objects, named fields and awkward names are all kept, once" {
    with_data '{"a.b":1,"a":{"b":2},"":3,"\u006e":4}' '"text"' '{"n":5}'
    printf '\xff' | esdb-append -q --raw -t T s
    esdb-append -q -t T --no-data s
    run -0 esdb-read s --fields 'data.n,data[],data.a[]' --output csv
    assert_output 'data.n,"data.""a.b""",data.a,"data.""""",data,data.a.b
4,1,"{""b"":2}",3,,2
,,,,text,
5,,,,,
,,,,/w==,
,,,,,'
}

@test "an empty selection has a header, and data.* is still the field with that name" {
    with_data '{"*":1,"b":2}'
    run -0 esdb-read s -t None --fields 'data[]' --output csv
    assert_output data
    run -0 esdb-read s --from 7 --fields 'version,data[]' --output csv
    assert_output version
    run -0 esdb-read s --fields 'data.*' --output csv
    assert_output $'data.*\n1'
}

@test "archived events count, and a warning counts each event once" {
    with_data '{"old":1}' '{"at":"2020-01-01T00:00:00Z"}'
    run_split esdb-read s --log-time .data.at --since 2019-01-01 --fields 'data[]' --output csv
    assert_regex "$stderr" 'left out 1 event '
    esdb-scavenge -q --archive --before-version 1 --no-require-snapshot s
    run -0 esdb-read s --with-archive --fields 'data[]' --output csv
    assert_output $'data.old,data.at\n1,\n,2020-01-01T00:00:00Z'
}

@test "too many columns, and a field that only the second pass sees, are errors" {
    seq 10001 | sed 's/.*/{"event_type":"T","data":{"k&":1}}/' | esdb-append -q s
    run_split esdb-read s --fields 'data[]' --output csv
    assert_equal "$status $output" '8 '
    assert_regex "$stderr" 'position 10000: the table would have more than 10000 columns'
    # Each pass selects another half.
    run_split esdb-read s --to 499 --select '(now * 1e6 | floor) % 2 == 0' --fields 'data[]' --output csv
    assert_equal "$status" 9
    assert_regex "$stderr" 'the header has no column for a field of this event'
}

@test "other formats, tools and fields refuse it" {
    run -2 esdb-read s --fields 'data[]'
    assert_line 'esdb-read: --fields: [] requires --output csv or tsv'
    run -2 esdb-tail s --until-end --fields 'data[]' --output csv
    assert_output --partial 'only esdb-read takes []'
    run -2 esdb-read s --fields 'time[]' --output csv
    assert_output --partial 'only data and metadata have members'
}

@test "several spread fields without members have a header, and --parse warns once" {
    printf '%s\n' a=1 other | esdb-append -q --lines -t T s
    run -0 esdb-read s -t None --fields 'data[],metadata[]' --output csv
    assert_output data
    run_split esdb-read s --parse logfmt --fields 'data[]' --output csv
    assert_equal "$(grep -c 'did not match' <<<"$stderr")" 1
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in jq programs
# Counting by jq expressions, and the help that people get with text logs.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
    printf '2020-03-05T10:00:00 %s\n' 'a 5' 'b -' 'a 7' | esdb-append -q --lines -t Line app
}

@test "keys and sums may be expressions" {
    run -0 esdb-read app --log-time .data --count-by 'day,.data|split(" ")[1]' --sum '.data|split(" ")[2]|tonumber?'
    assert_output '{"day":"2020-03-05","key2":"a","count":2,"sum":12}
{"day":"2020-03-05","key2":"b","count":1,"sum":0}'
    run -0 esdb-read app --count-by '(null,[1]),"\(1,1),\""' --sum .version
    assert_output '{"key1":[1],"key2":"1,\"","count":6,"sum":6}
{"key1":null,"key2":"1,\"","count":6,"sum":6}'
}

@test "failures are reported, and the other events keep their own keys in every batch" {
    seq 0 11999 | sed 's/^7$/x/' | esdb-append -q --lines -t Line many
    run -8 esdb-read many --count-by '(.data|tonumber) == .version' --sum .version
    assert_line '{"key1":true,"count":11999,"sum":71993993}'
    assert_output --partial 'left out 1 event on which an expression failed (first at position 10:'
    run -8 esdb-read app --count-by type --sum '.data|split(" ")[2]'
    assert_output --partial 'position 0: --sum gives no number'
    run -2 esdb-read app --count-by '.data|split('
    run -2 esdb-read app --count-by .status
    run -8 esdb-read app --count-by '(1,2)' --sum '(3,4)'
    assert_output --partial 'cannot be paired'
    run -2 esdb-read app --count-by 'day, type'
}

@test "expressions get their arguments, also on a server" {
    needs_built esdb-httpd
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -0 esdb-read -S "$store" app --arg x a --argjson n 2 --select '.version < $n' --count-by '$x' --sum '$n'
        assert_output '{"key1":"a","count":2,"sum":4}'
    done
    expect 200 GET '/events?count-by=$x&arg=x%3Da'
    assert_output '{"key1":"a","count":3}'
}

@test "tables, CSV and a terminal show the log's time" {
    for format in table csv; do
        run -0 esdb-read app --log-time .data --output "$format"
        assert_output --partial 2020-03-05T10:00:00.000000
    done
    PAGER='cat' run -0 script -qec 'esdb-read app --log-time .data' /dev/null </dev/null
    run -2 esdb-read app --log-time .data --count-by type --output csv
}

@test "--jq gets the log's time, natively, through libjq and in a large scan" {
    seq 60000 | sed 's/^/2020-03-05T10:00:00 /' | esdb-append -q --lines -t Line many
    esdb-read --all --log-time .data --jq '.epoch_us / 1e6' >seconds
    esdb-read app --log-time .data --jq '.epoch_us / 1e6 | trunc' >>seconds
    assert_equal "$(uniq -c seconds | xargs)" '60006 1583402400'
}

@test "slips with text logs get hints, whose advice works" {
    run -0 esdb-read app --explain --grep 'a|b'
    assert_output --partial 'hint: --grep finds plain text'
    run -0 esdb-read app --select '.data | tostring | test("a|b")' --count
    assert_output 3
    run -0 esdb-read app --explain --count-by .data.status
    assert_output --partial 'hint: the data of the first event is text'
    for bound in --since --until; do
        run -0 esdb-read app --explain "$bound" 2020-03-06
        assert_output --partial "hint: $bound is before the first event"
        run -0 esdb-read app --explain "$bound" 2020-03-06 --log-time .data
        refute_output --partial hint:
    done
    run -0 esdb-read app --grep 'a|b' --until 2020-03-06
    assert_output ''
}

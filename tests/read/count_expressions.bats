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
    assert_output --partial 'add -E'
    run -0 esdb-read app --grep 'a|b' -E --count
    assert_output 3
    printf 'caf\351\n' | esdb-append -q --lines -t Line latin
    run -8 esdb-read latin --select '.data | test("a|b")' --count
    run -0 esdb-read app latin --select '.data // (.data_base64 | @base64d) | test("a|b")' --count
    assert_output 4
    run -0 esdb-read app --explain --count-by .data.status
    assert_output --partial 'hint: the data of the first event is text'
    for bound in --since --until; do
        run -9 esdb-read app --explain "$bound" 2020-03-06
        assert_output --partial "warning: $bound is before the first event"
        run -0 esdb-read app --explain "$bound" 2020-03-06 --log-time .data
        refute_output --partial hint:
    done
    run -0 esdb-read app --grep 'a|b' --until 2020-03-06
    assert_output ''
}

# counted THREADS KEYS SUM: the output, the messages and the status.
counted() {
    local status=0
    esdb-read --all --threads "$1" --count-by "$2" --sum "$3" 2>&1 || status=$?
    echo "status $status"
}

# as_libjq KEYS SUM: `def` has no native form, so with it libjq gets every event.
as_libjq() {
    local wanted
    wanted=$(counted 1 "$1" "def f: .; $2")
    assert_equal "$(counted 1 "$1" "$2")" "$wanted"
    assert_equal "$(counted 8 "$1" "$2")" "$wanted"
}

@test "native keys and sums give the groups and reports of libjq, on one thread and on several" {
    awk -v seed="$SEED" 'BEGIN { srand(seed % 1000000); n = split("a|aa|aaa|\\\"q\\\"|\\u00e4|ä|\\\\|\\t||x::y", word, "|")
        for (i = 0; i < 4000; i++) {
            line = ""
            for (j = int(rand() * 5); j > 0; j--)
                line = line word[int(rand() * n) + 1] (j > 1 ? " " : "")
            printf "{\"stream_id\":\"s\",\"event_type\":\"T%d\",\"data\":{\"line\":%s,", i % 2, rand() < 0.002 ? 7 : "\"" line "\""
            printf "\"n\":%d.50,\"tags\":[%s],\"pad\":\"%0400d\"}}\n", i % 7, substr("1,2,2", 1, i % 4 * 2 - 1), 0
        } }' | esdb-append -q --batch 50
    as_libjq '.data.line | split(" ")[2]' '.data.n + 0'
    as_libjq 'type,(.data.line | split("aa") | last),(.data.line | split("::"))[-2]' '(.data.n)'
    as_libjq '.data.tags[],(.data.n, .data.tags[]),day' '(.version)'
    as_libjq '.data.line | split("ä") | .[1] | length' '.data.tags[]'
    as_libjq '.data.tags[]?' '.data.tags[]?'
    as_libjq '(.event_type)' 'if .position == 3900 then "x" else 1 end'
    as_libjq '(.event_type)' 'if .position > 3900 then 1e60 else 1 end'
}

@test "--jq gets the log's time in threads, also behind an event that needs libjq" {
    seq 30000 | sed 's/^/2020-03-05T10:00:00 /; s/ 2.000$/ +5/' | esdb-append -q --batch 100 --lines -t Line many
    for threads in 1 8; do
        esdb-read --all --threads "$threads" --log-time .data \
            --jq '(.data[20:] | tonumber? // 0) as $n | .epoch_us' >logged
        assert_equal "$(uniq -c logged | xargs)" '30003 1583402400000000'
    done
}

@test "no hint says that an archived day is before the first event" {
    new_store archived
    echo '{"time":"2023-03-01T10:00:00Z"}' | esdb-append -q -t Line --map time=.time web
    echo '{}' | esdb-append -q -t Line web
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot web
    run -0 esdb-read web --explain --until 2023-03-02T00:00:00Z
    refute_output --partial 'before the first event'
    run -0 esdb-read web --explain --until 2022-03-02T00:00:00Z
    assert_output --partial 'before the first event'
}

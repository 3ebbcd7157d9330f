#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # jq programs; $stderr is set by run_split
# Ordinary questions to esdb-read and esdb-fold get the right answer, a refusal or a warning.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
}

# put STREAM DATA…: an event for each.
put() {
    printf '{"event_type":"T","data":%s}\n' "${@:2}" | esdb-append -q "$1"
}

at_terminal() {
    script -qec "$1" /dev/null </dev/null | tr -d '\r'
}

# answers OUTPUT COMMAND…: the command succeeds without a message.
answers() {
    run_split "${@:2}"
    assert_equal "$status: $output, messages: $stderr" "0: $1, messages: "
}

# warns OUTPUT TEXT COMMAND…
warns() {
    run_split "${@:3}"
    assert_equal "$status: $output" "0: $1"
    assert_regex "$stderr" "$2"
}

# ---- jq ----

@test "a failure of --select behind the last event that is needed does not count" {
    local select='.data.msg | test("timed? ?out")'
    put a '{"msg":"timeout"}' '{}' '{"msg":"time out"}' '{}'
    answers '' esdb-read a --any --select "$select"
    answers 0 esdb-read a --first --select "$select" --jq .version
    run_split esdb-read a -n 2 --select "$select" --jq .version
    assert_equal "$status: $output" $'8: 0\n2'
    assert_regex "$stderr" 'failed on 1 event \(first at position 1'
}

@test "fields that look like exponents do not cut short the beginning of a program" {
    jq -nc 'range(3000) | {data: (([range(1; 12) | {"e\(.)": []}] | add) + {e12: [{ok: true, name: "n\(.)"}]})}' |
        esdb-append -q -t T a
    esdb-read a --jq ".data | $(printf '.e%s[], ' {1..11}).e12[] | select(.ok) | .name | @uri" >got
    assert_equal "$(wc -l <got)" 3000
}

# libjq 1.6 aborts on the third time, and later versions fail.
put_times() {
    put a '{"at":1700000001}' '{"at":1700000002}' '{"at":1700000003000000000}' '{"at":1700000004}'
}

@test "an event on which libjq crashes is one failed event for --select and --jq" {
    put_times
    run_split esdb-read a --select '.data.at | todate >= "2023"' --jq .version
    assert_equal "$status: $output" $'8: 0\n1\n3'
    assert_regex "$stderr" 'failed on 1 event \(first at position 2'
    run_split esdb-read a --arg year 2023 --jq '.data.at | todate | startswith($year)'
    assert_equal "$status: $output" $'8: true\ntrue\ntrue'
    assert_regex "$stderr" 'position 2'
}

@test "an event on which libjq crashes is one failed event for a fold" {
    put_times
    run_split esdb-fold a --reduce '. + [$event.data.at | todate[-2:]]'
    assert_equal "$status: $output" '8: '
    assert_regex "$stderr" 'version 2 \(position 2\)'
    run_split esdb-fold a --skip-invalid --count '.data.at | todate >= "2023"'
    assert_equal "$status: $output" '8: 3'
    assert_regex "$stderr" 'position 2'
    put b 1 2 3
    run_split esdb-fold b --skip-invalid --init 0 --reduce '. + (if $event.data == 2 then 1e18 else 0 end | todate | length)'
    assert_equal "$status: $output" '8: 40'
    assert_regex "$stderr" 'b: version 1 '
}

@test "a subscription gets past an event on which libjq crashes" {
    put_times
    for _ in 1 2; do
        esdb-tail a --name report --from start --once --select '.data.at | todate >= "2023"' --jq .version >>got 2>>messages || true
    done
    assert_equal "$(xargs <got)" '0 1 3'
    assert_file_contains messages 'position 2'
}

@test "a crash among many events loses and repeats none" {
    jq -nc 'range(20000) | {data: {n: ., at: (if . % 7000 == 6999 then 1e18 else 1700000000 end)}}' | esdb-append -q -t T a
    run_split esdb-read a --select '.data.at | todate' --jq '.data | (if .n == 100 then 1e18 else .at end | todate) as $t | .n'
    assert_equal "$status" 8
    seq 0 19999 | grep -vxE '100|6999|13999' | cmp - <(echo "$output")
}

@test "--jq fails if libjq rounds a number" {
    put a '{"n":1}' '{"n":2,"id":612345678901234567}' '{"n":3,"id":612345678901234569}'
    answers $'1\n2\n3' esdb-read a --jq .data.n
    answers '"612345678901234567"' esdb-read a -n 1 --jq '"612345678901234567" | @uri'
    run_split esdb-read a --jq 'def f: .; .data.id // empty'
    [[ $output != 612345678901234567* ]] || skip 'this libjq keeps the digits'
    assert_failure 9
    assert_equal "${stderr%%$'\n'*}" "esdb-read: warning: the result may be inexact (if that is fine, end the program with the comment \"# may round\"): jq rounds numbers from 2^53 on, such as ${lines[0]} in the output for position 1 [rounded-number]"
}

# ---- options ----

@test "--as-of refuses a Unix time that it would take for a position" {
    put a '{"n":1}'
    run_split esdb-fold a --as-of 1700000000
    assert_message 2 'esdb-fold: --as-of: the store has no position 1700000000; for a time in seconds since 1970, write @1700000000'
    run_split esdb-read a --as-of 1700000000000
    assert_message 2 'esdb-read: --as-of: the store has no position 1700000000000; for a time in seconds since 1970, write @SECONDS'
    answers 1 esdb-read a --as-of pos:1700000000 --count
    answers 1 esdb-read a --as-of 99 --count
    start_server
    expect 400 GET '/streams/a?as-of=1700000000'
    run -2 esdb-read -S "$URL" a --as-of 1700000000
}

@test "--output data gives a binary file back as it was, and ends lines" {
    printf '\x89IMG\x00\x01\xfe\xff' >picture
    esdb-append -q --raw -t P --content-type image/png pictures <picture
    esdb-read pictures --output data | cmp - picture
    esdb-read pictures --output data -0 | cmp - <(cat picture && printf '\0')
    printf 'caf\xe9\ntea\n' >log
    esdb-append -q --lines -t L plain <log
    esdb-append -q --lines -t L --content-type text/x-log typed <log
    esdb-read plain --output data | cmp - log
    esdb-read typed --output data | cmp - log
    for type in application/xml 'application/atom+xml; charset=latin1' application/x-ndjson application/yaml; do
        esdb-append -q --lines -t L --content-type "$type" "$type" <log
        esdb-read "$type" --output data | cmp - <(printf 'caf\xe9\n"tea"\n')
    done
    start_server
    esdb-read -S "$URL" pictures --output data | cmp - picture
}

@test "--ignore-case covers letters whose cases differ in length" {
    printf '%s\n' İSTANBUL GROẞ 'Ⱥ ⱥ' "$(printf 'K%.0s' {1..3000})groß" | esdb-append -q --lines -t L a
    answers 0 esdb-read a -i --grep İstanbul --jq .version
    answers $'1\n3' esdb-read a -i --grep groß --jq .version
    answers 2 esdb-read a -i --grep 'ⱥ Ⱥ' --jq .version
}

# ---- folds ----

@test "a reducer is refused a large number only if it can read it" {
    put a '{"ms":5}' '{"ms":7,"cursor":612345678901234567}' '{"ms":1}'
    answers 13 esdb-fold a --init 0 --reduce '. + $event.data.ms'
    for program in '$event.data.cursor | tostring' '$event.data | tojson' '$event | tojson'; do
        run_split esdb-fold a --reduce "$program"
        assert_message 8 'esdb-fold: a: version 1 (position 1): jq would round the number 612345678901234567'
    done
}

@test "the version of a sum, a count and statistics includes erased events" {
    put a '{"n":1}'
    echo '{"event_id":"note","event_type":"Noted"}' | esdb-append -q a
    esdb-scavenge -q --erase note
    for kind in --sum=.data.n --count=true --stats; do
        assert_equal "$(esdb-fold --per-stream a "$kind" | jq .version)" 1
    done
}

# refuses TEXT COMMAND…
refuses() {
    run_split "${@:2}"
    assert_equal "$status: $output" '9: '
    assert_regex "$stderr" "$1"
}

ledger() {
    printf '{"event_type":"T","epoch_us":%s000000,"data":{"n":%s,"at":%s}}\n' \
        1700000000 100 1700000000 1700000010 -90 1700000010 1700000020 5 1700000020 | esdb-append -q --preserve account-a
    put other '{"n":1}'
    esdb-scavenge -q --no-require-snapshot --before-version 2 account-a
}

@test "a fold without snapshots is refused if its range reaches events that retention has removed" {
    local removed='account-a: retention has removed events in the selected range'
    ledger
    refuses "$removed.*--no-warn removed-events" esdb-fold account-a --sum .data.n
    refuses "$removed" esdb-fold --all --count true
    refuses "$removed" esdb-fold account-a -t T --reduce '. + $event.data.n'
    refuses "$removed" esdb-fold account-a --sum .data.n --since @1700000010
    answers 5 esdb-fold account-a --sum .data.n --since @1700000011
    answers 5 esdb-fold account-a --sum .data.n --since @1700000011 --log-time .data.at
    answers 1 esdb-fold other --sum .data.n
    answers 5 esdb-fold account-a -t T --reduce '. + $event.data.n' --no-snapshot
    start_server
    refuses "$removed" esdb-fold -S "$URL" account-a --sum .data.n
    expect 409 GET '/state/account-a?sum=.data.n'
}

@test "archives do not make up for events that were removed without one, and deleted events are not missed" {
    ledger
    refuses 'retention has removed .*\(--since' esdb-fold account-a --sum .data.n --with-archive
    esdb-stream delete account-a
    put account-a '{"n":7}'
    answers 7 esdb-fold account-a --sum .data.n
}

# ---- at a terminal ----

@test "a terminal gets the nearest stream, category or type for a misspelt one" {
    esdb-append -q -t OrderPlaced --no-data order-1
    esdb-append -q -t OrderPaid --no-data "ann's cart"
    run at_terminal 'esdb-read ordr-1'
    assert_line 'esdb-read: hint: did you mean order-1?'
    run at_terminal "esdb-fold 'anns cart'"
    assert_line "esdb-fold: hint: did you mean 'ann'\\''s cart'?"
    run at_terminal "esdb-read 'orders-*'"
    assert_output "esdb-read: hint: did you mean 'order-*'?"
    run at_terminal 'esdb-read --all -t orderplaced'
    assert_output 'esdb-read: hint: no event has the type orderplaced; did you mean OrderPlaced?'
    run at_terminal 'esdb-fold --all -t OrderPayed --count true'
    assert_line 'esdb-fold: hint: no event has the type OrderPayed; did you mean OrderPaid?'
}

@test "nothing is suggested for another number, a type that exists, or a script" {
    esdb-append -q -t Step1 --no-data order-1
    esdb-append -q -t Step2 --no-data order-2
    run at_terminal "esdb-read order-3; esdb-read order-1 -t Step2; esdb-read 'order-*' --grep tea; esdb-read order-1 -t Shipped"
    assert_output 'esdb-read: order-3: no such stream'
    run_split esdb-read ordr-1
    assert_message 4 'esdb-read: ordr-1: no such stream'
    answers '' esdb-read --all -t step1
}

# ---- advice ----

@test "a fold with a filter cannot tell whether removed events would have passed it, except by their types" {
    ledger
    esdb-append -q -t Sale -d n=7 sales
    refuses 'may be incomplete.*--no-warn removed-events' esdb-fold --all --select '.data.n == 7' --sum .data.n
    answers 7 esdb-fold --all --select '.data.n == 7' --sum .data.n --no-snapshot
    answers 7 esdb-fold --all -t Sale --sum .data.n
    answers 7 esdb-fold sales -t Sale --sum .data.n
}

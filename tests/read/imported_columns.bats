#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # variables of jq and amounts in dollars; run sets stderr
# Questions about a table as people have it: odd names of columns, amounts as text and American dates, and the slips in asking.
load ../lib/load
load ../lib/http

bank() {
    export TZ=UTC
    printf '{"event_type":"Row","epoch_us":1709632800000000,"data":%s}\n' \
        '{"Payment Kind":"card","Order #":1,"n":5,"n-1":20,"@timestamp":"2024-03-04","Due Date":"03/04/2024"}' \
        '{"Payment Kind":"cash","Order #":2,"n":7,"n-1":10,"@timestamp":"2024-03-25","Due Date":"03/25/2024"}' |
        esdb-append -q --preserve bank
}

answers() {
    run -0 esdb-read "${@:2}" --strict
    assert_output "$1"
}

# says STATUS TEXT COMMAND...
says() {
    run "-$1" "${@:3}"
    assert_output --partial -- "$2"
}

at_terminal() {
    NO_COLOR=1 script -qec "${*@Q} >/dev/null" /dev/null </dev/null
}

# hints TEXT COMMAND...: only a person is told.
hints() {
    says 0 "$1" at_terminal "${@:2}"
    run -0 --separate-stderr "${@:2}" --strict
    assert_equal "$stderr" ''
}

@test "all options name a field in the same way, also by address and over HTTP" {
    bank
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        answers '{"data.Order #":1,"data.Payment Kind":"card","count":1,"sum":20}' \
            -S "$store" bank --count-by 'data.Order #,data.Payment Kind' --sum data.n-1 --top 1
        answers '{"data.n-1":10}' -S "$store" bank --top 1 --top-by 'data.Order #' --fields data.n-1
        answers 1 -S "$store" bank --log-time data.@timestamp --since 2024-03-20 --count
        says 0 30 esdb-fold -S "$store" bank --sum data.n-1
    done
    says 0 '"data.Payment Kind":"cash"' curl -sf "$URL/streams/bank?count-by=data.Payment%20Kind"
    says 0 30 curl -sf "$URL/state/bank?sum=data.n-1"
    echo 't-1=2024-03-05 user-agent=curl' | esdb-append -q --lines -t Line log
    answers '{"day":"2024-03-05","count":1}' log --parse logfmt --log-time .data.t-1 --count-by day
    answers '{"data.user-agent":"curl","count":1}' log --parse logfmt --count-by data.user-agent
}

@test "an expression is never taken for a name, and a name that is taken for jq gets advice" {
    bank
    answers '{"count":2,"sum":10}' bank --sum .data.n-1
    says 2 "write 'data.Payment Kind'" esdb-read bank --count-by '.data.Payment Kind'
    says 8 'write data.content-type' esdb-read bank --count-by .data.content-type
    says 2 'in quotes' esdb-read bank --sum 'data.n * 2'
    says 2 'read as jq' esdb-read bank --sum data.n/data.n
    says 2 'cannot compute' esdb-fold bank --sum .data.n/1000
    says 2 'cannot compute' esdb-read bank --log-time '.data.t | todate' --count-by day
}

@test "--top-by ranks by an expression as a stable sort does, with and without libjq" {
    jq -nc 'range(4500) | {event_type: "A", data: {n: (. * 7919 % 101)}}' | esdb-append -q s
    esdb-read s | jq -s 'sort_by(.data.n)[:60][].version' >expected
    start_server
    for program in '-.data.n' '-999, null, .data.n * $k' 'def f: -.; .data.n | f | cbrt'; do
        esdb-read s -S "$URL" --top 60 --top-by "$program" --argjson k -1 --jq .version --strict | diff expected -
    done
    answers '' s -n 9 --top 1 --top-by '.data.n | select(. < 0)' --jq-timeout 9s
    says 8 '--top-by: left out 1 event on which' \
        esdb-read s -n 3 --top 1 --top-by 'if .version == 1 then error("no") else .version end' --fields version
    assert_line '{"version":2}'
    run -2 esdb-read s --top 1 --top-by '1)],[(2'
    run -2 esdb-read s --top 1 --top-by 5
}

# amounts STREAM TEXT...: these, and a number, an empty cell and null.
amounts() {
    printf '%s\n' "${@:2}" | jq -Rnc 'inputs, 0.5, "", null | {event_type: "Row", data: {"Net Sum": .}}' | esdb-append -q "$1"
}

@test "a value that is not a number is shown, with the decimal mark that would read it" {
    amounts german -7,80
    amounts american 1,250.00
    amounts unclear 1,250
    amounts dates 05.03.2024
    advice='"-7,80"; import the table with esdb-append --decimal-mark ,'
    says 8 "$advice" esdb-read german --mean 'data.Net Sum'
    says 8 "$advice" esdb-read german --sum '.data[]'
    says 8 "$advice" esdb-fold german --sum 'data.Net Sum'
    says 9 "$advice" esdb-read german --top 1 --top-by 'data.Net Sum'
    says 8 'esdb-append --decimal-mark .' esdb-read american --sum 'data.Net Sum'
    says 8 'or else' esdb-read unclear --sum 'data.Net Sum'
    run -8 esdb-read dates --sum 'data.Net Sum'
    assert_output 'esdb-read: dates: version 0: data.Net Sum is not a number: "05.03.2024"'
}

@test "the recipe for a currency gives the right sum, or fails" {
    follow_recipe() {
        amounts "$@"
        esdb-read "$1" --sum 'data.Net Sum' 2>message || esdb-read "$1" --sum "$(sed "s/.*expression '//; s/'.*//" message)"
    }
    says 0 '"sum":1242.7}' follow_recipe dollars '$1,250' '-$7.80'
    says 0 '"sum":1242.7}' follow_recipe euros $'-7,80\302\240€' '1.250,00 €'
    says 0 '"sum":1242.7}' follow_recipe francs "CHF 1'250.00" 'CHF -7.80'
    says 0 '"sum":1250.5}' follow_recipe curly $'1\342\200\231250.00 CHF'
    says 0 '"sum":1.5}' follow_recipe accounts '($3)' '$5.00' '−$1.00'
    says 8 'left out 1 event' follow_recipe mixed '$1.00' '£2.00'
    says 0 '"sum":1263.3}' follow_recipe unclear '5 €' '7,80 €' '1.250 €'
}

@test "--log-time names the orders that fit the dates" {
    bank
    says 9 "give it 'MDY data.Due Date' [unreadable-times]" esdb-read bank --log-time 'data.Due Date' --count-by month
    says 9 "'DMY data.Due Date' or 'MDY data.Due Date' [" esdb-read bank --to 0 --log-time 'data.Due Date' --count-by month
    answers '{"month":"2024-03","count":2}' bank --log-time 'MDY data.Due Date' --count-by month
    answers '{"month":"2024-03","count":2}' bank --log-time 'data.Due Date' --log-time data.@timestamp --count-by month
    run -9 esdb-read bank --log-time 'data.Payment Kind' --count-by month
    refute_output --partial order
}

@test "--to DAY has the doubts of --until DAY" {
    bank
    day=2024-03-05
    says 9 "--to ${day}T23:59:59.999999 includes" esdb-read bank --from $day --to $day --strict
    says 9 "--to ${day}T" esdb-read bank --since $day --to $day --strict
    says 9 "--until ${day}T" esdb-read bank --from $day --until $day --strict
    says 9 "--to ${day}T" esdb-read bank --from $day --to $day --log-time data.@timestamp --until 2024-03-04 --strict
    answers 2 bank --from $day --to ${day}T23:59:59.999999 -c
    answers 0 bank --from 2024-03-06 --to 2024-03-06 -c
    says 9 "--to ${day}T" esdb-read bank --from $day --to $day
    hints "--to $day ends at 00:00" esdb-read bank --to $day
    hints '--to is before the first event' esdb-read bank --to 2020-01-01
}

@test "a person hears of an absent key, and of a limit that cuts a count" {
    bank
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        hints 'has a value for data.N;' esdb-read -S "$store" bank --count-by data.n,data.N
        hints 'use --top N' esdb-read -S "$store" bank --count-by type -n 1
    done
    hints 'were not ranked' esdb-read bank --top 1 --top-by data.n -r -n 1
    assert_silent at_terminal esdb-read bank --count-by data.n -n 2
    assert_silent at_terminal esdb-read bank --count -r -n 2
}

@test "a strict request doubts a range from a day to the same day" {
    bank
    start_server
    says 0 'to=2024-03-05T23:59:59.999999 includes' curl -si "$URL/streams/bank?from=2024-03-05&to=2024-03-05&strict"
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # programs of jq; variables of one test; $stderr is of bats
# Terminal output, the pager, and options familiar from other tools. Pipes get JSON, always.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# at_terminal COLUMNS COMMAND: what the command shows on a terminal of that width.
at_terminal() {
    script -qec "stty cols $1; $2" /dev/null </dev/null | tr -d '\r'
}

two_orders() {
    esdb-append -q --preserve <<'END'
{"stream_id":"order-1","event_type":"OrderPlaced","epoch_us":1700000000000001,"data":{"total":12,"note":"ソフトウェア開発者のための長い説明文です"}}
{"stream_id":"order-7f3a2b1c-1111-2222-3333-123456789012","event_type":"OrderPaid","epoch_us":1700000001000000,"data":{"by":"a\u001b[31mnn"}}
END
}

@test "columns stay aligned after emoji, Thai vowel signs and half-width katakana" {
    for name in plain-name done-✅ ที่นี่ ｱｲｳ; do esdb-append -q -t Marker -d n=1 "$name"; done
    run -0 at_terminal 80 'esdb-read --all --output table --fields stream_id,event_type --color=never --no-pager'
    assert_line 'plain-name  Marker'
    assert_line 'done-✅     Marker'
    assert_line 'ที่นี่          Marker'
    assert_line 'ｱｲｳ         Marker'
}

@test "a terminal shows position, time, stream, version, type and data, fitted to the width" {
    two_orders
    export NO_COLOR=1 PAGER=cat TZ=Asia/Kolkata
    run at_terminal 80 'esdb-read --all'
    assert_output 'pos  time                 stream                version  type         data
  0  2023-11-15 03:43:20  order-1                     0  OrderPlaced  {"total":…
  1  2023-11-15 03:43:21  order-7f3a2b1c-1111…        0  OrderPaid    {"by":"a\…'
    # A wide character takes two columns.
    run at_terminal 108 'esdb-read --all'
    assert_line --index 1 --partial '"note":"ソフ'
    assert_line --index 2 --partial '{"by":"a\u001b[31mnn"}'
    run python3 -c 'import sys, unicodedata
for line in sys.stdin: print(sum(2 if unicodedata.east_asian_width(c) == "W" else 1 for c in line.rstrip("\n")))' <<<"${lines[1]}"
    assert [ "$output" -ge 107 ]
    assert [ "$output" -le 108 ]
    run at_terminal 80 'esdb-tail --all --until-end'
    assert_line --index 0 --regexp '^pos +time +stream +version +type +data$'
    assert_line --index 1 --partial '0  2023-11-15 03:43:20  order-1 '
}

@test "--json, --fields and pipes give JSON at a terminal as well" {
    two_orders
    export NO_COLOR=1 PAGER='sed s/^/paged:/'
    for options in --json '--output json' '--no-pager --json'; do
        run at_terminal 80 "esdb-read order-1 $options"
        assert_output --regexp '^\{"position":0,"stream_id":"order-1",'
    done
    run at_terminal 80 'esdb-read order-1 --fields version'
    assert_output '{"version":0}'
    run at_terminal 80 'esdb-read order-1 | cat'
    assert_output --regexp '^\{"position":0,'
    run at_terminal 80 'esdb-tail order-1 --until-end --heartbeat'
    assert_line --index 0 --regexp '^\{"position":0,'
    assert_equal "$(esdb-read order-1 --json)" "$(esdb-read order-1)"
}

@test "events at a terminal go through \$PAGER; its end ends the tool" {
    two_orders
    export NO_COLOR=1
    run at_terminal 80 "PAGER='sed s/^/paged:/' esdb-read --all"
    assert_line --index 1 --partial 'paged:  0  2023'
    run at_terminal 80 "PAGER='sed s/^/paged:/' esdb-read --all --no-pager"
    refute_output --partial paged
    run at_terminal 80 "PAGER='sed s/^/paged:/' esdb-read --all --count"
    assert_output 2
    # One that is not there is named, and the events are shown.
    run at_terminal 80 'PAGER=no-such-pager esdb-read --all'
    assert_output --partial no-such-pager
    assert_output --partial OrderPaid
    events 20000 s | esdb-append -q
    run at_terminal 80 "PAGER='head -n 1' esdb-read s; echo status \$?"
    assert_equal "${#lines[@]}" 2
    assert_line --index 1 'status 0'
}

@test "--fields time is the time as text" {
    two_orders
    run esdb-read order-1 --fields time,version
    assert_output '{"time":"2023-11-14T22:13:20.000001+00:00","version":0}'
    run esdb-read order-1 --fields typ
    assert_failure 2
    assert_line "esdb-read: --fields: there is no field 'typ'; did you mean event_type?"
}

@test "-R prints the strings of --jq without quotes" {
    two_orders
    run esdb-read --all --jq '.stream_id, .data.total, "a\tb\nc"' -n 1 -R
    assert_output "$(printf 'order-1\n12\na\tb\nc')"
    run esdb-read --all -R
    assert_failure 2
    assert_line 'esdb-read: -R needs --jq or --jq-file, or --fields with one name'
    # Who means jq's -r is told, at a terminal only.
    run at_terminal 80 "esdb-read --all --jq .version -r"
    assert_output --partial "jq's -r is -R here"
    run at_terminal 80 "esdb-read --all --jq .event_type -r -R -n 1"
    assert_output OrderPaid
    run_split esdb-read --all --jq .version -r
    assert_equal "$stderr" ''
    # shellcheck disable=SC2016
    run at_terminal 80 'esdb-read --all --jq "\"\u001b[31m\"" -R -n 1'
    assert_output '\x1b[31m'
}

@test "--until with a date alone says at a terminal that the day is not included, and its advice includes it" {
    two_orders
    run at_terminal 80 'esdb-read --all --count --until 2023-11-14'
    assert_output 'esdb-read: hint: --until 2023-11-14 ends at 00:00, so that day is not included; 2023-11-14T23:59:59.999999 includes it
0'
    run at_terminal 80 'esdb-read --all --count --until 2023-11-14T23:59:59.999999'
    assert_output 2
    run_split esdb-read --all --count --until 2023-11-14
    assert_equal "$output$stderr" 0
}

@test "a position is 5 or pos:5 for every tool" {
    events 9 s | esdb-append -q
    for at in 5 pos:5; do
        assert_equal "$(esdb-read --all --from $at --count)" 4
        assert_equal "$(esdb-read --all --to $at --count)" 6
        assert_equal "$(esdb-read --all --as-of $at --count)" 6
        assert_equal "$(esdb-read --all --wait-for $at --count)" 9
        assert_equal "$(esdb-tail --all --from $at --until-end | lines_of)" 4
        esdb-backup -q "copy-$at"
        esdb-backup restore -q --to $at "copy-$at" "restored-$at"
        assert_equal "$(esdb-read -S "./restored-$at" --all --count)" 6
    done
    # What may be a year is asked about.
    run_split esdb-read --all --as-of 2025
    assert_message 2 "esdb-read: --as-of: '2025' may be a time or a position; write 2025-01-01 or pos:2025
esdb-read: try 'esdb-read --help'"
}

@test "tail -f, -3, and words of other tools" {
    events 9 s | esdb-append -q
    assert_equal "$(esdb-tail -f -3 s --until-end --jq .version | tr '\n' ' ')" '6 7 8 '
    assert_equal "$(esdb-read -3 s --jq .version | tr '\n' ' ')" '0 1 2 '
    run esdb version
    assert_output "$(esdb --version)"
    run_split esdb ls
    assert_message 2 "esdb: unknown tool 'ls'; here that is: esdb stream list"
}

@test "\\d in a regular expression is pointed out" {
    events 1 order-7 | esdb-append -q
    run_split esdb-read --regex 'order-\d' --count
    assert_failure 9
    assert_equal "$(head -n 1 <<<"$stderr")" 'esdb-read: warning: --regex: \d is the letter d in a POSIX expression; a digit is [0-9] [doubtful-argument]'
    run_split esdb-read --regex 'order-[0-9]' --count
    assert_equal "$output$stderr" 1
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # jq programs; $stderr is set by run_split
# Answers that rest on a choice, a rounded number or hidden events come with a message.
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

# answers OUTPUT COMMAND…: the command succeeds without a message.
answers() {
    run_split "${@:2}"
    assert_equal "$status: $output, messages: $stderr" "0: $1, messages: "
}

# warns OUTPUT TEXT COMMAND…: it succeeds with one message.
warns() {
    run_split "${@:3}"
    assert_equal "$status: $output" "0: $1"
    assert_regex "$stderr" "$2"
    assert_equal "$(wc -l <<<"$stderr")" 1
}

# fails TEXT COMMAND…: with one warning, and the option that accepts it.
fails() {
    run_split "${@:2}"
    assert_equal "$status $(wc -l <<<"$stderr")" '9 2'
    assert_regex "${stderr%%$'\n'*}" "$1"
}

truncated_ledger() {
    printf '{"event_type":"T","epoch_us":%s000000,"data":{"n":%s}}\n' 1700000000 100 1700000010 -90 1700000020 5 1700000030 2 |
        esdb-append -q --preserve account
    put other '{"n":1}'
    esdb-stream truncate --before 2 account
}

TRUNCATED='account: events before version 2 were truncated'

# refuses TEXT COMMAND…: a fold prints no state, and names the option that accepts the loss.
refuses() {
    run_split "${@:2}"
    assert_equal "$status: $output" '9: '
    assert_regex "$stderr" "$1.*(--no-warn removed-events|--no-snapshot)"
}

@test "a sum is refused if its range reaches truncated events" {
    truncated_ledger
    refuses "$TRUNCATED" esdb-fold account --sum .data.n
    refuses "$TRUNCATED" esdb-fold --all --count true
    refuses "$TRUNCATED" esdb-fold account --sum .data.n --since @1700000010
    answers 7 esdb-fold account --sum .data.n --since @1700000011
    answers 0 esdb-fold account --sum .data.n --until @1600000000
    answers 17 esdb-fold account --sum .data.n --as-of 3
    answers 7 esdb-fold account --sum .data.n --no-snapshot
    answers 1 esdb-fold other --sum .data.n
    esdb-scavenge -q --all --before-version 0
    refuses "$TRUNCATED" esdb-fold account --sum .data.n
    answers 2 esdb-fold account --sum .data.n --since @1700000021
    esdb-stream delete account
    put account '{"n":3}'
    answers 3 esdb-fold account --sum .data.n
}

@test "a sum over truncated events is refused by address and over HTTP" {
    truncated_ledger
    start_server
    refuses "$TRUNCATED" esdb-fold -S "$URL" account --sum .data.n
    answers 7 esdb-fold -S "$URL" account --sum .data.n --no-snapshot
    expect 409 GET '/state/account?sum=.data.n'
    expect 200 GET '/state/account?sum=.data.n&no-snapshot=true'
    assert_equal "$(header Esdb-Message)" ''
}

@test "a projection is refused if events were removed before it folded them" {
    truncated_ledger
    refuses "$TRUNCATED" esdb-fold --name total account --sum .data.n
    answers 7 esdb-fold --name total account --sum .data.n --no-snapshot
    esdb-stream truncate --before 4 account
    answers 7 esdb-fold --name total --sum .data.n
    put account '{"n":10}' '{"n":20}'
    esdb-stream truncate --no-require-snapshot --before 5 account
    refuses 'before version 5 were truncated' esdb-fold --name total --sum .data.n
    answers 27 esdb-fold --name total --sum .data.n --no-snapshot
    put other '{"n":2}'
    esdb-scavenge -q --no-require-snapshot --before-version 1 other
    refuses 'retention has removed' esdb-fold --name late other --sum .data.n
    answers 2 esdb-fold --name meant other --sum .data.n --no-snapshot
}

@test "a projection is rebuilt when a stream in its state is deleted" {
    put a-1 '{"n":1}'
    put a-2 '{"n":2}'
    put b '{"n":4}'
    esdb-append -q -t Other --no-data a-3
    answers 3 esdb-fold --name total 'a-*' -t T --sum .data.n
    answers 3 esdb-fold --name meant 'a-*' --sum .data.n
    put a-4 '{"n":8}'
    for stream in b a-3 a-4 a-2; do esdb-stream delete "$stream"; done
    esdb-stream undelete a-2
    answers 3 esdb-fold --name total --sum .data.n
    esdb-stream delete a-1
    answers 2 esdb-fold --name total --sum .data.n
    answers 3 esdb-fold --name meant --sum .data.n --no-snapshot
}

@test "a projection is rebuilt after a deletion, also if the events that it had folded are compacted away" {
    esdb-stream set --max-count 1 --archive 'a-*'
    put a-1 '{"n":1}' '{"n":2}'
    answers 3 esdb-fold --name total 'a-*' --sum .data.n
    put a-1 '{"n":4}'
    put a-2 '{"n":8}'
    esdb-append -q -t T --no-data other
    esdb-scavenge -q
    esdb-scavenge -q --erase-selected other -t T # which compacts the active segment too
    esdb-stream delete a-1
    answers 8 esdb-fold --name total --sum .data.n
}

@test "a reducer that takes a field which events lack is refused, and saves nothing" {
    put a '{"n":1}'
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -9 esdb-fold -S "$store" a --save-snapshot --reduce 'if $event.type == "T" then . + 1 else . end'
        assert_output --partial 'write $event.event_type'
        run -9 esdb-fold -S "$store" a --name total --reduce '. + ($event.n // 0)'
        assert_output --partial 'write $event.data.n'
    done
    run -4 esdb-snapshot load a
    run -4 esdb-sub info total
    answers null esdb-fold a --reduce '$event.n' --no-warn doubtful-argument
    answers 1 esdb-fold a --reduce '$event.n // $event.data.n'
    answers 1 esdb-fold a --reduce '$event.data as $event | $event.n'
    answers 1 esdb-fold a --reduce 'reduce $event.data as $event (0; $event.n)'
    answers 1 esdb-fold a --reduce 'def f($event): $event.n; f($event.data)'
}

@test "a reducer fails on a number that is rounded between two events" {
    put a '{"n":9007199254740991}' '{"n":2}' '{"n":-9007199254740991}'
    run_split esdb-fold a --reduce '.sums[0] += $event.data.n'
    assert_equal "$status" 8
    assert_regex "$stderr" 'version 1 .*which jq rounds'
    put b '{"n":0.1}' '{"n":0.2}' '{"n":1}'
    answers 1.3 esdb-fold b --reduce '. + $event.data.n'
}

@test "a chain warns if it has to choose among events with one id" {
    echo '{"event_id":"x","event_type":"T"}' | esdb-append -q a
    echo '{"event_id":"y","event_type":"T","metadata":{"causation_id":"x"}}' | esdb-append -q b
    answers $'0\n1' esdb-trace chain y --jq .position
    echo '{"event_id":"x","event_type":"T"}' | esdb-append -q c
    warns $'0\n1' 'several events have the id x .*0 and 2' esdb-trace chain y --jq .position
    warns 0 'several events have the id x' esdb-trace chain x --jq .position
}

@test "a type with a backslash before a letter selects only itself" {
    for type in 'App\Seat' AppSeat App.Seat; do esdb-append -q -t "$type" --no-data a; done
    answers 0 esdb-read a -t 'App\Seat' --jq .position
    answers 2 esdb-read a -t 'App\.Seat' --jq .position
}

@test "--log-time fails on an abbreviation that contradicts TZ" {
    local pacific=PST8PDT,M3.2.0,M11.1.0 read=(esdb-read --log-time .data --jq '.epoch_us / 1e6')
    put a '"2024-11-03 01:30:00 PDT one"' '"2024-11-03 01:30:00 PST two"' '"Sun Nov  3 03:00:00 PST 2024 three"'
    put b '"2024-01-01 00:00:00 INFO PST"' '"2024-01-01 00:00:00 EST_5 up"' '"2024-01-01 00:00:00 +0000 PST"'
    TZ=UTC run -9 --separate-stderr "${read[@]}" a
    assert_output $'1730597400\n1730597400\n1730602800'
    assert_equal "$(grep -c 'times in P[DS]T were read as local time' <<<"$stderr")" 1
    answers $'1730622600\n1730626200\n1730631600' env TZ=$pacific "${read[@]}" a
    answers $'1704067200\n1704067200\n1704067200' env TZ=UTC "${read[@]}" b
}

@test "large integers are printed and compared exactly" {
    put a '{"id":1234567890123456789}' '{"id":1234567890123456788}' '{"id":-123456789012345678901234567890123456789}'
    answers $'1234567890123456789\n1234567890123456788\n-123456789012345678901234567890123456789' esdb-read a --jq .data.id
    answers '[{"id":1234567890123456789},"1234567890123456789"]' esdb-read a --first --jq '[.data, (.data.id | tostring)]'
    answers 1234567890123456788 esdb-tail a --from 0 --until-end --select '.data.id == 1234567890123456788' --jq .data.id
    answers 1 esdb-read a --count --select '.data.id > 1234567890123456788'
    answers 1 esdb-read a --count --select '.data.id == -123456789012345678901234567890123456789'
    answers 1 esdb-fold a --count '.data.id | tostring | endswith("88")'
    answers '{"count":3,"distinct":3}' esdb-read a --distinct '.data.id // 0'
}

@test "a large measurement is no rounded integer" {
    put a '{"n":6.02e23}'
    run -0 esdb-read a --strict --jq '.data.n * 2'
    assert_output 1.204e+24
}

@test "esdb-archive fails if --jq has rounded a number" {
    put a '{"n":9007199254740993}' '{"n":1}'
    run_split esdb-read a --first --jq 'def f: .; .data.n'
    [ "$output" = 9007199254740992 ] || skip 'this libjq keeps large numbers'
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive a
    fails 'jq rounds numbers' esdb-archive read a --jq 'def f: .; .data.n'
}

@test "a large number that libjq may read is a failure, even if no output shows it" {
    local first='such as 1234567890123456789 in the event at position 0 \[rounded-number\]$'
    put a '{"n":1,"id":1234567890123456789,"far":1e20}' '{"n":2,"id":1234567890123456787}'
    run_split esdb-read a --first --jq 'def f: .; .data.id'
    [ "$output" = 1234567890123456800 ] || skip 'this libjq keeps large numbers'
    fails "$first" esdb-read a --jq 'def f: .; [.data.id] | @csv'
    fails "$first" esdb-read a --count --select '.data.id + 0 == 1234567890123456788'
    fails "$first" esdb-fold a --count 'def f: .; .data.id | tostring | endswith("00")'
    fails 'may be inexact .*"# may round"' esdb-read a --first --jq '.data.id / 1e9 | floor | todate'
    answers '"2009-02-13T23:31:30Z"' esdb-read a --first --jq '.data.id / 1e9 | floor | todate # may round'
    answers '{"n":2}' esdb-tail a --from 1 --until-end --jq '.data | del(.id) # may round'
    answers 2 esdb-read a --count --select '.data.id > 5 # may round'
    answers 2 esdb-fold a --count 'def f: .; .data.id | tostring | endswith("00") # may round'
    answers 1 esdb-read a --count --select '[.data.n, .data.far] | @csv | startswith("1")'
}

@test "a large id stays exact beside a regular expression, also if rounding is accepted" {
    local program='select(.data.text | test("#[a-z]+")) | .data.id'
    put a '{"n":1,"id":1234567890123456789,"text":"hello #x"}'
    answers 1234567890123456789 esdb-read a --jq "$program"
    answers 1234567890123456789 esdb-read a --jq "$program # may round"
    answers 1234567890123456789 esdb-tail a --from start --until-end --jq "$program"
    answers 1 esdb-read a --count --select '(.data.text | test("#[a-z]+")) and .data.id == 1234567890123456789'
    fails rounded-number esdb-read a --jq "$program % 2"
}

@test "a harmless large number does not hide a later one that is rounded" {
    put a '{"n":3,"id":76561198012345677}' '{"n":76561198012345677,"id":1}'
    fails rounded-number esdb-read a --jq 'def f: .; [.data.id, .data.n % 2]'
}

@test "the remainder of an id of 17 digits fails with every libjq" {
    put a '{"n":3,"id":76561198012345677}'
    fails '76561198012345677 .*\[rounded-number\]' esdb-read a --count --select '.data.id % 2 == 1'
    run -9 esdb-read a --strict --jq '.data.id % 2'
    run -9 esdb-read a --strict --count-by '.data.id % 2'
    answers 76561198 esdb-read a --strict --jq '.data.id / 1000000000 | floor'
    answers 1 esdb-read a --strict --jq '.data.n % 2'
}

@test "times of 17 digits are converted and subtracted without a warning" {
    put a '{"from":13350000000123457,"to":13350000005123459}'
    answers 1705526400 esdb-read a --strict --jq '(.data.from - 11644473600000000) / 1000000 | floor'
    answers 5 esdb-read a --strict --jq '(.data.to - .data.from) / 1000000 | round'
}

@test "a person hears that a difference of nanoseconds is rounded" {
    put a '{"n":3,"from":1700000000000000001,"to":1700000000000000003}'
    run esdb-read a --explain --jq '.data.to - .data.from'
    assert_output --partial 'jq rounds numbers'
    run -0 esdb-read a --explain --jq '.data.to - .data.from # may round'
    refute_output --partial 'jq rounds numbers'
    run_split esdb-read a --jq 'def f: .; .data.to'
    [ "$output" = 1700000000000000003 ] || return 0 # jq 1.6 rounds all of them, which is a failure
    answers '"1,1700000000000000003"' esdb-read a --strict --jq 'def f: .; [.data.n % 2, .data.to] | @csv'
    run -0 esdb-read a --explain --jq 'def f: .; .data.to'
    refute_output --partial 'jq rounds numbers'
}

@test "a person hears that a line break does not separate the texts of --grep" {
    put a '"late"' '"refused"'
    answers 0 esdb-read a --strict --count -E --grep $'late\nrefused'
    run -0 esdb-read a --explain --grep $'late\nrefused'
    assert_output --partial 'repeat the option: --grep A --grep B'
    answers 2 esdb-read a --count --grep late --grep refused
}

#!/usr/bin/env bats
# Short names of fields, -c, -o, -E, --top for events, and times in --from and --to.
load ../lib/load
load ../lib/http

# web: one request a day from 2025-01-01 on. app: lines of text, of which the last is not UTF-8.
logs() {
    jq -nc '[5, 30, null, 30, 7.5] | to_entries[] |
        {event_type: "Hit", event_id: "e\(.key)", epoch_us: ((1735689600 + .key * 86400) * 1e6), data: {ms: .value}}' |
        esdb-append -q --preserve web
    printf 'Timeout 10\nrefused 200\n"ok" 3\ncaf\351 4\n' | esdb-append -q --lines -t Line app 2>/dev/null
}

versions() {
    esdb-read "$@" --strict --jq .version >found && paste -sd' ' found
}

@test "fields have the same names in --fields, keys and statistics" {
    logs
    run -0 esdb-read web --first --fields type,stream,id,.data.ms -o json
    assert_output '{"type":"Hit","stream":"web","id":"e0","data.ms":5}'
    run -0 esdb-read web --first --count-by event_type,stream_id,id,data.ms
    assert_output '{"event_type":"Hit","stream_id":"web","id":"e0","data.ms":5,"count":1}'
    run -0 esdb-read web --sum data.ms --distinct type --distinct id
    assert_output '{"count":5,"sum":72.5,"distinct_type":1,"distinct_id":5}'
    run -0 esdb-read app --first --parse '<word> <n>' --count-by data.word
    assert_output '{"data.word":"Timeout","count":1}'
    run -0 esdb-read app --parse '<word> <n>' --sum data.n
    assert_output '{"count":4,"sum":217}'
    run -0 esdb-read web --count-by '(type)'
    assert_output '{"key1":"object","count":5}'
    run -2 esdb-read web --count-by .type
    assert_output --partial 'use .data.type for a member of the data, or .event_type'
}

@test "a refusal names the form that works" {
    logs
    while IFS='|' read -r code option value advice; do
        run "-$code" esdb-read web "$option" "$value"
        assert_output --partial "$advice"
    done <<'END'
2|--select|data.ms > 5|write the field as .data
2|--jq|stream|write the field as .stream_id
2|--where|ms > 5|use --select
2|--match|timeout|use --grep
2|--fields|timestamp|the event's time is time
4|--first|5|use -n 5
4|--count|type|use --count-by type
END
}

@test "-E searches text, binary lines and JSON, together with the other filters" {
    logs
    assert_equal "$(versions app -E --grep '^timeout|^refused')" 1
    assert_equal "$(versions app -iE --grep '^timeout' --grep '^"ok" \d$')" '0 2'
    assert_equal "$(versions app -E --grep '^caf')" 3
    assert_equal "$(versions app -vE --grep '0$')" '2 3'
    assert_equal "$(versions app -E --grep '0$' --parse '<_> <n>' --argjson n 10 --select ".data.n > \$n # large")" 1
    assert_equal "$(esdb-read web -cE --grep '"ms":\d\d')" 2
    run -2 esdb-read app -E refused
    assert_output --partial '-E needs --grep'
}

@test "a subscription saves -E, unless the expression is invalid" {
    logs
    run -2 esdb-sub create errors app -E --grep '('
    assert_output --partial 'for plain text, leave out -E'
    esdb-sub create errors app -E --grep 'out|used'
    run -0 esdb-tail --name errors --once -o data
    assert_output $'Timeout 10\nrefused 200'
}

@test "--top ranks events as a stable sort does" {
    jq -nc 'range(500) | {event_type: "A", data: {n: (. * 7919 % 101 / 4 - 9)}}' | esdb-append -q s
    for n in 1 2 37 500 4000000000; do
        esdb-read s --top $n --top-by data.n --jq .version >got
        esdb-read s | jq -s 'sort_by(-.data.n)[].version' | sed -n "1,${n}p" | diff - got
    done
}

@test "--top keeps parsed fields and logged times, and warns of values that it cannot rank" {
    logs
    assert_equal "$(versions web --top 9 --top-by .data.ms)" '1 3 4 0'
    printf '2024-03-05T10:00:00Z 9\n2024-03-06T10:00:00Z 1\n' | esdb-append -q --lines -t Line timed
    run -0 esdb-read timed --parse '<at> <n>' --log-time .data.at --top 1 --top-by data.n --fields time,data.n
    assert_output '{"time":"2024-03-05T10:00:00.000000+00:00","data.n":9}'
    run -9 esdb-read app --top 1 --top-by data --strict
    assert_output --partial 'left out 3 events in which data is not a number'
    run -9 esdb-read web --top 1 --top-by data.sm --strict
    assert_output --partial 'no event has a value at data.sm'
    run -2 esdb-read web --top-by data.ms
    assert_output --partial '--top 10'
    run -2 esdb-read web --top 1 --top-by data.ms -c
}

@test "--from and --to take times, and a number stays a position" {
    logs
    assert_equal "$(versions web --from 2025-01-02 --to 2025-01-04)" '1 2 3'
    assert_equal "$(versions web --from 2025-01-02 --to 2 -r)" '2 1'
    assert_equal "$(versions web --from 2025-01-02 --since 2025-01-04)" '3 4'
    assert_equal "$(versions web --from 2025-01-04 --since 2025-01-02)" '3 4'
    assert_empty_stdout esdb-read web --from 2025
    run -2 esdb-read web --from 2025-01-04 --to 2025-01-02
    run -2 esdb-read web --from -1
}

@test "one logged hour of 30 days opens at most a quarter of the archives" {
    for day in {0..29}; do
        jq -nc --argjson day "$day" 'range(24) | (1735689600 + $day * 86400 + . * 3600) |
            {event_type: "Line", epoch_us: ((. + 60) * 1e6), data: todate}'
    done | esdb-append -q --preserve app
    for day in {02..31}; do
        esdb-scavenge -q app --before "2025-01-$day" --archive --no-require-snapshot
    done
    hour=(app --with-archive --log-time .data --since 2025-01-15T10:00 --until 2025-01-15T10:59 --strict -R --jq .data)
    opened() {
        ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -e trace=openat,openat2 -o calls esdb-read "$@" >lines
        find store/archive -type f -printf '%f\n' | grep -oFf - calls | sort -u >archives
        assert_equal "$(cat lines)" 2025-01-15T10:00:00Z
    }
    opened "${hour[@]}"
    assert_equal "$(lines_of archives)" 30
    opened "${hour[@]}" --from 2025-01-15T10:00 --to 2025-01-15T12:00
    [ "$(lines_of archives)" -le 7 ] || fail "$(cat archives)"
}

@test "the short forms work by address and over HTTP" {
    logs
    start_server
    assert_equal "$(versions -S "$URL" web --from 2025-01-03 --to 2025-01-05 --top 2 --top-by data.ms)" '3 4'
    assert_equal "$(esdb-read -S "$URL" app -cE --grep 'out|used')" 2
    while read -r path wanted; do
        assert_equal "$(curl -fsS "$URL/streams/$path" | jq 'select(.stream_id).version' | paste -sd' ')" "$wanted"
    done <<'END'
web?from=2025-01-02&to=2025-01-03 1 2
web?from=2025-01-02&to=2025-01-03&follow&until-end 1 2
web?top=2&top-by=data.ms 1 3
app?grep=out%7Cused&extended-regexp 0 1
app?grep=out%7Cused&extended-regexp&follow&from=start&until-end 0 1
END
    expect 201 PUT '/subscriptions/errors?stream=app&grep=out%7Cused&extended-regexp'
    assert_equal "$(esdb-tail --name errors --once --jq .version)" $'0\n1'
}

@test "esdb-fold --sum takes a path without its dot, as the same projection" {
    esdb-append -q -t Sale -d total=12 sales
    run -0 esdb-fold sales --name total --sum data.total
    assert_output 12
    run -0 esdb-fold sales --name total --sum .data.total
    assert_output 12
}

@test "a member of text gets its hint without the dot too" {
    echo text | esdb-append -q --lines -t Line plain
    for keys in data.x type,data.x; do
        run -0 esdb-read plain --explain --count-by "$keys"
        assert_output --partial 'hint: the data of the first event is text'
    done
    run -0 esdb-read plain --explain --count-by metadata.x
    refute_output --partial 'is text'
}

@test "events outside --from and --to do not count as left out by --until" {
    local day=(esdb-read -S ./old s -c --strict --since 2020-03-06 --until 2020-03-06)
    echo '{"at":"2020-03-06T12:00:00Z"}' | esdb-append -q -S ./old --create --map time=.at -t A s
    TZ=UTC run -9 "${day[@]}" --from 2020-03-06T11:00 --to 2020-03-06T13:00
    for bound in --to=2020-03-05 --to=2020-03-06T11:00 --from=2020-03-06T13:00; do
        TZ=UTC run -0 "${day[@]}" "$bound"
        assert_output 0
    done
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # $ in jq; variables of one test; $stderr is of bats
# --log-time: inherited times, .logged_us, --log-time-format and --log-time-only.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
    window=(--log-time .data --since 2024-03-05T10:00 --until 2024-03-05T11:00)
}

lines() {
    printf '%b\n' "${@:2}" | esdb-append -q --lines -t Line "$1"
}

traces() {
    lines app 'no time yet' '2024-03-05 09:00:00 started' '2024-03-05 10:05:00 failed'
    lines other '2024-03-05 08:00:00 elsewhere'
    lines app 'PoolError' '\tat caf\351' '2024-03-05 11:30:00 failed' 'PoolError' '2024-02-30 10:00:00 unreadable' 'PoolError'
}

# finds VERSIONS OPTION…
finds() {
    esdb-read "${@:2}" --jq .version >found 2>messages || fail "$(<messages)"
    assert_equal "$(xargs <found)" "$1"
}

# doubts VERSIONS OPTION…: it finds them, but fails.
doubts() {
    local status=0
    esdb-read "${@:2}" --jq .version >found 2>messages || status=$?
    assert_equal "$status: $(xargs <found)" "9: $1"
}

# reads TIME LINE [OPTION…]
reads() {
    local stream=log$((++streams))
    printf '%b\n' "$2" | jq -Rc '{event_type: "Line", epoch_us: 1710000000000000, data: .}' | esdb-append -q --preserve "$stream"
    run -0 esdb-read "$stream" --log-time .data --fields time --output table "${@:3}"
    assert_output --partial "$1"
}

# formats UTC-TIME LINE FORMAT [WARNING]
formats() {
    local stream=log$((++streams))
    lines "$stream" "$2"
    run_split esdb-read "$stream" --log-time .data --log-time-format "$3" --log-time-only -R --jq '.logged_us / 1e6 | floor | todate'
    assert_regex "$3: $output" "$1Z\$"
    assert_regex "${stderr:-silence}" "${4:-^silence$}"
}

# bats test_tags=quick
@test "a line without a time has that of the line before it in its stream" {
    traces
    finds '2 3 4' app "${window[@]}"
    grep 'left out 3 events without a readable time (first at position 0)' messages
    finds '2 3 4' --all "${window[@]}"
    finds '4 3 2' app "${window[@]}" -r
    finds 3 app "${window[@]}" --grep PoolError
    finds '2 4' app "${window[@]}" --grep PoolError -v
    finds 4 app "${window[@]}" --from 5
    finds '2 3 4' app "${window[@]}" --upcast
    finds 3 app "${window[@]}" --select '.data | tojson | test("Pool(?=E)")'
    run_split esdb-read app --log-time .data --grep PoolError --count-by hour
    assert_output $'{"hour":"2024-03-05T10","count":1}\n{"hour":"2024-03-05T11","count":1}'
    run_split esdb-read app "${window[@]}" --grep PoolError --jq '.epoch_us / 1e6 | todate' -R
    assert_output 2024-03-05T10:05:00Z
    esdb-scavenge -q app --before tomorrow --no-require-snapshot --archive
    finds '4 3 2' app "${window[@]}" --with-archive -r
    run_split esdb-read app "${window[@]}" --with-archive --grep PoolError --jq .logged_us
    assert_output 1709633100000000
}

@test "an object inherits no time, and passes none on unless it has one" {
    printf '%s\n' '"2024-03-05 10:05:00"' '{}' '"trace"' '{"t":"2024-03-05T10:06:00Z"}' '"trace"' |
        jq -c '{event_type: "Line", data: .}' | esdb-append -q app
    finds '0 3 4' app "${window[@]}" --log-time .data.t
}

@test "the trace of an erased line does not get the time of an earlier one" {
    lines app '2024-03-05 10:05:00 started' '2024-03-05 12:00:00 failed' 'PoolError'
    esdb-scavenge -q --erase "$(esdb-read app -R --jq .event_id | sed -n 2p)"
    finds 0 app "${window[@]}"
    grep 'left out 1 event' messages
}

@test "a parsed line inherits a time, too" {
    lines web '192.0.2.7 - - [05/Mar/2024:10:05:00 +0000] "GET / HTTP/1.1" 500 7' 'PoolError' \
        '192.0.2.7 - - [05/Mar/2024:12:05:00 +0000] "GET / HTTP/1.1" 500 7' 'PoolError'
    local parsed=(web --parse combined --log-time .data.time --until 2024-03-05T11:00)
    finds '0 1' "${parsed[@]}"
    finds 1 "${parsed[@]}" -r --grep PoolError
}

@test "10,000 lines inherit a time, in any order and on any number of threads" {
    awk 'BEGIN { for (i = 0; i < 100000; i++) print (i < 60000 ? i % 30000 : i % 100) ? "at " i : "2024-03-05 10:05:00 failed" }' |
        esdb-append -q --lines -t Line app
    local how
    for how in 'app --threads 1' 'app --threads 3' '--all --threads 3' 'app -r --threads 1' 'app -r --threads 3'; do
        # shellcheck disable=SC2086 # several words
        run_split esdb-read $how --log-time .data --count-by .logged_us
        assert_equal "$(jq -c '[.[]]' <<<"$output")" '[1709633100000000,60002]'
        assert_regex "$stderr" 'left out 39998 events .*position 10001\)'
    done
    run_split esdb-read app "${window[@]}" --select '.version % 5000 == 1' --count
    assert_output 12
}

@test ".logged_us is the logged time in every program that names it" {
    traces
    local us=1709633100000000 program
    for program in ".logged_us == $us" "[limit(1; . as \$e | \$e.logged_us)] | tojson | test(\"^.$us(?=])\")"; do
        finds '2 3 4' app --log-time .data --select "$program"
        finds '1 5 6' app --log-time .data --select "$program" -v
    done
    run_split esdb-read app "${window[@]}" --jq '{logged_us}'
    assert_equal "$(uniq -c <<<"$output" | xargs)" "3 {logged_us:$us}"
    run_split esdb-read app "${window[@]}" --jq 'keys | map(select(startswith("logged"))) | length' -n 1
    assert_output 0
    run_split esdb-read app --log-time .data --grep PoolError --count-by '.logged_us / 1e6 | strftime("%H")'
    assert_equal "$(jq -c '[.[]]' <<<"$output" | xargs)" '[10,1] [11,1]'
    run_split esdb-fold app "${window[@]}" --reduce '. + [$event.logged_us]'
    assert_output "[$us,$us,$us]"
    run_split esdb-fold app --log-time .data --count ".logged_us == $us"
    assert_output 3
    run_split esdb-read app -n 1 --jq .logged_us
    assert_failure 9
    assert_regex "$stderr" 'warning: .logged_us is null without --log-time'
}

@test "a member of the data that is called logged_us gets no warning" {
    esdb-append app <<<'{"event_type":"Seen","data":{"logged_us":7,"all":[{"logged_us":7}]}}'
    local program
    for program in '.data | .logged_us' '.data["logged_us"]' '.data.all[0].logged_us' '7 # not .logged_us' \
        '.data | select(.logged_us > 0) | .all | map(.logged_us) | add'; do
        run_split esdb-read app --jq "$program"
        assert_output 7
        assert_equal "$stderr" ''
    done
}

@test ".logged_us is still found where a program returns to the event" {
    lines app '2024-03-05 10:05:00 failed'
    local program
    for program in '. as $e | .data | $e.logged_us' '{data: .} | .data | .logged_us' '(.data | empty), .logged_us' \
        '. as {$logged_us} | $logged_us' '. as {logged_us: $t} | $t' '.["logged_us"]' '"\(.logged_us)" | tonumber' \
        '.["position,logged_us" | split(",")[1]]'; do
        run_split esdb-read app --log-time .data --jq "$program"
        assert_output 1709633100000000
    done
}

@test "a key that uses .epoch_us beside --log-time gets a warning" {
    lines app '2024-03-05 10:05:00 failed'
    run_split esdb-read app "${window[@]}" --count-by '.epoch_us / 1e6 | strftime("%H")'
    assert_success
    assert_regex "$stderr" 'warning: in --count-by, .epoch_us is the time of the append.*logged_us'
    run_split esdb-read app "${window[@]}" --count-by .metadata.epoch_us
    assert_equal "$stderr" ''
}

@test "offsets in hours count, a time may follow a colour or a colon, and a host is no year" {
    reads 2024-03-05T10:00:00 '2024-03-05 07:00:00.123 -03 [412] LOG: checkpoint'
    reads 2024-03-05T10:00:00 '2024-03-05 17:00:00.123 +07,"shop"'
    reads 2024-03-05T10:00:00.25 '\033[1;2m2024-03-05T12:00:00.25+02:00\033[0m INFO'
    reads 2024-03-05T10:00:00.25 'INFO:2024-03-05 10:00:00,250:listening'
    local host
    for host in 2041f3c9ab12 2001:db8::7 2001::7 2020-floor2 2020.example 2960; do
        reads 2024-03-05T10:00:00 "Mar  5 10:00:00 $host cron[7]: done"
    done
    reads 2019-03-05T10:00:00 'Tue Mar  5 10:00:00 2019: done'
}

@test "the beginning of a message is no zone and no half of the day" {
    reads 2024-03-05T10:00:00 '2024-03-05 10:00:00 +12 users'
    reads 2024-03-05T10:00:00 '2024-03-05 10:00:00 -10 degrees outside'
    reads 2024-03-05T10:00:00 '2024-03-05 21:00:00 +11 [412] LOG: checkpoint'
    reads 2024-03-05T10:00:00 '2024-03-05 21:00:00 +11 LOG: checkpoint'
    reads 2024-03-05T14:00:00 '2024-03-05 14:00:00 PM: suspend entry'
}

@test "PM with a colon causes a warning, unless AM or a format shows what it means" {
    lines app '2024-03-05 10:30:00 PM: suspend entry'
    doubts '' app "${window[@]}"
    assert_equal "$(grep -c '"PM:" after a time was read as the afternoon' messages)" 1
    finds 0 app "${window[@]}" --log-time-format '%F %T' --no-warn guessed-time
    assert_equal "$(<messages)" ''
    finds '' app "${window[@]}" --log-time-format '%F %r'
    assert_equal "$(<messages)" ''
    lines app '2024-03-05 10:30:00 AM: started'
    finds 1 app "${window[@]}"
    assert_equal "$(<messages)" ''
    lines kernel '2024-03-05 10:30:00 pm: suspend entry'
    doubts 1 app kernel "${window[@]}"
    assert_regex "$(<messages)" 'read as the afternoon'
    lines certain '2024-03-05 10:30:00 PM up' '2024-03-05 12:30:00 PM: up' '2024-03-05 14:30:00 PM: up'
    finds '' certain "${window[@]}"
    assert_equal "$(<messages)" ''
}

@test "a number that begins a line among dated ones causes a warning, whichever lines are selected" {
    local warning='begins the line at position [23] was read as a Unix time' options
    lines app '2024-03-05 10:05:00 failed' 'PoolError' '1709000000 rows' '1709000001 columns' 'at check'
    for options in '' --reverse '--grep rows' '--grep columns' '--grep check' --count '--count-by hour' '--parse <word>'; do
        # shellcheck disable=SC2086 # several words
        run_split esdb-read app "${window[@]}" $options
        assert_failure 9
        assert_equal "$options: $(grep -c "$warning" <<<"$stderr")" "$options: 1"
    done
    finds '0 1 2 3 4' app --log-time 'YMD .data' --since 2024-03-05T10:00
    assert_equal "$(<messages)" ''
    lines app '2024-03-05 10:06:00 kept'
    esdb-scavenge -q --no-require-snapshot --keep 1 --archive app
    doubts '0 1 5' app "${window[@]}" --with-archive
    assert_regex "$(<messages)" "$warning"
}

@test "such a number is also noticed before the first date, and at the end of a long trace" {
    lines early header '1709000000 rows' '2024-03-05 10:05:00 failed' '1709000001 rows'
    lines long '2024-03-05 10:05:00 failed' {1..150}th '1709000000 rows'
    doubts 2 early "${window[@]}"
    assert_regex "$(<messages)" 'position 1 was read as a Unix time'
    doubts '' long "${window[@]}" --grep rows
    assert_regex "$(<messages)" 'position 155 was read as a Unix time'
    new_store second
    lines first '1709000000 rows' '2024-03-05 10:05:00 failed'
    doubts 1 first "${window[@]}"
    assert_regex "$(<messages)" 'position 0 was read as a Unix time'
}

@test "a log of Unix times causes no warning, even beside one of dates or with a second path" {
    lines app '2024-03-05 10:05:00 failed' 'PoolError'
    lines squid '1709633100.123 GET' 'expires 2024-03-05 10:30:00' '1709633101 GET' '1709633102 GET'
    finds '0 1 0 2 3 1' app squid "${window[@]}"
    assert_equal "$(<messages)" ''
    finds '0 0 2 3 1' app squid "${window[@]}" --log-time .epoch_us
    assert_equal "$(<messages)" ''
}

@test "a Unix time may have an exponent if it is the whole field" {
    reads 2024-03-05T10:00:00.123 1.709632800123e+09
    reads 2024-03-05T10:00:00 1.7096328E12
    reads 2024-03-05T10:00:00 '1.5e+09 bytes until 2024-03-05 10:00:00'
}

@test "the name of another zone causes a warning" {
    lines php '[05-Mar-2024 10:30:00 America/New_York] PHP Notice'
    run_split esdb-read php "${window[@]}" --count
    assert_regex "$stderr" 'times in a named zone were read as local time'
    TZ=America/New_York run_split esdb-read php "${window[@]}" --count
    assert_equal "$output $stderr" '1 '
}

@test "a zone counts after a fraction that the format lacks, as a final Z, and with a short offset" {
    reads 2024-03-05T05:00:00.75 '2024-03-05T10:00:00.750+05:00 x' --log-time-format %FT%T
    TZ=XXX-1 reads 2024-03-05T11:00:00 '2024-03-05T10:00:00Z x' --log-time-format %FT%TZ
    TZ=XXX-1 reads 2024-03-05T11:00:00.5 '2024-03-05T10:00:00.5Z x' --log-time-format %FT%T.%fZ
    reads 2024-03-05T08:00:00 '2024-03-05 10:00:00 GMT+2 x'
    reads 2024-03-05T13:30:00 '2024-03-05 10:00:00 UTC-3:30 x'
    reads 2024-03-05T08:00:00 '2024-03-05 10:00:00 GMT+0200 x'
}

@test "--log-time-format reads other forms" {
    reads 2008-11-09T20:36:15 '081109 203615 148 INFO' --log-time-format '%y%m%d %H%M%S'
    reads 2017-12-23T22:15:29.606 'a|20171223-22:15:29:606|Step' --log-time-format '%Y%m%d-%H:%M:%S:%f|'
    reads 2023-10-30T16:49:06 '[10.30 16:49:06] chrome' --log-time-format '[%m.%d %H:%M:%S]'
    reads 2024-03-05T09:00:00 'at 05_03_2024 10h00 +0100' --log-time-format '%d_%m_%Y %Hh%M %z'
    reads 2024-03-05T10:00:00 '2024-03-05 10:00:00 usual' --log-time-format '%d_%m'
    finds 0 log5 --log-time .data --since 2024-03-05
    run -2 esdb-read log1 --log-time-format '%m%d'
    assert_output --partial 'needs --log-time'
    local format
    for format in '' '%H:%M' '%m%d %Q' '%F %Z %Z'; do
        run -2 esdb-read log1 "${window[@]}" --log-time-format "$format"
        assert_output --partial -- --log-time-format
    done
}

@test "a server inherits times and takes a format" {
    needs_built esdb-httpd
    lines app '240305_10 failed' 'PoolError'
    start_server
    expect 200 GET '/streams/app?log-time=.data&log-time-format=%25y%25m%25d_%25H&count-by=hour'
    assert_output '{"hour":"2024-03-05T10","count":2}'
    finds 1 -S "$URL" app "${window[@]}" --log-time-format %y%m%d_%H --grep Pool --select '.logged_us > 0'
    expect 400 GET '/streams/app?log-time=.data&log-time-format=%25H&count-by=hour'
}

@test "a format reads %Z, and a zone that is written in it" {
    export TZ=CET-1CEST,M3.5.0,M10.5.0/3
    local zone
    for zone in UTC=12 GMT=12 Z=12 GMT+2=10 -03=15 +01:00=11 CET=11; do
        formats "2019-03-05T${zone#*=}:10:00" "Tue Mar  5 12:10:00 ${zone%=*} 2019 up" '%a %b %e %T %Z %Y'
        formats "2019-03-05T${zone#*=}:10:00" "05.03.2019 12:10:00 ${zone%=*} up" "%d.%m.%Y %T ${zone%=*}"
        formats "2019-03-05T${zone#*=}:10:00" "[12:10:00.25${zone%=*} 2019-03-05]" "[%T.%f${zone%=*} %F]"
    done
    formats 10:10:00 '2019-03-05 12:10:00 GMT+2' '%F %T GMT'
    formats 10:10:00 '2019-03-05 12:10:00 GMT+0200' '%F %T GMT%z'
    formats 10:10:00 '2019-03-05 12:10:00.123 GMT+0200' '%F %T.%f %Z%z'
    formats 12:10:00 '2019-03-05 12:10:00 UTC +12 users' '%F %T UTC'
    formats 11:10:00 '2019-03-05 12:10:00 ZONE' '%F %T ZONE'
    formats 01:30:00 '2024-10-27 02:30:00 CET' '%F %T %Z'
    for zone in PST WIB Asia/Tokyo; do
        formats 11:10:00 "2019-03-05 12:10:00 $zone" '%F %T %Z' 'set TZ.*time-zone'
    done
    formats 11:10:00 '2019-03-05 12:10:00 PST' '%F %T PST' 'times in PST'
    TZ=WIB-7 formats 05:10:00 '2019-03-05 12:10:00 WIB' '%F %T %Z'
}

@test "what strptime would ignore in a format is read, or causes a warning" {
    formats 14:10:00 '2019-03-05 02:10:00 PM' '%F %T %p'
    formats 14:10:00 '2019-03-05 14:10:00 PM' '%F %T %p'
    formats 00:10:00 '2019-03-05 12:10:00.25 AM UTC' '%F %T.%f %p %^Z'
    formats 14:10:00 '2019-03-05 02:10 UTC PM' '%F %I:%M %Z %p'
    formats 2019-03-05T12:10:00 '05-03-2019 12:10' '%d-%m-2019 %R'
    formats 02:10:00 '2019-03-05 02:10 PM' '%F %I:%M' 'add %p.*doubtful-argument'
    formats 12:10:00 '2019-03-05 12:10' '%G-%m-%d %R' 'do not set the year'
    formats 2019-10-05T12:00:00 '2019-03-05 12:10' '%F %H:%m' 'occurs twice'
}

dates_in_messages() {
    lines app '2024-03-05 10:05:00 failed' 'due 2020-01-01 00:00:00' '  2020-01-01 00:00:00' '1709000000 rows' \
        'Mar  1 09:00:00 quoted' '2024-03-05 12:00:00 up'
    only=(--log-time-format '%F %T' --log-time-only --strict)
}

@test "with --log-time-only, all other lines inherit" {
    dates_in_messages
    finds 0 app "${window[@]}" --log-time-format '%F %T' --no-warn guessed-time
    finds '0 1 2 3 4' app "${window[@]}" "${only[@]}"
    finds '1 2 3 4' app --log-time .data --log-time .epoch_us --since -1h "${only[@]}"
    finds 1 app --grep due --parse 'due <time>' --log-time .data.time --until 2021-01-01 "${only[@]}"
    run -0 esdb-fold app "${window[@]}" "${only[@]}" --count true
    assert_output 5
    run -2 esdb-read app "${window[@]}" --log-time-only
    assert_output --partial 'needs --log-time-format'
    run -2 esdb-read app --log-time 'DMY .data' --since -1h "${only[@]}"
    assert_output --partial 'leave out DMY'
    run -2 esdb-read app --match '{"$log_time":{"paths":[".data"],"only":true}}'
    esdb-scavenge -q app --before tomorrow --no-require-snapshot --archive
    finds '0 1 2 3 4' app "${window[@]}" "${only[@]}" --with-archive
}

@test "links and subscriptions remember that only the format is a time" {
    dates_in_messages
    local match='{"$log_time":{"paths":[".data"],"format":"%F %T","only":true,"since_us":1709632800000000,"until_us":1709636400000000}}'
    esdb-link create morning app --match "$match"
    finds '0 1 2 3 4' --link morning
    esdb-sub create morning app --match "$match"
    run_split esdb-tail --name morning --once --jq .version
    assert_equal "$(xargs <<<"$output")" '0 1 2 3 4'
}

@test "a server takes log-time-only" {
    needs_built esdb-httpd
    dates_in_messages
    start_server
    expect 200 GET '/streams/app?log-time=.data&log-time-format=%25F%20%25T&log-time-only&count-by=day'
    assert_output '{"day":"2024-03-05","count":6}'
    finds '0 1 2 3 4' -S "$URL" app "${window[@]}" "${only[@]}"
    expect 400 GET '/streams/app?log-time=.data&log-time-only&count-by=day'
}

@test "a format that never matched causes a warning, but not for a trace or no lines" {
    lines app '2024-03-05 10:05:00 failed' 'PoolError: closed at 09:00:00' '\tat connect'
    finds '0 1 2' app "${window[@]}" --log-time-format '%d.%m.%Y %T'
    assert_equal "$(grep -c 'matched none.*guessed-time' messages)" 1
    doubts '' app "${window[@]}" --log-time-format '%d.%m.%Y %T' --log-time-only
    assert_regex "$(<messages)" 'matched none.*first character'
    finds '0 1 2' app "${window[@]}" --strict
    local right=(app "${window[@]}" --log-time-format '%F %T' --strict)
    finds '1 2' "${right[@]}" --from 1
    finds '' "${right[@]}" --from 1 --log-time .epoch_us
    finds '' "${right[@]}" --grep absent
}

@test "lines that inherit a time although they show one cause a warning, and its advice works" {
    lines glog 'Log file created at: 2024/03/04 10:00:00' 'E0305 10:30:00.000001 71 main.cc:20] failed'
    doubts '' glog "${window[@]}" --grep failed
    assert_regex "$(<messages)" 'position 1 got the time of an earlier line.*guessed-time'
    run -0 esdb-read glog --log-time .data --grep failed --log-time-format 'E%m%d %T' --fields time --strict
    assert_output --partial -- -03-05T10:30:00
    finds '' glog "${window[@]}" --log-time-format 'Log file created at: %Y/%m/%d %T' --log-time-only --strict
    lines json '{"time":"2024-03-04T10:00:00Z"}' "{\"error\":\"$(printf 'x%.0s' {1..300})\",\"time\":\"2024-03-05T10:00:00Z\"}"
    run -9 esdb-read json "${window[@]}" --strict
    finds 1 json --parse '<_>"time":"<time>"<_>' --log-time .data.time --since 2024-03-05 --strict
}

@test "a TZ that names no zone is given as the reason for missing times" {
    lines app '2024-03-05T10:05:00Z has a zone' '2024-03-05 10:05:00 has none'
    TZ=Europe/Berln doubts 0 app --log-time .data
    assert_regex "$(<messages)" 'TZ names no known zone.*time-zone'
    TZ=Europe/Berln finds 0 app --log-time .data --to 0 --strict
}

@test "a distant date inside a trace causes a warning, and its advice works" {
    local before='2024-03-05 10:05:00 failed' after='2024-03-05 10:06:00 done' date='key (2020-01-01 10:00:00) exists' stream
    lines python "$before" Traceback "DETAIL: $date" "$after"
    lines java "$before" "  Detail: $date" '\tat a.b' "  Detail: $date" '\tat caf\351' "$after"
    lines indented "$before" "  $date" "$after"
    for stream in python:2 java:5 indented:11; do
        run -9 esdb-read "${stream%:*}" "${window[@]}" --count --strict
        assert_output --regexp "position ${stream#*:} .*--log-time-only.*guessed-time"
    done
    run -9 esdb-read java "${window[@]}" --reverse --strict
    run -9 esdb-read java "${window[@]}" --log-time-format '%F %T' --strict
    finds '0 1 2 3 4 5' java "${window[@]}" --log-time-format '%F %T' --log-time-only --strict
    esdb-scavenge -q --archive --no-require-snapshot --before-version 6 java
    run -9 esdb-read java --with-archive "${window[@]}" --count --strict
    assert_output --partial guessed-time
}

@test "logs that are out of order or mixed cause no warning of a distant date" {
    local app='2024-03-05 10:05:00 failed' old='10.0.0.1 - - [01/Jan/2020:10:00:00 +0000] "GET /"'
    local new='192.168.100.200 - - [05/Mar/2024:10:00:00 +0000] "GET /"'
    lines unordered "$app" '\tat a.b' '2020-01-01 10:00:00 late' '\tat a.b' "$app"
    lines clients "$old" junk "$new" junk "$old" junk "$new"
    lines syslog 'Mar 15 10:00:00 a' junk 'Mar  5 10:00:00 b' junk 'Mar 15 10:00:00 c' junk 'Mar  5 10:00:00 d'
    lines alternating "$app" "$old" '\tat a.b' "$old" "$app" "$old" "$app"
    lines simultaneous "$app" '\tat a.b' "$new" "$app"
    lines batches "$app" '\tat a.b' "$old" "$old" "$old" "$old" "$old" "$app"
    lines first "$app" '\tat a.b'
    lines second "$old"
    lines first "$app"
    for stream in unordered clients syslog alternating simultaneous batches 'first second'; do
        # shellcheck disable=SC2086 # words
        run -0 esdb-read $stream --log-time .data --since 2000-01-01 --strict
    done
}

@test "traces, addresses and a rare time of day in a message inherit in silence" {
    lines app '2024-03-05 10:05:00 failed' 'Caused by: late at 09:00:00' '\tat 09:00:00 caf\351' '  wait("09:00:00")' \
        'from 00:11:22:33:44:55' 'main.c:10:20: here'
    finds '0 1 2 3 4 5' app "${window[@]}" --strict
    lines app '2024-03-05 10:06:'{10..40} 'next run at 09:00:00'
    run -0 esdb-read app "${window[@]}" --count --strict
    assert_output 38
}

@test "a Unix time may end with a tab, a colon or a comma, but an id does not hide a date" {
    reads 2024-03-05T10:00:00.25 '1709632800.250000\tconn\t192.0.2.1'
    reads 2024-03-05T10:00:00 '1709632800: client connected'
    reads 2024-03-05T10:00:00 '1709632800,sensor4,21.5'
    reads 2024-03-05T10:00:00 '1709632800000,21.5,7'
    lines table '1234567890,ann,2024-03-05 10:00:00'
    finds 0 table "${window[@]}" --strict
    lines broker '1709632800: up' '1709632801: expires 2025-01-01 00:00:00'
    doubts 0 broker "${window[@]}"
    assert_regex "$(<messages)" 'some also have a date'
    finds '0 1' broker "${window[@]}" --log-time-format %s --log-time-only --strict
    finds '0 1' broker --parse '<time>: <_>' --log-time .data.time --until 2024-03-06 --strict
}

@test "with --log-time-only, lines that begin with a time of another form cause a warning" {
    lines app '12/03/2024 10:00:00 a' '13/03/2024 10:00:00 b'
    run -9 esdb-read app --log-time .data --log-time-format '%m/%d/%Y %T' --log-time-only --count-by day --strict
    assert_output --partial 'check that --log-time-format describes them'
}

@test "a line that --parse does not match causes no warning outside the times that were asked for" {
    lines app '2024-03-04 10:00:00 restart' '2024-03-05 10:30:00 took 5'
    finds 1 app "${window[@]}" --parse '<_> took <ms>' --select '.data.ms > 1' --strict
    run -9 esdb-read app --log-time .data --since 2024-03-01 --parse '<_> took <ms>' --strict
}

@test "lines in the store inherit their time from archived ones" {
    printf '%b\n' '2024-03-01 10:00:00 a' '\tat b' '\tat c' '\tat d' '\tat e' '2024-03-02 10:00:00 f' | esdb-append -q --lines -t Line cut
    logged() { esdb-read cut --strict --with-archive --log-time .data --jq .logged_us "$@"; }
    logged --versions 0.. >whole
    for border in 1 2 3; do
        esdb-scavenge -q --no-require-snapshot --before-version $border --archive cut
        run -0 logged
        assert_output "$(cat whole)"
        run -0 logged --reverse
        assert_output "$(tac whole)"
        run -0 logged --versions 4..
        assert_output "$(tail -n 2 whole)"
    done
}

@test "a line that retention has cut off from its time is not missing from a range that begins after its append" {
    new_store expiring
    printf '{"epoch_us":1709380800000000,"data":"%s"}\n' '2024-03-01 10:00:00 a' ' at b' | esdb-append -q --preserve -t Line cut
    echo '2024-03-09 10:00:00 c' | esdb-append -q --lines -t Line cut
    esdb-scavenge -q --no-require-snapshot --before-version 1 cut
    run -0 esdb-read cut --strict --log-time .data --since 2024-03-08 --count
    assert_output 1
    run -0 esdb-read cut --log-time .data --since 2024-03-01 --count --no-warn removed-events
    assert_output --partial '[missing-time]'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # a key with a dollar sign; run sets stderr
# The hint that an imported log has other times than those of its append: who gets it, and that its advice works.
load ../lib/load
load ../lib/http

ago() { date -u -d "-$1" "+${2:-%FT%TZ}"; }

# Of the three lines, only the last is from the past day.
import_old_logs() {
    export TZ=UTC
    local age
    for age in '730 hours' '10 days' '1 hour'; do
        echo "$(ago "$age" '%F %T') status installed" >>text.log
        printf '{"id":1234567890,"day":"%s","@when":{"$date":"%s"}}\n' "$(ago "$age" %F)" "$(ago "$age")" >>nested.log
        printf '{"n":7,"expires":"2090-01-01T00:00:00Z","ts":%s.5}\n' "$(ago "$age" %s)" >>number.log
    done
    esdb-append -q --lines -t Line text <text.log
    esdb-append -q --json -t Line nested <nested.log
    esdb-append -q --json -t Line number <number.log
}

# Prints the messages that a person gets.
messages() { NO_COLOR=1 SHELL=bash script -qec "${*@Q} >/dev/null" /dev/null </dev/null | tr -d '\r'; }

# one_hint END COMMAND...: a person gets one hint, which ends so, and a script gets none.
one_hint() {
    run messages "${@:2}"
    assert_equal "$(grep -c 'hint: ' <<<"$output")" 1
    assert_equal "${output: -${#1}}" "$1"
    run --separate-stderr "${@:2}"
    [[ $stderr != *log-time* ]]
}

@test "the hint gives the exact option for text, JSON and parsed lines, and that option works" {
    import_old_logs
    start_server
    for selection in text nested number "text --parse '<day> <clock> <_>'" "text -r -S $URL"; do
        eval "set -- $selection"
        hint=$(messages esdb-read "$@" --since -1d)
        assert_regex "$hint" '^esdb-read: hint: .* holds a time 30 days earlier; .*, add --log-time '
        eval "advice=(${hint##*, add })"
        one_hint "${hint##*; }" esdb-read "$@" --count-by day
        assert_equal "$(esdb-read "$@" --since -1d --count --strict)" 3
        assert_equal "$(esdb-read "$@" --since -1d --count --strict "${advice[@]}")" 1
        assert_equal "$(esdb-read "$@" --count-by day "${advice[@]}" | wc -l)" 3
        assert_silent messages esdb-read "$@" --since -1d "${advice[@]}"
    done
    advice=$(curl -si "$URL/streams/nested?since=-1d&hints&count" | grep -o 'log-time=[^"\\]*')
    assert_equal "$(curl -s "$URL/streams/nested?since=-1d&count&$advice")" 1
}

@test "every command that selects by time gives the hint, and names a way that it has" {
    import_old_logs
    add='add --log-time .data'
    ranges='use --since and --until with --log-time .data'
    other='use esdb-read with --since and --log-time .data'
    one_hint "$add" esdb-read text --min time
    one_hint "$add" esdb-read text --since 2020-01-01
    one_hint "$add" esdb-read text --until -5d
    one_hint "$add" esdb-read text --until -2h
    one_hint "$ranges" esdb-read text --from -1d
    one_hint "$ranges" esdb-read text --to -5d
    one_hint "$ranges" esdb-read text --as-of -5d
    one_hint "$add" esdb-fold text --count true --since -1d
    one_hint "$add" esdb-fold text --count true --until -5d
    one_hint "$ranges" esdb-fold text --count true --as-of -5d
    one_hint "$other" esdb-tail text --once --since -1d
    one_hint "$other" esdb-tail text --limit 1 --from -1d
    one_hint "$other" esdb-tail text --once --since -1d --exec -- true
    one_hint "$other" esdb-tail text --once --since -1d --name a
    one_hint "$other" esdb-sub create b text --from -1d
    one_hint "$other" esdb-sub seek b -1d
    one_hint "$other" esdb-link create c text --from -1d
    assert_equal "$(esdb-fold text --count true --since -1d --log-time .data)" 1
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot number
    one_hint "$add.ts" esdb-archive read number --since -1d
    one_hint "$add.ts" esdb-read number --with-archive --count-by day
}

@test "of several times, the hint names that of the entry, and says if it has only days" {
    export TZ=UTC
    local old n=0 path data
    old=$(ago '10 days')
    while read -r path data; do
        esdb-append -q --json -t Line "s$((++n))" <<<"$data"
        one_hint "add --log-time $path" esdb-read "s$n" --since -1d
    done <<EOF
.data.time {"user":{"created_at":"2019-01-01T10:00:00Z"},"time":"$old"}
.data.time {"log":"2019-01-01 10:00:00","stream":"stdout","time":"$old"}
.data.ts {"job":{"time":"2019-01-01T10:00:00Z"},"ts":$(ago '10 days' %s)}
.data.eventTime {"date":"${old%T*}","eventTime":"$old"}
.data.seen {"message":"2019-01-01 10:00:00 started","seen":"$old"}
.data.__REALTIME_TIMESTAMP {"id":1234567890,"__REALTIME_TIMESTAMP":"$(ago '10 days' %s)000000"}
EOF
    printf '%s\n' date,time "$(ago '10 days' %F,%T)" | esdb-append -q --csv -t Row table
    one_hint 'only days, so each event would count as 00:00 of its day; for the time in the log itself, add --log-time .data.date' \
        esdb-read table --since -1d
}

@test "an empty line or a banner at the beginning of a log does not prevent the hint" {
    printf '%s\n' '' '=== History ===' "Start-Date: $(ago '30 days' '%F  %T')" | esdb-append -q --lines -t Line text
    one_hint 'add --log-time .data' esdb-read text --count-by day
    one_hint 'add --log-time .data' esdb-read text --until -5d
}

@test "an id, a size, a phone number or a birthday gets no hint" {
    esdb-append -q --json -t Made member <<<'{"id":1234567890,"size":1073741824,"phone":"1234567890 home","birthday":"1985-04-12"}'
    esdb-append -q --json -t Made whole <<<1234567890
    assert_silent messages esdb-read member --since -1h
    assert_silent messages esdb-read whole --since -1h
}

@test "in a pager, the hint comes before the events" {
    import_old_logs
    PAGER='tee paged' script -qec 'esdb-read text --since -1d' /dev/null </dev/null >/dev/null
    assert_equal "$(grep -n hint: paged | cut -d: -f1)" 1
}

@test "the hint is given although head ends the command early" {
    yes "$(ago '30 days' '%F %T') status installed" | head -n 6000 | esdb-append -q --lines -t Line text
    one_hint 'add --log-time .data' bash -c 'esdb-read text --since -1d | head -n 1'
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot text
    one_hint 'add --log-time .data' bash -c 'esdb-archive read text --since -1d | head -n 1'
}

@test "there is no hint without a use of time, for a log that is imported as it is written, or for times that were mapped" {
    export TZ=UTC
    printf '{"time":"%s"}\n' "$(ago '30 days')" | esdb-append -q -S mapped --create -t Line --map time=.time web
    assert_silent messages esdb-read -S mapped web --count-by day
    import_old_logs
    assert_silent messages esdb-read text --count-by type
    assert_silent messages esdb-tail text --once --from start
    echo "$(ago '14 hours' '%F %T') in another time zone" | esdb-append -q --lines -t Line zone
    printf '{"born":"1980-01-01T10:00:00Z","time":"%s"}\n' "$(ago '1 second')" | esdb-append -q --json -t Line both
    printf '{"day":"%s"}\n' "$(ago '14 hours' %F)" | esdb-append -q --json -t Line day
    for stream in zone both day; do
        assert_silent messages esdb-read $stream --since -1d --count-by day
        assert_silent messages esdb-read $stream --since 2020-01-01
        assert_silent messages esdb-tail $stream --once --since -1d
    done
}

@test "a log of today gets the hint if its times have a zone, and lie on the other side of a bound or period" {
    export TZ=UTC
    local age
    for age in '330 minutes' '90 minutes' '30 minutes'; do
        printf '{"ts":"%s","day":"%s"}\n' "$(ago "$age")" "$(ago "$age" %F)" >>zoned.log
        printf '{"ts":%s}\n' "$(ago "$age" %s)" >>unix.log
        printf '{"ts":"%s"}\n' "$(ago "$age" '%F %T')" >>local.log
        printf '{"ts":"%s","started":"%s"}\n' "$(ago '50 minutes')" "$(ago "$age")" >>prompt.log
    done
    for log in zoned unix local prompt; do esdb-append -q --json -t Line $log <$log.log; done
    for question in '--since -1h' '--since -3h --until -2h' '--count-by hour' '--since -9h --count-by 5min'; do
        read -ra options <<<"$question"
        for log in zoned unix; do
            one_hint 'holds a time 5 hours earlier; for the time in the log itself, add --log-time .data.ts' esdb-read $log "${options[@]}"
        done
        assert_silent messages esdb-read local "${options[@]}"
        assert_silent messages esdb-read prompt "${options[@]}"
    done
    assert_equal "$(esdb-read zoned --since -1h --count --log-time .data.ts)" 1
    one_hint '--since and --log-time .data.ts' esdb-tail zoned --once --since -1h
    for question in '--since -6h' '--since 2020-01-01' '--until -6h' '--until -5d' '--until +1h'; do
        read -ra options <<<"$question"
        assert_silent messages esdb-read zoned "${options[@]}"
        assert_silent messages esdb-read prompt "${options[@]}"
    done
    TZ=NOON$(($(date -u +%-H) - 12)) assert_silent messages esdb-read zoned --count-by day # the day began 12 hours ago
}

@test "raised times get their hint wherever time is used, but a raise by moments only with a fixed bound" {
    export TZ=UTC
    esdb-append -q -t Started --no-data other
    printf '{"time":"%s"}\n' "$(ago '1 minute')" | esdb-append -q -t Line --map time=.time --raise-times live
    printf '{"time":"%s"}\n' "$(ago '30 days')" | esdb-append -q -t Line --map time=.time --raise-times old
    advice='--log-time .metadata.original_epoch_us --log-time .epoch_us'
    one_hint "add $advice" esdb-read old --count-by day
    one_hint "add $advice" esdb-fold old --count true --since -1d
    one_hint "--since and $advice" esdb-tail old --once --since -1d
    one_hint "add $advice" esdb-read live --since 2020-01-01
    assert_silent messages esdb-read live --since -1d --count-by day
}

@test "an import that is refused for its old times names a path that --log-time can read" {
    esdb-append -q -t Started --no-data other
    printf '%s\n' 'Order Date,n' '2024-03-05T10:00:00Z,1' >orders.csv
    run -3 esdb-append --csv -t Row --map 'time=.Order Date' orders <orders.csv
    refute_output --partial log-time
    ESDB_CLIENT_WATCHED=1 run -3 --separate-stderr esdb-append --csv -t Row --map 'time=.Order Date' orders <orders.csv
    eval "advice=($(grep -o -e '--log-time .*' <<<"$stderr"))"
    esdb-append -q --csv -t Row orders <orders.csv
    assert_equal "$(esdb-read orders --count-by year "${advice[@]}")" '{"year":"2024","count":1}'
}

@test "a refused import advises --log-time only if that can read the time, and names --json if that is needed" {
    esdb-append -q -t Started --no-data other
    export ESDB_CLIENT_WATCHED=1
    echo '{"time":"2024-03-05T10:00:00Z","local":"2024-03-05T10:00:00","payload":{"n":1}}' >in
    run -3 esdb-append -t Line --map 'time={.local}Z' log <in
    refute_output --partial log-time
    run -3 esdb-append -t Line --map time=.time --map data=.payload log <in
    refute_output --partial log-time
    run -3 esdb-append -t Line --map time=.time log <in
    assert_output --partial 'use --json instead of --map, and read with --log-time .data.time'
    esdb-append -q -t Line --json log <in
    assert_equal "$(esdb-read log --count-by year --log-time .data.time)" '{"year":"2024","count":1}'
}

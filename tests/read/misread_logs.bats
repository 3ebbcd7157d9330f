#!/usr/bin/env bats
# shellcheck disable=SC2154 # run sets stderr
# Questions to logs that fail because the form of the lines or the range is wrong, and the correct ones that resemble them.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
}

teardown() {
    stop_server
}

lines() {
    printf '%s\n' "${@:2}" | esdb-append -q --lines -t Line "$1"
}

# request DAY STATUS
request() {
    printf '192.0.2.1 - - [%s/Mar/2024:10:00:00 +0000] "GET / HTTP/1.1" %s 5' "$@"
}

# fails NAME COMMAND...
fails() {
    run -9 --separate-stderr "${@:2}"
    assert_regex "$stderr" "\[$1\]"
}

# answers OUTPUT COMMAND...
answers() {
    run -0 --separate-stderr "${@:2}"
    assert_output "$1"
}

@test "a named format fails if it matches no line of the range, though it matches earlier ones" {
    lines web "$(request 04 500)" "shop:443 $(request 05 500)"
    local errors=(esdb-read web --parse combined --select '.data.status >= 500' --count)
    fails wrong-format "${errors[@]}" --from 1
    fails wrong-format "${errors[@]}" --from 1 --no-warn unparsed-lines
    fails wrong-format "${errors[@]}" --from 1 --upcast
    fails wrong-format "${errors[@]}" --log-time .data --since 2024-03-05
    answers 0 "${errors[@]}" --from 1 --no-warn wrong-format
    answers 1 "${errors[@]}"
}

@test "odd lines are no failure if a limit, a filter or another stream leaves only them" {
    lines web Welcome "$(request 05 200)"
    lines notes Hello
    answers 1 esdb-read web --parse combined -n 1 --count
    answers 1 esdb-read web --parse combined --grep Welcome --count
    answers 0 esdb-read web --parse combined --select '.data.status >= 500' --count
    answers 0 esdb-read web --log-time .data --since 2024-03-05 --grep Welcome --count
    answers 3 esdb-read notes web --parse combined --count
    answers 1 esdb-read notes web --log-time .data --since 2024-03-05 --count
}

@test "a pattern may miss a quiet hour, but not the newest lines too" {
    lines app '2024-03-05 09:00:00 took 5 ms' '2024-03-05 10:00:00 idle'
    answers 1 esdb-read app --parse '<_> <_> took <ms> ms' --log-time .data --since 2024-03-05T10:00 --count
    fails wrong-format esdb-read app --parse '<_> <_> lasted <ms> ms' --count
}

@test "threads that read ahead do not change the verdict" {
    { request 04 200; echo; yes "shop:443 $(request 05 500)" | head -n 100000; } | esdb-append -q --lines -t Line web
    for threads in 1 4; do
        fails wrong-format esdb-read web --threads $threads --parse combined --from 1 --count-by .data.status
        answers 1 esdb-read web --threads $threads --parse combined --select '.data.status == 200' --count
    done
}

@test "archived and stored lines make one answer" {
    lines web "$(request 04 200)" Goodbye
    lines app one two
    esdb-stream set --max-count 1 --archive web
    esdb-stream set --max-count 1 --archive app
    esdb-scavenge -q
    answers 2 esdb-read web --with-archive --parse combined --count
    fails wrong-format esdb-read app --with-archive --parse combined --count
    fails unreadable-times esdb-archive read app --log-time .data --since 2024-03-05 --count
}

@test "a zone or a date in a trace is in doubt only if it can touch the range" {
    lines db '2024-03-05 09:58:00 PST checkpoint' '2024-03-09 10:00:00 UTC checkpoint'
    fails time-zone esdb-read db --log-time .data --since 2024-03-05T12:00 --count
    answers 1 esdb-read db --log-time .data --since 2024-03-08 --count
    lines app '2024-03-05 09:58:00 ERROR' '  at a' 'expired 2023-01-01 00:00:00' '  at b' '2024-03-05 09:59:00 ok'
    fails guessed-time esdb-read app --log-time .data --since 2024-03-05 --count
    answers 0 esdb-read app --log-time .data --since 2024-03-08 --count
}

@test "a date before the store began fails only if the log's own time is on its other side" {
    lines app '2024-03-05 10:00:00 ERROR'
    esdb-append -q -t Born -d birthday=1980-01-01 people
    fails append-time esdb-read app --since 2024-03-05 --until 2024-03-06 --count
    assert_regex "$stderr" 'add --log-time \.data '
    fails append-time esdb-fold app --since 2024-03-06 --count true
    answers 1 esdb-read app --since 2024-03-05 --count
    answers 0 esdb-read app --until 2024-03-04 --count
    answers 1 esdb-read app --since -7d --count
    answers 1 esdb-read app --since "$(date +%F)" --count
    answers 1 esdb-read people --since 2024-03-06 --count
}

@test "the same day for --since and --until fails on the first day of an imported log" {
    lines app '2024-03-05 10:00:00 a' '2024-03-06 10:00:00 b'
    fails append-time esdb-read app --since 2024-03-05 --until 2024-03-05 --count
    answers 0 esdb-read app --since 2024-03-04 --until 2024-03-04 --count
    answers 0 esdb-read app --since 2024-03-04 --until 2024-03-05 --count
}

@test "in archives, the same day for --since and --until fails if it leaves out an event" {
    lines app '2024-03-05 10:00:00 a' '2024-03-06 10:00:00 b'
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive app
    fails doubtful-argument esdb-archive read app --log-time .data --since 2024-03-05 --until 2024-03-05 --count
    answers 0 esdb-archive read app --log-time .data --since 2024-03-06 --until 2024-03-06 --count
}

@test "over HTTP, the same day for since and until fails if it leaves out an event" {
    echo '{"at":"2024-03-05T09:00:00Z"}' | esdb-append -q -t Sold --map time=.at sales
    start_server
    run -0 curl -s "$URL/streams/sales?since=2024-03-05&until=2024-03-05"
    assert_output --partial 'add no-warn=doubtful-argument'
    run -0 curl -sf "$URL/streams/sales?since=2024-03-06&until=2024-03-06"
    assert_output ''
}

@test "a timeline fails for a log that it leaves out after very many short streams" {
    seq 20000 | sed 's/.*/{"stream_id":"order-&","event_type":"Placed","data":{"n":&}}/' | esdb-append -q
    lines log-text '2024-03-05 10:00:00 a'
    esdb-read --all --log-time .data
    echo '{"ts":1709632801,"msg":"c"}' | esdb-append -q --json -t Line log-json
    fails unreadable-times esdb-read --all --log-time .data
}

@test "a timeline fails if its path suits only the text logs or only the JSON logs, and the advice works" {
    local now
    now=$(date +%FT%T)
    lines log-text Welcome '2024-03-05 10:00:00 a' '2024-03-05 10:00:02 b'
    echo '{"ts":1709632801,"msg":"c"}' | esdb-append -q --json -t Line log-json
    fails unreadable-times esdb-read 'log-*' --log-time .data
    assert_regex "$stderr" 'use --log-time \.data --log-time \.data\.ts '
    fails unreadable-times esdb-read 'log-*' --log-time .data --grep c -n 1 --no-warn missing-time
    fails unreadable-times esdb-read 'log-*' --log-time .data --count-by hour --threads 3
    fails unreadable-times esdb-read 'log-*' --log-time .data --parse '<_> <_> <word>'
    fails unreadable-times esdb-read 'log-*' --log-time .data.ts
    assert_regex "$stderr" 'use --log-time \.data\.ts --log-time \.data '
    answers $'1\n0\n2' esdb-read 'log-*' --log-time .data --log-time .data.ts --jq .version
    answers $'1\n2' esdb-read 'log-*' --log-time .data --no-warn unreadable-times --jq .version
    echo "{\"time\":\"$now\"}" | esdb-append -q --json -t Line live
    fails unreadable-times esdb-read log-text live --log-time .data
    start_server
    run -0 curl -s "$URL/streams/live?log-time=.data&since=2024-03-05"
    assert_output --partial 'use log-time=.data&log-time=.data.time'
}

@test "a timeline fails if JSON logs have different names for their time, and the advice works" {
    echo '{"time":"2024-03-05T10:00:02Z"}' | esdb-append -q --json -t Line log-web
    echo '{"ts":1709632801.5}' | esdb-append -q --json -t Line log-zap
    echo '{"@timestamp":"2024-03-05T10:00:00Z"}' | esdb-append -q --json -t Line ecs
    fails unreadable-times esdb-read 'log-*' --log-time .data.time
    assert_regex "$stderr" 'use --log-time \.data\.time --log-time \.data\.ts '
    fails unreadable-times esdb-read ecs log-web --log-time .data --log-time '.data["@timestamp"]'
    answers $'"log-zap"\n"log-web"' esdb-read 'log-*' --log-time .data.time --log-time .data.ts --jq .stream_id
    esdb-append -q -t Shipped -d shipped=2024-03-06T10:00:00Z order
    esdb-append -q -t Booked -d date=2024-03-06 booking
    answers 1 esdb-read log-web order booking --log-time .data.time --since 2024-03-05 --count
}

@test "events that have no time, or only lack the field, may be left out of a timeline" {
    lines app '2024-03-05 10:00:00 a'
    esdb-append -q -t Born -d birthday=1980-01-01 people
    answers 1 esdb-read --all --log-time .data --since 2024-03-05 --count
    esdb-append -q -t Shipped -d shipped=2024-03-06T10:00:00Z order-1
    esdb-append -q -t Placed -d time=2024-03-05T10:00:00Z order-2
    answers 1 esdb-read 'order-*' --log-time .data.shipped --since 2024-03-05 --count
    answers 1 esdb-read --all -t Line --log-time .data --since 2024-03-05 --count
    lines order-notes Hello
    answers 1 esdb-read 'order-*' --log-time .data.shipped --since 2024-03-05 --count
}

@test "a range that ends before the store began fails even if the first line is only hours old" {
    lines app "$(date -d '-5 hours' '+%F %T') ERROR"
    fails append-time esdb-read app --until "$(date -d '-4 hours' +%FT%T)" --count
    assert_regex "$stderr" 'add --log-time \.data '
    answers 0 esdb-read app --until "$(date -d '-6 hours' +%FT%T)" --count
    answers 1 esdb-read app --since "$(date -d '-4 hours' +%FT%T)" --count
    esdb-append -q -t Placed -d "time=$(date +%FT%T)" order
    answers 0 esdb-read order --until "$(date -d '-4 hours' +%FT%T)" --count
    esdb-append -q -t Booked -d "date=$(date +%F)" booking
    answers 0 esdb-read booking --until "$(date -d '-1 minute' +%FT%T)" --count
}

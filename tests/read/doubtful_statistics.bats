#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is of bats
# Statistics that could mislead: each is right, or has a warning whose advice works.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
}

FORMS=('@' '(@)' 'def f: .; @') # a path, a native expression, and one for libjq

given() { printf '%s\n' "$@" | esdb-append -q --lines --content-type application/json -t T s; }

# log STREAM LINE...
log() { printf '%s\n' "${@:2}" | esdb-append -q --lines -t Line "$1"; }

# answers OUTPUT ARGUMENT...: without a warning.
answers() {
    run -0 esdb-read "${@:2}"
    assert_output "$1"
}

# warns NAME TEXT ARGUMENT...: exactly once.
warns() {
    run -0 --separate-stderr esdb-read "${@:3}"
    assert_equal "$(wc -l <<<"$stderr")" 1
    assert_regex "$stderr" "warning: .*$2.* \[$1\]$"
}

# fails NAME TEXT ARGUMENT...: with one warning, and the option that accepts it.
fails() {
    run -9 --separate-stderr esdb-read "${@:3}"
    assert_equal "${#stderr_lines[@]}" 2
    assert_regex "${stderr_lines[0]}" "warning: .*$2.* \[$1\]$"
    assert_regex "${stderr_lines[1]}" "add --no-warn $1$"
}

advice() { sed 's/.*add: //; s/ \[[a-z-]*\]$//; q' <<<"$stderr"; }

@test "a maximum of numbers in text fails" {
    log plain 9.5 60.25 0.02
    for form in "${FORMS[@]}"; do
        fails text-order '--max compared "9.5" and "60.25" as text' plain --max "${form/@/.data}"
    done
    answers '{"count":3,"max":60.25}' plain --max ".data $(advice)"
    log units took=95ms took=1200ms other=1
    fails text-order '"95ms" and "1200ms"' units --parse logfmt --max .data.took --min .data.took
    answers '{"count":3,"max":1200}' units --parse logfmt --max ".data.took $(advice)"
    log units took=1500
    answers '{"count":4,"max":1500}' units --parse logfmt --max ".data.took $(advice)"
    for pair in '-1|-2' '5s|3m' 'n/a|12' '1.9.0|1.10.0'; do
        log "s$((++n))" "${pair%|*}" "${pair#*|}"
        fails text-order 'as text' "s$n" --min .data
    done
}

@test "texts that sort correctly get no warning" {
    for pair in 'apple|pear' '3M|Acme' 'Marc 5|Mary 10' '007|120' '09:30|10:15' '1a2b3c4|99ffe01' '2024-03-05|2024-03-05T10:00:00.5Z' \
        '2024-03-05T10:00:00+01:00|2024-04-05T10:00:00+02:00'; do
        log "s$((++n))" "${pair#*|}" "${pair%|*}"
        answers "{\"count\":2,\"min\":\"${pair%|*}\"}" "s$n" --min .data
    done
}

@test "times that do not sort as text fail, and the word time gives the first and the last" {
    for pair in '31/Mar/2024:23:00:00 +0000|01/Apr/2024:01:00:00 +0000' 'Sun Mar 31 23:00:00 2024|Mon Apr 01 01:00:00 2024' \
        '2024-04-01T04:00:00+05:00|2024-04-01T01:00:00Z'; do
        log "s$((++n))" "${pair#*|}" "${pair%|*}"
        fails text-order '--log-time, and use --min time' "s$n" --min .data
        answers '{"count":2,"min":"2024-03-31T23:00:00.000000+00:00","max":"2024-04-01T01:00:00.000000+00:00"}' \
            "s$n" --log-time .data --min time --max time
    done
    answers "{\"count\":2,\"max_time\":$(esdb-read s1 -r -n 1 --fields time | jq .time),\"max_version\":1}" s1 --max time --max .version
    answers '{"count":0,"min":null}' s1 -t Other --min time
    run -2 esdb-read s1 --sum time
}

@test "two spellings of a parsed number are counted apart" {
    log s 'a=2.0 b=0.50 version=1.1' 'a=2 b=0.50 version=1.10' 'a=3 b=0.7 version=1.10'
    answers $'{"version":1.1,"count":1}\n{"version":1.10,"count":2}' s --parse logfmt --count-by .data.version
    for form in '@' '@ | values' '@ | tostring'; do
        for other in .data.b 'def f: .; 1'; do # the second leaves the event to libjq
            run -0 esdb-read s --parse logfmt --distinct "${form/@/.data.a}" --max "$other"
            assert_regex "$output" '^\{"count":3,"distinct":3,'
            run -0 esdb-read s --parse logfmt --count-by "${form/@/.data.version}" --max "$other"
            assert_regex "${output//\"/}" ':1.1,count:1,.*:1.10,count:2,'
        done
    done
    run -0 esdb-read s --strict --parse logfmt --count-by '.data.b,.data.a > 1' --distinct .data.b --percentile 50 .data.version
    given '{"v":1.1}' '{"v":1.10}'
    answers '{"v":1.1,"count":2}' s -t T --count-by .data.v
}

@test "a statistic without any value warns, unless nothing matched" {
    given '{"n":1}' '{}'
    for option in sum min max mean distinct last; do
        for form in "${FORMS[@]}"; do
            warns no-values "--$option: .*data.m" s --sum .data.n "--$option" "${form/@/.data.m}"
        done
    done
    run -0 esdb-read s --strict --count-by .version --sum .data.n
    answers '{"count":0,"sum":0}' s -t Other --sum .data.m
    answers '{"count":2,"sum":0}' s --sum 'select(.data.n > 5) | .data.n'
}

@test "a lone dash is a missing number only in a parsed line" {
    log lines n=5 n=- n=70
    for form in "${FORMS[@]}"; do
        n=${form/@/.data.n}
        for way in --threads=1 --upcast '--select=def f: .; true'; do
            answers '{"count":3,"sum":75,"mean":37.5,"max":70,"p50":5,"distinct":3}' lines --parse logfmt "$way" \
                --sum "$n" --mean "$n" --max "$n" --percentile 50 "$n" --distinct "$n"
        done
    done
    given '"-"'
    run -8 esdb-read s --sum .data
}

@test "the sum of a condition counts" {
    given 200 500 503
    for form in "${FORMS[@]}"; do
        answers '{"count":3,"sum":2}' s --sum "${form/@/.data} >= 500"
    done
    run -8 esdb-read s --max '.data >= 500'
    refute_output --partial tonumber
}

@test "the values of an event that is not counted do not matter" {
    given '{"path":"/a","ms":5}' '{"ms":"n/a"}' '{"path":"/a","ms":7}'
    for form in "${FORMS[@]}"; do
        answers '{"key1":"/a","count":2,"sum":12}' s --count-by "${form/@/.data.path} | values" --sum .data.ms
        answers '{"key1":"/a","count":2,"sum":12}' s --count-by '.data.path | values' --sum "${form/@/.data.ms}"
        run -8 esdb-read s --count-by "${form/@/.data.path}" --sum .data.ms
        assert_output "esdb-read: s: version 1: .data.ms is not a number: \"n/a\"; to convert it, give esdb-read the expression '.data.ms | values | select(. != \"n/a\") | tonumber'"
    done
}

@test "results and warnings do not depend on the number of threads" {
    seq 80000 | sed 's/.*/v=1.1 t=&ms n=-/; 70000s/1.1 /1.10 /' | esdb-append -q --lines -t Line s
    for threads in 1 4; do
        esdb-read --all --threads "$threads" --parse logfmt --count-by .data.v --max .data.t --sum .data.n --max time >"$threads" 2>&1 ||
            [ $? = 9 ]
    done
    cmp 1 4
    assert_equal "$(grep -c warning: 4)" 2
    grep -qF '"v":1.10,"count":1,' 4
}

@test "--top-by ranks by any statistic, and a terminal is told of it" {
    given '{"k":"a","n":1}' '{"k":"a","n":9}' '{"k":"b","n":10}' '{"k":"c"}' '{"k":"d","n":-1}' '{"k":"e","n":9}'
    for ranking in count=abcde sum=abecd mean=beadc p99=baedc max=edcba; do
        run -0 esdb-read s --count-by .data.k --sum .data.n --mean .data.n --percentile 99 .data.n --max .data.k --top-by "${ranking%=*}"
        assert_equal "$(jq -j .k <<<"$output")" "${ranking#*=}"
    done
    fails text-order '--top-by compared "9" and "10"' s --count-by .data.k --last '.data.n | values | tostring' --top-by last
    run -2 esdb-read s --count-by .data.k --mean .data.n --top-by k
    assert_output --partial 'use one of: mean, count'
    run -2 esdb-read s --mean .data.n --top-by mean
    answers '{"k":"a","count":2,"mean":5}' s --count-by .data.k --mean .data.n --top 1
    run -0 script -qec 'esdb-read s --no-pager --count-by .data.k --mean .data.n --top 1' /dev/null </dev/null
    assert_output --partial 'hint: --top ranks by count; to rank by mean, add: --top-by mean'
    for options in '--sum .data.n' '--mean .data.n --top-by mean'; do
        run -0 script -qec "esdb-read s --no-pager --count-by .data.k --top 1 $options" /dev/null </dev/null
        refute_output --partial hint
    done
}

@test "--top-by works by address and over HTTP" {
    needs_built esdb-httpd
    given 1 1 5
    start_server
    answers '{"data":5,"count":1,"mean":5}' -S "$URL" s --count-by .data --mean .data --top 1 --top-by mean
    expect 200 GET '/events?count-by=.data&mean=.data&top=1&top-by=mean'
    assert_output '{"data":5,"count":1,"mean":5}'
    expect 400 GET '/events?count-by=.data&top-by=mean'
}

@test "the sum of a fold warns if it got no value, unless it continues a saved one" {
    given '{"n":0}'
    run -9 esdb-fold s --sum .data.m --strict
    assert_output --regexp 'none has a value for .data.m;.*\[no-values\]'
    run -0 esdb-fold s -t Other --sum .data.m
    assert_output 0
    run -0 esdb-fold s --name total --sum .data.n
    assert_output 0
    given '{}'
    run -0 esdb-fold s --name total --sum .data.n
    assert_output 0
}

@test "a condition that orders only a missing field gives no value" {
    given '{"status":200}' '{"status":404}' '{}'
    warns no-values '\.data\.code >= 400' s --sum '.data.code >= 400'
    answers '{"count":3,"sum":1}' s --sum '.data.status >= 400'
    answers '{"count":3,"sum":0}' s --sum '.data.status >= 500'
    answers '{"count":3,"sum":0}' s --sum '.data.error != null'
}

@test "a regular expression that finds nothing on a quiet day causes no warning" {
    log auth 'Accepted password for a'
    answers '{"count":1,"distinct":0}' auth --distinct '.data | scan("Invalid user [a-z]+")'
    answers '{"count":1,"sum":0}' auth --sum '.data | capture("took (?<ms>[0-9]+)").ms | tonumber'
}

@test "no advice strips one unit from numbers with two" {
    log go dur=95ms dur=1.2s
    fails text-order 'makes one number of each' go --parse logfmt --max .data.dur
}

# doubts_time TEXT ARGUMENT...
doubts_time() {
    run -9 --separate-stderr esdb-read "${@:2}"
    assert_equal "$(grep -c "warning: .*$1.* \[guessed-time\]$" <<<"$stderr")" 1
}

@test "hours of a date without a time of day fail, but its days do not" {
    log app '2024-03-05 10:00:00 a' '2024-03-05 15:00:00 b'
    doubts_time midnight app --parse '<date> <_>' --log-time .data.date --count-by hour
    doubts_time midnight app --log-time .data --log-time-format %F --count-by 5min
    answers '{"day":"2024-03-05","count":2}' app --parse '<date> <_>' --log-time .data.date --count-by day
    answers '{"hour":"2024-03-05T10","count":1}' app --log-time .data --log-time-format '%F %T' --count-by hour --top 1
}

@test "a format that leaves out PM fails, and the advice works" {
    log app '03/05/2024 01:00:00 AM a' '03/05/2024 01:00:00 PM b'
    doubts_time 'add %p' app --log-time .data --log-time-format '%m/%d/%Y %T' --max time
    answers '{"count":2,"max":"2024-03-05T13:00:00.000000+00:00"}' app --log-time .data --log-time-format '%m/%d/%Y %T %p' --max time
    log kernel '03/05/2024 01:00:00 PM: suspend'
    answers '{"count":1,"max":"2024-03-05T01:00:00.000000+00:00"}' kernel --log-time .data --log-time-format '%m/%d/%Y %T' --max time
}

@test "--top-by fails if it leaves out a number in quotes, but not for a word" {
    given '{"ms":5}' '{"ms":"n/a"}'
    warns no-values 'left out 1 event' s --top 1 --top-by .data.ms
    given '{"ms":"1200"}'
    fails no-values 'left out 2 events' s --top 1 --top-by .data.ms
}

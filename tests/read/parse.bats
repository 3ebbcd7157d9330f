#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # $ in JSON; variables of one test; $stderr is of bats
# --parse: fields of text lines, by a pattern, as an access log, and as logfmt.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
}

WARNING='warning: --parse: 1 line did not match (first at position 1) [unparsed-lines]'

app_log() {
    printf '%s\n' 'level=info ms=5' 'starting up' 'level=error ms=70' | esdb-append -q --lines -t Line app
}

# gives PATTERN LINE FIELDS
gives() {
    printf '%s\n' "$2" | esdb-append -q --lines -t Line one
    assert_equal "$(esdb-read one -r -n 1 --parse "$1" --jq '.data | del(.line)' 2>/dev/null)" "$3"
}

# bats test_tags=quick
@test "a pattern splits a line into fields" {
    gives '<a> <_> [<b>] <c>' 'x   y [1 2] the rest' '{"a":"x","b":"1 2","c":"the rest"}'
    gives '"<a>" <b>' '"x\" y\\" z' '{"a":"x\\\" y\\\\","b":"z"}'
    printf '%s\n' 'x "ab":2 {"ab":3} "y"' | esdb-append -q --lines -t Line quotes
    assert_equal "$(esdb-read quotes --parse '<ab> <_>' --jq .data.ab)" '"x"'
    gives '\<<a>>' '<13>ignored' '{"a":13}'
    gives '<a> <_>' x '{"a":"x"}'
    gives '[<a>] <_>' '[x]' '{"a":"x"}'
    gives '<a> <b>' x '{}'
    gives 'a<b>' xab '{}'
    gives '<a> <b>' $'caf\351 1' '{"a":"caf�","b":1}'
    gives '<a> <b> <c> <d> <e> <f>' '-1.5 123456789012345 1234567890123456 007 95e9400734030398 1.' \
        '{"a":-1.5,"b":123456789012345,"c":"1234567890123456","d":"007","e":"95e9400734030398","f":"1."}'
    gives '<a> <b> <c> <d> <e> <f>' '1e5 1e- 1.e-5 1e+5x 2.5e 1e+999' \
        '{"a":"1e5","b":"1e-","c":"1.e-5","d":"1e+5x","e":"2.5e","f":"1e+999"}'
}

@test "combined does not take a prefix for the client, but a user's name may have spaces" {
    for prefix in 'web-1  |' 'Mar  5 10:00:00 web1 nginx:' '2024-03-05T10:00:00.1Z stdout F' 'web1 - nginx:' 'Mar 5 10:00:00 [web]'; do
        gives combined "$prefix"' ::1 - - [T] "GET /" 200 1' '{}'
        gives "$prefix <ip> <_>" "$prefix"' ::1 - - [T] "GET /" 200 1' '{"ip":"::1"}'
    done
    gives combined '::1 - Ann Lee [T] "GET /" 200 1' \
        '{"ip":"::1","user":"Ann Lee","time":"T","method":"GET","path":"/","status":200,"bytes":1}'
}

@test "combined and logfmt are known by name" {
    local head='"ip":"::1","user":"ann","time":"T +0100"'
    gives combined '::1 - ann [T +0100] "GET /a b HTTP/1.1" 200 12 "-" "curl 8" 0.1' \
        "{$head"',"method":"GET","path":"/a b","status":200,"bytes":12,"referrer":"-","agent":"curl 8"}'
    gives combined '::1 - ann [T +0100] "-" 408 -' "{$head"',"method":null,"path":null,"status":408,"bytes":null}'
    gives combined '::1 - ann [T +0100] "GET /" ok 1' '{}'
    gives combined 'example.org:80 ::1 - - [T] "GET /" 200 1' '{}'
    gives combined '::1, ::2, ::3 - - [T] "GET /" 200 1' '{}'
    gives logfmt 'word "x y=1" a=1 b="2" c="say \"hi\"" d= line=7 e=x=y f="\q' \
        '{"a":1,"b":"2","c":"say \"hi\"","d":"","_line":7,"e":"x=y","f":"\\q"}'
}

@test "an invalid pattern is refused" {
    local pattern
    for pattern in '' json '<_>' '<a><b>' '<a> <a>' '<line>' '<a' '<a b>'; do
        run -2 esdb-read --all --parse "$pattern"
        assert_output --partial pattern
    done
    run -2 esdb-read --all --match '{"$parse":1}'
    run -2 esdb-read --all --parse logfmt -v
}

@test "filters see the fields, --grep sees the line, and other lines are counted once" {
    app_log
    run -0 --separate-stderr esdb-read app --parse logfmt --output data -n 2
    assert_output $'{"level":"info","ms":5,"line":"level=info ms=5"}\n{"line":"starting up"}'
    assert_equal "$stderr" "esdb-read: $WARNING"
    local option
    for option in --literal --upcast --reverse; do
        run -0 --separate-stderr esdb-read app --parse logfmt --select '.data.ms > 9' --jq .data.ms "$option"
        assert_output 70
        assert_equal "$stderr" "esdb-read: $WARNING"
    done
    run -0 esdb-read app --parse logfmt --grep l=e --jq .data.ms
    assert_output 70
    run -0 --separate-stderr esdb-read app --parse logfmt --grep l=e -v --jq .data.ms
    assert_output $'5\nnull'
    run -0 --separate-stderr esdb-tail app -n 2 --until-end --parse logfmt --jq .data.ms
    assert_output $'null\n70'
    assert_equal "$stderr" "esdb-tail: $WARNING"
}

@test "threads parse and count as one thread does" {
    seq 100000 | awk '{print ($1 % 1000 ? "n " $1 " " $1 % 7 : "other")}' | esdb-append -q --lines -t Line app
    local threads selection
    for threads in 1 3; do
        for selection in app --all; do
            run -0 --separate-stderr esdb-read "$selection" --threads "$threads" --parse 'n <n> <k>' \
                --match '{"data":{"k":3}}' --fields data.n --output csv
            assert_equal "$(tail -n +2 <<<"$output" | tr -d '\r' | cksum)" "$(seq 3 7 100000 | grep -v '000$' | cksum)"
            assert_equal "$stderr" 'esdb-read: warning: --parse: 100 lines did not match (first at position 999) [unparsed-lines]'
        done
    done
}

@test "statistics see every field that a key, a filter or the time reads" {
    printf '%s\n' '::1 - - [05/Mar/2024:10:05:00 +0000] "GET /a HTTP/1.1" 500 7 "r" "curl"' 'PoolError' |
        esdb-append -q --lines -t Line web
    counts() {
        run -0 --separate-stderr esdb-read web --parse combined "${@:2}"
        assert_output "$1"
    }
    counts '{"count":1,"last":"curl"}' --last .data.agent --select '.data.path == "/a"'
    counts '{"count":1,"sum":7}' --sum .data.bytes --match '{"data":{"method":"GET"}}'
    counts '{"hour":"2024-03-05T10","count":2}' --count-by hour --log-time .data.time
    counts '{"hour":"2024-03-05T10","count":2}' --count-by hour --log-time .data
    counts '{"count":2,"max":10,"min":"::1"}' --max '.data | length' --min .data.ip
    counts '{"count":2,"last":"PoolError"}' --last '.data["line"]'
    counts '{"count":2,"distinct":2}' --distinct .data
    counts '{"count":2,"last":"r"}' --last 'def f: .data; f.referrer'
    counts '{"type":"Line","count":2}' --count-by type
    counts '{"count":2,"max":1709633100000000}' --log-time .data.time --max .logged_us
    run -0 esdb-read web --log-time .data --since 2024-03-05 --percentile 50 .epoch_us
    assert_output --partial 'warning: in --percentile, .epoch_us'
}

@test "a subscription stores its pattern, also for events that are delivered again" {
    app_log
    esdb-sub create s app --parse logfmt --select .data.ms
    run -0 --separate-stderr esdb-tail --name s --once --jq .data.ms
    assert_output $'5\n70'
    esdb-sub create p app --parse logfmt --grep error
    run esdb-tail --name p --once --retries 0 --exec -- false
    esdb-sub parked retry p --every
    esdb-tail --name p --once --exec -- sh -c 'cat >>seen'
    assert_equal "$(jq .data.ms seen)" 70
}

@test "a server parses too" {
    needs_built esdb-httpd
    app_log
    start_server
    expect 200 GET '/streams/app?parse=logfmt'
    assert_output "$(esdb-read app --parse logfmt 2>/dev/null)"
    grep -i '^Esdb-Message:.*1 line did not match' headers
    expect 200 GET '/streams/app?parse=logfmt&follow&until-end&from=0'
    assert_output --partial '"ms":70'
    expect 400 GET '/events?parse=json'
    expect 201 PUT '/subscriptions/s?stream=app&parse=logfmt'
    run -0 --separate-stderr esdb-tail -S "$URL" --name s --once --jq .data.ms
    assert_output $'5\nnull\n70'
    run -0 --separate-stderr esdb-read -S "$URL" app --parse '<_>=<level> <_>' --jq .data.level
    assert_output $'"info"\nnull\n"error"'
    assert_equal "$stderr" "esdb-read: $WARNING"
}

@test "measurements are numbers, as Python, Go and Java print them" {
    printf 's=%s\n' 0.0009999275207519531 1e-05 1.5E-7 25.5 1e+06 1.5E10 | esdb-append -q --lines -t L measured
    run -0 esdb-read measured --parse logfmt --select '.data.s > 10' --count
    assert_output 3
    run -0 esdb-read measured --parse logfmt --sum .data.s
    assert_output '{"count":6,"sum":15001000025.5010100775207519531}'
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in jq programs; $stderr is of bats
# The statistics of esdb-read, the names of their columns, and periods as keys.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
}

# given DATA...: appends an event for each to the stream s.
given() {
    printf '%s\n' "$@" | esdb-append -q --lines --content-type application/json -t T s
}

@test "every statistic agrees with an independent computation, on one thread and on several" {
    python3 "$BATS_TEST_DIRNAME/compare_statistics.py" "$SEED"
}

@test "without keys there is one row, even without events" {
    given '{"n":1}' '{"n":2}' '{"n":4}'
    run -0 esdb-read s --max .data.n --mean '.data.n > 1' --percentile 50 .data.n --output csv
    assert_output "$(printf 'count,max,mean,p50\n3,4,0.66666666666666667,2')"
    run -0 esdb-read s -t Other --sum .data.n --min .data.n --mean .data.n --distinct .data.n --last .data.n --percentile 1 .data.n
    assert_output '{"count":0,"sum":0,"min":null,"mean":null,"distinct":0,"last":null,"p1":null}'
}

@test "no two columns have the same name, and --top ranks by the first sum" {
    given '{"type":"card","max":1,"a":1,"b":9}' '{"type":"cash","max":1,"a":2,"b":3}'
    run -0 esdb-read s --count-by .data.type,type,.data.max --max .data.b --sum .data.a --sum .data.b --sum '.data.b + 1' --top 1
    assert_output '{".data.type":"cash","type":"T","max":1,"count":1,"max_b":3,"sum_a":2,"sum_b":3,"sum_4":4}'
    run -0 esdb-read s --count-by type,type --min .data.a --min .data.a
    assert_output '{"type":"T","type_2":"T","count":2,"min_a":1,"min_a_2":1}'
}

@test "invalid statistics and values are refused" {
    given '{"n":"x","t":true}'
    for rank in 101 -1 x 1e1 5. ''; do
        run -2 esdb-read s --percentile "$rank" .data.n
        assert_output --partial 'is not a number from 0 to 100'
    done
    run -2 esdb-read s --percentile .data.n
    run -2 esdb-read s --max .data.n --min n
    assert_output --partial '--min: '
    run -8 esdb-read s --percentile 50 .data.n
    assert_output --partial '.data.n is not a number'
    run -8 esdb-read s --max '(.data.t)'
    assert_output --partial '--max gives no number'
}

@test "an event on which a key or statistic fails is left out whole, also behind a question mark" {
    given '{"size":"1","tags":["A"]}' '{"size":"2","tags":["A",5]}' '{"size":"3"}'
    run -8 esdb-read s --count-by '.data.size | tonumber?,.data.tags[] | ascii_downcase'
    assert_line --index 0 '{"key1":1,"key2":"a","count":1}'
    assert_line --index 1 --partial 'left out 2 events'
    run -8 esdb-read s --max .data.size --sum '.data.size | tonumber?' --last '.data.tags[] | ascii_downcase'
    assert_line --index 0 '{"count":1,"max":"1","sum":1,"last":"a"}'
    assert_line --index 1 --partial 'left out 2 events'
}

@test "a maximum of numbers and strings fails" {
    given 7 '"-"'
    run -9 --separate-stderr esdb-read s --max .data
    assert_output '{"count":2,"max":"-"}'
    assert_regex "$stderr" 'warning: --max met both numbers and strings'
    run -0 esdb-read s --max '.data | tonumber?'
    assert_output '{"count":2,"max":7}'
}

@test "a sum may have more digits than its summands" {
    given '{"a":0.3,"b":0.1,"c":0.2}' '{"a":1250000,"b":0,"c":0}'
    run -0 esdb-read s --sum '.data | .a - .b - .c' --mean '.data | .a - .b - .c'
    assert_output '{"count":2,"sum":1249999.999999999999999972244424384371086,"mean":625000}'
    given '{"a":1e5000}'
    run -8 esdb-read s --sum .data.a
    assert_output --partial 'too many digits'
}

@test "binary data is a key in base64" {
    printf 'caf\xe9\n' | esdb-append -q --lines -t Line s 2>/dev/null
    run -0 esdb-read s --count-by .data_base64 --last .data_base64
    assert_output '{"data_base64":"Y2Fm6Q==","count":1,"last":"Y2Fm6Q=="}'
}

@test "--jq-timeout governs keys and statistics" {
    given 1
    for option in --count-by --max; do
        run esdb-read s "$option" 'last(range(1e12))' --jq-timeout 20ms
        assert_failure
        assert_output --regexp '20 ?ms.*--jq-timeout'
    done
}

@test "periods divide the local day" {
    printf '2020-03-05T%sZ x\n' 00:14:59 00:15:00 00:19:59 | esdb-append -q --lines -t Line s
    TZ=XXX-5:45 run -0 esdb-read s --log-time .data --count-by 6h,5min,30s,second --output csv
    assert_output '6h,5min,30s,second,count
2020-03-05T00,2020-03-05T05:55,2020-03-05T05:59:30,2020-03-05T05:59:59,1
2020-03-05T06,2020-03-05T06:00,2020-03-05T06:00:00,2020-03-05T06:00:00,1
2020-03-05T06,2020-03-05T06:00,2020-03-05T06:04:30,2020-03-05T06:04:59,1'
    for period in 7min 48h 0s 5m 99999999999h; do
        run -2 esdb-read s --count-by "$period"
        assert_output --partial "$period"
    done
}

@test "too many different values are refused, not estimated" {
    local options=()
    for _ in {1..32}; do options+=(--distinct .data); done
    python3 -c 'for i in range(900): print("x" * 10000, i)' | esdb-append -q --lines -t Line s
    run_split esdb-read s "${options[@]}"
    assert_failure 2
    assert_output ''
    assert_regex "$stderr" 'too many different values: exact statistics need more than 256 MiB'
    run -2 esdb-read s "${options[@]}" --sum .version
    assert_output --partial 'more than 32 statistics'
}

@test "statistics work by address and over HTTP, in their order and with arguments" {
    needs_built esdb-httpd
    given '{"n":1}' '{"n":2}'
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -0 esdb-read -S "$store" s --argjson f 3 --sum .data.n --percentile 99 '.data.n * $f' --sum .version --last .data
        assert_output '{"count":2,"sum_n":3,"p99":6,"sum_version":1,"last":{"n":2}}'
    done
    expect 200 GET '/events?sum=.data.n&percentile=99%3D.data.n*$f&sum=.version&argjson=f%3D3'
    assert_output '{"count":2,"sum_n":3,"p99":6,"sum_version":1}'
    expect 400 GET '/events?percentile=99'
    expect 400 GET '/events?max=.data.n&follow'
}

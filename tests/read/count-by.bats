#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # programs of jq; variables of one test; $stderr is of bats
# esdb-read --count-by: groups, their counts and sums, compared with what jq makes of the same events.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

sales() {
    python3 - <<'END' | esdb-append -q --preserve
import json
for i in range(4000):
    print(json.dumps({"stream_id": f"order-{i % 90}", "event_type": ("Placed", "Paid", "Sent")[i % 3], "epoch_us": 1700000000000000 + i * 60_000_000,
                      "data": {"total": i / 4, "city": (None, "Oslo", "Köln", 'a"b\\', 7)[i % 5]}}))
END
}

@test "--count-by counts as jq does" {
    sales
    esdb-read --all >events
    run diff <(esdb-read --all --count-by type --sum .data.total) \
        <(jq -cs 'group_by(.event_type)[] | {type: .[0].event_type, count: length, sum: (map(.data.total) | add)}' events)
    assert_output ''
    run diff <(esdb-read --all --count-by day,type) \
        <(jq -cs 'map({day: (.epoch_us / 1e6 | strftime("%Y-%m-%d")), type: .event_type}) | group_by(.)[] | .[0] + {count: length}' events)
    assert_output ''
    run diff <(esdb-read --all --count-by .data.city | sort) \
        <(jq -cs 'group_by(.data.city)[] | {city: .[0].data.city, count: length}' events | sort)
    assert_output ''
    run esdb-read --all -t Paid --count-by category,month
    assert_output '{"category":"order","month":"2023-11","count":1333}'
    TZ=Asia/Kolkata run esdb-read --all -n 1 --count-by hour
    assert_output '{"hour":"2023-11-15T03","count":1}'
}

@test "weeks are those of ISO 8601, and minutes are local" {
    sales
    TZ=Asia/Kathmandu run esdb-read --all -n 3 --count-by minute --output csv
    assert_output $'minute,count\n2023-11-15T03:58,1\n2023-11-15T03:59,1\n2023-11-15T04:00,1'
    for time in 1996-12-29T23:59:59 1996-12-30T00:00:00 1999-01-03T23:59:59 1999-01-04T00:00:00; do
        echo "{\"stream_id\":\"s\",\"event_type\":\"T\",\"epoch_us\":$(date -ud "$time" +%s)000000}"
    done >weeks
    new_store other
    esdb-append -q --preserve <weeks
    run esdb-read s --count-by week --output csv
    assert_output $'week,count\n1996-W52,1\n1997-W01,1\n1998-W53,1\n1999-W01,1'
}

@test "equal values are one group, however they are written" {
    esdb-append -q s <<'END'
{"event_type":"T","data":{"k":1.50,"n":{"$sum":2}}}
{"event_type":"T","data":{"k":1.5,"n":0.1}}
{"event_type":"T","data":{"k":"A","n":0.2}}
{"event_type":"T","data":{"k":"\u0041","n":null}}
{"event_type":"T","data":{"k":null}}
{"event_type":"T"}
END
    run esdb-read s --count-by .data.k --sum .data.n
    assert_output '{"k":null,"count":2,"sum":0}
{"k":1.5,"count":2,"sum":2.1}
{"k":"A","count":2,"sum":0.2}'
    run esdb-read s --count-by .data.k,.metadata.k -n 1
    assert_output '{"k":1.5,".metadata.k":null,"count":1}'
}

@test "a terminal gets a table of the groups" {
    sales
    MALLOC_PERTURB_=85 NO_COLOR=1 PAGER=cat run script -qec 'stty cols 80; esdb-read --all --count-by type --sum .data.total' /dev/null </dev/null
    assert_line --index 0 --regexp '^count +sum +type'
    assert_line --index 1 --regexp '^ 1333 .* Paid'
}

@test "what cannot be counted or summed is refused" {
    esdb-append -q s <<<'{"event_type":"T","data":{"n":"x"}}'
    refused() {
        run_split esdb-read s "${@:2}"
        assert_failure
        assert_equal "$(head -n 1 <<<"$stderr")" "esdb-read: $1"
        assert_equal "$output" ''
    }
    refused "--count-by: 'decade' is not a valid key; use type, stream, category, year, month, week, day, hour, minute, second, a period like 30s, 5min or 6h, or a path like .data.city" --count-by decade
    refused 'a statistic cannot be used with --count or --any; leave out --count, since the result includes the count' --sum .data.n --count
    refused '--count-by cannot be used with --count or --any; leave out --count, since the result includes the count' --count-by type --count
    refused '--count-by prints groups as json, csv or tsv: other formats, --fields and --jq cannot be used with it; use -o tsv for columns, or pipe the groups to jq' --count-by type --output data
    refused "s: version 0: .data.n is not a number: \"x\"; to convert it, give esdb-read the expression '.data.n | values | select(. != \"x\") | tonumber'" --count-by type --sum .data.n
    assert_equal "$status" 8
}

@test "too many groups are refused instead of taking all memory" {
    # 12,000 keys of 24,000 bytes.
    python3 -c 'for i in range(12000): print("{\"event_type\":\"T\",\"data\":{\"k\":\"%s%d\"}}" % ("x" * 24000, i))' | esdb-append -q s
    run_split esdb-read s --count-by .data.k
    assert_failure 2
    assert_equal "$output" ''
    assert_regex "$stderr" 'too many different keys: [0-9]+ take 256 MiB; use a coarser key or fewer events'
}

@test "--sum ignores the empty fields of a CSV import" {
    printf 'k,v\na,1\na,\nb,2\n' | esdb-append -q --csv -t T table
    assert_equal "$(esdb-read table --count-by .data.k --sum .data.v | jq .sum | paste -sd' ')" '1 2'
}

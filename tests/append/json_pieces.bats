#!/usr/bin/env bats
# esdb-append stores no piece of a line of text or of a broken object.
load ../lib/load
load ../lib/http

data_of() { esdb-read "$1" --fields data | sed 's/^{"data"://; s/}$//' | paste -sd ' '; }
has_data() { [ "$(data_of s 2>/dev/null)" = "$1" ]; }

# keeps DATA INPUT: an import of INPUT skips one event, and stores these values.
keeps() {
    SAMPLE=$((SAMPLE + 1))
    printf '%b' "$2" >input
    run -8 esdb-append -q --json --on-error skip -t T "s$SAMPLE" <input
    assert_output --partial ' 1 bad event skipped'
    assert_equal "$2: $(data_of "s$SAMPLE")" "$2: $1"
}

@test "--json skips a line of text whole, however it begins" {
    local line
    for line in '404 page not found' '200 12 "GET /" ok' 'true story' '"a": 1,' '7 {"a":1} x' '17 [INFO] up' \
        '[INFO] starting' '[1] 4711' '[  0.25] booting' '[2025-11-23 10:00] up' '[1, 2] [main] up' '[] up'; do
        keeps '{"n":1} 2' "$line"'\n{"n":1}\n2\n'
    done
    keeps '1 2' '1\n[INFO] starting\n2\n'
    refute_output --partial array
    keeps '1 2' '[\n1,\n404 page not found\n2\n]\n'
}

@test "--json continues a log after its invalid line was removed" {
    printf '%s\n' '{"n":1}' '3 workers started' '{"n":2}' >log
    run -8 esdb-append -q --json -t T --resume r --files log s
    assert_output --partial 'line 2, byte 3: invalid JSON'
    sed -i 2d log
    esdb-append -q --json -t T --resume r --files log s
    assert_equal "$(data_of s)" '{"n":1} {"n":2}'
}

@test "--json takes any number of values on a line" {
    printf '1 "a""b"\x1e2 \xef\xbb\xbf3 {"a":\n4} null\r\n' | esdb-append -q --json -t T s
    assert_equal "$(data_of s)" '1 "a" "b" 2 3 {"a":4} null'
    seq -s ' ' 40000 | esdb-append -q --json -t T long
    echo "[$(seq -s , 40000)]" | esdb-append -q --json -t T long
    assert_equal "$(esdb-read long --count)" 80000
}

@test "a broken object of several lines is skipped whole" {
    local rest='  "b": {\n  },\n  "c": [\n    {"n":9},\n\n    "x"\n  ]\n}'
    keeps '1 2' '1\n{\n  "a": NaN,\n'"$rest"'\n2\n'
    keeps 2 '{"a": NaN,\n'"$rest"'\n2\n'
    keeps 2 '{\n  "a": "two\nlines",\n'"$rest"'\n2\n'
    keeps 2 'INFO received {\n'"$rest"'\n2\n'
    keeps 2 '{\r\n"a": NaN,\r\n"c": [\r\n"x"\r\n]\r\n}\r\n2\r\n'
    keeps '{} {"n":2}' '[{\n}, {\n  "a": NaN,\n'"$rest"', {\n  "n": 2\n}]\n'
    keeps '{"n":2}' '[\n  {\n    "a": 1,\n  },\n  {"n":2}\n]\n'
    keeps '{"n":2}' '{\n  "a": NaN,\n  "b": [\n{"n":2}\n'
    keeps '1 4' '1\n[\n  2,\n  3\n]\n4\n'
    keeps '{"n":2} {"n":3}' '{"a":"cut,\n  {"n":2}\n  {"n":3}\n'
}

@test "a broken object leaves no inner value, however its first line ends" {
    local first
    for first in '{"a":{"x":1},' '{"a":[1],' '{"a":NaN,"g":{"x":"}"},' '{"a":1\n ,' '{"a":\n 1,' '{"a":{}'; do
        keeps '2 {"n":3}' "$first"'\n "tags":[\n  NaN,\n  {"n":9},\n  "b"\n ]}\n2\n{"n":3}\n'
    done
    keeps '1 2' '[\n{"a":{"x":NaN}},\n 1,\n 2\n]\n'
    printf '{"a":%s,\n"tags":[\nNaN,\n"b"\n]}\n2\n' 1 NaN >input
    run -8 esdb-append -q --json --on-error skip -t T s <input
    assert_equal "$(data_of s)" '2 2'
}

@test "an import of a growing file does not continue inside what it skips" {
    local piece
    for piece in '1\n404 ' 'took ' '12\n2\n{\n "a": NaN,\n "b": [\n' '  {"n":9}\n ]\n}\n3\n'; do
        printf '%b' "$piece" >>log
        run esdb-append -q --json --on-error skip -t T --resume r --files log s
    done
    assert_failure 8
    assert_equal "$(data_of s)" '1 2 3'
}

@test "--json stores each line and each object of a pipe without waiting for the next" {
    write_and_import() {
        {
            printf '[INFO] up\n1 2\n404 '
            wait_for 20 has_data '1 2' || return
            printf 'not found\n{"a":x}\n{}'
            wait_for 20 has_data '1 2 {}' || return
            echo 3
        } | esdb-append -q --json --on-error skip -t T s
    }
    run -8 write_and_import
    assert_equal "$(data_of s)" '1 2 {} 3'
}

@test "the server stores no pieces either" {
    start_server
    expect 400 POST '/streams/s?json&batch=9&on-error=skip&type=T' --data-binary $'[1] up\n404 no\n{\n "a": x,\n "b": 1\n}\n2\n'
    assert_equal "$(data_of s)" 2
}

@test "-d and -m do not split JSON at =" {
    local json
    for json in '["a=b"]' '"a=b"' ' [{"url":"/?q=1"}]'; do
        run -2 esdb-append -t T -d "$json" s
        assert_output --partial 'use --data-json'
        run -2 esdb-append -t T --no-data -m "$json" s
        assert_output --partial 'this JSON is not an object'
    done
    esdb-append -q -t T --data-json '["a=b"]' -m '{"ids":["a=b"]}' s
    esdb-append -q -t T -d '[a]=b' -m '[a]=b' s
    start_server
    expect 400 POST '/streams/s?json&type=T&metadata=%22a=b%22' -d 1
    assert_equal "$(data_of s)" '["a=b"] {"[a]":"b"}'
}

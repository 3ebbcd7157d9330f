#!/usr/bin/env bats
# --on-error skip after a JSON event that was cut off.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load
load ../lib/http

# keeps NUMBERS INPUT [OPTION…]: imports INPUT into a new stream, which must then have events with exactly these numbers.
keeps() {
    SAMPLE=$((SAMPLE + 1))
    printf '%b' "$2" >input
    run_split esdb-append -q --on-error skip -t T --map metadata.n=.n "${@:3}" "s$SAMPLE" <input
    assert_failure 8
    assert_equal "$2: $(esdb-read "s$SAMPLE" --jq .metadata.n | xargs)" "$2: $1"
}

@test "without skipping, the message names the line that was cut off" {
    run -8 esdb-append -q --json -t T s < <(printf '%s\n' '{"n":1}' '{"n":' '{"n":3}' '{"n":4}')
    assert_output --partial 'the event that begins on line 2 may have been cut off'
}

@test "wherever a line is cut off, only that line is skipped and named" {
    local length line='{"n":2,"a":[{"b":"c"},true], "d":{}}'
    for ((length = 1; length < ${#line}; length++)); do
        keeps '1 3 4' '{"n":1}\n'"${line::length}"'\n{"n":3}\n{"n":4}\n'
        assert_regex "$stderr" '^esdb-append: line 2, .*3 events written, 1 bad event skipped$'
    done
}

# bats test_tags=quick
@test "whole events after a cut one are kept in every layout of the input" {
    keeps 2 '{"n":\n{"n":2}'
    keeps '3 5' '{"n":\n{"n":[\n{"n":3}\n{"n":4\n{"n":5}\n'
    assert_regex "$stderr" '3 bad events skipped'
    keeps '2 3' '{"n":\r\n\r\n{"n":2}\r\n{"n":3}\r\n'
    keeps '2 3' '\x1e{"n":\n\x1e{"n":2}\n\x1e{"n":3}\n'
    keeps '2 3' '{"n":\n\xef\xbb\xbf{"n":2}\n{"n":3}\n'
    keeps '2 3' '[\n  {"n":[\n  {"n":2},\n  {"n":3}\n]\n'
    keeps '2 3' '[{"n":1\n,{"n":2}\n,{"n":3}\n]\n'
    keeps '2 3' '{\n  "n":\n{\n  "n": 2\n}\n{\n  "n": 3\n}\n'
}

# bats test_tags=quick
@test "an object inside a cut event does not become an event" {
    keeps 2 '{\n  "items": [\n    {"n":9},\n{"n":2}\n'
    assert_equal "${stderr%%$'\n'*}" 'esdb-append: line 3, byte 13: invalid JSON: the event is incomplete; the event begins on line 1'
}

# bats test_tags=quick
@test "--resume writes the lines after a cut one once" {
    printf '{"data":1}\n{"data":\n{"data":3}\n' >log
    run -8 esdb-append -q --resume log --on-error skip -t T s <log
    printf '{"data":4}\n' >>log
    run -8 esdb-append -q --resume log --on-error skip -t T s <log
    esdb-append -q --resume log --on-error skip -t T s <log
    assert_equal "$(esdb-read s --output data | xargs)" '1 3 4'
}

@test "the server keeps the lines after a cut one" {
    start_server
    expect 400 POST '/streams/s?batch=9&on-error=skip&type=T' --data-binary $'{"data":\n{"data":2}\n{"data":3}\n'
    assert_equal "$(esdb-read s --output data | xargs)" '2 3'
}

#!/usr/bin/env bats
# shellcheck disable=SC2030,SC2031,SC2154 # variables of one test; $stderr is of bats
# The order of events by their logged time. timelines.bats compares it with sort on random logs.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    export TZ=UTC
    lines log-a '2024-03-05 10:00:02 a1' '\ta2' '2024-03-05 10:00:04 a3'
    lines log-b '2024-03-05 10:00:01 b1' '2024-03-05 10:00:02 b2' '2024-03-05 10:00:03 b3'
    logs=('log-*' --log-time .data)
}

lines() {
    printf '%b\n' "${@:2}" | esdb-append -q --lines -t Line "$1"
}

at_terminal() {
    PAGER='cat' script -qec "stty cols 200; ${*@Q}" /dev/null </dev/null
}

# prints WORDS OPTION…: the lines end with these words, and there is no message.
prints() {
    esdb-read "${@:2}" -o data >found 2>messages || fail "$(<messages)"
    assert_equal "$(awk '{ print $NF }' found | xargs)$(<messages)" "$1"
}

# More than the sorter keeps in memory.
large_log() {
    awk 'BEGIN { for (i = 0; i < 360; i++) printf "%d %0100000d\n", 1709632800 - i, i }' | esdb-append -q --lines -t Line large
}

# bats test_tags=quick
@test "with --log-time, events come in the order of their times, and equal ones in that of the log" {
    prints 'b1 a1 a2 b2 b3 a3' "${logs[@]}"
    prints 'a3 b3 b2 a2 a1 b1' "${logs[@]}" --reverse
    prints 'b1 a1' "${logs[@]}" -n 2
    prints b1 "${logs[@]}" --first
    prints a3 "${logs[@]}" --reverse -n 1
    prints '' "${logs[@]}" -n 0
    prints 'a1 a2 a3 b1 b2 b3' "${logs[@]}" --order position
    prints 'a1 a2 a3 b1 b2 b3' 'log-*' --order time
    run -2 esdb-read "${logs[@]}" --order stream
    assert_output --partial 'time, position'
}

@test "an ordered event keeps all its fields, its parsed data and its inherited time" {
    lines log-b '2024-03-05 10:00:00 caf\351'
    esdb-append -q log-c <<<'{"event_type":"T","data":"2024-03-05 09:00:00 c1","metadata":{"a":1}}'
    local options
    for options in '' '--fields time,position,data' '--parse <day>-<rest> --fields position,data[] -o csv --no-header' \
        '--parse <day>-<rest>' '--jq [.position,.logged_us]' '--jq [.position,(.logged_us|todate?)]' '--upcast -o cloudevents'; do
        set -f
        # shellcheck disable=SC2086 # several words
        assert_equal "$(esdb-read "${logs[@]}" $options | sort)" "$(esdb-read "${logs[@]}" --order position $options | sort)"
        set +f
    done
}

@test "--last and the limit of a statistic follow the order" {
    run -0 esdb-read "${logs[@]}" --last '.data[-2:]' --count-by type
    assert_output '{"type":"Line","count":6,"last":"a3"}'
    run -0 esdb-read "${logs[@]}" --last .position --until 2024-03-05T10:00:02 --reverse
    assert_output '{"count":4,"last":4}'
    run -0 esdb-read "${logs[@]}" --last '.data | [splits(" ")][-1]' --order position
    assert_output '{"count":6,"last":"b3"}'
    run -0 esdb-read "${logs[@]}" --last '.data | [splits(" ")][-1]'
    assert_output '{"count":6,"last":"a3"}'
    run -0 esdb-read "${logs[@]}" -n 1 --count-by stream
    assert_output '{"stream":"log-b","count":1}'
    prints a1 "${logs[@]}" -n 2 --top 1 --top-by '-.position'
    run -0 at_terminal esdb-read "${logs[@]}" -n 5 --count-by stream
    assert_output --partial 'ended the read after 5 events'
    run -0 at_terminal esdb-read "${logs[@]}" -n 6 --count-by stream
    refute_output --partial 'ended the read'
}

@test "a --log-time that nothing uses leaves out no event, in a pipe and at a terminal" {
    lines log-c 'c1'
    prints 'a1 a2 a3 b1 b2 b3 c1' "${logs[@]}" --order position --strict
    run -0 esdb-read "${logs[@]}" --count --strict
    assert_output 7
    run -0 esdb-read "${logs[@]}" --count-by type --strict
    assert_output '{"type":"Line","count":7}'
    run -0 esdb-fold "${logs[@]}" --count true --strict
    assert_output 7
    assert_silent esdb-read log-c --log-time .data --any --strict
    run -0 at_terminal esdb-read "${logs[@]}" --order position --strict
    assert_line --regexp '2024-03-05 10:00:02.* "\\ta2"'
    assert_line --partial '"c1"'
    run -9 esdb-read "${logs[@]}" --strict
    assert_output --partial 'left out 1 event without a readable time'
    run -2 esdb-read "${logs[@]}" --log-time-format %H --count
}

@test "an ordered read sees the archives, even if the log fills its limit, and prints the rest if they are away" {
    esdb-scavenge -q --no-require-snapshot --archive --keep 0 log-a
    prints a3 "${logs[@]}" --reverse -n 1
    prints b3 "${logs[@]}" --reverse -n 1 --no-archive
    mv "$ESDB_STORE/archive" away
    run_split esdb-read "${logs[@]}" --reverse -n 1 -o data
    assert_failure 9
    assert_output --partial b3
}

@test "without room for a temporary file, a read fails before it prints, unless it needs none" {
    large_log
    local large=(large --log-time .data)
    mkdir scratch
    TMPDIR=$PWD/scratch esdb-read "${large[@]}" --fields version -R >found
    assert_equal "$(<found)" "$(seq 359 -1 0)"
    TMPDIR=$PWD/absent run_split esdb-read "${large[@]}"
    assert_failure 1
    assert_output ''
    assert_regex "$stderr" "a temporary file in $PWD/absent .*TMPDIR.*--order position"
    local options
    for options in '--order position' '-n 3' '-r -n 3' '--last .version' '--count-by hour' '--top 1 --top-by .version' --any; do
        # shellcheck disable=SC2086 # several words
        TMPDIR=$PWD/absent esdb-read "${large[@]}" $options >found
    done
}

@test "the temporary file has no name, and an event that is erased while it waits there is not printed" {
    large_log
    mkdir scratch
    mkfifo pipe
    TMPDIR=$PWD/scratch esdb-read large --log-time .data >pipe &
    local reader=$! first
    {
        read -r -n 1 first # all events are in the file now
        assert_equal "$(ls -A scratch)" ''
        assert_regex "$(ls -l "/proc/$reader/fd")" "$PWD/scratch/"
        esdb-scavenge -q --no-require-snapshot --erase "$(esdb-read large --versions 1 --fields event_id -R)"
        { printf %s "$first" && cat; } | jq .version >found
    } <pipe
    wait "$reader"
    assert_equal "$(<found)" "$(seq 359 -1 2 && echo 0)"
}

@test "by address the order is that of the tool, and over HTTP that of positions unless order=time is asked" {
    start_server
    prints 'b1 a1 a2 b2 b3 a3' -S "$URL" "${logs[@]}"
    prints 'a1 a2 a3 b1 b2 b3' -S "$URL" "${logs[@]}" --order position
    expect 200 GET '/events?log-time=.data&since=2024-01-01'
    assert_equal "$(jq .position <<<"$output" | xargs)" '0 1 2 3 4 5'
    expect 200 GET '/events?log-time=.data&order=time'
    assert_equal "$(jq .position <<<"$output" | xargs)" '3 0 1 4 5 2'
    expect 400 GET '/events?log-time=.data&order=time&follow'
}

#!/usr/bin/env bats
# Hints at the usual slips in jq programs.
load ../lib/load
load ../lib/http

requests() {
    new_store requests
    printf '{"data":%s}\n' '{"ms":5,"items":[{"n":1}]}' '{"ms":500}' '{"job":"a"}' '{"job":"b"}' | esdb-append -q -t Line s
}

at_terminal() {
    NO_COLOR=1 PAGER=cat script -qec "${*@Q}" /dev/null </dev/null | tr -d '\r'
}

@test "each slip is pointed out at a terminal" {
    requests
    run at_terminal esdb-read s --count --select '.data.ms = 5'
    assert_line --index 0 'esdb-read: warning: = assigns a value, which counts as true for every event; to compare, write == [doubtful-argument]'
    for command in 'read s --select' 'read s --jq' 'fold s --count' 'tail s --until-end --select' 'sub create n s --select'; do
        run at_terminal esdb $command '.ms == $n' --argjson n 5
        assert_output --partial 'events have no .ms; for a member of the data, write .data.ms'
    done
    for condition in '.data.ms < 100' '(100 >= .data.ms)'; do
        run at_terminal esdb-read s --count --select "$condition"
        assert_output --partial 'hint: .data.ms is missing in 2 of the newest 3 matches'
        advice=${lines[0]##*add: }
        assert_equal "$(at_terminal esdb-read s --count --select "$condition $advice")" 1
    done
    assert_equal "$(esdb-read s --count --select '.data.ms < 100' 2>&1)" 3
}

@test "correct conditions get no hint" {
    requests
    for condition in '.data | .ms == 5' 'any(.data.items[]?; .n == 1)' '.data.items[0].n >= 1' '.data."items"[0]?.n' \
        '.data.ms > 100 # .a = 1' '(.data.ms // 999) < 100' '.data as $d | $d.ms == 5' '.version < 1 and ".a = 1"'; do
        assert_equal "$(at_terminal esdb-read s --count --select "$condition")" 1
    done
}

@test "hints come from an address, and over HTTP with explain" {
    requests
    start_server
    run at_terminal esdb-read -S "$URL" s --count --select '.data.ms < 100'
    assert_equal "$(grep -c hint: <<<"$output")" 1
    expect 200 GET '/events?select=.data.ms%3C100&limit=0&explain=text'
    assert_regex "$(header Esdb-Message)" '^"hint: .data.ms is missing in 2 of'
    expect 200 GET '/events?select=.data.ms%3C100'
    assert_equal "$(header Esdb-Message)" ''
}

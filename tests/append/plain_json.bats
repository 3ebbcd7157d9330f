#!/usr/bin/env bats
# esdb-append: JSON that is only data, short names of fields, and the advice for a first attempt.
load ../lib/load
load ../lib/http

data_of() { esdb-read "$1" --fields data | sed 's/^{"data"://; s/}$//' | paste -sd ' '; }

# bats test_tags=quick
@test "--json stores each value, or each element of an array, unchanged" {
    printf '{\n "type": 1.50\n}{"data":2} "a b" null true\n12345678901234567890' | esdb-append -q --json -t A values
    assert_equal "$(data_of values)" '{"type":1.50} {"data":2} "a b" null true 12345678901234567890'
    esdb-append -q --json -t A elements <<<'[1, [2, 3], {"a": 4},5]'
    assert_equal "$(data_of elements)" '1 [2,3] {"a":4} 5'
}

@test "--json does not split a number that arrives in two pieces" {
    { printf '1\n2'; wait_for 60 esdb-read s --any >/dev/null 2>&1; printf '3\n'; } | esdb-append -q --json -t A s
    assert_equal "$(data_of s)" '1 23'
}

@test "--json refuses text and a second array, and can skip bad lines" {
    run -8 esdb-append --json -t A s <<<'2025-11-23 started'
    assert_output --partial 'line 1, byte 5: invalid JSON: text after the value; for other input, use --lines'
    local input
    for input in '[1] [2]' '1 [2]'; do
        run -8 esdb-append --json --atomic -t A s <<<"$input"
        assert_output --partial "jq -c '.[]'"
    done
    run -8 esdb-append --json --on-error skip -t A s <<<$'1\noops\n{"a":\n{"a":2}\n3'
    assert_equal "$(data_of s)" '1 {"a":2} 3'
}

@test "--json works with files, cursors and sorting" {
    echo '[1,{"a":2}]' >in.json
    for _ in 1 2; do esdb-append -q --json -t A --resume f --finished --files in.json files; done
    assert_equal "$(data_of files)" '1 {"a":2}'
    esdb-append -q --json -t A --resume c --cursor .n rows <<<'{"n":7}'
    assert_equal "$(esdb-append --resume c --print-cursor)" 7
    esdb-append -q --json -t A --sort=.t sorted <<<'{"t":1700000002} {"t":1700000001}'
    assert_equal "$(data_of sorted)" '{"t":1700000001} {"t":1700000002}'
}

@test "-d and -m take a JSON object, also with = in it and beside pairs" {
    esdb-append -q -t A -d '{"url": "a=b", "n": [1.50]}' -d x=1 -m '{"q":"c=d","n":2}' -m by=ann s
    esdb-append -q -t A -d '{}' s
    run -0 esdb-read s --fields data,metadata
    assert_output '{"data":{"url":"a=b","n":[1.50],"x":1},"metadata":{"q":"c=d","n":2,"by":"ann"}}
{"data":{}}'
    run -2 esdb-append -t A -d a=1 -d '{"a":2}' s
    assert_output --partial 'the key "a" is given twice'
    run -2 esdb-append -t A -d '{a=1}' s
    assert_output --partial 'byte 2: invalid JSON'
}

@test "--map takes the short names of fields" {
    esdb-append -q --map type=.k --map stream=.s --map id=.i --map time=.t <<<'{"k":"A","s":"s","i":"e","t":1700000000}'
    assert_equal "$(esdb-read s --fields event_id,event_type,epoch_us)" '{"event_id":"e","event_type":"A","epoch_us":1700000000000000}'
    run -2 esdb-append --map type=.a --map event_type=.b s </dev/null
    assert_output --partial 'given twice'
}

@test "plain JSON works by address and over HTTP, where no spelling sets the time" {
    start_server
    esdb-append -q -S "$URL" --json -t A s <<<'[1,2]'
    expect 200 POST '/streams/s?json&type=A&metadata=%7B%22n%22:1%7D' -d '[3]'
    expect 200 POST '/streams/s?map=type=.k' -d '{"k":"B"}'
    expect 403 POST '/streams/s?type=A&map=time=.t' -d '{"t":1700000000}'
    assert_equal "$(data_of s)" '1 2 3 {}'
    assert_equal "$(esdb-read s --select '.metadata.n == 1' --count)" 1
}

@test "a type with /dev/null as input fails even with -q, and an empty pipe does not" {
    run -9 esdb-append -q -t Done jobs </dev/null
    assert_output --partial '--no-data appends an event without data [doubtful-argument]'
    run -9 esdb-append -q --map type=.kind jobs </dev/null
    run -0 esdb-append -q --no-warn doubtful-argument -t Done jobs </dev/null
    run -0 esdb-append -q --expect no-stream jobs </dev/null
    run -0 esdb-append -q --strict -t Done jobs < <(:)
    assert_output ''
}

@test "a refused append says what to type instead" {
    run -8 esdb-append s <<<'{"type":"A"}'
    assert_output --partial 'an event calls it "event_type"'
    run -2 esdb-append s Paid '{"a":1}'
    assert_output --partial "-t TYPE -d '{\"a\":1}'"
    run -2 esdb-append s -t A -d @file
    assert_output --partial '--json <FILE'
    run -2 esdb-append s -t A --id x --no-data
    assert_output --partial 'use --event-id ID'
    esdb-append -q -t A -d a=1 s
    run -8 esdb-append copy < <(esdb-read s)
    assert_output --partial 'esdb-read --fields event_type,data,metadata'
}

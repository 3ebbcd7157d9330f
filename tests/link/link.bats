#!/usr/bin/env bats
# esdb-link: definitions, and what a program's output becomes.
# shellcheck disable=SC2016 # $link: is part of a stream's name
load ../lib/load
load ../lib/pages
load link

setup() {
    esdb_setup
    new_store store
}

reasons() {
    esdb-link info --skipped "$1" | sed 's/.*"position":\([0-9]*\).*"reason":"\(.*\)"}$/\1 \2/'
}

@test "docs/building/links.md runs and prints what it shows" { run_page docs/building/links.md; }

@test "the examples of esdb-link(1) run" { run_examples esdb-link.1; }

@test "a program of a common form needs no libjq, and its copies keep their order among those that do" {
    events 3000 s | esdb-append -q
    esdb-link create l s --select '.data.n % 3 != 0' --jq '.data.n += 1'
    ESDB_LIBEXEC=/nonexistent esdb-link run --once
    events 3000 s 3000 | sed '0~500 s/}}$/,"id":12345678901234567891}}/' | esdb-append -q
    esdb-link run --once
    esdb-read --link l -o data >copies
    esdb-read s --select '.data.n % 3 != 0' --jq '.data.n += 1 | .data' | cmp - copies
    assert_equal "$(grep -c 12345678901234567891 copies)" 4
}

# bats test_tags=quick
@test "a copy keeps its id, names its source, and has what the program gave it" {
    echo '{"event_type":"A","event_id":"one","data":{"n":1},"metadata":{"secret":1}}' | esdb-append -q s
    esdb-link create l s --jq '{data: {m: .data.n}, event_id: "other", metadata: {link_source: 0, k: 2}}'
    esdb-link run --once
    run -0 esdb-read '$link:l' --jq 'del(.position, .epoch_us)'
    assert_output '{"stream_id":"$link:l","version":0,"event_id":"one","event_type":"A","data":{"m":1},"metadata":{"k":2,"link_source":{"stream_id":"s","version":0,"position":0}}}'
}

@test "binary data and content types pass through a link" {
    echo '{"event_type":"A","data_base64":"AP/+AQ==","data_content_type":"image/png"}' | esdb-append -q s
    esdb-link create l s --jq '.event_type = "B" # a comment'
    esdb-link run --once
    run -0 esdb-read '$link:l' --jq '[.event_type, .data_base64, .data_content_type]'
    assert_output '["B","AP/+AQ==","image/png"]'
}

@test "history is copied in order of position, not stream by stream" {
    for n in 0 1 2 3 4 5; do events 1 "s-$((2 - n % 3))" $n; done | esdb-append -q
    esdb-link create named s-0 s-1 s-2 --jq .
    esdb-link create pattern 's-*' --jq .
    esdb-link run --once
    assert_equal "$(copies named)" '0 1 2 3 4 5'
    assert_equal "$(copies pattern)" '0 1 2 3 4 5'
}

@test "a link of many frames equals esdb-read piped through jq" {
    program='select(.data.n % 3 > 0) | {event_type, data: {n: .data.n, pad: ("x" * 200)}}'
    add 12000 s
    esdb-link create l s --jq "$program"
    esdb-link run --once
    add 10 s 12000
    esdb-link run --once
    esdb-read s | jq -c "$program" >expected
    esdb-read '$link:l' --fields event_type,data | cmp - expected
    assert_shows l '"copied":8006,"skipped":0'
}

@test "an existing definition is not replaced" {
    add 2 s
    esdb-link create l s --jq .
    run_split esdb-link create l s --jq empty
    assert_message 3 'esdb-link: l: link already exists; use another name, or delete it first'
    assert_shows l '"program":"."'
}

@test "a filter that answers neither true nor false means no, is counted, and does not end the link" {
    printf '{"event_type":"A","data":{"n":%s,"ok":%s}}\n' 0 true 1 '"yes"' 2 false 3 null 4 true | esdb-append -q s
    echo '{"event_type":"A","data":5}' | esdb-append -q s
    esdb-link create l s --select .data.ok --jq .
    run_split esdb-link run --once
    assert_message 8 "esdb-link: l: skipped 3 events; 'esdb-link info --skipped' lists the reasons"
    assert_equal "$(copies l)" '0 4'
    run -0 reasons l
    assert_line -n 0 '1 --select gave \"yes\", which is neither true nor false'
    assert_line -n 1 '3 --select gave null, which is neither true nor false'
    assert_line -n 2 --partial '5 Cannot index number'
    assert_shows l '"copied":2,"skipped":3'
    run -0 esdb-link run --once
}

@test "an event on which the program fails is skipped with its reason, and the rest of the batch is copied" {
    add 11 s
    esdb-link create l s --jq '.data.n as $n | if $n == 1 then error("no \($n)") elif $n == 2 then ., .
        elif $n == 3 then 7 elif $n == 4 then .data elif $n == 5 then .metadata = 1 elif $n == 6 then .event_type = ""
        elif $n == 7 then ., error("late") elif $n == 8 then empty elif $n == 9 then {data_base64: "!"} else . end'
    run -8 esdb-link run --once
    assert_equal "$(copies l)" '0 10'
    run -0 reasons l
    assert_output '1 no 1
2 the program gave 2 outputs; it must give one or none
3 the output is not an event: it is not an object
4 the output is not an event: unknown member \"n\"; put it into data
5 metadata is not an object
6 event_type is empty
7 late
9 data_base64 is not valid base64'
}

@test "an event on which the program never ends is skipped, and no other" {
    add 5 s
    esdb-link create l s --jq-timeout 200ms --jq 'if .data.n == 2 then until(false; .) else . end'
    run -8 esdb-link run --once
    assert_equal "$(copies l)" '0 1 3 4'
    run -0 reasons l
    assert_output --regexp '^2 .*--jq-timeout'
}

@test "a link never feeds itself, and the cycle is named" {
    run_split esdb-link create a '$link:a' --jq .
    assert_message 2 'esdb-link: a: the link would feed itself: a <- a'
    run_split esdb-link create a --all --system --jq .
    assert_message 2 'esdb-link: a: the link would feed itself: a <- a'
    esdb-link create a s '$link:c*' --jq .
    esdb-link create b '$link:a' --jq .
    esdb-link stop b
    run_split esdb-link create c '$link:b' --jq .
    assert_message 2 'esdb-link: c: the link would feed itself: c <- b <- a <- c'
    run_split esdb-link create d '$link-state:d' --jq .
    assert_message 2 'esdb-link: d: a link with a program cannot read system streams other than $link:NAME'
    assert_equal "$(esdb-link list | lines_of)" 2
}

@test "run --once follows a chain of links to its end, and copies name the first source" {
    add 3 s
    esdb-link create z s --jq '.data.n += 10'
    esdb-link create a '$link:z' --jq '{data: {n: (.data.n * 2)}}'
    esdb-link run --once
    assert_equal "$(copies a)" '20 22 24'
    run -0 esdb-read '$link:a' --jq .metadata.link_source
    assert_line -n 2 '{"stream_id":"s","version":2,"position":2}'
}

@test "--from chooses the first event" {
    add 4 s
    esdb-link create end s --from end --jq .
    esdb-link create two s --from pos:2 --jq .
    run_split esdb-link create far s --from pos:999 --jq .
    assert_message 4 'esdb-link: far: position 999 is beyond the end of the store, 10'
    add 1 s 4
    assert_shows two '"lag":3,'
    esdb-link run --once
    assert_equal "$(copies end)" 4
    assert_equal "$(copies two)" '2 3 4'
    assert_shows two '"lag":0,'
}

@test "truncating and scavenging the source leaves copies alone; a later link says that history is missing" {
    add 4 s
    add 1 other
    esdb-link create early s --jq .
    esdb-link run --once
    esdb-scavenge -q --no-require-snapshot --keep 1 s
    assert_equal "$(copies early)" '0 1 2 3'
    run_split esdb-link create late 's*' --jq .
    assert_message 9 'esdb-link: late: created, but its history is incomplete: s was truncated before version 3'
    run -9 esdb-link create middle s --from pos:2 --jq .
    esdb-link create rest s --from pos:3 --jq .
    esdb-link create unaffected other --jq .
    esdb-link run --once
    assert_equal "$(copies late)" 3
}

@test "a link without a program copies nothing and needs no runner" {
    add 2 s
    esdb-link create v s -t Odd
    esdb-link run --once
    run -4 esdb-read '$link:v'
    assert_shows v '"state":"view"'
    run_split esdb-link stop v
    assert_message 2 'esdb-link: v: the link has no program, so there is nothing to run'
    run -2 esdb-link run v
    run_split esdb-link create l '$link:v' --jq .
    assert_message 2 'esdb-link: v: the link has no program and therefore no stream; repeat its selection'
}

@test "the name of a deleted link is free only once its stream is deleted too" {
    add 2 s
    esdb-link create l s --jq .
    esdb-link run --once
    esdb-link delete l
    assert_empty_stdout esdb-link list
    assert_equal "$(copies l)" '0 1'
    run -4 esdb-link delete l
    run -3 esdb-link create l s --jq .
    esdb-link delete --with-stream l
    run -4 esdb-link delete --with-stream l
    esdb-link create l s -t Odd --jq .
    esdb-link run --once
    assert_shows l '"copied":1,'
}

@test "a restored store continues where its own copies end" {
    add 3 s
    esdb-link create l s --jq .
    esdb-link run --once
    add 2 s 3
    esdb-backup -q backup
    add 2 s 5
    esdb-link run --once
    esdb-backup restore -q backup restored
    export ESDB_STORE=$PWD/restored
    add 1 s 100
    esdb-link run --once
    assert_equal "$(copies l)" '0 1 2 3 4 100'
}

@test "a link stops before a damaged event instead of passing over it" {
    new_store small --segment-size 64K
    echo '{"event_type":"A","data":{"n":0,"mark":"HERE"}}' | esdb-append -q s
    events 1500 other | esdb-append -q --batch 100
    add 1 s 1
    esdb-link create l s --jq .
    esdb-link create later other --from end --jq .
    add 1 other 7
    log=$(find small/log -name '*.log' | sort | head -n 1)
    flip "$log" "$(grep -abo HERE "$log" | cut -d : -f 1)"
    run -5 esdb-link run --once
    assert_output --regexp '^esdb-link: l: '
    run_split -4 esdb-read '$link:l'
    assert_output ''
    assert_equal "$(copies later)" 7
}

@test "a definition with a member from a newer version is not run" {
    add 1 s
    esdb-link create l s --jq .
    echo '{"event_type":"$link-started","data":{"selector":{"all":true},"program":".","new":1}}' |
        esdb-append -q --preserve --system '$link-def:l'
    run_split esdb-link run --once
    assert_message 2 'esdb-link: l: $link-def:l: version 1 is invalid, or was written by a newer version of esdb'
}

@test "wrong definitions and wrong usage are refused, and nothing is written" {
    run -2 esdb-link create l s --jq '.) , (.'
    run -2 esdb-link create l s --select '.a ||' --jq .
    run -2 esdb-link create l s -v --select .data.a --jq .
    run -2 esdb-link create l s --partition 1/2
    run -2 esdb-link create l --jq .
    run -2 esdb-link create l s --jq . --jq .
    run -2 esdb-link create l s --jq-timeout 1s
    run -8 esdb-link create 'a*' s
    run -8 esdb-link create '$created' s
    run -2 esdb-link list --once
    run -2 esdb-link run -t A
    run -2 esdb-link stop
    for action in start stop info delete run; do
        run_split esdb-link "$action" nothing
        assert_message 4 'esdb-link: nothing: no such link'
    done
    assert_equal "$(esdb-read --all --system --count)" 0
}

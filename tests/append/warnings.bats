#!/usr/bin/env bats
# esdb-append says when an option cannot do its work, and its advice can be pasted into a shell.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'
NO_ID='the event has no event_id, so --idempotent could not recognize a repeat of it [idempotency]; to accept it even so, add'

# assert_advised BEFORE AFTER WORD: between these texts, the output has what the shell reads as WORD.
assert_advised() {
    local advice=${output##*"$1"}
    assert_equal "$(eval "printf '<%s>' ${advice%%"$2"*}")" "<$3>"
}

@test "--idempotent refuses an event without an id, in each form of input and by address" {
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        local append=(esdb-append -S "$store" --idempotent s)
        for options in '' '-t A --no-data' '-t A --lines' '-t A --lines --on-error skip'; do
            # shellcheck disable=SC2086 # several words
            run -9 "${append[@]}" -q $options <<<"$A"
            assert_output --partial "$NO_ID --no-warn idempotency"$'\n''esdb-append: nothing was written'
        done
        run -9 "${append[@]}" -q -t A --csv <<<$'n\n1'
        run -9 "${append[@]}" -q -t A <<<'{"event_id":"first"} {}'
        assert_empty_stdout "${append[@]}" -q -t A --no-data --event-id one
        assert_empty_stdout "${append[@]}" -q -t A --no-data --no-warn idempotency
    done
    assert_equal "$(esdb-read s --count)" 3
}

@test "an event without an id ends only its command, and a long input says what was written" {
    run -9 esdb-append --idempotent --commands -t A s < <(printf '{"events":[%s]}\n' '{"event_id":"a"}' '{}' '{"event_id":"b"}')
    assert_equal "$(jq .exit_status <<<"$output" | xargs)" '0 9 0'
    run -8 esdb-append -q --idempotent --batch 2 -t A s < <(printf '{"event_id":%s}\n' '"c"' '"d"' '"e"' null '"f"')
    assert_output --partial "line 4, byte 1: $NO_ID"
    assert_line 'esdb-append: 3 events written, up to line 3; continue with line 4'
    assert_equal "$(esdb-read s --jq .event_id -R | xargs)" 'a b c d e'
}

@test "?idempotent refuses events without ids, unless Idempotency-Key gives them some" {
    start_server
    expect 409 POST '/streams/s?idempotent' -d "$A"
    assert_output --partial "$NO_ID no-warn=idempotency"
    expect 200 POST '/streams/s?idempotent' -H 'Idempotency-Key: k' -d "$A"
    assert_equal "$(header Esdb-Message) $(esdb-read s --count)" ' 1'
}

@test "--source warns once if it cannot record the cause" {
    export ESDB_POSITION=4 ESDB_EVENT_ID=a
    assert_empty_stdout esdb-append -q --source mail:4 s <<<"$A"
    run_split esdb-append -q --source bill:4 -t A s <<<'{"metadata":[1]} {"metadata":2}'
    assert_message 0 "esdb-append: warning: an event's metadata is not an object, so --source cannot record its cause [ignored-option]"
}

@test "--files reports an unused map once for all files" {
    echo '{"n":1}' >a.log
    echo '{"n":2}' >b.log
    run -0 esdb-append -q --resume logs --files '*.log' -t A --map metadata.by=.by s
    assert_regex "$output" '^esdb-append: [ab].log: warning: --map metadata.by: no event of the input has .by \[input-format]$'
    assert_equal "$(esdb-read s --count)" 2
}

@test "advice quotes names for the shell" {
    local name="it's \$HOME; x"
    run -4 esdb-append --caused-by "$name" -t A --no-data s
    assert_advised 'use -m ' $'\n' "causation_id=$name"
    touch "$name"
    run -0 esdb-append -q "$name" <<<"$A"
    assert_advised 'esdb-append <' ' instead [doubtful-argument]' "$name"
    run -8 esdb-append -q --resume "$name" s <<<"$A"$'\n{}'
    assert_advised ': --resume ' ' continues' "$name"
    run -8 esdb-append -q --resume "$name 2" --cursor .n -t A --map data=.n s <<<'{"n":1} {}'
    assert_advised 'that --resume ' ' --print-cursor' "$name 2"
    run -0 esdb-append -q --csv -t A s <<<"$name,b"$'\n1,1\nx,1'
    assert_advised '--text ' ' makes' "$name"
    run -8 esdb-append --csv -t A --map metadata.a=.a.b s <<<$'a.b,c\n1,1'
    assert_advised 'in a path: ' $'\n' '."a.b"'
    run -8 esdb-append --csv -t A --map "epoch_us=.\"$name\"" s <<<"$name,b"$'\n2024-03-04 13:00,1'
    assert_output --partial "--map epoch_us='{.\"it'\\''s \$HOME; x\"}Z' "
}

#!/usr/bin/env bats
# Events that a subscription, a link or a handler does not get or write: each loss has a warning, and nothing else has.
# shellcheck disable=SC2016,SC2086,SC2154 # $link: is part of a stream's name, and handlers expand their own variables
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store store
    events 3 s | esdb-append -q
}

# handle SCRIPT [OPTION...]
handle() {
    run -0 esdb-tail --name n s --once --backoff 10ms --exec "${@:2}" -- sh -c "$1" 3>&-
}

@test "truncating or deleting events names the subscriptions that have yet to get them" {
    esdb-sub create behind s --from start
    esdb-sub create other-type s -t Other --from start
    esdb-tail --name current s --once >/dev/null
    esdb-tail --name parts s --partition 1/2 --once >first
    [ -s first ] || esdb-tail --name parts s --partition 2/2 --once >/dev/null
    run -0 esdb-stream truncate s --before 1 --strict --ignore-subscriptions
    assert_output 'esdb-stream: warning: s: subscription behind had not processed the removed events from position 0 on, and will not get them [affected-consumers]'
    events 1 s | esdb-append -q
    run -0 esdb-stream delete s
    assert_equal "$(cut -d' ' -f5 <<<"$output" | xargs)" 'behind current parts'
}

@test "a handler that removes what it has handled is not warned of its own subscription, except at a terminal" {
    handle 'esdb-stream truncate s --before "$ESDB_VERSION"'
    assert_output ''
    events 1 s | esdb-append -q
    handle 'script -qec "esdb-stream delete s" /dev/null </dev/null'
    assert_output --regexp 'subscription n had not processed .* may not get them'
    events 1 s | esdb-append -q
    start_server
    ESDB_STORE=$URL handle 'esdb-stream delete s'
    assert_output ''
    run -4 esdb-read s
}

@test "truncating or deleting events that a link has yet to process warns" {
    esdb-link create l s --jq .
    esdb-link run --once
    events 3 s | esdb-append -q
    run -0 esdb-stream truncate s --before 3
    assert_output ''
    local position
    position=$(esdb-read s --limit 1 --jq .position)
    run -0 esdb-stream truncate s --before 4 --ignore-subscriptions
    assert_output "esdb-stream: warning: s: link l had not processed the removed events from position $position on, and will not copy them [affected-consumers]"
    run -0 esdb-stream truncate s --before 4
    assert_output ''
    start_server
    run -0 esdb-stream -S "$URL" truncate s --before 5 --ignore-subscriptions
    assert_output --partial "link l had not processed the removed events from position $((position + 1)) on"
    run -0 curl -sfi -X DELETE "$URL/streams/s"
    assert_output --regexp "Esdb-Message: .*link l had not processed the removed events from position $((position + 2)) on"
    events 1 s | esdb-append -q
    run -0 esdb-stream delete s
    assert_output --partial 'link l had not processed'
    esdb-link run --once
    assert_equal "$(esdb-read --link l --count)" 3
}

@test "deleting events that no link would copy is silent" {
    esdb-link create finished s --jq .
    esdb-link run --once
    esdb-link create plain s
    esdb-link create elsewhere t --jq .
    esdb-link create typed s -t Other --jq .
    esdb-link create late s --from end --jq .
    run -0 esdb-stream delete s
    assert_output ''
    events 1 t | esdb-append -q
    run -0 esdb-stream delete --hard --confirm=t t
    assert_output ''
}

@test "a scavenge that drops parked copies warns, also in a dry run" {
    local scavenge=(esdb-scavenge -q --no-require-snapshot --link l)
    local warning='esdb-scavenge: warning: $link:l: removing these copies drops 1 parked event of the subscription m [affected-consumers]'
    esdb-link create l s --jq .
    esdb-link run --once
    run esdb-tail --name m '$link:l' --once --retries 0 --exec -- test '{version}' != 1
    run -0 "${scavenge[@]}" --keep 2 --ignore-subscriptions
    assert_output ''
    run "${scavenge[@]}" --keep 1
    refute_output --partial drops
    run -0 "${scavenge[@]}" --keep 1 --ignore-subscriptions --dry-run
    assert_output "$warning"
    run -0 "${scavenge[@]}" --keep 1 --ignore-subscriptions
    assert_output "$warning"
    assert_empty_stdout esdb-sub parked list m
}

@test "deleting the stream of a link warns if that drops parked copies" {
    esdb-link create l s --jq .
    esdb-link run --once
    run esdb-tail --name m '$link:l' --once --retries 0 --exec -- false
    run -0 esdb-link delete --with-stream l
    assert_output --partial 'drops 3 parked events of the subscription m'
}

@test "--erasures warns once of selected events that have the type of a notice" {
    local warning='warning: the event at position 3 was appended with the type $event-erased; such events are left out'
    esdb-append -q -t '$event-erased' --no-data s
    esdb-append -q -t '$stream-closed' --no-data s
    for command in 'esdb-read s' 'esdb-read --all' 'esdb-read s --upcast' 'esdb-tail s --from start --until-end'; do
        run_split $command --erasures
        assert_success
        assert_equal "${#lines[@]}" 3
        assert_equal "$(grep -cF "$warning" <<<"$stderr") $(wc -l <<<"$stderr")" '1 1'
    done
    for filter in --type=Other --versions=0..2; do
        run_split esdb-read s --erasures "$filter"
        assert_equal "$stderr" ''
    done
    esdb-sub create n s --erasures --from start
    run -0 esdb-sub list
    refute_output --partial warning
    run -0 esdb-tail --name n --once
    assert_output --partial "$warning"
    assert_empty_stdout esdb-tail --name n --once
    run esdb-tail --name plain s --once --retries 0 --exec -- false
    refute_output --partial 'left out'
}

@test "the second of two different appends with one --source in one run of a command fails" {
    local append='esdb-append -q --source "$ESDB_SOURCE"' report='|| echo "status $?"'
    start_server
    for script in "$append -t A --no-data out; $append -t B --no-data out $report" \
        "$append -t A --no-data out; $append -t A --no-data other $report" \
        "echo a | $append --lines -t A out $report & echo b | $append --lines -t A out $report; wait" \
        "$append -S $URL -t A -d n=1 out; $append -S $URL -t A -d n=2 out $report"; do
        handle "$script" --workers 2
        assert_equal "$(grep -c 'the same --source for a different append' <<<"$output") $(grep -c 'status 9' <<<"$output")" '3 3'
        esdb-sub remove n
    done
    assert_equal "$(esdb-read out --count)" 3
}

@test "an append that has failed or had no events does not use its --source up" {
    local append='esdb-append -q --source "$ESDB_SOURCE" -t A out'
    handle "$append --no-data --expect 99; true | $append && $append --no-data && true | $append"
    assert_equal "$(esdb-read out --count)" 3
}

@test "a repeated command with another result is silent, and so are separate sources and stores" {
    local append='esdb-append -q -t A -d "process=$$" --source'
    handle "$append \"\$ESDB_SOURCE\" out && [ \$ESDB_ATTEMPT -gt 1 ]"
    refute_output --partial -- --source
    esdb-sub seek n start
    handle "$append \"\$ESDB_SOURCE\" out; $append \"\$ESDB_SOURCE\" out"
    assert_output ''
    esdb-sub seek n start
    esdb-init second >/dev/null
    handle "$append \"\$ESDB_SOURCE\" out; $append \"b.\$ESDB_SOURCE\" -d b=1 out; $append \"\$ESDB_SOURCE\" -S second out"
    assert_output ''
    assert_equal "$(esdb-read out --count)" 6
}

@test "a file that merely has the numbers in ESDB_RUN is left alone" {
    : >other
    ESDB_RUN="1:$BASHPID:7:1:1" run -0 esdb-append -q --source a:1 -t A --no-data out 7<>other
    assert [ ! -s other ]
}

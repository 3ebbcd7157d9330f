#!/usr/bin/env bats
# shellcheck disable=SC2154 # $stderr is of bats
# What links tell of events that they missed, and what their readers are told when they change.
load ../lib/load
load link

setup() {
    esdb_setup
    new_store store
    add 3 s 0
}

teardown() {
    stop_runners
}

recreate() {
    esdb-link delete --with-stream l
    esdb-link create l "$@"
}

@test "a link that retention has overtaken says so once, keeps a record, and continues" {
    esdb-link create l s --jq .
    esdb-link run --once
    add 2 s 3
    esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --before-version 5 s
    assert_shows l '"lag":1,'
    add 1 s 5
    run -9 esdb-link run --once
    assert_output --partial 'l: retention removed events before they were copied'
    assert_equal "$(copies l)" '0 1 2 5'
    assert_shows l '"skipped":1,'
    assert_equal "$(esdb-link info --skipped l | jq -c '[.stream_id, .version]')" '["s",4]'
    run -0 esdb-link run --once
    assert_shows l '"lag":0,'
}

@test "what was removed before a link was created is told by create alone" {
    esdb-scavenge -q --no-require-snapshot --keep 1 s
    run -9 esdb-link create l s --jq .
    run -0 esdb-link run --once
    assert_shows l '"skipped":0,'
}

@test "a cursor file or subscription that has read an earlier link of the name is told" {
    esdb-link create l s --jq .
    esdb-link run --once
    esdb-tail --link l --from start --until-end --cursor-file cursor
    esdb-tail --link l --from start --once --name m
    recreate s --jq '.data.n += 10'
    esdb-link run --once
    for reader in '--until-end --cursor-file cursor' '--once --name m'; do
        # shellcheck disable=SC2086 # options
        run_split esdb-tail --link l $reader --jq .data.n
        assert_equal "$status $(xargs <<<"$output")" '0 10 11 12'
        assert_regex "$stderr" 'has read an earlier link'
        # shellcheck disable=SC2086
        run -0 esdb-tail --link l $reader
        assert_output ''
    done
    recreate t
    run -9 esdb-tail --link l --until-end --cursor-file cursor
}

@test "a follower ends when its link is deleted" {
    local reader pid ended
    for reader in '--jq .' '--exec -- cat'; do
        esdb-link create l s
        # shellcheck disable=SC2086 # options
        esdb-tail --link l --from start $reader >out 2>err 3>&- &
        pid=$!
        runners+=("$pid")
        wait_for 30 grep -q '"n":2' out
        esdb-link delete l
        wait_for 30 grep -q 'l: the link was deleted' err
        ended=0
        wait "$pid" || ended=$?
        assert_equal "$ended" 9
        rm out err
    done
}

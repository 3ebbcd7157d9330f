#!/usr/bin/env bats
# Schemas on the way into a store and out of it: enforcement, --check and --upcast.
# shellcheck disable=SC2154,SC2016 # stderr is set by run_split; scripts are quoted

load ../lib/load
load ../lib/cluster
load schema

teardown() {
    cluster_stop
}

# bats test_tags=quick
@test "appending checks only if asked to, or if the type is enforced" {
    register_3 --check check.jq
    with_n 0 | esdb-append -q s
    run -8 esdb-append -q s --check < <(with_n 0)
    esdb-schema enforce T
    run -8 esdb-append -q s < <(with_n 0)
    assert_output --partial 's: invalid T: n must be positive'
    with_n 1 | esdb-append -q s
    echo '{"event_type":"V"}' | esdb-append -q s
    esdb-schema enforce --off T
    with_n 0 | esdb-append -q s
    assert_equal "$(esdb-read s --jq .data.n | xargs)" '0 1 null 0'
}

@test "contending appenders are checked too" {
    local n pids=()
    register_3 --check check.jq
    esdb-schema enforce T
    for n in 0 1 0 1; do
        yes "$(with_n "$n")" | head -n 100 | esdb-append -q s --batch 1 --on-error skip 2>/dev/null &
        pids+=($!)
    done
    for n in 0 1 2 3; do wait "${pids[n]}" || [ $((n % 2)) = 0 ]; done
    assert_equal "$(esdb-read s --jq .data.n | uniq -c | xargs)" '200 1'
}

@test "a schema that changes during the check is applied before the event is written" {
    install_check c '[ -e changed ] || { touch changed; esdb-schema register -q T --version 1 --replace --check check.jq; }
        sed s/.*/true/'
    esdb-schema register -q T --version 1 --check-with c
    esdb-schema enforce T
    run -8 esdb-append -q s < <(with_n 0)
    assert_output --partial 'n must be positive'
}

@test "an event that was stored before enforcement can be repeated" {
    echo '{"event_type":"T","event_id":"a","data":{"n":0}}' >event
    esdb-append -q s <event
    register_3 --check check.jq
    esdb-schema enforce T
    esdb-append -q s --idempotent <event
}

@test "a cluster enforces on every node" {
    cluster_start a b c
    register_3 --check check.jq -S b
    esdb-schema enforce -S c T
    for n in a b c; do
        run -8 esdb-append -q -S "$n" s < <(with_n 0)
        with_n 1 | esdb-append -q -S "$n" s
    done
    assert_equal "$(esdb-read -S a --consistent s --upcast --jq .data.n | xargs)" '2 2 2'
}

@test "--upcast in esdb-read, esdb-tail and esdb-fold" {
    with_n 1 2 3 | esdb-append -q s
    esdb-schema register -q T --version 2 --step 1=1.jq
    esdb-schema register -q U --version 3 --step 1=1.jq --step 2=2.jq --renamed-from T
    assert_equal "$(esdb-read s --upcast -t U --select '.data.n > 2' --jq .data.n | xargs)" '4 6'
    assert_equal "$(esdb-read s --upcast --as-of pos:4 --first --jq .data)" '{"n":1,"b":true}'
    assert_equal "$(esdb-tail s --upcast -n 2 --until-end --jq .data.n | xargs)" '4 6'
    assert_equal "$(esdb-tail s --upcast --from start --until-end --exec -- jq .data.n | xargs)" '2 4 6'
    assert_equal "$(esdb-tail s --upcast --name a --from start --once --jq .data.n | xargs)" '2 4 6'
    assert_equal "$(esdb-fold s --upcast --sum .data.n)" 12
}

@test "a retried event is upcast too" {
    with_n 1 | esdb-append -q s
    register_3
    esdb-tail s --upcast --name a --from start --once --retries 1 --exec -- sh -c 'jq .data.n >>seen; [ $(wc -l <seen) = 2 ]'
    esdb-tail s --upcast --from start --until-end --retries 1 --exec -- sh -c 'jq .data.n >>seen; [ $(wc -l <seen) = 4 ]'
    assert_equal "$(xargs <seen)" '2 2 2 2'
}

@test "a reader continues after a bad upcast, and a subscription stays before it" {
    with_n 1 null 3 | esdb-append -q s
    register_3
    run_split esdb-read s --upcast --jq .data.n
    assert_equal "$status $output" $'8 2\n6'
    run -8 esdb-tail s --upcast --name a --from start --once
    run -8 esdb-tail s --upcast --from start --until-end --cursor-file cursor
    echo '.data.n += 0' >2.jq
    register_3 --replace
    assert_equal "$(esdb-tail --name a --once --jq .data.n | tail -n 2 | xargs)" '0 3' # at least once
    assert_equal "$(esdb-tail s --upcast --until-end --cursor-file cursor --jq .data.n | xargs)" '0 3'
}

@test "an import stops at the line of an invalid event, after writing those before it" {
    register_3 --check check.jq
    run_split esdb-append -q s --check < <(with_n 1 2; echo; with_n 0 3)
    assert_message 8 $'esdb-append: line 4: s: invalid T: n must be positive\nesdb-append: 2 events written, up to line 3; continue with line 4'
    run_split esdb-append -q s --check --atomic < <(with_n 4 0)
    assert_message 8 $'esdb-append: line 2: s: invalid T: n must be positive\nesdb-append: nothing was written'
    with_n 5 6 7 0 >input
    run -8 esdb-append -q s --check --resume r --batch 2 <input
    with_n 5 6 7 8 >input
    esdb-append -q s --check --resume r <input
    assert_equal "$(esdb-read s --jq .data.n | xargs)" '1 2 5 6 7 8'
}

@test "--on-error skip skips events that fail their check" {
    register_3 --check check.jq
    esdb-schema enforce T
    run_split esdb-append -q s --on-error skip --batch 2 -e no-stream < <(with_n 0 1 0 0; echo nonsense; with_n 2 0)
    assert_equal "$status $(grep -o 'line [0-9]' <<<"$stderr" | cut -c6 | sort | xargs)" '8 1 3 4 5 7'
    assert_equal "${stderr##*$'\n'}" 'esdb-append: 2 events written, 5 bad events skipped'
    assert_equal "$(esdb-read s --jq '[.version, .data.n]' | xargs)" '[0,1] [1,2]'
}

@test "a parked event is upcast when it is retried" {
    local options
    with_n 1 | esdb-append -q s
    register_3
    for options in '--name a' '--name b --group'; do
        # shellcheck disable=SC2086
        run esdb-tail s --upcast $options --once --retries 0 --exec -- false
        esdb-sub parked retry "${options:7:1}" --every
        # shellcheck disable=SC2086
        assert_equal "$(esdb-tail $options --once --exec -- jq .data.n)" 2
    done
}

@test "a projection that upcasts begins again when a schema changes" {
    with_n 1 2 | esdb-append -q s
    assert_equal "$(esdb-fold s --upcast --name total --sum .data.n)" 3
    register_3
    assert_equal "$(esdb-fold --name total --sum .data.n)" 6
    with_n 3 | esdb-append -q s
    assert_equal "$(esdb-fold --name total --sum .data.n)" 12
}

@test "a subscription to a type does not pass over events after a rename" {
    local pid status=0
    esdb-append -q -t U -d n=1 -m schema_version=2 s
    timeout 60 esdb-tail s --upcast -t U --name a --from start --jq .data.n >out 2>log 3>&- 4>&- &
    pid=$!
    wait_for 60 test -s out
    esdb-schema register -q U --version 2 --step 1=1.jq --renamed-from T
    with_n 2 | esdb-append -q s
    wait "$pid" || status=$?
    assert_equal "$status $(cat log)" '6 esdb-tail: a selected type was renamed, so reading must start again'
    assert_equal "$(esdb-tail --name a --once --jq .data.n | tail -n 1)" 2
}

#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in scripts and names of system streams; $stderr is set by run_split
# What subscriptions and commands do with events that cannot be shown: removed by retention, or with a failing selector or upcast.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

overtake() { esdb-scavenge -q --keep 1 --no-require-snapshot --ignore-subscriptions "$@"; }
warnings() { esdb-tail --once "$@" 2>&1 >/dev/null | grep -c 'warning: .*retention removed' || true; }

# Versions 0 to 2 of s. No arithmetic works on the second.
one_bad_event() {
    printf '{"data":{"n":%s}}\n' 0 '"text"' 2 | esdb-append -q -t T s
}

# delivered NAME WAY ARGUMENT...: runs the subscription once, and prints the versions that it delivers.
delivered() {
    local name=$1 way=$2
    shift 2
    case $way in
    print) esdb-tail --name "$name" --once "$@" --jq .version ;;
    queue) esdb-tail --name "$name" --once "$@" --jq .version --overflow drop-oldest ;;
    group) esdb-tail --name "$name" --once "$@" --jq .version --group ;;
    exec) esdb-tail --name "$name" --once "$@" --exec -- echo '{version}' ;;
    batch) esdb-tail --name "$name" --once "$@" --batch 9 --exec -- jq .version ;;
    loop) esdb-tail --name "$name" --once "$@" --window 9 --exec-loop -- \
        sh -c 'while read -r e; do echo "$e" | jq .version >>got; echo ok; done' ;;
    esac
    local status=$?
    if [ -e got ]; then cat got && rm got; fi
    return "$status"
}

@test "a subscription that has never run is told of a gap, once" {
    events 5 s | esdb-append -q
    esdb-sub create plain s
    esdb-sub create queue s
    esdb-sub create group s --group
    overtake s
    assert_equal "$(warnings --name plain) $(warnings --name plain)" '1 0'
    assert_equal "$(warnings --name queue --overflow drop-oldest) $(warnings --name queue)" '1 0'
    assert_equal "$(warnings --name group) $(warnings --name group)" '1 0'
}

@test "a gap is told once even if no event follows it" {
    events 5 s | esdb-append -q
    esdb-sub create a s -t Other
    overtake s
    assert_equal "$(warnings --name a) $(warnings --name a)" '1 0'
}

@test "only the partition that has missed events is told" {
    events 1 s | esdb-append -q
    esdb-tail --name a s --partition 1/2 --once >/dev/null
    events 4 s | esdb-append -q
    overtake s
    assert_equal $(($(warnings --name a --partition 1/2) + $(warnings --name a --partition 2/2))) 1
    assert_equal "$(warnings --name a --partition 1/2) $(warnings --name a --partition 2/2)" '0 0'
}

@test "earlier removals are no loss from the start, but from a position" {
    events 5 s | esdb-append -q
    overtake s
    assert_equal "$(warnings --name a s) $(warnings --name b s --group) $(warnings --name c s --from pos:1)" '0 0 1'
    esdb-sub seek a pos:1
    esdb-sub seek c start
    assert_equal "$(warnings --name a) $(warnings --name c)" '1 0'
}

@test "an event that retention removes between two attempts is told" {
    events 2 s | esdb-append -q
    run_split esdb-tail --name a s --once --backoff 1ms --exec -- \
        sh -c '[ $ESDB_VERSION = 1 ] || { esdb-scavenge -q --keep 1 --no-require-snapshot --ignore-subscriptions s; exit 1; }'
    assert_message 0 'esdb-tail: a: warning: s: retention removed events up to version 0 before they were read [removed-events]'
}

@test "an event on which the selector fails is parked, and can be retried" {
    one_bad_event
    for way in print queue group exec batch loop; do
        run_split delivered $way $way s --select '.data.n + 1 > 0'
        assert_equal "$way $status $output" "$way 8 0"$'\n'2
        assert_equal "$(esdb-sub lag $way | jq -c '[.lag, .parked]')" '[0,1]'
        assert_regex "$(esdb-sub parked list $way | jq -r .reason)" 'the expression failed at position 1'
        esdb-sub parked retry $way 1
        run_split delivered $way $way
        assert_equal "$way $status $output" "$way 0 1"
    done
}

@test "until it is parked, such an event is in the lag" {
    one_bad_event
    esdb-sub create a s --select '.data.n + 1 > 5'
    assert_equal "$(esdb-sub lag a | jq .lag)" 1
}

@test "a subscription stops before an event that cannot be upcast, with the earlier ones saved" {
    one_bad_event
    echo '.data.n += 1' >1.jq
    esdb-schema register -q T --version 2 --step 1=1.jq
    for way in print queue group exec batch loop; do
        run_split delivered $way $way s --upcast
        assert_equal "$way $status $output" "$way 8 0"
        run_split delivered $way $way
        assert_equal "$way $status $output" "$way 8 "
        assert_regex "$stderr" 'cannot upcast T at position 1.*stopped before that event'
    done
    esdb-stat --prometheus=metrics 2>/dev/null
    assert_equal "$(sed -n 's/^esdb_subscription_lag_events{.*} //p' metrics | xargs)" '2 2 2 2 2 2'
    run -8 esdb-sub lag print
    esdb-sub seek print pos:2
    assert_equal "$(delivered print print)" 2
}

@test "commands without a subscription continue after both" {
    one_bad_event
    echo '.data.n += 1' >1.jq
    esdb-schema register -q T --version 2 --step 1=1.jq
    for option in --upcast '--select=.data.n + 1 > 0'; do
        run_split esdb-tail s --from start --until-end "$option" --exec -- echo '{version}'
        assert_equal "$status $output" $'8 0\n2'
        assert_regex "$stderr" 'at position 1'
    done
}

@test "a standby notices that the store was replaced" {
    events 1 s | esdb-append -q
    esdb-tail --name a s >first 2>&1 &
    holder=$!
    wait_for 30 test -s first
    freeze $holder
    esdb-tail --name a --wait 2>errors &
    standby=$!
    wait_for 30 is_idle $standby
    mv store old
    cp -a old store
    wait_for 30 grep -q 'moved away or replaced' errors || { kill -CONT $holder; false; }
    kill -CONT $holder
    wait $standby || status=$?
    assert_equal "$status" 6
}

@test "the stream of a link without a program is said not to exist" {
    esdb-link create view s
    for command in 'esdb-sub create a $link:view' 'esdb-tail --name a --once' 'esdb-read $link:view' 'esdb-tail --until-end $link:view'; do
        # shellcheck disable=SC2086 # several words
        run_split $command
        assert_regex "$stderr" 'link view has no program, and therefore no stream; use --link view'
    done
}

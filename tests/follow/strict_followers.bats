#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2086 # run_split sets stderr; a form is several words
# With --strict, a follower stops at a doubt and saves no progress past it.
load ../lib/load
load ../lib/http

add() { printf '{"data":{"n":%s}}\n' "$@" | esdb-append -q -t T s; }
overtake() { esdb-scavenge -q --keep 1 --no-require-snapshot --ignore-subscriptions s; }

# delivers STATUS VERSIONS ARGUMENT...
delivers() {
    run_split unless_it_hangs esdb-tail s --strict "${@:3}"
    assert_equal "${*:3}: $status $(jq .version <<<"$output" | paste -sd,)" "${*:3}: $1 $2"
}

# Prints ways to follow that save their progress, under names that end in $1.
forms() {
    printf '%s\n' "--cursor-file c$1 --from start --until-end" "--name a$1 --once" "--name g$1 --group --once" \
        "--name e$1 --once --exec -- cat" "--name b$1 --once --batch 9 --exec -- cat"
}

each_form() {
    local form all
    mapfile -t all < <(forms 1; forms 2 | sed "s|^|-S $URL |")
    for form in "${all[@]}"; do "$@" $form; done
}

@test "a doubt of the selector stops each run until it is accepted" {
    start_server
    add 1 '"-"' 3
    each_form delivers 9 0 --select '.data.n > 0'
    each_form delivers 9 '' --select '.data.n > 0'
    assert_regex "$stderr" 'add --no-warn text-order'
    each_form delivers 0 1,2 --select '.data.n > 0' --no-warn text-order
}

@test "a follower without an end stops, also at an event that it would not deliver" {
    add 1 '"7"'
    for form in '--from start' '--from start --exec -- cat' '--name a' '--name e --exec -- cat'; do
        delivers 9 0 --select '.data.n < 5' $form
    done
    for _ in 1 2; do delivers 9 '' --select '.data.n < 5' --name queued --warn-at 100; done
}

passes_removal() {
    local expected=0
    [[ $* == *--name* ]] || expected=9
    delivers $expected 2 --no-warn removed-events "$@"
}

@test "removed events stop each run until that is accepted" {
    start_server
    add 1
    each_form delivers 0 0
    add 2 3
    overtake
    for _ in 1 2; do each_form delivers 9 ''; done
    each_form passes_removal
    each_form delivers 0 ''
}

stops_at_rounding() {
    for _ in 1 2; do
        run -9 esdb-tail s --strict "$@"
        assert_output --partial 'add --no-warn rounded-number'
        refute_output --partial '"version":2'
    done
    delivers 0 1,2 --no-warn rounded-number "$@"
}

@test "no progress is saved past an event that --jq has rounded" {
    local program='{version, n: (.data.n + 1)}'
    add 1 9007199254740993 3
    start_server
    each_form stops_at_rounding --jq "$program"
}

@test "a queue stops instead of dropping events" {
    add 1
    events 5 s >burst
    run -9 unless_it_hangs esdb-tail s --strict --name a --max-queue 2 --overflow drop-oldest --exec -- sh -c 'esdb-append -q <burst'
    assert_output --partial 'would be dropped [skipped-events]'
    run -0 esdb-tail --name a --once --jq .version
    assert_output --partial "$(seq 5)"
}

# link_stops WARNING STATUS COPIES: the last two are those of the run that accepts the warning.
link_stops() {
    for form in --once '' --once; do
        run -9 unless_it_hangs esdb-link run --strict $form
        assert_output --partial "[$1]"
    done
    assert_empty_stdout esdb-link info --skipped l
    run "-$2" esdb-link run --strict --once --no-warn "$1"
    assert_equal "$(esdb-read --link l --count)" "$3"
}

@test "a link stops before it skips an event" {
    esdb-link create l s --jq '.data.n += 1'
    add 1 '"-"' 3
    link_stops skipped-events 8 2
}

@test "a link stops before it passes removed events" {
    esdb-link create l s --jq .
    add 1 2 3
    overtake
    link_stops removed-events 9 1
}

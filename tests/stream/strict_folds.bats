#!/usr/bin/env bats
# A fold gives each of its warnings, and saves nothing that --strict refuses.
# shellcheck disable=SC2154 # stderr is set by run_split
load ../lib/load

add() { for stream; do esdb-append -q -t T -d n=1 "$stream"; done; }

# folds 'STATUS OUTPUT NAME…' ARGUMENT…
folds() {
    run_split esdb-fold "${@:2}"
    assert_equal "$({ echo "$status $output" && sed -n 's/.* \[\(.*\)\]$/\1/p' <<<"$stderr"; } | xargs)" "$1"
}

@test "a refused projection is refused again, and only --no-snapshot accepts the loss" {
    new_store
    local sum=(--name total --all --sum .data.n)
    add a b
    folds '0 2' "${sum[@]}" --strict
    add a a
    esdb-stream truncate --no-require-snapshot a --before 2
    esdb-stream delete b
    folds 9 "${sum[@]}"
    folds 9 "${sum[@]}" --no-warn removed-events,saved-state
    folds '0 3' "${sum[@]}" --no-snapshot
    folds '0 3' "${sum[@]}" --strict
}

@test "a refused first run leaves no projection, and an empty result is doubted too" {
    new_store
    add a a
    esdb-stream truncate --no-require-snapshot a --before 1
    folds 9 --name total a --sum .data.n
    run -0 esdb-sub list
    refute_output --partial total
    folds 9 a --grep other --count true --exit-status
}

@test "a refused fold saves no snapshot" {
    new_store
    add a a
    esdb-fold a --reduce '. + 1' --upto 0 --save-snapshot
    kind=$(esdb-snapshot list a | jq -r .metadata.fold)
    esdb-snapshot save -q --version 0 -m "fold=$kind" -m replaces=one a <<<5
    folds '9 6 saved-state' a --reduce '. + 1' --keep-state=another --save-snapshot --strict
    assert_equal "$(esdb-snapshot load a)" 5
    folds '0 6' a --reduce '. + 1' --keep-state=another --save-snapshot --strict --no-warn saved-state
    assert_equal "$(esdb-snapshot load a)" 6
}

@test "a count warns if its condition orders a string against a number" {
    new_store
    esdb-append -q -t T -d n=- a
    folds '9 1 text-order' a --count '.data.n > 5' --strict
}

@test "a projection that is refused for a sum without values is refused again" {
    new_store
    add a
    for _ in 1 2; do folds '9 0 no-values' --name total a --sum .data.m --strict; done
}

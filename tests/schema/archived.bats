#!/usr/bin/env bats
# Archived events are upcast and filtered like those in the store.
# shellcheck disable=SC2016,SC2154 # jq programs are quoted; stderr is set by run_split
load ../lib/load

SUM='. + $event.data.n'

setup() {
    esdb_setup
    new_store
    printf '{"data":{"n":%d}}\n' 1 2 3 4 | esdb-append -q -t Old s
}

register() {
    esdb-schema register -q New --renamed-from Old "$@"
}

archive() {
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot s
}

# reads NUMBERS OPTION…
reads() {
    run -0 esdb-read --with-archive --jq .data.n "${@:2}"
    assert_equal "${*:2}: ${lines[*]}" "${*:2}: $1"
}

# bats test_tags=quick
@test "a projection that upcasts is rebuilt from archives after a schema change" {
    register --version 2 --step-jq '1=.data.n *= 10'
    esdb-fold --name p --reduce "$SUM" 's*' --upcast
    archive
    register --version 3 --step-jq '1=.data.n *= 10' --step-jq '2=.data.n += 1'
    run -9 esdb-fold --name p --reduce "$SUM" --no-archive
    assert_output --partial 'without --no-archive, archived events are included'
    run_split esdb-fold --name p --reduce "$SUM"
    assert_equal "$status $output" '0 104'
    run -0 esdb-fold --name p --reduce "$SUM"
    assert_output 104
}

@test "filters see archived events after upcasting" {
    register --version 2 --step-jq '1=.data.n *= 10 | .metadata.tags = ["n\(.data.n)"]'
    archive
    reads '10 20 30 40' s --upcast -t New
    reads '' s --upcast -v -t New
    reads '40 30' s --upcast -r -n 2
    reads 20 s --upcast --select '.data.n > 10' -n 1
    reads 20 s --upcast --select '[range(.data.n)] | length == 20'
    reads 30 s --upcast --match '{"data":{"n":30}}'
    reads '10 40' s --upcast -t New --tag n10 --union --tag n40
    reads '1 2 3 4' s
}

@test "a filter that fails on an upcast archived event is reported" {
    local filter='if .data.n == 20 then error("twenty") else true end'
    register --version 2 --step-jq '1=.data.n *= 10'
    archive
    run -8 esdb-read s --upcast --with-archive --select "$filter"
    assert_output --partial twenty
    run -8 esdb-fold s --upcast --with-archive --select "$filter" --reduce "$SUM"
    assert_output --partial twenty
}

@test "an archived event that cannot be upcast is reported, and can be skipped" {
    register --version 2 --step-jq '1=if .data.n == 2 then error("two") else .data.n *= 10 end'
    archive
    run_split esdb-read s --upcast --with-archive --jq .data.n
    assert_equal "$status ${lines[*]}" '8 10 30 40'
    assert_regex "$stderr" 'cannot upcast Old at position 1'
    run_split esdb-fold s --upcast --with-archive --reduce "$SUM"
    assert_equal "$status $output" '8 '
    run_split esdb-fold s --upcast --with-archive --reduce "$SUM" --skip-invalid
    assert_equal "$status $output" '8 80'
}

# bats test_tags=quick
@test "a link that upcasts does so with archived events too" {
    register --version 2 --step-jq '1=.data.n *= 10'
    esdb-link create current s -t New --upcast
    archive
    reads '10 20 30 40' --link current
}

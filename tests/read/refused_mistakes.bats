#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # names of streams; run sets stderr
# A mistake that esdb recognizes fails before anything is printed, saved, removed or handled.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '%s\n' '{"level":"warn","ms":4}' '{"level":"error","ms":950}' | esdb-append -q --map type=.level -m host=a web
}

MISTAKES=('--select=.ms > 500' '--select=.data.ms = 4' '--select=env.A == "a"' '--type=warn,error' '--where=.data.level=error'
    '--where=data.level=error' '--where=.metadata.host=a')

# refuses COMMAND...: it prints nothing, and leaves the store as it is.
refuses() {
    local before
    before=$(esdb-read --all --system)
    run -9 --separate-stderr "$@"
    assert_output ''
    assert_regex "$stderr" '\[doubtful-argument\].*add --no-warn doubtful-argument$'
    assert_equal "$(esdb-read --all --system)" "$before"
}

@test "a mistake in a filter stops every tool before it begins" {
    for mistake in "${MISTAKES[@]}"; do
        refuses esdb-read web "$mistake" --count
        refuses esdb-fold web "$mistake" --sum .data.ms --name total
        refuses esdb-sub create slow web "$mistake"
        refuses esdb-link create slow web "$mistake"
        refuses esdb-tail web "$mistake" --name slow --from start --once
        run -0 esdb-read web "$mistake" --count --no-warn doubtful-argument
    done
    refuses esdb-sub create everything '$all'
}

@test "a mistake in a filter stops an erasure" {
    refuses esdb-scavenge --erase-selected web -t warn,error
    refuses esdb-scavenge --erase-selected web --where .data.level=error
}

@test "a mistake in another option stops a read" {
    refuses esdb-read web --last 5
    refuses esdb-read web --to 1700000001
    refuses esdb-read --regex 'we\d'
    refuses esdb-read web --jq .logged_us
}

@test "a subscription that was recorded with a mistake keeps its place until it is changed" {
    esdb-sub create slow web --select '.ms > 500' --from start --no-warn doubtful-argument
    run -0 esdb-sub list
    run -9 esdb-tail --name slow --once
    run -0 --separate-stderr esdb-tail web --name slow --select '.data.ms > 500' --change --once --jq .data.ms
    assert_output 950
}

@test "a link that was recorded with a mistake does not stop the others" {
    esdb-link create wrong web --where .data.level=error --select '.ms > 500' --jq . --from start --no-warn doubtful-argument
    esdb-link create right web --jq . --from start
    run -0 esdb-link run --once
    run -0 esdb-link list
    run -0 esdb-read '$link:right' --count
    assert_output 2
}

@test "correct filters that resemble mistakes are silent" {
    esdb-append -q -t warn,error -m database=a -d ms=1 web
    for filter in '--type=warn,error' '--where=database=a' '--select=(.ms // .data.ms) == 1'; do
        run -0 esdb-read web "$filter" --count
        assert_output 1
    done
}

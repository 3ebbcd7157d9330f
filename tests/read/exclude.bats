#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in JSON
# --exclude, in every tool that has --grep.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    printf '%b\n' 'ERROR /cart' 'ERROR /health' 'INFO /cart' 'error /Health caf\351' 'ERROR /ready' |
        esdb-append -q --lines -t Line app
}

# finds VERSIONS COMMAND…
finds() {
    "${@:2}" --jq .version >found
    assert_equal "$(xargs <found)" "$1"
}

# bats test_tags=quick
@test "--exclude leaves the other filters as they are, can be repeated, and obeys -i and -E" {
    finds '0 2 3 4' esdb-read app --exclude /health
    finds '0 4' esdb-read app --grep ERROR --exclude /health
    finds 0 esdb-read app -i --grep error --exclude /health --exclude /ready
    finds '0 2 3' esdb-read app -E --exclude '/(health|ready)'
    finds 0 esdb-read app -iE --grep '^error' --exclude 'health( |$)' --exclude 'y$'
    finds 4 esdb-read app -E --grep '^E' --exclude 'h$' --select '.version > 0 # a comment'
    finds '1 2 3' esdb-read app --grep ERROR --exclude /health -v
    finds '1 2 3' esdb-read app -E --grep ERROR --exclude 'h$' -v
    finds '0 2 4' esdb-read app --parse '<level> <path>' -iE --exclude '^error /h'
    run -2 esdb-read app -E --exclude '('
    assert_output --partial "--exclude '('"
    run -2 esdb-read app --exclude a --match '{"$exclude":{"texts":["b"]}}'
    assert_output --partial 'mutually exclusive'
}

@test "-E excludes just the events that it would find, even where jq would print a number in another way" {
    printf '%s\n' '{"price":12.50}' '{"price":12.5}' | esdb-append -q --json -t Sold shop
    finds 0 esdb-read shop -E --grep '12\.50'
    finds 1 esdb-read shop -E --exclude '12\.50'
}

@test "subscriptions, projections and links record --exclude" {
    local options name
    for options in '--exclude /health' '-E --exclude h$'; do
        name=with$((++names))
        # shellcheck disable=SC2086 # several words
        {
            esdb-sub create "sub-$name" app $options
            esdb-link create "view-$name" app $options
            esdb-link create "copy-$name" app $options --jq .
            esdb-fold --name "fold-$name" app $options --count true >/dev/null
        }
        finds '0 2 3 4' esdb-tail --name "sub-$name" --once
        finds '0 2 3 4' esdb-read --link "view-$name"
        finds '3 4' esdb-read --link "view-$name" --exclude /cart
        finds '3 4' esdb-read --link "view-$name" -E --exclude 't$'
        esdb-link run --once "copy-$name" >/dev/null
        assert_equal "$(esdb-read --link "copy-$name" --count)" 4
        assert_equal "$(esdb-fold --name "fold-$name" --count true)" 4
    done
    assert_equal "$(esdb-sub info --json sub-with1 | jq -c .selector.match)" '{"$exclude":{"texts":["/health"]}}'
    run -2 esdb-read --link view-with1 -i --exclude /cart
    assert_output --partial 'its own --exclude'
}

@test "archives and a server take --exclude" {
    start_server
    finds '0 4' esdb-read -S "$URL" app --grep ERROR --exclude /health
    expect 200 GET '/streams/app?exclude=%2Fhealth&exclude=%2Fcart&ignore-case'
    assert_equal "$(jq .version <<<"$output")" 4
    expect 200 GET '/streams/app?exclude=%5EE&extended-regexp&follow&until-end'
    assert_equal "$(jq .version <<<"$output" | xargs)" '2 3'
    esdb-scavenge -q --no-require-snapshot --archive --keep 1 app
    finds '0 2 4' esdb-read app -i --exclude /health
    finds '2 3' esdb-archive read app --exclude ERROR
    run -2 esdb-archive list app --exclude ERROR
}

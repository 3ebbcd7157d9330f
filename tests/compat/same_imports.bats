#!/usr/bin/env bats
# An import gives the same events, messages and status as with 2.0.0, which is built from git. The input comes from
# odd_input.py and $SEED: it has invalid lines, repeated keys, escapes in keys and values, nesting and white space.
load ../lib/load

setup() {
    needs_release 2.0.0 esdb-append
    esdb_setup
    fields=stream_id,version,event_type,data,metadata,data_content_type
}

make_input() { "$REPO/tests/compat/odd_input.py" "$1" "$SEED" >input; }

# outcome PROGRAM ARGUMENT…: imports the input into a new store, and prints the messages, the status and the events.
outcome() {
    local status=0
    rm -rf imported
    esdb-init -S imported >/dev/null
    "$@" -q -S imported <input 2>&1 || status=$?
    echo "status $status"
    esdb-read -S imported --all --fields "$fields"
}

# agrees ARGUMENT…: both versions do the same, whether they stop at the first invalid record or skip them all.
agrees() {
    local action
    for action in stop skip; do
        outcome "$OLD/esdb-append" --on-error "$action" "$@" >old
        outcome esdb-append --on-error "$action" "$@" >new
        diff -a old new
    done
    [ "$(grep -ac '^{' new)" -ge 20 ]
    grep -aq '^esdb-append: .*line [0-9]' new
}

@test "2.0.0: events are imported in the same way" {
    make_input events
    agrees s
    agrees s --ignore-unknown -t Other -m origin=test
}

@test "2.0.0: lines of JSON are imported in the same way" {
    make_input values
    agrees s -t Seen --lines --content-type application/json
}

@test "2.0.0: --json stores valid values as --lines did" {
    make_input values
    # Keep the valid lines, except arrays, which --json would take for lists of values.
    outcome "$OLD/esdb-append" s -t Seen --lines --content-type application/json --on-error skip >old
    LC_ALL=C sed -nE 's/^esdb-append: [^0-9]*line ([0-9]+).*/\1d/p' old >invalid.sed
    LC_ALL=C sed -i -f invalid.sed -e '/^\s*\[/d' input
    outcome "$OLD/esdb-append" s -t Seen --lines --content-type application/json >old
    outcome esdb-append s -t Seen --json >new
    diff old new
    grep -qx 'status 0' new
    [ "$(grep -c '^{' new)" -ge 500 ]
}

@test "2.0.0: maps move the same members" {
    make_input objects
    agrees s --map event_type=.kind
    agrees s -t Other --map event_type=.a.b --map metadata.first=.b.a --map metadata.second=.b.b
    agrees s -t Seen --map metadata.comma=., --map metadata.colon=.: --map metadata.accent=.é --map 'metadata.space=."x y"' \
        --map 'metadata.quote=.x"a' --map "metadata.backslash=.a\\" --map metadata.none=.missing
    agrees s -t Seen --map data=.a.b --map metadata.kind=.kind
    agrees --map 'stream_id=s-{.kind}' --map 'event_type={.a}-{.id}' --map metadata.id=.id
}

@test "2.0.0: maps whose paths overlap leave the same data" {
    make_input objects
    agrees s --map event_type=.kind --map metadata.kind=.kind
    agrees s -t Seen --map metadata.outer=.a --map metadata.inner=.a.b
    agrees s -t Seen --map metadata.inner=.a.b --map metadata.id=.id --map metadata.outer=.a
}

@test "2.0.0: maps give the same times and ids" {
    make_input objects
    agrees s --map event_type=.kind --sort=.time
    fields+=,epoch_us
    agrees s --map event_type=.kind --map epoch_us=.time --raise-times --map metadata.correlation_id=.id
    fields+=,event_id
    agrees s -t Seen --map epoch_us=.time --map 'event_id=id-{.id}'
}

@test "2.0.0: tables are imported in the same way" {
    make_input csv
    agrees s -t Row --csv --text a
    agrees s -t Row --csv --exact
    agrees s -t Row --csv --ragged --quotes loose
    agrees s -t Row --csv --quotes backslash
    make_input tsv
    agrees s -t Row --tsv
    fields+=,epoch_us
    agrees s --tsv --map event_type=.kind --map epoch_us=.time --raise-times --map metadata.b=.b
}

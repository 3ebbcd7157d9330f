#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # the names of system streams begin with $; $stderr is set by run_split
# A restore to a time before the last scavenge can bring back a subscription's state without the record of its selector.
load ../lib/load

order() { esdb-append -q -t Placed --no-data "order-$1"; }
mails() { esdb-tail --name "$1" 'order-*' --once --fields stream_id -R "${@:2}" | xargs; }
total() { esdb-fold --name total 'order-*' --init 0 --reduce '. + 1'; }

run_jobs() {
    mails mailer
    mails crew --partition 1/1
    total
}

# The point POINT has order 3, which no job has seen yet.
setup() {
    esdb_setup
    new_store
    esdb-stream set --max-count 10 metrics
    order 1
    run_jobs
    events 2000 metrics | esdb-append -q
    esdb-scavenge -q
    order 2
    run_jobs
    esdb-sub seek crew end # the whole has a state of its own only after such a change
    order 3
    POINT=$(esdb-read order-3 --fields position -R)
    order 4
    run_jobs
}

# restore STATUS [TOOL]: after another scavenge. The restored store becomes the default.
restore() {
    esdb-scavenge -q
    run_split "${2:-esdb-backup}" restore -q --to "pos:$POINT" "$ESDB_STORE" restored
    assert_equal "$status" "$1"
    export ESDB_STORE=$PWD/restored
}

# Runs the advice of the last message, and sets FROM to the advised start.
follow_advice() {
    FROM=$(grep -o 'pos:[0-9]*' <<<"$stderr")
    env -u ESDB_STORE bash -c "$(sed -E 's/.*run: //; s/; then .*//' <<<"$stderr")"
}

@test "the restore keeps the positions, takes the selectors of the backup, and says so" {
    restore 9
    for name in mailer crew total; do
        grep -F "\$sub:$name: " <<<"$stderr" | grep -q 'keeps its restored position'
    done
    assert_equal "$(run_jobs | paste -sd,)" order-3,order-3,3
    esdb-verify -q
}

@test "the selector of a later subscription of that name is not taken" {
    esdb-sub remove mailer
    esdb-sub create mailer other
    restore 9
    [[ $stderr == *'$sub:mailer: '*'the backup no longer has its selector'* ]]
    run_split esdb-sub info mailer
    follow_advice
    assert_equal "$(mails mailer --from "$FROM")" order-3
}

@test "in a store that version 1.4 has restored, they are listed, and the advice makes them work again" {
    needs_release 1.4.0 esdb-backup
    restore 0 "$OLD/esdb-backup"
    assert_equal "$(esdb-sub list --json | jq -r .name | xargs)" 'crew mailer total'
    esdb-sub list
    esdb-sub parked list mailer

    run_split esdb-tail --name mailer --once
    assert_equal "$status" 5
    follow_advice
    assert_equal "$(mails mailer --from "$FROM")" order-3

    run_split esdb-tail --name crew --partition 1/1 --once
    follow_advice
    assert_equal "$(mails crew --partition 1/1 --from start)" 'order-1 order-2 order-3'

    run_split total
    follow_advice
    assert_equal "$(total)" 3
}

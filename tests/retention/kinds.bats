#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # run_split sets stderr; dollar signs of jq and of system streams
# Every kind of snapshot holds its events, until it saves again, is replaced or is deleted.
load ../lib/load
load counted

plain() { esdb-fold "$@" | jq .n; }
seeded() { esdb-fold --init '{"n":100}' "$@" | jq .n; }
count() { esdb-read "$1" --no-archive --count; }
seal() { put filler "$((++fillers * 1000))" "$((fillers * 1000 + 900))"; }

# follow_advice TEXT: runs the commands that a scavenge or an expiry has printed.
follow_advice() { bash -ec "$(sed -n 's/.*no longer used, run: //p' <<<"$1")"; }

# leave_behind STREAM...: the fold "plain" has saved version 3 of each, and the other one version 9.
leave_behind() {
    for stream; do
        put "$stream" 1 4
        plain --save-snapshot "$stream"
        put "$stream" 5 10
        seeded --save-snapshot "$stream"
    done
}

@test "a scavenge and the doctor name the kind that holds events, and the command that deletes it from a pattern" {
    leave_behind item-1 item-12 other
    esdb-stream set --max-count 1 'item-*'
    run -9 esdb-scavenge
    assert_output --partial '"held":5,"held_by":"snapshot","kind":"tagged"'
    assert_output --regexp 'item-1, item-12: events are kept for the fold "tagged", which last saved a snapshot at 20..-'
    assert_equal "$(plain item-1) $(count item-1)" '10 6'
    local said=$output
    run esdb-doctor
    assert_output --regexp 'expired events are kept for the fold .*tagged.*, which last saved'
    assert_output --partial "--kind tagged 'item-*'"

    assert_equal "$(follow_advice "$said")" '{"kind":"tagged","streams":2}'
    assert_silent esdb-scavenge -q
    assert_equal "$(seeded item-1) $(count item-1)" '110 1'
    run -4 esdb-snapshot exists --at 3 item-1
    esdb-snapshot exists --at 3 other
    run -4 esdb-snapshot delete --kind tagged 'item-*'
    run -2 esdb-snapshot delete --kind tagged --at 3 other
}

@test "deleting a kind leaves another's snapshot of the same version, and brings back no state that was corrected" {
    put a 1 3
    seeded --save-snapshot a
    plain --save-snapshot a
    esdb-snapshot delete -q --kind tagged a
    assert_equal "$(esdb-snapshot load a | jq .n)" 103
    echo '{}' | esdb-snapshot save -q --version 2 a
    esdb-snapshot delete -q --kind program a
    run -4 esdb-snapshot exists a
}

@test "a pruning and a policy spare the latest snapshot of each kind while all events exist" {
    leave_behind a
    put a 11 11
    seeded --save-snapshot a
    assert_equal "$(esdb-snapshot prune --keep 1 a | jq .deleted)" 1
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    assert_silent esdb-scavenge -q
    assert_equal "$(esdb-snapshot list a | jq .version | paste -sd' ')" '10 3'
}

@test "--keep-state releases a kind, also if the new one did not need its state" {
    leave_behind a
    run -9 esdb-scavenge -q --dry-run --keep 1 a
    assert_equal "$(seeded --save-snapshot --keep-state=tagged a)" 110
    assert_silent esdb-scavenge -q --keep 1 a
}

@test "a kind whose snapshots an erasure has discarded holds its events until it saves again or is deleted" {
    leave_behind a b
    esdb-stream set --max-count 1 '$snapshot:*'
    esdb-scavenge -q --erase a-2 --erase b-2
    seeded --save-snapshot a
    seeded --save-snapshot b
    seal
    run -9 esdb-scavenge -q --keep 1 a b
    run -9 esdb-scavenge -q --keep 1 a b
    assert_output --regexp 'a: events are kept for the fold "tagged", which last saved a snapshot at 20..-.*b: events are kept'
    assert_equal "$(plain --save-snapshot a)" 9
    esdb-snapshot delete -q --kind tagged b
    assert_silent esdb-scavenge -q --keep 1 a b
    esdb-verify
}

@test "a scavenge keeps the events of a projection that is behind, or is waiting to be rebuilt" {
    put a 1 4
    esdb-fold --name total a
    put a 5 6
    plain --save-snapshot a
    run -9 esdb-scavenge --dry-run --ignore-subscriptions --keep 1 a
    assert_output --partial '"held":1,"held_by":"projection","projection":"total"'
    esdb-scavenge -q --erase a-1
    plain --save-snapshot a
    run -9 esdb-scavenge -q --keep 1 a
    assert_output --partial 'a: events are kept for the projection total'
    assert_equal "$(plain --name total)" 5
    assert_silent esdb-scavenge -q --keep 1 a
}

@test "a fold holds no events that go to a directory, and the doctor names it if its snapshot outlasts a policy" {
    leave_behind a b
    assert_silent esdb-scavenge -q --dry-run --archive --keep 1 a
    assert_silent esdb-scavenge -q --archive --keep 1 a
    esdb-stream set --archive --max-count 1 b
    esdb-stream set --max-count 1 '$snapshot:*'
    assert_silent esdb-scavenge -q
    assert_equal "$(plain a) $(count a) $(plain b) $(count b)" '10 1 10 1'
    run esdb-doctor
    assert_output --regexp 'b: the records of expired snapshots are kept for the fold .*tagged'
}

@test "a fold holds events that go to a directory if it could not start over" {
    leave_behind a
    esdb-scavenge -q --archive --keep 8 a
    assert_silent esdb-archive delete -q --before now a
    run -9 esdb-scavenge -q --archive --keep 1 a
    assert_equal "$(plain a)" 10
}

@test "an expiry keeps the archives that a state needs, deletes the rest, and exits with 9" {
    leave_behind a b
    plain --save-snapshot b
    esdb-scavenge -q --archive --keep 8 a b
    esdb-scavenge -q --archive --keep 1 a b
    run -9 esdb-archive delete -q --before now a b
    assert_output --partial 'a: old archives are kept for the fold "tagged"'
    assert_equal "$(esdb-archive list | jq -r .key | paste -sd' ') $(plain a)" 'a/0-1.archive a/2-8.archive 10'
    follow_advice "$output"
    assert_silent esdb-archive delete -q --before now a b
    assert_empty_stdout esdb-archive list
}

@test "an expiry deletes a copy of an archive that a state needs" {
    leave_behind a
    esdb-scavenge -q --archive --keep 1 a
    cp -r s/archive copy
    assert_silent esdb-archive delete -q --before now --archive=copy a
    assert_equal "$(find copy -name '*.archive')$(plain a)" 10
}

@test "an archive that a state needs is deleted by its key only if the loss is accepted" {
    leave_behind a
    esdb-scavenge -q --archive --keep 1 a
    run -9 esdb-archive delete a/0-8.archive
    assert_output --partial 'a: archives are kept for the fold "tagged"'
    assert_output --partial 'a/0-8.archive: was not deleted'
    run -9 esdb-archive delete --archive=s/archive a/0-8.archive
    assert_equal "$(plain a)" 10
    run -0 esdb-archive delete --no-require-snapshot a/0-8.archive
    assert_output --regexp 'the fold "tagged" can no longer continue.*\[affected-consumers\]'
    assert_empty_stdout esdb-archive list
}

@test "a key is deleted without a question if its archive is a copy, is damaged, or is not needed" {
    leave_behind a b c
    plain --save-snapshot c
    esdb-scavenge -q --archive --keep 1 a b c
    cp -r s/archive copy
    assert_silent esdb-archive delete --archive=copy a/0-8.archive
    truncate -s 100 s/archive/b/0-8.archive
    assert_silent esdb-archive delete b/0-8.archive c/0-8.archive
    assert_equal "$(esdb-archive list | jq -r .key) $(plain a) $(plain c)" 'a/0-8.archive 10 10'
}

@test "the doctor names a projection whose unread events were truncated" {
    put a 1 2
    plain --name total a
    put a 3 6
    esdb-stream truncate a --before 4 --no-require-snapshot --ignore-subscriptions
    run -9 esdb-fold --name total a
    run esdb-doctor
    assert_output --partial 'the projection total must be rebuilt'
}

@test "a projection holds its events until it is rebuilt after the deletion of a stream" {
    put item-1 1 4
    put item-2 1 2
    plain --name total 'item-*'
    plain --save-snapshot item-1
    esdb-stream delete item-2
    run -9 esdb-scavenge -q --keep 1 item-1
    assert_output --partial 'kept for the projection total'
    assert_equal "$(plain --name total 'item-*')" 4
    assert_silent esdb-scavenge -q --keep 1 item-1
}

@test "an erasure does not count on archives that expired before a projection started over" {
    put a 1 6
    scavenge --keep 5 a
    scavenge --archive --keep 3 a
    esdb-archive delete -q --before now a
    plain --name total --no-snapshot a
    run -9 esdb-scavenge -q --erase a-6
    assert_output --partial total
    assert_equal "$(plain --name total a)" 3
}

@test "over three years with a reducer that changes every month, following the advice keeps the store bounded" {
    local month advice sizes=() fold
    esdb-stream set --max-count 5 'item-*'
    esdb-stream set --max-count 2 '$snapshot:*'
    for month in {1..36}; do
        fold=(esdb-fold --per-stream 'item-*' --reduce ".n += 1 # month $month" --save-snapshot)
        awk 'BEGIN { for (i = 0; i < 400; i++) printf "{\"stream_id\":\"item-%d\",\"event_type\":\"T\",\"data\":\"%0200d\"}\n", i % 2, i }' |
            esdb-append -q --batch 50
        if ! "${fold[@]}" >states 2>said; then
            advice=$(grep -o -m1 -- "--keep-state='jq[^']*'" said)
            eval '"${fold[@]}"' "$advice" >states
        fi
        if ((month % 3 == 1)); then # a trial that is never run again
            esdb-snapshot save -q --version $((month * 200 - 1)) -m "fold=trial $month" item-0 <<<'{}'
        fi
        esdb-scavenge -q 2>said || { follow_advice "$(<said)" && assert_silent esdb-scavenge -q; }
        sizes[month]=$(esdb-read --all --system --count)
    done
    assert_equal "$(jq .state.n states | paste -sd' ') $(count 'item-*')" '7200 7200 10'
    assert [ "${sizes[36]}" -le $((sizes[12] + 20)) ]
}

@test "deleting a kind spares the newest state of a stream whose events are gone" {
    leave_behind old
    put live 1 4
    put young 1 4
    plain --per-stream --save-snapshot live young
    run -9 esdb-scavenge -q --keep 1 live old
    run_split esdb-snapshot delete --kind tagged '*'
    assert_equal "$status $output" '9 {"kind":"tagged","streams":2}'
    assert_regex "$stderr" "live: the kind 'tagged' stays, .*--no-require-snapshot"
    assert_equal "$(plain live)" 4
    assert_silent esdb-scavenge -q --keep 1 old
    run -2 esdb-snapshot delete --no-require-snapshot live
    assert_silent esdb-snapshot delete -q --kind tagged --no-require-snapshot '*'
    run -4 esdb-snapshot exists live
}

@test "the advice reaches only streams of similar names, in a limited number of messages" {
    leave_behind order-1 order-2 user1a user1b {a..j}-1
    put orders-1 1 4
    put userland 1 4
    plain --per-stream --save-snapshot orders-1 userland
    seeded --per-stream --save-snapshot orders-1 userland
    esdb-stream set --max-count 1 '*'
    run -9 esdb-scavenge -q
    assert_equal "$(grep -c 'run: ' <<<"$output")" 10
    assert_output --partial 'the same goes for 4 more streams'
    follow_advice "$output"
    run -9 esdb-scavenge -q
    assert_output --regexp "tagged 'order-\*'.*tagged 'user1\*'"
    follow_advice "$output"
    assert_silent esdb-scavenge -q
    assert_equal "$(plain orders-1) $(plain userland)" '4 4'
}

@test "the only kind of a stream is named too, and the advice turns the stream into a log" {
    local stream
    put log-1 1 4
    put log-2 1 4
    esdb-link create l log-1 --jq .
    esdb-link run --once
    plain --per-stream --save-snapshot 'log-*'
    plain --link l --save-snapshot
    put log-1 5 8
    put log-2 5 8
    esdb-link run --once
    for stream in 'log-*' '$link:l'; do esdb-stream set --max-count 1 "$stream"; done
    run -9 esdb-scavenge -q
    assert_output --regexp 'log-1, log-2: events are kept for the fold "tagged", which last saved a snapshot at 20..-[^;]*; let it save a newer one'
    local said=$output
    run esdb-doctor
    assert_output --regexp 'log-1, log-2: expired events are kept for the fold .*tagged.*, which last saved'
    assert_output --partial "--kind tagged 'log-*' && esdb-stream set"
    bash -ec "$(sed -n 's/.*, run: //p' <<<"$said")"
    assert_silent esdb-scavenge -q
    assert_equal "$(count 'log-*')" 2
}

@test "a fold that an erasure has given up is not told to save a newer snapshot, and is deleted only where it is lost" {
    local stream
    esdb-stream set --max-count 2 'a-*'
    for stream in a-1 a-2 a-3; do put "$stream" 1 5; done
    plain --per-stream --save-snapshot 'a-*'
    esdb-scavenge -q
    scavenge --erase a-1-5 --erase a-2-5
    put a-1 6 9
    put a-2 6 9
    run -9 esdb-scavenge -q
    assert_output --regexp 'a-1: events are kept for the fold "tagged".*; it cannot go on'
    refute_output --partial 'save a newer'
    bash -ec "$(sed -n 's/.*to release them, run: //p' <<<"$output")"
    assert_equal "$(plain a-3)" 5
    run -9 esdb-scavenge -q
    bash -ec "$(sed -n 's/.*if these streams are logs, run: //p' <<<"$output")"
    assert_silent esdb-scavenge -q
}

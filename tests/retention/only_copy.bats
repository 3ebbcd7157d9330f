#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # run_split sets stderr; dollar signs of jq and of system streams
# A snapshot whose events are gone is the only copy of its state: policies spare it, and whatever strands it says so.
load ../lib/load
load counted

plain() { esdb-fold "$@" | jq .n; }
seeded() { esdb-fold --init '{"n":100}' "$@" | jq .n; }
upcasting() { esdb-fold --upcast "$@"; }
python() { "$REPO/tests/python/bin/python3" "$@"; }
at_terminal() { run script -qec "$1" /dev/null </dev/null; }

# aggregate STREAM: counts its events in Python, and saves the count.
aggregate() {
    python -c '
import libesdb, os, sys
with libesdb.Store(os.environ["ESDB_STORE"]) as store:
    past = store.load_aggregate(sys.argv[1], upcast=True)
    count = (past.snapshot.value if past.snapshot else 0) + len(past.events)
    store.save_snapshot(sys.argv[1], count, past.version, read_at=past.read_at)
    print(count)' "$1"
}

seal() {
    put filler "$((++fillers * 1000))" "$((fillers * 1000 + 900))"
}

# warns REGEX COMMAND...: it succeeds with one warning.
warns() {
    run_split "${@:2}"
    assert_success
    assert_regex "$stderr" "warning: $1.*\[affected-consumers\]"
    assert_equal "$(wc -l <<<"$stderr")" 1
}

saved_versions() {
    esdb-read "\$snapshot:$1" -t '$snapshot-saved' | jq -r .metadata.version | paste -sd' '
}

# The fold "seeded" has only its snapshot of version 9, and the other one has saved the versions 9 to 13.
outlive_events() {
    put a 1 10
    seeded --save-snapshot a
    plain --save-snapshot a
    esdb-scavenge -q --keep 2 a
    for n in 11 12 13 14; do
        put a $n $n
        plain --save-snapshot a
    done
}

@test "a policy spares the only snapshot of a second fold, and the later ones give up their space" {
    outlive_events
    esdb-snapshot delete -q --at 11 a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    assert_silent esdb-scavenge -q
    assert_equal "$(saved_versions a)" '9 13'
    assert_equal "$(seeded --strict a) $(plain --strict a)" '114 14'
    assert_equal "$(grep -rhoa '{"n":{"$sum":1[0-4]}}' s/log | paste -sd' ')" '{"n":{"$sum":14}}'
    assert_equal "$(esdb-scavenge | jq .segments)" 0
    esdb-verify

    seeded --save-snapshot a
    seal
    esdb-scavenge -q
    assert_equal "$(saved_versions a)" '13 13'
}

@test "a pruning and a policy spare an aggregate's snapshot that another program's has followed" {
    put a 1 3
    aggregate a
    put a 4 4
    echo '"other"' | esdb-snapshot save -q --version 3 a
    esdb-snapshot prune -q --keep 1 a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    esdb-scavenge -q
    assert_equal "$(esdb-snapshot load --at 2 a)" 3
    run -9 esdb-scavenge -q --keep 0 a
    assert_output --partial 'a: events are kept for a program that loads the stream as an aggregate'
}

@test "a kind that another has replaced is neither warned of nor spared, unless it saves again" {
    put a 1 4
    echo 1 | esdb-snapshot save -q --version 1 -m fold=old a
    esdb-scavenge -q --keep 3 a
    echo 2 | esdb-snapshot save -q --version 3 -m fold=new -m replaces=old a
    assert_empty_stderr esdb-scavenge --dry-run --keep 0 a
    assert_equal "$(esdb-snapshot prune --keep 1 a | jq .deleted)" 1
    echo 1 | esdb-snapshot save -q --version 2 -m fold=old a
    run -9 esdb-scavenge --dry-run --keep 0 a
    assert_output --partial 'a: events are kept for the fold "old"'
}

# correct OPTION...: only version 1.5 saves over the only copy of a fold's state without naming the fold.
correct() {
    [[ $* != *fold=* ]] || { esdb-snapshot save -q "$@"; return; }
    "$OLD/esdb-snapshot" save -q "$@"
}

# purge OPTION...: follows esdb-scavenge(1) to remove personal data from the state of the fold, which is given by $fold.
purge() {
    [ $# -gt 0 ] || needs_release 1.5.0 esdb-snapshot
    esdb-append -q -t T -d who=SECRET a
    put a 1 3
    esdb-fold "${fold[@]}" --save-snapshot a
    esdb-scavenge -q --keep 1 a
    put a 4 5
    esdb-fold "${fold[@]}" --save-snapshot a
    echo '{"n":{"$sum":5}}' | correct --version 5 "$@" a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    grep -rqa SECRET s
    run_split esdb-scavenge -q
    assert_success
    run -1 grep -rla SECRET s
}

@test "a corrected state purges the earlier ones" {
    local fold=()
    purge
    assert_regex "$stderr" 'the fold "tagged" cannot go on.*-m fold='
    run -9 esdb-fold a
    assert_equal "$(esdb-fold --strict a --keep-state=program)" '{"n":5}'
}

@test "a corrected state with -m fold= purges the earlier ones" {
    local fold=()
    purge -m fold=tagged
    assert_equal "$(esdb-fold --strict a)" '{"n":5}'
}

@test "a fold that upcasts continues from a corrected state, which depends on the same schemas as the one before" {
    local fold=(--upcast)
    purge -m 'fold=tagged upcast'
    assert_equal "$stderr" ''
    assert_empty_stderr esdb-schema register Other --version 2 --step-jq 1=.
    assert_equal "$(upcasting --strict a)" '{"n":5}'
    warns 'a: the fold "tagged upcast" cannot go on' esdb-schema register T --version 2 --step-jq 1=.
}

@test "a corrected state of a later version outlasts a schema for another type" {
    put a 1 3
    upcasting --save-snapshot a
    put a 4 5
    echo '{"n":50}' | esdb-snapshot save -q --version 4 -m 'fold=tagged upcast' a
    esdb-schema register Other --version 2 --step-jq 1=.
    assert_equal "$(upcasting --strict a)" '{"n":50}'
}

@test "a fold that upcasts has lost its snapshot to a correction, and goes on by the advice" {
    local fold=(--upcast)
    purge
    assert_regex "$stderr" 'the fold "tagged upcast" cannot go on.*-m fold='
    esdb-snapshot load a | esdb-snapshot save -q --version 5 -m 'fold=tagged upcast' a
    assert_equal "$(upcasting --strict a)" '{"n":5}'
}

@test "a policy does not rely on a corrected state that lacks the schemas of its fold" {
    needs_release 1.4.0 esdb-snapshot
    put a 1 3
    upcasting --save-snapshot a
    esdb-scavenge -q --keep 1 a
    echo '{}' | "$OLD/esdb-snapshot" save -q --version 2 -m 'fold=tagged upcast' a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    esdb-scavenge -q
    assert_equal "$(upcasting --strict a)" '{"n":3}'
}

@test "a policy says so if it purges the state of a fold that cannot continue from the corrected one" {
    local fold=(--init '{"n":0}')
    purge
    assert_regex "$stderr" 'warning: a: the fold "tagged init [0-9a-f]+" cannot go on.*-m fold='
}

@test "the policy that removes a corrected snapshot names, once, the other states that it spares" {
    needs_release 1.5.0 esdb-snapshot
    local correction
    for correction in by=hand fold=tagged; do
        put "$correction" 1 10
        seeded --save-snapshot "$correction"
        put "$correction" 11 11
        plain --save-snapshot "$correction"
        esdb-scavenge -q --keep 2 "$correction"
        echo '{}' | correct --version 10 -m "$correction" "$correction"
        esdb-stream set --max-count 1 "\$snapshot:$correction"
        seal
        run -0 esdb-scavenge -q --strict
        assert_output --regexp 'spares the snapshot of version 9, which the fold "tagged init .*\[remaining-copies\]'
        seal
        assert_silent esdb-scavenge -q
    done
}

@test "the policy does not advise deleting the version that also has the corrected state" {
    put a 1 10
    seeded --save-snapshot a
    plain --save-snapshot a
    esdb-scavenge -q --keep 2 a
    echo '{}' | esdb-snapshot save -q --version 9 -m fold=tagged a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    run -0 esdb-scavenge -q
    assert_output --partial 'correct it too; deleting that version would also delete the corrected state'
}

@test "deleting a snapshot names the fold that it strands, and how to print its state" {
    outlive_events
    assert_silent esdb-snapshot delete -q --at 13 a
    put b 1 2
    plain --save-snapshot b
    assert_silent esdb-snapshot delete -q b
    warns 'a: the fold "tagged init [0-9a-f]+" cannot go on, because its snapshot of version 9 is deleted' esdb-snapshot delete -q --at 9 a
    assert_equal "$(bash -c "$(sed -E 's/.*run: (.*) \[.*/\1/' <<<"$stderr")" | jq .n)" 110
}

@test "a change of schemas names a few of the streams whose snapshots it strands, and counts the rest" {
    for stream in a{1..6}; do put "$stream" 1 3; done
    upcasting --per-stream --save-snapshot 'a*'
    plain --per-stream --save-snapshot 'a*'
    esdb-scavenge -q --keep 1 a1 a2 a3 a4 a5
    assert_empty_stderr esdb-schema register Other --version 2 --step-jq 1=.
    warns 'a1, a2, a3 and 2 other streams: the fold "tagged upcast" cannot go on.*esdb-schema unregister.*--keep-state=.tagged upcast.' \
        esdb-schema register T --version 2 --step-jq 1=.
    run -9 upcasting a1
    assert_empty_stderr esdb-schema register T --version 3 --step-jq 1=. --step-jq 2=.
    assert_empty_stderr esdb-schema unregister T
    assert_equal "$(upcasting a1)" '{"n":3}'
}

@test "unregistering a schema names the aggregate that it strands" {
    put a 1 3
    esdb-schema register T --version 2 --step-jq 1=.
    aggregate a
    esdb-scavenge -q --keep 1 a
    warns 'a: a program cannot go on, because its snapshot was made with other schemas' esdb-schema unregister T
}

@test "a scavenge does not rely on an aggregate's older snapshot that one with other schemas has replaced" {
    put a 1 2
    aggregate a
    esdb-schema register T --version 2 --step-jq 1=.
    aggregate a
    put a 3 4
    aggregate a
    esdb-schema unregister T
    run -9 esdb-scavenge -q --keep 1 a
    assert_equal "$(aggregate a)" 4
}

@test "a scavenge relies on a snapshot that was made with other schemas only if it is told to, and then warns" {
    put a 1 3
    upcasting --save-snapshot a
    assert_empty_stderr esdb-schema register T --version 2 --step-jq 1=.
    warns 'a: the fold "tagged upcast" could not go on .* other schemas; let it save' scavenge --dry-run --keep 1 a
    run -9 esdb-scavenge --keep 1 a
    assert_equal "$(upcasting a)" '{"n":3}'
    warns 'a: the fold "tagged upcast" cannot go on .* other schemas.*--keep-state' scavenge --keep 1 a
}

@test "an undeletion names the states that it cannot bring back, and a deletion is silent" {
    put a 1 3
    plain --save-snapshot a
    esdb-scavenge -q --keep 1 a
    assert_silent esdb-stream delete a
    assert_silent esdb-stream undelete a
    esdb-stream delete a
    put a 4 9
    seeded --save-snapshot a
    assert_silent esdb-stream delete a
    warns 'a: the fold "tagged init [0-9a-f]+" cannot go on, because its snapshot of version 8 does not count' esdb-stream undelete a
    assert_equal "$(plain --strict a)" 9
}

@test "an undeletion names a projection that cannot be rebuilt" {
    put a1 1 3
    put a2 1 3
    esdb-fold --name total 'a*'
    scavenge --keep 1 a1
    esdb-stream delete a2
    put a1 4 4
    esdb-fold --name total --no-snapshot
    local state
    state=$(esdb-fold --name total)
    warns 'a2: projection total cannot go on' esdb-stream undelete a2
    run -9 esdb-fold --name total
    assert_output --partial '--keep-state keeps the state'
    assert_equal "$(esdb-fold --name total --keep-state)" "$state"
    assert_equal "$(esdb-fold --name total)" "$state"
}

@test "a restore names the fold whose snapshot a later erasure takes" {
    put a 1 3
    secret a
    plain --save-snapshot a
    esdb-scavenge -q --keep 2 a
    esdb-backup -q --copy backup
    esdb-scavenge -q --no-require-snapshot --erase secret
    run_split esdb-backup restore --erasures s backup restored
    assert_regex "$stderr" 'warning: a: no snapshot is left of the events before version 2 for the fold "tagged"'
}

@test "a restore to an earlier point names the fold whose snapshot of that time a policy has emptied" {
    outlive_events
    local position
    position=$(esdb-read --all --system -r -n 1 | jq .position)
    put a 15 15
    plain --save-snapshot a
    esdb-stream set --max-count 1 '$snapshot:a'
    seal
    esdb-scavenge -q
    esdb-backup -q backup
    warns 'a: the fold "tagged" cannot go on in the restored store' esdb-backup restore -q --to "pos:$position" backup restored
    assert_equal "$(seeded -S restored --strict a)" 114
    esdb-stream delete a
    esdb-backup -q backup
    warns 'a: the fold "tagged" cannot go on in the restored store' esdb-backup restore -q --to "pos:$position" backup again
}

@test "a restore to an earlier point names a projection whose next events were removed later" {
    local position
    put a 1 3
    esdb-fold --name total a
    put a 4 6
    position=$(esdb-read --all --system -r -n 1 | jq .position)
    seal
    esdb-scavenge -q --no-require-snapshot --ignore-subscriptions --keep 1 a
    esdb-backup -q backup
    run_split esdb-backup restore -q --to "pos:$position" backup restored
    assert_regex "$stderr" 'warning: the restored store: projection total cannot go on'
    run -9 esdb-fold -S restored --name total
}

@test "a restore to an earlier point names a projection whose state of that time was compacted away" {
    local position
    put a 1 3
    esdb-fold --name total 'a*'
    seal
    esdb-scavenge -q --no-require-snapshot --keep 1 a
    put a 4 4
    esdb-fold --name total
    position=$(esdb-read --all --system -r -n 1 | jq .position)
    put a 5 5
    esdb-fold --name total
    seal
    esdb-scavenge -q
    esdb-backup -q backup
    run_split esdb-backup restore -q --to "pos:$position" backup restored
    assert_regex "$stderr" 'warning: the restored store: projection total cannot go on'
}

@test "a scavenge says that it keeps events for the older snapshot of an aggregate" {
    put a 1 3
    aggregate a
    put a 4 10
    seeded --save-snapshot a
    run_split esdb-scavenge -q --keep 2 a
    assert_equal "$status" 9
    assert_regex "$stderr" '^esdb-scavenge: a: events are kept for a program that loads the stream as an aggregate.*--kind aggregate a$'
    assert_equal "$(aggregate a)" 10
    assert_silent esdb-scavenge -q --keep 2 a
}

@test "at a terminal, a scavenge says what it has hidden and when that space comes back" {
    put a 1 10
    at_terminal 'esdb-scavenge --no-require-snapshot --no-compact --keep 9 a'
    assert_line --partial '1 event hidden; a later scavenge reclaims the space'
    at_terminal 'esdb-scavenge --no-require-snapshot --keep 2 a'
    assert_line --partial '7 events hidden; a scavenge reclaims the space once the active segment is full'
    refute_output --partial 'events removed'
    seal
    at_terminal 'esdb-scavenge --no-require-snapshot --keep 1 a'
    assert_line --partial '9 events removed from 1 segment,'
    refute_output --partial hidden
}

@test "the events that a scavenge removes at once do not count as hidden" {
    local hidden removed
    put a 1 1500
    at_terminal 'esdb-scavenge --no-require-snapshot --keep 1 a'
    hidden=$(grep -o '[0-9]* events\? hidden' <<<"$output") || hidden=0
    removed=$(grep -o '[0-9]* events removed' <<<"$output")
    assert_equal $((${hidden%% *} + ${removed%% *})) 1499
    put b 1 10
    at_terminal 'esdb-scavenge --no-require-snapshot --keep 1 b'
    assert_line --partial '9 events hidden'
}

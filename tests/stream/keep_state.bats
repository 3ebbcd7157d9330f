#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # programs of jq; variables of bats and of the libraries
# A saved state is all that is left of removed events: changed folds go on from it, and other readers and erasures leave it alone.
load ../lib/load
load ../lib/http

teardown() { stop_server; }

# put STREAM DATA...
put() { printf '%s\n' "${@:2}" | esdb-append -q --json -t "${TYPE:-Paid}" "$1"; }
cut_before() { esdb-scavenge -q --no-require-snapshot --no-warn affected-consumers --before-version "$@"; }
newest() { esdb-snapshot list "$1" | jq -csr "max_by(.position).metadata$2"; }
program_saves() { esdb-snapshot save -q --version "$2" "${@:4}" "$1" <<<"$3"; }
# Only version 1.5 saves over the only copy of a fold's state without naming the fold.
replace_with_1_5() { needs_release 1.5.0 esdb-snapshot && "$OLD/esdb-snapshot" save -q --version "$2" "$1" <<<"$3"; }
multiply() { esdb-schema register -q --no-warn affected-consumers Paid --replace --version 2 --step-jq "1=.data *= $1"; }
erase() { esdb-scavenge -q --no-warn affected-consumers --no-require-snapshot --erase "$(esdb-read "$1" --versions "$2" | jq -r .event_id)"; }
old() { esdb-fold --reduce '. + $event.data' "$@"; }
new() { esdb-fold --reduce '. + 10 * $event.data' "$@"; }

# gives OUTPUT COMMAND...: the command succeeds without a message.
gives() {
    run -0 "${@:2}"
    assert_output "$1"
}

# The old fold has saved the state 3 of the stream, which has no events left. Sets $kind.
outlive_events() {
    put "$1" 1 2
    old --save-snapshot "$@"
    kind=$(newest "$1" .fold)
    cut_before 2 "$1"
}

# ---- snapshots ----

# bats test_tags=quick
@test "a changed fold follows the advice, saves without new events, and then needs no option" {
    outlive_events a
    run -9 new a
    assert_line --regexp "^esdb-fold:   --keep-state='$kind' \(version 1 of a, last saved 20[-0-9T:.+]+\)$"
    assert_output --partial '(--no-warn removed-events leaves out the removed events, and folds the rest)'
    gives 3 new a --keep-state="$kind"
    run -9 new a
    gives 3 new a --keep-state="$kind" --save-snapshot=100 --strict
    gives "$kind" newest a .replaces
    put a 4
    gives 43 new a --strict
    gives 7 old a --strict
    gives 43 new a --keep-state="$kind" --save-snapshot
    gives null newest a .replaces
}

@test "it takes the oldest snapshot without a gap, and only of the kind that is named" {
    for n in 1 2 4 8; do
        put a $n
        old a --save-snapshot
    done
    kind=$(newest a .fold)
    esdb-fold a --reduce '. + 1' --save-snapshot
    cut_before 2 a
    run -9 new a
    assert_output --partial "--keep-state='$kind' (versions 1 to 3 of a,"
    assert_output --partial "--keep-state='$(newest a .fold)' (version 3 of a,"
    gives 123 new a --keep-state="$kind"
    gives 43 new a --keep-state="$kind" --upto 2
    run -9 new a --keep-state=tagged
    run -9 new a --keep-state=tagged --init 0
}

@test "it passes over a snapshot after which a salvage has lost events" {
    put a 1
    old a --save-snapshot
    put a 777777
    put a 2
    old a --save-snapshot
    kind=$(newest a .fold)
    cut_before 1 a --no-compact
    found=$(grep -Hboa -F 777777 "$ESDB_STORE"/log/*.log | head -n 1)
    flip "${found%%:*}" "$(cut -d: -f2 <<<"$found")"
    run -9 esdb-backup restore -q --salvage "$ESDB_STORE" saved
    gives 777780 new -S saved a --keep-state="$kind"
}

@test "with --per-stream it concerns only streams that lack events and a snapshot that fits, also by address" {
    outlive_events s-cut
    outlive_events s-other
    put s-whole 1 2
    old s-whole --save-snapshot
    put s-own 1 2
    old s-own --save-snapshot
    new s-own --save-snapshot
    cut_before 2 s-own
    start_server
    run -9 new -S "$URL" --per-stream 's-*'
    assert_equal "$(grep -c -e "--keep-state='$kind' .*; also for 1 other stream)" <<<"$output")" 1
    states=$'s-cut\t3\ns-other\t3\ns-own\t30\ns-whole\t30'
    gives "$states" new -S "$URL" --per-stream 's-*' --fields stream,state -o table --keep-state="$kind" --save-snapshot
    gives "$states" new --per-stream 's-*' --fields stream,state -o table
    gives 3 curl -sSf -G "$URL/state/s-cut" --data-urlencode 'reduce=. + 1' --data-urlencode "keep-state=$kind"
}

@test "a new initial state does not replace the saved state, and its refusal names the way on" {
    outlive_events a
    put a 4
    run_split new a --init 0
    assert_equal "$status $output" '9 '
    assert_regex "$stderr" "--no-warn removed-events leaves out the removed events.*--keep-state='$kind'"
    gives 43 new a --init 0 --keep-state="$kind" --save-snapshot
    gives 43 new a --init 0 --strict
}

@test "it records today's schemas, and only those that the state may depend on" {
    outlive_events a --upcast
    put a 4
    multiply 2
    run -9 old a --upcast
    gives 11 old a --upcast --keep-state="$kind" --save-snapshot
    gives null newest a .replaces
    esdb-schema register -q Other --version 2
    gives 11 old a --upcast --strict
    multiply 3
    run -9 old a --upcast

    outlive_events plain
    gives 3 old plain --upcast --keep-state="$kind" --save-snapshot
    gives 3 old plain --upcast
    multiply 4
    run -9 old plain --upcast
}

@test "a fold of another kind gets the state without tags, or refuses one that does not suit it" {
    put a '{"n":{"$sum":1},"in":{"m":{"$sum":2}}}'
    esdb-fold a --deep --save-snapshot
    esdb-fold a --deep --name p
    cut_before 1 a
    put a '{"n":{"$sum":4}}'
    gives '{"n":2,"in":{"m":3}}' esdb-fold a --keep-state='tagged deep' --reduce '.n += 1 | .in.m += 1'
    gives '{"n":5,"in":{"m":2}}' esdb-fold a --keep-state='tagged deep'
    run -8 esdb-fold --name p --keep-state --count true
    assert_output 'esdb-fold: p: its state does not suit this kind of fold'
    gives '{"n":2,"in":{"m":3}}' esdb-fold --name p --keep-state --reduce '.n += 1 | .in.m += 1'
    outlive_events number
    run -8 esdb-fold number --keep-state="$kind"
    assert_output --partial 'number: cannot continue from the snapshot of version 1'
}

@test "it never uses a snapshot that an erasure or a deletion has ended" {
    put erased 1 2
    old erased --save-snapshot
    cut_before 1 erased
    erase erased 1
    outlive_events deleted
    esdb-stream delete deleted
    put deleted 4 8
    cut_before 3 deleted
    outlive_events hidden
    esdb-snapshot delete -q hidden
    for stream in erased deleted hidden; do
        run -9 new $stream --keep-state="$kind" --save-snapshot
        refute_output --partial --keep-state
    done
}

@test "it does not go back behind a state that a user has corrected" {
    for stream in named anonymous; do
        outlive_events $stream
        put $stream 4
        old $stream --save-snapshot
    done
    program_saves named 2 100 -m "fold=$kind"
    replace_with_1_5 anonymous 2 100
    gives 100 new named --init 0 --keep-state="$kind"
    run -9 new anonymous --init 0 --keep-state="$kind"
    refute_output --partial "$kind"
    assert_output --partial --keep-state=program
    gives 100 new anonymous --init 0 --keep-state=program
}

@test "it does not go back past a correction under a version that the fold has not saved" {
    outlive_events a
    put a 4 8
    program_saves a 3 100 -m "fold=$kind"
    gives 100 new a --keep-state="$kind"
    put a 1
    old a --save-snapshot
    gives 110 new a --keep-state="$kind"
    put a 0
    program_saves a 5 200 -m "fold=$kind" -m computed=4
    gives 200 new a --keep-state="$kind"
}

@test "it keeps a correction although the events are there, or the fold has an older snapshot of its own" {
    put a 1 2
    new a --save-snapshot
    old a --save-snapshot
    kind=$(newest a .fold)
    put a 4
    program_saves a 2 100 -m "fold=$kind"
    gives 100 esdb-fold a --reduce '. + 1' --keep-state="$kind"
    put a 1
    gives 110 new a --keep-state="$kind" --save-snapshot
    gives '{"stream_id":"a","version":3,"events":0,"snapshot_version":3,"state":110}' new a --keep-state="$kind" --per-stream
}

@test "it does not go back past a correction that was saved with 1.5" {
    needs_release 1.5.0 esdb-fold esdb-snapshot
    put a 1 2
    "$OLD/esdb-fold" a --reduce '. + $event.data' --save-snapshot
    kind=$(newest a .fold)
    cut_before 2 a
    put a 4
    "$OLD/esdb-snapshot" save -q --version 2 -m "fold=$kind" a <<<100
    gives 100 new a --keep-state="$kind"
}

@test "a refusal offers archives only if they were turned off, and kinds also after a change that needed no option" {
    put a 1 2
    old a --save-snapshot
    put a 4 8
    esdb-fold a --reduce '. + 1' --save-snapshot
    cut_before 3 a
    run -9 old a
    refute_output --partial archive
    assert_output --partial "--keep-state='$(newest a .fold)'"
    put b 1 2
    cut_before 1 b --archive
    run -9 old b --no-archive
    assert_output --partial '(without --no-archive, archived events are included; --no-warn removed-events leaves out'
    gives 3 old b
}

@test "a change that is taken back is offered the kind that has replaced it" {
    outlive_events a
    new a --keep-state="$kind" --save-snapshot
    put a 4
    new a --save-snapshot
    changed=$(newest a .fold)
    cut_before 3 a
    run -9 old a
    assert_output --partial "--keep-state='$changed' (version 2 of a"
    gives 43 old a --keep-state="$changed" --save-snapshot
    put a 1
    gives 44 old a --strict
}

@test "the advice for a time before the change works" {
    outlive_events a
    put a 4
    before=pos:$(esdb-read a | jq .position)
    put a 8
    new a --keep-state="$kind" --save-snapshot
    run -9 new a --as-of "$before"
    assert_output --partial 'whenever you ask with --as-of'
    assert_output --partial "--keep-state='$kind'"
    gives 43 new a --as-of "$before" --keep-state="$kind"
}

@test "options that would have no effect are refused" {
    outlive_events a
    run -2 new a --keep-state
    assert_output --partial 'write --keep-state=KIND'
    run -2 new a --keep-state=
    run -2 new a --keep-state="$kind" --no-snapshot
    run -2 new a --keep-state="$kind" -t Paid
    run -2 new a b --keep-state="$kind"
    run -2 new a --keep-state="$kind" --right
    run -2 new a --keep-state="$kind" --name p
    run -2 new a --keep-state --name p --change
    run -2 esdb-fold a --keep-state="$kind" --sum .data
    run -2 esdb-fold --merge --keep-state=tagged </dev/null
}

# ---- snapshots of programs ----

@test "a fold of a whole stream passes over the snapshots of programs, also one that replaces its own" {
    put a 1 2
    program_saves a 1 100
    gives 3 old a --strict --save-snapshot
    put a 4
    program_saves a 2 100
    gives '{"stream_id":"a","version":2,"events":1,"snapshot_version":1,"state":7}' old a --strict --per-stream
    program_saves a 1 100
    gives 7 old a --strict
    gives 100 old a --keep-state=program
}

@test "once events are gone, a fold takes a program's snapshot only on request" {
    outlive_events a
    put a 4 8
    program_saves a 2 100
    gives 15 old a --strict
    run -9 new a
    assert_output --partial "--keep-state='$kind' (version 1 of a"
    assert_line --regexp ' --keep-state=program \(version 2 of a, .*only if the state that a program has saved suits'
    gives 123 new a --keep-state="$kind" --strict
    program_saves a 1 50 -m '$aggregate=x'
    gives 15 old a --strict
    replace_with_1_5 a 1 1000
    run -9 old a --save-snapshot
    refute_output --partial "$kind"
    gives 108 old a --keep-state=program --save-snapshot
    gives null newest a .replaces
    gives 108 old a --strict
}

@test "a state that 1.5 has folded from a program's is computed again, or kept on request" {
    put a 1 2
    old a --save-snapshot
    kind=$(newest a .fold)
    put b 1 2
    program_saves b 1 100 -m "fold=$kind" -m from_program=true
    gives 3 old b --strict
    cut_before 2 b
    run -9 old b
    assert_output --partial "--keep-state='$kind'"
    gives 100 old b --keep-state="$kind" --save-snapshot
    gives 100 old b --strict
}

@test "--keep-state=program keeps what 1.5 has folded from a corrected state, although that state is gone" {
    needs_release 1.5.0 esdb-fold esdb-snapshot
    for stream in pruned scavenged; do
        put $stream 1 2
        "$OLD/esdb-snapshot" save -q --version 1 $stream <<<100
        put $stream 4 8
        "$OLD/esdb-fold" $stream --reduce '. + $event.data' --save-snapshot
        put $stream 16
    done
    "$OLD/esdb-snapshot" prune -q --keep 1 pruned
    cut_before 4 scavenged
    for stream in pruned scavenged; do
        gives 128 old $stream --keep-state=program --save-snapshot
        gives 128 old $stream --strict
    done
}

@test "a program does not replace the only copy of a fold's state, and both pieces of advice work" {
    outlive_events a
    run -9 program_saves a 1 100
    assert_output --regexp "add -m kind=program; .* add -m fold='$kind'"
    gives 3 old a
    program_saves a 1 100 -m kind=program
    gives 3 old a
    gives 100 esdb-snapshot load a
    esdb-stream set --max-count 1 '$snapshot:a'
    put filler 1
    erase filler 0 # seals the active segment
    esdb-scavenge -q
    gives 3 old a
    gives 100 esdb-snapshot load a
    esdb-snapshot delete -q --kind program --no-require-snapshot a
    gives 3 old a
    program_saves a 1 200 -m "fold=$kind"
    gives 200 old a
}

@test "a program saves without naming its kind if no fold would lose its only state" {
    put whole 1 2
    old whole --save-snapshot
    program_saves whole 1 100
    gives 3 old whole

    put archived 1 2
    old archived --save-snapshot
    esdb-scavenge -q --archive --before-version 2 archived
    program_saves archived 1 100
    gives 3 old archived

    outlive_events later
    put later 4
    program_saves later 2 100
    program_saves later 2 200
    gives 7 old later
}

@test "a corrected state purges data from the store, whether or not it names the fold" {
    for stream in named anonymous; do
        put $stream '{"address":"Elm Street"}'
        esdb-fold $stream --save-snapshot
        cut_before 1 $stream
        put $stream '{"paid":true}'
        esdb-fold $stream --save-snapshot
    done
    program_saves named 1 '{"paid":true}' -m fold=tagged
    replace_with_1_5 anonymous 1 '{"paid":true}'
    gives '{"paid":true}' esdb-fold anonymous --keep-state=program --save-snapshot
    for stream in named anonymous; do
        put $stream '{"sent":true}'
        gives '{"paid":true,"sent":true}' esdb-fold $stream --save-snapshot
    done
    esdb-stream set --max-count 1 '$snapshot:*'
    put filler 1
    erase filler 0 # seals the active segment
    esdb-scavenge -q
    run -1 grep -rl 'Elm Street' "$ESDB_STORE"
    gives '{"paid":true,"sent":true}' esdb-fold named
    gives '{"paid":true,"sent":true}' esdb-fold anonymous
}

# ---- projections ----

# The projection p has the state 3, and its streams have no events left.
projection_outlives_events() {
    put s-1 1
    put s-2 2
    gives 3 old --name p 's-*' "$@"
    cut_before 1 's-*'
}

@test "a projection keeps its state and position with another program, filter and initial state" {
    projection_outlives_events -t Paid
    TYPE=Tip put s-1 100
    gives 3 old --name p
    run -2 new --name p
    assert_output --regexp '--keep-state to continue.*--change discards the state and starts over'
    gives 3 new --name p --keep-state --strict
    gives 3 new --name p
    start_server
    run -2 new --name p 's-*'
    gives 3 new -S "$URL" --name p 's-*' --keep-state --init 5
    TYPE=Tip put s-1 4
    gives 43 new --name p 's-*' --strict
    before=$(esdb-read '$fold:p' --count)
    gives 43 new --name p 's-*' --keep-state --init 5
    gives "$before" esdb-read '$fold:p' --count
    put s-2 1
    gives 44 curl -sSf -X POST "$URL/projections/p?sum=.data&keep-state"
}

@test "a projection keeps its state only with the same streams, and a run that fails changes nothing" {
    projection_outlives_events -t Paid
    TYPE=Tip put s-1 '"text"'
    before=$(esdb-read --all --system --count)
    for streams in s-1 's-? other' --all '--regex s-'; do
        read -ra words <<<"$streams"
        run -2 old --name p --keep-state "${words[@]}"
        assert_output --partial 'p: can keep its state only with the same streams'
    done
    run -8 new --name p --keep-state 's-*'
    gives "$before" esdb-read --all --system --count
    gives 3 old --name p 's-*' -t Paid
}

@test "a projection keeps its state after a change of schemas, but not after an erasure" {
    projection_outlives_events --upcast
    multiply 2
    run -9 old --name p
    assert_output --partial '--keep-state keeps it'
    refute_output --partial --with-archive
    gives 3 old --name p --keep-state
    put s-1 4
    gives 11 old --name p --strict
    esdb-scavenge -q --no-compact --no-warn affected-consumers --no-require-snapshot --erase "$(esdb-read s-1 | jq -r .event_id)"
    run -9 new --name p --keep-state
    assert_output --partial 'must be rebuilt'
    refute_output --partial --keep-state
}

@test "a projection names the stream of an invalid event, and skips it without starting over" {
    projection_outlives_events
    put s-2 '"text"' 4
    run -8 old --name p
    assert_output --regexp '^esdb-fold: s-2: version 1 \(position'
    run_split old --name p --skip-invalid
    assert_equal "$status $output" '8 7'
    assert_regex "$stderr" 'first: s-2: version 1 '
    run -2 old --name p
    gives 7 old --name p --keep-state
    gives 7 old --name p
}

@test "an erasure ends only the states that may contain the event, also once retention has passed it" {
    new_store small --segment-size 64K
    put a 1 2
    old --name before a -t Paid
    TYPE=Login put a 400
    old --name before
    old --name after a
    erase a 2
    TYPE=Login put a 0 0
    old --name before
    seq 600 | awk '{printf "{\"event_type\":\"T\",\"data\":\"%0100d\"}\n", $1}' | esdb-append -q --batch 50 other
    cut_before 4 a --ignore-subscriptions
    esdb-scavenge -q
    gives 3 old --name before --strict
    run -9 old --name after
}

@test "the erasure of an archived event ends only the projections that may contain it" {
    put a 1 2
    old --name before a -t Paid
    TYPE=Login put a 400 0
    id=$(esdb-read a --versions 2 | jq -r .event_id)
    old --name before
    old --name after a
    cut_before 3 a --archive
    put filler 1
    erase filler 0 # seals the active segment, so that the removed events leave it
    run -0 esdb-scavenge -q --erase "$id"
    refute_output --partial 'projection'
    run -9 old --name after --no-archive
    gives 3 old --name after --strict
    gives 3 old --name before --strict --no-archive
}

@test "a fold that was replaced and runs again saves at once, so that a pruning spares it" {
    outlive_events a
    new a --keep-state="$kind" --save-snapshot
    gives 3 old a --save-snapshot=100
    before=$(esdb-read '$snapshot:a' --count)
    gives 3 old a --save-snapshot
    gives "$before" esdb-read '$snapshot:a' --count
    put a 4
    new a --save-snapshot
    esdb-snapshot prune -q --keep 1 a
    gives 7 old a --strict
}

@test "a sum refuses a state that is no number" {
    put a '{"n":1}'
    esdb-fold a --name p
    run -8 esdb-fold --name p --keep-state --sum .data.n
    gives '{"n":1}' esdb-fold --name p
}

@test "naming another kind than the one that was taken over gets a warning, whose advice mends the state" {
    put a 1 2
    esdb-fold a --save-snapshot --reduce '. + 1'
    wrong=$(newest a .fold)
    old a --save-snapshot
    kind=$(newest a .fold)
    cut_before 2 a
    new a --keep-state="$wrong" --save-snapshot
    put a 0
    gives 2 new a --keep-state="$wrong" --save-snapshot --strict
    put a 0
    run -0 new a --keep-state="$kind" --save-snapshot
    assert_output --partial "has already taken over the state of the kind \"$wrong\""
    assert_output --partial "give that state and version to esdb-snapshot save -m 'fold=$(newest a .fold)')"
    old a --per-stream >right
    program_saves a "$(jq .version right)" "$(jq .state right)" -m "fold=$(newest a .fold)"
    gives 3 new a --strict
}

@test "a fold that was told to save is not advised an option that would be refused too" {
    outlive_events a
    put a 5
    run -9 new a --no-snapshot --save-snapshot
    assert_output --partial '(--no-warn removed-events without --save-snapshot leaves out the removed events'
    gives 50 new a --no-snapshot
}

@test "a stream that is still whole gets a snapshot of the new kind, whatever the interval" {
    outlive_events s-cut
    put s-whole 1 2
    old s-whole --save-snapshot
    new --per-stream 's-*' --keep-state="$kind" --save-snapshot=100
    cut_before 2 s-whole
    gives 30 new s-whole --strict
}

@test "a projection that reads archives says so if its next events were removed without one" {
    put a 1 2
    old a --name p
    put a 3 4 5
    cut_before 4 a --ignore-subscriptions
    run -9 old --name p --with-archive --strict
    assert_output --regexp 'a: retention removed events .*--no-snapshot'
    gives 8 old --name p --with-archive --no-snapshot
    put a 6 7
    cut_before 6 a --ignore-subscriptions --archive
    gives 21 old --name p --with-archive --strict
}

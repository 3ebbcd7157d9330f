#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # run_split sets stderr; a variable of jq
# Which snapshot is loaded if a program and a fold both save for one stream.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    events 10 a | esdb-append -q
}

program_saves() { esdb-snapshot save -q --version "$1" a <<<"\"program $1\""; }
fold_saves() { esdb-fold a --reduce '"fold \($event.version)"' --upto "$1" --save-snapshot >/dev/null; }
loaded() { esdb-snapshot load "$@" a | jq -r .; }
in_python() { "$REPO/tests/python/bin/python3" -c "import libesdb; store = libesdb.Store('$ESDB_STORE'); $1"; }

# bats test_tags=quick
@test "a program gets its own snapshot, though a fold has saved the same version or a later one" {
    program_saves 3
    fold_saves 3
    assert_equal "$(loaded), $(loaded --at 3)" 'program 3, program 3'
    fold_saves 7
    assert_equal "$(loaded), $(loaded --upto 8), $(loaded --as-of now)" 'program 3, program 3, program 3'
    assert_empty_stderr esdb-snapshot load --strict a
    esdb-snapshot prune -q --keep 1 a
    assert_equal "$(loaded)" 'program 3'
}

@test "so does a program that uses Python, HTTP or an address" {
    in_python 'past = store.load_aggregate("a"); store.save_snapshot("a", "mine", past.version, read_at=past.read_at)'
    fold_saves 9
    assert_equal "$(in_python 'print(*store.load_snapshot("a"))')" 'mine 9'
    start_server
    assert_equal "$(curl -sf "$URL/snapshots/a") $(loaded -S "$URL")" '"mine" mine'
}

@test "a program that has no snapshot in the range gets none, and is told how to load that of the fold" {
    fold_saves 0
    fold_saves 2
    program_saves 5
    run -4 esdb-snapshot exists --upto 4 a
    run -4 esdb-snapshot load --upto 0 a
    run_split esdb-snapshot load --upto 4 a
    assert_failure 4
    # shellcheck disable=SC2086 # several options
    assert_equal "$(loaded ${stderr##*, use })" 'fold 2'
}

@test "a program whose snapshot an erasure has discarded does not get that of a fold instead" {
    program_saves 5
    fold_saves 2
    esdb-scavenge -q --no-compact --no-require-snapshot --erase "$(esdb-read a | jq -r 'select(.version == 4).event_id')"
    run -4 esdb-snapshot load a
    esdb-scavenge -q
    run -4 esdb-snapshot load a
    esdb-snapshot delete -q --kind program --no-require-snapshot a
    assert_equal "$(loaded)" 'fold 2'
}

@test "the snapshots of a fold are loaded while no program saves any" {
    fold_saves 2
    fold_saves 7
    assert_equal "$(loaded), $(loaded --upto 6)" 'fold 7, fold 2'
    assert_equal "$(in_python 'print(*store.load_snapshot("a"))')" 'fold 7 7'
    position=$(esdb-snapshot load --json a | jq .position)
    program_saves 1
    assert_equal "$(loaded --as-of "pos:$position")" 'fold 7'
    esdb-snapshot delete -q --kind program a
    assert_equal "$(loaded)" 'fold 7'
}

@test "a snapshot of a fold is loaded by its version, beside those of a program" {
    program_saves 3
    fold_saves 7
    esdb-snapshot exists --at 7 a
    assert_equal "$(loaded --at 7)" 'fold 7'
}

@test "the advice after a deletion prints the state of a fold that shared its version with a program" {
    program_saves 9
    fold_saves 9
    esdb-scavenge -q --keep 1 a
    run -0 esdb-snapshot delete -q a
    advice=$(sed -n 's/.*the fold .*To print that state, run: \(.*\) \[.*/\1/p' <<<"$output")
    assert_equal "$(bash -c "$advice")" '"fold 9"'
}

@test "a decision may rely on the snapshot of a fold, though a program has an older one" {
    program_saves 1
    fold_saves 9
    esdb-stream truncate --before 8 --no-require-snapshot a
    in_python 'store.seen("a")'
}

#!/usr/bin/env bats
# shellcheck disable=SC2154,SC2016 # run_split sets stderr; dollar signs of jq and of system streams
# A truncation, an erasure or a permanent deletion is refused if a reader needs the events, until the user says what is to happen.
load ../lib/load
load ../lib/http
load counted

total() { esdb-fold --name total --init 0 --reduce '. + 1' 'a*' -t T "$@"; }
count() { esdb-fold --init 0 --reduce '. + 1' "$@"; }
log_sum() { cat s/log/* | cksum; }

# in_python CODE: runs it with the open `store`.
in_python() {
    "$REPO/tests/python/bin/python3" -c "import libesdb; store = libesdb.Store('s'); $1"
}

# refuses REGEX COMMAND...: it fails with status 9, and changes nothing.
refuses() {
    local before
    before=$(log_sum)
    run -9 "${@:2}"
    assert_output --regexp "$1"
    assert_equal "$(log_sum)" "$before"
}

# A projection and a fold have counted 6 events of a, of which 3 are gone. The event "memo" is the fifth.
outlive_events() {
    put a 1 4
    esdb-append -q -t T -d memo=private --event-id memo a
    put a 6 6
    total
    count --save-snapshot a
    scavenge --keep 3 a "$@"
}

@test "an erasure that would destroy the only copies changes nothing, and names them" {
    put b 1 2
    outlive_events
    refuses "only copy of the snapshots 'a:jq [^']*', the projection total.*--keep-state.*--no-require-snapshot" esdb-scavenge --erase b-1 --erase memo
    refuses 'only copy' esdb-scavenge --erase-selected --all --id b-1 --id memo
    refuses 'only copy' esdb-scavenge --erase memo --dry-run
    refuses "only copy of the snapshots 'a:jq [^']*', because" esdb-scavenge --erase memo --keep-state=total
    run -2 esdb-scavenge --erase memo --keep-state=totl --no-require-snapshot
    assert_equal "$(total) $(count a)" '6 6'
}

@test "kept states go on unchanged, and no file has the event" {
    outlive_events
    assert_empty_stderr esdb-scavenge --erase memo --keep-state --dry-run
    assert_empty_stderr esdb-scavenge --erase memo --keep-state
    run -1 grep -r private s
    put a 7 7
    assert_equal "$(total) $(count a)" '7 7'
    local decoder=$BATS_TEST_DIRNAME/../decoder
    assert_equal "$(python3 "$decoder/esdb_decode.py" s | python3 "$decoder/esdb_snapshots.py" a | jq .state)" 6
    refuses 'only copy' esdb-scavenge --erase a-6
}

@test "single states are kept, and the others given up" {
    outlive_events
    run -0 esdb-scavenge --erase memo --no-compact --keep-state=total --no-require-snapshot
    assert_output --partial 'no snapshot is left'
    refute_output --partial 'projection total'
    local decoder=$BATS_TEST_DIRNAME/../decoder
    assert_equal "$(python3 "$decoder/esdb_decode.py" s | python3 "$decoder/esdb_snapshots.py" a)" ''
    run -0 esdb-scavenge --erase a-6 --keep-state=total
    run -1 grep -r private s
    assert_equal "$(total)" 6
    run -9 count a
}

@test "a state that archives can restore is discarded without a question, also with --keep-state" {
    outlive_events --archive
    assert_empty_stderr esdb-scavenge --erase memo
    assert_equal "$(total) $(count --save-snapshot a)" '5 5'
    assert_empty_stderr esdb-scavenge --erase a-1 --keep-state
    assert_equal "$(total) $(count a)" '4 4'
}

@test "an archived event is asked about too, and an unfinished erasure remembers the choice" {
    put a 1 6
    total
    scavenge --keep 5 a
    scavenge --keep 3 --archive a
    scavenge --keep 1 --archive=away a
    put b 1 1
    esdb-scavenge -q --erase b-1 --archive=away # this compacts the whole log
    run -1 grep -rP 'a-2(?![0-9a-f]{3})' s/log # a random id may contain a-2
    refuses 'only copy of the projection total' esdb-scavenge --erase a-2
    run -4 esdb-scavenge --erase a-5 --keep-state
    esdb-scavenge -q --archive=away
    run -4 esdb-scavenge --erase a-5 --archive=away --dry-run
    assert_equal "$(total)" 6
}

@test "a permanent deletion keeps a projection, also once the name is gone and after a restore" {
    outlive_events
    put a2 1 2
    total
    esdb-backup -q --copy backup
    refuses 'only copy of the projection total' esdb-stream delete --hard --confirm=a2 a2
    assert_empty_stderr esdb-stream delete --hard --confirm=a2 --keep-state a2
    esdb-scavenge -q --erase memo --keep-state
    assert_equal "$(total) $(count a)" '8 6'
    esdb-backup restore --erasures s backup restored
    run -1 grep -r private restored
    assert_equal "$(total -S restored) $(count -S restored a)" '8 6'
}

@test "a permanent deletion takes the stream's own snapshots, and a projection that lacks only its events" {
    outlive_events
    put a2 1 2
    assert_empty_stderr esdb-stream delete --hard --confirm=a a
    assert_equal "$(total)" 2
}

@test "the snapshots of a link are kept" {
    put a 1 3
    esdb-link create l a --jq .
    esdb-link run --once
    count --link l --save-snapshot
    scavenge --keep 1 '$link:l'
    refuses 'only copy of the snapshots .*link:l:jq' esdb-scavenge --erase a-3
    assert_empty_stderr esdb-scavenge --erase a-3 --keep-state
    assert_equal "$(count --link l)" 3
}

@test "a truncation takes nothing from a stopped subscription or a saved state" {
    put a 1 2
    count --save-snapshot a
    esdb-tail --name mailer a --once
    put a 3 5
    assert_empty_stderr esdb-stream truncate a --before 2
    refuses 'subscription mailer, the snapshots .*--ignore-subscriptions --no-require-snapshot' esdb-stream truncate a --before 3
    refuses 'needed by the snapshots' esdb-stream truncate a --before 3 --ignore-subscriptions
    refuses 'needed by the subscription mailer;' esdb-stream truncate a --before 3 --no-require-snapshot
    run -3 esdb-stream truncate a --before 9
    run -0 esdb-stream truncate a --before 3 --ignore-subscriptions --no-require-snapshot
}

@test "a truncation takes neither parked events nor archived ones that a state needs" {
    put a 1 2
    count --save-snapshot a
    put a 3 4
    esdb-fold --save-snapshot a
    scavenge --archive --keep 0 a
    refuses 'needed by the snapshots' esdb-stream truncate a --before 4
    put b 1 1
    esdb-tail --name failing b --once --retries 0 --exec -- false 3>&- || true
    assert_equal "$(esdb-sub parked list failing | wc -l)" 1
    refuses 'subscription failing' esdb-stream truncate b --before 1
}

@test "the refusals and both ways exist by address, over HTTP and in Python" {
    outlive_events
    put a2 1 2
    put a3 1 2
    total
    put a2 3 5
    start_server
    refuses 'only copy' esdb-scavenge -S "$URL" --erase memo
    run -2 esdb-scavenge -S "$URL" --no-require-snapshot
    esdb-scavenge -S "$URL" --erase memo --keep-state=total --no-require-snapshot
    status_of() { curl -s -o /dev/null -w '%{http_code}' -X "$1" "$URL/streams/$2"; }
    assert_equal "$(status_of POST 'a2/truncate?before=3')" 409
    assert_equal "$(status_of DELETE 'a3?hard&confirm=a3')" 409
    assert_regex "$(status_of DELETE 'a3?hard&confirm=a3&keep-state=total')" '^20'
    "$REPO/tests/python/bin/python3" - <<'END'
import libesdb
store = libesdb.Store('s')
for call in lambda: store.erase('a-6'), lambda: store.delete('a2', hard=True), lambda: store.truncate('a2', before=3):
    try:
        call()
    except libesdb.StillNeeded:
        continue
    raise SystemExit('not refused')
assert store.erase('a-6', keep_state=['total']) == 1
END
    assert_equal "$(total)" 13
    put a2 6 6
    assert_regex "$(status_of POST 'a2/truncate?before=6&no-require-snapshot')" '^20'
}

@test "only the copy from which a reader goes on is kept, and not those that were replaced, pruned or deleted" {
    local stream decoder=$BATS_TEST_DIRNAME/../decoder
    save() { esdb-snapshot save -q --version "$2" "${@:4}" "$1" <<<"{\"memo\":\"$3\"}"; }
    for stream in corrected pruned deleted older program; do
        put "$stream" 1 4
        save "$stream" 2 private -m fold=tagged
    done
    save corrected 2 clean -m fold=tagged
    save program 2 clean
    for stream in pruned older; do save "$stream" 3 clean -m fold=tagged; done
    save deleted 3 private -m fold=tagged
    save deleted 2 clean -m fold=tagged
    esdb-snapshot delete -q --at 3 deleted
    esdb-snapshot prune -q --keep 1 pruned
    scavenge --keep 3 --all
    esdb-scavenge -q --keep-state --no-compact --erase={corrected,pruned,deleted,older,program}-3
    assert_equal "$(python3 "$decoder/esdb_decode.py" s | python3 "$decoder/esdb_snapshots.py" older | jq -r .state.memo)" clean
    esdb-scavenge -q
    run -1 grep -r private s
    for stream in corrected pruned deleted older program; do
        assert_equal "$(esdb-snapshot load "$stream")" '{"memo":"clean"}'
    done
}

@test "the earlier states of a kept projection and of a link's fold are discarded" {
    last() { esdb-fold --reduce '.memo = $event.data.memo' "$@"; }
    note() {
        esdb-append -q -t T -d memo="$1" --event-id "$2" a
        esdb-link run --once
        last --name last a
        last --link l --save-snapshot
    }
    put a 1 2
    esdb-link create l a --jq .
    note private memo
    note clean other
    scavenge --keep 2 a '$link:l'
    esdb-scavenge -q --erase memo --keep-state
    run -1 grep -r private s
    assert_equal "$(last --name last a) $(last --link l)" '{"memo":"clean"} {"memo":"clean"}'
}

@test "a store that is restored to an earlier point keeps the copies of that time, and says so" {
    outlive_events
    esdb-backup -q --copy backup
    put a 7 7
    total
    count --save-snapshot a
    esdb-scavenge -q --erase memo --keep-state
    run -0 esdb-backup restore --erasures s backup restored
    assert_output --partial 'goes on from an earlier copy'
    assert_equal "$(total -S restored) $(count -S restored a)" '6 6'
}

@test "the kind of an aggregate has one name in refusals, for --keep-state and for its deletion" {
    put a 1 5
    in_python 'p = store.load_aggregate("a"); store.save_snapshot("a", 5, p.version, read_at=p.read_at)'
    esdb-scavenge -q --keep 2 a
    refuses 'only copy of the snapshots a:aggregate' esdb-scavenge --erase a-5
    assert_empty_stderr esdb-scavenge --erase a-5 --keep-state=aggregate
    assert_equal "$(esdb-snapshot load a)" 5
    put a 6 8
    refuses 'needed by the snapshots a:aggregate' esdb-stream truncate --before 7 a
    esdb-snapshot delete --kind aggregate --no-require-snapshot a
}

@test "while archives are out of reach, the refusal says so, and bringing them back ends it" {
    outlive_events --archive=cold
    mv cold away
    mkdir cold
    refuses 'snapshots .*, the projection total, because the archives of older events are out of reach; bring them back' esdb-scavenge --erase memo
    rmdir cold
    mv away cold
    assert_empty_stderr esdb-scavenge --erase memo --dry-run --archive=cold
    esdb-archive delete -q --before now --archive=cold a
    refuses 'because older events were removed\.' esdb-scavenge --erase memo
}

@test "Python names its own argument if a state to keep is misspelt" {
    outlive_events
    run -1 in_python 'store.erase("memo", keep_state="totl", require_snapshot=False)'
    assert_output --partial 'UsageError: nothing was changed: keep_state names "totl"'
}

@test "a soft deletion and the doctor name a projection that cannot be rebuilt, and an undeletion brings it back" {
    outlive_events
    put a2 1 2
    total
    put a3 1 1
    assert_empty_stderr esdb-stream delete a3
    run -0 esdb-stream delete a2
    assert_output --regexp 'a2: projection total cannot go on.*undelete.*\[affected-consumers\]'
    run esdb-doctor
    assert_output --regexp 'projection total must be rebuilt.*undelete'
    assert_empty_stderr esdb-stream undelete a2
    assert_equal "$(total)" 8
    assert_empty_stderr esdb-stream delete a
    assert_equal "$(total)" 2
}

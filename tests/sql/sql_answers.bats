#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# The SQLite extension warns of results that lack removed events, and reads one state of a store in a statement.
load ../lib/load

setup() {
    esdb_setup
    needs_built esdb.so
    if is_variant && [[ ${CC:-} == *clang* ]]; then skip "clang's sanitizers cannot be loaded into sqlite3"; fi
    new_store s
    { events 3 a && events 2 b; } | esdb-append -q
}

sql() {
    "$REPO/tests/sql/with-extension" "${SQLITE3:-sqlite3}" -batch -init /dev/null :memory: '.load esdb' "$@"
}

# Runs the program on standard input. In its statements, append() adds an event to the store.
program() {
    "$REPO/tests/sql/with-extension" /usr/bin/python3 -c '
import sqlite3, subprocess, sys
db = sqlite3.connect(":memory:")
db.enable_load_extension(True)
db.load_extension("esdb")
db.create_function("append", 0, lambda: subprocess.call("esdb-append -q -t A --no-data b".split()))
exec(sys.stdin.read())'
}

# warns 0|1 STATEMENT...: the statements are silent. With 1, they fail if they are made strict.
warns() {
    local strict=("${@:2}")
    run --separate-stderr sql "${strict[@]//"esdb_events('s')"/"esdb_events('s', '', '', 'strict')"}"
    assert_equal "$2: $status $(grep -c '^esdb_events: warning: a: retention has removed' <<<"$stderr")" "$2: $1 $1"
    run -0 --separate-stderr sql "${@:2}"
    assert_equal "$stderr" ''
}

@test "a strict statement that reaches removed events warns once, and no other does" {
    local all="esdb_events('s')" rest
    warns 0 "SELECT count(*) FROM $all"
    esdb-scavenge -q --keep 1 --no-require-snapshot a
    warns 1 "SELECT count(*) FROM $all"
    assert_output 3
    warns 1 "SELECT sum(version) FROM $all"
    for rest in "WHERE stream_id = 'a'" "WHERE stream_id GLOB 'a*'" "WHERE stream_id IN ('a', 'b')" \
        "WHERE event_id = 'gone'" 'LIMIT 1' 'ORDER BY position DESC' "x JOIN $all y USING (stream_id)" \
        "UNION ALL SELECT * FROM $all" "x WHERE (SELECT count(*) FROM $all y WHERE y.position <= x.position) > 0"; do
        warns 1 "SELECT * FROM $all $rest"
    done
    for rest in "WHERE stream_id = 'b'" "WHERE stream_id GLOB 'b*'" 'WHERE position >= 2' "WHERE stream_id = 'a' AND version > 1" \
        "WHERE event_id = '$(esdb-read a -R --jq .event_id)'" 'ORDER BY position DESC LIMIT 3' \
        "WHERE epoch_us > $(esdb-read a --jq .epoch_us)"; do
        warns 0 "SELECT * FROM $all $rest"
    done
    # The last of many rounds of a join.
    warns 0 "SELECT count(*) FROM json_each('[$(seq -s , 40 -1 2)]') CROSS JOIN $all WHERE position >= value"
    for rest in "json_each('[$(seq -s , 40 -1 1)]') CROSS JOIN $all WHERE position >= value" "$all WHERE position = 1"; do
        run ! sql "SELECT count(*) FROM $rest"
        assert_output --partial 'the selected range reaches events that were removed'
    done
    warns 0 "SELECT count(*) FROM esdb_events('s', '', '', 'ignore-removals')"
    esdb-scavenge -q --before-version 3 --no-require-snapshot a
    warns 1 "SELECT count(*) FROM $all WHERE stream_id = 'a'"
    assert_output 0
}

@test "the newest versions of a stream are complete without the oldest ones" {
    local all="esdb_events('s')"
    esdb-scavenge -q --keep 2 --no-require-snapshot a
    warns 0 "SELECT version FROM $all WHERE stream_id = 'a' ORDER BY version DESC LIMIT 1" \
        "SELECT max(version) FROM $all WHERE stream_id = 'a'"
    assert_output $'2\n2'
    warns 1 "SELECT version FROM $all WHERE stream_id = 'a' ORDER BY version DESC LIMIT 3"
    warns 1 "SELECT version FROM $all WHERE stream_id = 'a' ORDER BY version LIMIT 1"
    warns 1 "SELECT version FROM $all WHERE stream_id IN ('a', 'b') ORDER BY version"
    assert_output $'0\n1\n1\n2'
}

@test "a warning reaches SQLite's log, and a program that runs several statements at once" {
    esdb-append -q --system --preserve a <<<'{"event_type":"T","epoch_us":"2200-01-01T00:00:00Z"}'
    run -0 sql '.log stdout' "SELECT count(*) FROM esdb_events('s') WHERE epoch_us < $((EPOCHSECONDS + 1))000000"
    assert_line --regexp '^\(28\) esdb_events: .*dated in the future'
    run -0 program <<'END'
unfinished = db.execute("VALUES (1), (2), (3)")
db.execute("SELECT (SELECT count(*) FROM esdb_events('s') WHERE epoch_us < (unixepoch() + value) * 1000000) FROM json_each('[1, 2]')").fetchall()
END
    assert_equal "${#lines[@]}" 1
    assert_output --partial 'dated in the future'
}

@test "all uses of a store in a statement end at the same event, and a later statement sees more" {
    run -0 program <<'END'
count = "(SELECT count(*) FROM esdb_events('s'))"
print(db.execute(f"SELECT {count}, append(), (SELECT count(*) FROM esdb_events('./s')), (SELECT position FROM esdb_end('s'))").fetchall())
print(db.execute(f"SELECT {count}, append(), (SELECT count(*) FROM esdb_events('s', '', '', 'consistent'))").fetchall())
unfinished = db.execute("SELECT * FROM esdb_events('s')")
db.execute("SELECT append()").fetchall()
print(db.execute(f"SELECT {count}").fetchall(), len(unfinished.fetchall()))
END
    assert_output $'[(5, 0, 5, 5)]\n[(6, 0, 7)]\n[(8,)] 7'
}

@test "events that were removed before their stream was deleted are not missed" {
    local all="esdb_events('s')"
    events 3 0 | esdb-append -q
    esdb-scavenge -q --keep 1 --no-require-snapshot 0
    esdb-stream delete 0
    warns 0 "SELECT count(*) FROM $all"
    events 1 0 | esdb-append -q
    warns 0 "SELECT count(*) FROM $all WHERE stream_id = '0'" "SELECT count(*) FROM $all"
    esdb-scavenge -q --keep 1 --no-require-snapshot a
    warns 1 "SELECT count(*) FROM $all"
}

@test "a statement warns of a gap that a salvage has left" {
    local log
    for text in first MARK last; do esdb-append -q -t T -d "text=$text" c; done
    log=$(grep -la MARK s/log/*.log)
    flip "$log" "$(grep -boa MARK "$log" | cut -d: -f1)"
    run -9 esdb-backup restore -q --salvage s saved
    run -0 --separate-stderr sql "SELECT count(*) FROM esdb_events('saved') WHERE stream_id = 'c'"
    assert_regex "$output $stderr" '^2 esdb_events: warning: c: version 1 was lost'
    warns 0 "SELECT count(*) FROM esdb_events('saved') WHERE stream_id = 'a'" \
        "SELECT count(*) FROM esdb_events('saved', NULL, NULL, 'ignore-removals')"
}

@test "a strict statement fails if it reaches removed events, even under a LIMIT, unless it accepts them" {
    local all="esdb_events('s', '', '', 'strict')" rest
    esdb-scavenge -q --keep 1 --no-require-snapshot a
    for rest in '' 'LIMIT 1' 'ORDER BY position DESC' "WHERE event_id = 'gone'" \
        "WHERE event_id IN ('gone', '$(esdb-read a -R --jq .event_id)') LIMIT 1"; do
        run -1 sql "SELECT position FROM $all $rest"
        assert_output --regexp '\[removed-events\].*does not accept the warning removed-events \(status 9\)'
    done
    for rest in 'ORDER BY position DESC LIMIT 3' "WHERE stream_id = 'b'" 'WHERE position >= 2' \
        "WHERE event_id IN ($(esdb-read b --jq .event_id | tr '"' "'" | paste -sd,))"; do
        warns 0 "SELECT position FROM $all $rest"
    done
    warns 0 "SELECT count(*) FROM esdb_events('s', '', '', 'no-warn=clock,removed-events strict no-warn=backlog')"
    ESDB_NO_WARN=removed-events warns 0 "SELECT count(*) FROM $all"
    run -1 sql "SELECT * FROM esdb_streams('s', 'no-warn=nonsense')"
    assert_output --partial "no warning is named 'nonsense'"
}

@test "a strict statement fails for a truncation, and passes on the warnings of the library" {
    # shellcheck disable=SC2016 # the name of a type
    esdb-append -q -t '$event-erased' --no-data b
    esdb-stream truncate a --before 1
    run -0 sql "SELECT count(*) FROM esdb_events('s', '', '', 'erasures')"
    assert_line --regexp '^esdb_events: warning: .*\[skipped-events\]$'
    run -1 sql "SELECT count(*) FROM esdb_events('s', '', '', 'strict')"
    assert_line --regexp '^esdb_events: warning: a: events before version 1 were truncated.*\[removed-events\]$'
    run -1 sql "SELECT count(*) FROM esdb_events('s', '', '', 'erasures strict no-warn=removed-events')"
}

@test "a statement warns once if its time leaves out events that are dated in the future" {
    esdb-append -q --system --preserve a <<<'{"event_type":"T","epoch_us":"2200-01-01T00:00:00Z"}'
    run -0 --separate-stderr sql "SELECT count(*) FROM esdb_events('s', '', '', 'strict') WHERE epoch_us < $((EPOCHSECONDS + 1))000000"
    assert_output 5
    assert_equal "$(grep -c 'dated in the future.*\[clock\]' <<<"$stderr")" 1
}

@test "a join on position finds what a scan does, without reading the frame of each event" {
    local i options join
    new_store large --segment-size 256K
    for i in 1 2 3 4 5 6; do events 600 "c$i" | esdb-append -q; done
    esdb-stream delete c1
    events 2 c1 | esdb-append -q
    esdb-stream delete --hard --confirm c2 c2
    esdb-scavenge -q --erase "$(esdb-read c3 --first | jq -r .event_id)"
    esdb-stream delete c5
    esdb-stream truncate --before 100 c6
    for options in '' system; do
        options="'large', '', '', '$options no-warn=removed-events ignore-removals'"
        join="WITH RECURSIVE n(p) AS (VALUES (0) UNION ALL SELECT p + 1 FROM n WHERE p < 3700)
            SELECT e.* FROM n CROSS JOIN esdb_events($options) e ON e.position = p"
        sql "SELECT * FROM esdb_events($options)" >scanned
        sql "$join" | cmp - scanned
        assert [ "$(lines_of scanned)" -gt 1700 ]
    done
    strace -f -qq -o reads -e trace=pread64 "$REPO/tests/sql/with-extension" "${SQLITE3:-sqlite3}" -batch -init /dev/null :memory: \
        '.load esdb' "$join" >/dev/null
    assert [ "$(awk '{ bytes += $NF } END { printf "%.0f", bytes / 3700 }' reads)" -le 16384 ]
}

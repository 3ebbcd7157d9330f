#!/usr/bin/env bats
# Values and arguments that versions of SQLite treat differently, and consistent reads. $SQLITE3 names another sqlite3.
load ../lib/load
load ../lib/cluster

setup() {
    esdb_setup
    needs_built esdb.so
    if is_variant && [[ ${CC:-} == *clang* ]]; then skip "clang's sanitizers cannot be loaded into sqlite3"; fi
}

teardown() {
    [ ! -e a.yaml ] || cluster_stop
}

sql() {
    "$REPO/tests/sql/with-extension" "${SQLITE3:-sqlite3}" -batch -init /dev/null :memory: '.load esdb' "$@"
}

# bats test_tags=quick
@test "a number may be given as text, which stays text elsewhere in the statement" {
    new_store s
    events 3 a | esdb-append -q
    run -0 sql "SELECT position, quote(n) FROM (SELECT '01' AS n UNION SELECT 'x') CROSS JOIN esdb_events('s') ON position = n"
    assert_output "1|'01'"
}

# bats test_tags=quick
@test "NULL arguments work with OR, and indexes are still used" {
    new_store s
    { events 300 a && events 2 b; } | esdb-append -q
    run -0 sql "CREATE TABLE t AS SELECT NULL AS since, 'b' AS name, 1 AS n" \
        "SELECT count(*) FROM esdb_events('s', NULL, NULL, NULL) WHERE stream_id = 'b' OR position = 1" \
        "SELECT count(*) FROM t, esdb_events('s', since) WHERE stream_id = name OR position = n" \
        "SELECT count(*) FROM esdb_streams('s', NULL) WHERE stream_id = 'a' OR (stream_id = 'b' AND count = 2)"
    assert_output $'3\n3\n2'
    ESDB_TRACE=trace run -0 sql "SELECT count(*) FROM esdb_events('s', NULL) e JOIN esdb_events('s', NULL) f USING (stream_id)
        WHERE f.position = 301"
    assert_output 2
    jq_true -s 'map(.examined) | add | 0 < . and . < 10' trace
}

# bats test_tags=quick
@test "ranges of positions, versions and times are read in both directions" {
    new_store s
    events 5 a | jq -c '.epoch_us = 1700000000000000 + .data.n' | esdb-append -q --preserve
    for range in {position,version}' BETWEEN 1 AND 2' 'epoch_us > 1700000000000000 AND epoch_us < 1700000000000003'; do
        run -0 sql "SELECT version FROM esdb_events('s') WHERE stream_id = 'a' AND $range ORDER BY position "{ASC,DESC}
        assert_output $'1\n2\n2\n1'
    done
}

@test "a consistent read has all that was committed, or fails" {
    needs_built esdb-raftd
    cluster_start a b c
    kill_node c TERM
    events 3 s | esdb-append -q -S a --timeout 60s
    run -0 sql "SELECT count(*) FROM esdb_events('b', '', '', 'consistent')" "SELECT count FROM esdb_streams('b', 'consistent')" \
        "SELECT count(*) FROM esdb_end('b', 'consistent'), esdb_events('b', '', bookmark)" \
        "SELECT count(*) FROM esdb_subscriptions('b', 'consistent')" "SELECT count(*) FROM esdb_events('c', '', '', 'no-warn=stale-node')"
    assert_output $'3\n3\n3\n0\n0'
    run -1 sql "SELECT count(*) FROM esdb_events('c', '', '', 'consistent')"
    assert_output --partial '(status 6)'
    run -1 sql "SELECT * FROM esdb_end('b', 'upcast')"
    assert_output --partial "this table takes only 'consistent'"
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # names of system streams
# The SQLite extension, in Debian's sqlite3 and in its Python. $SQLITE3 names another sqlite3.
load ../lib/load
load ../lib/pages

setup() {
    esdb_setup
    needs_built esdb.so
    export WITH_EXTENSION=$REPO/tests/sql/with-extension
    if is_variant && [[ ${CC:-} == *clang* ]]; then skip "clang's sanitizers cannot be loaded into sqlite3"; fi
}

sqlite3() {
    "$WITH_EXTENSION" "${SQLITE3:-sqlite3}" -batch -init /dev/null "$@"
}

sql() {
    sqlite3 "${DATABASE:-:memory:}" '.load esdb' "$@"
}

# refused TEXT STATEMENT...
refused() {
    run -1 sql "${@:2}"
    assert_output --partial "$1"
}

two_streams() {
    new_store s
    { events 3 a && events 2 b; } | esdb-append -q
}

@test "docs/building/sql.md runs and prints what it shows" {
    python3() { "$WITH_EXTENSION" /usr/bin/python3 "$@"; }
    export -f sqlite3 python3
    run_page docs/building/sql.md
}

@test "the projection of sql.md gets the events of an undeleted stream, once" {
    place() { esdb-append -q -t OrderPlaced -d "city=$2" "order-$1"; }
    projects() {
        run -0 sqlite3 shop.db <project.sql
        assert_equal "$(tr , '\n' <<<"$output" | sort | xargs)" "$1"
    }
    sed -n '/^cat >project.sql/,/^END/p' "$REPO/docs/building/sql.md" | sh
    new_store shop
    place 1 A
    place 2 B
    esdb-stream delete order-2
    projects A
    place 1 C
    esdb-stream delete order-1
    projects A
    esdb-stream undelete order-2
    projects 'A B'
    esdb-stream undelete order-1
    place 1 D
    projects 'A B C D'
    projects 'A B C D'
}

@test "the projection of sql.md reads archives, and fails while they are away" {
    place() { esdb-append -q -t OrderPlaced -d "city=$2" "$1"; }
    archive() { esdb-scavenge -q --archive --before now --no-require-snapshot "$1"; }
    projects() {
        run -0 sqlite3 shop.db <project.sql
        assert_equal "$(tr , '\n' <<<"$output" | sort | xargs)" "$1"
    }
    fails_twice() {
        for _ in 1 2; do
            run -1 sqlite3 shop.db <project.sql
            assert_output --partial '(status 9)'
        done
    }
    sed -n '/^cat >project.sql/,/^END/p' "$REPO/docs/building/sql.md" | sh
    new_store shop
    for name in order-1 order-2 order-3 order-4 user-1; do place $name "${name#*-}"; done
    esdb-stream delete --hard --confirm=order-3 order-3
    esdb-stream delete order-4
    archive user-1
    projects '1 2'
    archive order-1
    projects '1 2'

    sqlite3 shop.db 'DROP TABLE orders; DROP TABLE progress'
    mv shop/archive away
    fails_twice
    mv away shop/archive
    projects '1 2'

    place order-5 5
    esdb-stream delete order-5
    projects '1 2'
    esdb-stream undelete order-5
    archive order-5
    place order-6 6
    projects '1 2 5 6'
}

# bats test_tags=quick
@test "the tables show events, streams, subscriptions and the end, and free what they take" {
    two_streams
    esdb-sub create mailer a
    FINDS_LEAKS=1 run -0 sql "SELECT position, data FROM esdb_events('s') WHERE stream_id IN ('b', 'c') LIMIT 1" \
        "SELECT * FROM esdb_streams('s')" "SELECT * FROM esdb_subscriptions('s')" \
        "SELECT count(*), z.position FROM esdb_events('s', NULL, bookmark), esdb_end('s') z"
    assert_output '3|{"n":0}
a|3|0|2
b|2|0|1
mailer|{"streams":["a"]}|0|0|3|0
5|6'
}

@test "random statements give the same rows as on ordinary tables" {
    local option
    new_store s --segment-size 64K
    /usr/bin/python3 "$REPO/tests/sql/conditions.py" events "$SEED" | esdb-append -q --preserve --batch 7
    esdb-stream delete ab
    esdb-scavenge -q --erase id-40 --erase id-41
    esdb-stream list >streams.jsonl
    for option in '' system erasures; do
        esdb-read --all ${option:+--$option} >events.jsonl
        "$WITH_EXTENSION" /usr/bin/python3 "$REPO/tests/sql/conditions.py" compare "$SEED$option" s "${STATEMENTS:-500}" "$option"
    done
}

@test "conditions, order and limit spare reading" {
    local rest
    new_store s
    { events 500 a && echo '{"stream_id":"b","event_type":"Rare","event_id":"it"}' && events 500 c; } |
        jq -c '.epoch_us = 1700000000000000 + input_line_number' | esdb-append -q --preserve
    while read -r rest; do
        rm -f trace
        ESDB_TRACE=trace run -0 sql "SELECT e.position FROM esdb_events('s') e $rest"
        assert_equal "$rest: ${#lines[@]}" "$rest: 1"
        jq_true -s 'map(.examined) | add | 0 < . and . < 10' trace || fail "$rest reads too much"
    done <<'END'
WHERE stream_id = 'b'
WHERE stream_id IN ('b', 'd', NULL)
WHERE stream_id = 'a' AND version = 400
WHERE stream_id = 'a' ORDER BY position DESC LIMIT 1
WHERE event_type = 'Rare'
WHERE event_id = 'it'
WHERE position > 700 AND position < 702
WHERE position IN (700, 7000)
WHERE epoch_us = 1700000000000700
ORDER BY epoch_us DESC LIMIT 1 OFFSET 2
JOIN esdb_events('s') f USING (stream_id) WHERE f.event_id = 'it'
END
}

@test "a pattern in the ON clause of a LEFT JOIN keeps all rows of the left table" {
    two_streams
    run -0 sql 'CREATE TABLE t AS SELECT 1 AS n' \
        "SELECT count(*), count(n) FROM esdb_events('s') LEFT JOIN t ON stream_id GLOB 'b*'"
    assert_output '5|2'
}

@test "upcast shows the current version, and fails on an event that has none" {
    two_streams
    echo '.data.n += 10' >step.jq
    esdb-schema register -q Odd --version 2 --step 1=step.jq
    run -0 sql "SELECT position, data ->> 'n' FROM esdb_events('s', NULL, NULL, 'upcast') WHERE event_type = 'Odd' ORDER BY 1 DESC"
    assert_output $'4|11\n1|11'
    echo '.data.n += "text"' >step.jq
    esdb-schema register -q Even --version 2 --step 1=step.jq
    refused '(status 8)' "SELECT count(*) FROM esdb_events('s', NULL, NULL, 'upcast')"
}

@test "damage is an error, not a shorter result" {
    local log
    new_store s
    for word in first second third; do esdb-append -q -t T -d "word=$word" a; done
    log=$(echo s/log/*.log)
    flip "$log" "$(grep -a -b -o second "$log" | cut -d: -f1)"
    refused '(status 5)' "SELECT count(*) FROM esdb_events('s')"
    refused '(status 5)' "SELECT data FROM esdb_events('s') WHERE stream_id = 'a' ORDER BY position DESC"
}

@test "a bookmark continues, and fails on removals after it and on another history" {
    local first second
    two_streams
    cp -a s older
    first=$(sql "SELECT bookmark FROM esdb_end('s')")
    events 2 a | esdb-append -q
    second=$(sql "SELECT bookmark FROM esdb_end('s')")
    events 1 b | esdb-append -q
    run -0 sql "SELECT position FROM esdb_events('s', '$first', '$second') ORDER BY position DESC"
    assert_output $'6\n5'
    refused 'before the first' "SELECT * FROM esdb_events('s', '$second', '$first')"

    esdb-scavenge -q --keep 1 --no-require-snapshot a
    refused 'retention removed' "SELECT * FROM esdb_events('s', '$first')"
    run -0 sql "SELECT position FROM esdb_events('s', '$first') WHERE stream_id GLOB 'b*'" \
        "SELECT position FROM esdb_events('s', '$second')" "SELECT position FROM esdb_events('s', '$first', NULL, 'ignore-removals')"
    assert_output $'7\n7\n6\n7'

    events 2 c | esdb-append -q -S older
    refused 'another history' "SELECT * FROM esdb_events('older', '$second')"
    refused 'another history' "SELECT * FROM esdb_events('older', NULL, '$second')"
}

@test "each statement reads the store that is at the path now, and each row may name another" {
    two_streams
    esdb-init empty
    run -0 sql "SELECT count(*) FROM json_each('[\"s\",\"empty\",\"s\"]'), esdb_events(value)" \
        '.shell mv s old && mv empty s' "SELECT count(*) FROM esdb_events('s')"
    assert_output $'10\n0'
}

@test "the views and triggers of a database cannot read a store, and nothing can write" {
    local table
    two_streams
    for table in esdb_{events,streams,subscriptions,end}; do
        export DATABASE=$table.db
        sqlite3 "$DATABASE" "CREATE VIEW v AS SELECT * FROM $table('s'); CREATE TABLE t (n);
            CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET n = (SELECT count(*) FROM $table('s')); END"
        refused 'unsafe use of virtual table' 'PRAGMA trusted_schema = on' 'SELECT * FROM v'
        refused 'unsafe use of virtual table' 'INSERT INTO t VALUES (1)'
    done
    refused 'may not be modified' 'DELETE FROM esdb_events'
    refused 'no such module' 'CREATE VIRTUAL TABLE e USING esdb_events'
    run -0 sql "CREATE TEMP VIEW mine AS SELECT * FROM esdb_events('s')" 'SELECT count(*) FROM mine'
    assert_output 5
}

@test "wrong arguments are errors" {
    two_streams
    refused 'must be the directory of a store' 'SELECT * FROM esdb_events'
    refused 'must be the directory of a store' 'SELECT * FROM esdb_streams(NULL)'
    refused 'esdb_end: nowhere: ' "SELECT * FROM esdb_end('nowhere')"
    refused "'x' is not a bookmark (status 2)" "SELECT * FROM esdb_events('s', 'x')"
    refused "unknown option 'up'" "SELECT * FROM esdb_events('s', NULL, NULL, 'system up')"
}

@test "many conditions do not make a NULL argument drop the rows" {
    local many
    two_streams
    many=$(seq -f 'position <> %.0f' -s ' AND ' 10 50)
    run -0 sql "SELECT count(*) FROM esdb_events('s', '') WHERE $many"
    assert_output 5
    run sql "SELECT count(*) FROM esdb_events('s', NULL) WHERE $many"
    assert_output --regexp '^5$|needs a value for argument 2'
}

@test "the installed extension is found by its name, also through the cache of the dynamic linker" {
    skip_if_variant
    two_streams
    make -C "$REPO" install DESTDIR="$PWD/root" PREFIX=/usr/local >/dev/null
    run -0 env sqlite3 :memory: '.load root/usr/local/lib/esdb' "SELECT count(*) FROM esdb_events('s')"
    assert_output 5
    run -0 /sbin/ldconfig -n -X -v root/usr/local/lib
    assert_line $'\tesdb.so -> libesdb-sqlite.so'
}

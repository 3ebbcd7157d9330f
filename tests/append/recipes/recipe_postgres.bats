#!/usr/bin/env bats
# The recipes for PostgreSQL, with a server that listens only on a socket in its own directory.
load ../../lib/load
load ../../lib/recipes

# postgres_tool NAME ARGUMENT…: the server refuses to run as root.
postgres_tool() {
    local versions=(/usr/lib/postgresql/*/bin/"$1")
    (cd "$PGHOST" && as_nobody "${versions[-1]}" "${@:2}" 3>&-)
}

server_up() { postgres_tool pg_ctl start -s -l log -o "-F -h '' -k $PGHOST -c shared_buffers=4MB -c autovacuum=off"; }
server_down() { postgres_tool pg_ctl stop -s -m immediate; }
sql() { psql -XqAt -v ON_ERROR_STOP=1 "$@"; }
received() { sql -c 'SELECT event FROM events ORDER BY position'; }

setup_file() {
    unset "${!PG@}"
    PGHOST=$(mktemp -d /tmp/esdb-postgres.XXXXXX) # the path of a socket must be short
    export PGHOST PGDATA=$PGHOST/data PGUSER=test PGDATABASE=postgres
    [ "$(id -u)" -ne 0 ] || chown 65534 "$PGHOST"
    postgres_tool initdb --no-sync --wal-segsize=1 -A trust -U test
}

teardown_file() {
    rm -rf "$PGHOST"
}

setup() {
    recipes_setup
    server_up
    sql -c 'DROP TABLE IF EXISTS outbox, events'
    create-tables
}

teardown() {
    end_process "$EXPORTER"
    end_process "$SERVER"
    server_down
}

# rows FIRST LAST: prints a statement that inserts them.
rows() {
    echo "INSERT INTO outbox (stream, type, data) SELECT 'a', 'Row', jsonb_build_object('n', n) FROM generate_series($1, $2) n"
}

@test "each row is imported once, through kills and a crash of the server" {
    sql -c "$(rows 0 49)"
    kill_imports from-postgres
    server_down
    run ! from-postgres
    server_up
    sql -c "$(rows 50 99)"
    from-postgres
    assert_empty_stdout from-postgres
    assert_imported 100 .data.n
}

@test "rows that commit out of order are not lost" {
    rows 3 3 >overtaking.sql
    sql -c "$(rows 0 0)" -c BEGIN -c "$(rows 1 1)" \
        -c '\! psql -Xq -f overtaking.sql && from-postgres && touch has-imported' -c "$(rows 2 2)" -c COMMIT
    assert_exists has-imported
    assert_imported 1 .data.n
    from-postgres
    assert_imported 4 .data.n
}

@test "each event is exported once and unchanged, through kills and crashes of the server" {
    export_through_trouble postgres bash
    assert_equal "$(<numbers)" "$(seq 0 99)"
    local data='["a\\b\n\"é\", \u0001", 9007199254740993]'
    esdb-append -q odd <<<"{\"event_type\":\"A\",\"data\":$data}"
    unless_it_hangs to-postgres --once
    assert_equal "$(sql -c "SELECT event->'data' FROM events WHERE event->>'stream_id' = 'odd'")" "$data"
}

assert_went_back() {
    run ! from-postgres
    assert_output --partial 'the outbox has gone back in time'
}

@test "the import fails on a server that lacks the newest transactions, and a new name imports the rest once" {
    sql -c "$(rows 0 1)"
    postgres_tool pg_basebackup -D lagging -c fast --no-sync
    sql -c "$(rows 2 2)" -c "$(rows 3 3)"
    from-postgres
    server_down
    rm -r "$PGDATA"
    mv "$PGHOST/lagging" "$PGDATA"
    server_up
    assert_went_back
    for n in 4 5 6 7; do
        sql -c "$(rows $n $n)"
        assert_went_back
    done
    export RESUME=outbox-2
    from-postgres
    sql -c "$(rows 8 9)"
    assert_empty_stdout from-postgres
    assert_imported 10 .data.n
}

use_transactions() { seq "$1" | sed 's/.*/SELECT pg_current_xact_id();/' | sql >/dev/null; }

# move_by_dump STATEMENT: imports two rows, runs the statement, and moves the outbox to a server with lower transaction numbers.
move_by_dump() {
    postgres_tool pg_basebackup -D other -c fast --no-sync
    use_transactions 50
    sql -c "$(rows 0 1)"
    from-postgres
    sql -c "$1"
    postgres_tool pg_dump --clean -t outbox >dump.sql
    server_down
    rm -r "$PGDATA"
    mv "$PGHOST/other" "$PGDATA"
    server_up
    sql -f dump.sql
}

@test "rows that wait during a move to a younger server are refused, and the advice imports them in order" {
    move_by_dump "$(rows 2 4)"
    sql -c "$(rows 5 5)"
    run ! from-postgres
    assert_output --partial 'the outbox has rows from another server'
    export RESUME=outbox-2
    run ! from-postgres
    sql -c "$(sed -n 's/.*after this statement: //p' <<<"$output")"
    assert_empty_stdout from-postgres
    sql -c "$(rows 6 6)"
    assert_empty_stdout from-postgres
    assert_imported 7 .data.n
}

@test "the import fails on an outbox that was loaded from a dump" {
    move_by_dump SELECT
    use_transactions 100
    assert_went_back
    RESUME=outbox-2 from-postgres
    assert_imported 2 .data.n
}

@test "the import continues after ALTER TABLE has rewritten the rows" {
    sql -c "$(rows 0 1)"
    from-postgres
    sql -c 'ALTER TABLE outbox ADD COLUMN created timestamptz DEFAULT clock_timestamp()' -c "$(rows 2 3)"
    assert_empty_stdout from-postgres
    assert_imported 4 .data.n
}

@test "imported rows may be deleted and vacuumed" {
    sql -c "$(rows 0 4)"
    from-postgres
    sql -c 'DELETE FROM outbox WHERE id < 3' -c 'VACUUM (FULL, FREEZE) outbox' -c "$(rows 5 6)"
    assert_empty_stdout from-postgres
    sql -c 'DELETE FROM outbox' -c "$(rows 7 9)"
    assert_empty_stdout from-postgres
    assert_imported 10 .data.n
}

@test "the import continues after a cursor that is only a transaction and an id" {
    sql -c "$(rows 0 9)"
    sql -c "SELECT json_build_object('cursor', concat(tx, ' ', id), 'stream', stream, 'data', data) FROM outbox WHERE id = 1" |
        esdb-append -q --resume outbox --cursor .cursor -t Row --map stream_id=.stream --map data=.data
    assert_empty_stdout from-postgres
    assert_imported 10 .data.n
}

@test "the tables and the subscription can have any names" {
    export OUTBOX_TABLE="Ann's \"outbox\"" EVENTS_TABLE="Ann's \"events\""
    EVENTS_TABLE=events create-tables
    create-tables
    rows 0 2 | sed 's/outbox/:"table"/' | sql -v table="$OUTBOX_TABLE"
    from-postgres
    assert_empty_stdout from-postgres
    assert_imported 3 .data.n
    EVENTS_TABLE=events unless_it_hangs to-postgres --once
    SUBSCRIPTION=second unless_it_hangs to-postgres --once --retries 0
    assert_equal "$(sql -v table="$EVENTS_TABLE" <<<'SELECT count(*) FROM :"table"')" 3
}

@test "the export refuses a table of the application, even one that it could not check at its start" {
    sql -c 'DROP TABLE events' -c 'CREATE TABLE events (id bigserial PRIMARY KEY, type text, payload jsonb)'
    create-tables
    events 3 a | esdb-append -q
    run -1 unless_it_hangs to-postgres --once
    assert_output --partial 'set EVENTS_TABLE and SUBSCRIPTION to new names, and run create-tables'
    # shellcheck disable=SC2016 # the wrapper expands its own variables
    wrap psql '[[ $* != *table=* ]] && exec "$real" "$@"'
    run -123 unless_it_hangs env PATH="$WRAPPED" SUBSCRIPTION=unchecked to-postgres --once --retries 0
    assert_equal "$(sql -c 'SELECT count(*) FROM events')" 0
    export EVENTS_TABLE=exported SUBSCRIPTION=exported
    create-tables
    unless_it_hangs to-postgres --once
    assert_equal "$(sql -c 'SELECT count(*) FROM exported')" 3
}

@test "a table that was named may have other names of columns, unless it numbers its own rows" {
    sql -c 'CREATE TABLE mine (pos bigint PRIMARY KEY, id text, body jsonb)' -c 'CREATE TABLE orders (n bigserial, id text, body jsonb)'
    events 3 a | esdb-append -q
    EVENTS_TABLE=orders run -1 unless_it_hangs to-postgres --once
    EVENTS_TABLE=mine unless_it_hangs to-postgres --once
    assert_equal "$(sql -c 'SELECT count(*) FROM mine')" 3
}

@test "text keeps its letters in a Latin-1 database, in both directions" {
    sql -c "CREATE DATABASE latin ENCODING LATIN1 LOCALE 'C' TEMPLATE template0"
    export PGDATABASE=latin
    create-tables
    PGCLIENTENCODING=UTF8 sql -c "INSERT INTO outbox (stream, type, data) VALUES ('a', 'Row', '\"Zürich\"')"
    from-postgres
    assert_equal "$(esdb-read a | jq -r .data)" Zürich
    unless_it_hangs to-postgres --once --retries 0
    assert_equal "$(PGCLIENTENCODING=UTF8 received | jq -r .data)" Zürich
}

@test "both directions work through PgBouncer in transaction mode" {
    local user=()
    printf '%s\n' '[databases]' "postgres = host=$PGHOST port=5432 user=test" '[pgbouncer]' "unix_socket_dir = $PGHOST" \
        'listen_port = 6432' 'auth_type = any' 'pool_mode = transaction' 'default_pool_size = 1' >pool.ini
    [ "$(id -u)" -ne 0 ] || user=(-u nobody)
    pgbouncer -q "${user[@]}" pool.ini 3>&- &
    SERVER=$!
    export PGPORT=6432
    wait_for 60 sql -c SELECT
    for range in '0 4' '5 9'; do
        sql -c "$(rows "${range% *}" "${range#* }")"
        assert_empty_stdout from-postgres
    done
    unless_it_hangs to-postgres --once --batch 3 --retries 0
    assert_equal "$(received | jq .data.n)" "$(seq 0 9)"
}

@test "the import continues the cursor of 1.3, and the export its subscription and table" {
    released_recipes
    sql -c 'DROP TABLE outbox, events'
    "$OLD/create-tables"
    sql -c "$(rows 0 4)"
    "$OLD/from-postgres"
    unless_it_hangs "$OLD/to-postgres" --once
    postgres_tool pg_dump -s -t outbox -t events | grep -v '^\\' >old.sql
    # Without their rows' ids, only the cursor keeps the events from being imported again.
    sql -c 'DELETE FROM events' -c 'UPDATE outbox SET uuid = gen_random_uuid() WHERE id < 5' -c "$(rows 5 9)"
    assert_empty_stdout from-postgres
    assert_imported 10 .data.n
    assert_same_members
    unless_it_hangs to-postgres --once
    assert_equal "$(received | jq .data.n)" "$(seq 5 9)"
    sql -c 'DROP TABLE outbox, events'
    create-tables
    postgres_tool pg_dump -s -t outbox -t events | grep -v '^\\' | diff old.sql -
}

@test "the export takes a pattern of streams, and refuses output that lacks the fields which it needs" {
    export_chosen_events postgres position,event_id
}

@test "a failure of psql does not have the status of two imports that overlap" {
    OUTBOX_TABLE=missing run -1 from-postgres
    assert_output --partial 'does not exist'
}

#!/usr/bin/env bats
# The recipes for Parquet, where DuckDB is installed.
load ../../lib/load
load ../../lib/recipes

setup() {
    command -v duckdb >/dev/null || skip 'needs duckdb'
    recipes_setup
}

contents() { esdb-read --all "$@" --output csv --fields stream_id,version,event_id,event_type,data,metadata,data_content_type --exact; }

@test "events come back from overlapping files once, and a failed export keeps the last file" {
    esdb-init copy
    events 50 a | esdb-append -q
    to-parquet
    ESDB_STORE=copy from-parquet
    printf '\377\0' | esdb-append -q --raw -t Binary b
    echo 'a "line"' | esdb-append -q --lines -t Line b
    esdb-append -q b <<<'{"event_type":"A","data":[9007199254740993,null],"metadata":{"by":"é"}}'
    esdb-append -q b <<<'{"event_type":"A"} {"event_type":"A","data":null} {"event_type":"A","data":"},\"\n"}'
    esdb-append -q b <<<'{"event_type":"A","data":{"metadata":1250.123456789012345678},"metadata":{"rate":1.50,"n":1e400}}'
    to-parquet
    run ! env ESDB_STORE=absent to-parquet
    ESDB_STORE=copy from-parquet
    contents >expected
    contents -S copy >actual
    diff expected actual
}

@test "an id that is repeated in a stream is refused, or imported with --once" {
    esdb-init copy
    for type in Placed Paid; do esdb-append -q -t $type --no-data --event-id order-7 a; done
    to-parquet
    run ! env ESDB_STORE=copy from-parquet
    assert_output --partial 'the stream a has the id order-7 twice'
    assert_equal "$(esdb-read -S copy --all --count)" 0
    ESDB_STORE=copy from-parquet --once
    assert_equal "$(contents -S copy)" "$(contents)"
}

@test "a repeated import does not bring an erased event back" {
    for id in e1 e2; do esdb-append -q -t T --no-data --event-id $id a; done
    to-parquet
    esdb-scavenge -q --erase e1
    run -1 from-parquet
    assert_output --partial 'events were removed from a,'
    to-parquet
    assert_empty_stdout from-parquet --checked
    assert_equal "$(esdb-read a --count)" 1
}

@test "the file can be chosen" {
    export PARQUET_FILE="-Ann's events"
    esdb-init copy
    events 3 a | esdb-append -q
    to-parquet
    assert_exists "./$PARQUET_FILE"
    ESDB_STORE=copy from-parquet
    assert_equal "$(contents -S copy)" "$(contents)"
}

@test "archived events are exported, and the last file is kept while an archive is missing" {
    events 20 a | esdb-append -q
    esdb-scavenge -q --keep 5 --no-require-snapshot --archive="$PWD/archives" a
    to-parquet
    mv archives away
    run -9 to-parquet
    esdb-init copy
    ESDB_STORE=copy from-parquet
    assert_equal "$(contents -S copy)" "$(contents --with-archive=away)"
}

@test "a failed export leaves no file, and a location can be named" {
    events 20 a | esdb-append -q
    esdb-scavenge -q --keep 5 --no-require-snapshot --archive="$PWD/archives" a
    mv archives away
    run -9 to-parquet
    assert_equal "$(find . -maxdepth 1 -name 'events.*')" ''
    to-parquet --with-archive=away
    assert_equal "$(duckdb -init /dev/null -list -noheader -c "SELECT count(*) FROM 'events.parquet' WHERE stream_id = 'a'")" 20
}

@test "half of a surrogate pair comes back from data, and is refused in metadata" {
    esdb-init copy
    printf '%s\n' '"cut \ud83d"' '{"a":["\uDE00",1.50]}' '"\ud83d\ude00 \\ud83d"' | esdb-append -q --json -t Said a
    esdb-append -q b <<<'{"event_type":"A","event_id":"odd","metadata":{"by":"\ud83d"}}'
    run -1 to-parquet
    assert_output --regexp 'position [0-9]+ in b .* esdb-scavenge --erase odd'
    esdb-scavenge -q --erase odd
    to-parquet
    assert_equal "$(duckdb -init /dev/null -list -noheader -c "SELECT count(data) FROM 'events.parquet'")" 1
    ESDB_STORE=copy from-parquet
    assert_equal "$(esdb-read -S copy a --output data)" "$(esdb-read a --output data)"
}

@test "an event of nearly the largest size comes back" {
    esdb-init copy
    python3 -c 'print("\"" + "\\\"\u044f" * 4000000 + "\"")' | esdb-append -q --json -t Long a
    to-parquet
    ESDB_STORE=copy from-parquet
    cmp <(esdb-read a --output data) <(esdb-read -S copy a --output data)
}

@test "neither .duckdbrc nor the name of a folder changes the events, but a folder may supply a missing column" {
    export HOME=$PWD PARQUET_FILE=data=2024/events.parquet
    printf '%s\n' '.timer on' 'SELECT 1;' >.duckdbrc
    mkdir data=2024
    events 3 a | esdb-append -q
    to-parquet
    duckdb -c "COPY (FROM read_parquet('$PARQUET_FILE', hive_partitioning = false)) TO 'parts' (FORMAT parquet, PARTITION_BY stream_id)"
    for PARQUET_FILE in "$PARQUET_FILE" 'parts/*/*.parquet'; do
        rm -rf copy
        esdb-init copy
        ESDB_STORE=copy from-parquet
        assert_equal "$(contents -S copy)" "$(contents)"
    done
}

@test "the file has the columns and types of 1.3, and continues its import" {
    released_recipes
    esdb-init copy
    events 3 a | esdb-append -q
    "$OLD/to-parquet"
    duckdb -csv -c "DESCRIBE 'events.parquet'" >old
    ESDB_STORE=copy "$OLD/from-parquet"
    events 3 a 3 | esdb-append -q
    to-parquet
    duckdb -csv -c "DESCRIBE 'events.parquet'" | diff old -
    ESDB_STORE=copy from-parquet
    assert_equal "$(contents -S copy)" "$(contents)"
}

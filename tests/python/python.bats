#!/usr/bin/env bats
# The Python package: its declarations, its behaviour (test_*.py), its wheel and its pages.
# shellcheck disable=SC2030,SC2031,SC2154 # a function uses the variables that run_split sets
load ../lib/load
load ../lib/pages

PATH=$BATS_TEST_DIRNAME/bin:$PATH

pytest() {
    PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 python3 -m pytest -q -rfEs --capture=sys -p pytest_libesdb -p no:cacheprovider \
        -W error::pytest.PytestUnraisableExceptionWarning --basetemp "$PWD/pytest" "$BATS_TEST_DIRNAME/$1" >report || { cat report; return 1; }
    sed -n 's/^SKIPPED /# skipped: /p' report >&3
}

# bats test_tags=quick
@test "the package declares structures, constants and functions as esdb.h does" {
    CCACHE_DISABLE=1 gcc -fsyntax-only -aux-info prototypes -x c "$REPO/libcore/esdb.h"
    python3 "$BATS_TEST_DIRNAME/declarations.py" prototypes >declarations.c
    [ "$(lines_of declarations.c)" -gt 400 ]
    gcc -fsyntax-only -I "$REPO/libcore" declarations.c
}

@test "the operations of a store" { pytest test_store.py; }
@test "threads, signals and forks" { pytest test_sharing.py; }
@test "doubtful answers cause an error or a warning" { pytest test_doubtful_answers.py; }
@test "warnings have names, and can be accepted or refused" { pytest test_warnings.py; }
@test "queries, conditions and removed events" { pytest test_queries.py; }
@test "reads include archived events" { pytest test_archives.py; }
@test "an aggregate is loaded whole or not at all" { pytest test_aggregates.py; }
@test "a read model continues at its bookmark, and is rebuilt whole or not at all" { pytest test_read_models.py; }
@test "a number is not rounded silently" { pytest test_numbers.py; }
@test "no event is skipped under signals, time-outs and cancellations" { pytest test_interruptions.py; }
@test "collecting a closed reader cannot swallow Ctrl-C" { pytest test_collecting.py; }
@test "200 threads work with 1,024 open files" { pytest test_many_threads.py; }
@test "docs/building/python.md runs and prints what it shows" { run_page docs/building/python.md; }
@test "docs/learning/example.md runs and prints what it shows" { run_page docs/learning/example.md; }
@test "docs/building/state.md runs and prints what it shows" { run_page docs/building/state.md; }

# stops_after_restore PAGE PROGRAM [ARGUMENT]: the read model follows a restore that undoes none of its events, and no other.
stops_after_restore() {
    place() { esdb-append -q -t OrderPlaced -d total=1 -d cents=1 "order-$1"; }
    restore() { rm -rf shop && esdb-backup restore -q copy shop; }
    sed -n "/^cat >$2/,/^END/p" "$REPO/$1" | sh
    new_store shop
    place 1
    esdb-backup -q --copy copy
    python3 "${@:2}"
    restore
    place 2
    python3 "${@:2}" >rows
    assert_equal "$(grep -o 'order-.' rows | xargs)" 'order-1 order-2'
    restore
    run -1 python3 "${@:2}"
    assert_output --partial OtherHistory
    for n in 3 4 5 6; do place $n; done
    run -1 python3 "${@:2}"
    assert_output --partial OtherHistory
}

@test "the table of state.md notices a restore" { stops_after_restore docs/building/state.md project.py; }
@test "the report of example.md notices a restore" { stops_after_restore docs/learning/example.md shop.py report; }

# catches_up PAGE DATABASE PROGRAM [ARGUMENT]: with a database that was put back or lost, and a stream that is used again.
catches_up() {
    place() { esdb-append -q -t OrderPlaced -d "total=$2" -d "cents=$2" "order-$1"; }
    totals() { python3 "$@" | sed -E 's/.*order-.[^0-9]*([0-9]).*/\1/' | xargs; }
    sed -n "/^cat >$3/,/^END/p" "$REPO/$1" | sh
    new_store shop
    place 1 5
    assert_equal "$(totals "${@:3}")" 5
    cp "$2" older.db
    place 2 6
    assert_equal "$(totals "${@:3}")" '5 6'
    cp older.db "$2"
    place 3 7
    assert_equal "$(totals "${@:3}")" '5 6 7'
    rm "$2"
    assert_equal "$(totals "${@:3}")" '5 6 7'
    esdb-stream delete order-1
    place 1 4
    assert_equal "$(totals "${@:3}")" '4 6 7'
}

@test "the table of state.md catches up" { catches_up docs/building/state.md shop.db project.py; }
@test "the report of example.md catches up" { catches_up docs/learning/example.md report.db shop.py report; }

# knows_of_deletions PAGE DATABASE PROGRAM [ARGUMENT]: asks for a rebuild only if its database has missed a permanent deletion.
knows_of_deletions() {
    place() { esdb-append -q -t OrderPlaced -d total=1 -d cents=1 "$1"; }
    delete() { esdb-stream delete --hard "--confirm=$1" "$1"; }
    scavenge() { esdb-scavenge -q --no-require-snapshot; }
    shows() {
        run_split python3 "${program[@]}"
        assert_equal "$status $(grep -o 'order-.' <<<"$output" | xargs) $stderr" "0 $1 "
    }
    local program=("${@:3}") name
    sed -n "/^cat >$3/,/^END/p" "$REPO/$1" | sh
    new_store shop
    for name in order-1 order-2 order-3 user-1; do place $name; done
    shows 'order-1 order-2 order-3'
    cp "$2" older.db
    delete user-1
    shows 'order-1 order-2 order-3'
    scavenge
    shows 'order-1 order-2 order-3'
    place order-4
    delete order-4
    delete order-3
    scavenge
    shows 'order-1 order-2'
    scavenge
    shows 'order-1 order-2'
    cp older.db "$2"
    run -1 python3 "${program[@]}"
    assert_output --regexp 'Incomplete.*rebuild the read model'
    rm "$2"
    shows 'order-1 order-2'
    shows 'order-1 order-2'
}

@test "the table of state.md knows when it must be rebuilt" { knows_of_deletions docs/building/state.md shop.db project.py; }
@test "the report of example.md knows when it must be rebuilt" { knows_of_deletions docs/learning/example.md report.db shop.py report; }

@test "forget of example.md erases an address that is archived or deleted, and says when there is none" {
    addresses() { python3 shop.py report | cut -d '|' -f 3 | xargs; }
    sed -n '/^cat >shop.py/,/^END/p' "$REPO/docs/learning/example.md" | sh
    new_store shop
    mkdir cold
    for n in 1 2 3 4; do
        python3 shop.py place order-$n Elm$n 100
        python3 shop.py pay order-$n
    done
    assert_equal "$(addresses)" 'Elm1 Elm2 Elm3 Elm4'
    esdb-stream set --max-count 1 --archive order-1
    esdb-stream set --max-count 1 "--archive=$PWD/cold" order-2
    esdb-scavenge -q
    python3 shop.py ship
    esdb-stream delete order-3
    for n in 1 2 3; do python3 shop.py forget order-$n; done
    esdb-stream undelete order-3
    assert_equal "$(esdb-read --all --with-archive -t AddressGiven -R --jq .data.address)" Elm4
    assert_equal "$(addresses)" 'None None None Elm4'
    run -1 python3 shop.py forget order-5
    assert_output 'the store has no address for order-5'
}

@test "the table of state.md goes on with a filter after retention, and is rebuilt from the archives" {
    sed -n '/^cat >project.py/,/^END/p' "$REPO/docs/building/state.md" | sed 's/Query("order-\*"/&, types="OrderPlaced"/' | sh
    sed -i '/^print/i\        with db: db.execute("UPDATE progress SET bookmark = ?", (events.bookmark,))' project.py
    new_store shop
    for n in 1 2; do esdb-append -q -t OrderPlaced -d total=$n order-$n; done
    for _ in 1 2 3; do esdb-append -q -t Scanned --no-data order-2; done
    python3 project.py >before
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot order-2
    for _ in continued rebuilt; do
        run -0 python3 project.py
        assert_output "$(cat before)"
        rm shop.db
    done
}

@test "the wheel runs the example in a new virtual environment, and says what to install if the library is missing or old" {
    skip_if_variant
    local library out=$PWD version
    version=$(sed -n 's/^#define ESDB_VERSION "\(.*\)"/\1/p' "$REPO/libcore/esdb.h")
    (cd "$REPO" && BUILD=$BUILD_DIR VERSION=$version OUT=$out SOURCE_DATE_EPOCH=1700000000 packaging/wheel)
    /usr/bin/python3 -m venv --without-pip --system-site-packages venv
    venv/bin/python -m zipfile -e libesdb-*.whl venv/lib/python3*/site-packages
    assert_exists venv/lib/python3*/site-packages/libesdb/py.typed
    echo 'def test_empty(esdb_store): assert esdb_store.load("s") == ([], -1)' >test_fixture.py
    ESDB_LIBRARY=$BUILD_DIR/libesdb.so.0 venv/bin/python -m pytest -q --basetemp pytest test_fixture.py
    PATH=$PWD/venv/bin:$PATH PYTHONPATH="" ESDB_LIBRARY=$BUILD_DIR/libesdb.so.0 run_page docs/learning/example.md
    for library in ./missing.so libm.so.6; do
        ESDB_LIBRARY=$library run -1 venv/bin/python -c 'import libesdb'
        assert_line --regexp '^ImportError: .*install the Debian packages libesdb0 and esdb'
    done
}

#!/usr/bin/env bats
# esdb-append --cursor: sources that continue by themselves.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

# rows FIRST LAST
rows() {
    seq "$1" "$2" | sed 's/.*/{"id":&,"row":&}/'
}

import() {
    esdb-append -q --resume db --cursor .id --map data=.row -t Row "$@" rows
}

saved() {
    esdb-append --resume db --print-cursor
}

# killed_at_sync FIRST LAST: leaves a whole frame that no reader sees.
killed_at_sync() {
    strace -o /dev/null true || skip 'strace cannot trace here'
    rows "$1" "$2" >in
    run strace -f -o /dev/null -e trace=fdatasync -e inject=fdatasync:signal=KILL \
        esdb-append -q --resume db --cursor .id --map data=.row -t Row rows <in
    assert_failure 137
    assert_equal "$(esdb-read rows --count)" $(($1 - 1))
}

# bats test_tags=quick
@test "the cursor is that of the last event, and an idle run prints and writes nothing" {
    assert_empty_stdout saved
    rows 1 5 | import --after '' --batch 2
    assert_equal "$(saved)" 5
    rows 6 7 | import --after 5
    assert_equal "$(esdb-read rows --output data | xargs)" '1 2 3 4 5 6 7'
    before=$(esdb-read --all --system --count)
    assert_empty_stdout import --after 7 < <(:)
    assert_equal "$(esdb-read --all --system --count)" "$before"
}

# bats test_tags=quick
@test "cursors come from events, JSON lines, arrays and rows, and are printed as text" {
    echo '{ "event_type": "A", "metadata": { "at": "s=\"\u00e9\\" } }' | esdb-append -q --resume a --cursor .metadata.at s
    echo '{"at": 18446744073709551617}' | esdb-append -q --resume b --cursor .at --lines --content-type application/json -t A s
    echo '[{"at":"x"},{"at":"y"}]' | esdb-append -q --resume c --cursor .at --map event_id=.at -t A s
    printf 'n,at\n1,007\n2,00' | esdb-append -q --resume d --cursor .at --csv -t A s
    for name in a b c d; do esdb-append --resume $name --print-cursor; done >got
    assert_equal "$(cat got)" $'s="é\\\n18446744073709551617\ny\n007'
}

# bats test_tags=quick
@test "each partition keeps its cursor, also through runs that do not have it" {
    printf '{"p":%s,"id":%s,"row":0}\n' 0 10 1 3 0 11 | import --cursor-per .p
    printf '{"p":%s,"id":%s,"row":0}\n' '"x y"' 1 1 4 | import --cursor-per .p --after "$(saved)"
    assert_equal "$(saved)" $'0\t11\n1\t4\nx y\t1'
    run_split import --cursor-per .row < <(rows 0 1023)
    assert_failure 8
    assert_regex "$stderr" 'line 1024, byte 1: --cursor-per: an import can have at most 1024 partitions'
}

# bats test_tags=quick
@test "the cursor does not pass an invalid event" {
    for bad in '{"row":3}' '{"id":2,"row":3}' '{"id":[3],"row":3}' '{"id":"a\nb","row":3}' '{"id":"","row":3}' '{"id":3,"row":3,"t":""}'; do
        run_split import --map event_type=.t < <(rows 1 2; echo "$bad"; rows 4 4)
        assert_failure 8
        assert_regex "$stderr" 'line 3, byte 1: .*continue after the cursor that --resume db --print-cursor prints'
        assert_equal "$(saved)" 2
    done
}

@test "of two importers with one name, only one succeeds" {
    mkfifo pipe
    import 2>said <pipe 3>&- &
    slow=$!
    exec 7>pipe
    rows 1 1 >&7
    wait_for 60 esdb-read rows --exit-status
    rows 2 3 | import --after 1
    rows 2 3 >&7
    exec 7>&-
    result=0
    wait $slow || result=$?
    assert_equal $result 3
    assert_file_contains said 'another import with this name is running'
    run_split import --after 1 < <(rows 2 3)
    assert_failure 3
    assert_equal "$(esdb-read rows --output data | xargs)" '1 2 3'
}

@test "--print-cursor and --consistent include what a killed importer has left" {
    rows 1 2 | import
    killed_at_sync 3 5
    assert_equal "$(saved)" 5
    killed_at_sync 6 7
    assert_equal "$(esdb-read rows --consistent --count)" 7
}

@test "a user who may not write is told of what a killed importer has left" {
    needs_root
    rows 1 2 | import
    killed_at_sync 3 5
    open_to_others
    chmod -R a+rX "$ESDB_STORE"
    run_split as_nobody esdb-append --resume db --print-cursor --timeout 50ms
    assert_failure 6
    assert_output ''
    esdb-read rows --consistent --count
    assert_equal "$(as_nobody esdb-append --resume db --print-cursor)" 5
}

# bats test_tags=quick
@test "a name belongs to one kind of import, and options that would be ignored are refused" {
    rows 1 1 | import
    echo a | esdb-append -q --lines -t A --resume bytes s
    while read -r expected options; do
        # shellcheck disable=SC2086
        run_split esdb-append $options < <(rows 2 2)
        assert_equal "$status $options" "$expected $options"
    done <<'END'
9 --resume db --map data=.row -t Row rows
9 --resume db --cursor .id --map data=.row -t Row other
9 --resume db --cursor .id --cursor-per .row --map data=.row -t Row rows
9 --resume bytes --print-cursor
2 --cursor .id
2 --resume x --cursor id
2 --resume x --after 1
2 --resume x --cursor-per .p
2 --resume x --cursor .id --lines -t A s
2 --print-cursor
2 --print-cursor --resume db --csv
END
    assert_equal "$(esdb-read --all --count)" 2
}

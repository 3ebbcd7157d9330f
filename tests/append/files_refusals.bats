#!/usr/bin/env bats
# esdb-append --files refuses what it would double or drop, says how to go on, and imports the other files.
# shellcheck disable=SC2154 # variables of the library
load ../lib/load
load ../lib/log_files
load ../lib/observe

setup() {
    esdb_setup
    new_store
}

teardown() {
    stop_background
}

import_rows() {
    esdb-append -q --csv -t Row --resume rows "$@" rows
}

rows_are() {
    [ "$(esdb-read rows --count)" = "$1" ]
}

# An editor has saved the old rotation, which is refused from now on.
edit_old_file() {
    aged '3 hours' "it's/app.log-20240305" one secret three
    aged '2 hours' "it's/app.log" four
    import "it's/*"
    sed -i s/secret/x/ "it's/app.log-20240305"
}

# bats test_tags=quick
@test "each run refuses an edited file, also once it is compressed, and imports the others" {
    edit_old_file
    echo five >>"it's/app.log"
    run -9 import "it's/*"
    assert_line --regexp 'app.log-20240305 is refused.*\[file-identity\]$'
    assert_output --partial 'add --no-warn file-identity'
    gzip "it's/app.log-20240305"
    run -9 import "it's/*"
    assert_line --regexp 'app.log-20240305.gz is refused'
    has one secret three four five
    import "it's/*" --dry-run | jq_true -s 'map(.action) | sort == ["done", "refused"]'
    run_advice --reimport
    assert_silent import "it's/*"
    has one secret three four five one x three
}

@test "after the advised --mark-read, later lines and successors are imported" {
    aged '3 hours' app.log one secret three
    import 'app.log*'
    sed -i s/secret/x/ app.log
    run -9 import 'app.log*'
    printf 'skipped\nfo' >>app.log
    (unset ESDB_STORE && run_advice --mark-read)
    echo ur >>app.log
    mv app.log app.log.1
    echo five >app.log
    assert_silent import 'app.log*'
    has one secret three four five
}

@test "an edit that keeps a backup is refused, but a log that is rotated to such a name goes on" {
    seq -f 'line %g' 100 >app.log
    import 'app.log*'
    mv app.log app.log.bak
    seq -f 'line %g' 101 200 >app.log
    assert_silent import 'app.log*'
    sed -i.orig s/107/x/ app.log
    run -9 import 'app.log*'
    assert_line --regexp ' app.log is refused'
    run_advice --mark-read
    echo 'line 201' >>app.log
    assert_silent import 'app.log*'
    local lines_of_log
    mapfile -t lines_of_log < <(seq -f 'line %g' 201)
    has "${lines_of_log[@]}"
}

@test "a new log with the same banner is imported while an edited one is refused" {
    aged '2 hours' a.log Server 2.1 secret
    import '*.log'
    sed -i s/secret/x/ a.log
    aged '1 hour' b.log Server 2.1 b
    run -9 import '*.log'
    has Server 2.1 secret Server 2.1 b
}

@test "a short copy of a log that goes on is not stored twice" {
    aged '1 hour' app.log a b
    import 'app.log*'
    cp app.log app.log.1
    echo c >>app.log
    run -9 import 'app.log*'
    has a b
}

@test "a command releases only the file that it names, and says if that is not refused" {
    aged '1 hour' a.log a1 a2
    aged '1 hour' b.log b1 b2
    import '*.log' --finished
    gzip a.log b.log
    run -9 import '*.gz' --finished --reimport "$PWD/b.log.gz"
    has a1 a2 b1 b2 b1 b2
    run -0 import '*.gz' --finished --mark-read a.log.gz
    assert_output 'esdb-append: a.log.gz is marked as read: the import passes over its first 6 bytes, up to line 2'
    run -4 import '*.gz' --finished --reimport a.log.gz
    run -2 import '*.gz' --finished --mark-read a.log.gz --follow
    has a1 a2 b1 b2 b1 b2
}

@test "a finished table that has changed is released by the same commands" {
    aged '1 hour' a.csv id,n 1,10 2,20
    import_rows --finished --files a.csv
    sed -i s/10/11/ a.csv
    run -9 import_rows --finished --files a.csv --no-warn file-identity
    run_advice --mark-read
    echo 3,30 >>a.csv
    assert_silent import_rows --finished --files a.csv
    rows_are 3
    sed -i s/11/12/ a.csv
    run -9 import_rows --finished --files a.csv
    run_advice --reimport
    rows_are 6
}

@test "a refused file that disappears is reported once" {
    edit_old_file
    run -9 import "it's/*"
    rm "it's/app.log-20240305"
    run -9 import "it's/*"
    assert_output --partial 'none of its text was imported'
    assert_silent import "it's/*"
}

@test "esdb-doctor lists a refused file, with a command that works in any directory" {
    edit_old_file
    run -9 import "it's/*"
    run esdb-doctor --json
    command=$(jq -r 'select(.check == "imports" and (.text | test("app.log-20240305"))).command' <<<"$output")
    (cd / && bash -c "$command")
    run esdb-doctor --json
    refute_output --partial app.log-20240305
    assert_silent import "it's/*"
    has one secret three four
}

@test "--follow reports a refusal once, goes on, and learns of the release" {
    edit_old_file
    background esdb-append -q --lines -t Line --resume app --files "it's/*" --follow app 2>err
    wait_for 30 grep -q -e --mark-read err
    echo five >>"it's/app.log"
    wait_for 30 has one secret three four five
    output=$(<err)
    # The command commits twice, and would lose against a follower that wrote in between. The append waits until that has unlocked.
    esdb-append -q -t Other --no-data other
    freeze "$job"
    run_advice --mark-read
    kill -CONT "$job"
    echo late >>"it's/app.log-20240305"
    wait_for 30 has one secret three four five late
    assert_equal "$(grep -c 'is refused' err)" 1
}

@test "a table that cannot be read, or that --strict doubts, does not keep the others waiting" {
    printf 'a,b\r1,2\r' >1.csv
    printf 'n,m\n1,1\nx,1\n' >2.csv
    printf 'n,m\n2,2\n' >3.csv
    run -8 import_rows --strict --files '*.csv'
    assert_line --partial '2.csv is refused'
    rows_are 1
    background esdb-append -q --csv -t Row --resume rows --strict --files '*.csv' --follow rows 2>err
    for n in 2 3; do
        echo 3,3 >>3.csv
        wait_for 30 rows_are "$n"
    done
    assert_equal "$(grep -c '\[input-format\]' err)" 1
    stop_background
    run -8 import_rows --files '*.csv'
    rows_are 5
}

@test "a table without a header, or with an unclear number, does not keep the others waiting" {
    printf '1,Ann\n2,Bob\n' >1.csv
    printf 'id;total\n1;1.250\n' >2.csv
    printf 'id,name\n3,Cy\n' >3.csv
    run ! import_rows --finished --files '*.csv'
    assert_output --regexp '1\.csv.*2\.csv'
    rows_are 1
    background esdb-append -q --csv -t Row --resume rows --files '*.csv' --follow rows 2>err
    for n in 2 3; do
        echo 4,Di >>3.csv
        wait_for 30 rows_are "$n"
    done
    assert_equal "$(sort err | uniq -d)" ''
}

@test "a file that is refused after some of its frames is continued from there" {
    { echo n,m && seq -f '%g,1' 50000 && echo x,1; } >1.csv
    printf 'n,m\n2,2\n' >2.csv
    run -9 import_rows --strict --finished --batch 1000 --files '*.csv'
    assert_equal "$(esdb-read rows --select '.data.m == 2' --count)" 1
    run -0 import_rows --finished --files '*.csv'
    rows_are 50002
}

@test "each run fails for a last row without a line feed, until --finished imports it" {
    printf 'id,name\n1,Ann\n2,Bob' >a.csv
    touch -d '2 hours ago' a.csv
    aged '1 hour' b.csv id,name 3,Cy
    for _ in 1 2; do
        run -9 import_rows --files '*.csv'
        assert_line --regexp 'a\.csv.*--finished \[incomplete-line\]$'
        rows_are 2
    done
    assert_silent import_rows --files '*.csv' --no-warn incomplete-line
    assert_silent import_rows --files '*.csv' --finished
    rows_are 3
}

@test "the same holds for a file on standard input" {
    printf 'id,name\n1,Ann\n2,Bob' >a.csv
    touch -d '2 hours ago' a.csv
    for _ in 1 2; do
        run -9 import_rows <a.csv
        assert_line --regexp '--finished \[incomplete-line\]$'
        rows_are 1
    done
    echo >>a.csv
    assert_silent import_rows <a.csv
    rows_are 2
}

@test "a log, or a table that was growing when it was first seen, may rest within a line for hours" {
    printf 'a\nb' >app.log
    touch -d '20 hours ago' app.log
    assert_silent import app.log
    run -0 esdb-append -q --lines -t Line --resume input input <app.log
    printf 'id,name\n1,Ann\n2,B' >a.csv
    assert_silent import_rows --files a.csv
    touch -d '2 hours ago' a.csv
    assert_silent import_rows --files a.csv
    touch -d '25 hours ago' app.log
    run -9 import app.log
    run -9 esdb-append -q --lines -t Line --resume input input <app.log
}

@test "a short file that is named as a copy is refused if it has no text of its own" {
    aged '1 hour' app.log a b c
    import 'app*'
    cp app.log app.log.save
    cp app.log 'app (1).log'
    echo d >>app.log
    aged '1 minute' app.log.err a b failed
    run -9 import 'app*'
    assert_line --partial 'app.log.save is refused'
    assert_line --partial 'app (1).log is refused'
    has a b c a b failed d
}

@test "the advised command gives an option to one table, and leaves the others as they are" {
    printf 'name,n\na,1.125\n' >1.csv
    printf 'name;n\nb;1.250\n' >'2[a].csv'
    printf 'Report\nJanuary\nname,n\nc,3\nd,4\n' >3.csv
    run ! import_rows --files '*.csv'
    mapfile -t commands < <(sed -n 's/.*add it to this command: //p' <<<"$output" | sort)
    printf 'name,n\ne,5.125\n' >4.csv
    assert_silent bash -c "$(printf '%s\n' "${commands[@]}" | grep '2.*]\.csv') --decimal-mark ,"
    assert_silent bash -c "$(printf '%s\n' "${commands[@]}" | grep '=3\.csv') --header-line 3"
    assert_silent import_rows --files '*.csv'
    assert_equal "$(esdb-read rows --jq .data.n | paste -sd ' ')" '1.125 1250 3 4 5.125'
}

@test "an overdue line of a log that rotates gets no advice to use --finished" {
    aged '3 days' app.log.1 a
    printf 'b\nc' >app.log
    touch -d '2 days ago' app.log
    run -9 import 'app.log*'
    assert_output --partial 'echo >>app.log'
    refute_output --partial --finished
}

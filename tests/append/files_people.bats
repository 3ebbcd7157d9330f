#!/usr/bin/env bats
# esdb-append --files after people have moved, corrected or renamed something. tests/rotators simulates more of that.
# shellcheck disable=SC2119,SC2120,SC2154 # optional arguments; variables of the library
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

import_tables() {
    esdb-append -q --csv -t Row --resume rows --files 'in/*' "$@" rows
}

# streams_of PATTERN TEMPLATE: imports into the streams that the template names, and prints that of each line.
streams_of() {
    esdb-append -q --lines -t Line --resume app --files "$1" --map "stream_id=$2"
    esdb-read --all --fields stream_id | jq -r .stream_id | paste -sd ' '
}

# is_changed_since_write FILE: changes its mode, which within one tick of the clock leaves no trace.
is_changed_since_write() {
    chmod a+r "$1"
    [ "$(stat -c %z "$1")" != "$(stat -c %y "$1")" ]
}

@test "a pattern may be spelled in another way, from another directory" {
    aged '1 hour' logs/app.log a
    import 'logs/*'
    rm logs/app.log
    aged '1 minute' logs/app.log A
    (cd logs && run -9 import "$PWD/*" && assert_output --partial "$PWD/app.log was replaced")
    cp logs/app.log new && echo b >>new && mv new logs/app.log
    assert_silent import './logs/*'
    has a A b
}

@test "a short log is followed into an archive, and to another disk" {
    aged '1 day' logs/app-2024-03-05.log a
    aged '1 hour' logs/web.log b
    import 'logs/**'
    echo c >>logs/app-2024-03-05.log
    mkdir logs/sorted
    gzip logs/app-2024-03-05.log
    mv logs/*.gz logs/sorted
    assert_silent import 'logs/**'
    echo d >>logs/web.log
    touch -d '1 minute ago' logs/web.log
    cp -a logs disk && rm -r logs
    assert_silent import 'disk/**'
    has a b c d
}

@test "a day that was sorted into a folder before its import keeps its place, and its last line" {
    mkdir -p logs/2024/03
    printf 'a\nb' >logs/2024/03/app-2024-03-05.log
    touch -d '1 hour ago' logs/2024/03/*
    aged '1 minute' logs/app-2024-03-06.log c
    assert_silent import 'logs/**'
    has a b c
}

@test "a pattern that names the folder of each day imports equal logs in silence" {
    for day in 1 2 3; do
        rm -rf "2024-03-0$((day - 2))"
        aged "$((4 - day)) days" "2024-03-0$day/job.log" finished
        assert_silent import "2024-03-0$day/*"
    done
    has finished finished finished
}

@test "a copy whose date follows the name without a separator is continued" {
    aged '1 hour' app.log a
    import 'app.log*'
    echo b >>app.log
    cp app.log app.log20240305
    echo c >app.log
    assert_silent import 'app.log*'
    has a b c
}

@test "a copy whose date follows a digit of the name is not taken for another log in silence" {
    aged '1 hour' web1.log a
    import 'web1*'
    cp web1.log web120240305.log
    echo b >>web1.log
    run -0 import 'web1*'
    assert_output --regexp 'web120240305\.log .* copy of web1\.log.*\[file-identity\]$'
}

@test "removing the invalid row continues the import" {
    aged '1 hour' in/sales.csv id,total 1,10 'page 1' 2,20
    run -8 import_tables
    sed -i /^page/d in/sales.csv
    assert_silent import_tables
    assert_equal "$(esdb-read rows --count)" 2
}

@test "a corrected table of an earlier day is refused" {
    aged '2 days' in/sales-2024-03-01.csv id,total 1,10 2,20
    aged '1 day' in/sales-2024-03-02.csv id,total 3,10
    import_tables
    sed -i s/1,10/1,11/ in/sales-2024-03-01.csv
    run -9 import_tables
    assert_output --regexp 'in/sales-2024-03-01\.csv has changed.*\[file-identity\]'
    assert_equal "$(esdb-read rows --count)" 3
    run_advice --reimport
    assert_equal "$(esdb-read rows --count)" 5
    assert_silent import_tables
}

@test "a file that begins like one that has just gone is refused, unless only a header is alike" {
    aged '1 day' in/north.csv id,total 1,10 2,20
    import_tables
    rm in/north.csv
    aged '1 hour' in/south.csv id,total 3,10 4,20
    assert_silent import_tables
    rm in/south.csv
    aged '1 minute' in/west.csv id,total 3,10 4,21
    run -9 import_tables
    assert_output --regexp 'in/west\.csv .* in/south\.csv.*\[file-identity\]'
}

@test "an unchanged table with another date is imported in silence" {
    mkdir in
    for day in 1 2; do
        rm -f in/*
        { echo article,count && seq -f '%g,5' 1000; } | gzip >"in/stock-2024-03-0$day.csv.gz"
        touch -d "2024-03-0$day" in/*
        assert_silent import_tables
    done
    assert_equal "$(esdb-read rows --count)" 2000
}

@test "the last row of a table that has rested without a line feed is reported, also with -q" {
    mkdir in
    printf 'id\n1\n2' >in/north.csv
    touch -d '2 minutes ago' in/north.csv
    run -9 import_tables
    assert_output --regexp 'in/north\.csv: .*--finished'
    assert_silent import_tables --finished
    assert_equal "$(esdb-read rows --count)" 2
}

@test "a pattern is reported until it has matched once" {
    aged '1 hour' old/a.log a
    run -0 import 'old/*' --files 'new/*'
    assert_output 'esdb-append: warning: no file has ever matched new/* [doubtful-argument]'
    aged '1 hour' new/b.log b
    assert_silent import 'old/*' --files 'new/*'
    mv new/b.log old/
    import 'old/*' --files 'new/*'
    assert_silent import 'old/*' --files 'new/*'
}

@test "a service with history in its name, and numbered workers, keep their own names" {
    aged '4 hours' logs/order-history/app-2024-03-05.log listed
    aged '3 hours' logs/billing/app.log billed
    aged '2 hours' logs/log-archive/app.log.1 archived
    echo started >logs/billing/worker.1.log
    wait_for 60 is_changed_since_write logs/billing/worker.1.log
    assert_equal "$(streams_of 'logs/*/*' '{file.folder}/{file.name}')" \
        'order-history/app-2024-03-05.log billing/app.log billing/app.log billing/worker.1.log'
}

@test "the archive of one host does not join the log of another" {
    aged '2 hours' logs/db/old/app.log.1 stored
    aged '1 hour' logs/web/app.log served
    assert_equal "$(streams_of 'logs/**' '{file.path}')" 'logs/db/old/app.log logs/web/app.log'
}

@test "a link to the latest folder does not name its files" {
    aged '1 hour' logs/run-1/job.log finished
    ln -s run-1 logs/latest
    assert_equal "$(streams_of 'logs/*/*' '{file.folder}')" run-1
}

@test "one odd byte among text in UTF-8 gets no advice that would garble that text" {
    printf '{"path":"/caf\xc3\xa9"}\n{"path":"/caf\xe9"}\n{"path":"/last"}\n' >access.json
    run -8 esdb-append -q --map data=.path -t Request --resume app --files access.json app
    assert_output --partial 'leave this event out with --on-error=skip'
    refute_output --partial --encoding
    run -8 esdb-append -q --map data=.path -t Request --resume app --files access.json --on-error=skip app
    has '"/café"' '"/last"'
    run -8 esdb-append -q --csv -t Row rows < <(printf 'name\ncaf\xc3\xa9\ncaf\xe9\n')
    assert_output --partial 'the row is not UTF-8, although other text here is'
}

@test "a log in CSV that grows and rests within a row is imported in silence" {
    aged '1 hour' in/log.csv id,total 1,10
    import_tables
    printf '2,20\n3,' >>in/log.csv
    touch -d '2 minutes ago' in/log.csv
    assert_silent import_tables
    assert_equal "$(esdb-read rows --count)" 2
}

@test "a pattern that ends with two stars continues a path that was spelled with two dots" {
    aged '1 hour' logs/app.log a
    import 'logs/../logs/*'
    gzip <logs/app.log >logs/app.log.1.gz
    echo b >logs/new && mv logs/new logs/app.log
    assert_silent import 'logs/**'
    has a b
}

@test "a log that was replaced before its tree moved is reported" {
    aged '2 hours' logs/app.log a
    aged '1 hour' logs/web.log b
    import 'logs/*'
    rm logs/app.log
    aged '1 minute' logs/app.log c
    cp -a logs disk && rm -r logs
    run -9 import 'disk/*'
    assert_output --partial 'logs/app.log was replaced'
    assert_silent import 'disk/*'
    has a b c
}

@test "the log of another run, under another pattern, replaces nothing" {
    aged '2 hours' first/job.log a
    import 'first/*'
    rm -r first
    aged '1 hour' second/job.log b
    assert_silent import 'second/*'
    has a b
}

@test "a log without a whole line yet is followed into a compressed file in another folder" {
    mkdir -p logs/archive
    printf a >logs/app-2024-03-05.log
    touch -d '1 hour ago' logs/app-2024-03-05.log
    import 'logs/**'
    echo b >>logs/app-2024-03-05.log
    gzip -c logs/app-2024-03-05.log >logs/archive/app-2024-03-05.log.gz
    rm logs/app-2024-03-05.log
    assert_silent import 'logs/**'
    has ab
}

@test "a log whose first line was corrected in place before its rotation is refused" {
    need_birth_times
    aged '3 hours' logs/app.log.1 a b
    aged '2 hours' logs/app.log c
    import 'logs/*'
    aged '3 hours' logs/app.log.1 A b
    mv logs/app.log.1 logs/app.log.2
    mv logs/app.log logs/app.log.1
    aged '1 hour' logs/app.log d
    run -9 import 'logs/*'
    assert_output --regexp 'logs/app\.log\.2 has changed.*\[file-identity\]'
    run_advice --mark-read
    assert_silent import 'logs/*'
}

@test "a short copy of a log that rsync has fetched without times gets a warning" {
    need_birth_times
    mkdir logs
    echo a >logs/app.1.log
    wait_for 60 is_changed_since_write logs/app.1.log
    printf 'a\nb\n' >logs/app.log
    wait_for 60 is_changed_since_write logs/app.log
    run -0 import 'logs/*'
    assert_output --regexp 'logs/app\.log is imported as a file of its own; if it is a copy of logs/app\.1\.log'
}

@test "a log that was missing for one run is reported as replaced while the new one is still empty" {
    need_birth_times
    aged '2 hours' logs/app.log a
    aged '1 hour' logs/web.log b
    import 'logs/*'
    rm logs/app.log
    assert_silent import 'logs/*'
    sleep 0.1 # sleep: the clock of the file system may be a tick behind
    touch logs/app.log
    run -9 import 'logs/*'
    assert_output --partial 'logs/app.log was replaced'
}

@test "--follow goes on after a line in the middle of its log was corrected in place" {
    seq 3000 >app.log
    background esdb-append -q --lines -t Line --resume app --files app.log --follow app 2>err
    wait_for 30 has {1..3000}
    printf 9 | dd of=app.log bs=1 seek="$(seq 1499 | wc -c)" conv=notrunc status=none
    wait_for 30 grep -q -e --mark-read err
    assert grep -q 'app.log has changed' err
    output=$(<err)
    run_advice --mark-read
    echo 3001 >>app.log
    wait_for 30 has {1..3001}
}

#!/usr/bin/env bats
# esdb-append --files: half lines, bytes that are no text, and neighbours. tests/rotators simulates whole rotations.
# shellcheck disable=SC2016,SC2154 # names of system streams; variables of the library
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
    esdb-append -q --csv -t Row --resume rows --files '*.csv' "$@" rows
}

@test "a half line waits beside a log whose name differs in a number" {
    printf 'first\nsecond li' >web1.log
    touch -d '30 seconds ago' web1.log
    echo other >web2.log
    assert_silent import '*.log'
    echo ne >>web1.log
    assert_silent import '*.log'
    has first other 'second line'
}

@test "a half line waits in a numbered file that is the newest of its log" {
    aged '3 hours' access.log old
    printf 'whole\nGET /ca' >access.log.1
    touch -d '30 seconds ago' access.log.1
    assert_silent import 'access.log*'
    echo 'rt 200' >>access.log.1
    assert_silent import 'access.log*'
    has old whole 'GET /cart 200'
}

@test "a line that goes on after it was imported is reported once" {
    printf 'a\nhal' >app.log.1
    touch -d '1 hour ago' app.log.1
    echo b >app.log
    assert_silent import 'app.log*'
    has a hal b
    echo f >>app.log.1
    run -9 import 'app.log*'
    assert_output --regexp '^esdb-append: app\.log\.1.*line'
    assert_silent import 'app.log*'
    has a hal b f
}

# fills_reserved_space ENCODING FIRST: the file keeps its size while its text grows.
fills_reserved_space() {
    printf '%b' "$2" 'one\ntwo\n' | iconv -f UTF-8 -t "$1" >mapped.log
    truncate -s 32M mapped.log
    touch -d '1 minute ago' mapped.log
    echo other >plain.log
    assert_silent import '*.log'
    has one two other
    printf '%b' "$2" 'one\ntwo\nthree\n' | iconv -f UTF-8 -t "$1" | dd of=mapped.log conv=notrunc status=none
    assert_silent import '*.log'
    has one two other three
}

@test "NUL bytes that a logger has reserved are skipped, and text that fills them is imported" {
    fills_reserved_space UTF-8 ''
}

@test "reserved NUL bytes do not take the last byte of a line feed in UTF-16" {
    fills_reserved_space UTF-16LE '\xef\xbb\xbf'
}

@test "reserved NUL bytes do not take the last bytes of a line feed in UTF-32" {
    fills_reserved_space UTF-32LE '\xef\xbb\xbf'
}

@test "the random bytes with which shred overwrites a rotated file are not imported" {
    seq 5000 >app.log
    import 'app.log*'
    mv app.log app.log.1
    gzip -k app.log.1
    echo 5001 >app.log
    shred -n 1 --random-source=/dev/stdin app.log.1 < <(noise 100000)
    run import 'app.log*'
    has {1..5001}
    rm app.log.1
    assert_silent import 'app.log*'
    has {1..5001}
}

@test "a log that is fetched again over its name is imported once" {
    seq -f 'request %g was served' 2000 >remote
    head -n 1500 remote >app.log
    import 'app.log*'
    head -n 700 remote >app.log
    touch -d '2 minutes ago' app.log
    run -0 import 'app.log*'
    assert_equal "$(esdb-read app --count)" 1500
    tail -n +701 remote >>app.log
    assert_silent import 'app.log*'
    cp remote fetched
    mv fetched app.log
    assert_silent import 'app.log*'
    esdb-read app --output data | cmp - remote
}

@test "a log that is half fetched again beside its copy waits for the rest" {
    seq -f 'request %g was served' 2000 >remote
    cp remote app.log
    import 'app.log*'
    cp remote app.log.1
    head -c 30000 remote >app.log
    run -0 import 'app.log*' --dry-run
    assert_line --regexp '"app.log".*wait'
    tail -c +30001 remote >>app.log
    run -0 import 'app.log*'
    esdb-read app --output data | cmp - remote
}

@test "a busy log does not hold up the log whose name it extends" {
    echo started >worker.log
    touch idle{1..1000}.log
    background python3 -c '
import time
with open("worker-1.log", "a", buffering=1) as log:
    for n in range(400000):
        log.write(f"job {n}\n")
        time.sleep(0.0003)  # sleep: it paces the writer, which must outlast the import'
    wait_for 20 test -s worker-1.log
    assert_silent import '*.log'
    esdb-read app --grep started --any
    esdb-read app --grep 'job 0' --any
}

@test "emptying the file of a weekday after a week is no loss" {
    local days=7 day
    for day in Mon Tue Wed Thu Fri Sat Sun; do
        aged "$((days--)) days" "postgresql-$day.log" "$day"
        assert_silent import 'postgresql-*.log'
    done
    echo 'next week' >postgresql-Mon.log
    assert_silent import 'postgresql-*.log'
    has Mon Tue Wed Thu Fri Sat Sun 'next week'
}

@test "the last rows of old tables that lack a line feed fail each run, also with -q" {
    printf 'id,town\n1,Ash\n2,Birch' >north.csv
    printf 'id,town\n3,Cedar\n4,Dale' >south.csv
    touch -d '40 days ago' north.csv south.csv
    run -9 import_tables
    run -9 import_tables
    assert_line --regexp 'north\.csv.*line feed'
    assert_line --regexp 'south\.csv.*line feed'
    assert_equal "$(esdb-read rows --jq .data.town | xargs)" 'Ash Cedar'
}

@test "an import gets past a table that has a title" {
    aged '1 hour' first.csv 'Weekly report' '' id,town 1,Ash
    printf 'id,town\n2,Birch\n' >second.csv
    run -8 import_tables
    assert_output --partial first.csv
    assert_equal "$(esdb-read rows --jq .data.town | xargs)" Birch
}

@test "a table whose lines end in CR is reported with that cause" {
    printf 'id,town\r1,Ash\r2,Birch\r' >towns.csv
    touch -d '40 days ago' towns.csv
    run import_tables
    assert_output --regexp 'towns\.csv.*(line ending|carriage|CR)'
    assert_equal "$(esdb-read --all --count)" 0
}

@test "a short log is continued in a compressed file whose name adds a dash and a number" {
    echo a >app.log
    import 'app.log*'
    echo b >>app.log
    gzip <app.log >app.log-2.gz
    rm app.log
    echo c >app.log
    assert_silent import 'app.log*'
    has a b c
}

@test "a tar file and a file of binary records are reported, and the other logs are imported" {
    echo packed >old
    tar -czf a.tar.gz old
    rm old
    for user in root anna root; do printf 'x\0\0\0pts/1%40s%s%300s\n' '' "$user" '' | tr ' ' '\0'; done >wtmp
    echo text >z.log
    run -8 import '[a-z]*'
    assert_line --partial a.tar.gz
    has text
}

@test "the NUL bytes that a crash has left between two lines are skipped" {
    { echo '{"n":1}'; head -c 200000 /dev/zero; echo '{"n":2}'; } >app.log
    assert_silent import app.log
    has '{"n":1}' '{"n":2}'
    assert_empty_stdout esdb-append -q -t T --map 'data=.n' --resume json --files app.log json
    assert_equal "$(esdb-read json --output data | xargs)" '1 2'
}

@test "a mirror that once brought an older file late is still followed through rotations" {
    echo second >app.log
    import 'app*'
    echo first >app.log.1
    import 'app*'
    mv app.log.1 app.log.2
    mv app.log app.log.1
    import 'app*'
    gzip -n <app.log.2 >app.log.3.gz
    gzip -n <app.log.1 >app.log.2.gz
    rm app.log.1 app.log.2
    import 'app*'
    has second first
}

@test "a rotation that was taken for a log of its own comes first once it is compressed" {
    echo one >app-1.log
    import 'app*'
    echo two >>app-1.log
    aged '2 seconds' app.log three
    gzip <app-1.log >app-1.log.gz
    rm app-1.log
    import 'app*'
    has one two three
}

@test "a rotation that has yet to get its time from a mirror comes before the current file" {
    aged '1 hour' app.log two
    echo one >app-1.log
    import 'app*'
    has one two
}

@test "a mirror may write a longer text over a rotation that had only the greeting" {
    aged '1 hour' app.log.1 hello
    aged '1 minute' app.log hello one
    import 'app*'
    cp -p app.log.1 app.log.2
    cp -p app.log app.log.1
    printf '%s\n' hello two >app.log
    import 'app*'
    has hello hello one hello two
}

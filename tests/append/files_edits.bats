#!/usr/bin/env bats
# esdb-append --files after someone has edited the first line of a log, so that none of its checksums fits any more.
# shellcheck disable=SC2154 # variables of the library
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    new_store
    mkdir logs
}

# assert_refused FILE: the next import says that it has changed, and refuses it until it is marked as read.
assert_refused() {
    run -9 import 'logs/*'
    assert_line "esdb-append: $1 has changed within the text that was imported"
    run_advice --mark-read
    assert_silent import 'logs/*'
}

# rotate OLD NEW...: renames the files in logs/, a pair at a time.
rotate() {
    while [ $# -gt 0 ]; do
        mv "logs/$1" "logs/$2"
        shift 2
    done
}

@test "a file that was edited and then rotated is refused, while the oldest one leaves in silence" {
    aged '4 hours' logs/app.log.1 a
    aged '3 hours' logs/app.log b
    import 'logs/*'
    sed -i s/a/A/ logs/app.log.1
    rotate app.log.1 app.log.2 app.log app.log.1
    aged '2 hours' logs/app.log c
    assert_refused logs/app.log.2
    rotate app.log.1 app.log.2 app.log app.log.1
    aged '1 hour' logs/app.log d
    rotate app.log.1 app.log.2 app.log app.log.1
    aged '1 minute' logs/app.log e
    assert_silent import 'logs/*'
}

@test "a new file with the highest number is no edit if the log counts up" {
    aged '5 hours' logs/app.log.1 a
    aged '4 hours' logs/app.log.2 b
    aged '4 hours' logs/app.log.3 c
    aged '3 hours' logs/app.log d
    import 'logs/*'
    rm logs/app.log.2
    rotate app.log.3 app.log.1 app.log app.log.2
    aged '2 hours' logs/app.log.3 e
    aged '1 hour' logs/app.log f
    assert_silent import 'logs/*'
}

@test "a file with a date that was edited and then compressed is refused" {
    aged '2 hours' logs/app.log-20240305 a b
    import 'logs/*'
    sed -i s/a/A/ logs/app.log-20240305
    gzip logs/app.log-20240305
    assert_refused logs/app.log-20240305.gz
}

@test "a renamed file that is edited while the new log is still empty is refused" {
    need_birth_times
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    rotate app.log app.log.1
    touch logs/app.log
    import 'logs/*'
    printf 'A\nb\n' >logs/app.log.1
    assert_refused logs/app.log.1
}

@test "a quiet log that keeps one old file is rotated in silence" {
    aged '3 hours' logs/app.log a
    import 'logs/*'
    for line in b c; do
        rotate app.log app.log.1
        touch logs/app.log
        assert_silent import 'logs/*'
        echo "$line" >>logs/app.log
    done
}

@test "a log that an editor has replaced, keeping a backup, is refused" {
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    rotate app.log app.log~
    aged '1 hour' logs/app.log A b
    assert_refused logs/app.log
}

@test "an editor's backup of a log that has only grown is refused" {
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    cp logs/app.log logs/app.log~
    echo c >>logs/app.log
    run -9 import 'logs/*'
    assert_line 'esdb-append: logs/app.log~ begins with the same text as logs/app.log'
    has a b c
}

# start DAY COUNT: what a program prints from its start to its end.
start() {
    printf '%s\n' starting configured listening
    seq -f "day $1, request %g" "$2"
    printf '%s\n' stopping closed 'good bye'
}

@test "the logs of programs that were restarted are imported, although they begin and end as before" {
    for day in 1 2; do
        start $day 20 >logs/short.log
        start $day 1000 | sed 's/^/long /' >logs/long.log
        start $day 20 | sed 's/^/dated /' >logs/job-2024-03-05.log
        rm -f logs/new.log
        start $day 20 | sed 's/^/new /' >logs/new.log
        cat logs/* >>written
        run import 'logs/*'
    done
    assert_failure 9
    assert_line --partial 'logs/short.log was replaced'
    refute_output --partial refused
    assert_silent import 'logs/*'
    diff <(esdb-read app --output data | sort) <(sort written)
}

@test "a current log whose first line was edited or removed is refused" {
    start 1 20 >logs/short.log
    start 2 1000 | sed 's/^/long /' >logs/long.log
    import 'logs/*'
    sed -i 1s/s/S/ logs/short.log
    sed 1d logs/long.log >edited
    cat edited >logs/long.log
    run -9 import 'logs/*'
    assert_line --partial 'logs/short.log is refused'
    assert_line --partial 'logs/long.log is refused'
    assert_equal "$(esdb-read app --count)" 1032
}

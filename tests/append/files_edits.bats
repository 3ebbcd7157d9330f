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

# assert_warns_once FILE: the next import warns that it has changed, and the one after that is silent.
assert_warns_once() {
    run -0 import 'logs/*'
    assert_output --regexp "^esdb-append: warning: $1 has changed[^[]*\[file-identity\]$"
    assert_silent import 'logs/*'
}

# rotate OLD NEW...: renames the files in logs/, a pair at a time.
rotate() {
    while [ $# -gt 0 ]; do
        mv "logs/$1" "logs/$2"
        shift 2
    done
}

@test "a file that was edited and then rotated gets a warning, while the oldest one leaves in silence" {
    aged '4 hours' logs/app.log.1 a
    aged '3 hours' logs/app.log b
    import 'logs/*'
    sed -i s/a/A/ logs/app.log.1
    rotate app.log.1 app.log.2 app.log app.log.1
    aged '2 hours' logs/app.log c
    assert_warns_once logs/app.log.2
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

@test "a file with a date that was edited and then compressed gets a warning" {
    aged '2 hours' logs/app.log-20240305 a b
    import 'logs/*'
    sed -i s/a/A/ logs/app.log-20240305
    gzip logs/app.log-20240305
    assert_warns_once logs/app.log-20240305.gz
}

@test "a renamed file that is edited while the new log is still empty gets a warning" {
    need_birth_times
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    rotate app.log app.log.1
    touch logs/app.log
    import 'logs/*'
    printf 'A\nb\n' >logs/app.log.1
    assert_warns_once logs/app.log.1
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

@test "a log that an editor has replaced, keeping a backup, gets a warning" {
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    rotate app.log app.log~
    aged '1 hour' logs/app.log A b
    assert_warns_once logs/app.log
}

@test "an editor's backup of a log that has only grown gets a warning" {
    aged '2 hours' logs/app.log a b
    import 'logs/*'
    cp logs/app.log logs/app.log~
    echo c >>logs/app.log
    run -0 import 'logs/*'
    assert_output --regexp 'logs/app\.log~ is imported as a file of its own; if it is a copy of logs/app\.log,'
    assert_silent import 'logs/*'
}

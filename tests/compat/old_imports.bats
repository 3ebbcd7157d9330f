#!/usr/bin/env bats
# esdb-append --files continues what 0.4.0, which is built from git, began in the middle of a rotation. A stored example cannot
# show this, since its files lose their inodes.
load ../lib/load
load ../lib/log_files

setup() {
    needs_release 0.4.0 esdb-append
    esdb_setup
    new_store
}

old_import() { PATH=$OLD:$PATH import "$@"; }

# half_copy NAME BYTES: logrotate's renamecopy has copied so much of the log NAME.
half_copy() {
    aged '1 hour' "$1.tmp" one two three
    head -c "$2" "$1.tmp" >"$1.1"
}

end_copy() {
    cat "$1.tmp" >"$1.1"
    rm "$1.tmp"
}

@test "0.4.0: a copy of which it saw half a line is not imported" {
    half_copy app.log 2
    old_import 'app.log*'
    end_copy app.log
    import 'app.log*'
    mv app.log.1 app.log.2
    import 'app.log*'
    has one two three
}

@test "0.4.0: a copy of which it imported the first line is not imported further" {
    half_copy app.log 6
    old_import 'app.log*'
    has one two three one
    end_copy app.log
    import 'app.log*'
    has one two three one
}

@test "0.4.0: a file whose long name it shortened is recognized in another folder" {
    name=$(printf 'x%.0s' {1..120}).log
    aged '1 hour' "$name.tmp" one two
    old_import "x*"
    mkdir old
    cp "$name.tmp" "old/$name.1"
    rm "$name.tmp"
    import 'old/*'
    has one two
}

@test "0.4.0: a log of which it saw only half a line is followed to another disk" {
    mkdir logs
    printf on >logs/app.log
    touch -d '1 minute ago' logs/app.log
    old_import 'logs/*'
    cp -a logs disk && rm -r logs
    assert_silent import 'disk/*'
    echo e >>disk/app.log
    import 'disk/*'
    has one
}

# reserved TEXT: 0.4 imports a log that has NUL bytes after this text, and takes it for finished.
reserved() {
    printf '%b' "$1" >web1.log
    truncate -s 300 web1.log
    touch -d '1 hour ago' web1.log
    aged '1 minute' web2.log other
    old_import 'web*'
    [ "$(esdb-read app --count)" -eq 3 ]
}

has_then() { diff <(esdb-read app --versions 3.. --output data) <(printf '%s\n' "$@"); }

@test "0.4.0: a log goes on in the reserve that it stored as a line" {
    reserved 'one\n'
    printf 'one\ntwo\n' | dd of=web1.log conv=notrunc status=none
    run import 'web*'
    assert_success
    assert_output ''
    has_then two
}

@test "0.4.0: such a log is recognized after it was trimmed and compressed" {
    reserved 'one\n'
    printf 'one\ntwo\n' | gzip >web1.log.1.gz
    rm web1.log
    import 'web*'
    has_then two
}

@test "0.4.0: half a line that it stored with the reserve is reported" {
    reserved 'one\ntw'
    printf 'one\ntwo\nthree\n' >web1.log
    run import 'web*'
    assert_failure 9
    assert_output --partial 'line 2 seemed complete'
    has_then o three
}

@test "0.4.0: another text in the place of such a log is new" {
    reserved 'one\n'
    printf 'two\nthree\n' >web1.log
    run import 'web*'
    assert_failure 9
    has_then two three
}

@test "0.4.0: a log that has been renamed since, and is being compressed, is imported once" {
    aged '1 hour' web2.log one
    old_import 'web*'
    echo two >>web2.log
    mv web2.log web2.1.log
    gzip -k web2.1.log
    import 'web*'
    has one two
}

@test "0.4.0: a write into the reserve is found although the file has kept its size and time" {
    reserved 'one\n'
    touch -r web1.log stamp
    printf 'one\ntwo\n' | dd of=web1.log conv=notrunc status=none
    touch -r stamp web1.log
    import 'web*'
    has_then two
}

@test "0.4.0: a rotation is not imported again when a fetch of it pauses" {
    aged '1 hour' app.log.1 one two three
    aged '1 minute' app.log four
    old_import 'app*'
    printf 'one\ntw' >app.log.1
    import 'app*'
    printf 'o\nthree\n' >>app.log.1
    import 'app*'
    has one two three four
}

@test "0.4.0: a new file does not go on from an empty rotation that has just been removed" {
    gzip </dev/null >app.log.2.gz
    echo one >app.log
    old_import 'app*'
    rm app.log.2.gz
    echo two >app.log.1
    run -0 import 'app*' --dry-run
    assert_line --partial '"path":"app.log.1","action":"new"'
}

@test "0.4.0: --finished continues its files, also with a pattern that is spelled in another way" {
    aged '1 hour' in/a one
    old_import 'in/*'
    echo two >>in/a
    assert_empty_stdout import "$PWD/in/*" --finished
    has one two
}

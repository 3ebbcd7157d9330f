#!/usr/bin/env bats
# esdb-append --files continues what 0.4.0, which is built from git, began in the middle of a rotation. A stored example cannot
# show this, since its files lose their inodes.
load ../lib/load
load ../lib/log_files

setup() {
    git -C "$REPO" cat-file -e e19ec6fa 2>/dev/null || skip 'needs the history of the repository'
    OLD=$("$REPO/tests/compat/released" 0.4.0 esdb-append)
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

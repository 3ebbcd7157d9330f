#!/usr/bin/env bats
# Correct imports with rotation: each run exits with 0, and each line is stored once.
load ../lib/load
load ../lib/log_files

setup() {
    esdb_setup
    new_store
    PATH=$PATH:/usr/sbin
    command -v logrotate >/dev/null || skip 'logrotate is not installed'
    mkdir -m 700 logs logs/old
    first_lines=()
    patterns=(--files 'logs/**')
    form=--lines
}

write() {
    printf '%s\n' "$@" | tee -a written >>logs/app.log
}

import_all() {
    [ -z "${mirror:-}" ] || rsync "$mirror" --modify-window=-1 --delete logs/ mirror/ # all happens within a second
    esdb-append -q "$form" -t Line --resume app "${patterns[@]}" app
}

# rotates DIRECTIVE...: logrotate rotates the log four times and keeps two files, with imports before and after.
rotates() {
    local day
    for day in 1 2 3 4; do
        write "${first_lines[@]}" "${each_day:-early,$day}"
        import_all
        [ -n "${each_day:-}" ] || write "late,$day"
        printf '%s\n' "\"$PWD/logs/app.log\" {" 'rotate 2' "${@/DAY/2024030$day}" '}' >conf
        chmod 600 conf
        logrotate -f -s state conf
        import_all
    done
    if [ "$form" = --csv ]; then
        diff <(esdb-read app | jq -r '"\(.data.when),\(.data.day)"') <(grep -v when written)
    else
        diff <(esdb-read app --output data) written
    fi
}

mirrored() {
    command -v rsync >/dev/null || skip 'rsync is not installed'
    mirror=$1
    patterns=(--files 'mirror/**')
}

BANNER=('Server 2.1' 'Copyright Example Ltd' 'listening on port 80')

@test "create" {
    rotates create
}

@test "copytruncate" {
    rotates copytruncate
}

@test "compress" {
    rotates create compress
}

@test "delaycompress" {
    rotates create compress delaycompress
}

@test "copytruncate with compress" {
    rotates copytruncate compress
}

@test "renamecopy" {
    rotates create renamecopy
}

@test "dateext" {
    rotates create dateext 'dateformat -DAY'
}

@test "dateext with compress" {
    rotates create compress dateext 'dateformat -DAY'
}

@test "olddir" {
    rotates create 'olddir old'
}

@test "olddir with copytruncate and compress" {
    rotates copytruncate compress 'olddir old'
}

@test "an extension that is kept" {
    rotates create compress 'extension .log'
}

@test "the same first line, with create" {
    first_lines=(started)
    rotates create
}

@test "the same first line, with copytruncate" {
    first_lines=(started)
    rotates copytruncate
}

@test "a banner, with delaycompress" {
    first_lines=("${BANNER[@]}")
    rotates create compress delaycompress
}

@test "a banner, with copytruncate and compress" {
    first_lines=("${BANNER[@]}")
    rotates copytruncate compress
}

@test "a banner, with dateext" {
    first_lines=("${BANNER[@]}")
    rotates create dateext 'dateformat -DAY'
}

@test "identical small files, with create" {
    first_lines=("${BANNER[@]}") each_day='all is well'
    rotates create
}

@test "identical small files, with compress" {
    first_lines=("${BANNER[@]}") each_day='all is well'
    rotates create compress
}

@test "identical small files, with copytruncate" {
    first_lines=("${BANNER[@]}") each_day='all is well'
    rotates copytruncate
}

@test "tables with the same header, with create" {
    form=--csv first_lines=('when,day')
    rotates create compress
}

@test "tables with the same header, with copytruncate" {
    form=--csv first_lines=('when,day')
    rotates copytruncate
}

@test "a mirror of rsync -a" {
    mirrored -a
    rotates create compress delaycompress
}

@test "a mirror of rsync -a, with a banner and dateext" {
    mirrored -a
    first_lines=("${BANNER[@]}")
    rotates create compress dateext 'dateformat -DAY'
}

@test "copytruncate of a quiet log that has only its first line" {
    aged '1 hour' logs/app.log started
    import_all
    cp logs/app.log logs/app.log.1
    printf 'started\nmore\n' >logs/app.log
    import_all
    has started started more
}

@test "identical small logs of several hosts" {
    for host in a b c; do
        aged '1 hour' "logs/$host/app.log" "${BANNER[@]}"
        import_all
    done
    has "${BANNER[@]}" "${BANNER[@]}" "${BANNER[@]}"
}

@test "a job's log is removed as the next one begins with the same line" {
    aged '2 hours' logs/first/job.log started a
    import_all
    rm -r logs/first
    aged '1 hour' logs/second/job.log started b
    import_all
    has started a started b
}

@test "a log that had nothing but its greeting for a day is copied and truncated" {
    local day greeting=(starting configured listening)
    for day in 1 2 3; do
        write "${greeting[@]}"
        [ $day = 2 ] || write "$day a" "$day b" "$day c"
        import_all
        cp logs/app.log logs/app.log-2027010$day
        : >logs/app.log
    done
    assert_equal "$(esdb-read app -R --jq .data)" "$(cat written)"
}

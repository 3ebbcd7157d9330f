#!/usr/bin/env bats
# Reading archives: each is opened when the read reaches it, and the answers are those of the log.
load ../lib/load

setup() {
    esdb_setup
    new_store store --segment-size 64K
}

scavenge() {
    esdb-scavenge -q --no-require-snapshot "$@"
}

# archive_tens STREAM COUNT [PADDING]: so many archives of ten events, and one event in the log. Version N has the time @1000+N.
archive_tens() {
    local i
    printf "%0${3:-1}d" 0 >padding
    jq -nc --argjson n $(($2 * 10 + 1)) --rawfile pad padding --arg s "$1" \
        'range($n) | {event_id: "\($s).\(.)", event_type: "T", epoch_us: ((1000 + .) * 1000000), data: $pad}' |
        esdb-append -q --preserve --batch 1 "$1"
    for ((i = 1; i <= $2; i++)); do scavenge --archive --before-version $((i * 10)) "$1"; done
}

# calls_of CALL COMMAND...: writes the command's output to "out", and its system calls to "calls".
calls_of() {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -qq -e trace="$1" -o calls "${@:2}" >out
}

opened() {
    grep -o '[0-9]*-[0-9]*\.archive' calls | sort -un | xargs
}

# begin_read: starts a read that stops within the first archive, because nobody takes its output yet.
begin_read() {
    mkfifo pipe
    esdb-read --with-archive --threads 1 a >pipe 2>err 3>&- &
    reader=$!
    exec 5<pipe
    head -c 1 <&5 >first
}

@test "random queries have the same answers before and after archiving, and harm is never silent" {
    run -0 "$REPO/tests/retention/random_archives.py" 90
    assert_output --regexp '^90 answers are equal, [1-9][0-9]* reads reported harm$'
}

@test "a read opens only the archives that it reaches" {
    archive_tens a 6
    calls_of openat,openat2 esdb-read --with-archive a -n 1 --jq .version
    assert_equal "$(cat out): $(opened)" '0: 0-9.archive'
    calls_of openat,openat2 esdb-read --with-archive a -r -n 1 --jq .version
    assert_equal "$(cat out): $(opened)" '60: '
    calls_of openat,openat2 esdb-read --with-archive a --since @1032 --until @1035 --count
    assert_equal "$(cat out): $(opened)" '4: 30-39.archive'
    calls_of openat,openat2 esdb-archive read a -r -n 1 --jq .version
    assert_equal "$(cat out): $(opened)" '59: 50-59.archive'
}

@test "a read searches for its range if the log has summed up the removals" {
    archive_tens a 17
    for _ in 1 2 3 4 5 6; do printf '{"event_type":"T","data":"%012000d"}\n' 0; done | esdb-append -q --batch 1 filler
    esdb-scavenge -q
    [ "$(esdb-read --system '$meta:a' --count)" -le 4 ]
    calls_of openat,openat2 esdb-read --with-archive a --threads 1 --since @1092 --until @1095 --count
    assert_equal "$(cat out)" 4
    [ "$(opened | wc -w)" -le 5 ]
    calls_of openat,openat2 esdb-read --with-archive a --threads 1 -r --until @1025 -n 1 --jq .version
    assert_equal "$(cat out)" 25
    [ "$(opened | wc -w)" -le 5 ]
    cp store/archive/a/90-99.archive intact
    zstd -dc intact | sed 's/_epoch_us":109/_epoch_us":108/g' | zstd -qf -o store/archive/a/90-99.archive # only in the manifest
    run -5 esdb-read --with-archive a --since @1092 --count
    mv -f intact store/archive/a/90-99.archive
    rm store/archive/a/80-89.archive
    run -0 esdb-read --with-archive a --since @1092 --count
    run -9 esdb-read --with-archive a --since @1082 --count
    run -9 esdb-archive read a --since @1082 --count
    assert_output --regexp 'versions 80..89 were archived, but are not in'
}

@test "a damaged archive is reported where it stands, and the others are read" {
    archive_tens a 3
    truncate -s -20 store/archive/a/10-19.archive
    assert_equal "$(esdb-read --with-archive a -n 10 --count)" 10
    run_split esdb-read --with-archive a --count
    assert_equal "$status $output" '5 21'
    assert_regex "$stderr" 'a/10-19.archive'
    run_split esdb-archive read a --count
    assert_equal "$status $output" '5 20'
}

@test "an erasure during a read is obeyed, although it renames an archive" {
    archive_tens a 3 200000
    begin_read
    esdb-scavenge -q --erase a.20 --erase a.25
    [ -e store/archive/a/21-29.archive ]
    assert_equal "$(cat first - <&5 | jq .version | tail -n 10 | xargs)" '19 21 22 23 24 26 27 28 29 30'
    wait "$reader"
}

@test "an archive that is deleted during a read is reported" {
    local status=0
    archive_tens a 3 200000
    begin_read
    esdb-archive delete -q a/20-29.archive
    cat <&5 >/dev/null
    wait "$reader" || status=$?
    assert_equal "$status" 9
    assert_regex "$(cat err)" 'versions 20..29 was removed from .* before it was read'
}

@test "archives end at 16 MiB, and only what exceeds the memory goes to a temporary file" {
    yes "$(printf '%04000d' 0)" | head -n 10001 | esdb-append -q --lines -t L --batch 500 a
    esdb-read a | cksum >forwards
    esdb-read a -r | cksum >backwards
    scavenge --archive --keep 1 a
    assert_equal "$(esdb-archive list | wc -l)" 3
    assert_equal "$(TMPDIR=$PWD/none esdb-read --with-archive a --count)" 10001
    is_variant && return # sanitizers need more address space
    ulimit -v 100000
    run_split env TMPDIR="$PWD/none" esdb-read --with-archive a --count
    assert_regex "$stderr" 'a temporary file'
    assert_equal "$(esdb-read --with-archive a | cksum)" "$(cat forwards)"
    assert_equal "$(esdb-read --with-archive a -r | cksum)" "$(cat backwards)"
}

@test "archiving and reading many streams starts few helpers" {
    seq 60 | jq -c '{stream_id: "s\(. % 20)", event_type: "T"}' | esdb-append -q
    calls_of execve esdb-scavenge -q --archive --no-require-snapshot --keep 1 's*'
    assert_equal "$(grep -c 'execve(.*esdb-tar' calls)" 2
    calls_of execve esdb-read --with-archive --threads 1 's*' --count
    assert_equal "$(cat out) $(grep -c 'execve(.*esdb-tar' calls)" '60 1'
}

@test "the configured directory is searched, together with the store's own" {
    events 10 a | esdb-append -q
    scavenge --archive --before-version 3 a
    scavenge --archive="$PWD/first" --before-version 8 a
    mv first old
    run_split esdb-archive read a --count
    assert_equal "$status:$output" 9:3
    assert_regex "$stderr" 'versions 3..7 were archived, but are not in .*missing-archives'
    run -0 esdb-archive read a --count --no-warn missing-archives
    echo "defaults: {retention: {archive: $PWD/old}}" >config.yaml
    export ESDB_CONFIG=$PWD/config.yaml
    run -0 esdb-archive read a --count
    assert_output 8
    run -0 esdb-read --with-archive a --count
    assert_output 10
}

@test "a long read shows its progress at a terminal, and Ctrl-C ends it" {
    archive_tens a 12
    # sleep: progress appears only after a second
    printf '#!/bin/sh\ncd store/archive\ncase $1 in list) ls a/* ;; get) sleep 0.6; cat "$2" ;; esac\n' >slow
    chmod +x slow
    run -0 unless_it_hangs python3 - <<'PYTHON'
import os, pty
pid, terminal = pty.fork()
if pid == 0:
    os.execvp("esdb-read", ["esdb-read", "--with-archive=exec:./slow", "--threads", "1", "a", "--count"])
shown = b""
while b" %" not in shown:
    shown += os.read(terminal, 100)
os.write(terminal, b"\x03")
print(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
PYTHON
    assert_output -- -2
}

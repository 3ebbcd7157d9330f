#!/usr/bin/env bats
# Directories that several hosts share: those of archives, of backups and of keys. As on a network file system, the locks
# that the other host takes on directories have no effect here.
load ../lib/load

setup() {
    esdb_setup
    new_store
    printf '{"event_id":"e%d","event_type":"A","data":1}\n' {0..9} | esdb-append -q a
    scavenge=(esdb-scavenge -q --archive="$PWD/share")
    "${scavenge[@]}" --no-require-snapshot --keep 4 a
    other=''
}

teardown() {
    [ -z "$other" ] || end_other
}

# start_other DIRECTORY COMMAND...: runs a command as the other host, and holds it before its first rename in DIRECTORY.
start_other() {
    rm -f trace
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -D -o trace -P "$(realpath "$1")" -P "$(realpath "$1/..")" \
        -P "$(realpath .backup.esdb-new)" -e trace=flock,/^rename -e inject=flock:retval=0 \
        -e inject=/^rename:delay_enter=3600s:when=1 "${@:2}" <&0 3>&- &
    other=$!
    wait_for 60 grep -qs rename trace
    tracer=$(awk '/^TracerPid/ { print $2 }' "/proc/$other/status")
}

resume_other() {
    local pid=$other
    other=''
    kill -KILL "$tracer"
    wait "$pid"
}

end_other() {
    kill -KILL "$other"
    resume_other || true
}

assert_files() {
    assert_equal "$(find share -type f -printf '%P\n' | LC_ALL=C sort | paste -s -d ' ')" "$1"
}

@test "archives are not changed while another host changes them" {
    start_other share/a "${scavenge[@]}" --erase e2
    run -6 esdb-archive delete --archive=share a/0-5.archive
    assert_output --partial 'another process is changing these archives'
    # A scavenge tries the lock every 20 ms, so other commands give up before 260 pauses.
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o pauses -e trace=/nanosleep \
        "${scavenge[@]}" --no-require-snapshot --keep 1 a 3>&- &
    has_waited() { [ -f pauses ] && (($(wc -l <pauses) > 260)); }
    wait_for 60 has_waited
    assert_not_exists share/a/6-8.archive
    resume_other
    wait $!
    assert_files 'a/0-5.archive a/6-8.archive'
    assert_equal "$(esdb-read --with-archive=share a --count)" 9
}

@test "a writer does not rename the temporary file of an older release" {
    start_other share/a "${scavenge[@]}" --erase e2
    rm -f share/a/.new
    echo 'half of another archive' >share/a/.new
    resume_other
    assert_equal "$(esdb-read --with-archive=share a --count)" 9
}

@test "the next writer removes the lock and the temporary file of a killed one" {
    chmod 770 share
    start_other share/a "${scavenge[@]}" --no-require-snapshot --keep 1 a
    end_other
    assert_equal "$(stat -c %a share/.lock)" 660
    assert_equal "$(esdb-read --with-archive=share a --count)" 10
    assert_exists share/a/.new-*
    esdb-archive delete --archive share a/0-5.archive
    assert_files ''
}

@test "an abandoned lock file that a copy shares by a hard link is replaced" {
    touch share/.lock
    cp -al share copy
    "${scavenge[@]}" --no-require-snapshot --keep 2 a
    assert_files 'a/0-5.archive a/6-7.archive'
}

@test "scavenges and erasures remove abandoned temporary files, and no other hidden files" {
    mkdir share/b
    touch share/a/.news share/{a,b}/.new{,-0123456789abcdef}
    "${scavenge[@]}" --no-require-snapshot --keep 2 a
    assert_files 'a/.news a/0-5.archive a/6-7.archive'
    touch share/{a,b}/.new{,-0123456789abcdef}
    "${scavenge[@]}" --erase e9
    assert_files 'a/.news a/0-5.archive a/6-7.archive'
}

@test "an archive can be deleted when there is no room for the lock file" {
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o trace -P "$(realpath share)" -e trace=openat2 \
        -e inject=openat2:error=ENOSPC:when=1 esdb-archive delete --archive share a/0-5.archive
    grep '"\.lock".*INJECTED' trace
    assert_files ''
}

@test "a backup is refused while another host writes it" {
    start_other . esdb-backup -q backup
    run -6 esdb-backup backup
    assert_line 'esdb-backup: backup: another process is writing it'
    resume_other
    esdb-backup --verify backup
    assert_not_exists .backup.esdb-lock
}

@test "two hosts that encrypt for a new subject make one key" {
    export ESDB_CRYPT_KEYS=$PWD/keys ESDB_CRYPT_MASTER=$PWD/master
    esdb-crypt keygen
    echo '{"u":"ann","v":"secret"}' >plain
    start_other keys/live esdb-crypt encrypt --subject .u --field .v <plain >first
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -o waits -e trace=/^fcntl \
        esdb-crypt encrypt --subject .u --field .v <plain >second 3>&- &
    wait_for 60 grep -qsE 'EAGAIN|exited' waits
    resume_other
    wait "$!"
    cat first second | esdb-crypt decrypt | cmp - <(cat plain plain)
}

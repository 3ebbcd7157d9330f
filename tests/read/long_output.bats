#!/usr/bin/env bats
# Megabytes of output from esdb-read, which a second thread writes.
load ../lib/load

# The data of each event is its line of the file `expected`: numbers, and some texts larger than the output buffer.
setup() {
    esdb_setup
    new_store store --durability none 2>/dev/null
    awk 'BEGIN { for (i = 0; i < 30000; i++) {
        printf "\"%d", i
        for (k = i % 7000 == 6999 ? 4000 : 1; k > 0; k--) printf "%0100d", k
        print "\"" } }' >expected
    sed 's/.*/{"event_type":"T","data":&}/' expected | esdb-append -q s
}

# Copies its input, and lets the pipe fill up once the thread has started.
pausing() {
    head -c 600000 && sleep 0.3 && cat # sleep: a slow reader is the input
}

@test "all bytes arrive in order: in a file, appended to a file, in a pipe, and to a slow reader" {
    esdb-read s --output data >file
    cmp file expected
    esdb-read s --output data >>file
    cat expected expected | cmp - file
    esdb-read s --output data | cmp - expected
    esdb-read s --output data | pausing | cmp - expected
    esdb-read s --output data 2>&1 | cmp - expected
}

@test "a non-blocking pipe takes part of a buffer, and the rest follows" {
    python3 -c 'import os, sys; os.set_blocking(1, False); os.execvp("esdb-read", sys.argv[1:])' esdb-read s --output data | pausing |
        cmp - expected
}

@test "a second thread writes, unless messages go to the same file" {
    [ "$(nproc)" -gt 1 ] || skip 'needs two processors'
    strace -o /dev/null true || skip 'needs strace'
    writers() { grep 'write(1,' calls | cut -d ' ' -f 1 | sort -u | wc -l; }
    export ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0
    strace -f -o calls -e trace=write esdb-read s >file
    assert_equal "$(writers)" 2
    strace -f -o calls -e trace=write esdb-read s >file 2>&1
    assert_equal "$(writers)" 1
}

@test "a reader that leaves in the middle ends the tool quietly" {
    run_split bash -c 'esdb-read s | head -c 2000000 >/dev/null; exit "${PIPESTATUS[0]}"'
    assert_message 141 ''
}

@test "a file that cannot grow any more is an error, also within the last buffer" {
    local kib
    for kib in 2000 $(($(wc -c <expected) / 1024 - 200)) $(($(wc -c <expected) / 1024 - 1)); do
        run_split bash -c "ulimit -f $kib; esdb-read s --output data >file"
        assert_message 1 'esdb-read: writing to standard output: File too large'
        head -c $((kib * 1024)) expected | cmp - file
    done
}

#!/usr/bin/env bats
# A search skims the events that it cannot want, in the mapped file if that is cached. Its answers stay the same.
load ../lib/load

@test "random searches give the answers of a reader that does not skim" {
    local events=30000
    [ -z "${SANITIZE:-}" ] || events=2000 # the tiny sizes make up for it
    "$REPO/tests/read/compare_searches.py" --searches 100 --events "$events" \
        --tested "$BUILD_DIR/bin/esdb-read" --reference "$BUILD_DIR/bin/esdb-read"
}

# fill PERIOD: every so many events, one is of the stream `log`.
fill() {
    new_store store --durability none --segment-size 32M 2>/dev/null
    awk -v period="$1" 'BEGIN { for (i = 0; i < 40000; i++)
        printf "{\"stream_id\":\"%s\",\"event_type\":\"T\",\"data\":\"%s %0900d\"}\n",
            i % period ? "other" : "log", i % 10 ? "info" : "timeout", i }' | esdb-append -q
}

# shrinks ARGUMENT...: cuts the first segment while the search is held back after a part of its output.
# `cut` may name the new size, and the array `tracer` a command that runs the search.
shrinks() {
    local segments=(store/log/*.log) status=0 pid
    esdb-read "$@" >whole
    mkfifo pipe
    "${tracer[@]}" esdb-read "$@" --threads 2 2>messages >pipe &
    pid=$!
    {
        head -c 1000000 >printed
        chmod u+w "${segments[0]}"
        truncate -s "${cut:-30000001}" "${segments[0]}"
        cat >>printed
    } <pipe
    wait $pid || status=$?
    if [ "$status" -eq 0 ]; then
        cmp whole printed
    else
        [[ $status == [15] ]] || fail "status $status"
        [ -s messages ]
        run -1 grep -v -x -F -f whole printed
    fi
}

@test "a segment that shrinks during a scan gives the whole answer or a failure" {
    fill 1
    shrinks --all -i --grep TIMEOUT
}

@test "a segment that shrinks during the search of a stream gives the whole answer or a failure" {
    fill 1
    shrinks log --grep timeout
}

@test "the same holds if the events of that stream are scattered" {
    fill 10
    shrinks log --grep timeout
}

@test "after a fault in the mapping, the search reports what a reader without it reports" {
    skip_if_variant
    grep -q -w avx2 /proc/cpuinfo || skip 'needs AVX2'
    fill 1
    cut=$((458 << 16)) # within a page, the search would first meet zeros
    tracer=(strace -f -qq -o calls -e trace=preadv2 -e inject=preadv2:retval=1) # says that the lost part is still cached
    cp -a store intact
    shrinks --all --grep timeout
    assert_file_contains calls SIGBUS
    mkdir mapped
    mv store pipe printed messages mapped
    mv intact store
    tracer=(env GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX2)
    shrinks --all --grep timeout
    cmp messages mapped/messages
    cmp printed mapped/printed
}

@test "a search copies only a small part of a cached log, if the file system tells what is cached" {
    skip_if_variant
    grep -q -w avx2 /proc/cpuinfo || skip 'needs AVX2'
    fill 1
    python3 -c 'import os, sys; os.preadv(os.open(sys.argv[1], os.O_RDONLY), [bytearray(1)], 0, os.RWF_NOWAIT)' \
        store/log/*1.log 2>/dev/null || skip 'needs another file system'
    for selection in log --all; do
        cat store/log/*.log >/dev/null
        strace -qq -o calls -e trace=pread64 esdb-read "$selection" --threads 1 -c -i --grep 'OUT 0000000' >count
        assert_equal "$(cat count)" 4000
        [ "$(awk '{ sum += $NF } END { print sum }' calls)" -lt 15000000 ]
    done
}

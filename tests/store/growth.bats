#!/usr/bin/env bats
# What a store costs that has much of something: no more memory, and for each segment no more than in a small one.
load ../lib/load

setup() {
    esdb_setup
}

# peak_kib COMMAND...: all memory that it held at a time, mapped files included.
peak_kib() {
    python3 -c 'import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)' "$@"
}

# calls PATTERN COMMAND...: how many system calls like this a command made, in all its threads; descriptors have their paths.
calls() {
    local pattern=$1
    shift
    strace -f -y -qq -o calls -e trace=getdents64,mmap,statx "$@" >/dev/null
    grep -c "$pattern" calls
}

@test "a store of one event is read, checked and followed in 64 MB of address space" {
    skip_if_variant # a sanitizer maps memory of its own
    new_store
    esdb-append -q x <<<'{"event_type":"A","data":1}'
    (
        ulimit -v 65536
        assert_equal "$(esdb-read --all --count)" 1
        assert_equal "$(esdb-read x --reverse | jq -c .data)" 1
        assert_equal "$(esdb-tail --all --from start --until-end | jq -c .data)" 1
        assert_equal "$(esdb-tail x --from start --until-end 2>&1 | jq -c .data)" 1
        esdb-verify -q
    )
}

@test "a long stream does not fill memory" {
    skip_if_variant # a sanitizer maps memory of its own
    new_store
    awk 'BEGIN { data = sprintf("%01000d", 0); for (i = 0; i < 70000; i++)
        printf "{\"event_type\":\"A\",\"data\":\"%s\"}\n", data }' | esdb-append -q x
    assert [ "$(peak_kib esdb-read x --count)" -lt 49152 ]
}

@test "the names of all segments are not listed for each of them" {
    skip_if_variant # a sanitizer maps memory of its own
    command -v strace >/dev/null || skip 'needs strace'
    new_store store --segment-size 64K
    awk 'BEGIN { data = sprintf("%05000d", 0); data = data data data data data data; for (i = 0; i < 400; i++)
        printf "{\"stream_id\":\"s-%d\",\"event_type\":\"A\",\"data\":\"%s\"}\n", i % 7, data }' >events.json
    assert [ "$(calls 'getdents64.*/log>' esdb-append -q --batch 2 <events.json)" -lt 600 ]
    assert [ "$(ls "$ESDB_STORE"/log/*.log | wc -l)" -ge 200 ]
    assert [ "$(calls getdents64 esdb-read --all --count)" -lt 20 ]
    assert [ "$(calls mmap esdb-read --all --count)" -lt 50 ]
    # An append opens the store and looks at what is new, not at each segment.
    assert [ "$(calls statx esdb-append -q x <<<'{"event_type":"A"}')" -lt 100 ]
}

@test "a follower does not keep all segments open" {
    new_store store --segment-size 64K
    esdb-append -q x <<<'{"event_type":"A"}'
    esdb-tail --all --from start >out 3>&- &
    local follower=$! files
    awk 'BEGIN { data = sprintf("%08000d", 0); data = data data data data data; for (i = 0; i < 120; i++)
        printf "{\"event_type\":\"A\",\"data\":\"%s\"}\n", data }' | esdb-append -q x --batch 1
    seen() { [ "$(lines_of out)" -eq 121 ]; }
    wait_for 20 seen
    files=$(find "/proc/$follower/fd" -lname '*.log' | wc -l)
    kill "$follower"
    assert [ "$(find store/log -name '*.log' | wc -l)" -ge 119 ]
    assert [ "$files" -lt 80 ]
}

@test "a look-up in more segments than have a descriptor uses their indexes" {
    esdb-init --segment-size 64K --durability none wide 2>/dev/null
    local filler segment
    filler=$(printf '%40000s' '' | tr ' ' x)
    for _ in $(seq 120); do
        echo '{"stream_id":"a","event_type":"T","metadata":{"correlation_id":"c"}}'
        printf '{"stream_id":"b","event_type":"T","data":"%s"}\n' "$filler"
    done | esdb-append -q -S wide --batch 2
    # Indexing this segment again would find the damage in the other stream.
    segment=$(find wide/log -name '*.log' | sort | sed -n 115p)
    chmod u+w "$segment"
    printf y | dd of="$segment" bs=1 seek=20000 conv=notrunc status=none
    run_split esdb-trace -S wide correlated c
    assert_equal "$status $stderr" '0 '
    assert_equal "${#lines[@]}" 120
}

@test "a backup of many segments keeps few of them mapped" {
    skip_if_variant # a sanitizer maps memory of its own
    esdb-init --segment-size 64K --durability none wide 2>/dev/null
    awk 'BEGIN { for (i = 0; i < 120; i++) { printf "{\"event_type\":\"A\",\"data\":\""
        for (k = 0; k < 40; k++) printf "%01000d", 0; print "\"}" } }' | esdb-append -q -S wide --batch 1 x
    (
        ulimit -v 524288
        esdb-backup -q -S wide copy
        esdb-backup -q -S wide copy
        esdb-backup -q -S wide --tar copy.tar
    )
}

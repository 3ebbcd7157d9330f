#!/usr/bin/env bats
# Several workers take events out of order, which must not make the consumer read the log over and over.
load ../lib/load

@test "four workers read the log only a few times, and keep the order of each stream" {
    esdb_setup
    new_store store
    awk 'BEGIN { srand(1); for (i = 0; i < 6000; i++) printf "{\"stream_id\":\"s-%d\",\"event_type\":\"T\",\"data\":%d}\n", rand() * 200, i }' |
        esdb-append -q
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -qq -o reads -e trace=pread64 esdb-tail --all --once --name n --exec-loop --window 64 --workers 4 -- python3 -IS -uc '
import sys
with open("handled", "a", buffering=1) as handled:
    for line in sys.stdin:
        handled.write(line)
        print("ok")'
    jq -sc 'group_by(.stream_id)[] | map(.data)' handled >printed
    esdb-read --all | jq -sc 'group_by(.stream_id)[] | map(.data)' | cmp - printed
    assert [ "$(awk '{ bytes += $NF } END { printf "%.0f", bytes }' reads)" -le $((30 * $(esdb-stat --json | jq .log_used))) ]
}

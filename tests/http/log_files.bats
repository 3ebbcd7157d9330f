#!/usr/bin/env bats
# /health and esdb-stat notice a segment that is missing or cut short, which the head page and the indexes would hide.
load ../lib/load
load ../lib/http

@test "a running server and esdb-stat notice each lost or cut segment, and that it is back" {
    esdb-init --segment-size 64K small
    events 1500 a | esdb-append -q -S small --batch 100
    esdb-scavenge -q -S small --compress
    events 1500 a | esdb-append -q -S small --batch 100
    start_server -S small
    logs=(small/log/*.log)
    for log in "${logs[1]}" "${logs[-2]}" "${logs[-1]}"; do
        expect 200 GET /health
        mv "$log" whole
        expect 503 GET /health
        run -0 esdb-stat small
        assert_line --regexp "^warning +$log"
        head -c 500 whole >"$log"
        expect 503 GET /health
        esdb-stat small --json | jq_true '.log_fault | contains("is cut short")'
        mv whole "$log"
    done
    expect 200 GET /health
    esdb-stat small --json | jq_true '.log_fault == null'
    rm -f "${logs[1]}"
    run -5 esdb-stat small --prometheus=metrics
    grep '^esdb_log_fault{.*} 1$' metrics
}

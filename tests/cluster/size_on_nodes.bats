#!/usr/bin/env bats
# Size limits in a cluster, which keeps the record of every truncation.
load ../lib/load
load ../lib/cluster

teardown() {
    cluster_stop
}

@test "the records of a cluster's truncations take nothing from the limit" {
    cluster_start a b
    esdb-stream set -S a --max-size 1M 'logs-*'
    awk 'BEGIN { for (i = 0; i < 1000; i++) printf "{\"stream_id\":\"logs-%d\",\"data\":\"%0900d\"}\n", i % 200, i }' >lines
    for _ in $(seq 15); do
        esdb-append -S a -q -t Line <lines
        assert_empty_stdout esdb-scavenge -S a -q
        assert_empty_stdout esdb-scavenge -S b -q
        assert [ "$(esdb-read -S a --count 'logs-*')" -gt 400 ]
    done
    # shellcheck disable=SC2016 # system streams
    records=$(esdb-read -S b --system --count '$meta:logs-*')
    esdb-stat -S b --json | jq_true ".counted_size <= .max_size and (.removal_records_size / $records | . > 300 and . < 450)"
}

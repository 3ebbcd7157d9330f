#!/usr/bin/env bats
# A new doubt must not disturb a correct job. correct_jobs.txt has the jobs, each with its output and status.
load ../lib/load

JOBS=$BATS_TEST_DIRNAME/correct_jobs.txt

fill_store() {
    for day in 1 2 3 4 5; do
        echo "{\"epoch_us\":$(date -d "2024-03-0$day 10:00" +%s)000000,\"data\":{\"at\":\"2024-03-0${day}T10:00:00Z\",\"ms\":${day}0}}"
    done | esdb-append -q --preserve -t Line log
    esdb-append -q --preserve order-1 <<'END'
{"epoch_us":1710000000000000,"event_id":"placed","event_type":"Placed","data":{"total":7,"coupon":"x"},"metadata":{"correlation_id":"r1"}}
{"epoch_us":1710000001000000,"event_id":"paid","event_type":"Paid","data":{},"metadata":{"correlation_id":"r1","causation_id":"placed"}}
END
    esdb-stream set --max-count 3 --archive log
    esdb-scavenge -q
}

run_jobs() {
    sed -n 's/^\$ //p' "$JOBS" | while read -r job; do
        echo "\$ $job"
        eval "$job" </dev/null 2>&1 || echo "status $?"
    done
}

@test "forty correct jobs with --strict print their answers and nothing else, on a store with retention" {
    export TZ=UTC
    new_store jobs
    fill_store
    run_jobs | diff "$JOBS" -
}

#!/usr/bin/env bats
# The order by logged time, context and --exclude together, against other programs.
load ../lib/load

@test "random timelines equal those of sort and grep, by address, with archives, in reverse and in pages" {
    needs_built esdb-httpd
    "$REPO/tests/read/compare_timelines.py" --seed "$SEED" --seeds 3
}

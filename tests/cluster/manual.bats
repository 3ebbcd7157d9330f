#!/usr/bin/env bats
# The procedures of the manual.
load ../lib/load
load ../lib/cluster
load ../lib/pages

# The page is run from a copy in which free ports replace the fixed ones.
setup() {
    local fixed port
    esdb_setup
    mkdir -p docs/operating
    cp "$REPO/docs/operating/replication.md" docs/operating/
    for fixed in 7411 7412 7413 7414 7415 7416 7417 7421 7422 7423; do
        free_port port
        sed -i "s/127.0.0.1:$fixed/127.0.0.1:$port/g" docs/operating/replication.md
    done
    run grep -c '127.0.0.1:74' docs/operating/replication.md
    assert_output 0
    REPO=$PWD
}

@test "docs/operating/replication.md runs and prints what it shows" { run_page docs/operating/replication.md; }

#!/usr/bin/env bats
# The example cluster in the manual.
load ../lib/load
load ../lib/cluster
load ../lib/pages

# The page is run from a copy in which free ports replace the fixed ones.
setup() {
    local port_a port_b port_c
    esdb_setup
    free_port port_a
    free_port port_b
    free_port port_c
    mkdir docs
    sed "s/a:7411 b:7412 c:7413/a:$port_a b:$port_b c:$port_c/" "$REPO/docs/replication.md" >docs/replication.md
    grep -q "a:$port_a " docs/replication.md
    REPO=$PWD
}

@test "docs/replication.md runs and prints what it shows" { run_page docs/replication.md; }

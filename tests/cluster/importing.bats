#!/usr/bin/env bats
# esdb-append --files, --cursor, --skip-known and --raise-times on the nodes of a cluster.
# shellcheck disable=SC2034 # a variable of cluster.bash
load ../lib/load
load ../lib/cluster

election_timeout=10s # the first node stays the leader

teardown() {
    cluster_stop
}

import_on() {
    assert_empty_stdout esdb-append -S "$1" -q --lines -t Line --resume web --files 'web.log*' web
}

@test "an import of files continues on any node, and an idle run writes nothing" {
    cluster_start a b c
    echo 1 >web.log
    import_on b
    for n in 2 3 4; do
        mv web.log web.log-$n
        gzip web.log-$n
        echo $n >web.log
        import_on a
        import_on c
    done
    local count
    count=$(esdb-read -S b --consistent --all --system --count)
    import_on b
    assert_equal "$(esdb-read -S b --consistent --all --system --count)" "$count"
    assert_equal "$(esdb-read -S b web --output data)" "$(seq 4)"
}

@test "a source with a cursor, which overlaps and steps back in time, continues on any node" {
    cluster_start a b c
    for node in b c a b; do
        last=$(esdb-append -S $node --resume db --print-cursor)
        seq "${last:-1}" $((last + 3)) | jq -c '{id: ., time: (1700000000 - .)}' |
            esdb-append -S $node -q -t Row --resume db --cursor .id --after "$last" --map data=.id \
                --map event_id=.id --skip-known --map epoch_us=.time --raise-times rows
    done
    assert_equal "$(esdb-read -S c --consistent rows --output data)" "$(seq 12)"
}

@test "an import on a node with a slow disk waits for the progress that another node has saved" {
    cluster_start a b c
    kill_node c
    strace -D -qq -f -o syncs -e trace=fdatasync -e inject=fdatasync:delay_enter=500ms esdb-raftd -c c.yaml 2>>c.log 3>&- 4>&- &
    node_pid['c']=$!
    wait_for 60 esdb-read -S c --consistent --all --count
    echo 1 >web.log
    import_on a
    echo 2 >>web.log
    esdb-append -S c -q --timeout 60s --lines -t Line --resume web --files 'web.log*' web
    assert_equal "$(esdb-read -S a --consistent web --output data)" "$(seq 2)"
}

#!/usr/bin/env bats
# Mistakes of administrators: each is refused or explained, and the advice works.
# shellcheck disable=SC2034,SC2154 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership

# The first node stays the leader.
election_timeout=10s

teardown() {
    cluster_stop
}

# finds NODE KIND OTHER: check on NODE has such a finding about OTHER.
finds() {
    { esdb-cluster check --json -S "$1" || true; } |
        jq -e --arg kind "$2" --arg node "$3" 'any(.findings[]; .kind == $kind and .nodes == [$node])' >/dev/null
}

@test "--rejoin is refused on one of two voters" {
    cluster_start a b
    kill_node b
    run timeout 30 esdb-raftd -c b.yaml --rejoin
    assert_failure 6
    assert_output --partial 'restart a with --recover --without b'
    assert_equal "$(echo b.damaged-*)" 'b.damaged-*'
    start_node b
    put b 1
}

@test "a majority that came back with empty stores is named, and the advice recovers from it" {
    cluster_start a b c
    put a 1
    cluster_stop
    rm -r b
    start_node a
    start_node b
    wait_for 30 finds a lost_vote b
    run timeout 30 esdb-raftd -c c.yaml --rejoin
    assert_failure 6
    rm -r c
    start_node c
    wait_for 30 grep -q 'b,c came back with an empty store.*--recover --without b,c' a.log
    run esdb-cluster check -S a
    assert_failure 6
    assert_line 'a reaches 1 of 3 voters, but a quorum is 2'
    run esdb-cluster remove b -S a --timeout 100ms
    assert_failure 6
    assert_output --partial '--recover --without b,c'
    run timeout 30 esdb-raftd -c a.yaml --recover --without b,c
    assert_failure 6
    assert_output --partial 'its daemon is already running'
    cluster_stop
    start_node a --recover --without b,c
    wait_for 30 healthy a
    assert_equal "$(numbers a)" 1
}

@test "--rejoin on the only node says where its events are" {
    found a
    kill_node a
    start_node a --rejoin
    wait_for 30 grep -q 'a.damaged-[0-9]* has the only copy of the events' a.log
}

@test "--rejoin instead of --recover on the last survivor can be undone as advised" {
    cluster_start a b
    put a 1
    kill_node b
    kill_node a
    start_node a --rejoin
    wait_for 30 grep -q 'keep it until the cluster has a leader and is known to lack none' a.log
    kill_node a
    run timeout 30 esdb-raftd -c a.yaml --recover --without b
    assert_failure 2
    assert_output --partial 'move the empty directory away and rename the store back'
    mv a empty
    mv a.damaged-* a
    start_node a --recover --without b
    wait_for 30 healthy a
    assert_equal "$(numbers a)" 1
}

@test "a node without a store is advised to join with its own configuration and store" {
    cluster_configure a
    sed '/^peers:/,$d' a.yaml >orders.yaml
    esdb-raftd -c orders.yaml -S elsewhere 2>a.log 3>&- 4>&- &
    node_pid[a]=$!
    wait_for 30 grep -q 'If the cluster exists.* esdb-raftd -c orders.yaml -S elsewhere --join FILE here' a.log
}

@test "a copy that runs beside its original is reported" {
    cluster_start a b c
    kill_node c
    cp -a c copy
    sed "s/^store:.*/store: copy/; s/^listen:.*/listen: $(spare_address)/" c.yaml >copy.yaml
    start_node c
    start_node copy
    wait_for 30 finds a duplicate c
    wait_for 30 eval 'run esdb-cluster health -S a; [[ $output =~ c\ +suspect\ +seems\ to\ be\ running\ twice ]]'
    grep -q 'c seems to be running twice, at 127.0.0.1 and at 127.0.0.1' a.log
    wait_for 30 grep -q 'keeps closing the connection' c.log copy.log
    kill_node copy
    wait_for 30 healthy a
}

@test "remove --wait on the node that is removed sees it leave, and it does not call itself healthy" {
    extra='health: {interval: 1min}'
    cluster_start a b c
    esdb-cluster remove c --wait --timeout 30s -S c
    wait_for 30 grep -q 'this node was removed from the cluster' c.log
    status_has c '^node c: removed'
    wait_for 30 eval 'run esdb-cluster health -S c; [[ $output =~ c\ +suspect\ +was\ removed ]]'
    wait_for 30 has_roles a 'a=voter b=voter'
}

@test "--join with a port that is taken changes nothing, and works with another one" {
    found a
    esdb-cluster invite b -S a --timeout 30s >b.invitation
    run timeout 30 esdb-raftd --join b.invitation --listen "127.0.0.1:${node_port[a]}"
    assert_failure 1
    assert_output --partial 'choose another one'
    assert_equal "$(echo b*)" b.invitation
    run esdb-cluster wait --healthy --timeout 1ms -S b
    assert_failure 2
    assert_output --partial 'see the log of the esdb-raftd'
    sed 's/^node:.*/node: b/; s/^store:.*/store: b/; s/^key_file:.*/key_file: b.key/' a.yaml >b.yaml
    run timeout 30 esdb-raftd --join b.invitation
    assert_failure 1
    status_has a '^b .* invited'
    rm b.yaml
    join_node b
    wait_for 30 has_roles a 'a=voter b=voter'
    refute grep 'before it introduced itself' a.log
}

@test "an expired invitation of a replacement names the command that renews it" {
    found a
    esdb-cluster replace a b --expires 1ms -S a --timeout 30s >b.invitation
    run timeout 30 esdb-raftd --join b.invitation --listen "$(spare_address)"
    assert_failure 7
    assert_output --partial 'has expired; run esdb-cluster replace a b on a member'
}

@test "the members of another cluster, copied in with its events, are not taken for this one's" {
    mkdir other
    (cd other && cluster_start a b && put a 1 && esdb-read -S a --system '$cluster' >../copied; cluster_stop)
    grep -q '"nodes"' copied
    cluster_start a b
    put a 1
    esdb-cluster status -S a >/dev/null
    jq -c '[.nodes[].public_key]' a/raft/book >keys
    jq -c 'del(.epoch_us, .version, .position)' copied | esdb-append -q -S a --timeout 30s --preserve --system
    esdb-cluster status -S a >/dev/null # reads the new events
    assert_equal "$(jq -c '[.nodes[].public_key]' a/raft/book)" "$(<keys)"
}

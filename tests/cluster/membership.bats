#!/usr/bin/env bats
# Invitations, replacing and removing nodes, replicas, addresses and SIGHUP.
load ../lib/load
load ../lib/cluster
load ../lib/membership

election_timeout=500ms

teardown() {
    cluster_stop
}

@test "a node joins with an invitation alone, and restarts with the configuration that it wrote" {
    found a
    put a 1
    grow a b
    esdb-cluster invite c -S b >c.invitation
    join_node c -c "$PWD/c.yaml" -S "$PWD/c"
    wait_for 30 healthy c
    wait_for 30 healthy a
    assert_equal "$(roles a)" 'a=voter b=voter c=voter'
    assert_equal "$(stat -c %a c.key)" 600
    kill_node a
    put c 2
    kill_node b
    start_node b
    put b 3
    assert_equal "$(numbers b)" '1 2 3'
    run esdb-read -S b --system '$cluster'
    assert_equal "$(jq -r .event_type <<<"$output" | xargs)" 'ClusterFormed NodeInvited NodeJoined NodeInvited NodeJoined'
    refute_output --partial "$(jq -r .secret_key c.invitation)"
    refute_output --partial '"data":{"name":'
}

@test "an invitation is bound to the first key: that key may repeat it, another is refused and reported" {
    cluster_start a b
    grow a c
    kill_node c
    rm -r c
    join_node c
    wait_for 30 healthy c
    mkdir thief
    run esdb-raftd --join c.invitation -c thief/c.yaml --listen "$(spare_address)"
    assert_failure 7
    assert_output --partial 'the invitation for c has already been used with another key'
    assert_output --partial 'esdb-cluster invite c'
    grep -q 'refused a node at 127.0.0.1 that tried to join' a.log
    [ ! -e thief/c/store.yaml ]
    run esdb-cluster revoke c -S a
    assert_failure 2
    assert_output --partial 'run esdb-cluster remove c'
    esdb-cluster remove c --wait --timeout 30s -S a
    kill_node c
    rm -r c
    run timeout 30 esdb-raftd --join c.invitation
    assert_failure 7
    assert_output --partial 'was used by a node that has been removed since'
    assert_not_exists c/raft/book
}

@test "an invitation is written for its owner only; a readable copy works with a warning, a writable one is refused" {
    found a
    (umask 022 && esdb-cluster invite b -S a --timeout 30s >b.invitation)
    assert_equal "$(stat -c %a b.invitation)" 600
    chmod 666 b.invitation
    run timeout 30 esdb-raftd --join b.invitation --listen "$(spare_address)"
    assert_failure 7
    assert_output --partial 'b.invitation: other users can change this invitation'
    chmod 444 b.invitation
    join_node b
    wait_for 30 healthy b
    grep -q 'warning: other users can read the invitation' b.log
}

@test "of two nodes that use one invitation at the same time, exactly one joins" {
    cluster_start a b
    esdb-cluster invite c -S a >c.invitation
    jq '.nodes |= reverse' c.invitation >other.invitation # each asks another member first
    mkdir other
    esdb-raftd --join other.invitation -c other/c.yaml --listen "$(spare_address)" 2>other.log 3>&- 4>&- &
    node_pid[other]=$!
    join_node c
    wait_for 30 grep -q 'already been used' c.log other.log
    wait_for 30 has_roles a 'a=voter b=voter c=voter'
    assert_equal "$(cat c.log other.log | grep -c 'joined the cluster')" 1
    assert_equal "$(esdb-read -S a --system '$cluster' --type NodeJoined --count)" 1
}

@test "revoked, expired, superseded and malformed invitations are refused" {
    found a
    esdb-cluster invite b -S a >b.invitation
    status_has a '^b +- +invited'
    esdb-cluster revoke b -S a
    assert_equal "$(esdb-cluster status --json -S a | jq -c .invited)" '[]'
    run esdb-raftd --join b.invitation --listen "$(spare_address)"
    assert_failure 7
    assert_output --partial 'the invitation for b was revoked; run esdb-cluster invite b'
    run esdb-raftd --join - < <(esdb-cluster invite b --expires 1ms -S a)
    assert_failure 7
    assert_output --partial 'has expired'
    run esdb-raftd --join b.invitation
    assert_failure 6
    assert_output --partial 'if a newer invitation for b was issued, use that one'
    head -c 200 b.invitation >half
    run esdb-raftd --join half
    assert_failure 2
    assert_output --partial 'half: not an invitation; create one with esdb-cluster invite'
    run esdb-raftd --join b.invitation -c a.yaml
    assert_failure 2
    assert_output --partial 'a.yaml: is for node a, but the invitation for b'
    for wrong in 'invite a' 'invite a/b' 'revoke z' 'replace z b' 'replace a a' 'replace a' 'invite b --expires 0s'; do
        # shellcheck disable=SC2086
        run esdb-cluster $wrong -S a
        assert_failure 2
    done
    run esdb-cluster invite 'x replica' -S a
    assert_failure 2
    assert_equal "$(roles a)" a=voter
}

# The changes of the membership for the given nodes, in the order of the leaders' logs, which are JSON.
steps() {
    cat ./*.log | grep '^{' | jq -rs --arg nodes "$1" 'sort_by(.time)[].message |
        match("^(adding|making|removing) [" + $nodes + "] ").string | rtrimstr(" ")' | uniq | paste -sd,
}

@test "replace promotes before it removes a node that responds, and removes a dead one first" {
    cluster_configure a b c
    start_node a --bootstrap --log json
    start_node b --log json
    start_node c --log json
    wait_for 30 voters a 3
    put a 1
    esdb-cluster transfer a -S a --timeout 30s
    replace b a d --log json
    assert_equal "$(roles d)" 'b=voter c=voter d=voter'
    assert_equal "$(steps ad)" 'adding d,making d,removing a'
    wait_for 30 status_has a 'this node, a, was removed'
    kill_node a
    kill_node c
    replace b c e --log json
    assert_equal "$(roles e)" 'b=voter d=voter e=voter'
    [[ $(steps ce) == *'adding e,removing c,making e' ]]
    kill_node b
    put e 2
    assert_equal "$(numbers e)" '1 2'
}

@test "a removal that would cost the quorum is refused, and postponed if it was requested anyway" {
    cluster_start a b c
    kill_node c
    wait_for 30 status_has a '^c .* unreachable'
    run esdb-cluster remove b -S a --timeout 200ms
    assert_failure 6
    assert_output --partial 'removing b would leave no majority: only 1 of the other 2 voters responded. Start c'
    echo '{"stream_id":"$cluster","event_type":"NodeRemoved","data":{"name":"b"}}' |
        esdb-append -S a -q --timeout 30s --preserve --system
    wait_for 30 grep -q 'not removing b yet' a.log b.log
    put a 1
    assert_equal "$(roles a)" 'a=voter b=voter c=voter'
    start_node c
    wait_for 30 has_roles a 'a=voter c=voter'
}

term() {
    esdb-cluster status --json -S "$1" | jq .term
}

@test "a removed node that leads a copy of the cluster does not stop a member" {
    local later
    cluster_start a b
    cluster_stop
    mkdir copy
    cp -a a b copy
    start_node a
    start_node b
    esdb-cluster remove b --wait --timeout 30s -S a
    later=$(($(term a) + 2))
    cluster_stop
    mv a a.real
    rm -r b
    mv copy/a copy/b .
    sed -i 's/^election_timeout:.*/election_timeout: 30s/' b.yaml
    start_node a
    start_node b
    until esdb-cluster transfer b -S b --timeout 30s && (($(term b) > later)); do
        esdb-cluster transfer a -S b --timeout 30s
    done
    seq 20 | sed 's/.*/{"event_type":"T"}/' | esdb-append -q -S b --batch 1 --timeout 30s elsewhere
    kill_node a
    rm -r a a.log
    mv a.real a
    start_node a
    wait_for 30 grep -q 'b connected\|confirmed frames' a.log
    refute grep 'confirmed frames' a.log
    put a 1
}

@test "a replica serves reads and forwards appends, never votes, and can take over from a voter" {
    found a
    grow a r --replica
    assert_equal "$(roles a)" 'a=voter r=replica'
    put r 1
    assert_equal "$(esdb-read -S r --consistent --count numbers)" 1
    run esdb-cluster transfer r -S a
    assert_failure 2
    run esdb-cluster remove a -S a
    assert_failure 2
    kill_node r
    put a 2
    start_node r
    run esdb-cluster replace a r -S a
    assert_success
    assert_output ''
    wait_for 30 has_roles r r=voter
    kill_node a
    put r 3
    assert_equal "$(numbers r)" '1 2 3'
}

@test "a node that was offline learns a new member from the address book, before it has the log" {
    cluster_start a b c
    kill_node c
    esdb-cluster replace a d -S b >d.invitation
    join_node d
    wait_for 30 grep -q 'making d a voter' a.log b.log
    wait_for 30 has_roles b 'b=voter c=voter d=voter'
    put d 1
    kill_node a
    freeze "${node_pid[d]}"
    start_node c
    wait_for 30 grep -q '"name":"d"' c/raft/book
    kill_node b
    kill -CONT "${node_pid[d]}"
    put c 2
    assert_equal "$(numbers c)" '1 2'
}

@test "a node whose peers were all replaced takes a new invitation and keeps its store" {
    found a
    grow a r --replica
    put a 1
    local id
    id=$(esdb-cluster members --json -S a | jq -r 'select(.name == "r").raft_id')
    kill_node r
    esdb-cluster replace a b -S a >b.invitation
    join_node b
    wait_for 30 has_roles b 'b=voter r=replica'
    kill_node a
    put b 2
    start_node r
    wait_for 30 grep -q 'run esdb-cluster invite' b.log
    kill_node r
    grow b r
    assert_equal "$(numbers r)" '1 2'
    assert_equal "$(esdb-cluster members --json -S b | jq -r 'select(.name == "r") | .raft_id + .role')" "${id}replica"
}

@test "a voter that knows none of the members can be invited while the majority depends on it" {
    cluster_start a b c
    kill_node c
    esdb-cluster replace a d -S b >d.invitation
    join_node d
    wait_for 30 has_roles d 'b=voter c=voter d=voter'
    kill_node a
    kill_node b
    wait_for 30 status_has d 'leader none'
    esdb-cluster invite c -S d >c.invitation
    start_node c --join c.invitation
    put c 1
    assert_equal "$(numbers c)" 1
}

@test "a host that lost disk and key returns under its name, and the old key is refused although it is configured" {
    cluster_start a b c
    put a 1
    kill_node c
    mkdir old
    mv c c.key c.yaml old
    grow a c
    assert_equal "$(numbers c)" 1
    kill_node a
    start_node a
    wait_for 30 healthy a
    kill_node c
    cp old/c.key c.key
    run esdb-raftd -c c.yaml
    assert_failure 2
    assert_output --partial 'the cluster knows c by another key; restore that key, or run esdb-cluster invite c'
    esdb-raftd -c old/c.yaml 2>old.log 3>&- 4>&- &
    node_pid[old]=$!
    wait_for 30 grep -q 'cannot connect to a .*closed the connection' old.log
}

@test "nodes that move tell their peers the new address, which survives a restart" {
    cluster_start a b
    grow a c
    local b_address c_address
    b_address=$(spare_address) c_address=$(spare_address)
    kill_node b
    kill_node c
    sed -i "s/^listen:.*/listen: $b_address\nadvertise: $b_address/" b.yaml
    sed -i "s/^listen:.*/listen: $c_address/" c.yaml
    start_node b
    wait_for 30 grep -q "b is now at $b_address" a.log
    start_node c
    wait_for 30 healthy c
    wait_for 30 healthy b
    kill_node a
    kill_node b
    start_node b
    put b 1
    status_has b "^c .* at $c_address"
}

@test "SIGHUP adds configured nodes, keeps a running configuration over a broken one, and names what needs a restart" {
    cluster_start a b
    local port
    free_port port
    sed "s/^node: a/node: c/; s/^store: a/store: c/; s/a.key/c.key/; s/^listen:.*/listen: 127.0.0.1:$port/" a.yaml >c.yaml
    echo "  - {name: c, address: '127.0.0.1:$port', public_key: $(esdb-raftd --keygen c.key)}" | tee -a a.yaml b.yaml >>c.yaml
    start_node c
    kill -HUP "${node_pid[a]}" "${node_pid[b]}"
    wait_for 30 healthy c
    assert_equal "$(esdb-read -S a --system '$cluster' --type NodeJoined | jq -r '.data.nodes[].name')" c
    sed -i 's/^election_timeout:.*/election_timeout: 3s/; /name: b/d' a.yaml
    kill -HUP "${node_pid[a]}"
    wait_for 30 grep -q 'stays a member until you run esdb-cluster remove b' a.log
    grep -q 'election_timeout has changed; restart' a.log
    assert_equal "$(grep -c 'has changed' a.log)" 1
    echo 'nonsense: 1' >>a.yaml
    kill -HUP "${node_pid[a]}"
    wait_for 30 grep -q 'nonsense: unknown field; keeping the previous configuration' a.log
    wait_for 30 healthy a
}

@test "a damaged address book is rebuilt from the log" {
    found a
    grow a b
    kill_node a
    echo '{"incarnation":' >a/raft/book
    start_node a
    put a 1
    grep -q 'invalid address book; rebuilding it' a.log
    assert_equal "$(jq -r '.nodes[].name' a/raft/book | xargs)" 'a b'
}

@test "a backup that is restored with the configuration of production does not call the nodes in it" {
    cluster_start a b
    put b 1
    wait_for 30 caught_up
    mkdir test
    esdb-backup -S a test/backup >/dev/null
    cp a.key test/
    sed "s/^listen:.*/listen: $(spare_address)/" a.yaml >test/a.yaml
    esdb-backup restore test/backup test/a >/dev/null
    esdb-raftd -c test/a.yaml --bootstrap 2>test.log 3>&- 4>&- &
    node_pid[test]=$!
    wait_for 30 status_has test/a 'leader a'
    esdb-cluster remove b -S test/a --timeout 30s
    put test/a 2
    run grep -E 'incarnation|connected|connection' test.log
    assert_failure 1
    run grep incarnation b.log
    assert_failure 1
    assert_equal "$(numbers b)" 1
}

@test "a restored backup does not wait for a configured node that had been removed, but for one that came back" {
    cluster_start a b c
    esdb-cluster remove b --wait --timeout 30s -S a
    esdb-cluster remove c --wait --timeout 30s -S a
    kill_node b
    grow a b
    cluster_stop
    mv a backup
    rm -r b c
    esdb-backup restore -q backup a
    start_node a --bootstrap
    wait_for 30 status_has a 'not every configured node is a voter: b$'
    start_node b
    put a 1
    wait_for 30 healthy b
    start_node c
    esdb-cluster add c --wait --timeout 30s -S a
}

@test "a restored backup knows nothing of the cluster that it came from" {
    found a
    grow a b
    replace b a c
    put b 1
    kill_node a
    wait_for 30 esdb-cluster wait --healthy -S b
    : >b.log # a joining node may call before its key has arrived
    : >c.log
    mkdir test
    esdb-backup -S b test/backup >/dev/null
    cd test
    esdb-backup restore backup a >/dev/null
    found a # in production, this name was removed
    put a 2
    assert_equal "$(numbers a)" '1 2'
    wait_for 30 test -e a/raft/book
    assert_equal "$(jq -r '.nodes[].name' a/raft/book)" a
    run esdb-cluster status -S a --json
    assert_equal "$(jq -c '[.healthy, .not_joined, .invited]' <<<"$output")" '[true,[],[]]'
    run grep -E 'rejected a connection|incarnation' ../b.log ../c.log a.log
    assert_failure 1
}

# cannot_finalize NODE REASON
cannot_finalize() {
    run esdb-cluster finalize -S "$1" --timeout 300ms
    [[ $status == 6 && $output == *"$2"* ]]
}

@test "finalize records the keys of all nodes once, and only when all of them respond" {
    cluster_configure a b
    start_node a --bootstrap
    wait_for 30 status_has a '^node a: leader'
    # This is how version 0.1 records that the cluster is formed.
    printf '{"stream_id":"$cluster","event_type":"ClusterFormed","event_id":"formed-%016x"}\n' \
        "$(sed -n 's/^incarnation: *//p' a/store.yaml)" | esdb-append -S a -q --timeout 30s --preserve --system
    wait_for 30 status_has a 'the upgrade is not finalized'
    wait_for 30 cannot_finalize a 'b is not responding'
    start_node b
    wait_for 30 voters a 2
    run -2 esdb-cluster invite c -S a
    assert_output --partial 'run esdb-cluster finalize'
    esdb-cluster finalize -S a --timeout 30s
    wait_for 30 test -e b/raft/book
    esdb-cluster finalize -S b --timeout 30s
    esdb-read -S b --consistent --timeout 30s --system '$cluster' --type ClusterFinalized >recorded
    assert_equal "$(jq -r '.data.nodes[] | "\(.name) \(.public_key) \(.address)"' recorded | sort)" \
        "$(for n in a b; do echo "$n $(cat "$n.pub") 127.0.0.1:${node_port[$n]}"; done)"
    esdb-cluster invite c -S a --timeout 30s >c.invitation
}

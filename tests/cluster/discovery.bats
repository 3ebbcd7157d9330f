#!/usr/bin/env bats
# Founding with --expect, announcements and the join secret. tests/faults/foundings adds DNS, multicast and partitions.
# shellcheck disable=SC2154 # cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership

election_timeout=500ms

teardown() {
    cluster_stop
}

# share_secret NODE...: configurations without keys or peers, in which the nodes find each other.
share_secret() {
    local n port hosts=''
    [ -e secret ] || (umask 077 && echo 'sixteen bytes or more' >secret)
    for n in "$@"; do
        free_port port
        node_port[$n]=$port
        hosts+="127.0.0.1:$port, "
    done
    for n in "$@"; do
        printf '%s\n' "node: $n" "store: $n" "store_id: $cluster_id" "key_file: $n.key" "election_timeout: $election_timeout" \
            "listen: 127.0.0.1:${node_port[$n]}" 'join_secret_file: secret' "discovery: {static: [${seeds:-$hosts}]}" >"$n.yaml"
    done
}

found_together() {
    local n
    for n in "$@"; do start_node "$n" --expect "$(IFS=, && echo "$*")"; done
    for n in "$@"; do wait_for 30 formed "$n"; done
}

says() {
    wait_for 30 grep -qF -- "$2" "$1.log"
}

incarnation() {
    grep '^incarnation:' "$1/store.yaml"
}

@test "configured peers found a cluster once the last one is there, and say for whom they wait" {
    cluster_configure a b c
    start_node b --expect c,a,b
    start_node a --expect a,b,c
    says a 'founding: waiting for c (not connected)'
    says b 'founding: waiting for c (not connected)'
    assert_not_exists a/store.yaml
    start_node c --expect b,c,a
    wait_for 30 voters a 3
    put c 1
    wait_for 30 test ! -e a/raft/founding
    kill_node a
    start_node a --expect a,b,c
    put a 2
    assert_equal "$(numbers a)" '1 2'
}

@test "nodes with different lists found nothing" {
    cluster_configure a b c
    start_node a --expect a,b
    start_node b --expect a,b,c
    start_node c
    says a 'waiting for b (was started with another --expect)'
    says b 'waiting for a (was started with another --expect), c (connected, but does not expect this node)'
    assert_not_exists a/raft/founding
    assert_not_exists a/store.yaml
}

@test "a node that has agreed to a list refuses another, and keeps to it without --expect" {
    cluster_configure a b c
    free_port unused
    # a cannot reach c, so it never agrees, but b and c do
    sed -i "/name: c/s/127.0.0.1:[0-9]*/127.0.0.1:$unused/" a.yaml
    for n in a b c; do start_node "$n" --expect a,b,c; done
    says b 'waiting for a (has not reached all the others yet)'
    kill_node b
    run -2 esdb-raftd -c b.yaml --expect b,c
    assert_output --partial 'has agreed to found a cluster of a,b,c'
    assert_not_exists a/store.yaml
    start_node b
    sed -i "/name: c/s/127.0.0.1:[0-9]*/127.0.0.1:${node_port[c]}/" a.yaml
    kill -HUP "${node_pid[a]}"
    wait_for 30 voters a 3
}

@test "a founder that is killed before it writes the first frame completes the same cluster when it restarts" {
    command -v strace >/dev/null || skip 'needs strace'
    cluster_configure a b
    start_node b --expect a,b
    run -137 strace -f -o calls -P "$(pwd -P)/a/log/0000000000000001.log" -e 'inject=/^pwrite:signal=KILL' \
        timeout 30 esdb-raftd -c a.yaml --expect a,b
    before=$(incarnation a)
    assert_equal "$(esdb-stat --json a | jq .committed)" 0
    kill_node b
    start_node a --expect a,b
    wait_for 30 has_roles a a=voter
    # The founding is still not over, but this start must keep the frames that it finds.
    kill_node a
    assert_exists a/raft/founding
    for n in a b; do start_node "$n" --expect a,b; done
    wait_for 30 voters a 2
    put b 1
    assert_equal "$(numbers b)" 1
    for n in a b; do assert_equal "$(incarnation "$n")" "$before"; done
}

@test "nodes that lost their disks found no second cluster while one with the store is down" {
    needs_built esdb-raftd
    share_secret a b c
    found_together a b c
    before=$(incarnation c)
    cluster_stop
    rm -r a b ./?.log a.key b.key
    start_node a --expect a,b,c
    start_node b --expect a,b,c
    says a 'founding: waiting for c (not found yet)'
    start_node c --expect a,b,c
    wait_for 30 test -e a/store.yaml
    assert_equal "$(incarnation a)" "$before"
}

@test "the secret lets a node return without disk and key, and a new one join through one member" {
    needs_built esdb-raftd
    share_secret a b c
    found_together a b c
    put a 1
    assert_equal "$(stat -c %a a.key)" 600
    kill_node a
    rm -r a a.key
    start_node a --expect a,b,c
    says b 'with a new key'
    wait_for 30 healthy a
    seeds=127.0.0.1:${node_port[a]} share_secret d
    start_node d
    wait_for 30 has_roles b 'a=voter b=voter c=voter d=voter'
    put d 2
    assert_equal "$(numbers d)" '1 2'
}

@test "--recover finds a node that has moved, and one that came back with another key" {
    needs_built esdb-raftd
    share_secret a b c
    found_together a b c
    wait_for 30 test -e a/raft/book
    cluster_stop
    share_secret a b c
    start_node b
    wait_for 30 status_has b 'leader none'
    run -2 timeout 30 esdb-raftd -c a.yaml --recover --without b,c
    assert_output --partial 'b answers, so it is not lost'
    kill_node b
    rm -r b b.key b.log
    start_node b
    says b 'no store yet'
    run -2 timeout 30 esdb-raftd -c a.yaml --recover --without b,c
    assert_output --partial "something answers at 127.0.0.1:${node_port[b]}, an address of discovery"
}

@test "a restored backup does not announce itself to production, but new nodes find it" {
    local address
    cluster_configure a b
    (umask 077 && echo 'sixteen bytes or more' >secret)
    cp a.yaml a.copy
    free_port metrics
    echo "join_secret_file: secret
discovery: {static: [127.0.0.1:${node_port[b]}]}" | tee -a a.copy >>b.yaml
    echo "metrics: 127.0.0.1:$metrics" >>b.yaml
    found_together a b
    put a 1
    esdb-backup restore -q a test
    address=$(spare_address)
    sed "s/^store:.*/store: test/; s/^listen:.*/listen: $address/" a.copy >test.yaml
    start_node test --bootstrap
    wait_for 30 status_has test 'leader a'
    esdb-cluster remove b -S test --timeout 30s
    seeds=$address share_secret c
    start_node c
    wait_for 30 has_roles test 'a=voter c=voter'
    kill_node test
    address=$(spare_address)
    sed -i "s/^listen:.*/listen: $address/" test.yaml
    start_node test
    put c 2
    run curl -s "http://127.0.0.1:$metrics/metrics"
    assert_line 'esdb_discovery_announcements_total 0'
    assert_line 'esdb_discovery_strangers_total 0'
    refute grep 'incarnation\|rejected a connection' b.log
}

# a waits for b, so the cluster is not formed, and the log has no keys.
@test "a node that restarts before the cluster is formed still calls the voters that it had discovered" {
    cluster_configure a b
    seeds=127.0.0.1:${node_port[a]} share_secret c
    printf '%s\n' 'join_secret_file: secret' "discovery: {static: [127.0.0.1:${node_port[b]}]}" >>a.yaml
    start_node a --bootstrap
    start_node c
    wait_for 30 has_roles a 'a=voter c=voter'
    kill_node a
    assert_not_exists a/raft/book
    free_port moved # where c does not look for it
    sed -i "s/^listen:.*/listen: 127.0.0.1:$moved/" a.yaml
    start_node a
    esdb-cluster remove b -S a --timeout 30s
    put c 1
    wait_for 30 test -e a/raft/book -a ! -e a/raft/discovered
}

@test "a second node with the name of a running one is ignored" {
    needs_built esdb-raftd
    share_secret a b
    found_together a b
    seeds=127.0.0.1:${node_port[a]} share_secret twin
    sed -i 's/^node: .*/node: b/' twin.yaml
    start_node twin
    says a 'a node with another key has that name'
    put b 1
    assert_not_exists twin/store.yaml
}

@test "secret_file finds nodes that have moved, but admits none" {
    (umask 077 && echo 'sixteen bytes or more' >secret)
    cluster_configure a b
    free_port unused
    sed -i "/name: a/s/127.0.0.1:[0-9]*/127.0.0.1:$unused/" b.yaml
    sed -i "/name: b/s/127.0.0.1:[0-9]*/127.0.0.1:$unused/" a.yaml
    echo "discovery: {secret_file: secret, static: [127.0.0.1:${node_port[a]}, 127.0.0.1:${node_port[b]}]}" | tee -a a.yaml >>b.yaml
    found_together a b
    seeds=127.0.0.1:${node_port[a]} share_secret c
    start_node c
    says a "ignoring c at 127.0.0.1:${node_port[c]}, whose key is unknown here; to add it, run esdb-cluster invite c"
    assert_not_exists c/store.yaml
    kill_node c
    grow a c
}

@test "strangers and replays are counted, and only a fresh announcement is accepted" {
    needs_built esdb-raftd
    share_secret a
    free_port metrics
    free_port unused
    echo "metrics: 127.0.0.1:$metrics" >>a.yaml
    start_node a --expect a,b
    says a 'waiting for b (not found yet)'
    # An encoder written from replicate/WIRE.md.
    python3 - "$cluster_id" "${node_port[a]}" "127.0.0.1:$unused" <<'PYTHON'
import hashlib, hmac, socket, struct, sys, time, uuid
def announcement(name, secret=b'sixteen bytes or more', age=0):
    key = hashlib.blake2b(secret, key=uuid.UUID(sys.argv[1]).bytes, digest_size=32).digest()
    body = b'ESDBHERE' + struct.pack('<3Q', int((time.time() - age) * 1e6), 7, 0) + b'k' * 32 + f'{name} {sys.argv[3]}'.encode()
    return body + hmac.digest(key, body, 'sha256')
good = announcement('b')
strangers = [b'', b'x' * 2000, good[:-1], good.replace(b'b 127', b'c 127'), announcement('b', b'another secret, as long'), announcement('-')]
for datagram in *strangers, announcement('b', age=600), announcement('b', age=-600), good, good:
    socket.socket(type=socket.SOCK_DGRAM).sendto(datagram, ('127.0.0.1', int(sys.argv[2])))
PYTHON
    says a 'ignoring a repeated announcement of b from 127.0.0.1'
    run curl -s "http://127.0.0.1:$metrics/metrics"
    assert_line 'esdb_discovery_announcements_total 1'
    assert_line 'esdb_discovery_strangers_total 6'
    assert_line 'esdb_discovery_replays_total 3'
    assert_equal "$(grep -c 'another secret' a.log)" 1
    says a 'waiting for b (not connected)'
    run curl -s "http://127.0.0.1:$metrics/health/ready"
    assert_line 'founding: waiting for b (not connected)'
}

@test "mistakes in --expect, discovery and the secret are named" {
    cluster_configure p q
    while IFS='|' read -r list message; do
        run -2 esdb-raftd -c p.yaml --expect "$list"
        assert_output --partial "$message"
    done <<'CASES'
3|a number is not enough
p,,q|invalid node name ''
p,q,p|p is named twice
p,r|the key of r is unknown
CASES
    run -2 esdb-raftd -c p.yaml --expect p,q --bootstrap
    while IFS='|' read -r line message; do
        { cat p.yaml && echo "$line"; } >bad.yaml
        run -2 esdb-raftd -c bad.yaml --check-config
        assert_output --partial "$message"
    done <<'CASES'
discovery: {secret_file: s}|needs dns, multicast or static
discovery: {dns: esdb}|needs a secret_file
discovery: {dns: "esdb:7411"}|discovery.dns: must be a DNS name
discovery: {multicast: "127.0.0.1:45892"}|discovery.multicast: must be an IPv4 multicast group
discovery: {static: [host]}|discovery.static: must be HOST:PORT
join_secret_file: nowhere|nowhere: no such secret
CASES
    echo 'join_secret_file: secret' >>p.yaml
    echo short >secret
    chmod 644 secret
    run -7 esdb-raftd -c p.yaml
    chmod 640 secret
    run -2 esdb-raftd -c p.yaml
    assert_output --partial 'a secret must have 16 to 1024 bytes'
}

#!/usr/bin/env bats
# esdb-raftd before it runs: keys, configuration.
load ../lib/load
load ../lib/cluster

@test "keygen: a file that only its owner reads, the public key on stdout, never over another" {
    needs_built esdb-raftd
    run esdb-raftd --keygen node.key
    assert_success
    assert_output --regexp '^[A-Za-z0-9+/]{43}=$'
    assert_equal "$(stat -c %a node.key)" 600
    cp node.key before
    run esdb-raftd --keygen node.key
    assert_failure 2
    assert_output --partial 'never overwritten'
    cmp node.key before
    run esdb-raftd --keygen no/such/directory
    assert_failure 1
}

# bats test_tags=quick
@test "check-config: prints the public key, or names file, line, column and field" {
    cluster_configure a b
    run esdb-raftd -c a.yaml --check-config
    assert_success
    assert_output "$(cat a.pub)"
    sed 's/^listen.*/listen: nowhere/' a.yaml >bad.yaml
    run esdb-raftd -c bad.yaml --check-config
    assert_failure 2
    assert_output --partial 'bad.yaml:5:9: listen: must be HOST:PORT'
    sed 's/^listen/lisen/' a.yaml >bad.yaml
    run esdb-raftd -c bad.yaml --check-config
    assert_failure 2
    assert_output --partial 'bad.yaml:5:1: lisen: unknown field'
    sed 's/a\.key/b.key/' a.yaml >bad.yaml
    run esdb-raftd -c bad.yaml --check-config
    assert_failure 2
    assert_output --partial 'does not match the public key of'
    sed 's/a\.key/none.key/' a.yaml >bad.yaml
    run esdb-raftd -c bad.yaml --check-config
    assert_failure 2
    assert_output --partial 'none.key: no such key'
    run esdb-raftd -c . --check-config
    assert_failure 2
    chmod 644 a.key
    run esdb-raftd -c a.yaml --check-config
    assert_failure 7
    assert_output --partial 'chmod 600'
}

@test "a configuration that everybody may write to is refused" {
    cluster_configure a b
    chmod o+w a.yaml
    run esdb-raftd -c a.yaml --check-config
    assert_failure 7
    assert_output --partial 'a.yaml: is world-writable'
    chmod o-w a.yaml
    run esdb-raftd -c a.yaml --check-config
    assert_success
}

@test "started by root, the daemon leaves what it makes to the owner of the store" {
    [ "$(id -u)" -eq 0 ] || skip 'needs root, to be two users'
    cluster_configure a
    sed -i "s|^store:.*|store: $PWD/a|" a.yaml
    mkdir -m 750 a
    chown 64001:64001 a
    start_node a --bootstrap
    wait_for 30 test -S a/esdb.sock
    echo '{"event_type":"T"}' | esdb-append -S a -q s
    kill_node a TERM
    run find a ! -user 64001
    assert_output ''
    start_node a --rejoin # has no store now, and waits for a peer
    wait_for 30 grep -q 'no store yet' a.log
    kill_node a TERM
    grep -q 'a.damaged-' a.log
    assert_equal "$(stat -c '%u %g %a' a)" '64001 64001 750'
}

@test "the secret key is in no core file" {
    [ "$(cat /proc/sys/kernel/core_pattern)" = core ] || skip 'needs the core_pattern "core"'
    cluster_configure a
    sed -i "s|^store:.*|store: $PWD/a|; s|^key_file:.*|key_file: $PWD/a.key|" a.yaml
    mkdir cores
    (
        ulimit -c unlimited
        cd cores
        export ASAN_OPTIONS=$ASAN_OPTIONS:handle_abort=0 # this abort is no fault
        exec esdb-raftd -c ../a.yaml --bootstrap 2>../a.log 3>&- 4>&-
    ) &
    node_pid[a]=$!
    wait_for 30 test -S a/esdb.sock
    kill_node a ABRT
    core=$(ls -d cores/core* 2>/dev/null | head -n 1)
    [ -n "$core" ] || skip 'this system writes none'
    run python3 -c 'import base64, sys
seed = base64.b64decode(open("a.key").read().split("\n")[1])
print(open(sys.argv[1], "rb").read().count(seed))' "$core"
    assert_output 0
}

@test "options that do not go together" {
    needs_built esdb-raftd
    run esdb-raftd
    assert_failure 2
    assert_output --partial 'missing --config'
    run esdb-raftd --keygen x -c y
    assert_failure 2
    run esdb-raftd -c y --check-config --bootstrap
    assert_failure 2
    run esdb-raftd -c y --log xml
    assert_failure 2
    run esdb-raftd -c y operand
    assert_failure 2
}

@test "a store that stands alone is not taken without --bootstrap, nor another store with it" {
    cluster_configure a b
    esdb-init a >/dev/null
    run esdb-raftd -c a.yaml
    assert_failure 2
    assert_output --partial 'not a replicated store'
    assert_output --partial 'to join an existing cluster, move the directory away'
    run esdb-raftd -c a.yaml --bootstrap
    assert_failure 2
    assert_output --partial 'store_id'
    echo '{"event_type":"T"}' | esdb-append -S a -q s
}

@test "unauthenticated clients get nothing but a closed connection, and are logged once" {
    cluster_configure a b
    start_node a --bootstrap --log json
    wait_for 30 test -S a/esdb.sock
    for ((i = 0; i < 20; i++)); do
        printf 'GET / HTTP/1.0\r\n\r\n' | timeout 60 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$1"; cat >&3; cat <&3' - "${node_port[a]}" >>answer 2>/dev/null || true
    done
    assert_equal "$(wc -c <answer)" 0
    assert_equal "$(grep -c 'rejected a connection' a.log)" 1
    jq -e -s 'map(select(.message | test("does not speak esdb"))) | length == 1' a.log
    kill_node a TERM
    assert_equal "$node_status" 0
}

@test "a second daemon for the same store is refused" {
    cluster_configure a b
    start_node a --bootstrap
    wait_for 30 status_has a '^node a:' # the socket is there before it catches SIGTERM
    free_port again
    sed "s/^listen.*/listen: 127.0.0.1:$again/" a.yaml >again.yaml
    run timeout 60 esdb-raftd -c again.yaml
    assert_failure 6
    kill_node a TERM
    assert_equal "$node_status" 0
}

@test "no secret in arguments, environment or log" {
    cluster_configure a b
    start_node a --bootstrap
    wait_for 30 test -S a/esdb.sock
    secret=$(tail -n 1 a.key)
    run grep -l -F -e "$secret" "/proc/${node_pid[a]}/cmdline" "/proc/${node_pid[a]}/environ" a.log
    assert_failure
    kill_node a TERM
}

teardown() {
    cluster_stop
}

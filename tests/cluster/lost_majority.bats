#!/usr/bin/env bats
# esdb-raftd --recover.
load ../lib/load
load ../lib/cluster
load ../lib/membership

# The first node stays the leader.
election_timeout=10s

teardown() {
    cluster_stop
}

# ends NODE STATUS: its daemon exits by itself.
ends() {
    local status=0
    wait_for 30 node_has_ended "$1"
    wait "${node_pid[$1]}" || status=$?
    unset "node_pid[$1]"
    assert_equal "$status" "$2"
}

node_has_ended() {
    ! kill -0 "${node_pid[$1]}" 2>/dev/null
}

last_frame() {
    esdb-cluster status --json -S "$1" | jq .last
}

# refused NODE LOST STATUS TEXT: and the store is as before.
refused() {
    local before
    before=$(cat "$1/store.yaml" "$1/raft/book")
    run timeout 30 esdb-raftd -c "$1.yaml" --recover --without "$2"
    assert_failure "$3"
    assert_output --partial "$4"
    assert_equal "$(cat "$1/store.yaml" "$1/raft/book")" "$before"
}

@test "the last node of three keeps its whole log, and the lost ones are refused when they return" {
    cluster_start a b c
    put a 1
    wait_for 30 caught_up
    kill_node b
    kill_node c
    before=$(last_frame a) # on a busy machine, the time may be up before the frame is written
    wait_for 30 eval 'run esdb-append -S a -q --timeout 200ms -t Number --data-json 2 numbers; (($(last_frame a) > before))'
    assert_failure 10
    kill_node a
    start_node a --recover --without b,c
    wait_for 30 has_roles a a=voter
    put a 3
    assert_equal "$(numbers a)" '1 2 3'
    grep -q '1 of these frames were not known to be committed' a.log
    grep -q '^restored_position: 3$' a/store.yaml
    wait_for 30 healthy a
    wait_for 30 eval 'esdb-read -S a --all --system | grep ClusterRecovered' # from which the book is rebuilt below
    esdb-verify -q -S a

    start_node b
    ends b 2
    grep -q 'the cluster was recovered on a without this node' b.log
    run esdb-cluster check -S a # b has stopped, so there is no split brain
    refute_line split_brain
    kill_node a
    run timeout 30 esdb-raftd -c b.yaml # without having to reach anyone
    assert_failure 2
    assert_output --partial 'run esdb-cluster invite b on a, and esdb-raftd -c b.yaml --rejoin --join FILE here'
    refused b a,c 2 'recovered on a without this node'
    refused a b,c 2 'nothing to recover; start this node without --recover'

    rm a/raft/book
    start_node a
    wait_for 30 healthy a
    esdb-cluster invite b -S a >b.invitation
    run timeout 30 esdb-raftd -c b.yaml --join b.invitation
    assert_failure 2
    join_node b --rejoin
    wait_for 30 has_roles a 'a=voter b=voter'
    put b 4
    assert_equal "$(numbers b)" '1 2 3 4'
}

@test "recovery is refused until it runs on the survivor with the newest log; the others rejoin" {
    cluster_start a b c d e
    put a 1
    wait_for 30 caught_up
    kill_node b
    put a 2
    refused b c,x 2 "'x' is not a node of this cluster"
    refused b b,c 2 "'b' is this node"
    refused b c,d,e 2 'c answers, so it is not lost'
    kill_node c
    kill_node d
    refused b c,d 2 '3 of the 5 voters remain'
    kill_node e
    kill_node a
    refused b c,d,e 6 'cannot compare logs with a: Connection refused. Start this version of esdb-raftd there'
    start_node a
    wait_for 30 status_has a 'leader none'
    refused b c,d,e 2 'a has a newer log'
    kill_node a
    start_node b
    wait_for 30 status_has b 'leader none'
    start_node a --recover --without c,d,e
    ends b 2
    grep -q 'recovered on a, which ended this store.s history; run esdb-raftd -c b.yaml --rejoin' b.log
    put a 3
    start_node b --rejoin
    wait_for 30 healthy b
    assert_equal "$(roles b)" 'a=voter b=voter'
    assert_equal "$(numbers b)" '1 2 3'
    wait_for 30 grep -q '^restored_position: 3$' b/store.yaml
}

@test "a node that refuses this one's key, or hangs, is not lost; another node at its address does not count" {
    extra='handshake_timeout: 1s'
    cluster_start a b c
    cluster_stop
    mv b.yaml b.original
    sed "s|$(<a.pub)|$(esdb-raftd --keygen other.key)|" b.original >b.yaml
    start_node b
    wait_for 30 status_has b 'leader none'
    refused a b,c 2 "something answers at 127.0.0.1:${node_port[b]}, an address of b"
    freeze "${node_pid[b]}"
    refused a b,c 2 'an address of b, but hangs'
    kill_node b
    sed -i 's/^handshake_timeout:.*/handshake_timeout: 10s/' a.yaml b.original
    sed "s/^listen:.*/listen: 127.0.0.1:${node_port[c]}/" b.original >b.yaml
    start_node b
    wait_for 30 status_has b 'leader none'
    refused a c 2 '2 of the 3 voters remain'
}

@test "a survivor whose removal is unfinished counts towards the majority, and its log is compared" {
    cluster_start a b c d e
    kill_node d
    kill_node e
    wait_for 30 status_has a '^e .* unreachable'
    wait_for 30 status_has a '^d .* unreachable'
    echo '{"stream_id":"$cluster","event_type":"NodeRemoved","data":{"name":"b"}}' |
        esdb-append -S a -q --timeout 30s --preserve --system
    wait_for 30 grep -q '"removed":true' c/raft/book
    kill_node c
    before=$(last_frame a)
    wait_for 30 eval 'run esdb-append -S a --timeout 200ms -t T --no-data s; (($(last_frame b) > before))'
    kill_node a
    wait_for 30 status_has b '^a .* unreachable'
    refused c d,e 2 '3 of the 5 voters remain'
    refused c a,d,e 2 'b has a newer log'
}

# interrupt CALL N: a fresh copy of a's store, whose recovery is killed before the Nth rename, or sync of raft/state.
interrupt() {
    local only=()
    [ "$1" = rename ] || only=(-P "$(pwd -P)/a/raft/state")
    rm -rf a
    cp -a before a
    run env ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 timeout 30 strace -o /dev/null "${only[@]}" -e "trace=/^$1" \
        -e "inject=/^$1:signal=KILL:when=$2" esdb-raftd -c a.yaml --recover --without b,c
    assert_failure 137
}

# continues [OPTION...]
continues() {
    start_node a "$@"
    wait_for 30 healthy a
    put a 2
    assert_equal "$(numbers a)" '1 2'
    kill_node a
}

@test "a recovery that is killed at any step says how to go on, and loses nothing" {
    strace -o /dev/null true || skip 'needs strace'
    local step
    cluster_start a b c
    put a 1
    cluster_stop
    mv a before
    interrupt rename 1 # nothing has changed yet
    continues --recover --without b,c
    for step in 'rename 2' 'rename 3' 'rename 4' 'fdatasync 2' 'fdatasync 3'; do
        # shellcheck disable=SC2086
        interrupt $step
        run timeout 30 esdb-raftd -c a.yaml
        assert_failure 2
        assert_output --partial 'its recovery was interrupted; run esdb-raftd --recover again'
        continues --recover --without b,c
    done
    interrupt fdatasync 4 # the new membership is written
    refused a b,c 2 'start this node without --recover'
    continues
}

@test "options of --recover and --join that do not go together" {
    cluster_configure a
    for wrong in --recover '--without b' '--recover --without b --rejoin' '--join x --bootstrap' '--listen 127.0.0.1:1' \
        '--join x --listen nowhere' '--join missing'; do
        # shellcheck disable=SC2086
        run esdb-raftd -c a.yaml $wrong
        assert_failure 2
    done
    run esdb-raftd -c a.yaml --recover --without b
    assert_failure 2
    assert_output --partial 'no replicated store to recover'
    run esdb-raftd -c a.yaml --rejoin --log json --check-config
    assert_output --partial 'mutually exclusive'
}

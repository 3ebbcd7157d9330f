#!/usr/bin/env bats
# Three nodes on loopback: one log, whoever is asked and whoever dies.
load ../lib/load
load ../lib/cluster

# The first node stays the leader even on a busy machine. Tests that need an election set a shorter time-out.
election_timeout=10s

teardown() {
    cluster_stop
}

append() {
    printf '{"event_type":"T","data":{"n":%d}}\n' "$2" | esdb-append -S "$1" --timeout 30s "${@:3}" stream
}

# bats test_tags=quick
@test "an append on any node is on all of them" {
    cluster_start a b c
    run append b 1
    assert_success
    assert_output --partial '"first_version":0'
    run append a 2
    assert_output --partial '"first_version":1'
    run append c 3
    assert_output --partial '"first_version":2'
    wait_for 30 caught_up
    for n in a b c; do
        assert_equal "$(esdb-read -S "$n" stream | jq -sc 'map(.data.n)')" '[1,2,3]'
        run esdb-verify -S "$n"
        assert_success
    done
    run esdb-read -S b --all
    assert_equal "$(lines_of <<<"$output")" 3
}

@test "no append before all configured nodes are voters, and who is missing is named" {
    cluster_configure a b c d
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 is_voter c a
    wait_for 30 is_voter b a
    wait_for 30 status_has b '^not healthy: not every configured node is a voter: d$'
    status_has a "^d +- +not joined +at 127.0.0.1:${node_port[d]}\$"
    esdb-cluster status -S a --json | jq_true '.not_joined == ["d"] and (.members | length) == 3'
    for n in a b; do # the leader and a follower
        run append "$n" 1 --timeout 1s
        assert_failure 6
        assert_output --partial 'appends are waiting for configured nodes that have not joined yet: d (start them, or run esdb-cluster remove NODE); nothing was written'
    done
    append b 1 --timeout 30s -q 3>&- 4>&- &
    local writer=$!
    start_node d
    wait "$writer"
    run esdb-cluster members -S a
    assert_equal "$(grep -c ' voter ' <<<"$output")" 4
    assert_equal "$(esdb-read -S a --all --count)" 1
}

@test "a configured node that does not come: esdb-cluster remove does without it" {
    cluster_configure a b c
    start_node a --bootstrap
    wait_for 30 test -S a/esdb.sock
    wait_for 30 status_has a '^node a: leader.* commit 2,' # its first barrier
    run append a 1 --timeout 500ms
    assert_failure 6
    assert_output --partial 'not joined yet: b, c ('
    start_node b
    esdb-cluster remove c -S a
    append a 1 --timeout 30s
    is_voter b a
}

@test "once all were voters appends never wait for one again: not for a lost disk, nor for a new node" {
    election_timeout=500ms
    cluster_configure a b c d e
    for n in a b c; do sed -i.all '/name: [de]/d' $n.yaml; done
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 append a 1
    wait_for 30 formed b
    kill_node c
    rm -rf c
    for n in a b; do # d and e are configured now; nobody knows but from the log that it was begun without them
        kill_node "$n" TERM
        mv "$n.yaml.all" "$n.yaml"
    done
    start_node a
    start_node b
    append a 2 --timeout 30s
    append b 3
}

is_voter() {
    esdb-cluster members -S "$2" | grep -q "^$1 *voter"
}

@test "the statuses are those of a store that stands alone" {
    cluster_start a b c
    run append b 1 -e no-stream
    assert_success
    run append c 2 -e 5
    assert_failure 3
    assert_output --partial 'stream: expected version 5, found 0'
    run append c 2 -e 0
    assert_success
    echo '{"event_type":"T","event_id":"one"}' >event
    run esdb-append -S a --timeout 30s --idempotent other <event
    assert_success
    run esdb-append -S b --timeout 30s --idempotent other <event
    assert_success
    assert_output --partial '"existed":true'
    printf '{"event_type":"T","stream_id":"s1"}\n{"event_type":"T","stream_id":"s2"}\n' >both
    run esdb-append -S c --timeout 30s --atomic -e s1=no-stream -e s2=no-stream <both
    assert_success
    assert_output --partial '"stream_count":2'
    run esdb-append -S a --timeout 30s --atomic -e s1=0 -e s2=no-stream <both
    assert_failure 3
}

@test "the leader dies: appends go on, and what it had is there when it comes back" {
    election_timeout=500ms
    cluster_start a b c
    append a 1
    kill_node a
    run append b 2
    assert_success
    run append c 3
    assert_success
    start_node a
    wait_for 30 caught_up
    run esdb-read -S a stream
    assert_equal "$(lines_of <<<"$output")" 3
    run append a 4
    assert_success
}

@test "a minority writes nothing and says why, with status 6" {
    election_timeout=500ms
    cluster_start a b c
    append a 1
    kill_node b
    kill_node c
    wait_for 30 status_has a 'no leader' # a leader without a majority steps down
    run append a 3 --timeout 500ms
    assert_failure 6
    assert_output --partial 'no leader: cannot reach b, c; check that esdb-raftd is running there'
    assert_output --partial 'nothing was written'
    start_node b
    wait_for 30 append a 4
    wait_for 30 caught_up
    run esdb-read -S b stream
    refute_output --partial '"n":3'
}

@test "no daemon: status 6" {
    cluster_start a b c
    kill_node b TERM
    run append b 1 --timeout 200ms
    assert_failure 6
    assert_output --partial 'esdb-raftd is not running here'
    run -0 esdb-read -S b --all --no-warn stale-node
    run esdb-stat b
    assert_line --regexp '^replicated +yes, but esdb-raftd cannot be reached'
    assert_equal "$(esdb-stat --json b | jq -c '[.replicated, .daemon]')" '[true,false]'
    wait_for 30 eval "esdb-stat --json a | jq_true '.replicated and .daemon'"
}

@test "a node whose disk was lost comes back as another one, and fetches everything" {
    cluster_start a b c
    events 1000 before | esdb-append -S a --timeout 30s -q
    kill_node b
    rm -rf b
    start_node b
    wait_for 30 healthy b
    run append b 1
    assert_success
    run grep -c 'removing the old membership of b' a.log
    assert_output 1
    kill_node c
    run append b 2
    assert_success
    wait_for 30 caught_up
    run esdb-read -S b before
    assert_equal "$(lines_of <<<"$output")" 1000
}

@test "a store that stood alone keeps its events" {
    cluster_configure a b c
    esdb-init a >/dev/null
    events 500 old | esdb-append -S a --timeout 30s -q
    sed -i "s/^store_id:.*/store_id: $(esdb-stat -S a --json | jq -r .store_id)/" ./*.yaml
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
    run append c 1
    assert_success
    wait_for 30 caught_up
    run esdb-read -S b old
    assert_equal "$(lines_of <<<"$output")" 500
    kill_node b TERM
    run esdb-raftd -c b.yaml --bootstrap
    assert_failure 2
    assert_output --partial 'already bootstrapped'
}

@test "a node's backup holds all that was committed, is restored as a store that stands alone, and bootstrapped again" {
    cluster_start a b
    for n in 1 2 3; do append a "$n" -q; done
    wait_for 30 caught_up
    esdb-backup -S a bk -q
    esdb-backup -S b --tar - --name tarred -q | tar -x
    sed -i 's/^backup: yes/replicated: yes\n&/' bk/store.yaml # as earlier versions wrote it
    cluster_stop
    mkdir lost
    mv a b lost/
    for copy in bk tarred; do
        run esdb-backup --verify "$copy"
        assert_success
        assert_equal "$(esdb-read -S "$copy" --all --count)" 3
        esdb-backup restore -q "$copy" "alone-$copy"
        append "alone-$copy" 4 -q
        assert_equal "$(esdb-read -S "alone-$copy" --all --count)" 4
    done
    esdb-backup restore -q --to "pos:$(esdb-read -S bk --all -n 2 | tail -n 1 | jq .position)" bk first
    append first 4 -q
    assert_equal "$(esdb-read -S first --all --count)" 3
    mv alone-bk a
    start_node a --bootstrap
    start_node b
    wait_for 30 append b 5 -q
    wait_for 30 caught_up
    assert_equal "$(esdb-read -S b --all --count)" 5
    run esdb-raftd -c b.yaml --bootstrap
    assert_failure
}

@test "who opened the store before it became replicated writes nothing into it any more" {
    cluster_configure a
    esdb-init --store-id "$cluster_id" a >/dev/null
    mkfifo in
    esdb-append -S a s --batch 1 <in >receipts 2>said 3>&- &
    local writer=$! status=0
    exec 9>in
    echo '{"event_type":"T"}' >&9
    wait_for 30 test -s receipts
    start_node a --bootstrap
    wait_for 30 healthy a
    kill_node a TERM
    echo '{"event_type":"T"}' >&9
    exec 9>&-
    wait "$writer" || status=$?
    assert_equal "$status" 6
    run cat said
    assert_output --partial 'esdb-append: a: has become replicated since this process opened it'
    assert_equal "$(lines_of <receipts)" 1
    assert_equal "$(esdb-read -S a s --count --no-warn stale-node)" 1
    start_node a
    append a 2
    assert_equal "$(esdb-read -S a --all --count)" 2
}

@test "segments are closed alike, and get their indexes on every node" {
    cluster_configure a b c
    esdb-init --segment-size 64K a >/dev/null
    sed -i "s/^store_id:.*/store_id: $(esdb-stat -S a --json | jq -r .store_id)/" ./*.yaml
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
    for k in 1 2 3; do
        events 2000 "s$k" | esdb-append -S c --timeout 30s --batch 100 -q
    done
    wait_for 30 caught_up
    for n in a b c; do
        wait_for 30 sealed "$n"
        run esdb-verify -S "$n"
        assert_success
        assert_equal "$(esdb-read -S "$n" --all --count)" 6000
        run esdb-read -S "$n" s2 --reverse --limit 1
        assert_output --partial '"version":1999'
    done
}

@test "a leader waits for the index of a large segment, instead of building one while it should send heartbeats" {
    cluster_configure a
    esdb-init --segment-size 6M a >/dev/null
    sed -i "s/^store_id:.*/store_id: $(esdb-stat -S a --json | jq -r .store_id)/" a.yaml
    start_node a --bootstrap
    wait_for 30 voters a 1
    head -c 2500000 /dev/zero | tr '\0' x | jq -Rc '{event_type: "A", data: .}' >large
    for n in 1 2; do esdb-append -S a "s$n" --timeout 60s <large >before; done
    run -3 esdb-append -S a s1 -e no-stream --timeout 60s -t A --no-data
    sealed a
    seq 20000 | esdb-append -S a s3 --timeout 60s --atomic --lines -t A >after
    assert_equal "$(jq .frame after)" "$(($(jq .frame before) + 2))" # a barrier begins the segment
    assert_equal "$(esdb-read -S a --all --count)" 20002
    [ "$(cat a/log/*.live | wc -c)" -lt 40000000 ] # a segment without events says nothing about their size
}

# All segments but the last have an index.
sealed() {
    local logs=("$1"/log/*.log) indexes=("$1"/log/*.idx)
    [ "${#logs[@]}" -ge 2 ] && [ "${#indexes[@]}" -eq $((${#logs[@]} - 1)) ]
}

@test "a leader that is asked to end hands over: no append waits for an election" {
    election_timeout=60s
    cluster_start a b c
    append a 1
    kill_node a TERM
    assert_equal "$node_status" 0
    wait_for 30 grep -q ': leader in term' b.log c.log # sooner than any election time-out
    run append b 2
    assert_success
    refute [ -e a/esdb.sock ]
}

@test "appends while leaders are killed: each acknowledged event once, in order" {
    election_timeout=500ms
    cluster_start a b c
    : >acknowledged
    (
        for ((i = 0; ; i++)); do
            printf '{"event_type":"T","event_id":"e%d"}\n' "$i" | esdb-append -S c --timeout 30s -q stream || exit 1
            echo "e$i" >>acknowledged
            [ ! -e stop ] || break
        done
    ) 3>&- 4>&- &
    local writer=$! before=0 victim
    for ((k = 0; k < 3; k++)); do
        wait_for 30 eval '[ "$(lines_of <acknowledged)" -gt $((before + 10)) ]'
        wait_for 30 eval 'victim=$(leader)'
        kill_node "$victim"
        start_node "$victim"
        before=$(lines_of <acknowledged)
    done
    touch stop
    wait "$writer"
    wait_for 30 caught_up
    esdb-read -S a stream | jq -r .event_id >found
    diff acknowledged found
}

@test "wait --healthy, asked on a follower, waits for a node that lost its disk; and for a store that is yet to come" {
    cluster_configure a b c
    esdb-cluster wait --healthy --timeout 30s -S a &
    waits=$!
    start_node a --bootstrap
    start_node b
    start_node c
    wait "$waits"
    events 3000 s | esdb-append -S a --timeout 30s -q --batch 10
    for ((round = 0; round < 3; round++)); do
        gone=$(for n in a b c; do esdb-cluster status -S "$n" --json; done | jq -r 'select(.role == "follower") | .node' | tail -n 1)
        asked=$(for n in a b c; do esdb-cluster status -S "$n" --json; done | jq -r 'select(.role == "follower") | .node' | head -n 1)
        kill_node "$gone"
        rm -r "$gone"
        start_node "$gone"
        esdb-cluster wait --healthy --timeout 30s -S "$asked"
        assert_equal "$(esdb-read -S "$gone" s --count)" 3000
    done
    run esdb-cluster wait --healthy --timeout 100ms -S nowhere
    assert_failure 2
}

@test "a scavenge beside a daemon that does not run writes nothing that the other nodes lack" {
    cluster_start a b
    echo '{"event_type":"T"}' | esdb-append -S a --timeout 30s -q gone
    esdb-stream -S a delete --hard --confirm=gone gone >/dev/null
    wait_for 30 caught_up
    kill_node b TERM
    before=$(cat b/log/*.log | sha256sum)
    esdb-scavenge -S b -q 2>/dev/null || true
    assert_equal "$(cat b/log/*.log | sha256sum)" "$before"
    start_node b
    append b 3 -q
    wait_for 30 caught_up
}

@test "esdb-cluster: status, members, wait, transfer, watch" {
    cluster_start a b c
    run esdb-cluster wait --healthy -S a --timeout 30s
    assert_success
    run esdb-cluster status -S a --json
    assert_success
    jq_true '.role == "leader" and .leader == "a" and .healthy and (.members | length) == 3' <<<"$output"
    jq_true '[.members[] | select(.self | not) | .connected and .lag == 0] == [true, true]' <<<"$output"
    run esdb-cluster status -S b
    assert_output --partial 'node b: follower, leader a'
    run esdb-cluster members -S b
    assert_equal "$(grep -c ' voter ' <<<"$output")" 3
    timeout 120 esdb-cluster watch -S c >watched 3>&- 4>&- &
    wait_for 30 grep -q 'leader a' watched
    run esdb-cluster transfer nobody -S a
    assert_failure 2
    run esdb-cluster transfer b -S a --timeout 30s
    assert_success
    wait_for 30 grep -q 'leader b' watched
    wait_for 30 healthy c
    run esdb-cluster transfer a -S c --timeout 30s # on a follower
    assert_success
    status_has c 'leader a,'
    kill %% 2>/dev/null || true
    kill_node c
    for n in a b; do # the leader and a follower
        wait_for 30 status_has "$n" "^c +voter +unreachable.* at 127.0.0.1:${node_port[c]}\$"
        run esdb-cluster wait --healthy -S "$n" --timeout 300ms
        assert_failure 6
        wait_for 30 unhealthy_because "$n" 'a node cannot be reached: c'
    done
    run esdb-cluster transfer c -S a --timeout 300ms
    assert_failure 6
    assert_output --partial 'c cannot be reached'
    run esdb-cluster status -S c --timeout 100ms
    assert_failure 6
    esdb-init alone >/dev/null
    run esdb-cluster status -S alone
    assert_failure 2
    assert_output --partial 'is not a replicated store'
}

@test "a node that was removed says so, also one that led" {
    cluster_start a b c
    run esdb-cluster transfer a -S a
    assert_success
    assert_line 'a is already the leader'
    esdb-cluster remove a --timeout 30s -S a
    wait_for 30 status_has a '^a +removed '
    wait_for 30 eval '! is_voter a b'
    run esdb-cluster remove a --wait --timeout 300ms -S a
    assert_failure 6
    assert_output --regexp 'ask another node|this node, a, was removed'
    wait_for 30 healthy b
    run esdb-cluster status -S a
    assert_line 'not healthy: this node, a, was removed; if another node has replaced it, stop it for good; otherwise, to re-add it, run esdb-cluster add a on another node'
    run append a 1 --timeout 100ms
    assert_failure 6
    assert_output --partial 'this node, a, was removed'
    append c 2
    run esdb-cluster add a --wait --timeout 30s -S b
    assert_success
    append a 3
}

@test "the last node cannot be removed; who is added again becomes a voter again" {
    cluster_start a b
    run esdb-cluster remove b --wait --timeout 30s -S a
    assert_success
    run esdb-cluster remove a --wait --timeout 30s -S a
    assert_failure 2
    assert_output --partial 'a is the last node of this store and cannot be removed'
    run esdb-cluster remove nobody -S a
    assert_failure 2
    assert_output --partial 'nobody: no such node in the configuration'
    run esdb-cluster add b --wait --timeout 30s -S a
    assert_success
    wait_for 30 healthy b
    run esdb-cluster remove a -S b
    assert_success
    wait_for 30 sh -c 'esdb-cluster members -S b | grep -c . | grep -qx 1'
}

@test "a node that was removed while it was offline learns it from its peers, and that it was re-added" {
    cluster_start a b c
    kill_node c TERM
    esdb-cluster remove c --wait --timeout 30s -S a
    start_node c
    wait_for 30 status_has c '^not healthy: this node, c, was removed'
    status_has c '^c +removed '
    esdb-cluster add c --wait --timeout 30s -S a
    wait_for 30 healthy c
}

@test "a node refuses to start with another node's store, and says whose it is" {
    cluster_start a b c
    kill_node b TERM
    kill_node c TERM
    mv b swap && mv c b && mv swap c
    run timeout 30 esdb-raftd -c b.yaml
    assert_failure 2
    assert_output --partial "b: this is the store of node c, or a copy of it, but this node is b; put b's own store here"
    mv b swap && mv c b && mv swap c
    rm -r b && cp -a c b
    start_node c
    run timeout 30 esdb-raftd -c b.yaml
    assert_failure 2
    start_node b --rejoin
    wait_for 30 healthy b
}

@test "a node that lost store.yaml names both remedies, and both work" {
    cluster_start a b c
    append a 1 -q
    for n in b c; do
        kill_node "$n" TERM
        rm -f "$n/store.yaml"
        run timeout 30 esdb-raftd -c "$n.yaml"
        assert_failure 5
        assert_output --partial 'store.yaml is missing; if the other nodes are intact, copy it from one of them'
        assert_output --partial 'esdb-raftd --rejoin'
        run -5 esdb-init "$n"
        refute_output --partial 'esdb-init --from-log'
        if [ $n = b ]; then
            cp a/store.yaml b/
            start_node b
        else
            start_node c --rejoin
        fi
        wait_for 30 healthy "$n"
    done
    assert_equal "$(esdb-read -S c --all --count)" 1
}

@test "a node without a store suggests --bootstrap, and can be bootstrapped afterwards" {
    cluster_configure a
    start_node a
    wait_for 30 test -d a/raft
    grep -q 'start exactly one node with --bootstrap' a.log
    run esdb-cluster status -S a
    assert_failure 2
    refute_output --partial esdb-init
    kill_node a TERM
    start_node a --bootstrap
    wait_for 30 healthy a
}

@test "a follower shows an event as soon as it has acknowledged it, without waiting for a heartbeat" {
    election_timeout=60s extra='heartbeat: 10s' cluster_configure a b
    sed -i.slow '/^heartbeat/d' a.yaml b.yaml
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
    for ((i = 1; i <= 20; i++)); do
        append b "$i" -q
        assert_equal "$(esdb-read -S b stream --count)" "$i"
    done
    kill_node b TERM
    mv b.yaml.slow b.yaml
    start_node b
    wait_for 30 healthy b
    esdb-cluster transfer b -S a --timeout 30s
    for ((i = 21; i <= 25; i++)); do # a receipt waits for 5 s at most
        append a "$i" -q
        assert_equal "$(esdb-read -S a stream --count)" "$i"
    done
}

@test "nodes that join a restored store learn where its history forked" {
    cluster_configure a b
    esdb-init --store-id "$cluster_id" old >/dev/null
    for n in 1 2; do append old "$n" -q; done
    esdb-backup restore -q old a
    start_node a --bootstrap
    start_node b
    wait_for 30 grep -sqx 'restored_position: 2' b/store.yaml
    wait_for 30 voters a 2
    kill_node b TERM
    start_node b
    append b 3 -q
    assert_equal "$(esdb-read -S b --system '$cluster' --type HistoryRestored --count)" 1
}

@test "--rejoin keeps the archives" {
    cluster_start a b c
    events 10 s | esdb-append -S c --timeout 30s -q
    esdb-scavenge -S c -q --archive --keep 1 --no-require-snapshot s
    kill_node c TERM
    start_node c --rejoin
    wait_for 30 healthy c
    assert_equal "$(esdb-read -S c s --no-archive --count)" 1
    assert_equal "$(esdb-read -S c s --with-archive --count)" 10
}

@test "of rivals for a version one wins, whichever of them share a frame" {
    cluster_start a b
    local i version pids=() nodes=(a b)
    for i in {0..11}; do
        for version in no-stream 0 1 2 3 4 5 6; do
            esdb-append -S "${nodes[i % 2]}" --timeout 30s --expect "$version" -t T --data-json "\"$version\"" "s-$((i % 4))" ||
                echo "status $?" >&2
        done >"receipts-$i" 2>"errors-$i" &
        pids+=($!)
    done
    for i in "${pids[@]}"; do wait "$i"; done
    assert_equal "$(cat receipts-* | lines_of)" 32
    assert_equal "$(cat errors-* | grep -c '^status 3$')" 64
    assert_equal "$(cat receipts-* | jq -r '"\(.first_position) \(.stream_id) \(.first_version)"' | sort -n)" \
        "$(esdb-read -S a --all | jq -r '"\(.position) \(.stream_id) \(.version)"')"
    esdb-read -S a --all | jq_true -s 'all(.data == if .version == 0 then "no-stream" else "\(.version - 1)" end)'
}

@test "appends of many clients share frames, and each receipt names its own events" {
    cluster_start a b
    local i refused pids=() nodes=(a b)
    esdb-append -q -S a -t T --no-data gone
    esdb-stream delete -S a --hard --confirm=gone gone
    for i in {1..20}; do esdb-append -S a --timeout 30s -t T --no-data gone 2>/dev/null || echo $?; done >statuses &
    refused=$!
    for i in {1..12}; do
        jq -nc --argjson i "$i" 'range(120) | {stream_id: "s-\($i % 3)", event_type: "T", data: "\($i)-\(.)"}' |
            esdb-append -S "${nodes[i % 2]}" --timeout 30s --batch $((i % 4 + 1)) >"receipts-$i" &
        pids+=($!)
    done
    for i in "$refused" "${pids[@]}"; do wait "$i"; done
    assert_equal "$(grep -c '^3$' statuses)" 20
    esdb-read -S a --all --system | jq -s 'map({key: "\(.position)", value: [.stream_id, .version, .data]}) | from_entries' >log
    for i in {1..12}; do
        jq -se --argjson i "$i" --slurpfile log log '
            [.[] | . as $r | range(.count) | $log[0]["\($r.first_position + .)"] + [$r.first_version + .]] |
            map(.[2]) == [range(120) | "\($i)-\(.)"] and all(.[0] == "s-\($i % 3)" and .[1] == .[3])' "receipts-$i"
    done
    assert [ "$(esdb-stat --json a | jq .committed)" -lt "$(cat receipts-* | lines_of)" ]
}

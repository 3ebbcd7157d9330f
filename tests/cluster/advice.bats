#!/usr/bin/env bats
# The commands that messages recommend work. advice.txt says which test runs which; those that no other test runs are here.
# shellcheck disable=SC2034,SC2154 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/advice

election_timeout=10s # the first node stays the leader

teardown() {
    cluster_stop
}

# refuses NODE ACTION [ARGUMENT...]
refuses() {
    run esdb-cluster "${@:2}" -S "$1" --timeout 100ms
    assert_failure
}

# declines NODE [OPTION...]: its daemon does not start.
declines() {
    run timeout 30 esdb-raftd -c "$1.yaml" "${@:2}"
    assert_failure 2
}

# logged NODE TEXT: $output is the line.
logged() {
    wait_for 30 grep -qF -- "$2" "$1.log"
    output=$(grep -F -- "$2" "$1.log")
}

# bats test_tags=quick
@test "every message that recommends a command is listed with the test that runs it" {
    run python3 "$BATS_TEST_DIRNAME/advice.py"
    assert_success
    assert_output ''
}

@test "advice about members works" {
    cluster_start a b c
    refuses a replace b c
    follow a 'remove b' --wait
    wait_for 30 status_has b 'otherwise, to re-add'
    run esdb-cluster status -S b
    follow a 'add b' --wait
    refuses a invite c
    follow a 'replace c NEW' >new.invitation
    chmod o+r new.invitation
    join_node new
    logged new 'other users can read the invitation'
    wait_for 30 has_roles a 'a=voter b=voter new=voter'
    run follow a 'revoke new'
    follow a 'remove new' --wait
    refuses a replace new d
    follow a 'invite d' >d.invitation
    sed -i '/name: b/d' a.yaml
    kill -HUP "${node_pid[a]}"
    logged a 'b is no longer in the configuration'
    follow a 'remove b' --wait
    refuses a remove a
    follow a 'replace a NEW' >new.invitation
}

@test "advice about invitations works" {
    cluster_start a b c
    kill_node c
    wait_for 30 eval 'refuses a invite c --replica; [[ $output == *"to make it a replica"* ]]'
    follow a 'remove c' --wait
    esdb-cluster invite c --replica --timeout 30s -S a >c.invitation
    esdb-cluster revoke c --timeout 30s -S a
    run timeout 30 esdb-raftd -c c.yaml --join c.invitation
    follow a 'invite c' --replica >/dev/null
    declines c --join c.yaml
    follow a invite c --replica >c.invitation
    cp a.key c.key
    sed -i '/name: c/d' c.yaml
    declines c
    assert_output --partial 'give each node its own with esdb-raftd --keygen'
    rm c.key
    sed -i '/^peers:/,$d' c.yaml
    declines c
    $(advised 'esdb-raftd --keygen') c.key
    join_node c
    wait_for 30 has_roles a 'a=voter b=voter c=replica'
    kill_node c
    rm c.key
    esdb-raftd --keygen c.key
    run timeout 30 esdb-raftd -c c.yaml --join c.invitation
    follow a remove c --wait
    follow a 'invite c' >c.invitation
    join_node c
    wait_for 30 has_roles a 'a=voter b=voter c=voter'
    kill_node c
    rm c.key
    esdb-raftd --keygen c.key
    declines c
    follow a 'invite c' >c.invitation
    follow_start c 'esdb-raftd -c c.yaml --join FILE'
    wait_for 30 healthy c
    kill_node c
    rm -r c c.log
    start_node c
    logged c 'no store yet, and no peers'
    advice=$output
    kill_node c
    refuses a replace c c
    advice='' follow a 'invite c' >/dev/null
    follow a 'invite c' >c.invitation
    follow_start c 'esdb-raftd -c c.yaml --join FILE'
    wait_for 30 healthy c
}

@test "advice about a cluster that is forming, or is full, works" {
    local n
    cluster_configure a b
    start_node a --bootstrap
    wait_for 30 eval 'refuses a invite c; [[ $output == *"still forming and waits for b"* ]]'
    follow a remove b
    for n in {1..15}; do esdb-cluster invite "n$n" --timeout 30s -S a >/dev/null; done
    refuses a invite last
    assert_output --partial 'run esdb-cluster remove or revoke first'
    esdb-cluster revoke n1 --timeout 30s -S a
    esdb-cluster invite last --timeout 30s -S a >/dev/null
    refuses a invite one-more
    follow a remove n2
    esdb-cluster invite one-more --timeout 30s -S a >/dev/null
}

@test "advice about a recovery that is not needed, or was made elsewhere, works" {
    cluster_start a b c
    put a 1
    kill_node c
    kill_node b
    declines b --recover --without c
    assert_output --partial '2 of the 3 voters remain, which is a majority only if they have their stores'
    assert_output --partial 'remove for each lost node'
    start_node b
    follow a remove c --wait
    kill_node b
    kill_node a
    start_node a --recover --without b
    wait_for 30 healthy a
    declines b --recover --without c
    assert_output --partial 'a already has another incarnation of this store; to follow it, run esdb-raftd --rejoin here'
    esdb-cluster invite b --timeout 30s -S a >b.invitation
    declines b --join b.invitation
    start_node b --join b.invitation "$(advised --rejoin)"
    wait_for 30 healthy b
    assert_equal "$(numbers b)" 1
}

@test "advice about a recovery beside a leader works" {
    cluster_start a b c d
    kill_node d
    esdb-cluster remove c --wait --timeout 30s -S a
    kill_node c
    kill_node b
    declines d --recover --without b,c
    assert_output --partial 'a has a leader, so there is nothing to recover'
    start_node d
    follow a remove b --wait
    put d 1
}

@test "advice about an invitation that was issued without a majority works" {
    election_timeout='' cluster_start a b c
    cluster_stop
    start_node a
    wait_for 30 status_has a 'leader none'
    esdb-cluster invite c -S a >c.invitation 2>warning
    assert_file_contains warning 'the cluster has no majority.*--recover first'
    rm -r c c.key c.yaml
    run timeout 30 esdb-raftd --join c.invitation --listen "127.0.0.1:${node_port[c]}"
    assert_failure 7
    start_node b
    wait_for 30 status_has a ' leader [ab],'
    follow a 'invite c' >c.invitation
    join_node c
    wait_for 30 healthy c
}

# spoil NODE TEXT: changes a byte of the event with this text.
spoil() {
    local log=$1/log/0000000000000001.log
    printf X | dd of="$log" bs=1 seek="$(grep -abo "$2" "$log" | cut -d: -f1)" conv=notrunc status=none
}

@test "advice about a damaged majority keeps every acknowledged event" {
    cluster_start a b c
    for n in one two three; do put a "\"event-$n\""; done
    wait_for 30 caught_up
    kill_node c
    for n in four five six; do put a "\"event-$n\""; done
    wait_for 30 caught_up
    kill_node a
    kill_node b
    spoil a event-two
    spoil b event-five
    for n in a b; do
        start_node $n
        ends $n 5
        assert_output --partial '--rejoin is safe only if the cluster has a leader without that node'
        assert_output --partial 'restart an intact node with --recover'
    done
    start_node a --rejoin # in spite of that
    logged a 'esdb-backup restore --salvage gets them out'
    kill_node a
    start_node c --recover --without a,b
    logged c 'get back what is intact'
    local commands
    commands=$(advised 'esdb-backup restore.*')
    wait_for 30 healthy c
    for old in a.damaged-* b; do
        rm -rf RESCUED
        bash -c "${commands/OLD/$old}"
    done
    assert_equal "$(numbers c)" 'event-one event-two event-three event-four event-five event-six'
}

@test "advice about a lost majority keeps the newest event of a store that was copied" {
    cluster_start a b c
    put a 1
    wait_for 30 caught_up
    kill_node c
    put a 2
    put a 3
    kill_node a
    kill_node b
    cp -a b copy # its head page does not count in another place
    start_node c --recover --without a,b
    logged c 'get back what is intact'
    local commands
    commands=$(advised 'esdb-backup restore.*')
    wait_for 30 healthy c
    run -0 bash -c "${commands/OLD/copy}"
    assert_equal "$(numbers c)" '1 2 3'
    if [ "$(numbers copy)" != '1 2 3' ]; then
        assert_output --regexp 'from position [0-9]+ on are included, but may never have been acknowledged'
    fi
}

@test "advice about a lost majority keeps the events that a lost node has archived" {
    cluster_start a b c
    esdb-stream set -S a --max-count 1 --archive numbers
    put a 1
    wait_for 30 caught_up
    kill_node c
    for n in 2 3 4; do put a "$n"; done
    esdb-scavenge -q -S a
    assert_equal "$(esdb-read -S a --no-archive numbers -o data)" 4
    kill_node a
    kill_node b
    start_node c --recover --without a,b
    logged c 'get back what is intact'
    local commands
    commands=$(advised 'esdb-backup restore.*')
    wait_for 30 healthy c
    bash -e -o pipefail -c "${commands/OLD/a}"
    assert_equal "$(esdb-read -S c --with-archive numbers | jq .data | xargs)" '1 2 3 4'
}

@test "advice about damage on every node works" {
    found a
    for n in one two three; do put a "\"event-$n\""; done
    kill_node a
    spoil a event-two
    start_node a
    ends a 5
    assert_output --partial 'salvage a store and start a new cluster from it'
    mv a old
    run -9 esdb-backup restore --salvage old a
    start_node a --bootstrap
    wait_for 30 healthy a
    assert_equal "$(numbers a | grep -o 'event-[a-z]*' | xargs)" 'event-one event-three'
}

@test "advice about a change of all configured addresses works" {
    election_timeout='' cluster_start a b c
    cluster_stop
    for n in a b c; do
        free_port port
        sed -i "s/:${node_port[$n]}\\b/:$port/" a.yaml b.yaml c.yaml
    done
    for n in a b c; do start_node $n; done
    for n in a b c; do wait_for 30 healthy $n; done
}

@test "advice about a daemon that does not answer works" {
    found a
    freeze "${node_pid[a]}"
    wait_for 30 reports a unknown no_daemon
    kill -CONT "${node_pid[a]}"
    advised 'still running.*resume it'
    wait_for 30 healthy a
}

@test "--rejoin on a full disk leaves the store in place, and says what to do" {
    found a
    kill_node a
    run env ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 timeout 30 strace -o /dev/null -e inject=pwrite64:error=ENOSPC \
        esdb-raftd -c a.yaml --rejoin
    assert_failure 1
    assert_output --partial 'free space without deleting a store'
    assert_equal "$(echo a.damaged-* a/.space*)" 'a.damaged-* a/.space*'
}

@test "--bootstrap never makes a standalone store, which would acknowledge appends" {
    cluster_configure a b
    for when in 1 2 3; do
        run -137 env ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 timeout 30 strace -o /dev/null -e 'trace=/^rename' \
            -e "inject=/^rename:signal=KILL:when=$when" esdb-raftd -c a.yaml --bootstrap
        assert_file_not_exists a/store.yaml
    done
    run -137 env ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 timeout 30 strace -o /dev/null -P "$(pwd -P)/a/raft/state" \
        -e 'inject=/^pwrite:signal=KILL' esdb-raftd -c a.yaml --bootstrap
    assert_file_contains a/store.yaml '^replicated: yes'
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
}

@test "advice about a --rejoin in place that has no peer, or is followed by --bootstrap, works" {
    cluster_start a b
    put a 1
    cluster_stop
    mv a disk
    ln -s disk a
    start_node a --rejoin
    logged a 'no store yet'
    kill_node a
    declines a --bootstrap
    assert_output --partial 'start it without --bootstrap. If that cluster is gone for good, move a/raft away'
    declines a --recover --without b
    assert_output --partial "move raft away and that directory's contents back"
    mv a/raft away
    mv a/.damaged-*/* a/
    start_node a --recover --without b
    wait_for 30 healthy a
    assert_equal "$(numbers a)" 1
}

#!/usr/bin/env bats
# The way back from a second --bootstrap in a cluster that was formed by invitations, and from a store in a bad place.
# shellcheck disable=SC2034,SC2154 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/advice

teardown() {
    cluster_stop
}

# split: b and c have the number 1, and a, which was bootstrapped anew, has 2. $advice is that of check on b.
split() {
    found a
    grow a b
    grow a c
    put a 1
    wait_for 30 esdb-cluster check -S a
    cluster_stop
    rm -r a a.log
    start_node a --bootstrap
    wait_for 30 healthy a
    put a 2
    start_node b
    start_node c
    wait_for 30 reports b split_brain other_incarnation
    look_up_split
}

# invite MEMBER NODE: as $advice says.
invite() {
    advice=${advice/invite NAME/invite $2} follow "$1" "invite $2" >"$2.invitation"
}

@test "either side of a split can be given up, also after a --rejoin that finds no peers" {
    local n of_check
    split
    of_check=$advice
    run esdb-diff a b
    assert_output --partial 'first at position'
    kill_node a
    start_node a --rejoin
    wait_for 30 grep -q 'if this was the only node' a.log
    reports a unknown waiting
    assert_output --regexp 'esdb-cluster invite NAME on a member, and start it with --join FILE\. An invitation helps only while'
    advice=$(grep 'no peers to fetch it from' a.log)
    kill_node a
    invite b a
    follow_start a 'esdb-raftd -c a.yaml --join FILE'
    wait_for 30 esdb-cluster check -S a
    assert_equal "$(numbers a)" 1

    cluster_stop # now keep the other side
    rm -r a
    mv a.damaged-* a
    start_node a
    wait_for 30 healthy a
    advice=$of_check
    for n in b c; do
        invite a $n
        follow_start $n '--rejoin --join FILE'
        wait_for 30 healthy $n
    done
    wait_for 30 has_roles a 'a=voter b=voter c=voter'
    assert_equal "$(numbers b) $(numbers c)" '2 2'
}

@test "the archives of the side that is given up stay in its old store" {
    split
    cluster_stop
    start_node a
    put a 3
    esdb-scavenge -S a -q --archive --keep 1 --no-require-snapshot --all
    kill_node a
    start_node b
    start_node c
    wait_for 30 put b 4
    esdb-cluster invite a -S b >a.invitation
    start_node a --rejoin --join a.invitation
    wait_for 30 healthy a
    esdb-scavenge -S b -q --archive --keep 1 --no-require-snapshot --all
    esdb-cluster wait --healthy -S a --timeout 60s
    assert_equal "$(esdb-read -S a --all --consistent --with-archive --output data)" "$(esdb-read -S b --all --with-archive --output data)"
    refute_regex "$(esdb-read -S a --all --with-archive --output data)" 2
    assert_file_contains a.log 'the archives stay in'
    assert [ -n "$(find a.damaged-*/archive -name '*.archive')" ]
    assert_equal "$(esdb-archive verify -S b --archive="$(echo a.damaged-*/archive)" --json | jq .own)" false
    assert_equal "$(esdb-archive verify -S b --json | jq .own)" true
}

@test "a dangling link or a world-writable directory is refused before the store or the invitation is touched" {
    local options
    found a
    esdb-cluster invite b -S a >b.invitation
    ln -s disk b
    for options in "--join b.invitation --listen $(spare_address)" '' --rejoin --bootstrap '-S b/' '-S b/orders'; do
        # shellcheck disable=SC2086 # words
        run timeout 30 esdb-raftd -c b.yaml $options
        assert_failure 1
        assert_output --regexp '^esdb-raftd: b: the target of this symbolic link is missing [^:]*: disk: [A-Za-z ]*$'
    done
    run -2 esdb-read -S b --all
    assert_output --partial 'is its disk mounted?'
    run esdb-cluster check -S b
    assert_output --partial 'is its disk mounted?'
    assert [ ! -e disk ]
    mkdir -m 1777 disk
    run timeout 30 esdb-raftd --join b.invitation
    assert_failure 7
    assert_output 'esdb-raftd: b: is world-writable: refused (chmod o-w)'
    assert_equal "$(ls -A disk)" ''
    $(advised 'chmod o-w') b
    join_node b
    wait_for 30 healthy b
    assert_equal "$(find disk -type d -perm -o+w)" ''
}

@test "the procedure for a split brain covers a kept side without a majority" {
    cluster_start a b c
    put a 1
    wait_for 30 esdb-cluster check -S b
    cluster_stop
    rm -r a c
    start_node a --bootstrap
    start_node c
    wait_for 30 has_roles a 'a=voter c=voter'
    start_node b
    wait_for 30 reports a split_brain other_history
    look_up_split
    kill_node a
    kill_node c
    kill_node b
    start_node b --recover --without a,c
    wait_for 30 healthy b
    for n in a c; do
        invite b $n
        follow_start $n '--rejoin --join FILE'
        wait_for 30 healthy $n
    done
    assert_equal "$(numbers a) $(numbers c)" '1 1'
}

@test "damage to the newest event leads to --rejoin, which keeps its peers if it dies after the rename" {
    local log at
    found a
    grow a b --replica
    put a 1
    esdb-append -S b -t Word --data-json '"newest"' words
    wait_for 30 esdb-cluster check -S b
    kill_node b TERM
    log=$(grep -l newest b/log/*.log)
    at=$(grep -abo newest "$log")
    printf N | dd of="$log" bs=1 seek="${at%%:*}" conv=notrunc status=none
    run timeout 30 esdb-raftd -c b.yaml
    assert_output --partial '--rejoin is safe only if'
    run -5 esdb-verify --repair b
    assert_output --partial 'start it with --rejoin'
    printf .damaged-1 >b.rejoined # all that it has done by then
    mv b b.damaged-1
    run -2 esdb-cluster check -S b
    assert_output --partial 'that its disk is mounted'
    start_node b --rejoin
    wait_for 30 healthy b
    assert_equal "$(numbers b)" 1
    assert [ ! -e b.rejoined ]
}

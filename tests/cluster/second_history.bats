#!/usr/bin/env bats
# No second history by accident: --bootstrap after a lost disk, nodes that were rolled back, and --rejoin in place.
# shellcheck disable=SC2034,SC2154 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership
load ../lib/advice
load ../lib/paused

teardown() {
    kill_paused
    cluster_stop
    [ -z "${follower:-}" ] || kill "$follower" 2>/dev/null || true
    [ -z "${mounted:-}" ] || umount -l "$mounted"
}

# invited NODE...: a cluster whose first node knows the others only from its store.
invited() {
    cluster_start "$@"
    sed -i '/^peers:/,$d' "$1.yaml"
    put "$1" 1
    wait_for 30 caught_up
}

lose_disk() {
    kill_node "$1"
    rm -r "$1" "$1.log"
}

@test "--bootstrap on a node that lost its disk is refused while its peers call, and its advice works" {
    invited a b c
    lose_disk a
    start_node a --bootstrap
    ends a 2
    assert_output --regexp 'not bootstrapped, because its cluster is still running on [bc]\.'
    assert [ ! -e a ]
    follow b 'invite a' >a.invitation
    follow_start a 'esdb-raftd -c a.yaml --join FILE'
    wait_for 30 healthy a
    assert_equal "$(numbers a)" 1
    kill_node a
    start_node a --bootstrap # left in a unit
    ends a 2
    assert_output --partial 'already bootstrapped (start it without --bootstrap)'
    start_node a
    put a 2
}

@test "a node that was bootstrapped while its peers were down stops writing when they call, and both sides say so" {
    invited a b c
    kill_node b
    kill_node c
    lose_disk a
    start_node a --bootstrap
    wait_for 30 healthy a
    start_node b
    start_node c
    wait_for 30 reports b split_brain other_incarnation
    assert_output --regexp 'follow "After a split brain" in esdb-raftd'
    wait_for 30 reports a split_brain other_history
    run esdb-append -S a --timeout 100ms -t Number --data-json 2 numbers
    assert_failure 6
    assert_output --partial 'its earlier cluster is still running'
    look_up_split
    kill_node a
    advice=${advice/invite NAME/invite a} follow b 'invite a' >a.invitation
    follow_start a '--rejoin --join FILE'
    wait_for 30 healthy a
    assert_equal "$(numbers a)" 1
}

@test "removing the configured peers does not make a second --bootstrap writable" {
    cluster_start a b c
    lose_disk c
    start_node c --bootstrap
    wait_for 30 reports c split_brain other_history
    run esdb-cluster remove a -S c --timeout 100ms
    assert_failure 6
    run esdb-append -S c --timeout 100ms -t T --no-data s
    assert_failure 6
    refute_output --partial 'esdb-cluster remove'
    look_up_split
    put a 1
    kill_node c
    follow_start c '--rejoin'
    wait_for 30 healthy c
    assert_equal "$(numbers c)" 1
}

@test "status lists whom a waiting node has discovered; once founded, --bootstrap is refused even with a new key" {
    local n
    (umask 077 && echo 'sixteen bytes or more' >secret)
    cluster_configure a b c
    for n in a b c; do
        sed -i '/^peers:/,$d' $n.yaml
        printf '%s\n' 'join_secret_file: secret' \
            "discovery: {static: [127.0.0.1:${node_port[a]}, 127.0.0.1:${node_port[b]}, 127.0.0.1:${node_port[c]}]}" >>$n.yaml
    done
    start_node a --expect a,b,c
    start_node b --expect a,b,c
    wait_for 30 status_has a "^b +discovered +connected +at 127.0.0.1:${node_port[b]}\$"
    wait_for 30 status_has a '^founding: waiting for c \(not found yet\)$'
    run_split esdb-cluster status --json -S a
    assert_failure 2
    assert_equal "$(jq -c '[.role, (.found[] | .name, .connected)]' <<<"$output")" '["waiting","b",true]'
    start_node c --expect a,b,c
    wait_for 30 formed c
    assert [ ! -e a/raft/sock ]
    put c 1
    lose_disk c
    rm c.key
    start_node c --bootstrap
    ends c 2
    assert_output --partial 'its cluster is still running'
    follow_start c 'esdb-raftd -c c.yaml'
    wait_for 30 healthy c
    assert_equal "$(numbers c)" 1
}

@test "a node that has events which a rolled-back majority forgot stops, and both sides say split_brain" {
    election_timeout=10s cluster_start a b c
    kill_node c
    freeze "${node_pid[b]}"
    cp -a b snapshot
    kill -CONT "${node_pid[b]}"
    put a 1
    put a 2
    put a 3
    cluster_stop
    rm -r b a.log
    mv snapshot b
    sed -i '/^election_timeout:/d' b.yaml c.yaml
    start_node b
    start_node c
    wait_for 30 leader
    start_node a
    ends a 5
    assert_output --partial 'b or c was rolled back'
    advice=$output
    wait_for 30 reports b split_brain diverged
    assert_output --partial 'follow "After a split brain"'
    reports a split_brain diverged
    local salvage position
    salvage=$(advised 'esdb-backup restore --salvage a RESCUED')
    mkdir elsewhere
    cp -a a elsewhere # as after a reboot, its head page does not count
    (cd elsewhere && $salvage)
    run esdb-diff elsewhere/RESCUED b
    assert_failure
    position=$(advice=$output advised 'position [0-9]+')
    esdb-read -S elsewhere/RESCUED --all --from "${position#position }" |
        esdb-append -S b -q --idempotent --batch 1
    assert_equal "$(numbers b)" '1 2 3'
    follow_start a 'esdb-raftd -c a.yaml --rejoin'
    wait_for 30 esdb-cluster check -S b
    wait_for 30 esdb-cluster check -S a
}

@test "the others name a node that was rolled back" {
    election_timeout=10s cluster_start a b c
    kill_node b
    cp -a b snapshot
    start_node b
    put b 1
    wait_for 30 healthy a
    kill_node b
    rm -r b
    mv snapshot b
    start_node b
    ends b 5
    assert_output --partial 'was rolled back'
    wait_for 30 reports a degraded rolled_back
    assert_output --partial 'b has stopped because it was rolled back'
    advised 'start b with --rejoin'
    reports b unknown rolled_back
    assert_output --partial 'older copy of its store'
    follow_start b '--rejoin'
    wait_for 30 esdb-cluster check -S a
}

@test "the recovery that --rejoin recommends does not count a voter that came back empty" {
    election_timeout=10s cluster_start a b c
    put a 1
    cluster_stop
    rm -r b
    start_node a
    start_node b
    wait_for 30 reports a no_quorum lost_vote
    run esdb-raftd -c c.yaml --rejoin
    assert_failure 6
    kill_node a
    follow_start a '--recover --without c'
    ends b 2
    follow_start b 'esdb-raftd -c b.yaml --rejoin'
    wait_for 30 has_roles a 'a=voter b=voter'
    put b 2
    assert_equal "$(numbers b)" '1 2'
}

# ---- --rejoin in place ----

# move_to DIRECTORY: a cluster whose node b is stopped, and has its store and an archive there, behind a symbolic link.
move_to() {
    election_timeout=10s cluster_start a b c
    put b 1
    kill_node b
    mkdir b/archive
    echo kept >b/archive/one
    cp -a b/. "$1"
    rm -r b
    ln -s "$1" b
}

rejoined_in() {
    wait_for 30 healthy b
    assert_equal "$(numbers "$1")" 1
    assert_equal "$(<"$1/archive/one")" kept
    esdb-verify -q -S "$1"/.damaged-*
    grep -rq numbers "$1"/.damaged-*/log
    assert_equal "$(readlink b) $(echo ./*.damaged-*)" "$1 ./*.damaged-*"
}

@test "--rejoin works behind a symbolic link, and a follower of the old store is told" {
    move_to disk
    esdb-tail -S b numbers --no-warn stale-node >/dev/null 2>followed 3>&- 4>&- &
    follower=$!
    wait_for 30 is_idle "$follower"
    start_node b --rejoin
    rejoined_in disk
    wait_for 30 grep -q 'moved away or replaced' followed
}

@test "--rejoin works on a mount point" {
    needs_root
    mkdir disk
    mount -t tmpfs none disk || skip 'cannot mount'
    mounted=$PWD/disk
    mkdir disk/lost+found
    move_to disk
    start_node b --rejoin -S disk
    rejoined_in disk
    assert [ -d disk/lost+found ]
}

@test "a --rejoin in place that is killed again and again is completed by the next start" {
    strace -o /dev/null true || skip 'needs strace'
    local option=(--rejoin)
    move_to disk
    sed -i '/^peers:/,$d' b.yaml # it has only the address book of the old store
    until compgen -G 'disk/.damaged-*'; do # each run gets one entry further
        run env ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 timeout 30 strace -o /dev/null -e trace=/^rename \
            -e "inject=/^rename:signal=KILL:when=$((2 + ${#option[@]}))" esdb-raftd -c b.yaml "${option[@]}"
        assert_failure 137
        option=()
    done
    start_node b
    rejoined_in disk
}

@test "a --rejoin in place is completed although a tool has recreated files that were already moved" {
    move_to disk
    mkdir -m 755 disk/.rejoining disk/{,.rejoining/}backup-state
    mv disk/{lock,head,tables} disk/.rejoining
    esdb-read -S b --all --count --no-warn stale-node
    ls -d disk/{lock,head,tables}
    touch disk/.rejoining/.lock.1 # from an earlier tool
    touch disk/tables/of-the-old-log
    start_node b
    rejoined_in disk
    assert_not_exists disk/tables/of-the-old-log
    esdb-verify -q -S b
}

@test "a backup that ends after its store was set aside in place leaves nothing in the way of the new store" {
    strace -o /dev/null true || skip 'needs strace'
    move_to disk
    start_node b # only the backup of a running node is recorded
    wait_for 30 healthy b
    pause_after /^rename 1 esdb-backup -q -S b --strict --tar backup.tar
    assert_exists backup.tar
    kill_node b
    mkdir disk/.damaged-1
    mv disk/* disk/.damaged-1
    finish_paused
    start_node b
    wait_for 30 healthy b
    assert_not_exists disk/backup-state
}

@test "a scavenge whose store was set aside in place creates no directory of archives" {
    strace -o /dev/null true || skip 'needs strace'
    cluster_start a
    put a 1
    put a 2
    pause_after /^openat 1 -P archive esdb-scavenge -q -S a --archive --keep 1 --no-require-snapshot numbers
    mkdir a/.rejoining
    mv a/log a/.rejoining
    refute finish_paused
    assert_not_exists a/archive
}

#!/usr/bin/env bats
# Archives belong to the cluster: they are copied, erased and deleted everywhere, and no only copy is removed.
load ../lib/load
load ../lib/cluster
load ../lib/membership

election_timeout=10s
extra='health: {interval: 200ms, timeout: 10s}'
key=s/0-8.archive

teardown() {
    cluster_stop
    if mountpoint -q c/archive; then umount c/archive; fi
}

# archived NODE [OPTION]: the events e0 to e9, all but the last in an archive.
archived() {
    seq 0 9 | sed 's/.*/{"stream_id":"s","event_id":"e&","event_type":"T","data":"secret&"}/' | esdb-append -S "$1" -q --timeout 30s
    scavenge "$@"
}

scavenge() {
    esdb-scavenge -S "$1" -q "${2:---archive}" --keep 1 --no-require-snapshot s
}

# has NODE KEYS: the files in its folder.
has() {
    [ "$(find "$1/archive" -type f -printf '%P\n' 2>/dev/null | sort | xargs)" = "$2" ]
}

# holds NODE NUMBERS: the events in those files, read without esdb.
holds() {
    [ "$(for f in "$1"/archive/*/*; do tar -xOf "$f" events.jsonl; done 2>/dev/null | jq -r '.data[6:]' | xargs)" = "$2" ]
}

# finds NODE KINDS: what check says there.
finds() {
    [ "$(esdb-cluster check -S "$1" --json | jq -r '.findings[] | .kind + ":" + .nodes[0]' | sort | xargs)" = "$2" ]
}

# Leaves the archive on c alone, as earlier versions did, and c stopped.
only_on_stopped_c() {
    local n
    for n in a b c; do wait_for 30 has $n $key; done
    kill_node b
    kill_node c
    rm -r a/archive b/archive
    start_node b
    wait_for 30 esdb-read -S b --consistent s --count --no-archive
}

@test "a node that dies right after its scavenge loses no archive, and one that was down gets it and every erasure" {
    cluster_start a b c
    kill_node b
    archived c
    kill_node c
    rm -r c
    assert_equal "$(esdb-read -S a s --with-archive --count)" 10

    start_node b
    wait_for 30 has b $key
    grep -q 'archives copied from other nodes: 1' b.log
    replace a c d
    wait_for 30 has d $key

    kill_node d
    esdb-scavenge -S b -q --erase e0
    esdb-scavenge -S b -q --erase e4
    wait_for 30 holds a '1 2 3 5 6 7 8'
    mv b/archive lost # in one step, because the daemon would fill the folder again while rm empties it
    start_node d
    for n in a b d; do wait_for 30 holds $n '1 2 3 5 6 7 8'; done

    esdb-stream delete -S a --hard --confirm=s s
    for n in a b d; do wait_for 30 has $n ''; done
}

@test "remove, replace and --erase say when only a stopped node has an archive, and work once it runs" {
    cluster_start a b c
    archived a
    only_on_stopped_c
    for change in 'remove c' 'replace c d'; do
        # shellcheck disable=SC2086
        run esdb-cluster $change -S a
        assert_failure 9
        assert_output --partial "nothing was changed, because c does not answer, and may have the only copy of the archive $key"
        assert_output --partial 'start this version of esdb-raftd on c'
    done
    run esdb-scavenge -S a -q --erase e9 # this also compacts the log
    assert_failure 9
    run esdb-scavenge -S a -q --erase e3
    assert_failure 4
    assert_output --partial 'not examined: c does not answer'

    start_node c
    wait_for 30 esdb-read -S c --consistent s --count --no-archive
    wait_for 30 esdb-scavenge -S a -q --erase e3
    for n in a b c; do wait_for 30 holds $n '0 1 2 4 5 6 7 8'; done

    only_on_stopped_c
    cp -r c/archive b/
    esdb-cluster remove c --wait --timeout 30s -S b
    wait_for 30 has a $key
}

@test "a node that is replaced stays until its archives are copied, and no events leave the log without a copy" {
    found a
    grow a b --replica
    mkdir b/archive
    touch b/archive/s # in the way of the stream's folder
    archived a
    run esdb-cluster replace a b -S a
    assert_success
    assert_output --partial "a has the only copy of the archive $key; keep it running"
    wait_for 30 has_roles a 'a=voter b=voter'
    esdb-append -S a -q -t T --no-data s
    scavenge a 2>said 3>&- &
    local scavenger=$! ended=0
    wait_for 30 finds a 'archives_stuck:b only_archive:a'
    run esdb-cluster remove a -S a --timeout 5s
    assert_failure 9
    wait $scavenger || ended=$?
    assert_equal $ended 6
    grep -q 'no events were removed, because no majority of the voters has their archives: b: cannot copy' said
    assert_equal "$(esdb-read -S a s --count --no-archive)" 2
    has_roles a 'a=voter b=voter'

    rm b/archive/s
    esdb-scavenge -S b -q --erase e3 # first gets the archive
    wait_for 30 has_roles b 'b=voter'
    assert_equal "$(esdb-read -S b s --with-archive --count)" 10
}

@test "a damaged copy is replaced, and a deleted archive does not come back" {
    cluster_start a b c
    archived a
    for n in b c; do wait_for 30 has $n $key; done
    truncate -s -20 b/archive/$key
    wait_for 30 cmp -s {a,b}/archive/$key
    flip c/archive/$key 60
    esdb-archive -S c delete $key
    wait_for 30 cmp -s {a,c}/archive/$key

    kill_node c
    esdb-archive -S a delete $key
    wait_for 30 has b ''
    start_node c
    wait_for 30 has c ''
    esdb-cluster remove c --timeout 30s -S a
    has a ''
    assert_equal "$(esdb-read -S b s --with-archive --count)" 1
}

@test "an archive is not deleted as the duplicate of a damaged one" {
    cluster_start a
    archived a
    echo damage >a/archive/s/0-9.archive
    run -3 esdb-archive -S a delete $key
    assert_output --partial 'another archive of these versions is damaged'
    esdb-archive -S a delete s/0-9.archive
    assert_equal "$(esdb-read -S a s --with-archive --count)" 10
}

@test "a location outside the store counts for the nodes that have found it, and no daemon touches it" {
    cluster_start a b c
    archived c --archive=cold
    wait_for 30 finds a 'only_archive:c'
    run esdb-cluster replace c d -S a
    assert_failure 9
    assert_output --partial "c is the only node that is known to reach its archives in $(realpath cold)"

    mv cold of-c # the same path is another directory on a's host
    mkdir cold
    scavenge a --archive=cold
    run esdb-cluster remove c -S a
    assert_failure 9
    run esdb-scavenge -S a -q --archive=cold --erase e3
    assert_output --partial 'not examined: the archives that c has in'
    rm -rf cold
    mv of-c cold
    has a ''

    scavenge a --archive=cold
    wait_for 30 finds a ''
    esdb-cluster remove c --wait --timeout 30s -S a
    run esdb-cluster remove a -S a
    assert_failure 9
    esdb-cluster replace a e --force -S a >e.invitation

    mv cold a/archive
    wait_for 30 has b $key
    wait_for 30 finds a ''
}

@test "a tool that finds an archive damaged has the daemon replace it" {
    cluster_start a b
    archived a
    esdb-cluster wait --healthy -S b
    esdb-cluster wait --healthy -S b # after another round, in which the copy was verified
    for tool in 'esdb-read s --with-archive' 'esdb-archive verify'; do
        flip b/archive/$key 60
        run $tool -S b
        assert_failure 5
        assert_output --partial 'esdb-raftd replaces it if another node has a copy: try again'
        wait_for 30 cmp -s {a,b}/archive/$key
        esdb-cluster wait --healthy -S b
        $tool -S b
    done
}

@test "wait --healthy waits for a node that lacks an archive, and a read there says what is missing" {
    cluster_start a b c
    mkdir c/archive
    touch c/archive/s # in the way of the stream's folder
    archived a
    wait_for 30 finds a 'archives_stuck:c'
    for n in a c; do
        run esdb-cluster wait --healthy --timeout 300ms -S $n
        assert_failure 6
    done
    wait_for 30 unhealthy_because c "c lacks archives that other nodes have, such as $key; it cannot copy"
    run esdb-read -S c s --with-archive --consistent
    assert_failure 9
    assert_output --partial 'versions 0..8 were archived, but are not in'
    rm c/archive/s
    esdb-cluster wait --healthy -S c
    has c $key
}

@test "a small disk takes archives, and a full one says how much space it needs" {
    needs_root
    cluster_start a b c
    mkdir c/archive
    mount -t tmpfs -o size=4m none c/archive 2>/dev/null || skip 'cannot mount'
    head -c 4032K /dev/zero >c/archive/.filler
    archived a
    wait_for 30 grep -q 'it needs 129 KiB, with a reserve for the log, but 64 KiB are free' c.log
    rm c/archive/.filler
    wait_for 30 has c $key
}

@test "archived copies of a link go on every node when their source does" {
    cluster_start a b
    printf '{"stream_id":"%s","event_id":"e%s","event_type":"T","data":"secret%s"}\n' s 0 0 s 1 1 t 2 2 | esdb-append -S a -q --timeout 30s
    esdb-link -S a create l s t --jq .
    esdb-link -S a run --once
    esdb-scavenge -S a -q --archive --keep 0 --no-require-snapshot --link l
    wait_for 30 holds b '0 1 2'
    esdb-scavenge -S b -q --erase e0
    wait_for 30 holds a '1 2'
    esdb-stream delete -S a --hard --confirm=t t
    esdb-scavenge -S a -q
    wait_for 30 holds b 1
    run -0 esdb-read -S b --link l --with-archive --count
    assert_output 1
}

@test "an archive that a node has yet to copy is no damage and cannot be given up, but its backup lacks it" {
    cluster_start a b c
    mkdir c/archive
    touch c/archive/s # in the way of the stream's folder
    esdb-backup -S c --with-archive whole
    archived a
    run -9 esdb-backup -S c backup
    assert_output --partial "the backup lacks the archive $key"
    run -9 esdb-backup -S c --with-archive whole
    assert_output --regexp 'may have yet to copy.*esdb-cluster wait --healthy'
    refute_output --partial tape
    [ ! -e whole.kept-1 ]
    run -0 esdb-verify c
    assert_line --partial "note: $key: this node has yet to copy"
    run -4 esdb-archive -S c delete --lost $key
    rm c/archive/s
    esdb-cluster wait -S c --healthy --timeout 60s
    esdb-backup -S c backup
    has backup $key
    esdb-backup -S c whole
    has whole $key
}

@test "a node with a slow disk waits for the lists of the others before it gives up an archive" {
    strace -o /dev/null true || skip 'needs strace'
    cluster_start a b c
    mkdir c/archive
    touch c/archive/s # in the way of the stream's folder
    archived a
    wait_for 30 caught_up
    kill_node c
    strace -D -qq -f -o listings -P "$(pwd -P)/c/archive" -e trace=getdents64 -e inject=getdents64:delay_enter=1s \
        esdb-raftd -c c.yaml 2>>c.log 3>&- 4>&- &
    node_pid['c']=$!
    wait_for 30 esdb-read -S c --consistent s --count --no-archive
    run -4 esdb-archive -S c delete --lost $key
    assert_output --partial 'this node has yet to copy'
}

@test "the doctor does not wait for a node that is slow to list its archives, and says that it cannot tell" {
    strace -o /dev/null true || skip 'needs strace'
    cluster_start a b
    archived a
    wait_for 30 esdb-read -S b --consistent s --count --no-archive
    kill_node a
    kill_node b
    rm "a/archive/$key" "b/archive/$key"
    start_node a
    strace -D -qq -f -o listings -P "$(pwd -P)/b/archive" -e trace=getdents64 -e inject=getdents64:delay_enter=3s \
        esdb-raftd -c b.yaml 2>>b.log 3>&- 4>&- &
    node_pid['b']=$!
    wait_for 60 esdb-read -S a --consistent s --count --no-archive
    ESDB_TIMEOUT=1h run esdb-doctor a
    assert_output --partial 'not all other nodes have said what they have'
}

@test "every node obeys an archive policy, and erases from its directory" {
    cluster_start a b c
    mkdir -p shared/archive
    esdb-stream set -S a --archive=shared/archive s
    archived b --json
    has shared "$key"
    for node in a b c; do
        run -0 esdb-scavenge -q -S $node
        assert_output ''
    done
    wait_for 30 finds a ''
    esdb-scavenge -q -S c --erase e3
    holds shared '0 1 2 4 5 6 7 8'
}

@test "no node of a cluster that was made from a backup changes an inherited directory before that is confirmed" {
    cluster_start a b
    mkdir -p shared/archive
    esdb-stream set -S a --archive=shared/archive s
    archived a --json
    esdb-backup -q -S a backup
    cluster_stop
    rm -r a b
    esdb-backup -q restore backup a
    start_node a --bootstrap
    start_node b
    wait_for 30 healthy b
    wait_for 30 grep -q restored_position b/store.yaml
    for node in a b; do run -3 esdb-archive -S $node delete --before tomorrow s; done
    run -9 esdb-scavenge -q -S b --erase e3
    holds shared '0 1 2 3 4 5 6 7 8'
    esdb-stream set -S a --archive=shared/archive s
    esdb-scavenge -q -S b
    holds shared '0 1 2 4 5 6 7 8'
}

@test "a cluster that was recovered from losing its majority keeps the directory of its policy" {
    cluster_start a b
    mkdir -p shared/archive
    esdb-stream set -S a --archive=shared/archive s
    archived a --json
    cluster_stop
    start_node a --recover --without b
    wait_for 30 eval 'esdb-read -S a --all --system | grep ClusterRecovered'
    esdb-scavenge -q -S a --erase e3
    holds shared '0 1 2 4 5 6 7 8'
    esdb-backup -q -S a --no-archive backup
    esdb-backup -q restore backup copy
    run -3 esdb-archive -S copy delete "$key"
}

@test "archives expire on every node, also on one that was down" {
    cluster_start a b c
    archived a
    for n in a b c; do wait_for 30 has $n $key; done
    events 2 s | esdb-append -S a -q
    scavenge a
    for n in a b c; do wait_for 30 has $n "$key s/9-10.archive"; done
    kill_node c
    esdb-archive -S b delete -q --before tomorrow s
    start_node c
    for n in a b c; do
        wait_for 30 has $n ''
        esdb-archive -S $n verify
    done
}

@test "archives expire in a shared location, and in one for each node" {
    cluster_start a b c
    archived a --archive=shared
    esdb-read -S b --consistent s --count --no-archive
    esdb-archive -S b delete -q --archive shared --before tomorrow s
    events 2 s | esdb-append -S a -q
    run -0 scavenge a --archive=shared
    assert_output ''
    for n in b c; do
        events 2 s | esdb-append -S $n -q
        scavenge $n --archive=cold-$n
    done
    esdb-archive -S c delete -q --archive cold-c --before tomorrow s
    esdb-archive -S a delete -q --archive shared --before tomorrow s
    run -9 esdb-read -S a s --with-archive=shared --count
    esdb-archive -S b delete -q --archive cold-b --before tomorrow s
    run -0 esdb-read -S b s --with-archive=cold-b --count
    assert_output 1
    assert_empty_stdout find shared cold-b cold-c -type f
}

#!/usr/bin/env bats
# A node that was away replaces the segment that it had begun, because the others have scavenged it.
# shellcheck disable=SC2154,SC2034 # variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/membership

export ESDB_NO_WARN=stale-node # even those who accept old data must not see a half-done installation

teardown() {
    kill -KILL "${reader:-}" "${follower:-}" 2>/dev/null || true
    cluster_stop
}

# fill STREAM COUNT
fill() {
    seq -f '{"event_type":"T","data":"%080g"}' "$2" | esdb-append -q --timeout 30s --batch 20 "$1"
}

two_nodes() {
    esdb-init --segment-size 64K --store-id "$cluster_id" a
    found a
    grow a c --replica
    export ESDB_STORE=a
}

stop_c() {
    wait_for 30 caught_up
    kill_node c TERM
}

# Restarts a, which would otherwise remember the frames as they were.
scavenge_a() {
    esdb-scavenge -q "$@"
    kill_node a TERM
    start_node a
    put a 1
}

# The segment that c has begun holds the stream "kept", and the deletion of an older stream.
c_is_overtaken() {
    command -v strace >/dev/null || skip 'needs strace'
    two_nodes
    fill deleted 5
    fill other 1000
    fill kept 5
    esdb-stream delete deleted
    stop_c
    fill old 2000
    scavenge_a --keep 10 --no-require-snapshot old
}

# install_until NTH: starts c, and freezes it when it has renamed that many segments into its log.
install_until() {
    strace -D -f -o calls -P "$PWD/c/log" -e trace=fsync -e "inject=fsync:signal=STOP:when=$1" esdb-raftd -c c.yaml 2>>c.log 3>&- 4>&- &
    node_pid[c]=$!
    wait_for 30 grep -qs 'stopped by SIGSTOP' calls
}

reads_wait_until_c_goes_on() {
    ESDB_TIMEOUT=60s esdb-read -S c kept --count >count 2>said 3>&- &
    reader=$!
    run -6 esdb-read -S c deleted
    assert_output --partial 'esdb-raftd is installing segments from another node'
    kill -CONT "${node_pid[c]}"
    wait "$reader"
    assert_equal "$(cat count)" 5
    run -4 esdb-read -S c deleted
}

@test "new reads wait while a node replaces its segment" {
    c_is_overtaken
    install_until 1
    reads_wait_until_c_goes_on
}

@test "new reads wait while a node installs the segments after it" {
    c_is_overtaken
    install_until 2
    reads_wait_until_c_goes_on
}

has_closed_old_files() {
    ls -l "/proc/${node_pid[a]}/fd" >descriptors || return 1
    ! grep -q '\.log (deleted)' descriptors
}

# Lets c go on from each message at which it has stopped, until it has stopped at that of the installation.
has_installed() {
    local stops
    stops=$(grep -cs -- "^${node_pid[c]} .*stopped by SIGSTOP" calls) || return 1
    [ "$stops" -gt "${passed:-0}" ] || return 1
    ! grep -q 'installed fetched' c.log || return 0
    passed=$stops
    kill -CONT "${node_pid[c]}"
    return 1
}

@test "new reads wait for the decision to remove events, if that is not among the fetched segments" {
    command -v strace >/dev/null || skip 'needs strace'
    two_nodes
    fill kept 5
    stop_c
    fill old 5
    fill other 2000
    esdb-stream truncate --before 5 old
    esdb-scavenge -q # after a restart, a would offer its whole log
    wait_for 60 has_closed_old_files
    strace -D -f -o calls -P "$PWD/c.log" -e trace=write -e inject=write:signal=STOP esdb-raftd -c c.yaml 2>>c.log 3>&- 4>&- &
    node_pid[c]=$!
    wait_for 60 has_installed
    run -6 esdb-read -S c kept
}

@test "a node that is killed while it installs stays readable" {
    local segments replaced_from
    c_is_overtaken
    segments=(c/log/*.log)
    replaced_from=$(esdb-dump --json "${segments[-1]}" | jq -s 'map(.first_position | values) | first')
    install_until 2
    kill_node c
    # Until its daemon returns, it shows only what precedes the segment that it has replaced.
    ESDB_TIMEOUT=1h run -0 unless_it_hangs esdb-read -S c other --count
    assert_output "$(esdb-read other --select ".position < $replaced_from" --count)"
    assert [ "$output" -gt 0 ]
    start_node c
    wait_for 30 healthy c
    assert_equal "$(esdb-read -S c other --count)" 1000
}

@test "a follower outlasts a long installation" {
    c_is_overtaken
    esdb-tail -S c kept >tailed 2>said 3>&- &
    follower=$!
    wait_for 30 eval '[ "$(wc -l <tailed)" = 5 ]'
    install_until 2
    outlast 6 "$follower"
    kill -CONT "${node_pid[c]}"
    fill kept 5
    wait_for 30 eval '[ "$(wc -l <tailed)" -ge 10 ]'
    assert_equal "$(jq .version tailed)" "$(seq 0 9)"
}

@test "proofs hold on a node that has an older tombstone of a stream that was permanently deleted while it was away" {
    two_nodes
    esdb-proof start
    esdb-token keygen books.key >books.did
    fill customer 10
    esdb-stream truncate --before 2 customer
    fill other 1000
    stop_c
    fill other 1000
    esdb-stream delete --hard --confirm=customer customer
    fill other 1000
    scavenge_a
    esdb-proof checkpoint --key books.key >signed
    start_node c
    wait_for 30 healthy c
    assert_equal "$(esdb-read -S c --system '$meta:customer' | jq -r .event_type)" '$stream-truncated'
    run -0 esdb-proof verify -S c --signer books.did signed
    refute_output --partial tampered
}

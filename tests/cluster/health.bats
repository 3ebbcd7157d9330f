#!/usr/bin/env bats
# Monitoring a cluster: health, watch, check, and /health of the daemon. tests/faults/verdicts plants more faults.
# shellcheck disable=SC2034,SC2154 # the variables of cluster.bash
load ../lib/load
load ../lib/cluster

election_timeout=10s # the first node stays the leader, even on a busy machine
extra='health: {interval: 50ms, timeout: 200ms, failures: 3}'

teardown() {
    [ -z "${watcher:-}" ] || kill "$watcher" 2>/dev/null || true
    cluster_stop
}

# says STATUS REGEX ACTION [OPTION...]: esdb-cluster exits with that status, and its output matches.
says() {
    run esdb-cluster "${@:3}"
    [ "$status" -eq "$1" ] && [[ $output =~ $2 ]]
}

# http PORT REQUEST: prints the response.
http() {
    local socket
    exec {socket}<>"/dev/tcp/127.0.0.1/$1" || return 1
    printf '%s HTTP/1.1\r\nHost: x\r\n\r\n' "$2" >&"$socket"
    cat <&"$socket"
    exec {socket}>&-
}

# answers PORT PATH REGEX
answers() {
    [[ $(http "$1" "GET $2" 2>/dev/null) =~ $3 ]]
}

@test "health tells at which depth a node fails, announces its recovery, and forgets a removed node" {
    cluster_start a b c
    wait_for 30 says 0 $'^a +healthy +leader, commit [0-9]+\nb +healthy +follower, commit [0-9]+\nc +healthy' health -S b
    mv c/store.yaml .
    wait_for 30 says 9 'c +failed +cannot read its store: .*store.yaml' health -S b
    mv store.yaml c
    freeze "${node_pid[c]}"
    wait_for 30 says 9 'c +failed +is connected but not responding \([0-9]+ failed probes\)' health -S b
    kill_node c
    wait_for 30 says 9 '"node":"c","state":"failed","condition":"unreachable"' health --json -S b
    jq_true -s 'map(.node) == ["a", "b", "c"] and .[2].failures >= 3 and (.[2] | has("commit") | not)' <<<"$output"
    start_node c
    wait_for 30 says 0 'c +healthy' health -S b
    assert_regex "$(grep -o 'c has [fr].*' b.log | tail -n 2)" $'^c has failed: it .*; see esdb-cluster check\nc has recovered$'
    esdb-cluster remove c --wait --timeout 30s -S a
    wait_for 30 says 0 $'^a [^\n]*\nb [^\n]*$' health -S b
    wait_for 30 says 6 $'^unknown\nthis node, c, was removed' check -S c
    wait_for 30 says 0 '^healthy' check -S b
}

@test "a node is suspect until the configured number of probes has failed" {
    extra='health: {interval: 50ms, timeout: 200ms, failures: 1000}'
    cluster_start a b
    kill_node b
    wait_for 30 says 9 'b +suspect +cannot be reached \([4-9] failed probes\)|b +suspect .*\([0-9]{2,} failed' health -S a
    refute grep -q 'b has failed' a.log
}

@test "check prints one word, then what is wrong and what to do" {
    cluster_start a b c
    wait_for 30 says 0 $'^healthy\na leads in term [0-9]+; every node has the same log up to frame [0-9]+$' check -S c
    kill_node c
    wait_for 30 says 9 $'^degraded\nc cannot be reached\n    check that esdb-raftd is running on c, ' check -S b
    run esdb-cluster check -S c --timeout 100ms
    assert_failure 6
    assert_line --index 0 unknown
    kill_node b
    wait_for 30 says 6 '"verdict":"no_quorum"' check --json --timeout 300ms -S a
    jq_true '.findings[0].problem == "a reaches 1 of 3 voters, but a quorum is 2"' <<<"$output"
    jq_true '[.findings[].nodes[]] | contains(["b", "c"])' <<<"$output"
}

@test "check reports a node that was bootstrapped separately, until it has rejoined" {
    cluster_start a b c
    kill_node c
    rm -r c
    start_node c --bootstrap
    wait_for 30 says 5 $'^split_brain\nc and a have different incarnations.*"After a split brain" in esdb-raftd' check -S a
    wait_for 30 says 5 '^split_brain' check -S c
    esdb-cluster watch --timeout 200ms -S c >watched 3>&- 4>&- &
    watcher=$!
    wait_for 30 grep -q 'leader c' watched
    kill_node c
    start_node c --rejoin
    wait_for 30 says 0 '^healthy' check -S a
    wait_for 30 grep -q 'leader a' watched # in the new directory
}

# secede NODE OTHER: continues from the saved stores without OTHER. The result is NODE.alone.
secede() {
    rm -r a b
    cp -a a.saved a
    cp -a b.saved b
    start_node a
    start_node b
    wait_for 30 esdb-cluster remove "$2" --wait -S "$1"
    events 40 "only-$1" | esdb-append -q --batch 1 --timeout 30s -S "$1"
    cluster_stop
    mv "$1" "$1.alone"
    mkdir "$1"
}

frames() {
    esdb-dump --json -S "$1" | jq -r 'select(.what == "frame") | "\(.index) \(.checksum)"'
}

@test "check --deep finds the first frame in which two halves of a cluster differ" {
    election_timeout=''
    cluster_start a b
    events 30 common | esdb-append -q --batch 1 --timeout 30s -S a
    cluster_stop
    cp -a a a.saved
    cp -a b b.saved
    secede a b
    secede b a
    rm -r a b
    mv a.alone a
    mv b.alone b
    first=$(diff <(frames a) <(frames b) | awk '$1 == "<" && !n++ { print $2 }')
    start_node a
    start_node b
    wait_for 30 says 5 'logs of [ab] and [ab] differ at frame [0-9]+ \(--deep finds' check -S a
    wait_for 30 says 5 "differ from frame $first on" check --deep -S b
}

@test "a node that is still fetching the store is not healthy, wherever one asks" {
    extra+=$'\nlimits: {trail: 64K, fetch_rate: 64K}'
    esdb-init --segment-size 64K a >/dev/null
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_configure a b
    events 30000 s | esdb-append -S a -q --batch 100 # takes minutes to fetch
    free_port port
    echo "metrics: 127.0.0.1:$port" >>b.yaml
    start_node b
    wait_for 30 answers "$port" /health '503 .*not ready: this node has no store yet'
    answers "$port" /health/live '200 OK'
    wait_for 30 says 6 '^unknown' check -S b
    start_node a --bootstrap
    wait_for 30 answers "$port" /health/ready '503 .*this node lags behind'
    for n in a b; do
        wait_for 30 says 9 'b +suspect +lags behind' health -S "$n"
        wait_for 30 says 9 $'^degraded\nb lags behind' check --timeout 300ms -S "$n"
        status_has "$n" '^not healthy'
        run esdb-cluster wait --healthy --timeout 100ms -S "$n"
        assert_failure 6
    done
}

@test "a node is live without a quorum, but ready only with one" {
    election_timeout=''
    cluster_configure a b
    free_port port
    echo "metrics: localhost:$port" >>a.yaml
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
    wait_for 30 answers "$port" /health/ready $'200 OK.*\nready$'
    wait_for 30 answers "$port" /metrics 'esdb_raft_ready 1.*esdb_raft_node_state\{peer="b",state="healthy"\} 1'
    kill_node b
    wait_for 30 answers "$port" '/health?x=1' '503 Service Unavailable.*not ready: this node has no leader'
    wait_for 30 answers "$port" /metrics 'esdb_raft_ready 0.*esdb_raft_node_state\{peer="b",state="failed"\} 1'
    for _ in {1..70}; do # idle connections do not crowd out the probe
        exec {idle}<>"/dev/tcp/127.0.0.1/$port"
    done
    answers "$port" /health/live $'200 OK.*\nlive$'
    run http "$port" 'HEAD /health/live'
    assert_line --index 0 --partial '200 OK'
    refute_line live
}

@test "watch --exec runs a command for each change, and goes on when it fails" {
    cluster_start a b c
    # shellcheck disable=SC2016 # the command expands them
    esdb-cluster watch -S a --timeout 1s --exec -- sh -c 'cat >>inputs; echo "$ESDB_NODE:$ESDB_PREVIOUS_STATE>$ESDB_STATE"; exit 3' \
        >changes 2>said 3>&- 4>&- &
    watcher=$!
    wait_for 30 grep -Eq '^c:.*>healthy' changes
    kill_node c
    wait_for 30 grep -Eq '^c:(suspect|healthy)>failed' changes
    start_node c
    wait_for 30 eval "grep '^c:' changes | tail -n 1 | grep -Eq '(failed|suspect)>healthy'"
    esdb-cluster remove c --timeout 30s -S a
    wait_for 30 grep -Eq '^c:.*>removed' changes
    kill_node a
    wait_for 30 eval "tail -n 1 changes | grep -q '>no_daemon'"
    jq -es 'any(.leader == "a") and any(.node == "c" and .state == "failed") and any(. == {daemon: false})' inputs
    grep -q 'sh: exit status 3' said
    run -127 esdb-cluster watch -S b --exec -- no-such-command
    assert_output --partial 'no-such-command: No such file'
}

@test "watch --exec looks up its command as a shell does, also for a user who cannot search all of PATH" {
    cluster_start a
    kill_node a
    mkdir locked plain
    touch plain/tool
    cp "$BUILD_DIR/bin/esdb-cluster" .
    open_to_others
    [ "$(id -u)" -ne 0 ] || chown -R 65534 a
    chmod 0 locked
    watch() { as_nobody env PATH="$PWD/locked:$PWD/plain" ./esdb-cluster watch -S a --exec -- "$1"; }
    run -127 watch absent
    assert_line 'esdb-cluster: absent: No such file or directory'
    run -127 watch plain/tool/below
    run -126 watch tool
    assert_line 'esdb-cluster: tool: Permission denied'
    chmod 700 locked
}

@test "watch prints nodes only with --nodes; check --watch prints each new verdict" {
    cluster_start a b c
    esdb-cluster watch -S a >leaders 3>&- 4>&- &
    node_pid[leaders]=$!
    wait_for 30 grep -q 'leader a' leaders
    esdb-cluster watch --nodes -S a >nodes 3>&- 4>&- &
    watcher=$!
    esdb-cluster check --watch --json -S a >verdicts 3>&- 4>&- &
    node_pid[check]=$!
    wait_for 30 grep -q '"verdict":"healthy"' verdicts
    kill_node c
    wait_for 30 grep -qx 'node c failed: cannot be reached' nodes
    wait_for 30 grep -q '"verdict":"degraded"' verdicts
    start_node c
    wait_for 30 eval "sed '1,/^node c failed/d' nodes | grep -qx 'node c healthy again'"
    refute grep node leaders
    kill_node check TERM
    assert_equal "$node_status" 0
}

@test "wrong usage of health, check and watch" {
    esdb-init alone >/dev/null
    says 2 'is not a replicated store' check -S alone
    says 2 'is not a replicated store' health -S alone
    says 2 nowhere check -S nowhere
    says 2 '--deep can only be used with check' health --deep -S alone
    says 2 '--exec requires --watch' check -S alone --exec -- true
    says 2 'missing COMMAND' watch --exec -S alone
    says 2 '--wait can only be used with' status --wait -S alone
}

#!/usr/bin/env bats
# What monitors see: the failure tolerance, a single node, the findings of nodes, and the lines of ESDB_TRACE.
# shellcheck disable=SC2034,SC2154 # the variables of cluster.bash
load ../lib/load
load ../lib/cluster
load ../lib/http
load ../lib/observe

election_timeout=10s
extra='health: {interval: 50ms, timeout: 1s, failures: 2}'

setup() {
    esdb_setup
}

teardown() {
    [ -z "${SERVER:-}" ] || kill_server
    stop_background
    cluster_stop
}

has_metric() {
    curl -s "http://127.0.0.1:$port/metrics" | grep -x "$1"
}

checks() {
    { esdb-cluster check --json --timeout 300ms -S a || true; } | jq_true "$1"
}

answers() {
    [ "$(curl -s -o /dev/null -w '%{http_code}' "$URL/health")" = "$1" ]
}

# Leaves the store of a with a stand-in for its daemon.
fake_daemon() {
    cluster_start a
    kill_node a TERM
    mkdir answers
    background python3 "$BATS_TEST_DIRNAME/fake_daemon.py" a
    echo 'term 2 leader a' >answers/leader
    echo 'request 1' >'answers/archives refresh'
    printf yes >'answers/archives complete'
    wait_for 30 test -S a/esdb.sock
}

# node_line NAME STATE CONDITION [PROBLEM]: in the answer to a question about the nodes.
node_line() {
    echo "$1 voter $2 0 $3 0 0 7 2 5 5 abc ${4:-is healthy}"
}

@test "check, the metrics and the trace follow a voter that fails and recovers" {
    cluster_configure a b c
    free_port port
    echo "metrics: 127.0.0.1:$port" >>a.yaml
    ESDB_TRACE=$PWD/a.jsonl start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
    wait_for 30 checks '.verdict == "healthy" and .failure_tolerance == 1'
    wait_for 30 has_metric 'esdb_raft_failure_tolerance 1'
    ESDB_TRACE=$PWD/check.jsonl background esdb-cluster check --watch --interval 100ms --json --timeout 300ms -S a >watched
    wait_for 30 traced check.jsonl '.op == "verdict" and .name == "a" and .state == "healthy"'

    kill_node c
    wait_for 30 grep -q '"verdict":"degraded".*"failure_tolerance":0' watched
    wait_for 30 has_metric 'esdb_raft_failure_tolerance 0'
    wait_for 30 traced check.jsonl '.op == "verdict" and .state == "degraded" and .kind == "unreachable"'
    wait_for 30 traced a.jsonl '.op == "probe" and .peer == "c" and .state == "failed" and .kind == "unreachable"'
    run -9 esdb-cluster health c -S a
    assert_output --regexp $'^c +failed +cannot be reached[^\n]*$'
    wait_for 30 esdb-cluster health b -S a
    assert_equal "$(esdb-cluster health b --json -S a | jq -r .node)" b
    run -2 esdb-cluster health x -S a
    assert_output --partial 'x is not a node of this store'

    start_node c
    wait_for 30 has_metric 'esdb_raft_failure_tolerance 1'
    wait_for 30 traced a.jsonl '.op == "probe" and .peer == "c" and .state == "recovered"'
}

@test "a node that cannot serve is not ready, and the others count it as lost" {
    cluster_configure a b c
    free_port port
    echo "metrics: 127.0.0.1:$port" >>a.yaml
    echo 'disk_timeout: 1s' >>c.yaml
    start_node a --bootstrap
    start_node b
    start_node c
    wait_for 30 voters a 3
    start_server -S c
    wait_for 30 answers 200
    until mkdir c/raft/probe; do rm -f c/raft/probe; done
    wait_for 30 has_metric 'esdb_raft_finding{peer="c",kind="disk_fails"} 3'
    has_metric 'esdb_raft_failure_tolerance 0'
    checks '.verdict == "degraded" and .failure_tolerance == 0'
    answers 503
    status_has a '^not healthy'
    rmdir c/raft/probe
    wait_for 30 answers 200
    wait_for 30 has_metric 'esdb_raft_failure_tolerance 1'
    refute has_metric 'esdb_raft_finding.*'
}

@test "wrong intervals and operands" {
    run -2 esdb-cluster check --watch --interval 1ms -S a
    assert_output --partial 'must be between 100ms and 1d'
    run -2 esdb-cluster check --interval 5s -S a
    assert_output --partial 'requires --watch'
    run -2 esdb-cluster health a b -S a
    assert_output --partial 'too many operands'
}

@test "check, health and wait show findings of a kind that they do not know" {
    fake_daemon
    {
        echo 'a a 2 3'
        node_line a healthy ok
        printf '\tnotice\tdusty\tis dusty\tclean a\n'
        node_line b healthy ok
        node_line c healthy ok
    } | tee 'answers/detailed nodes' >'answers/detailed survey'
    run -0 esdb-cluster check -S a
    assert_output --regexp $'^healthy\n.*\na is dusty\n    clean a$'
    esdb-cluster wait --healthy -S a
    checks '.failure_tolerance == 1'

    {
        echo 'a a 2 3'
        node_line a healthy ok
        node_line b healthy ok
        node_line c suspect wet 'is wet'
        printf '\tcannot_serve\twet\tis wet\tdry c\n\tnotice\tdusty\tis dusty\tclean c\n'
    } | tee 'answers/detailed nodes' >'answers/detailed survey'
    run -9 esdb-cluster check --timeout 100ms -S a
    assert_output $'degraded\nc is wet\n    dry c\nc is dusty\n    clean c'
    checks '.failure_tolerance == 0 and (.findings | map(.kind)) == ["wet", "dusty"]'
    run -9 esdb-cluster health c -S a
    assert_output --regexp $'^c +suspect +is wet\n +is dusty$'
    run -9 esdb-cluster health c --json -S a
    jq_true '.findings[0] == {kind: "wet", severity: "cannot_serve", problem: "is wet", advice: "dry c"}' <<<"$output"
    run -6 esdb-cluster wait --healthy --timeout 100ms -S a
    assert_output --partial 'c is wet'
}

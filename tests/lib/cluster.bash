# cluster.bash: a cluster of esdb-raftd on loopback, in the working directory: NODE.yaml, NODE.key, NODE.log, the store NODE.

cluster_id=0190d3a8-6e4b-7c1f-9a3e-0123456789ab
declare -gA node_port node_pid

# free_port VARIABLE: an unused port, reserved against other tests by a lock on a file named after it. It lies below the
# ephemeral range (32768), so that no outgoing connection can take it before the node starts.
free_port() {
    local number lock
    mkdir -p "${TMPDIR:-/tmp}/esdb-test-ports.$UID"
    while :; do
        number=$((16000 + SRANDOM % 16000))
        exec {lock}>"${TMPDIR:-/tmp}/esdb-test-ports.$UID/$number"
        if flock -n "$lock" && ! (exec 3<>"/dev/tcp/127.0.0.1/$number") 2>/dev/null; then
            break
        fi
        exec {lock}>&-
    done
    printf -v "$1" %s "$number"
}

# cluster_configure NODE...: keys and configurations. $extra: more lines for each. $election_timeout: with the default, a busy
# machine can cause an election at any time, so a test that expects the first node to stay the leader sets a long one.
cluster_configure() {
    local n m port
    [ "$(type -t needs_built)" != function ] || needs_built esdb-raftd # scripts outside bats cannot skip
    for n in "$@"; do
        free_port port
        node_port[$n]=$port
        esdb-raftd --keygen "$n.key" >"$n.pub" || return 1
    done
    for n in "$@"; do
        {
            printf 'node: %s\nstore: %s\nstore_id: %s\nkey_file: %s.key\n' "$n" "$n" "$cluster_id" "$n"
            [ -z "${election_timeout:-}" ] || printf 'election_timeout: %s\n' "$election_timeout"
            printf 'listen: 127.0.0.1:%s\n%s\npeers:\n' "${node_port[$n]}" "${extra:-}"
            for m in "$@"; do
                printf '  - {name: %s, address: "127.0.0.1:%s", public_key: %s}\n' "$m" "${node_port[$m]}" "$(cat "$m.pub")"
            done
        } >"$n.yaml"
    done
}

# start_node NODE [OPTION...]
start_node() {
    local n=$1
    shift
    esdb-raftd -c "$n.yaml" "$@" 2>>"$n.log" 3>&- 4>&- &
    node_pid[$n]=$!
}

# kill_node NODE [SIGNAL]: and waits for its end. $node_status: how it ended.
kill_node() {
    kill "-${2:-KILL}" "${node_pid[$1]}" 2>/dev/null
    node_status=0
    wait "${node_pid[$1]}" 2>/dev/null || node_status=$?
    unset "node_pid[$1]"
}

# Prints the running node that is the leader in the highest term; fails if there is none.
leader() {
    local n
    for n in "${!node_pid[@]}"; do
        esdb-cluster status -S "$n" --json --timeout 1s 2>/dev/null || true
    done | jq -rs 'map(select(.role == "leader")) | max_by(.term) | .node // empty' | grep .
}

# cluster_start NODE...: the first is bootstrapped. All are voters at the end.
cluster_start() {
    local n
    cluster_configure "$@" || return 1
    start_node "$1" --bootstrap
    for n in "${@:2}"; do start_node "$n"; done
    wait_for 30 voters "$1" $#
}

# voters NODE COUNT: NODE knows of COUNT voters, and all running nodes show the same events. If those are all configured nodes,
# the cluster has also recorded that it is formed, so it writes nothing more by itself.
voters() {
    [ "$(esdb-cluster members -S "$1" 2>/dev/null | grep -c ' voter ')" -ge "$2" ] || return 1
    if [ "$2" -eq "$(grep -c '{name:' "$1.yaml")" ]; then
        formed "$1" && healthy "$1" || return 1
    fi
    caught_up
}

formed() {
    [ "$(esdb-read -S "$1" --no-warn stale-node --system '$cluster' --type ClusterFormed --count 2>/dev/null)" -ge 1 ] 2>/dev/null
}

# healthy NODE: every configured node is a voter and has everything that is committed.
healthy() {
    esdb-cluster wait --healthy -S "$1" --timeout 1s 2>/dev/null
}

# unhealthy_because NODE TEXT: a short wait for health fails, with that reason. Use it with wait_for: on a busy machine, the reason can
# also be a node that was slow to respond.
unhealthy_because() {
    run esdb-cluster wait --healthy -S "$1" --timeout 300ms
    # shellcheck disable=SC2154 # set by run
    [[ $status == 6 && $output == *"$2"* ]]
}

# status_has NODE REGEX: a line of its status matches.
status_has() {
    grep -Eq -- "$2" <<<"$(esdb-cluster status -S "$1" 2>/dev/null)"
}

# Every node that runs shows the same events.
caught_up() {
    local n first='' now
    for n in "${!node_pid[@]}"; do
        [ -e "$n/store.yaml" ] || return 1
        now=$(esdb-read --no-archive --no-warn stale-node -S "$n" --all --system | sha256sum)
        [ "${first:=$now}" = "$now" ] || return 1
    done
}

cluster_stop() {
    local n
    for n in "${!node_pid[@]}"; do kill_node "$n"; done
}

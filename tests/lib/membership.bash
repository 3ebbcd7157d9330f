# membership.bash: changing the members of a cluster from cluster.bash.
# shellcheck disable=SC2154 # node_pid

# Prints an unused loopback address. The port is only reserved until then, so use it at once.
spare_address() {
    local port
    free_port port
    echo "127.0.0.1:$port"
}

# found NODE: a cluster of one, whose configuration lists no peers.
found() {
    cluster_configure "$1"
    sed -i '/^peers:/,$d' "$1.yaml"
    start_node "$1" --bootstrap
    wait_for 30 healthy "$1" # a restored store shows the ClusterFormed of its origin before the daemon runs
    wait_for 30 formed "$1"
}

# join_node NODE [OPTION...]: with NODE.invitation.
join_node() {
    local n=$1 port listen=()
    shift
    if [ ! -e "$n.yaml" ]; then
        free_port port
        listen=(--listen "127.0.0.1:$port")
    fi
    esdb-raftd --join "$n.invitation" "${listen[@]}" "$@" 2>>"$n.log" 3>&- 4>&- &
    node_pid[$n]=$!
}

# grow MEMBER NODE [OPTION...]: invites NODE and waits until it takes part.
grow() {
    esdb-cluster invite "$2" -S "$1" --timeout 30s "${@:3}" >"$2.invitation"
    join_node "$2"
    wait_for 30 healthy "$2"
    wait_for 30 healthy "$1"
}

# replace MEMBER OLD NEW [OPTION...]
replace() {
    esdb-cluster replace "$2" "$3" -S "$1" --timeout 30s >"$3.invitation"
    join_node "${@:3}"
    wait_for 30 healthy "$3"
}

# roles NODE: the membership as NODE knows it.
roles() {
    esdb-cluster members -S "$1" --json 2>/dev/null | jq -rs 'map(.name + "=" + .role) | sort | join(" ")'
}

has_roles() {
    [ "$(roles "$1")" = "$2" ]
}

put() {
    esdb-append -S "$1" -q --timeout 30s -t Number --data-json "$2" numbers
}

# numbers NODE: those that its store has, whether or not the node is in touch.
numbers() {
    esdb-read -S "$1" --no-warn stale-node numbers | jq .data | xargs
}

# slow_disks.bash: an addition to cluster.bash, for nodes whose syncs can be delayed (tests/faults/programs/machineshim.c).

# with_machine_module CODE ARGUMENT...: runs Python with machine.py.
with_machine_module() {
    PYTHONPATH=$(dirname "${BASH_SOURCE[0]}") python3 -B -c "import machine, sys; $1" "${@:2}"
}

# delay_syncs MILLISECONDS NODE...: from now on, each of their syncs takes that much longer.
delay_syncs() {
    with_machine_module 'import struct
values = {"slow_syncs": 1000, "delay_min_ms": int(sys.argv[1]), "delay_max_ms": int(sys.argv[1])}
for node in sys.argv[2:]:
    with open(f"{node}.switches", "r+b") as out:  # in place, because the node has mapped it
        out.write(b"".join(struct.pack("q", values.get(name, 0)) for name in machine.SWITCHES))' "$@"
}

# start_node_with_shim NODE [OPTION...]
start_node_with_shim() {
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 MACHINE_SWITCHES=$PWD/$1.switches LD_PRELOAD=$PWD/shim.so start_node "$@"
}

# cluster_start_with_shim BUILD NODE...: like cluster_start.
cluster_start_with_shim() {
    local n options=(--bootstrap)
    cp "$1/faults/machineshim.so" shim.so || return 1 # LD_PRELOAD cannot name a path with a space
    shift
    cluster_configure "$@" || return 1
    with_machine_module '[machine.Machine(f"{node}.switches") for node in sys.argv[1:]]' "$@"
    for n; do
        start_node_with_shim "$n" "${options[@]}"
        options=()
    done
    wait_for 30 voters "$1" $#
}

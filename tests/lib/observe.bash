# observe.bash: for tests of telemetry and memory pressure. Load it after lib/load.

# background COMMAND…: starts it, for stop_background. Sets $job. Its standard input stays the caller's.
background() {
    "$@" <&0 3>&- 4>&- &
    job=$!
    started+=("$job")
}

stop_background() {
    local pid
    for pid in "${started[@]}"; do
        kill -KILL "$pid" 2>/dev/null || true
        wait "$pid" 2>/dev/null || true
    done
    started=()
}

# fake_cgroup PERCENT: makes the tools watch the directory "group", whose limit is 100 MiB. Postponed work gets no turn.
fake_cgroup() {
    mkdir group
    echo $((100 << 20)) >group/memory.max
    printf 'anon 1\ninactive_file %d\nactive_file 0\n' $((10 << 20)) >group/memory.stat
    use_memory "$1"
    export ESDB_MEMORY_WATCH=yes ESDB_MEMORY_CGROUP=$PWD/group ESDB_MEMORY_WAIT=1h
}

# use_memory PERCENT: besides the inactive page cache.
use_memory() {
    echo $((($1 + 10) << 20)) >group/new
    mv group/new group/memory.current
}

# traced FILE CONDITION: a line meets the jq condition.
traced() {
    jq -esR "split(\"\\n\") | any(fromjson? | $2)" "$1" >/dev/null 2>&1
}

has_lines() {
    [ -e "$1" ] && [ "$(lines_of "$1")" -ge "$2" ]
}

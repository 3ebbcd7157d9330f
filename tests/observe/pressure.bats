#!/usr/bin/env bats
# Memory pressure in the tools and daemons, mostly with a directory that stands in for a control group.

load ../lib/load
load ../lib/observe
load ../lib/cgroup
load ../lib/cluster
load ../lib/http

setup() {
    esdb_setup
    new_store store --durability none --segment-size 64K
}

teardown() {
    stop_background
    cluster_stop
    stop_server
    remove_group
}

is_critical() {
    grep -qs 'memory pressure is critical' "$@"
}

@test "esdb-stat --memory: levels, versions of control groups, stalls and settings" {
    level() { esdb-stat --memory=group --json | jq -r .level; }
    fake_cgroup 69
    assert_equal "$(level)" normal
    use_memory 70
    assert_equal "$(esdb-stat --memory --json | jq -c '[.level, .source, .used, .limit]')" '["elevated","cgroup2",73400320,104857600]'
    assert_equal "$(ESDB_MEMORY_ELEVATED=80 level)" normal
    assert_equal "$(ESDB_MEMORY_CRITICAL=70 level)" critical
    use_memory 85
    run esdb-stat --memory
    assert_line 'pressure       critical'
    assert_line 'used           85.0 MiB (89128960 bytes), 85.0%'
    run esdb-stat --memory=group --prometheus
    assert_line 'esdb_memory_pressure_level{cgroup="group"} 2'
    run esdb-stat --memory --watch=100ms -n 2
    assert_line --index 2 --regexp '^..:..:.. +85.0 +100.0 +85.0 +0.00 +0.00  critical$'
    echo $((200 << 20)) >group/memory.high
    assert_equal "$(level)" critical
    echo max >group/memory.max
    assert_equal "$(level)" normal
    echo $((110 << 20)) >group/memory.high
    assert_equal "$(level)" elevated
    echo max >group/memory.high
    assert_equal "$(level)" normal
    printf 'some avg10=20.00 avg60=0.00 avg300=0.00 total=1\nfull avg10=19.99 avg60=0.00 avg300=0.00 total=1\n' >group/memory.pressure
    assert_equal "$(level)" elevated
    assert_equal "$(ESDB_MEMORY_STALL=0 level)" normal
    ESDB_MEMORY_CGROUP='' esdb-stat --memory --json | jq_true '.limit > 0'
}

@test "invalid settings are usage errors that name the setting" {
    fake_cgroup 10
    run_split esdb-stat --memory=store
    assert_message 2 'esdb-stat: store: not a control group with the memory controller'
    ESDB_MEMORY_ELEVATED=90 run -2 esdb-tail --all --until-end
    assert_output --partial 'elevated (90) <= critical (85)'
    for setting in CRITICAL=101 HYSTERESIS=x WAIT=soon WATCH=maybe; do
        run -2 env "ESDB_MEMORY_$setting" esdb-link run --once
        assert_output --partial "ESDB_MEMORY_${setting%=*}"
    done
}

@test "a change is reported, traced, counted and runs the command; a level holds until 5 points below" {
    fake_cgroup 90
    ESDB_MEMORY_COMMAND='echo $ESDB_MEMORY_PREVIOUS $ESDB_MEMORY_LEVEL $((ESDB_MEMORY_USED * 100 / ESDB_MEMORY_LIMIT)) >>changes' \
        ESDB_TRACE=trace.jsonl background esdb-tail --all >out 2>err
    wait_for 60 has_lines changes 1
    use_memory 66
    wait_for 60 has_lines changes 2
    use_memory 64
    wait_for 60 has_lines changes 3
    assert_equal "$(cat changes)" $'normal critical 90\ncritical elevated 66\nelevated normal 64'
    assert_equal "$(jq -r 'select(.op == "memory") | "\(.changes) \(.level)"' trace.jsonl | xargs)" '1 critical 2 elevated 3 normal'
    assert_equal "$(cat err)" 'esdb-tail: memory pressure is critical: 90 of 100 MiB used, stalled 0% of the time
esdb-tail: memory pressure is elevated: 66 of 100 MiB used, stalled 0% of the time'
    assert_file_empty out
}

@test "in a real control group, page cache is no pressure, and the memory of another process is" {
    needs_root
    skip_if_variant
    [ "$(stat -f -c %T .)" != tmpfs ] || skip 'files in tmpfs are not page cache'
    make_group $((48 << 20)) || skip 'cannot make a control group'
    # Other thresholds than the default ones keep the group far from its limit.
    export ESDB_MEMORY_WATCH=yes ESDB_MEMORY_ELEVATED=40 ESDB_MEMORY_CRITICAL=50 ESDB_MEMORY_STALL=0
    has_level() { [ "$(esdb-stat --memory="$group" --json | jq -r '"\(.level) \(.limit)"')" = "$1 $((48 << 20))" ]; }
    start_in_group() { background sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" "$@"; }
    in_group dd if=/dev/zero of=cached bs=1M count=32 conv=fsync status=none
    wait_for 60 has_level normal

    start_in_group esdb-tail s --from start >out 2>err
    mkfifo full # dd holds its buffer while nobody reads
    start_in_group dd if=/dev/zero bs=28M count=1 1<>full
    wait_for 60 grep -q 'critical: .. of 48 MiB' err
    in_group esdb-append -q -t A --no-data s
    wait_for 60 has_lines out 1
    kill "$job"
    wait_for 60 has_level normal
    wait_for 60 has_lines err 2
}

@test "critical: catching up and compaction wait, while appends and followers near the end go on" {
    events 12000 old | esdb-append -q --batch 500
    events 1000 gone | esdb-append -q --batch 500
    esdb-link create copies old --jq '{data}' >/dev/null
    fake_cgroup 90
    ESDB_TRACE=plain.jsonl background esdb-tail old --from start --until-end >plain.out 2>plain.err
    background esdb-tail old --name printer --once >named.out 2>named.err
    background esdb-tail old --name runner --once --batch 4000 --exec -- cat >exec.out 2>exec.err
    background esdb-link run --once 2>link.err
    ESDB_TRACE=scavenge.jsonl background esdb-scavenge gone --keep 1 --no-require-snapshot >/dev/null 2>scavenge.err
    for name in plain named exec link scavenge; do wait_for 60 is_critical "$name.err"; done
    esdb-append -q -t Fresh --no-data fresh
    assert_equal "$(esdb-tail fresh --until-end --fields event_type 2>/dev/null)" '{"event_type":"Fresh"}'
    outlast 0.5 "${started[@]}" # work that wrongly goes on has shown by then
    assert_equal "$(cat ./*.out | wc -c)" 0
    assert_equal "$(esdb-read --all --system -t Even -t Odd --count)" 12001
    run ! traced scavenge.jsonl '.op == "compact" and .event == "end"'

    use_memory 75 # the rest runs with shrinking caches
    for pid in "${started[@]}"; do wait "$pid"; done
    esdb-read old >expected
    for name in plain named exec; do cmp expected "$name.out"; done
    assert_equal "$(esdb-read --all --system -t Even -t Odd --count)" 24001
    traced scavenge.jsonl '.op == "compact" and .events > 0'
    assert_equal "$(jq -r 'select(.op == "backpressure") | .reason + " " + .state' plain.jsonl | xargs)" 'memory begin memory end'
}

@test "critical: what waits gets its turn" {
    events 12000 old | esdb-append -q
    fake_cgroup 90
    assert_equal "$(ESDB_MEMORY_WAIT=200ms esdb-tail old --from start --until-end 2>/dev/null | lines_of)" 12000
}

@test "esdb-httpd: critical refuses new followers, and nobody who appends or reads" {
    fake_cgroup 90
    ESDB_TRACE=true start_server
    expect 503 GET '/events?stream=s&follow'
    assert_equal "$(header Retry-After)" 1
    expect 200 POST /streams/s -d '{"event_type":"A"}'
    expect 200 GET /streams/s
    expect 200 GET /stat
    run ! grep -w process headers body
    expect 201 PUT /ds/d -H 'Content-Type: text/plain' -d text
    expect 200 GET /ds/d
    for live in sse long-poll; do expect 503 GET "/ds/d?offset=-1&live=$live" --max-time 60; done
    metric memory_pressure_level 2
    use_memory 10
    wait_for 60 metric memory_pressure_changes_total 2
    expect 200 GET '/events?stream=s&follow&until-end'
    expect 200 GET '/ds/d?offset=-1&live=long-poll'
}

# reload PID SETTINGS: replaces the memory settings of config.yaml.
reload() {
    echo "memory: {$2}" >config.yaml
    kill -HUP "$1"
}

@test "esdb-httpd: SIGHUP reloads thresholds and their interval, and keeps them after a mistake" {
    fake_cgroup 50
    echo 'memory: {interval: 1h}' >config.yaml
    ESDB_CONFIG=$PWD/config.yaml start_server
    metric memory_pressure_level 0
    reload "$SERVER" 'elevated: 30, critical: 40, interval: 100ms'
    wait_for 60 metric memory_pressure_level 2
    use_memory 33
    wait_for 60 metric memory_pressure_level 1
    reload "$SERVER" 'elevated: 90, critical: 40'
    wait_for 60 grep -q 'thresholds must satisfy.*keeping the previous memory settings' server.err
    reload "$SERVER" 'elevated: much'
    wait_for 60 grep -q 'line 1: memory.elevated: invalid value.*keeping the previous' server.err
    metric memory_pressure_level 1
    reload "$SERVER" ''
    wait_for 60 metric memory_pressure_level 0
}

@test "esdb-raftd: SIGHUP reloads the thresholds" {
    unset ESDB_STORE
    cluster_id=$(sed -n 's/^store_id: *//p' store/store.yaml)
    mv store a
    cluster_configure a
    fake_cgroup 50
    touch config.yaml
    ESDB_CONFIG=$PWD/config.yaml start_node a --bootstrap
    wait_for 60 voters a 1
    reload "${node_pid[a]}" 'elevated: 30, critical: 40'
    wait_for 60 is_critical a.log
}

@test "esdb-httpd: a trace on one of its descriptors stays out of the answers" {
    ESDB_TRACE=/dev/fd/2 start_server
    expect 200 GET /stat
    run ! grep -w process headers body
}

@test "esdb-raftd: critical lets a node wait for segments, unless appends need it" {
    unset ESDB_STORE
    election_timeout=10s extra=$'limits:\n  trail: 64K'
    esdb-init --segment-size 64K a >/dev/null
    cluster_id=$(sed -n 's/^store_id: *//p' a/store.yaml)
    cluster_configure a b c
    fake_cgroup 10
    start_node a --bootstrap
    start_node b --log json
    start_node c
    wait_for 60 voters a 3
    kill_node c
    use_memory 90
    wait_for 60 is_critical a.log
    wait_for 60 is_critical b.log
    traced b.log '.node == "b" and (.message | startswith("memory pressure is critical"))'
    events 4000 s | esdb-append -q -S a --batch 200 --timeout 60s
    wait_for 60 caught_up
    rm c.log
    start_node c
    wait_for 60 grep -q following c.log
    outlast 2 "${node_pid[@]}" # a node that wrongly serves it has shown by then
    run ! grep fetching c.log
    kill_node b
    wait_for 60 esdb-append -q -S a -t Needed --no-data --idempotent --event-id needed s
    wait_for 60 caught_up
}

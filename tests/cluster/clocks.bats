#!/usr/bin/env bats
# Nodes whose clocks differ: who may lead, what is reported, and on whose clock ages are measured.
# shellcheck disable=SC2016,SC2034,SC2154 # names of system streams; the variables of cluster.bash
load ../lib/load
load ../lib/cluster

election_timeout=10s # leadership moves only if it is handed over
year=$((365 * 86400))

teardown() {
    [ -z "${server:-}" ] || kill "$server" 2>/dev/null || true
    cluster_stop
}

# with_clock NAME COMMAND…: replaces the shell by a command whose clock set_clock NAME can set.
with_clock() {
    ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 LD_PRELOAD=$PWD/shim.so CLOCK_OFFSET_FILE=$PWD/$1.clock exec "${@:2}"
}

# set_clock NAME SECONDS: so far ahead of the real time.
set_clock() {
    echo "$2" >clock.new
    mv clock.new "$1.clock"
}

setup() {
    esdb_setup
    cp "$BUILD_DIR/faults/clockshim.so" shim.so # LD_PRELOAD cannot name a path with a space
}

# Each node has its own clock, unless $clock names one for all.
start_node() {
    ESDB_TRACE=$PWD/$1.trace with_clock "${clock:-$1}" esdb-raftd -c "$1.yaml" "${@:2}" 2>>"$1.log" 3>&- 4>&- &
    node_pid[$1]=$!
}

# check_says STATUS REGEX NODE
check_says() {
    run esdb-cluster check -S "$3" --timeout 300ms
    [ "$status" -eq "$1" ] && [[ $output =~ $2 ]]
}

# has_handed_over NODE TIMES
has_handed_over() {
    [ "$(grep -c 'handing over to .*, because its clock is' "$1.log")" -ge "$2" ] && [ "$(leader)" != "$1" ]
}

# is_on_time NODE: an append there gets the real time.
is_on_time() {
    local before=$EPOCHSECONDS epoch_us
    esdb-append -q -S "$1" --timeout 30s -t A --no-data s
    epoch_us=$(esdb-read -S "$1" --consistent s -r -n 1 | jq .epoch_us)
    ((epoch_us / 1000000 >= before && epoch_us / 1000000 <= EPOCHSECONDS))
}

@test "a leader whose clock is set far off hands over before it writes an event, and again if it is elected" {
    cluster_start a b c
    set_clock a $year
    is_on_time a
    wait_for 30 has_handed_over a 1
    grep -q 'because its clock is 365 days ahead of that of the majority' a.log
    wait_for 30 check_says 9 $'^degraded\na has a clock that is 365 days ahead of that of [bc]\n    compare each [^\n]* true time, since the majority may be wrong rather than a; [^\n]*$' b
    assert_equal "$(jq -r 'select(.op == "handover" or .kind == "clock_skew") | .op' a.trace | sort -u | xargs)" 'finding handover'

    while [ ! -e enough ]; do esdb-append -q -S a --timeout 30s -t A --no-data s; done 3>&- &
    local writer=$!
    elect_again() {
        esdb-cluster transfer a -S a --timeout 300ms || true # it may have handed over again before this sees it lead
        has_handed_over a 2
    }
    wait_for 60 elect_again
    touch enough
    wait $writer
    is_on_time b

    set_clock a 0
    wait_for 30 check_says 0 $'^healthy\n[bc] leads' c
    local next
    next=$(leader)
    set_clock "$next" -3600
    is_on_time a
    wait_for 30 has_handed_over "$next" 1
    grep -q 'because its clock is 60 minutes behind' "$next.log"
}

@test "without a majority that agrees, skew is reported and nothing stops" {
    free_port port
    cluster_configure a b
    echo "metrics: 127.0.0.1:$port" >>a.yaml
    start_node a --bootstrap
    start_node b
    wait_for 30 voters a 2
    set_clock a 10
    wait_for 30 check_says 0 $'^healthy\n.*a has a clock that is (10.0|9.9|10.1) seconds ahead of that of b' a
    set_clock a $year
    run_split esdb-append -q -S b --timeout 30s -t A --no-data s
    assert_success
    assert_regex "$stderr" "^esdb-append: warning: the store's time is 365 days ahead"
    wait_for 30 check_says 9 'b has a clock that is 365 days behind that of a, and no majority of the voters agrees' a
    run curl -s --noproxy '*' "http://127.0.0.1:$port/metrics"
    assert_line --regexp '^esdb_raft_clock_skew_seconds\{peer="b"\} 3153(59|60)[0-9]{2}\.[0-9]{6}$'
    assert_line 'esdb_raft_ready 1'
    refute grep -q 'handing over' a.log
}

@test "ages are measured on the leader's clock, and clocks that are set together change nothing" {
    clock=all
    set_clock all -$year # the tools, which are linked statically, are a year ahead of it
    cluster_start a b c
    esdb-stream set -S a --max-age 30d old
    esdb-stream set -S a --max-age 30d '$snapshot:*'
    events 3 old | esdb-append -q -S b
    for version in 0 1 2; do
        esdb-append -q -S b -t A --no-data saved
        esdb-snapshot save -S b --version $version saved <<<'{}' >/dev/null
    done
    esdb-append -q -S b -t A --no-data --event-id 00000000-0000-8000-8000-000000000001 once
    esdb-scavenge -q -S b --erase 00000000-0000-8000-8000-000000000001 # which also compacts the snapshots
    esdb-scavenge -q -S b
    esdb-scavenge -q -S b --no-require-snapshot --before -30d old
    assert_equal "$(esdb-read -S a --consistent old --count)" 3
    assert_equal "$(esdb-read -S b --system '$snapshot:saved' --count)" 3
    assert_equal "$(esdb-read -S b --system '$removed-ids' --type '$id-removed' --count)" 1

    # Without a daemon, only the newest event says how late it is.
    wait_for 30 caught_up
    kill_node c
    run_split esdb-scavenge -S c --dry-run old
    assert_message 0 "esdb-scavenge: warning: c: cannot read the leader's clock, so ages are counted up to the newest event [clock]"

    set_clock all $((31 * 86400 - year))
    esdb-scavenge -q -S a --no-compact
    assert_equal "$(esdb-read -S a --consistent old --count 2>/dev/null)" 0
    esdb-append -q -S a -t A --no-data new
    esdb-scavenge -q -S a --no-compact --no-require-snapshot --before now new
    assert_equal "$(esdb-read -S a --consistent new --count 2>/dev/null)" 0
    refute grep -q 'handing over' a.log
}

# ds METHOD NAME [CURL-OPTION…]: prints the status.
ds() {
    curl -s --noproxy '*' -o /dev/null -w '%{http_code}' -X "$1" "${@:3}" "$url/ds/$2"
}

@test "the lifetimes of /ds are measured on the leader's clock" {
    needs_built esdb-httpd
    cluster_start a
    mkfifo address
    with_clock server esdb-httpd -S a --listen 127.0.0.1:0 >address 2>server.log 3>&- &
    server=$!
    read -r -t 60 url <address
    assert_equal "$(ds PUT day -H 'Stream-TTL: 86400')" 201
    set_clock server $year
    assert_equal "$(ds GET day)" 200
    set_clock server -$year
    set_clock a $((20 * 3600))
    assert_equal "$(ds GET day)" 200 # which prolongs it
    set_clock a $((40 * 3600))
    assert_equal "$(ds GET day)" 200
    set_clock a $((80 * 3600))
    assert_equal "$(ds GET day)" 404
}

# If the leader's clock is behind, the lease of another host seems to have expired, so it must be watched for its whole length.
@test "a change that watches the lease of a partition or a group is made when that expires, and a signal ends the wait" {
    clock=nodes
    set_clock nodes -86400
    cluster_start a b
    esdb-append -S a -q --timeout 30s -t Old --no-data s
    local name lease options holder changer
    for name in partition-1h group-1h partition-2s; do
        lease=${name#*-} options=(--name "$name" --group)
        [[ $name == group* ]] || options=(--name "$name" --partition 1/1)
        esdb-tail -S a s "${options[@]}" --from start --lease "$lease" >"$name" 3>&- 4>&- &
        holder=$!
        wait_for 60 grep -q Old "$name"
        kill -KILL "$holder"
        wait "$holder" || true
        esdb-read -S b --consistent s >/dev/null
        esdb-tail -S b s -t New --change "${options[@]}" 3>&- 4>&- &
        changer=$!
        if [ "$lease" = 1h ]; then
            wait_until_polling "$changer"
        else
            wait_for 60 eval "esdb-sub info -S b $name --json | grep -q New"
        fi
        kill "$changer"
        wait_for 60 has_ended "$changer"
        [ "$lease" = 2s ] || esdb-sub info -S b "$name" --json | jq_true '.selector == {"streams":["s"]}'
    done
}

#!/usr/bin/env bats
# ESDB_TRACE: what is written, what never is, and destinations that fail.

load ../lib/load
load ../lib/observe
load ../lib/cluster
load ../lib/pages

setup() {
    esdb_setup
    new_store store --durability none --segment-size 64K
}

teardown() {
    stop_background
    cluster_stop
}

# frames N: appends N events, each in a frame of its own, and so writes 2 N lines.
frames() {
    events "$1" many | esdb-append -q --batch 1
}

# start_appender DESTINATION: starts a process that appends each line written to descriptor 8.
start_appender() {
    mkfifo input
    exec 8<>input
    ESDB_TRACE=$1 esdb-append -q --batch 1 <input 3>&- 4>&- 8>&- &
    job=$!
    started+=("$job")
}

stop_appender() {
    exec 8>&-
    wait "$job"
}

has_events() {
    [ "$(esdb-read --all --count)" -ge "$1" ]
}

# appends_until COMMAND…: appends another event unless the command succeeds.
appends_until() {
    "$@" || { events 1 late >&8; return 1; }
}

# Every operation of a single store, with the word "secret" in all that must not be traced.
do_everything() {
    esdb-append -q -t Placed --event-id secret-1 -d secret=secret -m correlation_id=secret order-1
    esdb-append -q -t Paid -d secret=secret -m causation_id=secret-1 order-1
    esdb-append -q -t Paid -d secret=secret -e 9 order-1 || true
    esdb-read order-1 --select '.data.secret == "secret"'
    esdb-tail --name mailer order-1 --once --retries 0 --exec -- sh -c 'echo secret >&2; [ "$ESDB_VERSION" = 0 ]' || true
    echo '"secret"' | esdb-snapshot save order-1 --version 1
    esdb-snapshot load order-1
    esdb-trace tree secret-1
    esdb-link create copies 'order-*' --jq '{data: .data.secret}'
    esdb-link run --once
    events 1000 old | esdb-append -q --batch 100
    esdb-scavenge old --keep 1 --no-require-snapshot
    echo 'error(.data.secret)' >check.jq
    esdb-schema register Checked --version 1 --check check.jq
    esdb-append -q --check -t Checked -d secret=secret order-1 || true
    echo '.data.secret = 1' >step.jq
    esdb-schema register Paid --version 2 --step 1=step.jq
    esdb-read --upcast order-1
    esdb-tail --name slow old --once --warn-at 1
}

# The node a, whose clock can be set, writes to node.jsonl.
trouble_a_cluster() {
    local trace=$PWD/node.jsonl
    esdb-init --segment-size 64K a >/dev/null
    events 1000 old | esdb-append -q --batch 10 -S a
    cluster_id=$(esdb-stat --json -S a | jq -r .store_id) election_timeout=10s \
        extra='health: {interval: 50ms, timeout: 200ms}' cluster_configure a b c
    cp "$BUILD_DIR/faults/clockshim.so" shim.so # LD_PRELOAD cannot name a path with a space
    ASAN_OPTIONS=$ASAN_OPTIONS:verify_asan_link_order=0 LD_PRELOAD=$PWD/shim.so CLOCK_OFFSET_FILE=$PWD/clock \
        ESDB_TRACE=$trace start_node a --bootstrap
    wait_for 60 traced node.jsonl '.op == "health" and .state == "unhealthy"'
    wait_for 60 traced node.jsonl '.op == "probe" and .state == "failed"'
    ESDB_TRACE=$trace run ! esdb-cluster check --timeout 100ms -S a
    start_node b
    start_node c
    wait_for 60 traced node.jsonl '.op == "health" and .state == "healthy"'
    traced node.jsonl '.op == "election" and .role == "leader" and .leader == "a"'
    flip "$(find a/log -name '*.log' | sort | head -n 1)" 5000
    esdb-verify -q --repair -S a
    wait_for 60 traced node.jsonl '.op == "heal" and .state == "healed"'
    wait_for 60 healthy b
    esdb-scavenge -q -S b --archive --keep 1 --no-require-snapshot old
    wait_for 60 traced node.jsonl '.op == "archives" and .copied > 0'
    echo 86400 >clock
    wait_for 60 traced node.jsonl '.op == "handover"'
    wait_for 60 traced node.jsonl '.op == "finding" and .kind == "clock_skew" and .state == "begin"'
    echo 0 >clock
    wait_for 60 traced node.jsonl '.op == "finding" and .kind == "clock_skew" and .state == "end"'
    kill_node a TERM
}

@test "docs/operating/observing.md runs and prints what it shows" {
    local a b c
    free_port a
    free_port b
    free_port c
    mkdir -p docs/operating
    sed "s/a:7411 b:7412 c:7413/a:$a b:$b c:$c/" "$REPO/docs/operating/observing.md" >docs/operating/observing.md
    REPO=$PWD
    run_page docs/operating/observing.md
}

@test "the lines are those that the tables describe, without data; every span ends, within its parent" {
    ESDB_TRACE=$PWD/store.jsonl do_everything
    run ! grep secret store.jsonl
    assert_equal "$(jq -sc 'map(select(.event != "note")) | group_by(.span) | map(map(.event) | join(" ")) | unique' store.jsonl)" '["start end","start fail"]'
    assert_equal "$(jq -s 'INDEX(.span) as $spans | all(.op == "process" or $spans[.parent].pid == .pid)' store.jsonl)" true
    assert_equal "$(jq -r 'select(.event == "fail") | "\(.op) \(.status) \(.error)"' store.jsonl | sort -u)" "append 3 conflict
append 8 invalid input
command 1 null
process 123 null
process 3 null
process 8 null
schema_check 8 invalid input"
    traced store.jsonl '.op == "scavenge" and .events == 999'
    traced store.jsonl '.op == "link" and .events == 2'
    traced store.jsonl '.op == "subscription" and .events == 2 and .parked == 1'

    traced store.jsonl '.op == "backpressure" and .name == "slow" and .state == "begin"'
    esdb-backup restore -q store early
    esdb-append -q -t Late --no-data order-1
    esdb-tail order-1 --until-end --cursor-file cursor >/dev/null
    ESDB_TRACE=refused.jsonl run -9 esdb-tail -S early order-1 --until-end --cursor-file cursor
    traced refused.jsonl '.op == "bookmark"'

    mkfifo pipe
    exec 9<>pipe
    before=$(esdb-read --all --count)
    start_appender pipe
    events 1000 many >&8
    wait_for 60 has_events $((before + 1000))
    background cat pipe >dropped.jsonl 8>&-
    wait_for 60 appends_until traced dropped.jsonl '.dropped > 0'
    stop_background
    grep '"dropped".*}$' dropped.jsonl >some.jsonl

    fake_cgroup 75
    trouble_a_cluster
    python3 "$BATS_TEST_DIRNAME/compare_lines.py" "$REPO/docs/operating/observing.md" store.jsonl refused.jsonl some.jsonl node.jsonl
}

# changes OP: the states in its lines of trace.jsonl.
changes() {
    jq -r --arg op "$1" 'select(.op == $op) | .state' trace.jsonl | xargs
}

@test "the life of a subscription and of a link is traced" {
    export ESDB_TRACE=trace.jsonl
    esdb-append -q -t A --no-data s
    esdb-sub create mailer s
    esdb-sub seek mailer end
    esdb-sub remove mailer
    assert_equal "$(changes subscription_change)" 'created moved removed'
    esdb-link create copies s --jq .
    for action in stop stop start delete; do esdb-link "$action" copies; done
    assert_equal "$(changes link_change)" 'created stopped started deleted'
}

@test "a read fails in the trace if its upcast does" {
    esdb-append -q -t A -d n=1 s
    echo 'error("no")' >step.jq
    esdb-schema register A --version 2 --step 1=step.jq
    ESDB_TRACE=upcast.jsonl run -8 esdb-read --upcast s
    traced upcast.jsonl '.op == "upcast" and .events == 1 and .failed == 1'
    traced upcast.jsonl '.op == "read" and .event == "fail" and .status == 8'
}

# bats test_tags=quick
@test "unset, empty, 0 and false are off; 1, 2 and true are standard error" {
    for value in '' 0 false No OFF; do
        ESDB_TRACE=$value run_split esdb-append -q -t A --no-data s
        assert_message 0 ''
    done
    for value in 1 2 true Yes on /dev/stderr; do
        ESDB_TRACE=$value run_split esdb-append -q -t A --no-data s
        assert_equal "$(jq -r '.event + " " + .op' <<<"$stderr" | xargs)" 'start process start append end append end process'
    done
    for value in 0 false No OFF 1 true Yes on; do assert_not_exists "$value"; done
}

@test "a child in another directory writes to the same file" {
    mkdir elsewhere
    esdb-append -q -t A --no-data s
    ESDB_TRACE=all.jsonl esdb-tail --name n s --once --exec -- sh -c 'cd elsewhere && esdb-append -q -t B --no-data other'
    traced all.jsonl '.stream == "other"'
    assert_not_exists elsewhere/all.jsonl
}

@test "a line that an earlier process left unfinished does not spoil the next one" {
    printf '{"epoch_us":17' >torn.jsonl
    for _ in 1 2; do ESDB_TRACE=torn.jsonl esdb-append -q -t A --no-data s; done
    assert_equal "$(head -n 1 torn.jsonl)" '{"epoch_us":17'
    assert_equal "$(lines_of torn.jsonl) $(tail -n +2 torn.jsonl | jq -s length)" '9 8'
}

@test "processes that share a file or a pipe lose and mix no lines" {
    four() {
        for _ in 1 2 3 4; do frames "$1" & done
        wait
    }
    (ESDB_TRACE=shared.jsonl four 1000)
    assert_equal "$(jq -s 'map(select(.op == "append" and .event == "end") | .events) | add' shared.jsonl)" 4000
    assert_equal "$( (ESDB_TRACE=2 four 20 2>&1) | jq -s 'map(select(.op == "append")) | length')" 160
}

@test "an idle process writes what it has collected, and follows a rotated file" {
    start_appender first.jsonl
    events 100 s >&8
    wait_for 60 traced first.jsonl '.position == 99'
    mv first.jsonl rotated.jsonl
    wait_for 60 appends_until test -s first.jsonl
    has_closed_it() { [ -z "$(find /proc/"$job"/task/*/fd -lname '*/rotated.jsonl' 2>/dev/null)" ]; }
    wait_for 60 appends_until has_closed_it
    stop_appender
    traced first.jsonl '.op == "process" and .event == "end" and .status == 0'
}

@test "the thread that writes to a file has no other descriptor, so it keeps no lock or pipe open" {
    python3 -c 'import ctypes; exit(ctypes.CDLL(None).close_range(-1, -1, 2))' || skip 'needs close_range'
    holds_only_the_trace() {
        local task
        for task in /proc/"$job"/task/*; do
            [ "$(readlink "$task"/fd/*)" != "$(realpath own.jsonl)" ] || return 0
        done
        return 1
    }
    start_appender own.jsonl
    events 100 s >&8
    wait_for 60 holds_only_the_trace
    wait_for 60 traced own.jsonl '.position == 99'
    stop_appender
}

@test "a full disk, a file size limit, a closed pipe and a missing destination fail nothing" {
    ESDB_TRACE=/dev/full run_split frames 500
    assert_message 0 ''
    truncate -s 2M large.jsonl
    (ulimit -f 1024; ESDB_TRACE=large.jsonl frames 500)
    events 500 many >lines.jsonl
    ESDB_TRACE=2 python3 -c 'import os, subprocess
r, w = os.pipe()
os.close(r)
subprocess.run(["esdb-append", "-q", "--batch", "1"], stderr=w, check=True)' <lines.jsonl
    ESDB_TRACE=no/file run_split frames 500
    assert_message 0 'esdb-append: warning: ESDB_TRACE: no/file: No such file or directory'
    ESDB_TRACE=unix:nobody run_split frames 500
    assert_message 0 'esdb-append: warning: ESDB_TRACE: unix:nobody: No such file or directory'
    assert_equal "$(esdb-read many --count)" 2500
}

@test "a stalled socket blocks nothing; once it is read, lines are whole and the gap is counted" {
    local kind total=0
    for kind in stream dgram; do
        background python3 "$BATS_TEST_DIRNAME/collector.py" "$kind" "$kind.sock" >"$kind.jsonl"
        wait_for 60 test -S "$kind.sock"
        start_appender "unix:$kind.sock"
        events 4000 many >&8
        wait_for 60 has_events $((total + 4000))
        touch "$kind.sock.go"
        wait_for 60 appends_until traced "$kind.jsonl" '.dropped > 0'
        stop_background
        exec 8>&-
        rm input
        head -n -1 "$kind.jsonl" | jq_true .op >/dev/null
        total=$(esdb-read --all --count)
    done
}

@test "a path that is not UTF-8 and a name with quotes are valid JSON" {
    mv store $'a"\n\xff'
    ESDB_TRACE=odd.jsonl esdb-append -q -S $'./a"\n\xff' -t A --no-data 'x"\é'
    assert_equal "$(python3 -c 'import json
line = [json.loads(l) for l in open("odd.jsonl", encoding="utf-8")][1]
print(ascii(line["store"]), ascii(line["stream"]))')" "'./a\"\\n\\ufffd' 'x\"\\\\\\xe9'"
}

#!/usr/bin/env bats
# Named tails in a cluster: one holder, whichever host it is on.
load ../lib/load
load ../lib/cluster
load ../lib/consume

# The first node stays the leader even on a busy machine. Tests that need an election set a shorter time-out.
election_timeout=10s

teardown() {
    local pid
    for pid in "${tails[@]}"; do
        kill -CONT "$pid" 2>/dev/null || true
        kill -KILL "$pid" 2>/dev/null || true
    done
    cluster_stop
}

tails=()

append() {
    printf '{"event_type":"T","event_id":"e%d"}\n' "$2" | esdb-append -S "$1" -q --timeout 30s "${@:3}" stream
}

# tail_on NODE OUTPUT [OPTION...]: $tail is its process.
tail_on() {
    esdb-tail -S "$1" stream --from start --name work --lease 2s --ack-every 1 "${@:3}" >"$2" 2>>"$2.err" 3>&- 4>&- &
    tail=$!
    tails+=("$tail")
}

# ended PROCESS
ended() {
    ! kill -0 "$1" 2>/dev/null || grep -q '^State:.Z' "/proc/$1/status" 2>/dev/null
}

has_ids() { # FILE FIRST LAST
    local i
    for ((i = $2; i <= $3; i++)); do grep -q "\"e$i\"" "$1" || return 1; done
}

held() {
    [ "$(esdb-sub info work -S "$1" --json | jq .held)" = true ]
}

@test "a node that is behind does not call a subscription unknown" {
    cluster_start a b c
    kill_node b
    run -0 esdb-tail -S a stream --name late --once
    run -6 esdb-tail -S b --name late --once --no-warn stale-node
    run esdb-tail -S c --name never --once
    assert_output --partial 'no such subscription'
}

@test "a named tail may begin on a node that does not lead" {
    cluster_start a b c
    append b 1
    run -0 esdb-tail -S b stream --name begun --once
    assert_equal "$(jq -r .event_id <<<"$output")" e1
    esdb-sub exists begun -S a
}

@test "another host is refused, the holder named; when it ends, the other goes on where it was" {
    cluster_start a b c
    append a 1
    tail_on a on_a
    wait_for 30 has_ids on_a 1 1
    wait_for 30 held b
    wait_for 30 held c
    run esdb-tail -S b stream --name work --lease 2s
    assert_failure 6
    assert_output --partial "process $tail on"
    esdb-sub info work -S b --json | jq_true '.lease_ms == 2000 and .lease_left_ms > 0 and (.node | length) == 16'
    run esdb-sub info work -S c
    assert_output --partial 'lease'
    run esdb-sub seek work pos:0 -S c
    assert_failure 6
    first=$tail
    tail_on b on_b --wait
    outlast 3 "$tail" # longer than a lease: it is renewed
    assert [ ! -s on_b ]
    kill -0 "$first"
    append c 2
    wait_for 30 has_ids on_a 2 2
    kill -TERM "$first"
    wait "$first"
    run esdb-sub info work -S a --json
    jq_true --argjson old "$first" '(.held | not) or .holder.pid != $old' <<<"$output" # released, not left to expire
    append c 3
    wait_for 30 has_ids on_b 3 3
    run grep -c e2 on_b
    assert_output 0
}

# claims_late [OPTION...]: a run on b, whose daemon is stopped, finds the subscription free and sends its claim.
claims_late() {
    tail_on b on_b --once "$@"
    wait_for 30 held b
    kill -CONT "${node_pid[b]}"
}

# Leaves the subscription free, and node b unaware of what happens next.
freeze_b() {
    cluster_start a b c
    esdb-sub create work stream -S a
    append a 1
    wait_for 30 caught_up
    freeze "${node_pid[b]}"
    export ESDB_NO_WARN=stale-node
}

@test "--if-free is silent when another node's claim comes first" {
    freeze_b
    tail_on a on_a --lease 1h
    wait_for 30 has_ids on_a 1 1
    claims_late --if-free
    wait "$tail"
    assert_equal "$(cat on_b on_b.err)" ''
}

@test "a run whose claim comes after another node's whole run continues at that run's checkpoint" {
    freeze_b
    esdb-tail -S a --name work --once >on_a
    append a 2
    claims_late
    wait "$tail"
    assert_equal "$(jq -r .event_id on_b)" e2
}

@test "a projection that another node has just created is continued" {
    freeze_b
    esdb-fold -S a --name total stream --init 0 --reduce '. + 1'
    esdb-fold -S b --name total stream --init 0 --reduce '. + 1' >on_b 3>&- 4>&- &
    tails+=($!)
    outlast 1 "${tails[0]}" # it waits for its daemon to create the projection
    kill -CONT "${node_pid[b]}"
    wait "${tails[0]}"
    assert_equal "$(cat on_b)" 1
}

@test "a holder that is killed: its own host takes over at once, another one within the lease" {
    cluster_start a b c
    append a 1
    tail_on a on_a
    wait_for 30 has_ids on_a 1 1
    kill -KILL "${tails[0]}"
    wait "${tails[0]}" || true
    tail_on a again # without --wait, it would be refused if it had to wait for the lease
    append a 2
    wait_for 30 has_ids again 2 2
    tail_on b on_b --wait
    kill -KILL "${tails[1]}"
    append a 3
    wait_for 30 has_ids on_b 3 3
    wait_for 30 held a
}

@test "a host that is cut off stops before another takes over, and nothing is lost" {
    cluster_start a b c
    append a 1
    tail_on c on_c --lease 10s # it has a twentieth of that time to exit
    wait_for 30 has_ids on_c 1 1
    cut_off=$tail
    tail_on b on_b --wait --lease 30s
    freeze "${node_pid[c]}"
    for ((i = 2; i < 40; i++)); do
        append a "$i"
        [ ! -s on_b ] || assert ended "$cut_off"
    done
    wait_for 60 test -s on_b
    assert ended "$cut_off"
    status=0
    wait "$cut_off" || status=$?
    assert_equal "$status" 6
    wait_for 30 has_ids on_b 2 39
    kill -CONT "${node_pid[c]}"
    run grep -c '"e2"' on_c
    assert_output 0
}

@test "a holder that was stopped for long gives nothing more when it goes on" {
    cluster_start a b c
    append a 1
    tail_on a on_a
    wait_for 30 has_ids on_a 1 1
    stopped=$tail
    freeze "$stopped"
    tail_on b on_b --wait
    append a 2
    wait_for 30 has_ids on_b 2 2
    kill -CONT "$stopped"
    status=0
    wait "$stopped" || status=$?
    assert_equal "$status" 6
    run grep -c '"e2"' on_a
    assert_output 0
    append a 3
    wait_for 30 has_ids on_b 3 3
}

@test "a C program keeps its lease, and is given nothing more when another host has it" {
    skip_if_variant
    build_consume
    cluster_start a b c
    append a 1
    ESDB_STORE=a consume work lease >on_a 2>errors 3>&- 4>&- &
    program=$!
    tails+=("$program")
    wait_for 30 test -s on_a
    wait_for 30 held b
    esdb-tail -S b --name work --lease 2s --wait >on_b 3>&- 4>&- &
    tails+=("$!")
    outlast 3 "$!" # longer than a lease
    assert [ ! -s on_b ]
    append b 2
    wait_for 30 grep -q e2 on_a
    freeze "$program"
    append a 3
    wait_for 30 has_ids on_b 3 3
    kill -CONT "$program"
    status=0
    wait "$program" || status=$?
    assert_equal "$status" 6
    assert_equal "$(cat on_a)" $'e1\ne2'
}

@test "a reader that takes nothing does not cost the lease" {
    cluster_start a b
    events 20000 stream | esdb-append -S a --timeout 30s -q
    mkfifo pipe
    tail_on a pipe &
    exec 5<pipe
    wait_for 30 held b
    sleep 3 # sleep: a lease that is not renewed has run out by the clock
    run esdb-tail -S b --name work --lease 2s
    assert_failure 6
    exec 5<&-
}

@test "groups work on one host at a time, parts each where they are held" {
    cluster_start a b
    tail_on a group1 --group
    wait_for 30 held b
    tail_on a group2 --group
    wait_for 30 eval '[ "$(esdb-sub info work -S a --json | jq .members)" = 2 ]'
    run esdb-tail -S b --name work --group --lease 2s --once
    assert_failure 6
    kill -KILL "${tails[@]}"
    append a 1
    run esdb-tail -S b --name work --group --lease 2s --once --wait
    assert_success
    assert_output --partial e1
    esdb-tail -S a stream --from start --name parts --partition 1/2 --lease 2s >p1 3>&- 4>&- &
    tails+=($!)
    wait_for 30 eval '[ "$(esdb-sub info parts -S b --json | jq .parts_held)" = 1 ]'
    run esdb-tail -S b --name parts --partition 1/2 --lease 2s --once
    assert_failure 6
    run esdb-tail -S b --name parts --partition 2/2 --lease 2s --once
    assert_success
}

@test "a store that stands alone has no leases" {
    esdb-init alone >/dev/null
    append alone 1
    esdb-tail -S alone stream --from start --name work --once >/dev/null
    run esdb-read -S alone '$sub:work' --literal
    refute_output --partial lease
    run esdb-tail -S alone --name work --lease 10ms
    assert_failure 2
}

@test "a --park that a holder saves on one node is remembered on another" {
    cluster_start a b c
    append a 1
    for options in '--name one' '--name many --group'; do
        # shellcheck disable=SC2086 # several words
        esdb-tail -S a stream $options --once --exec -- true
        # shellcheck disable=SC2086
        esdb-tail -S b $options --once --wait --park stream --exec -- true
    done
    assert_equal "$(esdb-sub info one many -S c --consistent | jq -r .park | xargs)" 'stream stream'
}

@test "answers after the checkpoint are recorded after the release of the lease, where a scavenge leaves them valid" {
    cluster_start a b
    for n in 1 2 3; do append a $n; done
    second=$(esdb-read -S a stream --consistent | jq -s '.[1].position')
    run -9 esdb-tail -S a stream --name work --ack stdin <<<"$second"
    released=$(esdb-read -S a '$sub:work' --consistent --reverse -n 1 | jq 'select(.event_type == "$sub-released").version')
    esdb-read -S a '$subacks:work' --reverse -n 1 | jq_true ".data.state == $released"
    assert_equal "$(esdb-tail -S a --name work --once | jq .version | xargs)" '0 2'
}

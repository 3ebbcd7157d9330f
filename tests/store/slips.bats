#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Slips on the command line: misspelt options and actions, and options of another tool.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    events 3 orders | esdb-append -q
}

at_terminal() { script -qec "$1" /dev/null </dev/null; }

# advises TEXT COMMAND...: the command is a usage error of at most three lines, which contain the text.
advises() {
    run -2 "${@:2}" </dev/null
    assert_output --partial -- "$1"
    [ "$(wc -l <<<"$output")" -le 3 ]
}

@test "at a terminal, the nearest option or action is suggested" {
    run -2 at_terminal 'esdb-read --revrese orders'
    assert_output --partial 'unknown option --revrese; did you mean --reverse?'
    run -2 at_terminal 'esdb-scavenge --kep=1 orders'
    assert_output --partial 'unknown option --kep; did you mean --keep?'
    run -2 at_terminal 'esdb-stream lsit'
    assert_output --partial "unknown action 'lsit'; did you mean list?"
    run -2 at_terminal 'esdb-config chekc'
    assert_output --partial "unknown action 'chekc'; did you mean check?"
}

@test "an unknown option gets its equivalent, the nearest name or another tool, in a script too" {
    advises 'unknown option --older-than; use --before TIME: ' esdb-scavenge --older-than=30d
    advises 'unknown option -p; use --if-missing: ' esdb-init -p new
    advises 'use --max-count N (with set): ' esdb-stream truncate orders --keep 1
    advises 'did you mean --reverse?' esdb-read --revrese orders
    advises 'did you mean --segment-size?' esdb-init --file_size 1M new
    advises '; esdb-stream has --max-size' esdb-scavenge --vacuum-size 1G
    advises '; esdb-read has --percentile' esdb-fold --percentile 5 orders
    advises 'unknown option -limit; use --limit' esdb-read -limit 1 orders
    advises 'give the STREAM as an argument' esdb-read --stream orders
    for word in --pineapple -Y -= ---; do
        run -2 esdb-read "$word" orders
        assert_line "esdb-read: unknown option $word"
    done
}

@test "an unknown action gets its equivalent, the nearest name or another tool, in a script too" {
    advises "unknown action 'rm'; use delete" esdb-snapshot rm orders
    advises "unknown action 'delete'; use remove" esdb-sub delete mailer
    advises 'did you mean list?' esdb-stream lsit
    advises 'esdb-append creates a stream' esdb-stream create new
    advises 'esdb read --grep' esdb search text
}

# bats test_tags=quick
@test "the beginning of an option is refused, with the whole name" {
    advises 'unknown option --lim; did you mean --limit?' esdb-read orders --lim 2
    advises 'unknown option --cou; did you mean --count or --count-by?' esdb-read orders --cou
    advises 'unknown option --time; did you mean --timeout?' esdb-read orders --time=5s
    advises 'Or did you mean --atomic?' esdb-append -t A --no-data --at 2001-01-01
    advises 'unknown option --id; use --event-id ID: ' esdb-append -t A --no-data --id 7 orders
    assert_output --partial 'Or did you mean --idempotent?'
    advises 'did you mean --until-end? Otherwise, esdb-read has --until' esdb-tail orders --until 2001-01-01
    assert_equal "$(esdb-read --all --count)" 3
}

@test "a value or an operand may look like the beginning of an option" {
    esdb-append -q -t --ty --no-data -- --lim
    assert_equal "$(esdb-read --count --type --ty -- --lim)" 1
}

@test "--version with a number is refused" {
    advises 'takes no number; use --upto VERSION' esdb-fold orders --version 2
    advises 'takes no number; use --upto VERSION' esdb-fold orders --version=2
    advises --versions esdb-read --version 2 orders
    advises 'takes no number; use --from WHERE' esdb-tail orders --version 2
    advises 'takes no number; use --expect VERSION' esdb-append -t A --no-data orders --version -1
    run -0 esdb-fold --version orders
    assert_output "$(esdb-fold --version)"
}

@test "the commands that esdb-snapshot advises work" {
    advises 'run: esdb-fold' esdb-snapshot save orders
    eval "${lines[0]#*run: }"
    advises 'run: esdb-stream' esdb-snapshot list
    run -0 eval "${lines[0]#*run: }"
    assert_output --partial 'snapshot:orders'
    advises 'use --at VERSION' esdb-snapshot load orders --version 2
}

@test "esdb-sub and esdb-scavenge say what they take instead" {
    advises 'use --every' esdb-sub parked retry mailer --all
    advises '--force can only be used with seek, remove' esdb-sub list --force
    advises 'use info NAME' esdb-sub list mailer
    run -4 esdb-scavenge --erase orders@1
    assert_output --partial 'takes an event id'
    run -0 at_terminal 'esdb-scavenge --compress'
    assert_output --partial 'once it is full and sealed'
}

@test "esdb-raftd leads a newcomer to a valid configuration" {
    needs_built esdb-raftd
    advises 'esdb-cluster status' esdb-raftd status
    advises 'esdb-cluster invite' esdb-raftd --join 127.0.0.1:7411
    advises '--help shows one' esdb-raftd
    esdb-raftd --help | sed -n '/^  node:/,/^  listen:/s/^  //p' >a.yaml
    key=$(esdb-raftd --keygen orders.key)
    run -0 esdb-raftd -c a.yaml --check-config
    assert_output "$key"
}

@test "a boolean of the configuration may be in capitals" {
    export ESDB_CONFIG=$PWD/config.yaml
    echo 'defaults: {retention: {compress: TRUE}}' >config.yaml
    run -0 at_terminal esdb-scavenge
    assert_output --partial 'segments compressed'
    echo 'defaults: {retention: {compress: FALSE}}' >config.yaml
    run -0 at_terminal esdb-scavenge
    refute_output --partial 'segments compressed'
}

@test "a local time that the clocks repeat or skip gets a warning, once" {
    export TZ='CET-1CEST,M3.5.0,M10.5.0/3'
    run -0 --separate-stderr esdb-read orders --since 2025-10-26T02:30 --count
    assert_equal "$output ${#stderr_lines[@]}" '3 1'
    assert_regex "$stderr" 'warning: --since: .* is taken as 2025-10-26T00:30:00Z'
    start_server
    run -0 --separate-stderr esdb-read -S "$URL" orders --since '2025-03-30 02:30' --count
    assert_equal "$output ${#stderr_lines[@]}" '3 1'
    assert_regex "$stderr" 'is taken as 2025-03-30T01:30:00Z'
    for time in 2025-10-26T02:30+01:00 2025-10-26T01:59 2025-10-26T03:00 2025-03-30T03:00 2025-03-30; do
        run -0 esdb-read orders --since "$time" --count
        assert_output 3
    done
}

@test "esdb-stat --memory warns if the mounted control groups begin above its namespace" {
    group=$(grep -E '^[0-9]+:([^:]*,)?memory[,:]' /proc/self/cgroup || grep '^0::' /proc/self/cgroup) || skip 'needs control groups'
    [ "${group##*:}" != / ] || skip 'needs a control group below the root'
    if grep -q ' /\.\.[^ ]* /sys/fs/cgroup' /proc/self/mountinfo; then skip 'they begin above this namespace already'; fi
    unshare --user --map-root-user --cgroup true || skip 'needs namespaces'
    run -0 unshare --user --map-root-user --cgroup esdb-stat --memory
    assert_output --partial 'warning: cannot tell the limit of this control group'
    run -0 esdb-stat --memory
    refute_output --partial warning
}

@test "a Unix time that is taken for a position fails, and a number for no limit does not" {
    esdb-append -q -t A --no-data timed
    run -9 esdb-read timed --count --to 1700000001
    assert_output --partial 'warning: --to: the store has no position 1700000001; for a time, use --until @1700000001'
    run -9 esdb-read timed --from 1700000001000
    assert_output --partial 'use --since @1700000001'
    run -9 esdb-tail timed --until-end --from 1700000001
    assert_output --partial 'use --since @1700000001'
    for to in pos:1700000001 1000000000 2147483647 9999999999 1000000000000 9223372036854775808; do
        run -0 esdb-read timed --count --to $to
        assert_output 1
    done
    start_server
    run -0 curl -si "$URL/streams/timed?to=1700000001"
    assert_output --partial 'use --until @1700000001'
}

@test "at a terminal, esdb-tail --until-end suggests the nearest type" {
    esdb-append -q -t Other --no-data typed
    run -0 at_terminal 'esdb-tail typed --until-end -t Othr'
    assert_output --partial 'no event has the type Othr; did you mean Other?'
    run -0 esdb-tail typed --until-end -t Othr
    assert_output ''
}

@test "options that conflict are refused with a remedy" {
    advises 'use only one of them' esdb-snapshot load orders --at 1 --upto 2
    advises 'swap them' esdb-read orders --from 2 --to 1
    advises 'use --exit-status' esdb-read orders --any --count
    run -4 esdb-read orders -t Absent --exit-status --count
    esdb-append -q -t Sale -d total=12 sales
    advises 'as in: -R --jq' esdb-read sales --jq .data -o csv
    run -0 eval "esdb-read sales ${lines[0]#*as in: }"
    assert_output '"Sale",12'
}

@test "the advice for waiting does not lead to an old event" {
    advises '-n 0 --limit 1' esdb-tail orders --timeout 5s
    advises '-n 0 --limit 1' esdb-tail orders --wait
}

#!/usr/bin/env bash
# demo.sh [cluster]: esdb at work on real input, and then as a cluster, or only that. `make demo` builds the tools and calls it.
#
# The input is this machine's package log; where there is none, the history of this repository; where there is none either
# (a tarball), the list of files in this source tree. Needs nothing beyond what every Debian machine has.
# Exits non-zero if a step fails, or if an answer differs from what awk finds in the input.
# From the environment: BUILD (build), DEMO_DIR (a new or empty directory, kept at the end), DEMO_LOG
# (/var/log/dpkg.log), DEMO_LINES (how many of the newest lines of the log are taken, 100000).
set -euo pipefail

top=$(cd "$(dirname "$0")/.." && pwd)
case ${BUILD:=build} in
/*) bin=$BUILD/bin ;;
*) bin=$top/$BUILD/bin ;;
esac
if [ ! -x "$bin/esdb-append" ]; then
    echo "demo: there are no tools in $bin: run make first" >&2
    exit 1
fi
export PATH="$bin:$PATH" LC_ALL=C.UTF-8
unset ESDB_STORE ESDB_OUTPUT ESDB_COLOR CDPATH
log=$(realpath -ms -- "${DEMO_LOG:-/var/log/dpkg.log}")

# ---- the directory, and its end --------------------------------------------------------------------------------------

dir='' step=''
declare -A node_pids=()

# kill_node NAME
kill_node() {
    {
        kill -KILL "${node_pids[$1]}" && wait "${node_pids[$1]}"
    } 2>/dev/null || true
    unset "node_pids[$1]"
}

finish() {
    local status=$? node
    trap - EXIT
    for node in "${!node_pids[@]}"; do
        kill_node "$node"
        [ "$status" -ne 1 ] || tail -n 3 "$node.log" >&2
    done
    cd /
    if [ -z "${DEMO_DIR:-}" ] && [ -n "$dir" ]; then
        rm -rf "$dir"
    fi
    if [ "$status" -ne 0 ] && [ -n "$step" ]; then
        printf '\ndemo: failed at: %s (status %s)\n' "$step" "$status" >&2
    fi
    exit "$status"
}
trap finish EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

if [ -n "${DEMO_DIR:-}" ]; then
    mkdir -p "$DEMO_DIR"
    dir=$(cd "$DEMO_DIR" && pwd)
    if [ -n "$(ls -A "$dir")" ]; then
        echo "demo: $dir is not empty" >&2
        exit 1
    fi
    DEMO_DIR=$dir
else
    dir=$(mktemp -d "${TMPDIR:-/tmp}/esdb-demo.XXXXXX")
fi
cd "$dir"

# ---- what is printed -------------------------------------------------------------------------------------------------

bold='' blue='' plain=''
if [ -t 1 ] && [ -z "${NO_COLOR:-}" ] && [ "${TERM:-dumb}" != dumb ]; then
    bold=$'\e[1m' blue=$'\e[34m' plain=$'\e[0m'
fi

title() {
    step=$1
    printf '\n%s%s%s\n' "$bold" "$1" "$plain"
}

say() {
    printf '%s\n' "$@"
}

# A command may have several lines, and those after the first are indented.
show() {
    printf '%s$ %s%s\n' "$blue" "${1//$'\n'/$'\n'    }" "$plain"
}

# set_up COMMAND: shows a command line, and runs it in this shell.
set_up() {
    show "$1"
    eval "$1"
}

# run COMMAND [ANSWER [STATUS]]: shows a command line and runs it. It must print ANSWER (nothing) and exit with STATUS (0).
run() {
    local wanted=${3:-0} status=0 answer
    show "$1"
    answer=$(eval "$1") || status=$?
    [ -z "$answer" ] || say "$answer"
    if [ "$status" -ne "$wanted" ]; then
        echo "demo: this command ended with status $status, not $wanted" >&2
        exit 1
    fi
    if [ "$answer" != "${2:-}" ]; then
        printf 'demo: the answer should have been:\n%s\n' "${2:-}" >&2
        exit 1
    fi
}

# ---- a cluster on the loopback address -------------------------------------------------------------------------------

# Prints an address that no socket uses, with a port below those that the kernel gives to outgoing connections.
free_address() {
    local port
    while :; do
        port=$((10000 + SRANDOM % 6000))
        grep -q -s ":$(printf %04X "$port") " /proc/net/tcp /proc/net/tcp6 || break
    done
    echo "127.0.0.1:$port"
}

# start_node NAME OPTION...
start_node() {
    show "esdb-raftd ${*:2} 2>$1.log &"
    esdb-raftd "${@:2}" >"$1.log" 2>&1 </dev/null &
    node_pids[$1]=$!
    run "esdb-cluster wait --healthy -S ./$1"
}

# A new node votes once it has caught up.
wait_for_three_voters() {
    local deadline=$((SECONDS + 60))
    until [ "$(esdb-cluster members -S ./a | grep -c ' voter ')" -eq 3 ]; do
        [ "$SECONDS" -lt "$deadline" ]
        sleep 0.05
    done
}

# leader_of NODE: prints the leader that it follows, or nothing during an election.
leader_of() {
    esdb-cluster status -S "./$1" --json | sed -n 's/.*"leader":"\([abc]\)".*/\1/p'
}

# wait_for_new_leader NODE OLD: an append would wait too, but would say so whenever the election needs a second round.
wait_for_new_leader() {
    local deadline=$((SECONDS + 60))
    until [[ $(leader_of "$1") == [^"$2"] ]]; do
        [ "$SECONDS" -lt "$deadline" ]
        sleep 0.05
    done
}

form_cluster() {
    local node
    run 'esdb-raftd --keygen a.key >a.pub'
    printf 'node: a\nstore: a\nstore_id: %s\nkey_file: a.key\nlisten: %s\n' \
        "$(cat /proc/sys/kernel/random/uuid)" "$(free_address)" >a.yaml
    set_up 'cat a.yaml'
    start_node a -c a.yaml --bootstrap
    for node in b c; do
        run "esdb-cluster invite $node -S ./a >$node.invitation"
        start_node "$node" --join "$node.invitation" --listen "$(free_address)"
    done
    wait_for_three_voters
}

show_cluster() {
    local node leader others
    say 'esdb-raftd replicates a store to several machines. Here, all run on one.'
    umask 077 # an invitation is like a password
    set_up 'unset ESDB_STORE; export ESDB_TIMEOUT=60s'
    form_cluster
    say '' 'Any node takes an append, and confirms it once two have it on disk:'
    run 'esdb-append -q -S ./c -t OrderPlaced -d total=12 order-1'

    leader=$(leader_of c)
    say '' "The leader is $leader. Without it, the others elect a new one:"
    show "kill -KILL ${node_pids[$leader]}"
    kill_node "$leader"
    mapfile -t others < <(printf '%s\n' "${!node_pids[@]}" | sort)
    wait_for_new_leader "${others[0]}" "$leader"
    run "esdb-append -q -S ./${others[0]} -t OrderPaid -d paid=true order-1"
    for node in "${others[@]}"; do
        run "esdb-read -S ./$node --consistent order-1 -o data" $'{"total":12}\n{"paid":true}'
        esdb-read -S "./$node" order-1 >"$node.jsonl"
    done
    cmp "${others[@]/%/.jsonl}"
    say 'The two remaining nodes have the same events. The demo now stops them.'
}

if [ "${1:-}" = cluster ]; then
    title 'A cluster of three nodes goes on without its leader'
    show_cluster
    exit
fi

# ---- the input: input.txt, with lines like "DATE TIME ACTION NAME ..." -----------------------------------------------

# Leaves out control characters, and bytes that are not UTF-8.
only_text() {
    tr -d '\000-\011\013-\037\177' | iconv -c -f UTF-8 -t UTF-8 || true
}

# choose_action ACTION...: sets action to the first one that has two lines, so that one can come later. Fails if none has.
choose_action() {
    for action; do
        [ "$(grep -c "^[^ ]* [^ ]* $action " input.txt)" -lt 2 ] || return 0
    done
    return 1
}

from_package_log() {
    local n
    {
        for n in 12 11 10 9 8 7 6 5 4 3 2 1; do
            if [ -r "$log.$n.gz" ]; then gzip -dc "$log.$n.gz" 2>/dev/null || true; fi
            if [ -r "$log.$n" ]; then cat "$log.$n"; fi
        done
        if [ -r "$log" ]; then cat "$log"; fi
    } | only_text | grep -E '^[0-9-]+ [0-9:]+ [a-z]+ [a-z0-9]' | tail -n "${DEMO_LINES:-100000}" >input.txt || true
    what='the package log of this machine' stream=dpkg
    choose_action install upgrade remove
}

from_git() {
    local place
    command -v git >/dev/null && place=$(git -C "$top" rev-parse --show-toplevel 2>/dev/null) || return 1
    [ "$(cd "$place" && pwd -P)" = "$(cd "$top" && pwd -P)" ] || return 1
    git -C "$top" log --reverse --no-renames --name-status --date=format:'%F %T' --format='@%x09%ad' 2>/dev/null |
        awk -F '\t' '$1 == "@" { time = $2 } /^[A-Z]\t/ { print time, $1 == "A" ? "add" : $1 == "D" ? "delete" : "edit", $2 }' |
        cut -b -80 | only_text >input.txt
    what='the history of this repository' stream=git
    choose_action edit add
}

from_files() {
    (cd "$top" && find . \( -name .git -o -name 'build*' \) -prune -o -type f ! -name $'*\n*' \
        -printf '%TY-%Tm-%Td %TH:%TM:%.2TS write %P\n') | cut -b -80 | only_text | sort >input.txt
    what='the list of the files in this source tree' stream=tree
    choose_action write
}

from_package_log || from_git || from_files || {
    echo 'demo: found nothing to read: no package log, no git history, no files' >&2
    exit 1
}
file=$stream.log selected=${action}s

# The demo begins with the log as it was before the last two lines of the action, or before the second of only two.
first_new_line=$(awk -v action="$action" '$3 == action && n++ { before = last; last = NR } END { print before ? before : last }' input.txt)
head -n $((first_new_line - 1)) input.txt >"$file"
tail -n "+$first_new_line" input.txt >new-lines

# ---- the answers, from the file alone --------------------------------------------------------------------------------

# field N [FILE]: prints that field of each line of the action.
field() {
    awk -v action="$action" -v n="$1" '$3 == action { print $n }' "${2:-$file}"
}

busiest_days() {
    field 1 | sort | uniq -c | sort -k 1,1nr -k 2 | awk 'NR <= 3 { printf "{\"date\":\"%s\",\"count\":%d}\n", $2, $1 }'
}

# state COUNT DATE
state() {
    printf '{"count":%d,"last":"%s"}\n' "$1" "$2"
}

# ---- the demo --------------------------------------------------------------------------------------------------------

import="esdb-append -q --lines -t Line --resume cron --files $file $stream"
is_action="'.data.action == \"$action\"'"

show_import() {
    title '1. Import a log, as often as you like'
    say 'A store is a directory, and needs no server. esdb-append adds events to a' \
        "stream in it. Here, each line becomes an event of the stream \"$stream\"."
    # shellcheck disable=SC2016 # shown as it would be typed
    set_up 'esdb-init store && export ESDB_STORE=$PWD/store'
    run "$import"
    say '--resume NAME saves the progress, so a second run adds no line twice.' 'esdb-read counts them:'
    run "$import"
    run "esdb-read $stream --count" "$(wc -l <"$file")"
}

show_question() {
    title '2. Inspect the log with jq'
    say 'esdb-read selects, counts and prints events. --parse splits each line into' \
        "fields, and --select takes a jq filter. Which days had the most $selected?"
    set_up "line='<date> <time> <action> <name> <_>'"
    run "esdb-read $stream --parse \"\$line\" --select $is_action \\
--count-by .data.date --top 3" "$(busiest_days)"
}

show_subscription() {
    title '3. Tail a stream as a durable subscription'
    say 'esdb-tail follows a stream, and prints each event or runs a command for it.' \
        'With --name, the store remembers how far it got. --once suits a cron job.'
    run "esdb-tail --name audit $stream --parse \"\$line\" \\
--select $is_action --once | wc -l" "$(field 1 | wc -l)"
    say "The log grows by its last lines, and the next run gets only the new $selected:"
    run "cat new-lines >>$file"
    run "$import"
    run 'esdb-tail --name audit --once --fields data.name -R' "$(field 4 new-lines)"
}

show_pipe() {
    title '4. Pipe events between commands'
    say "Events come and go as lines of JSON. This gives the $selected their own stream:"
    run "esdb-read $stream --parse \"\$line\" --select $is_action -o data |
esdb-append -q --json --map type=.action $selected"
    run "esdb-read $selected -n 1 --fields version,type,data.date" \
        "{\"version\":0,\"type\":\"$action\",\"data.date\":\"$(field 1 | sed -n 1p)\"}"
}

show_state() {
    local count version last today append fold="esdb-fold $selected --reduce \"\$tally\""
    count=$(field 1 | wc -l) last=$(field 1 | tail -n 1) today=$(date +%F)
    version=$((count - 1))
    title '5. Script event sourcing: state, snapshots and conflicts'
    say 'esdb-fold computes a state from the events:'
    set_up "tally='.count += 1 | .last = \$event.data.date'"
    run "$fold --save-snapshot" "$(state "$count" "$last")"
    say 'A snapshot is a saved state, so that old events need not be read again.' \
        'esdb-snapshot loads it, and can also save the state of your own program.'
    run "esdb-snapshot load $selected" "$(state "$count" "$last")"
    say 'esdb-scavenge removes old events and frees their space, by default only those' \
        'that a snapshot covers. One event is left, and the state is still the same:'
    run "esdb-scavenge -q --keep 1 $selected"
    run "esdb-stream list $selected" "{\"stream_id\":\"$selected\",\"count\":1,\"first_version\":$version,\"last_version\":$version}"
    run "$fold" "$(state "$count" "$last")"
    say '' "Two jobs have both read version $version, and append only if it is still the last:"
    append="esdb-append -q --expect $version -t $action -d date=$today $selected"
    run "$append"
    run "$append" '' 3
    say 'That conflict ended the second with status 3. Only the first was stored:'
    run "$fold" "$(state $((count + 1)) "$today")"
}

printf '%sesdb: an event store made of Unix tools%s\n' "$bold" "$plain"
say "The input is $what, copied to $file." 'The answers below are checked against that file with awk.'
set_up "grep -m 1 ' $action ' $file | cut -c -80"
set_up "wc -l $file"
show_import
show_question
show_subscription
show_pipe
show_state

title '6. A cluster of three nodes goes on without its leader'
if [ -x "$bin/esdb-raftd" ]; then
    show_cluster
else
    say 'esdb-raftd replicates a store to several machines. This build lacks it;' \
        'docs/reference/compiling.md names the libraries that it needs.'
fi

step='the end'
say ''
if [ -n "${DEMO_DIR:-}" ]; then
    say 'The store and the files are kept. To continue:' \
        "  export PATH=\"$bin:\$PATH\" ESDB_STORE=\"$dir/store\""
else
    say 'The demo files are removed; DEMO_DIR=some/where make demo keeps them.'
fi
say 'Next: make check runs the tests; README.md and docs/ describe the tools.'

# lib.bash: helpers shared by run and peers. Source it after defining `usage`; `begin "$@"` parses the command line.
#
# Each row is measured in rounds, interleaved with its baseline; `judge` prints the medians, their ratio and its
# spread.
# Environment: BUILD (build), BENCH_DIR (where stores are created, see usage).
# shellcheck shell=bash disable=SC2034 # the scripts use the variables
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
repo=$(cd "$here/../.." && pwd)
case ${BUILD:=build} in
/*) build=$BUILD ;;
*) build=$repo/$BUILD ;;
esac
bin=$build/bin
tools=$build/bench
program=tests/bench/$(basename "$0")
# Use a fixed locale, so that the user's sort order and number format do not apply.
export LC_ALL=C
unset ESDB_STORE ESDB_TRACE ESDB_TRACE_PARENT
export ESDB_CONFIG=/dev/null ESDB_CONFIG_SYSTEM=/nonexistent/esdb/config.yaml ESDB_MEMORY_WATCH=no

met=0 missed=0
quick='' json='' work='' names=() followers=()
declare -A targets=()

die() {
    printf '%s: %s\n' "$program" "$*" >&2
    exit 2
}

note() {
    printf '%s: %s\n' "$program" "$*" >&2
}

# ---- the work directory and its cleanup ----

cleanup() {
    trap '' INT TERM HUP
    stop_followers
    if declare -F stop_servers >/dev/null; then stop_servers; fi
    # A process that was just stopped may still be writing a last file.
    [ -z "$work" ] || rm -rf "$work" || { sleep 1; rm -rf "$work"; }
    rm -rf "$cache"/making."$$"
    rmdir "$cache" 2>/dev/null
    return 0
}

is_memory() {
    case $(stat -f -c %T "$1" 2>/dev/null) in tmpfs | ramfs) ;; *) false ;; esac
}

choose_place() {
    place=${BENCH_DIR:-${TMPDIR:-/var/tmp}}
    if [ -z "${BENCH_DIR:-}" ] && is_memory "$place"; then place=/var/tmp; fi
    [ -d "$place" ] || die "$place: no such directory"
    is_memory "$place" && die "$place is in memory, not on a disk: set BENCH_DIR"
    place=$(cd "$place" && pwd)
    cache=$place/esdb-bench-cache
}

# need_space MIB
need_space() {
    local free
    free=$(df -Pm "$place" | awk 'NR == 2 { print $4 }')
    [ "$free" -ge "$1" ] || die "$place has $free MiB free, needed are $1"
}

header() {
    local cpu load fs
    cpu=$(sed -n 's/^model name[^:]*: *//p' /proc/cpuinfo | head -n 1)
    load=$(cut -d ' ' -f 1 /proc/loadavg)
    fs=$(stat -f -c %T "$place")
    if [ -n "$json" ]; then
        printf '{"date":"%s","cpu":"%s","cores":%s,"kernel":"%s","file_system":"%s","load":%s,"quick":%s,"rounds":%s}\n' \
            "$(date -u +%FT%TZ)" "${cpu//\"/}" "$(nproc)" "$(uname -r)" "$fs" "$load" "${quick:-false}" "$rounds"
        return
    fi
    printf '# %s, %s cores of %s, Linux %s, %s, load %s, %s rounds%s\n' "$(date -u +%FT%TZ)" "$(nproc)" "$cpu" \
        "$(uname -r)" "$fs" "$load" "$rounds" "${quick:+, quick: small sizes}"
    columns
}

columns() {
    printf '%-26s %16s %16s %8s %15s %8s  %s\n' name measured baseline ratio spread target result
}

# begin ARGUMENT...: parses the options and creates the work directory. Sets quick, json, rounds, names.
begin() {
    choose_place
    while [ $# -gt 0 ]; do
        case $1 in
        --quick) quick=true ;;
        --json) json=true ;;
        --clean)
            rm -rf "$cache"
            exit 0
            ;;
        --bar)
            [[ ${2:-} == *=* ]] || die '--bar needs ROW=NUMBER'
            targets[${2%%=*}]=${2#*=}
            shift
            ;;
        -h | --help)
            usage
            exit 0
            ;;
        -*) usage >&2; exit 2 ;;
        *) names+=("$1") ;;
        esac
        shift
    done
    rounds=${quick:+3}
    rounds=${rounds:-5}
    for tool in "$bin/esdb-append" "$tools/timing" "$tools/gen_events"; do
        [ -x "$tool" ] || die "$tool is missing: run make all helpers"
    done
    trap cleanup EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
    mkdir -p "$cache" && work=$(mktemp -d "$place/esdb-bench.XXXXXX") || exit 1
    # A peer's server may run as a different user.
    chmod 755 "$work"
}

finish() {
    if [ -n "$json" ]; then
        printf '{"met":%d,"missed":%d}\n' "$met" "$missed"
    else
        printf '%d met, %d missed\n' "$met" "$missed"
    fi
    [ "$missed" -eq 0 ]
    exit
}

# run_groups GROUP...: runs the requested groups, or all by default. A group is a function group_NAME.
run_groups() {
    local group name known
    for name in ${names[@]+"${names[@]}"}; do
        known=''
        for group in "$@"; do [ "$group" != "$name" ] || known=yes; done
        [ -n "$known" ] || die "invalid value '$name'; use $*"
    done
    header
    for group in "$@"; do
        if [ ${#names[@]} -gt 0 ] && [[ " ${names[*]} " != *" $group "* ]]; then continue; fi
        "group_${group//-/_}"
    done
}

# ---- rows ----

# judge ROW UNIT min|max TARGET MEASURED [BASELINE]: prints a row from the space-separated figures of the rounds. The target
# applies to the ratio measured : baseline if there is a baseline, otherwise to the measurement; min makes it a lower
# bound, max an upper bound. A round without a figure is a miss.
judge() {
    local row=$1 unit=$2 kind=$3 target=${targets[$1]:-$4} line
    line=$(awk -v row="$row" -v unit="$unit" -v kind="$kind" -v target="$target" -v json="$json" -v measured="$5" \
        -v baselines="${6:-}" -v has_baseline="${6+1}" -v expected="${samples:-$rounds}" '
        function sort(a, n,    i, j, x) {
            for (i = 2; i <= n; i++) { x = a[i]; for (j = i; j > 1 && a[j - 1] > x; j--) a[j] = a[j - 1]; a[j] = x }
        }
        function median(a, n) { sort(a, n); return n % 2 ? a[(n + 1) / 2] : (a[n / 2] + a[n / 2 + 1]) / 2 }
        function number(x) { return sprintf(x >= 100 ? "%.0f" : x >= 10 ? "%.1f" : x >= 0.1 ? "%.2f" : "%.3f", x) }
        BEGIN {
            n = split(measured, m, " "); k = has_baseline ? split(baselines, f, " ") : n
            bad = n != expected || k != n
            for (i = 1; i <= n; i++) if (m[i] + 0 <= 0 || (has_baseline && f[i] + 0 <= 0)) bad = 1
            if (bad) {
                result = "error"
                if (json) printf "{\"name\":\"%s\",\"error\":\"%d of %d figures\",\"met\":false}\n", row, n, expected
                else printf "%-26s %d of %d figures  error\n", row, n, expected
                exit 1
            }
            for (i = 1; i <= n; i++) { m[i] += 0; f[i] += 0; r[i] = has_baseline ? m[i] / f[i] : m[i] }
            mid = median(m, n); low = has_baseline ? median(f, n) : 0; ratio = median(r, n)
            ok = kind == "min" ? ratio >= target + 0 : ratio <= target + 0
            if (json) {
                printf "{\"name\":\"%s\",\"unit\":\"%s\",\"measured\":%.6g,\"floor\":%s,\"ratio\":%s,\"spread\":[%.6g,%.6g],", \
                    row, unit, mid, has_baseline ? sprintf("%.6g", low) : "null", has_baseline ? sprintf("%.6g", ratio) : "null", r[1], r[n]
                printf "\"bar\":%s,\"kind\":\"%s\",\"met\":%s}\n", target, kind, ok ? "true" : "false"
            } else
                printf "%-26s %16s %16s %8s %15s %8s  %s\n", row, number(mid) " " unit, has_baseline ? number(low) " " unit : "-", \
                    has_baseline ? number(ratio) : "-", number(r[1]) " - " number(r[n]), (kind == "min" ? ">= " : "<= ") target, \
                    ok ? "pass" : "miss"
            exit !ok
        }') && met=$((met + 1)) || missed=$((missed + 1))
    printf '%s\n' "$line"
}

# ---- figures ----

# field NAME: a number out of a JSON object on stdin.
field() {
    sed -n 's/.*"'"$1"'":\([0-9.]*\).*/\1/p' | head -n 1
}

# column N: prints column N of stdin as one line.
column() {
    awk -v n="$1" '{ printf "%s ", $n }'
}

# per_second COUNT SECONDS
per_second() {
    awk -v count="$1" -v seconds="$2" 'BEGIN { if (seconds > 0) printf "%.1f", count / seconds }'
}

# seconds ARGUMENT...: the elapsed time from `timing run ARGUMENT...`; prints nothing if the command failed.
seconds() {
    "$tools/timing" run "$@" | column 1
}

# processor_us PID...: the processor time that these running processes have used so far, in microseconds.
processor_us() {
    local pid files=()
    for pid; do files+=("/proc/$pid"/task/*/schedstat); done
    awk '{ ns += $1 } END { printf "%.0f", ns / 1000 }' "${files[@]}"
}

# Waits, untimed, for the disk to finish the writes of earlier rounds.
settle() {
    sync -f "$work"
}

# ---- stores ----

# events N [OPTION...]: sets events_file to a file of JSON lines, generated once.
events() {
    local n=$1
    shift
    events_file=$work/events-$n.json
    [ -e "$events_file" ] || "$tools/gen_events" "$@" "$n" >"$events_file"
}

# new_store DIRECTORY [EVENTS [OPTION...]]: creates a store with EVENTS events.
new_store() {
    local store=$1 n=${2:-0}
    rm -rf "$store"
    "$bin/esdb-init" "$store" >/dev/null || return 1
    [ "$n" -eq 0 ] && return
    shift 2
    "$tools/gen_events" "$@" "$n" | "$bin/esdb-append" -q -S "$store"
}

# log_length STORE: the number of its events, including its own records.
log_length() {
    "$bin/esdb-read" -S "$1" --all --system --count
}

# Sets line to one event as a JSON line, generated once.
one_line() {
    line=$work/line.json
    "$tools/gen_events" 1 >"$line"
}

# ---- idle followers ----

# start_followers STORE COUNT [named]: starts that many processes of esdb-tail, each on a stream of its own, and waits until
# each has printed the only event of that stream. With "named", they are subscriptions. Sets followers to their process ids.
start_followers() {
    local i deadline=$((SECONDS + 60))
    seq -f '{"stream_id":"idle-%g","event_type":"Opened"}' "$2" | "$bin/esdb-append" -q -S "$1"
    : >"$work/followed"
    for ((i = 1; i <= $2; i++)); do
        "$bin/esdb-tail" -S "$1" "idle-$i" --from start ${3:+--name "idle-$i"} >>"$work/followed" &
        followers+=($!)
    done
    until [ "$(wc -l <"$work/followed")" -eq "$2" ]; do
        [ "$SECONDS" -lt "$deadline" ] || die 'the followers do not start'
        sleep 0.1
    done
}

stop_followers() {
    [ ${#followers[@]} -eq 0 ] || { kill "${followers[@]}"; wait "${followers[@]}"; }
    followers=()
}

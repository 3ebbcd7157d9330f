# faults.bash: helpers shared by the rows of tests/faults, which source it. A row is named after its script.
#
# Environment: BUILD (build), BOUNDED=1 (run only the CI subset), SCALE (100: size as a percentage of a normal
# bounded run), ONLY (a regular expression that selects parts of a row), RUN_SEED (seeds $RANDOM).
# A row calls `finish` last, which prints its name and counts on one line.
# shellcheck shell=bash disable=SC2034 # the rows use the variables
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")/../faults" && pwd)
repo=$(cd "$here/../.." && pwd)
case ${BUILD:=build} in
/*) build=$BUILD ;;
*) build=$repo/$BUILD ;;
esac
bin=$build/bin
faults=$build/faults
bounded=${BOUNDED:+1}
scale=${SCALE:-100}
# Rows that try every call or every cut try one in so many if SCALE is small. Parts that ONLY selects are tried whole.
sample=1
[ -z "$bounded" ] || [ -n "${ONLY:-}" ] || sample=$(((100 + scale - 1) / scale))
row=$(basename "$0")
[ -z "${RUN_SEED:-}" ] || RANDOM=$RUN_SEED
unset ESDB_STORE ESDB_TRACE ESDB_TRACE_PARENT
export ESDB_NO_WARN=volatile-archives # a tmpfs stands in for a disk
export ESDB_CONFIG=/dev/null ESDB_CONFIG_SYSTEM=/nonexistent/esdb/config.yaml ESDB_MEMORY_WATCH=no
export LC_ALL=C.UTF-8 TZ=UTC

# Use memory rather than a disk: only processes are killed here, and thousands of stores are created.
shm=/dev/shm
[ -w "$shm" ] || shm=${TMPDIR:-/tmp}
work=$(mktemp -d "$shm/esdb-faults.XXXXXX") || exit 1
cleanup() {
    chmod -R u+rwX "$work" 2>/dev/null
    rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

bad=0
counts=''

# wanted PART: should this part of the row run?
wanted() {
    [ -z "${ONLY:-}" ] || [[ $1 =~ $ONLY ]]
}

# count N WHAT: adds to the line that the row prints.
count() {
    counts="$counts${counts:+, }$1 $2"
}

# complain TEXT...: reports a bad outcome.
complain() {
    bad=$((bad + 1))
    [ "$bad" -gt "${SHOW:-5}" ] || echo "  $row: $*" >&2
}

finish() {
    [ -n "$counts" ] || complain "nothing was tried"
    printf '%-14s %s: %d bad\n' "$row" "$counts" "$bad"
    [ "$bad" -eq 0 ]
    exit
}

# some N: N in a full run, SCALE per cent of the second number in a bounded one.
some() {
    if [ -n "$bounded" ]; then
        local n=$(($2 * scale / 100))
        echo $((n > 0 ? n : 1))
    else
        echo "$1"
    fi
}

# step N M: the stride: N in a full run, M in a bounded one, and larger still if SCALE is small.
step() {
    echo $((bounded ? ($2 * 100 + scale - 1) / scale : $1))
}

# groups FIRST N SIZE [FILL [STREAM]]: N groups of SIZE events in check.h's format, for --batch SIZE.
groups() {
    awk -v first="$1" -v n="$2" -v size="$3" -v fill="${4:-20}" -v stream="${5:-s}" 'BEGIN {
        f = sprintf("%" fill "s", ""); gsub(/ /, "x", f)
        for (g = first; g < first + n; g++)
            for (i = 0; i < size; i++)
                printf "{\"stream_id\":\"%s-%d\",\"event_type\":\"T\",\"data\":{\"g\":\"%s%d\",\"i\":%d,\"of\":%d,\"f\":\"%s\"}}\n",
                    stream, g % 3, stream, g, i, size, f
    }'
}

# used STORE: bytes used in the active segment.
used() {
    local log
    log=$(printf '%s\n' "$1"/log/*.log | tail -n 1)
    "$bin/esdb-stat" --json "$1" >/dev/null # the store opens
    od -An -v -tx8 -w8 "$log" | awk '$1 != "0000000000000000" { n = NR } END { print n * 8 }'
}

# template NAME [FRAMES]: a store with 64 KiB segments in $work/NAME.
template() {
    "$bin/esdb-init" --segment-size 64K "$work/$1" >/dev/null || exit 1
    [ "${2:-0}" -eq 0 ] || groups 1 "$2" 3 | "$bin/esdb-append" -S "$work/$1" --batch 3 -q || exit 1
}

# fill STORE BYTES: appends single events until the active segment is filled up to BYTES.
fill() {
    local g=100000 now
    while now=$(used "$1") && [ "$now" -lt "$2" ]; do
        groups "$g" $((($2 - now) / 1000 + 1)) 1 700 f | "$bin/esdb-append" -S "$1" --batch 1 -q || exit 1
        g=$((g + 1000))
    done
}

# faultpoints ARGUMENT...: runs the program, adds its counts, complains.
total_faults=0
faultpoints() {
    local out n b
    wanted "${label:-}" || return 0
    out=$("$faults/faultpoints" "$@" 2>"$work/complaints")
    read -r n _ b _ <<<"$out"
    head -n 5 "$work/complaints" >&2
    if [ -z "$out" ] || [ "${n:-0}" -eq 0 ]; then
        complain "no fault could be injected: $*"
    else
        total_faults=$((total_faults + n))
        [ "$b" -eq 0 ] || bad=$((bad + b))
        [ -z "${VERBOSE:-}" ] || echo "  $row: ${label:-}: $out" >&2
    fi
}

# sample_points ARGUMENT...: the same for one call in $sample, other ones in each run.
sample_points() {
    faultpoints -o "$sample" -r "$RANDOM" "$@"
}

# needs_dynamic: sets $dynamic to a dynamically linked build, for shims. Builds it if needed, one row at a time.
needs_dynamic() {
    dynamic=$repo/build-dyn
    flock "$here/run" make -s -j2 -C "$repo" STATIC=0 all helpers >"$work/make" 2>&1 && return
    echo "  $row: the dynamic build fails: $(tail -n 1 "$work/make")" >&2
    bad=1
    finish
}

# load.bash: common setup, loaded first by every bats file:
#
#   load ../lib/load
#
# Provides bats-support, bats-assert and bats-file, puts the tools of $BUILD on PATH, and gives each test a fresh
# working directory with $ESDB_STORE unset. A file that defines its own setup calls esdb_setup first.

bats_require_minimum_version 1.5.0

# Sources a library's files directly: its own load.bash starts a process per file, which slows down every test.
_esdb_load_library() {
    local dir file
    for dir in ${BATS_LIB_PATH:+"$BATS_LIB_PATH"} /usr/lib/bats /usr/share/bats /usr/local/lib /usr/lib; do
        if [ -e "$dir/$1/load.bash" ]; then
            for file in "$dir/$1"/src/*.bash; do
                # shellcheck source=/dev/null
                source "$file"
            done
            return
        fi
    done
    echo "tests need $1: make deps-test installs it" >&2
    return 1
}
_esdb_load_library bats-support
_esdb_load_library bats-assert
_esdb_load_library bats-file
source "${BASH_SOURCE[0]%/*}/assertions.bash"

# The top of the source tree, and the build directory of the variant under test (absolute).
REPO=${BATS_TEST_DIRNAME%/*}
while [ ! -e "$REPO/Makefile" ] && [ -n "$REPO" ]; do REPO=${REPO%/*}; done
case ${BUILD:-build} in
/*) BUILD_DIR=${BUILD:-build} ;;
*) BUILD_DIR=$REPO/${BUILD:-build} ;;
esac
export REPO BUILD_DIR
export PATH="$BUILD_DIR/bin:$PATH"
export LC_ALL=C.UTF-8 TZ=UTC
umask 022
unset ESDB_STORE NO_COLOR
# Tests never read the configuration of the machine or of its user.
unset ESDB_CONFIG ESDB_TIMEOUT ESDB_OUTPUT ESDB_COLOR ESDB_TRACE ESDB_TRACE_PARENT
export ESDB_CONFIG_SYSTEM=/nonexistent/esdb/config.yaml XDG_CONFIG_HOME=/nonexistent
export ESDB_MEMORY_WATCH=no # real memory pressure must not defer anything
# Tests must not install into the user's own locations.
unset PREFIX LIBDIR LIBEXECDIR DESTDIR
# A sanitizer report must not look like one of esdb's own exit statuses.
export ASAN_OPTIONS="exitcode=99:detect_leaks=1${ASAN_OPTIONS:+:$ASAN_OPTIONS}"
export UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1:exitcode=99${UBSAN_OPTIONS:+:$UBSAN_OPTIONS}"
export TSAN_OPTIONS="exitcode=99${TSAN_OPTIONS:+:$TSAN_OPTIONS}"
# Under scripts/with-sanitizer-reports, a report's file is named after the test that started the process.
if [ -n "${SANITIZER_REPORTS:-}" ]; then
    _log_path=":log_path='$SANITIZER_REPORTS/test-${BATS_TEST_NUMBER:-0}'"
    ASAN_OPTIONS+=$_log_path UBSAN_OPTIONS+=$_log_path TSAN_OPTIONS+=$_log_path
fi
# Whatever a test draws at random comes from this seed.
export SEED=${SEED:-1}

esdb_setup() {
    # bats notes the place of every command, for its reports. Leave out its own libraries earlier than it would.
    trap '[[ $BASH_SOURCE == "$BATS_ROOT"/lib* ]] || bats_debug_trap "$BASH_SOURCE"' DEBUG
    unset ESDB_STORE
    RANDOM=$SEED
    cd "$BATS_TEST_TMPDIR" || return 1
}

setup() {
    esdb_setup
}

# Is this build made with sanitizers, for coverage, without static linking? For tests that measure or inspect binaries.
is_variant() {
    [ "$(basename "$BUILD_DIR")" != build ]
}

skip_if_variant() {
    if is_variant; then skip "not for $(basename "$BUILD_DIR")"; fi
}

# The number of lines of a file, or of stdin.
lines_of() {
    wc -l <"${1:-/dev/stdin}"
}

# events N STREAM [FIRST]: N event lines for STREAM, of two types, numbered from FIRST (0) in data.n.
events() {
    local n=$1 stream=$2 first=${3:-0}
    awk -v n="$n" -v s="$stream" -v first="$first" 'BEGIN {
        for (i = first; i < first + n; i++)
            printf "{\"stream_id\":\"%s\",\"event_type\":\"%s\",\"data\":{\"n\":%d}}\n", s, i % 2 ? "Odd" : "Even", i
    }'
}

# noise N: prints N bytes that cannot be compressed. The same N and seed give the same bytes.
noise() {
    python3 -IS -c 'import random, sys; sys.stdout.buffer.write(random.Random(str(sys.argv)).randbytes(int(sys.argv[1])))' "$1" "$SEED"
}

# new_store [NAME [ARGUMENT…]]: creates a store and makes it the default one.
new_store() {
    local name=${1:-store}
    [ $# -gt 0 ] && shift
    esdb-init "$@" "$name" >/dev/null || return 1
    export ESDB_STORE=$PWD/$name
}

# run_split COMMAND…: like run, with separate $output (stdout) and $stderr.
run_split() {
    run --separate-stderr "$@"
}

# assert_message STATUS TEXT: the last run_split exited with STATUS, and printed nothing on stdout and exactly TEXT
# on stderr.
assert_message() {
    assert_equal "$status" "$1"
    assert_equal "$output" ''
    # shellcheck disable=SC2154 # set by run --separate-stderr
    assert_equal "$stderr" "$2"
}

# jq_true [OPTION…] FILTER: jq -e, which in jq 1.6 also succeeds if there is no input, as when the command before it failed.
jq_true() {
    local result
    result=$(jq -e "$@") && [ -n "$result" ] && printf '%s\n' "$result"
}

# wait_for SECONDS COMMAND…: waits until COMMAND succeeds.
wait_for() {
    local _end=$((SECONDS + $1)) _ms=5
    shift
    until "$@"; do
        [ "$SECONDS" -lt "$_end" ] || { echo "gave up waiting for: $*" >&2; return 1; }
        # sleep: longer each time, since asking takes the processor from what is waited for.
        sleep "${_ms}e-3"
        _ms=$((_ms < 100 ? _ms * 3 / 2 : 150))
    done
}

# unless_it_hangs COMMAND…: runs COMMAND, and ends it after a minute, with status 124. To show that it does not wait for
# something, let that take an hour.
unless_it_hangs() {
    timeout --foreground --kill-after 15 60 "$@"
}

# has_ended PROCESS: a zombie, which nobody collects where process 1 is no init, has ended too.
has_ended() {
    ! grep -q '^State:.[^Z]' "/proc/$1/status" 2>/dev/null
}

is_frozen() {
    ! grep -qs '^State:.[^TtZX]' "/proc/$1/task/"*/status
}

# freeze PROCESS…: stops them until SIGCONT. After kill -STOP alone, their other threads can go on working for some milliseconds.
freeze() {
    local pid
    kill -STOP "$@"
    for pid; do wait_for 60 is_frozen "$pid"; done
}

# is_quiet PROCESS…: they have done all that they can do for now: each thread has ended, or sleeps and does not wake up between two
# looks. A signal, a write to a pipe or an append wakes its receiver before it returns, so they have dealt with those too.
# One grep takes both looks, because on a busy machine starting a second one can take longer than a daemon's shortest timer.
is_quiet() {
    local pid files=() looks first
    for pid; do files+=("/proc/$pid/task/"*/status); done
    looks=$(grep -hsE '^State|ctxt_switches' "${files[@]}" "${files[@]}" || true)
    first=${looks:0:${#looks}/2}
    [[ $looks != *State:?[!SZ]* && (-z $looks || $looks == "$first"$'\n'"$first") ]]
}

# outlast SECONDS PROCESS…: waits until they have served every timer that was due within so many seconds, however busy the machine is.
outlast() {
    wait_for 60 is_quiet "${@:2}" || return
    # sleep: the timers run out.
    sleep "$1"
    wait_for 60 is_quiet "${@:2}"
}

# was_read PIPE: it is empty. It must have a writer.
was_read() {
    ! read -r -t 0 <"$1"
}

# pause SECONDS: for a slow writer. The reader of standard output has read everything, and then gets nothing for so long.
pause() {
    wait_for 60 was_read /proc/self/fd/1 || return
    # sleep: the pause is the input.
    sleep "$1"
}

# is_idle PROCESS: it is a tool by now, catches SIGTERM, and sleeps. A follower without a jq program then knows where it begins.
is_idle() {
    awk '/^Name:.esdb-/ || /^State:.S/ || /^SigCgt:.*[4-7c-f]...$/ { n++ } END { exit n != 3 }' "/proc/$1/status"
}

# wait_until_polling PROCESS: waits until it is idle, and has then gone to sleep several times more, as a standby does.
wait_until_polling() {
    _sleeps_of() { awk '/^voluntary_ctxt_switches:/ { print $2 }' "/proc/$1/status"; }
    _has_slept() { (($(_sleeps_of "$1") >= $2)); }
    wait_for 60 is_idle "$1"
    wait_for 60 _has_slept "$1" $(($(_sleeps_of "$1") + 3))
}

# flip FILE OFFSET: changes one byte, whatever it is.
flip() {
    local byte
    chmod u+w "$1"
    byte=$(od -An -tu1 -j "$2" -N 1 "$1")
    printf %b "\\x$(printf %x $((byte ^ 1)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# Call this first in a test that switches user or mounts a disk. "make check ROOT=1" runs only these tests.
needs_root() {
    [ "$(id -u)" -eq 0 ] || skip 'needs root'
    chmod o+x "$BATS_RUN_TMPDIR" # so that other users can reach the files that they are given
    export ESDB_NO_WARN=volatile-archives # these tests mount a tmpfs in place of a disk
}

# needs_built PART…: skips the test if the build left out one of these optional parts: esdb-raftd, esdb-httpd or esdb.so.
# The functions that start a server, configure a cluster or run a page call it themselves.
needs_built() {
    local part
    for part; do
        [ -e "$BUILD_DIR/bin/$part" ] || [ -e "$BUILD_DIR/$part" ] || [ -e "$BUILD_DIR/libexec/esdb/$part" ] || skip "the build left out $part"
    done
}

# needs_release VERSION PROGRAM…: compiles these programs of an earlier release, and sets OLD to their directory. Skips the test
# if this machine lacks their libraries, or this clone that commit, or if RELEASES is set and does not name the version.
needs_release() {
    local status=0
    [[ " ${RELEASES:-$1} " == *" $1 "* ]] || skip "this run does not compile version $1"
    needs_built "${@:2}"
    OLD=$("$REPO/tests/compat/released" "$@") || status=$?
    [ "$status" -ne 77 ] || skip 'needs the history of the repository'
    return "$status"
}

# Makes the test's directory readable by all users; bats creates its parent directories as private.
# If the build is private too, as under a strict umask, the tools get a copy of their helpers that every user can start.
open_to_others() {
    if ! as_nobody test -x "$BUILD_DIR/libexec/esdb/esdb-tar"; then
        export ESDB_LIBEXEC=$BATS_FILE_TMPDIR/helpers
        install -D -t "$ESDB_LIBEXEC" "$BUILD_DIR"/libexec/esdb/* || return
    fi
    chmod go+x "$BATS_RUN_TMPDIR" "$BATS_SUITE_TMPDIR" "$BATS_FILE_TMPDIR" "${BATS_TEST_TMPDIR%/*}" &&
        chmod -R go+rX "$BATS_TEST_TMPDIR"
}

# as_nobody COMMAND…: runs COMMAND as an unprivileged user; skips the test where that is impossible.
as_nobody() {
    [ "$(id -u)" -eq 0 ] || { "$@"; return; }
    command -v setpriv >/dev/null || skip 'needs setpriv'
    # In a coverage build, send the counters to files that this user can write.
    [ -z "${COVERAGE_RUNS:-}" ] || set -- env LLVM_PROFILE_FILE="$COVERAGE_RUNS/nobody.%m" "$@"
    setpriv --reuid=65534 --regid=65534 --clear-groups -- "$@"
}

# paused.bash: holding a tool at a system call, as a slow disk would.

# pause_after CALL N [STRACE-OPTION...] COMMAND...: starts COMMAND, and returns once it has stopped after its Nth such call.
# $paused is its process id.
pause_after() {
    : >paused.calls
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -qq -o paused.calls -e "trace=$1" -e "inject=$1:signal=STOP:when=$2" "${@:3}" 3>&- &
    paused_tracer=$!
    wait_for 60 grep -q 'stopped by' paused.calls
    paused=$(xargs <"/proc/$paused_tracer/task/$paused_tracer/children")
}

# Lets the command finish, and returns its status.
finish_paused() {
    kill -CONT "$paused" 2>/dev/null || true
    paused=''
    wait "$paused_tracer"
}

kill_paused() {
    [ -n "${paused:-}" ] || return 0
    kill -KILL "$paused" 2>/dev/null || true
    finish_paused || true
}

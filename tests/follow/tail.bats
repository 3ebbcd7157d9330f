#!/usr/bin/env bats
# esdb-tail: history and live events, each once; how it begins and ends.
load ../lib/load

setup() {
    esdb_setup
    new_store
}

teardown() {
    for pid in $(jobs -p); do kill "$pid" 2>/dev/null || true; done
}

# follow ARGUMENT...: esdb-tail in the background, into the file `out`; $tail is its process.
follow() {
    esdb-tail "$@" >out 2>errors &
    tail=$!
}

has_lines() { [ "$(lines_of out)" -ge "$1" ]; }

numbers() { jq .data.n out | paste -sd' '; }

# bats test_tags=quick
@test "the last ten, then live" {
    events 15 s | esdb-append -q
    follow s
    wait_for 30 has_lines 10
    assert_equal "$(numbers)" '5 6 7 8 9 10 11 12 13 14'
    events 2 s 15 | esdb-append -q
    wait_for 30 has_lines 12
    assert_equal "$(numbers)" '5 6 7 8 9 10 11 12 13 14 15 16'
}

@test "the last ten that match" {
    { events 30 s; events 30 t; } | esdb-append -q
    run esdb-tail s --type Even -n 3 --until-end --fields data
    assert_output '{"data":{"n":24}}
{"data":{"n":26}}
{"data":{"n":28}}'
    run esdb-tail --all -n 2 --until-end --fields stream_id,version
    assert_output '{"stream_id":"t","version":28}
{"stream_id":"t","version":29}'
}

@test "errors are reported even if none of the last events matches" {
    events 15 s | esdb-append -q
    run_split esdb-tail --all --until-end --select '.data.n.x == 1'
    assert_equal "$status" 8
    assert_regex "$stderr" '^esdb-tail: --select: the expression failed on [0-9]+ events'
    segment=$(find "$ESDB_STORE/log" -name '*.log')
    chmod u+w "$segment"
    printf '\377' | dd of="$segment" bs=1 seek=300 conv=notrunc status=none
    run_split esdb-tail --all --until-end --where k=v
    assert_equal "$status" 5
    assert_regex "$stderr" "^esdb-tail: $segment, offset [0-9]+: "
}

@test "an expression that fails comes before a stream that is missing, as in esdb-read" {
    events 5 s | esdb-append -q
    for tool in "esdb-tail --until-end" esdb-read; do
        # shellcheck disable=SC2086 # a tool and its option
        run_split $tool s missing --select '.data.n.x == 1'
        assert_equal "$status" 8
        assert_regex "$stderr" 'missing: no such stream'
        assert_regex "$stderr" "--select: the expression failed on 5 events"
        # shellcheck disable=SC2086
        run_split $tool s missing --jq '.data.n.x'
        assert_equal "$status" 8
        # shellcheck disable=SC2086
        run_split $tool s missing --jq .position
        assert_equal "$status" 4
    done
}

@test "-n 0: only what comes" {
    events 5 s | esdb-append -q
    follow --all -n 0
    wait_for 60 is_idle "$tail"
    events 1 s 5 | esdb-append -q
    wait_for 30 has_lines 1
    assert_equal "$(numbers)" '5'
}

# bats test_tags=quick
@test "--from start, end, POSITION" {
    events 5 s | esdb-append -q
    run esdb-tail s --from start --until-end --fields position
    assert_equal "${#lines[@]}" 5
    run esdb-tail s --from 3 --until-end --fields position
    assert_output '{"position":3}
{"position":4}'
    run esdb-tail s --from pos:4 --until-end --fields position
    assert_output '{"position":4}'
    run_split esdb-tail s --from end --until-end
    assert_message 0 ''
    run_split esdb-tail s --from 100 --until-end
    assert_message 0 ''
    follow s --from end
    wait_for 60 is_idle "$tail"
    events 1 s 5 | esdb-append -q
    wait_for 30 has_lines 1
    assert_equal "$(numbers)" '5'
}

@test "--from a position that is not there yet waits for it" {
    events 2 s | esdb-append -q
    follow s --from 4
    wait_for 60 is_idle "$tail"
    events 4 s 2 | esdb-append -q
    wait_for 30 has_lines 2
    assert_equal "$(numbers)" '4 5'
}

@test "--until-end stops where the store ended at the start" {
    run_split esdb-tail --all --until-end
    assert_message 0 ''
    events 3 s | esdb-append -q
    run esdb-tail --all --until-end --from start
    assert_equal "${#lines[@]}" 3
    run_split esdb-tail nope --until-end
    assert_message 4 'esdb-tail: nope: no such stream'
}

@test "a stream that does not exist yet is waited for" {
    follow later
    wait_for 30 test -s errors
    events 1 other | esdb-append -q
    events 1 later 7 | esdb-append -q
    wait_for 30 has_lines 1
    assert_equal "$(numbers)" '7'
    assert_equal "$(cat errors)" 'esdb-tail: later: no such stream yet, waiting for it'
}

@test "no gap and no repeat between history and live" {
    events 2000 s | esdb-append -q
    (for i in {2000..2199}; do events 1 s "$i" | esdb-append -q; done) &
    writer=$!
    for i in 1 2 3 4; do esdb-tail --all --from start >"out.$i" & done
    wait "$writer"
    for i in 1 2 3 4; do
        wait_for 30 eval "[ \$(lines_of out.$i) -ge 2200 ]"
        assert_equal "$(jq -s 'map(.position) == [range(2200)]' "out.$i")" true
    done
}

@test "live events of several writers come in order of positions" {
    follow --all -n 0
    wait_for 60 is_idle "$tail"
    for w in 1 2 3 4; do (for i in {1..50}; do events 1 "w$w" "$i" | esdb-append -q; done) & done
    wait_for 30 has_lines 200
    assert_equal "$(jq -s 'map(.position) == [range(200)]' out)" true
}

@test "--heartbeat marks that all is printed" {
    events 3 s | esdb-append -q
    run esdb-tail s --from start --until-end --heartbeat
    assert_equal "${#lines[@]}" 4
    assert_line --index 3 --regexp '^\{"heartbeat":true,"position":3,"epoch_us":[0-9]{16}\}$'
    follow s -n 1 --heartbeat=1
    wait_for 30 has_lines 4
    assert_equal "$(jq -c .heartbeat out | head -4 | paste -sd' ')" 'null true true true'
    for bad in 0 x 100000; do
        run_split esdb-tail s --heartbeat=$bad
        assert_message 2 "esdb-tail: --heartbeat: '$bad' is not a number of seconds (1 .. 86400)
esdb-tail: try 'esdb-tail --help'"
    done
    run_split esdb-tail s --heartbeat --output data
    assert_equal "$status" 2
}

@test "a signal ends it at once, status 0" {
    for signal in TERM INT; do
        # A background job of a shell ignores SIGINT: env gives it back. At its exit, a process would sleep while LeakSanitizer works.
        env --default-signal=INT ASAN_OPTIONS="${ASAN_OPTIONS:-}:detect_leaks=0" esdb-tail --all >out 2>errors &
        tail=$!
        wait_for 60 is_idle "$tail"
        wait_for 60 is_quiet "$tail"
        kill -$signal "$tail"
        wait_for 60 is_quiet "$tail"
        has_ended "$tail" # it has not gone back to sleep
        wait "$tail"
        assert_equal "$(cat out errors)" ''
    done
}

@test "a signal ends it also while its output is not read" {
    events 20000 s | esdb-append -q
    mkfifo pipe
    # shellcheck disable=SC2217 # it holds the pipe open and reads nothing
    sleep 1000 <pipe &
    esdb-tail --all --from start >pipe &
    tail=$!
    wait_for 60 is_idle "$tail"
    kill -TERM "$tail"
    wait_for 30 eval "! kill -0 $tail 2>/dev/null"
}

@test "a reader that goes away ends it at once, also while it is idle" {
    events 1 s | esdb-append -q
    run bash -c 'timeout 60 esdb-tail --all | head -1 >/dev/null; echo ${PIPESTATUS[0]}'
    assert_output 141
    mkfifo pipe
    esdb-tail --all -n 0 >pipe 3>&- &
    tail=$!
    exec 5<pipe
    wait_for 60 is_idle "$tail"
    exec 5<&-
    outlast 1 "$tail" # the longest that it sleeps
    has_ended "$tail"
    status=0
    wait "$tail" || status=$?
    assert_equal "$status" 141
}

@test "events are printed without delay, not when a buffer is full" {
    follow --all
    wait_for 60 is_idle "$tail"
    events 1 s | esdb-append -q
    wait_for 30 has_lines 1
}

@test "wrong options are usage errors" {
    for bad in '--from x' '--from -1' '--from end -n 3' '-n x' '--heartbeat=x' '--from pos:'; do
        # shellcheck disable=SC2086
        run_split esdb-tail $bad --all
        assert_equal "$bad: $status" "$bad: 2"
        assert_equal "$output" ''
    done
    run_split esdb-tail
    assert_message 2 "esdb-tail: no streams given; name them or use --all
esdb-tail: try 'esdb-tail --help'"
    run -2 esdb-tail --name mailer --upcast --once
    assert_output --partial 'leave out the filters and --upcast to use the recorded ones'
}

@test "--cursor-file: is synced before it is renamed, and a FIFO in its place is refused" {
    command -v strace >/dev/null || skip 'needs strace'
    events 3 s | esdb-append -q
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 strace -f -o calls -e trace=fdatasync,rename,renameat,renameat2 esdb-tail s --until-end --cursor-file c
    assert_equal "$(grep -oE 'fdatasync|rename' calls | tail -n 2 | xargs)" 'fdatasync rename'
    for name in d e.tmp; do
        mkfifo $name
        run_split esdb-tail s -n 0 --until-end --cursor-file "${name%.tmp}"
        assert_message 1 "esdb-tail: $name: is not a regular file"
    done
}

@test "--cursor-file: continues where the last run ended, and moves while it follows" {
    events 5 s | esdb-append -q
    assert_equal "$(esdb-tail s -n 2 --until-end --cursor-file c | jq .data.n | paste -sd' ')" '3 4'
    assert_empty_stdout esdb-tail s --until-end --cursor-file c
    events 3 s 5 | esdb-append -q
    assert_equal "$(esdb-tail s -n 1 --until-end --cursor-file c | jq .data.n | paste -sd' ')" '5 6 7'
    follow s --cursor-file c
    events 2 s 8 | esdb-append -q
    wait_for 30 grep -q ' 10$' c
    kill -9 "$tail"
    assert_equal "$(numbers)" '8 9'
    assert_empty_stdout esdb-tail s --until-end --cursor-file c
    new_store other
    run esdb-tail s --cursor-file c
    assert_failure 2
    assert_output 'esdb-tail: c: belongs to another store'
    echo nonsense >c
    run esdb-tail s --cursor-file c
    assert_failure 2
    run esdb-tail s --cursor-file missing/c --until-end --from start
    assert_failure
}

@test "--cursor-file: a new one begins at the start, unless an option says otherwise" {
    events 50 s | esdb-append -q
    first() { esdb-tail s --once --jq .data.n --cursor-file "$@" >out && echo "$(head -n 1 out) $(lines_of out)"; }
    assert_equal "$(first plain)" '0 50'
    assert_equal "$(first limited --limit 3)" '0 3'
    assert_equal "$(first last -n 10)" '40 10'
    assert_equal "$(first position --from pos:45)" '45 5'
    assert_equal "$(first end --from end)" ' 0'
}

@test "--cursor-file stays before damage, and an empty one is ignored" {
    for name in s t u; do events 3 "$name" | esdb-append -q; done
    : >c
    run_split esdb-tail --all --from start --until-end --cursor-file c
    assert_equal "$(lines_of <<<"$output") $stderr" '9 esdb-tail: warning: c: is empty: beginning as if it did not exist [saved-state]'
    rm c
    cp -a store whole
    offset=$(grep -abo '"n":1' store/log/*.log | sed -n 2p | cut -d: -f1)
    printf 'X' | dd of="$(echo store/log/*.log)" bs=1 seek="$offset" conv=notrunc status=none
    for _ in 1 2; do
        run -5 --separate-stderr esdb-tail --all --from start --until-end --cursor-file c
        assert_regex "$stderr" 'esdb-tail: c: not advanced past the damage'
    done
    rm -r store
    mv whole store # the damage is mended
    assert_equal "$(esdb-tail --all --until-end --cursor-file c | jq -r .stream_id | sort -u | paste -sd' ')" 't u'
}

@test "an older copy put over the store ends a follower: 6, and the new head is the copy's" {
    for how in over renamed; do
        rm -rf store copy out
        new_store
        events 3 s | esdb-append -q
        cp -a store copy
        events 5 s 3 | esdb-append -q
        esdb-tail --all --from start >out 2>errors 3>&- &
        tail=$!
        wait_for 30 eval '[ "$(lines_of out)" = 8 ]'
        if [ "$how" = over ]; then
            cp -r copy/. store/
        else
            (cd copy && find . -type f) | while read -r file; do
                cp -a "copy/$file" "store/$file.new" && mv "store/$file.new" "store/$file"
            done
        fi
        status=0
        wait "$tail" || status=$?
        assert_equal "$how $status" "$how 6"
        cmp copy/head store/head
        events 1 s 3 | esdb-append -q
        assert_equal "$(esdb-read s --count)" 4
    done
}

@test "--since @0 is a time: everything" {
    new_store s
    events 15 a | esdb-append -q
    assert_equal "$(esdb-tail a --since @0 --until-end | lines_of)" 15
}

@test "a follower on another machine continues when the active segment is compacted" {
    needs_root
    unshare -m true 2>/dev/null || skip 'needs unshare -m'
    esdb-append -q s <<<'{"event_type":"A","event_id":"first"}'
    esdb-append -q s <<<'{"event_type":"B"}'
    open_to_others
    as_nobody test -x "$BUILD_DIR/bin/esdb-tail" || skip 'another user cannot reach the build directory'
    cat /proc/sys/kernel/random/uuid >boot # head is of another boot there, as on a network file system
    # shellcheck disable=SC2016 # for the inner shell
    unshare -m sh -c 'mount --bind boot /proc/sys/kernel/random/boot_id && exec "$@"' sh \
        env -u LLVM_PROFILE_FILE setpriv --reuid=65534 --regid=65534 --clear-groups esdb-tail --all --from start >out 2>errors 3>&- &
    local follower=$!
    seen() { [ "$(lines_of out)" -eq "$1" ] || [ ! -d "/proc/$follower" ]; }
    wait_for 30 seen 2
    esdb-scavenge -q --erase first
    local next
    next=$(find store/log -name '*.log' | sort | tail -1)
    looked() { [ -n "$(find "/proc/$follower/fd" -lname "*${next##*/}" 2>/dev/null)" ] || [ ! -d "/proc/$follower" ]; }
    wait_for 30 looked
    esdb-append -q s <<<'{"event_type":"C"}'
    wait_for 30 seen 3
    kill "$follower" || true
    wait "$follower" || true
    assert_equal "$(cat errors)" ''
    assert_equal "$(jq -r .event_type out | paste -sd' ')" 'A B C'
}

@test "--cursor-file: --since applies to the first run only, and a position beyond the end is not saved" {
    events 1 late | esdb-append -q
    esdb-tail late --cursor-file ahead --from 100000 --until-end
    assert_not_exist ahead
    esdb-tail late --cursor-file c --since @1 --until-end >/dev/null
    events 1 late 1 | esdb-append -q
    assert_equal "$(esdb-tail late --cursor-file c --since tomorrow --until-end --jq .data.n)" 1
}

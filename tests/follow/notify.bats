#!/usr/bin/env bats
# esdb-tail --name as a service: its notifications to the service manager (sd_notify), and the units.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    command -v python3 >/dev/null || skip 'needs python3'
}

teardown() {
    for pid in $(jobs -p); do kill -9 "$pid" 2>/dev/null || true; done
}

# listen ADDRESS: writes each datagram that comes there to the file heard, assignments separated by blanks, with its sender.
listen() {
    python3 -u -c '
import socket, struct, sys
name = sys.argv[1]
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind("\0" + name[1:] if name[0] == "@" else name)
print("listening")
while True:
    text, extra, _, _ = s.recvmsg(4096, 1024)
    pid = struct.unpack("3i", extra[0][2])[0]
    print(pid, text.decode().replace("\n", " "))' "$1" >heard 3>&- &
    wait_for 20 grep -q listening heard
    export NOTIFY_SOCKET=$1
}
hears() { grep -q "$1" heard; }
alive() { [ "$(count_of WATCHDOG=1)" -ge "$1" ]; }
count_of() { grep -c "$1" heard || true; }

@test "ready, alive, stopping" {
    listen "$PWD/notify"
    local begin_us=${EPOCHREALTIME/./}
    WATCHDOG_USEC=300000 esdb-tail --name a s >out 3>&- &
    local tail=$! count
    wait_for 20 hears READY=1
    esdb-sub info a | jq_true .held
    wait_for 20 alive 10
    count=$(count_of WATCHDOG=1)
    [ $((${EPOCHREALTIME/./} - begin_us)) -ge $(((count - 2) * 90000)) ] # at most one each 100 ms
    run hears STOPPING=1
    assert_failure
    kill "$tail"
    wait "$tail"
    wait_for 20 hears STOPPING=1
    assert_equal "$(grep -v listening heard | cut -d' ' -f1 | sort -u)" "$tail"
    assert_equal "$(count_of READY=1) $(count_of STOPPING=1)" '1 1'
}

@test "a socket in the abstract name space; without a watchdog nothing is sent in between" {
    listen "@esdb-test-$$-$RANDOM"
    esdb-tail --name a s >out 3>&- &
    local tail=$!
    wait_for 20 hears READY=1
    outlast 1.2 "$tail"
    kill "$tail"
    wait "$tail"
    wait_for 20 hears STOPPING=1
    assert_equal "$(count_of WATCHDOG)" 0
}

@test "a watchdog that is meant for another process" {
    listen "$PWD/notify"
    WATCHDOG_USEC=100000 WATCHDOG_PID=1 esdb-tail --name a s >out 3>&- &
    wait_for 20 hears READY=1
    outlast 0.4 "$!"
    kill "$!"
    wait_for 20 hears STOPPING=1
    assert_equal "$(count_of WATCHDOG)" 0
}

@test "with commands: alive while one works, stopping before it has ended; commands do not inherit the socket" {
    listen "$PWD/notify"
    events 1 s | esdb-append -q
    WATCHDOG_USEC=300000 esdb-tail --name a s --exec -- \
        sh -c 'echo "${NOTIFY_SOCKET-none} ${WATCHDOG_USEC-none}" >env
            timeout 60 sh -c "until [ -e go ]; do sleep 0.05; done"; touch finished' 3>&- &
    local tail=$!
    wait_for 20 test -s env
    assert_equal "$(cat env)" 'none none'
    wait_for 20 alive 3
    kill "$tail"
    wait_for 20 hears STOPPING=1
    [ ! -e finished ]
    touch go
    wait "$tail"
    [ -e finished ]
}

@test "by acknowledgements; in a group" {
    listen "$PWD/notify"
    mkfifo in
    WATCHDOG_USEC=300000 esdb-tail --name a s --ack stdin >out <in 3>&- &
    exec 4>in
    wait_for 20 hears WATCHDOG=1
    kill "$!"
    exec 4>&-
    wait_for 20 hears STOPPING=1
    : >heard
    WATCHDOG_USEC=300000 esdb-tail --name g --group s >out 3>&- &
    wait_for 20 hears READY=1
    wait_for 20 hears WATCHDOG=1
}

@test "alive while a slow program looks at events that do not match" {
    listen "$PWD/notify"
    events 200000 s | esdb-append -q
    WATCHDOG_USEC=300000 esdb-tail --name a s --select-timeout 1h \
        --select '([range(500)] | length == 0) or .data.n == 199999' >out 3>&- &
    local tail=$!
    wait_for 20 hears READY=1
    wait_for 60 alive $(($(count_of WATCHDOG=1) + 3))
    assert [ ! -s out ] # it has not reached the last event, the only one that matches
    kill "$tail"
}

@test "a process that waits (--wait) is ready, and alive" {
    esdb-tail --name a s >out 3>&- &
    local holder=$!
    wait_for 20 eval 'esdb-sub info a | jq_true .held'
    listen "$PWD/notify"
    WATCHDOG_USEC=300000 esdb-tail --name a --wait >out2 3>&- &
    wait_for 20 hears 'READY=1 STATUS=standing by'
    wait_for 20 alive 3
    kill -9 "$holder"
    wait_for 20 hears STATUS=following
}

@test "it works without a listener, or with an invalid socket name" {
    events 3 s | esdb-append -q
    local name
    for name in "$PWD/nowhere" '' '@' relative "/$(printf 'x%.0s' {1..200})"; do
        NOTIFY_SOCKET=$name WATCHDOG_USEC=nonsense esdb-tail --name "n$RANDOM" s --once >out
        assert_equal "$(lines_of out)" 3
    done
}

@test "the units: a service that notifies, and one for --once with its timer" {
    skip_if_variant
    local unit
    grep -qx 'Type=notify' "$REPO/packaging/systemd/esdb-tail@.service"
    grep -q '^WatchdogSec=' "$REPO/packaging/systemd/esdb-tail@.service"
    command -v systemd-analyze >/dev/null || skip 'needs systemd-analyze'
    for unit in esdb-tail@.service esdb-tail-once@.service esdb-tail-once@.timer; do
        sed "s|@PREFIX@/bin|$BUILD_DIR/bin|" "$REPO/packaging/systemd/$unit" >"${unit/@/@mailer}"
    done
    run systemd-analyze verify --man=no "$PWD/esdb-tail@mailer.service" "$PWD/esdb-tail-once@mailer.service" \
        "$PWD/esdb-tail-once@mailer.timer"
    assert_success
    refute_output --partial "$PWD"
}

@test "a run that ends by itself does not say that the service is stopping" {
    listen "$PWD/notify"
    esdb-append -q -t T --no-data s
    esdb-tail --name first --once s >out
    esdb-tail --name second --once s --exec -- true
    wait_for 20 is_ready_twice
    esdb-tail --name last s >out 3>&- &
    wait_for 20 hears "^$! READY=1"
    run -1 hears STOPPING=1
}

is_ready_twice() { [ "$(count_of READY=1)" = 2 ]; }

# in_unit ARGUMENT...: runs esdb-tail with the file journal as the stream to the journal, and keeps its messages in the file said.
in_unit() {
    : >journal
    JOURNAL_STREAM=$(stat -c %d:%i journal) esdb-tail --once "$@" >>journal 2>said
}

@test "a subscription that would only print to the journal is refused, also by address" {
    local store
    events 3 s | esdb-append -q
    start_server
    for store in "$ESDB_STORE" "$URL"; do
        run -2 in_unit -S "$store" --name mailer s
        assert_file_empty journal
        assert_file_contains said 'add --output json'
        run -4 esdb-sub exists mailer
    done
}

@test "it is also refused if JOURNAL_STREAM names standard error, unless the output goes elsewhere" {
    events 3 s | esdb-append -q
    run -0 python3 -c '
import os, socket, subprocess
def connect(path):
    client = socket.socket(socket.AF_UNIX)
    client.connect(path)
    return client
servers = [socket.create_server(path, family=socket.AF_UNIX) for path in ("journal", "other")]
messages = connect("journal")
stream = os.fstat(messages.fileno())
os.environ["JOURNAL_STREAM"] = f"{stream.st_dev}:{stream.st_ino}"
for output in connect("journal"), connect("other"), open("file", "w"):
    print(subprocess.call(["esdb-tail", "--once", "--name", "mailer", "s"], stdout=output, stderr=messages))'
    assert_output $'2\n0\n0'
}

@test "a command, a format, another output and a follower without a name are not refused" {
    local n=0 choice
    esdb-append -q -t T --no-data s
    for choice in '--exec -- cat' '--output json' '--fields position' '--jq .' --dry-run; do
        # shellcheck disable=SC2086 # several words
        in_unit --name "sub-$((++n))" s $choice
        assert_file_empty said
    done
    in_unit s
    assert_file_empty said
    JOURNAL_STREAM=$(stat -c %d:%i journal) assert_empty_stderr esdb-tail --once --name other s
}

#!/usr/bin/env bats
# The recipes for NATS, with nats-server on loopback.
load ../../lib/load
load ../../lib/recipes

# The server comes back on its first port. No other test uses this address, so the port stays free meanwhile.
HOST=127.0.42.22

server_up() {
    : >nats.log
    nats-server -js -sd nats -a $HOST -p "${NATS#*:}" 2>>nats.log 3>&- &
    SERVER=$!
    wait_for 60 grep -q 'Server is ready' nats.log
    NATS=$(sed -n 's/.*Listening for client connections on //p' nats.log)
}

server_down() {
    kill -INT "$SERVER"
    wait "$SERVER"
    SERVER=''
}

received() { jetstream read EVENTS 0 | jq -r .payload; }

# publish FIRST LAST
publish() { seq "$1" "$2" | sed 's/.*/{"position":&,"event_id":"e"}/' | jetstream publish events; }

setup() {
    recipes_setup
    export NATS=$HOST:-1
    server_up
}

teardown() {
    end_process "$EXPORTER"
    end_process "$SERVER"
}

@test "each message is imported once, through kills and an outage" {
    run -1 from-nats
    assert_output --partial 'stream not found'
    jetstream create EVENTS events
    publish 0 49
    kill_imports from-nats
    server_down
    run ! from-nats
    server_up
    publish 50 99
    from-nats
    assert_empty_stdout from-nats
    assert_imported 100 '.data.payload | fromjson | .position'
}

@test "each event is exported once, through kills and outages" {
    run -1 publish 0 0
    assert_output --partial 'no stream has answered'
    jetstream create EVENTS events
    export_through_trouble nats python3
    assert_equal "$(<numbers)" "$(seq 0 99)"
}

@test "the import fails if the stream was created again, however long it is, and a new name continues" {
    jetstream create EVENTS events
    publish 0 4
    from-nats
    server_down
    rm -r nats
    server_up
    jetstream create EVENTS events
    for range in '5 7' '8 19'; do
        publish "${range% *}" "${range#* }"
        run -1 from-nats
        assert_output --partial 'EVENTS has gone back in time'
    done
    RESUME=nats-2 from-nats
    assert_imported 20 '.data.payload | fromjson | .position'
}

# send SUBJECT BODY [HEADERS]: the last two may have escapes. Waits until JetStream has accepted the message.
send() {
    local connection
    printf 'NATS/1.0\r\n%b\r\n' "${3:-}" >header
    { cat header; printf %b "$2"; } >message
    exec {connection}<>"/dev/tcp/${NATS/://}"
    { printf 'CONNECT {"headers":true}\r\nSUB done 1\r\nHPUB %s done %d %d\r\n' "$1" "$(wc -c <header)" "$(wc -c <message)"
      cat message
      printf '\r\n'; } >&"$connection"
    unless_it_hangs grep -qE '"success":true|"seq": ?[1-9]|"created"' <&"$connection"
    exec {connection}>&-
}

# ask REQUEST [BODY]: sends a request about the stream EVENTS.
ask() { send "\$JS.API.STREAM.$1.EVENTS" "${2:-}"; }

@test "without the message of the cursor, a younger stream is refused as long as it has earlier messages" {
    jetstream create EVENTS events
    publish 0 4
    from-nats
    ask PURGE
    server_down
    server_up
    publish 5 9
    run -0 from-nats
    assert_output ''
    assert_imported 10 '.data.payload | fromjson | .position'
    server_down
    rm -r nats
    server_up
    jetstream create EVENTS events
    publish 10 29
    ask MSG.DELETE '{"seq":10}'
    run -1 from-nats
    assert_output --partial 'EVENTS has gone back in time'
    ask PURGE '{"seq":11}'
    run -0 from-nats
    assert_output --partial 'its first 10 messages were removed unread'
}

@test "the import continues when restarts have changed the stream's time of creation" {
    jetstream create EVENTS events
    publish 0 4
    from-nats
    server_down
    server_up
    ask UPDATE '{"name":"EVENTS","subjects":["events"],"max_msgs":1000}'
    ask PURGE
    server_down
    server_up
    from-nats
    publish 5 9
    from-nats
    assert_imported 10 '.data.payload | fromjson | .position'
}

# shellcheck disable=SC2016 # the dollar signs belong to the subject
@test "headers, binary values and the subjects of buckets are imported" {
    jetstream create EVENTS '$KV.shop.>'
    send '$KV.shop.a' '\xff\0' 'ce-type: a: é\r\nBy: 1\r\nBy: \x8f\r\n'
    send '$KV.shop.a' é
    assert_empty_stdout from-nats
    assert_equal "$(esdb-read '_$KV.shop.a' | jq -ac '.data | [.payload, .headers]')" \
        '[{"bytes":"\u00ff\u0000"},{"ce-type":["a: \u00e9"],"By":["1",{"bytes":"\u008f"}]}]'$'\n''["\u00e9",null]'
}

@test "only the reply of a stream acknowledges an event" {
    python3 -c '
import os, socket
server = socket.create_connection(os.environ["NATS"].split(":")).makefile("rwb", 0)
server.write(b"CONNECT {\"headers\":true}\r\nSUB events 1\r\nPING\r\n")
for line in server:
    if line.startswith(b"PONG"):
        open("is-listening", "w").close()
    if line.startswith(b"HMSG"):
        server.write(b"PUB %b 2\r\n{}\r\nPUB %b 2\r\nok\r\n" % (line.split()[3], line.split()[3]))' 3>&- &
    EXPORTER=$!
    wait_for 60 test -e is-listening
    run -1 publish 0 0
    assert_output --partial 'no stream has answered'
    jetstream create EVENTS events
    publish 0 9
    assert_equal "$(received | jq .position)" "$(seq 0 9)"
}

@test "the import continues the cursor of 1.3, and the export its subscription" {
    released_recipes
    jetstream create EVENTS events
    for n in 0 1 2 3; do
        send events $n
        if [ $n -lt 2 ]; then "$OLD/from-nats"; else assert_empty_stdout from-nats; fi
    done
    assert_imported 4 .data.payload
    assert_same_members
    unless_it_hangs "$OLD/to-nats" --once
    ask DELETE
    jetstream create EVENTS events
    events 1 a | esdb-append -q
    unless_it_hangs to-nats --once
    assert_equal "$(received | jq -r .stream_id)" a
}

@test "the import continues after a cursor that is only a sequence number" {
    jetstream create EVENTS events
    publish 0 9
    jetstream read EVENTS 0 | sed -n 1,5p | esdb-append -q --resume nats --cursor .seq -t Message --map stream_id=.subject
    assert_empty_stdout from-nats
    assert_imported 10 '.data.payload | fromjson | .position'
}

@test "the names can be chosen, and a link to a recipe finds the client" {
    jetstream create ORDERS orders
    events 3 a | esdb-append -q
    ln -s "$REPO"/recipes/{from,to}-nats .
    PATH=${PATH#*:}
    NATS_SUBJECT=orders SUBSCRIPTION=second unless_it_hangs ./to-nats --once
    assert_empty_stdout esdb-tail --all --name second --once
    NATS_STREAM=ORDERS ./from-nats
    IMPORTED=orders assert_imported 3 '.data.payload | fromjson | .data.n'
}

@test "the export takes a pattern of streams, and refuses output that lacks the fields which it needs" {
    jetstream create EVENTS events
    export_chosen_events nats position,event_id
}

@test "the import warns of removed messages although it had found none before, but a first run is silent" {
    jetstream create EVENTS events
    assert_silent from-nats
    assert_silent from-nats
    assert_equal "$(esdb-read \$gaps:nats --count)" 1
    assert_empty_stdout esdb-read --all
    publish 0 4
    ask PURGE '{"seq":4}'
    run -0 from-nats
    assert_output 'EVENTS: messages 1 to 3 were removed'
    assert_silent from-nats
    assert_equal "$(esdb-read events --count)" 2
    RESUME=other assert_silent from-nats
}

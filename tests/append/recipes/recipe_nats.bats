#!/usr/bin/env bats
# The recipes for NATS in docs/operating/recipes.md, with nats-server on loopback.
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
    assert_prints_nothing from-nats
    assert_imported 100 '.data.payload | fromjson | .position'
}

@test "each event is exported once, through kills and outages" {
    run -1 publish 0 0
    assert_output --partial 'no stream has answered'
    jetstream create EVENTS events
    export_through_trouble nats jetstream
    assert_equal "$(<numbers)" "$(seq 0 99)"
}

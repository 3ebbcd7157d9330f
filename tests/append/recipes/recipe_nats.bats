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

# purge: removes all messages of the stream.
purge() {
    local connection
    exec {connection}<>"/dev/tcp/${NATS/://}"
    # shellcheck disable=SC2016 # the dollar sign belongs to the subject
    printf 'CONNECT {}\r\nSUB done 1\r\nPUB $JS.API.STREAM.PURGE.EVENTS done 0\r\n\r\n' >&"$connection"
    unless_it_hangs grep -q '"success":true' <&"$connection"
    exec {connection}>&-
}

@test "without the message of the cursor, the age of the stream shows whether it is the same" {
    jetstream create EVENTS events
    publish 0 4
    from-nats
    purge
    server_down
    server_up
    publish 5 9
    assert_empty_stdout from-nats
    assert_imported 10 '.data.payload | fromjson | .position'
    server_down
    rm -r nats
    server_up
    jetstream create EVENTS events
    publish 10 19
    purge
    run -1 from-nats
    assert_output --partial 'EVENTS has gone back in time'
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

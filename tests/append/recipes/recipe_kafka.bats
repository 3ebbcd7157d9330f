#!/usr/bin/env bats
# The recipes for Kafka, with kcat and librdkafka's mock broker.
load ../../lib/load
load ../../lib/recipes

switch_broker() {
    echo "$1" >&"$TO_BROKER"
    read -r -t 60 -u "$FROM_BROKER"
}

server_up() { switch_broker up; }
server_down() { switch_broker down; }
received() { unless_it_hangs kcat -b "$BROKERS" -t "$TOPIC" -C -q -e -o beginning "$@"; }

# produce PARTITION FIRST LAST
produce() { seq "$2" "$3" | unless_it_hangs kcat -b "$BROKERS" -t "$TOPIC" -P -p "$1"; }

# Starts a broker with an empty topic.
new_broker() {
    end_process "$SERVER"
    rm -f to-broker from-broker
    mkfifo to-broker from-broker
    python3 "$BATS_TEST_DIRNAME/mock_broker.py" >from-broker <to-broker 3>&- &
    SERVER=$!
    exec {FROM_BROKER}<from-broker {TO_BROKER}>to-broker
    read -r -t 60 -u "$FROM_BROKER" BROKERS
}

setup() {
    recipes_setup
    new_broker
    export BROKERS TOPIC=events HOME=$PWD
    unset KCAT_CONFIG KAFKACAT_CONFIG
}

teardown() {
    end_process "$EXPORTER"
    end_process "$SERVER"
}

@test "each message of each partition is imported once, through kills and an outage" {
    produce 0 0 39
    produce 1 40 49
    kill_imports from-kafka
    unless_it_hangs from-kafka
    server_down
    run ! from-kafka
    server_up
    produce 0 50 59
    produce 1 60 99
    unless_it_hangs from-kafka
    assert_empty_stdout from-kafka
    assert_imported 100 .data.payload
}

@test "the import fails if the broker lacks the saved offset" {
    produce 0 0 9
    esdb-append -q --resume kafka-events --cursor .offset --cursor-per .partition -t Message \
        --map stream_id='{.topic}-{.partition}' <<<'{"topic":"events","partition":0,"offset":50}'
    run -1 unless_it_hangs from-kafka
    assert_output --partial 'Offset out of range'
}

@test "each event is exported, in order and with its stream as the key, through kills and outages" {
    export_through_trouble kafka bash
    assert_equal "$(awk '!seen[$0]++' numbers)" "$(seq 0 99)"
    assert_equal "$(received -f '%k\n' | uniq)" a
}

@test "the import fails if the topic was created again, however long it is, and a new name continues" {
    produce 0 0 4
    unless_it_hangs from-kafka
    new_broker
    produce 0 5 7
    run -1 unless_it_hangs from-kafka
    produce 0 8 19
    run -1 unless_it_hangs from-kafka
    assert_output --partial 'partition 0 has gone back in time'
    RESUME=kafka-2 unless_it_hangs from-kafka
    assert_imported 20 .data.payload
}

@test "a batch is not acknowledged if kcat is stopped while it waits for the broker" {
    events 50 a | esdb-append -q
    switch_broker slow
    # shellcheck disable=SC2016 # the wrapper expands its own variables
    wrap kcat 'timeout --preserve-status 1 "$real" "$@"' # sleep: the moment at which it is stopped
    run -123 unless_it_hangs env PATH="$WRAPPED" to-kafka --once --retries 0 --batch 1
    assert_output --partial 'Kafka has not confirmed all events'
}

@test "a batch is not acknowledged if the broker denies idempotent writes" {
    events 50 a | esdb-append -q
    switch_broker deny
    run -123 unless_it_hangs to-kafka --once --retries 0
    assert_output --partial 'Kafka has not confirmed all events'
    new_broker
    retry-parked kafka
    unless_it_hangs to-kafka --once
    assert_equal "$(received | jq .data.n | sort -nu)" "$(seq 0 49)"
}

@test "events and keys are exported unchanged" {
    esdb-append -q -t Paid --data-json '[9007199254740993,1250.123456789012345678]' 'a "b\ é'
    unless_it_hangs to-kafka --once
    assert_equal "$(received -f '%k %s')" "a \"b\\ é $(esdb-read --all)"
}

@test "the key is the event's own stream, also beside half a surrogate pair" {
    esdb-append -q -t Posted --data-json '{"stream_id":"inner","text":"}\"\ud83d"}' chat-1
    unless_it_hangs to-kafka --once
    SUBSCRIPTION=second unless_it_hangs to-kafka --once --fields data,stream_id
    assert_equal "$(received -f '%k\n' | xargs)" 'chat-1 chat-1'
}

@test "the import is silent although librdkafka warns of a setting for consumers" {
    # shellcheck disable=SC2016 # the wrapper expands its own variables
    wrap kcat 'case "$*" in *auto.create*) set -- -X fetch.min.bytes=2 "$@" ;; esac; exec "$real" "$@"'
    assert_silent unless_it_hangs env PATH="$WRAPPED" from-kafka
}

@test "the import continues after a cursor that is only an offset" {
    produce 0 0 9
    esdb-append -q --resume kafka-events --cursor .offset --cursor-per .partition -t Message \
        --map stream_id='{.topic}-{.partition}' <<<'{"topic":"events","partition":0,"offset":0,"payload":0}'
    assert_empty_stdout from-kafka
    assert_imported 10 .data.payload
}

@test "an export with another subscription begins again" {
    events 2 a | esdb-append -q
    unless_it_hangs to-kafka --once
    SUBSCRIPTION=second unless_it_hangs to-kafka --once
    assert_equal "$(received | jq .data.n | xargs)" '0 1 0 1'
}

@test "the import continues the cursor of 1.3, and the export its subscription" {
    released_recipes
    produce 0 0 4
    unless_it_hangs "$OLD/from-kafka"
    produce 0 5 9
    assert_empty_stdout from-kafka
    assert_imported 10 .data.payload
    assert_same_members
    new_broker
    unless_it_hangs "$OLD/to-kafka" --once
    events 1 a | esdb-append -q
    unless_it_hangs to-kafka --once
    assert_equal "$(received | jq .position | sort -n)" "$(esdb-read --all | jq .position)"
}

@test "bytes that are not UTF-8 are kept, and leave the other strings of the message as they are" {
    local bytes
    echo 'é "😀\' | unless_it_hangs kcat -b "$BROKERS" -t events -P -p 0 -k $'\xff' -H $'time=\x01\x8f"\\é' -H by=é
    for bytes in '\0\x80' '\xc0\x80' '\xed\xa0\x80' '\xf4\x90\x80\x80' '\xe2\x82' '€\xf4\x8f\xbf\xbf'; do
        printf '%b\n' "$bytes"
    done | unless_it_hangs kcat -b "$BROKERS" -t events -P -p 1
    assert_empty_stdout from-kafka
    assert_equal "$(esdb-read events-0 | jq -c '.data | [.key, .headers, .payload] | (.. | objects).bytes |= explode')" \
        '[{"bytes":[255]},["time",{"bytes":[1,143,34,92,195,169]},"by","é"],"é \"😀\\"]'
    assert_equal "$(esdb-read events-1 | jq -c '.data.payload | .bytes? // . | explode' | xargs)" \
        '[0,128] [192,128] [237,160,128] [244,144,128,128] [226,130] [8364,1114111]'
}

# partition_has FIRST WORD…: replaces the broker by one with transactions, whose only partition has these records from offset FIRST.
partition_has() {
    echo "$*" >log
    [ ! -e address ] || return 0
    end_process "$SERVER"
    python3 "$BATS_TEST_DIRNAME/transactional_broker.py" >address 3>&- &
    SERVER=$!
    wait_for 60 test -s address
    BROKERS=$(<address)
}

@test "the import passes the removed markers of transactions that it has seen" {
    partition_has 0 0 1 COMMIT
    assert_empty_stdout from-kafka
    partition_has 0 0 1 COMMIT COMMIT
    for _ in 1 2; do assert_empty_stdout from-kafka; done
    assert_equal "$(esdb-read gaps-kafka-events-0 --count)" 2
    partition_has 4
    assert_empty_stdout from-kafka
    partition_has 4 2 COMMIT
    assert_empty_stdout from-kafka
    # After a failover, a message has the offset of the marker.
    partition_has 4 2 3
    assert_empty_stdout from-kafka
    IMPORTED=events-0 assert_imported 4 .data.payload
}

@test "the import fails at removed offsets that it has not seen, and its advice passes them" {
    partition_has 0 0 COMMIT
    from-kafka
    partition_has 4 1 COMMIT
    run -1 unless_it_hangs from-kafka
    assert_output --partial 'partition 0 has lost the offsets 2 to 3'
    eval "${output##*run: }"
    assert_empty_stdout from-kafka
    IMPORTED=events-0 assert_imported 2 .data.payload
}

@test "an unknown topic is named" {
    partition_has 0
    TOPIC=other run -4 unless_it_hangs from-kafka
    assert_output --partial 'from-kafka: other: Broker: Unknown topic'
}

@test "the export takes a pattern of streams, and refuses output that lacks the fields which it needs" {
    export_chosen_events kafka stream_id
}

@test "the import asks the broker not to create a topic" {
    # shellcheck disable=SC2016 # the wrapper expands its own variables
    wrap kcat 'echo "$*" >>calls; exec "$real" "$@"'
    unless_it_hangs env PATH="$WRAPPED" from-kafka
    run -0 grep -e ' -L ' calls
    assert_output --partial allow.auto.create.topics=false
}

# The mock broker keeps 5 MB of a partition.
overflow() {
    local n
    for n in $(seq 12); do printf '%0600000d\n' "$n" | unless_it_hangs kcat -b "$BROKERS" -t "$TOPIC" -P -p "$1"; done
}

@test "the import fails if a partition that was empty at the last run has lost messages, but a first run is silent" {
    assert_silent unless_it_hangs from-kafka
    assert_silent unless_it_hangs from-kafka
    assert_equal "$(esdb-read \$gaps:kafka-events-1 --count)" 1
    assert_empty_stdout esdb-read --all
    overflow 1
    run -1 unless_it_hangs from-kafka
    assert_output --partial 'partition 1 has lost the offsets 0 to '
    eval "${output##*run: }"
    assert_silent unless_it_hangs from-kafka
    assert_equal "$(esdb-read events-1 --reverse -n 1 --jq .data.offset)" 11
    RESUME=other assert_silent unless_it_hangs from-kafka
}

@test "a topic that was empty and is created again is imported from its beginning" {
    partition_has 4
    assert_silent from-kafka
    partition_has 0 0 1 2 3 4 5
    assert_silent from-kafka
    assert_equal "$(esdb-read events-0 --count)" 6
}

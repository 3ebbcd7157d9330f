#!/usr/bin/env bats
# The recipes for Kafka in docs/operating/recipes.md, with kcat and librdkafka's mock broker.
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

setup() {
    recipes_setup
    mkfifo to-broker from-broker
    python3 "$BATS_TEST_DIRNAME/mock_broker.py" >from-broker <to-broker 3>&- &
    SERVER=$!
    exec {FROM_BROKER}<from-broker {TO_BROKER}>to-broker
    read -r -t 60 -u "$FROM_BROKER" BROKERS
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
    assert_prints_nothing from-kafka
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
    export_through_trouble kafka kcat
    assert_equal "$(awk '!seen[$0]++' numbers)" "$(seq 0 99)"
    assert_equal "$(received -f '%k\n' | uniq)" a
}

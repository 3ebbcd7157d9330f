#!/usr/bin/env bats
# A recipe that cannot work says why before it changes the store. An export would otherwise retry for hours.
load ../../lib/load
load ../../lib/recipes

setup() {
    recipes_setup
    unset BROKERS TOPIC NATS
}

@test "a missing client is named" {
    local pair client
    mkdir clients
    for pair in from-journal:{journalctl,jq} {create-tables,{from,to}-postgres}:psql {from,to}-kafka:kcat from-kafka:jq {from,to}-nats:python3 \
        from-parquet:{duckdb,jq} to-parquet:{duckdb,python3}; do
        for client in journalctl jq psql kcat python3 duckdb; do ln -sf /bin/false clients/$client; done
        rm "clients/${pair#*:}"
        run -127 env PATH="$PWD/clients" BROKERS=unused TOPIC=unused NATS=unused "$REPO/recipes/${pair%:*}"
        assert_output "${pair%:*}: needs ${pair#*:}, which is not in PATH"
    done
}

@test "a missing address is named" {
    local pair
    for pair in {from,to}-kafka:BROKERS {{from,to}-nats,jetstream}:NATS; do
        run -1 unless_it_hangs "${pair%:*}"
        assert_output --regexp "${pair#*:}.* to an address such as"
    done
}

@test "an argument that a recipe does not know is refused" {
    local recipe client
    mkdir clients
    for client in journalctl psql kcat duckdb; do ln -s /bin/false clients/$client; done
    PATH=$PWD/clients:$PATH
    for recipe in create-tables from-{postgres,kafka,nats,parquet} to-parquet retry-parked; do
        run -2 "$recipe" --once other
        assert_output --regexp "^usage: .*$recipe"
    done
    assert_equal "$(esdb-read --all --count)" 0
}

@test "--help shows how to run a recipe, without its address" {
    local recipe
    for recipe in "$REPO"/recipes/*; do
        run -0 --separate-stderr "$recipe" --help
        assert_output --regexp "^usage: .*${recipe##*/}"
    done
    for recipe in to-{kafka,nats,postgres}; do
        run -0 unless_it_hangs "$recipe" --once --help
        assert_output --regexp "^usage: .*$recipe"
    done
}

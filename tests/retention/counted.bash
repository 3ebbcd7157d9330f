# A store with small segments, and events that a fold counts.
# shellcheck shell=bash disable=SC2016 # dollar signs of awk

setup() {
    esdb_setup
    new_store s --segment-size 64K
}

# put STREAM FIRST LAST: events with the ids STREAM-N, each of which adds 1 to .n
put() {
    seq "$2" "$3" | awk -v s="$1" '{printf "{\"event_id\":\"%s-%d\",\"event_type\":\"T\",\"data\":{\"n\":{\"$sum\":1}}}\n", s, $1}' |
        esdb-append -q --batch 50 "$1"
}

secret() {
    esdb-append -q -t T --event-id secret -d who=SECRET "$1"
}

scavenge() {
    esdb-scavenge -q --no-require-snapshot "$@"
}

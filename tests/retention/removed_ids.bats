#!/usr/bin/env bats
# shellcheck disable=SC2016,SC2154 # $ in names of system streams; stderr is set by run
# A repeat with --source or an Idempotency-Key writes nothing, even if the events are gone.
load ../lib/load
load ../lib/http

# result [OPTION…]: appends two events that are derived from one source.
result() {
    printf 'secret-1\nsecret-2\n' | esdb-append --lines -t Billed --source mailer:17 "$@"
}

# Rewrites even a small log.
compact() {
    esdb-append -q -t Z --no-data --event-id filler filler
    esdb-scavenge -q --erase filler
}

id_of() {
    esdb-read "$1" -R --jq .event_id | sed -n "$2p"
}

assert_json_line() {
    assert_equal "$(jq -c "$1" <<<"$output")" "$2"
}

# assert_repeat FIRST: $output is the receipt FIRST again.
assert_repeat() {
    assert_equal "$(jq -cS . <<<"$output")" "$(jq -cS 'del(.frame) | .existed = true' <<<"$1")"
}

@test "--source outlives retention, also by address and in a restored backup" {
    local first
    first=$(result bills)
    esdb-append -q -t Other --no-data bills
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot bills
    compact
    run -1 grep -rq secret "$ESDB_STORE/log"
    run -0 result bills
    assert_repeat "$first"
    start_server
    run -0 result -S "$URL" bills
    assert_repeat "$first"
    esdb-backup -q backup
    esdb-backup restore backup restored
    run -0 result -S restored bills
    assert_repeat "$first"
    assert_equal "$(esdb-read bills --with-archive -t Billed --count)" 2
    esdb-verify -q
}

@test "--source outlives the erasure of one of its events; more events are a conflict" {
    local first id
    first=$(result bills)
    id=$(id_of bills 1)
    esdb-scavenge -q --erase "$id"
    run -0 result bills
    assert_repeat "$first"
    run -3 esdb-append --lines -t Billed --source mailer:17 bills < <(seq 3)
    run -1 grep -rq secret-1 "$ESDB_STORE"
    compact
    assert_equal "$(esdb-read '$removed-ids' --system -t '$id-removed' -R --jq .event_id)" "$id"
}

@test "--source outlives a permanent deletion, which leaves no name" {
    result -q patient-ann
    esdb-stream delete --hard --confirm patient-ann patient-ann
    compact
    run -1 grep -rq 'patient-ann\|secret' "$ESDB_STORE"
    run -0 result patient-ann
    assert_json_line '[.existed, .stream_id]' '[true,"patient-ann"]'
    run_split result other
    assert_regex "$stderr" 'already used for another stream'
    assert_json_line '[.existed, .count, .stream_count]' '[true,2,0]'
    assert_equal "$(esdb-read --all --count)" 0
}

@test "the result of another event at the same position is written, although the first one's id is remembered" {
    start_server
    export ESDB_POSITION=17 ESDB_STREAM_ID=order
    ESDB_EVENT_ID=a result -q bills
    esdb-stream delete --hard --confirm bills bills
    compact
    for store in "$URL" "$ESDB_STORE"; do
        ESDB_EVENT_ID=a result -q -S "$store" again
        ESDB_EVENT_ID=b result -q -S "$store" new
        assert_equal "$(esdb-read --all -R --jq .stream_id | xargs)" 'new new'
    done
}

@test "an Idempotency-Key outlives erasure and a restart, in its stream, and compares nothing" {
    local first
    start_server
    expect 200 POST /streams/a -H 'Idempotency-Key: k' -d '{"event_type":"A","data":"secret"}'
    first=$output
    esdb-scavenge -q --erase "$(id_of a 1)"
    expect 200 POST /streams/a -H 'Idempotency-Key: k' -d '{"event_type":"A","data":"secret"}'
    assert_repeat "$first"
    stop_server
    start_server
    expect 200 POST /streams/a -H 'Idempotency-Key: k' -d '{"event_type":"A","data":"a guess"}'
    assert_repeat "$first"
    assert_equal "$(esdb-read --all --count)" 0
    expect 200 POST /streams/b -H 'Idempotency-Key: k' -d '{"event_type":"A"}'
    assert_equal "$(esdb-read b --count)" 1
}

@test "restoring an archive ignores remembered ids" {
    result -q bills
    esdb-append -q -t Other --no-data bills
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot bills
    compact
    esdb-archive restore --new-times --into old-bills "$(esdb-archive list --json bills | jq -r .key)"
    assert_equal "$(esdb-read old-bills -t Billed --count)" 2
}

@test "other ids are not remembered" {
    esdb-append -q -t A --no-data a
    esdb-scavenge -q --erase "$(id_of a 1)"
    assert_equal "$(esdb-read --all --system -t '$id-removed' --count)" 0
}

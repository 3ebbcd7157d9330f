#!/usr/bin/env bats
# What the parameters of an append add to its events, and how repeats are recognized.
load ../lib/load
load ../lib/http

@test "tags and mapped columns are applied or refused, over HTTP and by address" {
    start_server
    local own='{"event_type":"A","metadata":{"tags":["own"]}}'
    expect 200 POST '/streams/s?tag=t' -d "$own"
    esdb-append -q -S "$URL" --tag t s <<<"$own"
    assert_equal "$(esdb-read s --jq .metadata.tags | uniq)" '["own","t"]'
    expect 400 POST '/streams/s?tag=t' -d '{"event_type":"A","metadata":{"tags":"own"}}'
    expect 400 POST '/streams/s?csv&type=A&map=event_id=.id' --data-binary $'ID\n1\n'
    run -8 esdb-append -S "$URL" --csv -t A --map event_id=.id s <<<$'ID\n1'
    local cause other='{"event_type":"A","metadata":{"causation_id":"other"}}'
    cause=$(esdb-read s -R --jq .event_id | head -n 1)
    expect 400 POST "/streams/s?caused-by=$cause" -d "$other"
    run -8 esdb-append -S "$URL" --caused-by "$cause" s <<<"$other"
    assert_equal "$(esdb-read s --count)" 2
    expect 404 POST '/streams/s?caused-by=a%20b' -d '{"event_type":"X"}'
    assert_json '.detail | split("-m ")[1]' "causation_id='a b'"
}

@test "a repeat gets its receipt when its cause is gone, and nothing new is written" {
    local event='{"event_id":"e","event_type":"X","metadata":{"k":1}}' existed
    start_server
    esdb-append -q -t C --no-data --event-id cause -m correlation_id=order causes
    for existed in null true; do
        expect 200 POST '/streams/key?caused-by=cause&expect=no-stream' -H 'Idempotency-Key: k' -d '{"event_type":"X"}'
        assert_json .existed $existed
        for way in idempotent source=w:1; do
            expect 200 POST "/streams/http-$way?caused-by=cause&$way" -d "$event"
            assert_json .existed $existed
        done
        for store in "$ESDB_STORE" "$URL"; do
            for way in --idempotent "--source=${store:0:1}:1"; do
                run -0 esdb-append -S "$store" --caused-by cause "$way" -e no-stream "${store:0:1}$way" <<<"$event"
                assert_equal "$(jq .existed <<<"$output")" $existed
            done
        done
        [ $existed = true ] || esdb-scavenge -q --erase cause
    done
    expect 404 POST '/streams/key?caused-by=cause&expect=any' -H 'Idempotency-Key: new' -d '{"event_type":"X"}'
    expect 404 POST '/streams/key?caused-by=cause' -H 'Idempotency-Key: k' -d '{"event_type":"Other"}'
    expect 404 POST '/streams/key?caused-by=cause&idempotent' -d ''
    for store in "$ESDB_STORE" "$URL"; do
        for way in --idempotent --source=new:1; do
            run -4 esdb-append -S "$store" --caused-by cause $way -e any new <<<"$event"
            run -4 esdb-append -S "$store" --caused-by cause $way new </dev/null
        done
        run -4 esdb-append -S "$store" --caused-by cause --idempotent http-idempotent <<<"${event/1/2}"
    done
    assert_equal "$(esdb-read --all --count)" 7
}

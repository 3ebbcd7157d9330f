#!/usr/bin/env bats
# Generated ids on each way into a store. Their properties are tested in tests/unit/storage/test_batch_ids.c.
load ../lib/load
load ../lib/http

# assert_series STREAM COUNT SERIES: the stream has COUNT different UUIDs of version 7, which count upwards from SERIES starts.
assert_series() {
    esdb-read "$1" --fields event_id | jq -r .event_id >ids
    python3 - "$2" "$3" <<'END'
import sys, uuid
ids = [uuid.UUID(line.strip()) for line in open('ids')]
assert all(each.version == 7 for each in ids)
assert len(set(ids)) == len(ids) == int(sys.argv[1]), (len(set(ids)), len(ids))
starts = 1 + sum(b.int - a.int != 251 for a, b in zip(ids, ids[1:]))
assert starts == int(sys.argv[2]), starts
END
}

@test "each frame of an import counts upwards from a start of its own" {
    seq 30000 >app.log
    esdb-append --lines -t Line piped <app.log >receipts
    assert [ "$(lines_of receipts)" -gt 1 ]
    assert_series piped 30000 "$(lines_of receipts)"
    esdb-append --lines -t Line --resume app --files app.log files >receipts
    assert_series files 30000 "$(lines_of receipts)"
}

@test "requests to a server do not continue each other's ids" {
    start_server
    for _ in 1 2 3; do expect 200 POST '/streams/s?lines&type=L' --data-binary "$(seq 100)"; done
    seq 100 | esdb-append -q -S "$URL" --atomic --lines -t L s
    assert_series s 400 4
}

@test "appends from Python do not continue each other's ids, nor does a child" {
    PATH=$REPO/tests/python/bin:$PATH python3 - <<'END'
import os
from libesdb import NewEvent, Store
with Store(os.environ['ESDB_STORE']) as store:
    events = [NewEvent('T')] * 100
    store.append('s', *events)
    child = os.fork()
    store.append('s', *events)
    if child == 0:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
END
    assert_series s 300 3
}

@test "--erase with a mistyped last digit finds nothing, and with the right id takes one event" {
    seq 40 | esdb-append -q --atomic --lines -t Line s
    id=$(esdb-read s | jq -r 'select(.data == "20").event_id')
    for digit in {0..9} {a..f}; do
        [ "${id%?}$digit" = "$id" ] || run -4 esdb-scavenge -q --erase "${id%?}$digit"
    done
    esdb-scavenge -q --erase "$id"
    run -0 esdb-read s --output data
    assert_output "$(seq 40 | grep -vx 20)"
}

@test "a client that knows the id of an event in another stream cannot read that event" {
    printf '{"stream_id":"%s","event_type":"A","metadata":{"correlation_id":"of-%s"}}\n' own own other other | esdb-append -q --atomic
    own=$(esdb-read own | jq -r .event_id) other=$(esdb-read other | jq -r .event_id)
    esdb-token keygen admin.key | xargs esdb-token trust
    start_server
    # shellcheck disable=SC2034 # expect sends it
    TOKEN=$(esdb-token issue --key admin.key --allow stream/read=own --allow stream/append=own)
    expect 200 GET "/tools/esdb-append/metadata?id=$own&key=correlation_id"
    assert_output --partial of-own
    http GET "/tools/esdb-append/metadata?id=$other&key=correlation_id"
    refute_output --partial of-other
    expect 403 GET "/events?id=$other"
    expect 403 GET "/traces/chain/$other"
    expect 404 POST "/streams/own?caused-by=$other" -d '{"event_type":"B"}'
}

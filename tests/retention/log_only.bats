#!/usr/bin/env bats
# Whatever needs archived events reads them, or fails unless it is told that only the log counts.
load ../lib/load
load ../lib/http

# Seven of the ten payments are archived. They have the positions 0 to 9.
setup() {
    esdb_setup
    new_store store --segment-size 64K
    jq -nc 'range(10) | {event_id: "e\(.)", event_type: "Paid", data: {n: .}, metadata: {correlation_id: "c", tags: ["n:\(.)"]}}' >payments
    esdb-append -q account <payments
    esdb-append -q -t Opened -m correlation_id=d --no-data shop
    seq 3000 | awk '{printf "%d %060d\n", $1, 0}' | esdb-append -q --batch 100 --lines -t Line log
    esdb-stream set --max-count 3 --archive account >/dev/null
    esdb-stream set --max-count 3 log >/dev/null
    esdb-scavenge -q
}

teardown() {
    stop_server
}

payments() {
    esdb-read account --with-archive --count
}

one_more() {
    echo '{"event_id":"e10","event_type":"Paid","data":{"n":10}}'
}

# post TARGET [OPTION...]: prints the status, and leaves the answer in "body".
post() {
    curl -s -o body -w '%{http_code}' -H 'Content-Type: application/x-ndjson' --data-binary @- "${@:2}" "$URL$1"
}

sql() {
    "$REPO/tests/sql/with-extension" sqlite3 :memory: '.load esdb' "$1"
}

# ---- imports ----

# bats test_tags=quick
@test "--skip-known skips archived events, and appends the others" {
    one_more >>payments
    esdb-append -q --skip-known --batch 4 account <payments
    [ "$(payments)" = 11 ]
    esdb-append -q --skip-known other <payments
    [ "$(esdb-read other --count)" = 11 ]
    esdb-append -q --skip-known --no-archive account <payments
    [ "$(payments)" = 18 ]
}

@test "--idempotent with several events judges archived ones as it does those in the log" {
    run -0 esdb-append --idempotent --expect no-stream account <payments
    [ "$(jq -c '[.existed, .count, .first_position, .last_position, .first_version, .last_version]' <<<"$output")" = '[true,10,0,9,0,9]' ]
    esdb-append -q --idempotent --batch 1 account <payments
    run -3 esdb-append --idempotent account < <(head -n 1 payments && one_more)
    [[ $output == *'1 of 2 events of the frame already exist'* ]]
    run -3 esdb-append --idempotent account < <(sed 's/"n":0/"n":5/' payments)
    [[ $output == *'e0 already exists with different content'* ]]
    [ "$(payments)" = 10 ]
    one_more | cat payments - | esdb-append -q --idempotent --batch 1 account
    [ "$(payments)" = 11 ]
}

@test "an import fails without the archives of its streams, which a single append does not need" {
    mv store/archive away
    run -9 esdb-append --skip-known account <payments
    [[ $output == *--no-archive* ]]
    run -9 esdb-append --idempotent account <payments
    [ "$(esdb-stream info account --json | jq .last_version)" = 9 ]
    esdb-append -q --skip-known log <payments
    esdb-append -q --idempotent --event-id single -t Paid --no-data account
    one_more >another
    esdb-append -q --idempotent account <another
    jq -c 'del(.event_id)' payments | esdb-append -q --source job:1 account
}

@test "an idempotent import reads archives over HTTP, and is refused by address" {
    start_server
    [ "$(post '/streams/account?idempotent' <payments)" = 200 ]
    [ "$(jq .existed body)" = true ]
    [ "$(post '/streams/account?idempotent&batch=2' <payments)" = 200 ]
    run -9 esdb-append -S "$URL" --idempotent account <payments
    [[ $output == *'account: has archived events'*'add --no-archive' ]]
    [ "$(payments)" = 10 ]
    esdb-append -q -S "$URL" --idempotent log <payments
    head -n 2 payments | esdb-append -q -S "$URL" --idempotent --no-archive account
    [ "$(sed -n 3,4p payments | post '/streams/account?idempotent&no-archive')" = 200 ]
    [ "$(payments)" = 14 ]
}

# ---- conditions ----

@test "fail-if is refused if a match may have been removed" {
    start_server
    append_unless() {
        echo '{"event_type":"Other"}' | post "/streams/new?fail-if=$(jq -rn --arg t "$1" '[{types: [$t], tags: ["n:0"]}] | tojson | @uri')${2-}"
    }
    [ "$(append_unless Paid)" = 409 ]
    grep -q 'account: has archived events.*add no-archive' body
    [ "$(append_unless Line)" = 409 ]
    [ "$(append_unless Line '&no-archive')" = 409 ]
    grep -q 'no-warn=removed-events' body
    run -4 esdb-read new
    [ "$(append_unless Reserved)" = 200 ]
    [ "$(append_unless Paid '&after=6')" = 200 ]
    [ "$(append_unless Paid '&fail-if-stream=shop')" = 200 ]
    [ "$(append_unless Paid '&no-archive')" = 200 ]
    [ "$(append_unless Line '&no-warn=removed-events')" = 200 ]
}

@test "what a read with the archives has seen is the condition of an append" {
    esdb-read account --with-archive --seen seen >/dev/null
    esdb-append -q -t Paid --no-data --seen seen account
    run -3 esdb-append -t Paid --no-data --seen seen account
}

# ---- readers of the log ----

@test "a trace fails if its own streams have archived events" {
    for action in correlated graph; do
        run -9 esdb-trace "$action" c
        [[ $output == *'account: has archived events'*--no-archive ]]
        esdb-trace "$action" c --no-archive --strict
        esdb-trace "$action" d --strict
    done
}

@test "a trace fails if archives have one of its events, in whatever stream" {
    esdb-append -q -t Placed --no-data --event-id placed -m correlation_id=o order
    esdb-append -q -t Packed --no-data --event-id packed --caused-by placed order
    esdb-append -q -t Sent --no-data --event-id sent --caused-by packed -m actor_id=ann mail
    esdb-append -q -t Sent --no-data --event-id other -m correlation_id=x mail
    esdb-scavenge -q --no-require-snapshot --archive --before now mail
    for question in 'effects packed' 'effects --all placed' 'tree placed' 'correlated o' 'stats o' 'actor ann' 'chain sent' \
        'effects other' 'graph sent' 'graph x'; do
        read -ra words <<<"$question"
        run -9 esdb-trace "${words[@]}"
        [[ $output == *'mail: has archived events'*--no-archive ]]
    done
    [ "$(esdb-trace effects placed --strict | jq -r .event_id)" = packed ]
    [ "$(esdb-trace correlated o --no-archive | wc -l)" = 2 ]
    run -4 esdb-trace chain sent --no-archive
    run -4 esdb-trace chain nobody
    run -4 esdb-trace correlated nothing

    mv store/archive away
    esdb-trace correlated d
    run -9 esdb-trace correlated d --strict
    run -9 esdb-trace chain sent
    mv away store/archive
    esdb-stream delete mail
    esdb-trace tree placed --strict
    run -4 esdb-trace chain sent
}

@test "an archived event can be a cause, unless it was erased" {
    start_server
    for place in store "$URL"; do
        esdb-append -q -S "$place" -t Noted --no-data --caused-by e1 notes
    done
    [ "$(echo '{"event_type":"Noted"}' | post '/streams/notes?caused-by=e1')" = 200 ]
    [ "$(esdb-read notes | jq -r '.metadata | .causation_id + .correlation_id' | xargs)" = 'e1c e1c e1c' ]
    esdb-scavenge -q --erase e2
    for place in store "$URL"; do
        run -4 esdb-append -S "$place" -t Noted --no-data --caused-by e2 notes
    done
    mv store/archive away
    for place in store "$URL"; do
        run -9 esdb-append -S "$place" -t Noted --no-data --caused-by e1 notes
        [[ $output == *'use -m causation_id=e1' ]]
        esdb-append -q -S "$place" -t Noted --no-data --caused-by e9 notes
    done
}

@test "ignore-removals in SQL accepts destroyed events, but not archived ones" {
    needs_built esdb.so
    count() { sql "SELECT count(*) FROM esdb_events('store', '$1', '', '$2') WHERE stream_id = '$3'"; }
    run ! count '' ignore-removals account
    [[ $output == *"account: has archived events"* ]]
    [ "$(count '' 'ignore-removals no-archive' account)" = 3 ]
    [ "$(count '' 'ignore-removals strict' log 2>&1)" = 3 ]
    bookmark=$(sql "SELECT bookmark FROM esdb_end('store')")
    seq 5 | esdb-append -q --lines -t Paid account
    esdb-scavenge -q
    run ! count "$bookmark" ignore-removals account
    [[ $output == *"account: has archived events"* ]]
    [ "$(count "$bookmark" 'ignore-removals no-archive' account)" = 3 ]
}

@test "SQL fails if it needs archived events, or if its start reaches destroyed ones" {
    needs_built esdb.so
    run ! sql "SELECT count(*) FROM esdb_events('store') WHERE stream_id = 'account'"
    [[ $output == *"account: has archived events"*"'no-archive'"* ]]
    run ! sql "SELECT version FROM esdb_events('store') WHERE stream_id = 'account' ORDER BY position LIMIT 1"
    run ! sql "SELECT version FROM esdb_events('store') WHERE event_id = 'e0'"
    run -0 sql "SELECT count(*) FROM esdb_events('store', '', '', 'no-archive strict') WHERE stream_id = 'account'"
    [ "$output" = 3 ]
    run -0 sql "SELECT version FROM esdb_events('store') WHERE stream_id = 'account' ORDER BY position DESC LIMIT 2"
    [ "$output" = $'9\n8' ]
    run -0 sql "SELECT count(*) FROM esdb_events('store') WHERE event_type = 'Opened'"
    [ "$output" = 1 ]
    [ "$(sql "SELECT count(*) FROM esdb_events('store') WHERE stream_id = 'log'")" = 3 ]
    run ! sql "SELECT count(*) FROM esdb_events('store') WHERE stream_id = 'log' AND version >= 5"
    [[ $output == *"'no-warn=removed-events' (status 9)" ]]
    run -0 sql "SELECT count(*) FROM esdb_events('store', '', '', 'no-warn=removed-events') WHERE stream_id = 'log' AND version >= 5"
    [ "$output" = 3 ]
}

@test "a subscription does not begin before archived events" {
    run -9 esdb-sub create a account
    [[ $output == *'account: has archived events'*--no-archive ]]
    run -9 esdb-tail --name a account --once
    run -9 esdb-tail --name a account --dry-run
    assert_empty_stdout esdb-sub list --json
    esdb-sub create a account --from pos:7
    esdb-sub create b account --no-archive
    esdb-sub create c --all -t Opened
    esdb-sub create d log
    [ "$(esdb-tail --name e account --once --no-archive | wc -l)" = 3 ]
    esdb-tail --name e account --once
}

@test "a seek does not go before archived events" {
    esdb-sub create a account --from end
    run -9 esdb-sub seek a start
    run -9 esdb-sub seek a pos:6 --dry-run
    run -9 esdb-tail --name a account --change --from start --once
    assert_empty_stdout esdb-tail --name a --once
    esdb-sub seek a pos:7
    esdb-sub seek a start --no-archive
    [ "$(esdb-tail --name a account --change --from start --once --no-archive | wc -l)" = 3 ]
}

@test "the same holds for subscriptions over HTTP" {
    start_server
    [ "$(post '/subscriptions/a?stream=account' -X PUT </dev/null)" = 409 ]
    [ "$(post '/subscriptions/a?stream=account&no-archive' -X PUT </dev/null)" = 201 ]
    [ "$(post '/subscriptions/a?stream=account&change&from=start' -X PUT </dev/null)" = 409 ]
    [ "$(post '/subscriptions/a/seek?to=start' </dev/null)" = 409 ]
    [ "$(post '/subscriptions/a/seek?to=start&no-archive' </dev/null)" = 200 ]
    run -9 esdb-tail -S "$URL" account --from start --once --cursor-file cursor
    esdb-tail -S "$URL" account --from start --once --cursor-file cursor --no-archive
}

@test "a new cursor file does not begin before archived events" {
    run -9 esdb-tail account --from start --once --cursor-file cursor
    run -9 esdb-tail account -n 4 --limit 1 --cursor-file cursor
    [ ! -e cursor ]
    esdb-tail account -n 2 --once --cursor-file last
    [ "$(esdb-tail account --from start --once --cursor-file cursor --no-archive | wc -l)" = 3 ]
    esdb-tail account --from start --once --cursor-file cursor
}

@test "the program of a new link does not begin before archived events" {
    run -9 esdb-link create a account --jq .
    assert_empty_stdout esdb-link list --json
    esdb-link create a account --jq . --no-archive
    esdb-link create b account --jq . --from pos:7
    esdb-link create c account
}

@test "Python refuses a condition and a subscription that would miss archived events" {
    "$REPO/tests/python/bin/python3" - <<'PYTHON'
from libesdb import Incomplete, NewEvent, Query, Store

store = Store("store")
for call in (
    lambda **how: store.append("new", NewEvent("Other"), fail_if=Query("account", tags=["n:0"]), **how),
    lambda **how: store.subscribe("a", "account", once=True, **how).close(),
    lambda **how: store.subscribe("a", "account", once=True, change=True, restart=True, **how).close(),
):
    try:
        call()
    except Incomplete as refusal:
        assert "archive=False" in str(refusal)
    else:
        raise AssertionError("not refused")
    call(archive=False)
with store.subscribe("model", "account", after=None, once=True) as events:
    assert sum(1 for _ in events) == 10
PYTHON
}

@test "events whose archives have expired count as destroyed" {
    run -9 esdb-sub create mailer account
    esdb-archive delete -q --before now account
    esdb-sub create mailer account
    assert_equal "$(esdb-tail account --once -o data | wc -l)" 3
    assert_empty_stdout esdb-stream list --archived
    assert_equal "$(sql "select count(*) from esdb_events('$ESDB_STORE') where stream_id = 'account'")" 3
    run -9 esdb-tail account --once --from pos:1
    assert_output --partial '[removed-events]'
    one_more | esdb-append -q account
    esdb-scavenge -q --ignore-subscriptions
    run -9 esdb-sub create second account
}

@test "one event can be read by its position between destroyed events" {
    new_store mixed
    for stream in lost kept lost lost; do esdb-append -q -t T --no-data $stream; done
    esdb-scavenge -q --keep 1 --no-require-snapshot lost
    run -0 esdb-read --all --from 1 -n 1 --fields stream_id
    assert_output --partial kept
    assert_equal "$(sql "select stream_id from esdb_events('$ESDB_STORE') where position = 1")" kept
    run -9 esdb-read --all --from 1 -n 2
    run -9 esdb-read --all --from 2 --to 2
}

@test "a truncation among archived events leaves the later ones readable from their first version" {
    esdb-stream truncate --before 2 account >/dev/null
    assert_equal "$(esdb-read account --versions 2.. --count)" 8
    run -9 esdb-read account --versions 1.. --count
    assert_output --partial 'events before version 2 were truncated'
}

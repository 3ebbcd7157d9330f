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

@test "an import fails without an archive that may have its ids, which new ids do not need" {
    mv store/archive away
    run -9 esdb-append --skip-known account <payments
    [[ $output == *--no-archive* ]]
    run -9 esdb-append --idempotent account <payments
    [ "$(esdb-stream info account --json | jq .last_version)" = 9 ]
    esdb-append -q --skip-known log <payments
    esdb-append -q --idempotent --event-id single -t Paid --no-data account
    one_more >another
    esdb-append -q --idempotent account <another
    jq -c '.event_id += "-new"' payments | esdb-append -q --skip-known account
    run -9 esdb-append --idempotent account < <(head -n 1 payments)
    jq -c 'del(.event_id)' payments | esdb-append -q --source job:1 account
}

@test "a single event is recognized in archives, in every way to append it" {
    start_server
    head -n 1 payments >first
    for place in store "$URL"; do
        esdb-append -S "$place" --idempotent account <first | jq_true '.existed and .first_version == 0'
        jq -c '{events: [.]}' first | esdb-append -S "$place" --idempotent --commands account | jq_true .existed
        run -3 esdb-append -S "$place" --idempotent --event-id e0 -t Paid -d n=5 account
    done
    [ "$(post '/streams/account?idempotent' <first)" = 200 ]
    [ "$(payments)" = 10 ]
}

@test "the index finds each archive of a stream, also after an erasure and an expiry, and is not needed" {
    for n in 1 2 3; do
        jq -c --arg n "$n" '.event_id += "-" + $n' payments | head -n $((n + 3)) | esdb-append -q account
        esdb-scavenge -q
    done
    esdb-scavenge -q --erase e1-1
    esdb-archive delete -q account/0-6.archive
    mv store/archive away
    esdb-append -q --idempotent --event-id new -t Paid --no-data account
    run -9 esdb-append --idempotent --event-id e2-1 -t Paid -d n=2 account
    mv away store/archive
    esdb-append --idempotent --event-id e2-1 -t Paid -d n=2 account | jq_true .existed
    rm store/tables/archives*
    esdb-append --idempotent --event-id e2-1 -t Paid -d n=2 account | jq_true .existed
}

@test "a page of the index that a power loss has left empty hides no archived id" {
    jq -nc 'range(20000) | {event_id: "m\(.)", event_type: "T"}' | esdb-append -q many
    esdb-scavenge -q --archive --keep 1 --no-require-snapshot many
    repeat() { for n in 0 777 12345 19998; do esdb-append --idempotent --event-id "m$n" -t T --no-data many | jq_true .existed; done; }
    repeat
    dd if=/dev/zero of=store/tables/archives bs=4096 seek=1 count=37 conv=notrunc status=none
    repeat
}

@test "context comes from the archives of many streams at once" {
    jq -nc 'range(40) as $v | range(30) | {stream_id: "c\(.)", event_type: "T", data: (if ($v + .) % 13 == 0 then "hit" else "no" end)}' |
        esdb-append -q
    esdb-read 'c*' --grep hit -B 1 -A 2 >before
    esdb-scavenge -q --archive --keep 5 --no-require-snapshot 'c*'
    esdb-read 'c*' --grep hit -B 1 -A 2 | cmp - before
}

@test "an idempotent import reads archives over HTTP and by address" {
    start_server
    [ "$(post '/streams/account?idempotent' <payments)" = 200 ]
    [ "$(jq .existed body)" = true ]
    [ "$(post '/streams/account?idempotent&batch=2' <payments)" = 200 ]
    esdb-append -S "$URL" --idempotent account <payments | jq_true .existed
    [ "$(payments)" = 10 ]
    esdb-append -q -S "$URL" --idempotent log <payments
    head -n 2 payments | esdb-append -q -S "$URL" --idempotent --no-archive account
    [ "$(sed -n 3,4p payments | post '/streams/account?idempotent&no-archive')" = 200 ]
    [ "$(payments)" = 14 ]
}

# ---- conditions ----

@test "fail-if is refused if a match may have been removed" {
    seq 4 | esdb-append -q --lines -t Line --tag other log
    esdb-scavenge -q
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

@test "ignore-removals in SQL accepts destroyed events, but not a missing archive" {
    needs_built esdb.so
    count() { sql "SELECT count(*) FROM esdb_events('store', '$1', '', '$2') WHERE stream_id = '$3'"; }
    [ "$(count '' ignore-removals account)" = 10 ]
    [ "$(count '' 'ignore-removals strict' log 2>&1)" = 3 ]
    bookmark=$(sql "SELECT bookmark FROM esdb_end('store')")
    seq 5 | esdb-append -q --lines -t Paid account
    esdb-scavenge -q
    [ "$(count "$bookmark" strict account)" = 5 ]
    [ "$(sql "SELECT count(*) FROM esdb_events('store', '$bookmark') WHERE event_type = 'Other'")" = 0 ]
    mv store/archive away
    run ! count "$bookmark" ignore-removals account
    [[ $output == *"were archived"*"'no-archive'"* ]]
    [ "$(count "$bookmark" 'ignore-removals no-archive' account)" = 3 ]
}

@test "SQL reads archived events, and fails if its start reaches destroyed ones" {
    needs_built esdb.so
    [ "$(sql "SELECT count(*) FROM esdb_events('store') WHERE stream_id = 'account'")" = 10 ]
    [ "$(sql "SELECT version FROM esdb_events('store') WHERE stream_id = 'account' ORDER BY position LIMIT 1")" = 0 ]
    [ "$(sql "SELECT version FROM esdb_events('store') WHERE event_id = 'e1'")" = 1 ]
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

# gets NUMBERS ARGUMENT...: esdb-tail delivers these payments, and says nothing.
gets() {
    run_split esdb-tail --once --jq .data.n "${@:2}"
    assert_equal "${*:2}: $status $(xargs <<<"$output") $stderr" "${*:2}: 0 $1 "
}

ALL='0 1 2 3 4 5 6 7 8 9'

# bats test_tags=quick
@test "a new subscription catches up through archives, unless it was created for the log alone" {
    esdb-sub create a account
    esdb-sub create b account --no-archive
    assert_equal "$(esdb-tail --name new account --dry-run | wc -l)" 10
    gets '0 1 2' --name a --limit 3
    gets '3 4 5 6 7 8 9' --name a
    gets '' --name a
    gets '7 8 9' --name b
    gets '7 8 9' --name c account --no-archive
}

@test "a subscription and a link of version 2.0 keep reading only the log" {
    needs_release 2.0.0 esdb-sub esdb-link esdb-jq
    "$OLD/esdb-sub" create a account --no-archive
    "$OLD/esdb-link" create a account --jq . --no-archive
    gets '7 8 9' --name a
    esdb-link run --once
    assert_equal "$(esdb-read --link a --count)" 3
    esdb-archive delete -q --before now account
}

@test "a subscription stops before a missing archive, and goes on when it is back" {
    esdb-sub create a account
    mv store/archive away
    for _ in 1 2; do
        run_split esdb-tail --name a --once --no-warn removed-events
        assert_equal "$status $output" '9 '
    done
    mv away store/archive
    gets "$ALL" --name a
}

@test "an archive does not expire before its subscriptions and links have read it" {
    esdb-sub create a account
    esdb-link create b account --jq .
    run -9 esdb-archive delete --before now account
    assert_output --regexp 'account: archives are kept for the (subscription a|link b),'
    run -9 esdb-archive delete account/0-6.archive
    gets "$ALL" --name a
    run -9 esdb-archive delete --before now --no-require-snapshot account
    assert_output --partial 'the link b'
    esdb-archive delete -q --before now --ignore-subscriptions account
    assert_equal "$(payments)" 3
    run -9 esdb-link run --once
}

@test "a truncation does not take archived events that a subscription or link has yet to read" {
    esdb-sub create a account
    esdb-sub create b account --no-archive
    esdb-link create c account --jq .
    run -9 esdb-stream truncate --before 4 account
    assert_output --regexp 'needed by the subscription a, the link c;'
    gets '0 1 2 3' --name a --limit 4
    esdb-link run --once
    esdb-stream truncate --before 4 account
}

@test "while archives are away, an HTTP follower gets no later event, and --no-archive lets a subscription go on" {
    esdb-sub create a account
    esdb-link create l account --jq .
    start_server
    mv store/archive away
    expect 409 GET '/streams/account?follow&until-end&from=start'
    jq_true '(.output // [] | length) == 0 and .next_event_id == null' body
    run_split esdb-link info l
    assert_equal "$status $(jq -r .name <<<"$output")" '9 l'
    gets '7 8 9' --name a --no-archive
}

@test "a parked event is shown although it is archived" {
    run esdb-tail account --name p --once --exec --retries 0 -- sh -c '[ "$ESDB_POSITION" != 1 ]'
    esdb-sub parked show p 1 | jq_true '.event.event_id == "e1"'
}

@test "a seek goes back into archives, and says whether they are read from then on" {
    esdb-sub create a account --from end --no-archive
    esdb-sub seek a pos:6 --dry-run --json | jq_true '.replayed == 4 and (.lacks_removed | not)'
    esdb-sub seek a start
    gets "$ALL" --name a
    esdb-sub seek a start --no-archive
    gets '7 8 9' --name a
    gets "$ALL" --name a account --change --from start
}

@test "the same holds for subscriptions over HTTP" {
    start_server
    [ "$(post '/subscriptions/a?stream=account' -X PUT </dev/null)" = 201 ]
    gets "$ALL" -S "$URL" --name a
    [ "$(post '/subscriptions/a/seek?to=start&no-archive' </dev/null)" = 200 ]
    gets '7 8 9' -S "$URL" --name a
    gets "$ALL" -S "$URL" account --from start --cursor-file cursor
}

@test "a cursor file begins in archives, and continues there" {
    gets '0 1' account --from start --limit 2 --cursor-file cursor
    gets '2 3 4 5 6 7 8 9' account --cursor-file cursor
    gets '6 7 8 9' account -n 4 --cursor-file last
    gets '7 8 9' account --from start --cursor-file other --no-archive
}

@test "the program of a new link reads archived events" {
    esdb-link create a account --jq .
    esdb-link create b account --jq . --no-archive
    esdb-link run --once
    esdb-link run --once
    assert_equal "$(esdb-read --link a --jq .data.n | xargs)" "$ALL"
    assert_equal "$(esdb-read --link b --jq .data.n | xargs)" '7 8 9'
}

@test "Python refuses a condition that would miss archived events, and its subscriptions get them" {
    "$REPO/tests/python/bin/python3" - <<'PYTHON'
from libesdb import Incomplete, NewEvent, Query, Store

store = Store("store")
try:
    store.append("new", NewEvent("Other"), fail_if=Query("account", tags=["n:0"]))
except Incomplete as refusal:
    assert "archive=False" in str(refusal)
else:
    raise AssertionError("not refused")
store.append("new", NewEvent("Other"), fail_if=Query("account", tags=["n:0"]), archive=False)
for name, how, count in ("a", {}, 10), ("b", {"archive": False}, 3), ("model", {"after": None}, 10):
    with store.subscribe(name, "account", once=True, **how) as events:
        assert sum(1 for _ in events) == count
PYTHON
}

@test "events whose archives have expired count as destroyed" {
    esdb-archive delete -q --before now account
    gets '7 8 9' --name mailer account
    assert_equal "$(esdb-tail account --once -o data | wc -l)" 3
    assert_empty_stdout esdb-stream list --archived
    assert_equal "$(sql "select count(*) from esdb_events('$ESDB_STORE') where stream_id = 'account'")" 3
    run -9 esdb-tail account --once --from pos:1
    assert_output --partial '[removed-events]'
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

@test "a directory that got no archive, because all its events were erased, does not hold up later erasures" {
    new_store erased
    for n in 1 2 3; do esdb-append -q -t T --no-data --event-id "e$n" a; done
    esdb-scavenge -q --erase e1
    esdb-scavenge -q --no-require-snapshot --before-version 1 --archive="$PWD/cold" a
    esdb-scavenge -q --no-require-snapshot --erase e3 --archive="$PWD/cold"
}

#!/usr/bin/env bats
# shellcheck disable=SC2016 # $ in names of system streams
# esdb-httpd: reading and following.
load ../lib/load
load ../lib/http

# same_as PATH TOOL…: the response is what the tool prints, or a problem with its exit status, messages and output.
same_as() {
    local path=$1 code=0
    shift
    "$@" >expected 2>messages || code=$?
    http GET "$path"
    if [ $code -eq 0 ]; then
        cmp body expected || fail "$path: $CODE $output"
    else
        assert_problem $code "$(sed "/: try 'esdb/d; s/^esdb-[a-z]*: //" messages)"
        assert_json '.output // ""' "$(<expected)"
    fi
}

# bats test_tags=quick
@test "parameters select what the options of esdb-read select" {
    { events 6 order-1; events 4 order-2; events 1 'a*'; } | esdb-append -q -m shop=7 --tag red
    start_server
    same_as /streams/order-1 esdb-read order-1
    same_as '/streams/a*' esdb-read --literal 'a*'
    same_as /events esdb-read --all
    for options in from=3\&to=7 versions=2.. versions=1 reverse\&limit=3 first type=Odd\&invert-match where=shop=7 tag=blue \
        partition=1/2 since=@1\&until=tomorrow count count-by=type\&sum=.data.n fields=version output=table as-of=pos:2 \
        'select=.data.n>4' jq=.data.n wait-for=pos:1; do
        IFS='&' read -ra list <<<"$options"
        same_as "/events?stream=order-*&$options" esdb-read 'order-*' "${list[@]/#/--}"
    done
    same_as '/events?regex&stream=2$' esdb-read --regex '2$'
    same_as '/events?reverse=false&limit=1' esdb-read --all -n 1
}

@test "problems have the exit status and the message of esdb-read" {
    events 2 s | esdb-append -q
    start_server
    same_as /streams/none esdb-read none
    assert_equal "$CODE" 404
    same_as '/events?stream=s&stream=none&stream=nor' esdb-read s none nor
    for option in limit=x from=x versions=3..1 versions=x since=never where=x match=x partition=3/2 type= all-tags \
        invert-match select=\( fields=nope select=error; do
        same_as "/streams/s?$option" esdb-read s "--$option"
        assert_equal "$CODE" 400
    done
}

@test "names are decoded after the path is split, and stay data" {
    start_server
    for name in 'a/b' 'a%2fb' '--help' '..' '<script>"&' 'é ?#+'; do
        path=/streams/$(jq -rn --arg n "$name" '$n | @uri')
        expect 200 POST "$path" -d '{"event_type":"A","data":"</script>\u0000\n"}'
        expect 200 GET "$path"
        assert_json .stream_id "$name"
        expect 200 GET "$path/info"
        assert_json .stream_id "$name"
        assert_equal "$(header X-Content-Type-Options)" nosniff
    done
    for path in /streams/a%2fb%00c /streams/a%2 /streams/%ff '/events?type=%00'; do
        expect 400 GET "$path"
    done
    expect 404 GET /streams/a/b
    expect 400 POST /streams/a%0ab -d '{"event_type":"A"}'
    expect 404 GET /streams/a%0d%0aX:%1b%22
    assert_json .status 404
}

@test "no spelling reads a system stream" {
    events 1 s | esdb-append -q
    esdb-stream delete s
    start_server
    for path in '/streams/$meta:s' /streams/%24meta:s/info '/events?stream=$*' '/events?stream=%5C$meta:s' \
        '/events?follow&stream=$meta:s' '/streams?stream=$*' '/state/$meta:s' '/state?stream=$m*' '/snapshots/$meta:s'; do
        expect 403 GET "$path"
    done
    for path in '/events?stream=*' '/events?stream=?meta:s' '/events?regex&stream=meta' /streams; do
        expect 200 GET "$path"
        assert_output ''
    done
    for parameter in system select-file=/dev/null jq-file=/dev/null with-archive=/dev/null; do
        expect 400 GET "/events?$parameter"
    done
}

@test "with-archive includes archived events in reads and folds, and names no location" {
    events 3 s | esdb-append -q
    esdb-read s >all
    esdb-scavenge -q --no-require-snapshot --before-version 2 --archive s
    start_server
    for path in /streams/s /events; do
        expect 200 GET "$path?with-archive&strict"
        cmp body all
        expect 200 GET "$path?no-archive&count"
        assert_output 1
        expect 200 GET "$path?with-archive=false&no-archive=false&count"
        assert_output 1
        expect 400 GET "$path?with-archive&follow"
    done
    for path in /state/s /state; do
        expect 200 GET "$path?with-archive=true&count=true"
        assert_output 3
        expect 200 GET "$path?with-archive=false&count=true"
        assert_output 1
        expect 400 GET "$path?with-archive=exec:true"
    done
    expect 200 GET /openapi.json
    assert_equal "$(jq -c '[.. | objects | select(.name == "with-archive").schema.type] | unique' body)" '["boolean"]'
}

@test "ETag changes with the stream, its deletions and the query" {
    events 3 s | esdb-append -q
    start_server
    expect 200 HEAD /streams/s
    assert_equal "$(header Esdb-Version)" 2
    tag=$(header ETag)
    events 1 other | esdb-append -q
    expect 304 GET /streams/s -H "If-None-Match: \"x\", $tag"
    expect 200 GET '/streams/s?reverse' -H "If-None-Match: $tag"
    expect 200 GET /streams/s -H "If-None-Match: $tag" -H 'Accept: application/json'
    assert_json 'map(.version)' '[0,1,2]'
    esdb-stream truncate --before 1 s
    expect 200 GET /streams/s -H "If-None-Match: $tag"
    expect 404 HEAD /streams/none
    expect 406 GET /streams/s -H 'Accept: text/html'
}

@test "a large answer is whole, read by the server or by the tool, and slowly" {
    events 30000 s | esdb-append -q
    start_server
    same_as /streams/s esdb-read s
    same_as '/events?fields=data,event_id' esdb-read --all --fields data,event_id
    curl -sS --http1.0 "$URL/events" | cmp - <(esdb-read --all)
    curl -sS -H 'Accept: application/json' "$URL/events" | jq_true 'length == 30000'
    curl -s "$URL/events?fields=event_id" | head -n 1
    wait_for 60 metric http_tools_running 0
}

@test "an answer that fails midway lacks its last chunk, and ends with the problem" {
    events 5000 s | esdb-append -q
    esdb-append -q -t Marked -d x=needle s
    events 1 s | esdb-append -q
    segment=$(echo store/log/*.log)
    flip "$segment" "$(grep -abo needle "$segment" | cut -d: -f1)"
    start_server
    for path in /streams/s '/streams/s?fields=event_id,data' '/streams/s?follow'; do
        run_split curl -sS "$URL$path" -o body
        assert_equal "$status" 18
        assert_equal "$(tail -n 1 body | jq .exit_status)" 5
    done
    expect 500 GET '/streams/s?from=4999'
}

# bats test_tags=quick
@test "a follower gets history, then what anyone appends, and only that" {
    events 2 order-1 | esdb-append -q
    start_server
    follow one /streams/order-1
    follow all '/events?stream=order-*&from=end'
    follow last '/events?lines=1&select=.data.n>0'
    events 1 other | esdb-append -q
    events 1 order-2 | esdb-append -q
    expect 200 POST /streams/order-1 -d '{"event_type":"A","data":{"n":9}}'
    wait_for 60 has_events one 3
    wait_for 60 has_events all 2
    wait_for 60 has_events last 2
    assert_equal "$(data_of one)" "$(esdb-read order-1)"
    assert_equal "$(data_of all)" "$(esdb-read 'order-*' --from 2)"
    assert_equal "$(data_of last)" "$(esdb-read order-1 --from 1)"
    kill "${CLIENTS[@]}"
    wait_for 60 metric http_requests_waiting 0
}

@test "Last-Event-ID goes on without a gap, even before the first event and after a deletion" {
    events 2 s | esdb-append -q
    start_server
    follow first '/events?from=end'
    kill_server
    esdb-stream delete s
    events 3 t | esdb-append -q
    start_server
    expect 200 GET '/events?from=end&limit=2' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(sed -n 's/^id: //p' first)"
    cp body second
    expect 200 GET '/events?until-end' -H 'Accept: text/event-stream' -H "Last-Event-ID: $(sed -n 's/^id: //p' second | tail -n 1)"
    assert_equal "$(data_of second; data_of body)" "$(esdb-read t)"
}

@test "Last-Event-ID of another history or store is refused" {
    events 1 s | esdb-append -q
    cp -a store older
    events 1 s | esdb-append -q
    start_server
    expect 200 GET '/events?until-end' -H 'Accept: text/event-stream'
    id=$(sed -n 's/^id: //p' body | tail -n 1)
    stop_server
    start_server -S older
    expect 409 GET '/events?follow' -H "Last-Event-ID: $id"
    events 2 s | esdb-append -q -S older
    expect 409 GET '/events?follow' -H "Last-Event-ID: $id"
    assert_json .exit_status 9
    expect 409 GET '/events?follow' -H 'Last-Event-ID: 0-1-0'
    expect 400 GET '/events?follow' -H 'Last-Event-ID: x'
}

@test "follow gives the lines of esdb-tail" {
    events 20 s | esdb-append -q
    start_server
    same_as '/streams/s?follow&until-end&lines=3&type=Odd' esdb-tail s --until-end -n 3 -t Odd
    same_as '/streams/s?follow&until-end&from=18' esdb-tail s --until-end --from 18
    same_as '/streams/s?follow&from=-1' esdb-tail s --from -1
    expect 404 GET '/streams/none?follow&until-end'
    expect 200 GET '/streams/s?follow&until-end&from=end&heartbeat'
    assert_json '[.heartbeat, .position]' '[true,20]'
    follow beats '/streams/none?heartbeat=1'
    wait_for 60 has_events beats 2
    expect 400 GET '/streams/s?follow&reverse'
    expect 400 GET '/streams/s?until-end'
}

@test "streams, states, snapshots, traces and the summary are those of the tools" {
    events 4 order-1 | esdb-append -q
    esdb-append -q -t A --no-data --event-id a x
    esdb-append -q -t B --no-data --event-id b --caused-by a x
    start_server
    same_as '/streams?stream=order-*' esdb-stream list 'order-*'
    same_as '/streams?regex&stream=r-.$' esdb-stream list --regex 'r-.$'
    assert_json .stream_id order-1
    expect 400 GET '/streams?regex&stream=('
    same_as /streams/order-1/version esdb-stream version order-1
    same_as /state/order-1 esdb-fold order-1
    same_as '/state?per-stream&sum=.data.n&stream=order-*' esdb-fold --per-stream --sum .data.n 'order-*'
    same_as '/state?stats' esdb-fold --all --stats
    same_as '/state/order-1?reduce=(' esdb-fold order-1 --reduce '('
    same_as /state/none esdb-fold none
    expect 200 PUT '/snapshots/order-1?version=1&metadata=by=me' -d '{"n": 1}'
    expect 409 PUT '/snapshots/order-1?version=9' -d '{}'
    expect 200 POST '/state/order-1?save-snapshot=1'
    same_as '/snapshots/order-1?at=1&json' esdb-snapshot load --at 1 --json order-1
    same_as /snapshots/order-1/list esdb-snapshot list order-1
    expect 200 POST '/snapshots/order-1/prune?keep=1'
    expect 200 DELETE /snapshots/order-1
    assert_json .deleted 2 # the pruning has spared the snapshot of each kind
    for command in effects cause chain ancestors correlated actor topo roots leaves graph dot tree; do
        same_as "/traces/$command/b" esdb-trace $command b
    done
    same_as /traces/path/a/b esdb-trace path a b
    same_as /traces/stats/a esdb-trace stats --json a
    expect 200 GET /stat
    assert_json "del(.clock_behind_us)" "$(esdb-stat --json | jq -c "del(.clock_behind_us)")"
}

@test "streams are deleted, undeleted, truncated and given policies" {
    events 4 s | esdb-append -q
    start_server
    expect 412 DELETE /streams/s -H 'If-Match: "1"'
    assert_json '[.expected, .actual]' '[1,3]'
    expect 204 DELETE '/streams/s?expect=3'
    expect 404 GET /streams/s
    expect 204 POST /streams/s/undelete
    expect 204 POST '/streams/s/truncate?before=3'
    assert_equal "$(esdb-read s --count)" 1
    expect 400 PUT '/policies/s*?max-age=90'
    expect 204 PUT '/policies/s*?max-count=5'
    expect 204 PUT '/policies/s*?max-age=90d'
    assert_equal "$(header Esdb-Message)" '"s*: --max-count no longer applies (--update keeps it)"'
    same_as /policies esdb-stream set
    expect 400 DELETE '/streams/s?hard'
    expect 400 DELETE '/streams/a%20b?hard'
    assert_json .detail "--hard is permanent and requires --confirm='a b'"
    expect 204 DELETE '/streams/s?hard&confirm=s'
    expect 409 POST /streams/s -d '{"event_type":"A"}'
}

@test "upcasts and reducers stay compiled, and follow schemas, erasures and a replaced store" {
    local reduce='[limit(2;.,$event.data.m)]' # only libjq has limit
    local path='/state/s?upcast&reduce=%5Blimit(2%3B.,$event.data.m)%5D' helpers
    printf '{"event_type":"A","data":{"n":%d}}\n' 1 2 | esdb-append -q s
    esdb-schema register -q A --version 2 --step-jq '1=.data.m = limit(1; .data.n)'
    start_server
    same_as "$path" esdb-fold s --upcast --reduce "$reduce"
    helpers=$(pgrep -x esdb-jq -P "$SERVER")
    assert_equal "$(wc -l <<<"$helpers")" 2
    same_as '/streams/s?upcast' esdb-read s --upcast
    expect 200 GET "$path"
    assert_equal "$(pgrep -x esdb-jq -P "$SERVER")" "$helpers"

    xargs kill -KILL <<<"$helpers"
    wait_for 30 sh -c "[ \$(pgrep -c -r Z -P $SERVER) = 2 ]"
    expect 200 GET '/streams/s?upcast'
    esdb-schema register -q A --version 3 --step-jq '1=.data.m = .data.n' --step-jq '2=.data.m *= 10'
    expect 200 GET "$path"
    assert_output '[[null,10],20]'
    esdb-scavenge -q --erase "$(esdb-read s --first | jq -r .event_id)"
    same_as "$path" esdb-fold s --upcast --reduce "$reduce"
    same_as '/state/s?reduce=error(1)' esdb-fold s --reduce 'error(1)'
    same_as '/state/s?absent=x' esdb-fold s --absent x

    esdb-append -q -S other --create -t A -d n=7 s
    esdb-schema register -q -S other A --version 2 --step-jq '1=.data.m = -.data.n'
    mv "$ESDB_STORE" former
    mv other "$ESDB_STORE"
    expect 200 GET "$path"
    assert_output '[null,-7]'
}

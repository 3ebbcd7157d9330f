#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Warnings, strict and no-warn over HTTP and by address.
load ../lib/load
load ../lib/http

PARSE='parse=took%20%3Cms%3E'
UNPARSED='warning: --parse: 1 line did not match (first at position 1) [unparsed-lines]'
REFUSAL='strict mode does not accept the warning'
BERLIN=CET-1CEST,M3.5.0,M10.5.0/3
TWICE=2020-10-25T02:30

log() {
    printf '%s\n' "$@" | esdb-append -q --lines -t Line web
}

@test "a warning reaches its own request, which may accept or refuse it, whatever the server's environment says" {
    log 'took 5' restart 'took 7'
    ESDB_NO_WARN=unparsed-lines start_server
    for path in "/streams/web?$PARSE" "/events?$PARSE&follow&from=start&until-end" "/events?$PARSE&follow&lines=3&limit=2"; do
        expect 200 GET "$path"
        assert_equal "$(header Esdb-Message)" "\"$UNPARSED\""
        expect 200 GET '/streams/web?strict'
        assert_equal "$(header Esdb-Message)" ''
        expect 409 GET "$path&strict"
        assert_problem 9 "$UNPARSED"$'\n'"$REFUSAL unparsed-lines"
        expect 200 GET "$path&strict&no-warn=clock&no-warn=backlog,unparsed-lines"
        assert_equal "$(header Esdb-Message)" ''
    done
    refute grep warning server.err
    expect 400 GET '/events?no-warn=nothing'
    assert_output --partial "no warning is named 'nothing'"
}

@test "a local time that occurs twice gets one warning, whether the server reads or a tool" {
    log 'took 5'
    TZ=$BERLIN start_server
    for path in "/events?since=$TWICE" "/events?since=$TWICE&count"; do
        expect 200 GET "$path"
        assert_equal "$(header Esdb-Message | jq -r . | grep -c '\[time-zone]$')" 1
        expect 409 GET "$path&strict"
    done
}

@test "a large strict answer ends with the problem line" {
    seq -f 'took %g' 5000 | esdb-append -q --lines -t Line web
    log restart
    start_server
    for path in "/events?$PARSE" "/events?$PARSE&follow&from=start&until-end"; do
        expect 200 GET "$path"
        run -18 curl -s -o body "$URL$path&strict"
        assert_regex "$(tail -n 1 body)" '"status":409,"exit_status":9,"detail":"warning: .*position 5000'
    done
}

@test "a strict follower stops before its next event" {
    log 'took 5'
    start_server
    follow got "/streams/web?$PARSE&from=start&strict"
    log restart 'took 7'
    wait_for 60 grep -q exit_status got
    assert_equal "$(data_of got | jq '.position // .exit_status' | xargs)" '0 9'
}

@test "each take hears its own doubts, and a strict one leaves its events to the next" {
    log 'took 5' restart 'took 7' again 'took 9'
    start_server
    expect 201 PUT "/subscriptions/s?stream=web&from=start&$PARSE"
    expect 200 POST '/subscriptions/s/take?client=x&limit=2'
    assert_equal "$(header Esdb-Message)" "\"$UNPARSED\""
    expect 204 POST '/subscriptions/s/ack?client=x&position=0,1'
    for _ in 1 2; do
        expect 409 POST '/subscriptions/s/take?client=x&strict'
        assert_json '[.output, (.detail | contains("position 3"))]' '[null,true]'
    done
    expect 200 POST '/subscriptions/s/take?client=x&strict&no-warn=unparsed-lines'
    assert_equal "$(jq .position body | xargs)" '2 3 4'
}

@test "a strict append refuses before it writes, or keeps its status" {
    local path='/streams/s?lines&type=Line&strict' latin=(-H 'Content-Type: text/plain; charset=latin1')
    start_server
    expect 409 POST "$path" "${latin[@]}" -d é
    assert_problem 9 $'warning: the body is read as UTF-8, not as latin1 [input-format]\n'"$REFUSAL input-format"
    expect 404 GET /streams/s
    expect 200 POST "$path&no-warn=input-format" "${latin[@]}" -d é
    if is_proxied; then return; fi # nginx takes 1 MiB, and the server checks so much before it writes
    { seq -f %01000g 3000 && echo é; } >late
    expect 200 POST "$path&batch=500" "${latin[@]}" --data-binary @late
    assert_regex "$(header Esdb-Message)" input-format
    assert_equal "$(esdb-read s --count)" 3002
}

@test "no ETag spares a strict read" {
    log 'took 5'
    start_server
    expect 304 GET /streams/web -H 'If-None-Match: *'
    expect 200 GET '/streams/web?strict' -H 'If-None-Match: *'
    assert_equal "$(header Cache-Control)" no-store
}

@test "HEAD and a conditional read fail for a mistake as a plain read does" {
    log 'took 5'
    start_server
    expect 200 HEAD '/streams/web?strict'
    for mistake in from=1700000000 type=Line,Line; do
        expect 409 HEAD "/streams/web?$mistake"
    done
    expect 409 GET '/streams/web?from=1700000000' -H 'If-None-Match: *'
}

@test "/openapi.json lists both parameters, and the tools of the routes take them" {
    log 'took 5'
    start_server
    for path in /stat /streams /policies /subscriptions /lag /snapshots/web/list; do
        expect 200 GET "$path?strict&no-warn=clock"
    done
    expect 200 GET /openapi.json
    assert_json '[.paths[][] | select(.security != [] and ["strict", "no-warn"] - [.parameters[].name] != []) | .operationId] | sort' \
        '["getCheckpoint","getCluster","getMetrics"]'
}

@test "by address, the client's options and environment decide about warnings" {
    log 'took 5' restart
    ESDB_NO_WARN=unparsed-lines start_server
    local read=(esdb-read -S "$URL" web --parse 'took <ms>' --strict)
    run_split "${read[@]}"
    assert_equal "$status $stderr" "9 esdb-read: $UNPARSED"$'\n'"esdb-read: $REFUSAL unparsed-lines"
    run_split "${read[@]}" --no-warn unparsed-lines
    assert_equal "$status $stderr" '0 '
    ESDB_NO_WARN=unknown,unparsed-lines run_split "${read[@]}"
    assert_equal "$status $stderr" '0 '
}

@test "by address, a warning from before the connection counts as it does locally" {
    log 'took 5'
    start_server
    for options in "--since $TWICE --seen seen" "--until $TWICE --any" '--select .logged_us'; do
        read -ra words <<<"$options"
        TZ=$BERLIN run_split esdb-read web --strict "${words[@]}"
        local expected=$stderr
        TZ=$BERLIN run_split esdb-read -S "$URL" web --strict "${words[@]}"
        assert_equal "$status $stderr" "9 $expected"
        refute test -s seen
    done
}

# bats test_tags=connection
@test "by address, a follower that reconnects does not repeat a warning" {
    log 'took 5'
    esdb-link create view web
    start_server
    esdb-tail -S "$URL" --name n '$link:view' >got 2>said 3>&- &
    CLIENTS+=($!)
    wait_for 60 grep -q doubtful-argument said
    stop_server
    start_server --listen "${URL#http://}"
    wait_for 60 grep -q 'continuing at' said
    kill "${CLIENTS[0]}"
    wait "${CLIENTS[0]}"
    assert_equal "$(grep -c doubtful-argument said)" 1
}

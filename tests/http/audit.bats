#!/usr/bin/env bats
# shellcheck disable=SC2030,SC2031 # each test sets its own URL
# esdb-httpd: who did what. The access log, the stamp on events, and /metrics.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'

# Sets ADMIN to a trusted key, and SERVICE to one that it has delegated to, with its TOKEN.
delegate() {
    ADMIN=$(esdb-token keygen admin.key)
    esdb-token trust "$ADMIN"
    SERVICE=$(esdb-token keygen service.key)
    esdb-token delegate --key admin.key --to "$SERVICE" --allow 'stream/*=pub-*' --ttl 1h >>service.key
    TOKEN=$(esdb-token issue --key service.key)
}

# assert_log FILTER LINE…: what a jq filter makes of the requests, in the order of their arrival.
assert_log() {
    assert_equal "$(jq -src "sort_by(.time)[] | $1" access.log)" "$(printf '%s\n' "${@:2}")"
}

has_lines() {
    [ "$(wc -l <"$1")" -ge "$2" ]
}

# ---- the access log ----

@test "the access log says who did what, by every kind of route, and has no token and no data" {
    delegate
    start_server --access-log access.log
    expect 200 POST '/streams/pub-1?tag=secret' -d '{"event_type":"A","data":"secret"}'
    expect 200 POST '/events?batch=1' -d '{"stream_id":"pub-1","event_type":"A"}{"stream_id":"pub-2","event_type":"A"}'
    expect 201 PUT /ds/pub-3 -H 'Content-Type: text/plain' -d secret
    expect 200 GET '/events?stream=pub-*&stream=pub-1&select=.data=="secret"'
    ESDB_KEY_FILE=service.key esdb-append -S "$URL" -q -t A -d v=secret pub-4
    ESDB_KEY_FILE=service.key run -3 esdb-append -S "$URL" -t A -d n=1 --expect 7 pub-4
    ESDB_KEY_FILE=service.key run -4 esdb-stream -S "$URL" info pub-5
    ESDB_KEY_FILE=service.key run -7 esdb-link -S "$URL" stop view
    stop_server
    assert_log 'select(.action) | [.action, .grant, .streams // .links, .status, .exit_status, .positions]' \
        '["esdb-append","stream/append",["pub-1"],200,null,[[1,1]]]' \
        '["esdb-append","stream/append",["pub-1","pub-2"],200,null,[[2,3]]]' \
        '["esdb-append","stream/append",["pub-3"],201,null,[[4,5]]]' \
        '["esdb-read","stream/read",["pub-*","pub-1"],200,null,null]' \
        '["esdb-append","stream/append",["pub-4"],200,0,[[6,6]]]' \
        '["esdb-append","stream/append",["pub-4"],200,3,null]' \
        '["esdb-stream info","stream/read",["pub-5"],200,4,null]' \
        '["esdb-link stop","admin/link",["view"],403,7,null]'
    assert_equal "$(jq -r 'select(.action) | "\(.client) \(.key) \(.chain[].key)"' access.log | uniq)" "127.0.0.1 $SERVICE $ADMIN"
    assert_equal "$(jq -s '.[0] | now - (.time | sub("\\.[0-9]{6}Z"; "Z") | fromdate) < 3600 and .duration_us > 0' access.log)" true
    assert_equal "$(head -n 1 access.log | jq -r .token_id)" "$(printf %s "${TOKEN%%~*}" | sha256sum | cut -c 1-64)"
    refute grep -e secret -e eyJ access.log
    assert_regex "$(stat -c %a access.log)" '^6[04]0$'
}

@test "the access log has the names of options and the ids to be erased, but no other value" {
    esdb-append -q -t A --no-data --event-id e1 s
    esdb-append -q -t A --no-data t
    start_server --access-log access.log
    expect 204 DELETE '/streams/t?hard=false'
    expect 204 DELETE '/streams/t?hard&confirm=t'
    expect 200 GET '/events?stream=s&type=secret&type=secret2'
    expect 400 GET '/events?secret'
    esdb-scavenge -S "$URL" --dry-run
    run -4 esdb-scavenge -S "$URL" --erase e1 --erase 'e"2' --reason secret
    esdb-append -S "$URL" -q -t A --no-data s
    stop_server
    assert_log 'select(.action) | [.action, .options, .event_ids]' \
        '["esdb-stream delete",null,null]' \
        '["esdb-stream delete",["hard","confirm"],null]' \
        '["esdb-read",["type"],null]' \
        '["esdb-read",null,null]' \
        '["esdb-scavenge",["dry-run"],null]' \
        '["esdb-scavenge",["erase","reason"],["e1","e\"2"]]' \
        '["esdb-append",null,null]'
    refute grep secret access.log
}

# bats test_tags=connection
@test "a run is not incomplete because its client leaves as soon as it has the exit status" {
    needs_built esdb-httpd
    events 5 s | esdb-append -q
    mkfifo pipe
    # The server pauses after each send, so that the client is gone before the last chunk.
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -D -qq -o trace -e trace=sendto -e inject=sendto:delay_exit=30000 \
        esdb-httpd --listen 127.0.0.1:0 --access-log access.log >pipe 2>server.err 3>&- &
    SERVER=$!
    read -r -t 60 URL <pipe
    for version in {1..5}; do esdb-stream -S "$URL" truncate s --before "$version"; done
    stop_server
    assert_equal "$(jq -c '[.exit_status, .incomplete]' access.log | uniq -c | xargs)" '5 [0,null]'
}

# bats test_tags=connection
@test "refusals are logged, as valid JSON whatever the client sends" {
    delegate
    start_server --access-log access.log
    expect 403 POST /events -d '{"stream_id":"private","event_type":"A"}'
    expect 403 GET /traces/actor/secret
    expect 403 POST /subscriptions/mailer/take
    expect 404 GET "/nowhere/$TOKEN?token=$TOKEN"
    expect 400 GET '/streams/%ff'
    esdb-token revoke "$SERVICE"
    expect 401 GET /streams/pub-1
    TOKEN=secret expect 401 GET '/streams/a%22%0A%5C'
    TOKEN='' expect 401 DELETE /streams/s -H $'X-Forwarded-For: 192.0.2.1, "\xff'
    TOKEN='' expect 200 GET /events
    expect 431 GET /events -H "X: $(printf '%040000d' 0)"
    stop_server
    assert_log '[.status, .route, .streams // .subscriptions, (.key, .refused_key | .[:5]), .forwarded_for]' \
        '[403,"/events",["private"],"did:k",null,null]' \
        '[403,"/traces/actor/{id}",["*"],"did:k",null,null]' \
        '[403,"/subscriptions/{name}/take",["mailer"],"did:k",null,null]' \
        '[404,null,null,null,null,null]' \
        '[400,null,null,null,null,null]' \
        '[401,"/streams/{stream}",["pub-1"],null,"did:k",null]' \
        '[401,"/streams/{stream}",["a\"\n\\"],null,null,null]' \
        '[401,"/streams/{stream}",["s"],null,null,"192.0.2.1, \"�"]' \
        '[200,"/events",["*"],"local",null,null]' \
        '[431,null,null,null,null,null]'
    assert_equal "$(jq -r .client access.log | uniq)" 127.0.0.1
    refute grep -e secret -e eyJ access.log
}

# bats test_tags=connection
@test "clients that go away are logged, with what was stored for them" {
    start_server --access-log access.log
    follow events /streams/s
    exec {upload}<>"/dev/tcp/127.0.0.1/${URL##*:}"
    printf 'POST /streams/s?batch=1 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n%s\n' "$A" >&"$upload"
    wait_for 60 has_events events 1
    exec {upload}>&-
    kill "${CLIENTS[0]}"
    wait_for 60 has_lines access.log 2
    assert_log '[.method, .status, .positions, .incomplete]' '["GET",200,null,true]' '["POST",null,[[0,0]],true]'
}

# bats test_tags=connection
@test "SIGHUP reopens the access log, or keeps the old one" {
    mkdir logs
    printf '{"torn' >logs/a
    start_server --access-log logs/a --listen "unix:$PWD/socket"
    URL=http://localhost
    expect 200 GET /id --unix-socket socket
    wait_for 60 has_lines logs/a 2
    mv logs rotated
    kill -HUP "$SERVER"
    wait_for 60 grep -q 'logs/a: No such file or directory; the access log continues in the previous file' server.err
    expect 200 GET /health --unix-socket socket
    wait_for 60 has_lines rotated/a 3
    mkdir logs
    kill -HUP "$SERVER"
    wait_for 60 test -e logs/a
    expect 200 GET /events --unix-socket socket
    stop_server
    assert_equal "$(tail -n +2 rotated/a | jq -r .route | xargs)" '/id /health'
    assert_equal "$(jq -r '"\(.route) \(.client)"' logs/a)" "/events unix:uid=$UID"
    run_split esdb-httpd --access-log nowhere/a
    assert_message 1 'esdb-httpd: nowhere/a: cannot open the access log: No such file or directory'
}

# bats test_tags=connection
@test "a full disk is reported, and the lines wait until there is room" {
    ln -s /dev/full access.log
    start_server --access-log access.log
    expect 200 POST /streams/s -d "$A"
    wait_for 60 grep -q 'access.log: cannot write the access log: No space left on device' server.err
    metric http_access_log_failing 1
    rm access.log
    kill -HUP "$SERVER"
    wait_for 60 grep -q 'the access log is being written again' server.err
    assert_log 'select(.positions).streams[]' s
    metric http_access_log_dropped_total 0
}

# bats test_tags=connection
@test "a reader that stalls holds up no request, and each line that is lost is counted" {
    needs_built esdb-httpd
    mkfifo pipe
    esdb-httpd --listen 127.0.0.1:0 --access-log - >pipe 2>server.err 3>&- &
    SERVER=$!
    exec {reader}<pipe
    read -r URL <&"$reader"
    # Lines of 14 KB, for names that need escapes.
    names=$(for i in {10..19}; do printf 'stream=%s&' "$i$(printf '%%01%.0s' {1..230})"; done)
    curl -s "$URL/events?${names}limit=[1-1300]" >/dev/null
    expect 200 GET /metrics
    lost=$(sed -n 's/^esdb_http_access_log_dropped_total //p' body)
    assert [ "$lost" -gt 0 ]
    wait_for 60 grep -q 'standard output: cannot write the access log: its reader does not keep up' server.err
    wc -l <&"$reader" >count 3>&- &
    stop_server
    wait $!
    lost=$(sed -n 's/.*standard output: \([0-9]*\) lines of the access log lost$/\1/p' server.err)
    assert_equal $(($(<count) + lost)) 1301
}

# ---- the stamp ----

@test "--stamp names the sender by every way of appending, and nothing of a client's own stamp is left" {
    delegate
    start_server --stamp
    forged='{"authid":"x","a":{"authid":1},"\u0061uthid":"x", "AuthID":"x","authids":2,"authid":"x"}'
    expect 200 POST /streams/pub-1 -d "{\"event_type\":\"A\",\"metadata\":$forged}"'{"event_type":"A","metadata":null}'
    expect 200 POST /streams/pub-1 -H 'ce-specversion: 1.0' -H 'ce-id: 1' -H 'ce-source: /' -H 'ce-type: A' -H 'ce-authid: x' -d 1
    expect 201 PUT /ds/pub-2 -H 'Content-Type: text/plain' -d text
    ESDB_KEY_FILE=service.key esdb-append -S "$URL" -q -t A -d n=1 -m authid=x pub-3
    TOKEN='' expect 200 POST '/streams/s?batch=1' -d "$A"
    run -0 esdb-read --all --fields metadata
    assert_equal "${lines[0]}" "{\"metadata\":{\"a\":{\"authid\":1},\"authids\":2,\"authid\":\"$SERVICE\"}}"
    assert_equal "$(jq -r .metadata.authid <<<"$output" | uniq -c | xargs)" "5 $SERVICE 1 local"
    refute_output --partial '"x"'
    expect 200 GET /ds/pub-2
    assert_output text
    esdb-verify -q
}

@test "what cannot be stamped is refused, and a repeat by the same key is still one" {
    delegate
    start_server --stamp
    expect 400 POST /streams/pub-1 -d "$A"$'\n''{"event_type":"A","metadata":[]}'
    assert_json .line 2
    ESDB_KEY_FILE=service.key run -8 esdb-append -S "$URL" pub-1 <<<"$A"'{"event_type":"A","metadata":1}'
    assert_output --partial 'pub-1: event 2 of the frame: metadata must be an object, because the server stamps events'
    assert_equal "$(esdb-read --all --count)" 0
    for existed in null true; do
        expect 200 POST /streams/pub-1 -d "$A" -H 'Idempotency-Key: k'
        assert_json .existed $existed
        expect 200 POST '/streams/pub-1?idempotent' -d '{"event_type":"A","event_id":"a"}'
        assert_json .existed $existed
        TOKEN=$(esdb-token issue --key service.key)
    done
    TOKEN='' expect 409 POST '/streams/pub-1?idempotent' -d '{"event_type":"A","event_id":"a"}'
}

# bats test_tags=connection
@test "an event that has no room for the stamp is refused" {
    start_server --stamp
    { printf '{"event_type":"A","event_id":"a","data":"' && head -c $((16 * 1024 * 1024 - 72)) /dev/zero | tr '\0' a && echo '"}'; } >large
    expect 413 POST /streams/s --data-binary @large
    assert_problem 8 "s: event 1 of the frame: it has no room for the server's stamp"
}

# ---- metrics ----

# Prints metrics without the label of the store, and without the values that change by themselves.
steady() {
    sed -E 's/\{(store|cgroup)="[^"]*"\}//; s/\{store="[^"]*",/{/; s/^(esdb_(memory_|subscription_lag_seconds)[^ ]*) .*/\1/' | sort
}

@test "/metrics has all that esdb-stat --prometheus has, and subscriptions only for a token that may see them" {
    delegate
    esdb-sub create mailer 'order-*' --select '.data.n > 1'
    esdb-append -q -t A -d n=2 order-1
    start_server
    TOKEN='' expect 200 GET /metrics
    grep -qx 'esdb_subscription_lag_events{subscription="mailer"} 1' body
    grep -qx 'esdb_subscriptions_measured 1' body
    esdb-stat --prometheus >printed
    esdb-stat --memory --prometheus >>printed
    assert_empty_stdout comm -23 <(steady <printed) <(steady <body)
    assert_equal "$(grep '^# TYPE' body | sort | uniq -d)" ''
    TOKEN=$(esdb-token issue --key admin.key --allow store/read=store --allow subscription/read=other)
    expect 200 GET /metrics
    refute_output --partial mailer
    grep -qx 'esdb_subscriptions_measured 0' body
    grep -qx 'esdb_quarantine_files 0' body
}

# bats test_tags=connection
@test "/metrics is answered even if subscriptions cannot be measured" {
    needs_built esdb-httpd
    esdb-sub create mailer 'order-*'
    mkdir bin
    cp "$(command -v esdb-httpd)" bin
    printf '#!/bin/sh\necho half\nexit 1\n' >bin/esdb-stat
    chmod +x bin/esdb-stat
    PATH=$PWD/bin:$PATH start_server
    expect 200 GET /metrics
    grep -qx 'esdb_subscriptions_measured 0' body
    grep -qx 'esdb_poisoned 0' body
    refute grep half body
}

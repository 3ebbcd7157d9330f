#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# esdb-httpd: who may do what.
load ../lib/load
load ../lib/http

A='{"event_type":"A"}'

trust() {
    esdb-token keygen admin.key | xargs esdb-token trust
}

# grant ACTION=RESOURCE…: sets TOKEN.
grant() {
    TOKEN=$(esdb-token issue --key admin.key "${@/#/--allow=}")
}

certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj "/CN=$1" \
        -addext subjectAltName=IP:127.0.0.1 -keyout "$1.key" -out "$1.pem" 2>/dev/null
}

# bats test_tags=connection
@test "without a token, other users of the host are refused, by TCP and by a Unix socket" {
    needs_root
    start_server --listen 127.0.0.1:0 --listen "unix:$PWD/socket"
    wait_for 60 chmod 777 socket
    open_to_others
    expect 200 GET /events
    expect 200 GET /events --unix-socket socket
    assert_equal "$(as_nobody curl -s "$URL/events" | jq -r .detail)" 'a token is required from other users; see esdb-token(1)'
    assert_equal "$(as_nobody curl -s --unix-socket socket http://x/events | jq .status)" 401
    assert_equal "$(as_nobody curl -s "$URL/health")" '{"status":"ok"}'
}

@test "without a token, foreign origins, foreign host names and proxies are refused" {
    start_server
    expect 403 POST /streams/s -d "$A" -H 'Origin: https://other.example'
    expect 403 POST /streams/s -d "$A" -H 'Origin: null'
    expect 401 GET /events -H 'X-Forwarded-For: 192.0.2.1'
    assert_equal "$(header WWW-Authenticate)" Bearer
    expect 401 GET /events -u me:secret
    if is_proxied; then # nginx replaces the Host
        expect 403 POST /streams/s -d "$A" -H "Origin: $URL"
        assert_output --partial 'see --allow-origin'
        return
    fi
    expect 401 POST /streams/s -d "$A" -H 'Origin: http://other.example' -H 'Host: other.example'
    expect 401 GET /events -H 'Host: 127.0.0.1.other.example'
    expect 200 POST /streams/s -d "$A" -H "Origin: $URL"
    assert_json .first_version 0
}

@test "CORS is for named origins, which need a token" {
    trust
    start_server --allow-origin https://shop.example
    expect 403 OPTIONS /streams/s -H 'Origin: https://shop.example.org'
    assert_equal "$(header Access-Control-Allow-Origin)" ''
    expect 204 OPTIONS /streams/s -H 'Origin: https://shop.example' -H 'Access-Control-Request-Method: POST'
    assert_regex "$(header Access-Control-Allow-Headers)" 'Authorization.*If-Match'
    expect 401 GET /events -H 'Origin: https://shop.example'
    grant 'stream/read=*'
    expect 200 GET /events -H 'Origin: https://shop.example'
    assert_equal "$(header Access-Control-Allow-Origin)" https://shop.example
}

# bats test_tags=quick
@test "every route that is not public needs a grant" {
    trust
    grant 'stream/append=elsewhere'
    start_server
    expect 200 GET /openapi.json
    jq -r '.paths | to_entries[] | .key as $path | .value | to_entries[] | select(.value.security != []) |
        [.value.parameters[] | select(.in == "query" and .required) | "\(.name)=1"] as $query |
        "\(.key | ascii_upcase) \($path | gsub("{[a-z]+}"; "x"))?\($query | join("&"))"' body >routes
    assert [ "$(lines_of routes)" -gt 50 ]
    while read -r method path; do
        [ "$method $path" = 'POST /events?' ] || printf 'next\nrequest=%s\nurl="%s"\noutput=/dev/null\nheader="Authorization: Bearer %s"\nwrite-out="%%{http_code} %s\\n"\n' \
            "$method" "$URL$path" "$TOKEN" "$path"
    done <routes | tail -n +2 | curl -sK - >codes
    assert_equal "$(grep -c '^403' codes)" $(($(lines_of routes) - 1))
    expect 403 POST /events -d '{"stream_id":"elsewhere","event_type":"A"} {"stream_id":"x","event_type":"A"}'
    assert_problem 7 'the token does not allow stream/append on x'
    refute esdb-stream exists elsewhere
}

@test "a grant must cover every stream that a pattern, a fold, a trace or a subscription can match" {
    { events 1 order-1; echo '{"stream_id":"secret","event_type":"A","event_id":"e1"}'; } | esdb-append -q
    esdb-tail --name wide --all --once >/dev/null
    esdb-fold --name total --all >/dev/null
    trust
    grant 'stream/*=order-*' 'subscription/*=*'
    start_server
    for path in /streams/order-1 '/events?stream=order-?' '/streams?stream=order-*' '/state?stream=order-*'; do
        expect 200 GET "$path"
    done
    for path in /streams/secret /events '/events?id=e1' '/events?stream=order*' '/events?stream=order-1&stream=secret' \
        '/events?stream=order-&regex' '/events?stream=order-1&all' '/events?follow' /streams /state /traces/chain/e1 \
        /subscriptions/wide/parked/show /stat; do
        expect 403 GET "$path"
    done
    expect 403 POST '/streams/order-1?expect=secret=0' -d "$A"
    expect 404 POST '/streams/order-1?caused-by=e1' -d "$A"
    expect 403 POST '/state/order-1?save-snapshot=1'
    expect 403 POST /subscriptions/wide/take
    expect 403 POST /projections/total
    expect 403 PUT '/policies/*?max-count=1'
    expect 403 PUT /subscriptions/mine
    expect 201 PUT '/subscriptions/mine?stream=order-*'
    expect 200 POST /subscriptions/mine/take
    expect 200 POST '/projections/own?stream=order-*'
    expect 403 POST '/projections/own?change&id=e1'
}

@test "an invalid token is refused, even from the server's own user, and is not logged" {
    trust
    esdb-token keygen own.key >/dev/null
    start_server -v
    TOKEN=$(esdb-token issue --key own.key --allow '*=*')
    expect 401 GET /events
    assert_equal "$(header WWW-Authenticate)" 'Bearer error="invalid_token"'
    grant '*=*'
    good=$TOKEN TOKEN=''
    expect 400 GET "/events?access_token=$good"
    TOKEN=${good}A
    expect 401 GET /events
    stop_server
    assert_equal "$(grep -c 'GET /events 40' server.err)" 3
    refute grep -F "${good: -20}" server.err
}

@test "a revocation ends a follower and an open connection" {
    trust
    grant 'stream/*=s'
    start_server
    follow events /streams/s
    /usr/bin/python3 - "$URL" "$TOKEN" <<'PYTHON'
import requests, subprocess, sys
url, token = sys.argv[1:]
session = requests.Session()
session.headers["Authorization"] = "Bearer " + token
assert session.post(url + "/streams/s", json={"event_type": "Before"}).status_code == 200
subprocess.run(["esdb-token", "revoke", token], check=True)
assert session.post(url + "/streams/s", json={"event_type": "After"}).status_code == 401
PYTHON
    esdb-append -q -t Local --no-data s
    wait "${CLIENTS[0]}" || true
    assert_equal "$(data_of events | tail -n 1 | jq .status)" 401
    refute grep Local events
    assert_empty_stdout esdb-read s -t After
}

@test "a follower ends when its token expires" {
    trust
    start_server
    TOKEN=$(/usr/bin/python3 "$REPO/tests/http/short_token.py" admin.key 3)
    run curl -sN --max-time 60 -H "Authorization: Bearer $TOKEN" "$URL/events?follow"
    assert_equal "$(jq -c '[.status, (.detail | test("expired"))]' <<<"$output")" '[401,true]'
}

@test "messages name the store's directory only to the server's own user" {
    trust
    start_server -S "$PWD/store"
    expect 400 GET /cluster
    assert_problem 2 "$PWD/store: is not a replicated store"
    grant 'store/read=store'
    expect 400 GET /cluster
    assert_problem 2 'STORE: is not a replicated store'
    mv store gone
    wait_for 60 sh -c "! curl -sf $URL/health"
    TOKEN='' http GET /health
    refute_output --partial "$PWD"
}

@test "options of the tools that name files, commands or system streams are not parameters" {
    start_server
    for parameter in store=x archive=x select-file=x jq-file=x check-with=x system exec=x; do
        for route in 'GET /events' 'GET /state' 'GET /streams' 'POST /events' 'PUT /subscriptions/x' 'POST /projections/x'; do
            printf 'next\nrequest=%s\nurl="%s"\n' "${route% *}" "$URL${route#* }?$parameter"
        done
    done | sed 1d | curl -s -K - >body
    assert_equal "$(jq -r .detail body | grep -c '^unknown parameter')" 42
}

@test "Idempotency-Key belongs to a client" {
    trust
    start_server
    expect 200 POST /streams/s -d "$A" -H 'Idempotency-Key: k'
    grant 'stream/append=s'
    expect 200 POST /streams/s -d "$A" -H 'Idempotency-Key: k'
    grant 'stream/append=*'
    expect 200 POST /streams/s -d "$A" -H 'Idempotency-Key: k'
    assert_json '[.last_version, .existed]' '[1,true]'
}

@test "other addresses than loopback need TLS" {
    needs_built esdb-httpd
    run_split esdb-httpd --listen 192.0.2.1:0
    assert_equal "$status" 2
    assert_regex "$stderr" 'only served with --tls-cert'
}

@test "--read-only and --insecure-no-token do what they say" {
    start_server --read-only --insecure-no-token
    expect 200 GET /events -H 'X-Forwarded-For: 192.0.2.1'
    expect 403 POST /streams/s -d "$A"
    assert_problem 7 'this server is read-only'
}

# bats test_tags=connection
@test "TLS: SIGHUP replaces the certificate without ending connections, and keeps it if the new one is wrong" {
    certificate old
    certificate new
    cp old.pem cert && cp old.key key
    events 20000 big >input
    start_server --tls-cert cert --tls-key key
    expect 200 POST '/events?batch=1000' --data-binary @input --cacert old.pem
    follow events /streams/s --cacert old.pem
    cp new.pem cert
    kill -HUP "$SERVER"
    wait_for 60 grep -q 'reloaded with errors' server.err
    expect 200 GET /health --cacert old.pem
    cp new.key key
    kill -HUP "$SERVER"
    wait_for 60 grep -qx 'esdb-httpd: reloaded' server.err
    expect 200 POST /streams/s -d "$A" --cacert new.pem
    wait_for 60 has_events events 1
    expect 200 GET /streams/big --cacert new.pem
    esdb-read big | cmp - body
    run esdb-httpd --listen 127.0.0.1:0 --tls-cert old.pem --tls-key new.key
    assert_failure 2
}

@test "the reason why an event keeps failing is shown only to a token that may read the streams" {
    events 1 s | esdb-append -q
    run -123 esdb-tail --name n s --once --backoff 1ms --exec -- false
    trust
    start_server
    grant subscription/read=n
    expect 200 GET /subscriptions/n
    assert_json '.failing | keys' '["attempts","park_command","position"]'
    grant subscription/read=n 'stream/read=*'
    expect 200 GET /subscriptions/n
    assert_json .failing.reason 'exit status 1'
}

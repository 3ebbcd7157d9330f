#!/usr/bin/env bats
# shellcheck disable=SC2034 # THROUGH and TOKEN are for lib/http
# The configurations for nginx and HAProxy in esdb-httpd(8), each in front of two servers.
THROUGH=nginx
load ../../lib/load
load ../../lib/http

A='{"event_type":"A"}'
PROXIES='nginx haproxy'

setup_file() {
    export CURL_CA_BUNDLE=$BATS_FILE_TMPDIR/tls.pem ESDB_CA_FILE=$BATS_FILE_TMPDIR/tls.pem
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test \
        -addext subjectAltName=IP:127.0.0.1 -keyout - -out - 2>/dev/null >"$ESDB_CA_FILE"
}

setup() {
    esdb_setup
    new_store
    esdb-token keygen admin.key | xargs esdb-token trust
    TOKEN=$(esdb-token issue --key admin.key --allow '*=*' | tee token)
    export ESDB_TOKEN_FILE=$PWD/token
}

# serve_behind nginx|haproxy: starts two servers, and the proxy as the page has it, but for addresses and the certificate.
serve_behind() {
    local text
    text=$(sed -n "/^\.Ss $1\$/I,/^\.Ed/p" "$REPO/man/esdb-httpd.8" | sed '1,/^\.Bd/d; $d' |
        sed -E "s/(listen|bind) :?443/\1 127.0.0.1:7400/; s/:7480/:7401/; s/:7481/:7402/; s|/etc/esdb/tls.pem|$ESDB_CA_FILE|")
    assert_equal "$(grep -o '127.0.0.1:[0-9]*' <<<"$text" | sort | xargs)" '127.0.0.1:7400 127.0.0.1:7401 127.0.0.1:7402'
    echo "behind $1:"
    stop_server
    start_one_server --listen 127.0.0.1:0
    start_twin
    start_proxy "$1" "$text"
    URL=https:${URL#http:}
}

# post PATH [CURL-OPTION…]: must succeed at the first attempt.
post() {
    curl -sS --fail-with-body --max-time 60 -X POST -H "Authorization: Bearer $TOKEN" "${@:2}" "$URL$1"
}

# in_background FILE COMMAND…
in_background() {
    "${@:2}" >"$1" 2>"$1.err" 3>&- &
    CLIENTS+=($!)
}

@test "a client needs a token, appends, and is told of a conflict" {
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        TOKEN='' expect 401 GET /events
        assert_problem 7 'a token is required through a proxy; see esdb-token(1)'
        path=/streams/$proxy%2F..%2F1
        expect 200 POST "$path" -d "$A" -H 'If-None-Match: *' -H "Origin: $URL"
        expect 200 GET "$path" --compressed
        assert_json .stream_id "$proxy/../1"
        tag=$(header ETag)
        expect 304 GET "$path" -H "If-None-Match: $tag"
        expect 200 POST "$path" -d "$A" -H "If-Match: $tag"
        expect 412 POST "$path" -d "$A" -H "If-Match: $tag"
        expect 201 PUT "/ds/$proxy"
        assert_equal "$(header Location)" "$URL/ds/$proxy"
    done
}

@test "a long token arrives, and so does a long condition in both directions" {
    TOKEN=$(printf -- '--allow=stream/read=%0100d\n' $(seq 30) | xargs esdb-token issue --key admin.key --allow 'stream/*=*')
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        expect 200 GET "/events?seen$(printf '&stream=%0100d*' $(seq 40))"
        expect 200 POST /streams/s -d "$A" -H "Esdb-Seen: $(header Esdb-Seen)"
    done
}

@test "large bodies are appended whole, and a streamed one while it arrives" {
    seq -f '%01000g' 3000 >input
    mkfifo pipe
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        post "/streams/$proxy?lines&type=A" --data-binary @input
        esdb-append -q -S "$URL" --atomic --lines -t A "$proxy" <input
        esdb-read -S "$URL" "$proxy" -R --jq .data | cmp - <(cat input input)
        post "/streams/$proxy-open?batch=100" -T - <pipe >receipts 3>&- &
        CLIENTS+=($!)
        exec 5>pipe
        echo "$A" >&5
        wait_for 60 esdb-stream exists "$proxy-open"
        exec 5>&-
        wait $!
    done
}

@test "followers get each event as it comes, and the server learns when they leave" {
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        expect 201 PUT "/subscriptions/$proxy?stream=none"
        follow "$proxy.events" "/streams/$proxy"
        in_background "$proxy.lines" curl -sN -H "Authorization: Bearer $TOKEN" "$URL/streams/$proxy?follow"
        in_background "$proxy.taken" curl -s -X POST -H "Authorization: Bearer $TOKEN" "$URL/subscriptions/$proxy/take?wait=60s"
        for type in First Second; do
            esdb-append -q -t $type --no-data "$proxy"
            for file in events lines; do wait_for 60 grep -q $type "$proxy.$file"; done
        done
        wait_for 60 metric http_requests_waiting 3
        kill "${CLIENTS[@]}"
        CLIENTS=()
        wait_for 30 metric http_requests_waiting 0 # before the wait of take is over
    done
}

@test "a read that breaks off is an error for the client" {
    events 5000 s | esdb-append -q
    esdb-append -q -t Marked -d x=needle s
    events 1 s | esdb-append -q
    segment=$(echo store/log/*.log)
    flip "$segment" "$(grep -abo needle "$segment" | cut -d: -f1)"
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        run curl -sS -H "Authorization: Bearer $TOKEN" -o body "$URL/streams/s"
        assert_regex "$status" '^(18|56)$' # the latter if TLS is cut off, too
        assert_equal "$(head -n 1 body | jq .version)" 0
        run -5 esdb-read -S "$URL" s
    done
}

@test "clients at different addresses share a subscription" {
    local host position
    for host in 1 2 3 4 5 6; do events 1 "s$host"; done | esdb-append -q
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        expect 201 PUT "/subscriptions/$proxy"
        for host in 1 2 3 4 5 6; do
            position=$(post "/subscriptions/$proxy/take?client=$host&limit=1" --interface "127.0.0.$host" | jq_true .position)
            post "/subscriptions/$proxy/ack?client=$host&position=$position" --interface "127.0.0.$host"
        done
        assert_equal "$(esdb-sub lag "$proxy" | jq .lag)" 0
    done
}

@test "esdb-tail runs commands, and goes on when its server is killed" {
    local first dead alive
    for proxy in $PROXIES; do
        serve_behind "$proxy"
        events 3 "$proxy" | esdb-append -q -S "$URL"
        in_background "$proxy.out" esdb-tail -S "$URL" "$proxy" --name "$proxy" --exec -- echo '{version}'
        wait_for 60 grep -qx 2 "$proxy.out"
        read -r first _ <<<"${SERVER_URLS[SERVER]}"
        dead=${TWINS[SERVER]} alive=$SERVER
        if curl -s "$first/metrics" | grep -x 'esdb_http_tools_running 1'; then dead=$SERVER alive=${TWINS[SERVER]}; fi
        TWINS=() SERVER=$dead
        kill_server
        SERVER=$alive
        esdb-append -q -S "$URL" --timeout 60s -t A --no-data "$proxy"
        post "/streams/$proxy" -d "$A"
        wait_for 60 grep -qx 4 "$proxy.out"
        assert_equal "$(sort -u "$proxy.out" | xargs)" '0 1 2 3 4'
        kill $!
        wait $!
    done
}

@test "nginx finds a server while one after the other is restarted" {
    local pids urls front turn name
    serve_behind nginx
    pids=("$SERVER" "${TWINS[SERVER]}") front=$URL
    read -r -a urls <<<"${SERVER_URLS[SERVER]}"
    TWINS=()
    for turn in 0 1; do
        SERVER=${pids[turn]}
        stop_server
        for name in {a..p}; do # these are spread over both
            assert_equal "$(curl -s -o body -w '%{http_code}' "$front/subscriptions/$name")" 401
        done
        start_one_server --listen "${urls[turn]#http://}"
        CLIENTS+=("$SERVER")
    done
}

@test "with the default settings of nginx, the server that does not hold a subscription says so, and nothing is lost" {
    events 1 s | esdb-append -q
    start_server
    expect 201 PUT /subscriptions/m
    position=$(post '/subscriptions/m/take?client=c' | jq_true .position)
    http_once POST "/subscriptions/m/ack?client=c&position=$position"
    assert_equal "$CODE $(header Retry-After)" '503 1'
    assert_output --partial 'all requests for a subscription must reach one server'
    post "/subscriptions/m/ack?client=c&position=$position"
    assert_equal "$(esdb-sub lag m | jq .lag)" 0
}

#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Stores by address: behind a load balancer, with the wrong scheme, and in random order.
load ../lib/load
load ../lib/http

# listen VARIABLE COMMAND…: starts a server, and sets the variable to the address that it prints. Messages go to VARIABLE.err.
listen() {
    rm -f address
    mkfifo address
    "${@:2}" >address 2>"$1.err" 3>&- &
    CLIENTS+=($!)
    read -r -t 60 "${1?}" <address
}

two_servers() {
    listen FIRST esdb-httpd -v --listen 127.0.0.1:0
    listen SECOND esdb-httpd -v --listen 127.0.0.1:0
}

# balance RULE URL…: sets FRONT; see balancer.py.
balance() {
    listen FRONT python3 "$BATS_TEST_DIRNAME/balancer.py" "$@"
}

# bats test_tags=connection
@test "subscriptions work when requests go to the servers in turn" {
    needs_built esdb-httpd
    events 3 s | esdb-append -q
    two_servers
    balance turns "$FIRST" "$SECOND"
    run_split unless_it_hangs esdb-tail -S "$FRONT" --name running s --once --exec -- echo '{version}'
    assert_equal "$status $(xargs <<<"$output")$stderr" '0 0 1 2'
    unless_it_hangs esdb-tail -S "$FRONT" --name printing s --once | cmp - <(esdb-read s)
    printf 'ack %d\n' 0 1 2 | unless_it_hangs esdb-tail -S "$FRONT" --name acking s --ack stdin | cmp - <(esdb-read s)
    assert_equal "$(for name in running printing acking; do esdb-sub lag $name; done | jq .lag | xargs)" '0 0 0'
}

# bats test_tags=connection
@test "a tool whose requests never reach its run says so" {
    needs_built esdb-httpd
    events 3 s | esdb-append -q
    two_servers
    balance apart "$FIRST" "$SECOND"
    run_split unless_it_hangs esdb-tail -S "$FRONT" --name n s --exec -- echo '{version}'
    assert_equal "$status $output" '6 '
    [[ ${stderr##*$'\n'} == "esdb-tail: $FRONT: requests do not reach the server that runs this tool; a load balancer must"* ]]
    noise 1010000 >state
    esdb-snapshot -S "$FRONT" save s --raw --version 2 <state
    esdb-snapshot load s | cmp - state
}

# bats test_tags=connection
@test "a server tells a run that has ended from one of another server" {
    needs_built esdb-httpd
    local id
    two_servers
    URL=$FIRST expect 200 POST /tools/esdb-stat -d ''
    id=$(head -c 37 body | tail -c 32)
    URL=$FIRST expect 410 POST "/tools/input?run=$id&to=stop" -d ''
    URL=$SECOND expect 421 POST "/tools/input?run=$id&to=stop" -d ''
}

# bats test_tags=connection
@test "imports and states of any size pass a limit of 1 MiB" {
    needs_built esdb-httpd
    two_servers
    balance turns "$FIRST" "$SECOND"
    { seq -f '%02000g' 700; seq -f '%0900000g' 2; seq 3; } >input
    esdb-append -S "$FRONT" --linger 1h --lines -t A -e no-stream s <input >receipts
    esdb-read s -R --jq .data | cmp - input
    assert_equal "$(jq -sc '[length, all(.lines == .last_version + 1)]' receipts)" '[4,true]'
    esdb-snapshot -S "$FRONT" save s --raw --version 2 <input
    esdb-snapshot load s | cmp - input
}

# bats test_tags=connection
@test "what cannot be sent in parts is refused with the cause, and with what was written" {
    needs_built esdb-httpd
    two_servers
    balance turns "$FIRST"
    { seq 2; seq -f '%01100000g' 1; seq 2; } >input
    run_split esdb-append -S "$FRONT" -q --atomic --lines -t A s <input
    assert_equal "$status $(esdb-read --all --count)" '8 0'
    [[ $stderr == *'(HTTP status 413); raise its limit (client_max_body_size in nginx), or append fewer than these 5 events atomically'* ]]
    run_split esdb-append -S "$FRONT" -q --lines -t A s <input
    assert_equal "$status $(esdb-read --all --count)" '8 2'
    [[ $stderr == *'an event cannot be sent in parts'*'2 events'* ]]
}

# bats test_tags=connection
@test "a state is not saved if the server dies before all of it has come" {
    events 3 s | esdb-append -q
    ESDB_CLIENT_INPUT_SIZE=9 run_split esdb-snapshot save s --raw --version 2 <<<half
    assert_message 6 'esdb-snapshot: standard input ended after 5 of 9 bytes; nothing was saved'
}

# bats test_tags=connection
@test "the pages of a proxy are explained, and never taken for an answer" {
    balance 504
    run_split esdb-stream -S "$FRONT" delete s
    assert_message 10 "esdb-stream: $FRONT: HTTP status 504, from a proxy or another server than esdb-httpd: esdb-httpd has not answered within its time-out; whether the store was changed is unknown"
    balance 301
    run -2 esdb-read -S "$FRONT" s
    assert_output --partial 'redirections are not followed'
    balance 200
    run_split esdb-append -S "$FRONT" --timeout 0 -t A --no-data --caused-by e s
    assert_message 6 "esdb-append: $FRONT: the answer is incomplete, or not that of esdb-httpd"
}

# bats test_tags=connection
@test "http:// for a server that speaks TLS says so, and the reverse" {
    needs_built esdb-httpd
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=test -keyout tls.key \
        -out tls.pem 2>/dev/null
    listen SECURE esdb-httpd --listen 127.0.0.1:0 --tls-cert tls.pem --tls-key tls.key
    listen PLAIN esdb-httpd --listen 127.0.0.1:0
    run_split esdb-append -S "${SECURE/https/http}" -t A --no-data s
    assert_equal "$status ${stderr%%$'\n'*}" "2 esdb-append: ${SECURE/https/http}: the server speaks TLS; its address begins with https://"
    run_split esdb-read -S "${PLAIN/http/https}" s
    assert_message 2 "esdb-read: ${PLAIN/http/https}: the server does not speak TLS; its address begins with http://"
    esdb-append -S "${SECURE/https/http},$PLAIN" -q -t A --no-data s
}

# bats test_tags=connection
@test "random: spreads clients over a list, whose order otherwise holds" {
    needs_built esdb-httpd
    two_servers
    for _ in 1 2 3 4; do esdb-append -S "$FIRST,$SECOND" -q -t A --no-data s; done
    [ ! -s SECOND.err ]
    printf 'stores:\n  shop:\n    addresses: ["random:%s", unix:absent, "%s"]\n' "$FIRST" "$SECOND" >config.yaml
    both_have_read() {
        ESDB_CONFIG=config.yaml esdb-read -S shop s --count >>counts 2>&1
        grep -q esdb-read FIRST.err && grep -q esdb-read SECOND.err
    }
    wait_for 60 both_have_read
    assert_equal "$(sort -u counts)" 4
    run -2 esdb-read -S "$FIRST,random:$SECOND" s
    assert_output --partial 'random: belongs before the first address only'
}

# bats test_tags=connection
@test "a prefix of one part is taken for a store's name, and the advice for that works" {
    needs_built esdb-httpd
    listen FIRST esdb-httpd --listen 127.0.0.1:0
    balance /esdb "$FIRST"
    run ! esdb-read -S "$FRONT/esdb/" s --count
    assert_output --partial "if the path is a proxy's prefix, end it with '/.'"
    events 3 s | esdb-append -q -S "$FRONT/esdb/."
    run -0 esdb-read -S "$FRONT/esdb/." s --count
    assert_output 3
}

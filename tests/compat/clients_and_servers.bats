#!/usr/bin/env bats
# shellcheck disable=SC2154 # stderr is set by run
# Clients of 2.0.0 work with today's server, and today's clients with a server of 2.0.0.
load ../lib/load
load ../lib/http

# with_client PATH: from now on, the test uses the tools of that search path, by the address of the server.
with_client() {
    export PATH=$1 ESDB_STORE=$URL
}

append_and_read() {
    seq 5 | esdb-append -q --lines -t Line --batch 2 s
    echo 6 | esdb-append -q -S "$URL,$URL/" --lines -t Line s # with several addresses, a batch has more parameters
    run -3 esdb-append -q --expect 0 -t Line --no-data s
    assert_equal "$(esdb-read s --jq .version | xargs)" '0 1 2 3 4 5'
}

follow() {
    esdb-tail s --name handled --from start --limit 7 --exec -- echo '{version}' >followed 3>&- &
    CLIENTS+=($!)
    wait_for 60 grep -qx 5 followed
    esdb-append -q -t Line --no-data s
    wait "${CLIENTS[-1]}"
    assert_equal "$(xargs <followed)" '0 1 2 3 4 5 6'
    assert_silent esdb-tail --name handled --once
}

# Such a state is sent in pieces.
save_large_state() {
    seq 400000 | jq -cs . >state
    esdb-snapshot save -q s --version 6 <state
    esdb-snapshot load s | cmp - state
}

# lose_a_batch SERVER-PATH: the server comes back with a copy that lacks the first batch of a running import.
lose_a_batch() {
    local status=0
    ESDB_STORE=store esdb-backup -q backup
    esdb-backup -q restore backup restored
    mkfifo input
    esdb-append --timeout 60s --lines -t Line s <input >receipts 2>messages 3>&- &
    CLIENTS+=($!)
    exec 4>input
    echo lost >&4
    wait_for 60 test -s receipts
    stop_server
    PATH=$1 start_server -S restored --listen "${URL#http://}" 4>&-
    echo refused >&4
    exec 4>&-
    wait "${CLIENTS[-1]}" || status=$?
    assert_equal "$status $(esdb-read s --count)" '9 7'
}

# work_together SERVER-PATH CLIENT-PATH
work_together() {
    PATH=$1 start_server
    with_client "$2"
    append_and_read
    follow
    save_large_state
    lose_a_batch "$1"
}

@test "clients of 2.0.0 work with today's server" {
    needs_release 2.0.0 esdb-append esdb-read esdb-tail esdb-snapshot esdb-http
    work_together "$PATH" "$OLD:$PATH"
}

@test "today's clients work with a server of 2.0.0" {
    needs_release 2.0.0 esdb-httpd esdb-read esdb-tail esdb-snapshot
    work_together "$OLD:$PATH" "$PATH"
}

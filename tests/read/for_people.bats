#!/usr/bin/env bats
# shellcheck disable=SC2154 # $URL is of start_server
# What a terminal shows of events, receipts and subscriptions, for a directory and for an address.
load ../lib/load
load ../lib/http

setup() {
    esdb_setup
    new_store
    start_server
}

at_terminal() {
    NO_COLOR=1 PAGER=cat script -qec "stty cols 80; $1" /dev/null </dev/null | tr -d '\r'
}

@test "events have one header, and the version that --expect needs" {
    events 3 a | esdb-append -q
    events 150 b | esdb-append -q
    for command in esdb-read "esdb-read -S $URL" 'esdb-tail --from start --until-end' "esdb-tail --from start --until-end -S $URL"; do
        run at_terminal "$command b"
        assert_equal "${#lines[@]}" 151
        assert_line --index 0 --regexp '^pos +time +stream +version +type +data$'
        assert_line --index 150 --regexp '^152  [-0-9]+ [:0-9]+  b +149  '
    done
    esdb-append -q --expect 149 -t Next --no-data b
}

@test "a receipt is a sentence at a terminal, and JSON in a pipe" {
    cat >commands <<'END'
esdb-append -t A --no-data order-1
printf '{"event_type":"A"}\n{"event_type":"B"}\n' | esdb-append order-1
printf '{"event_type":"A","stream_id":"%s"}\n' a b | esdb-append --atomic
esdb-append --source job:1 -t A --no-data once
esdb-append --source job:1 -t A --no-data once
esdb-append -t A --no-data "$(printf 'x\342\200\256"y')"
echo '{}' | esdb-snapshot save --version 2 order-1
esdb-append -q -t A --no-data order-1
esdb-append -t A --no-data order-1 | jq -M .last_version
END
    esdb-init other
    for store in ./other "$URL"; do
        run at_terminal "ESDB_STORE=$store sh commands"
        assert_output 'Appended 1 event to order-1 at version 0 (position 0).
Appended 2 events to order-1, up to version 2 (position 2).
Appended 2 events to 2 streams, up to position 4.
Appended 1 event to once at version 0 (position 5).
1 event was already in once at version 0 (position 5).
Appended 1 event to x\xe2\x80\xae"y at version 0 (position 6).
Saved a snapshot of order-1 at version 2.
4'
    done
}

@test "an import of files has sentences, too" {
    printf 'a\nb\n' >app.log
    run at_terminal 'esdb-append --lines -t Line --resume app --files app.log app'
    assert_line --regexp '^Appended .* up to .*\.$'
    refute_output --partial '{'
}

@test "esdb-sub list shows lag and parked events, and only a holder that is alive" {
    events 1 s | esdb-append -q
    run -123 esdb-tail --name mailer s --once --retries 0 --exec -- false
    events 3 s | esdb-append -q
    for store in "$ESDB_STORE" "$URL"; do
        run at_terminal "esdb-sub list -S $store"
        assert_line --index 0 'checkpoint  lag  parked  name    holder'
        assert_line --index 1 --regexp '^ +[0-9]+    3       1  mailer  -$'
    done
    assert_equal "$(esdb-sub list | jq -c '[.held, .holder.pid > 0, has("lag")]')" '[false,true,false]'
    run at_terminal "esdb-tail --name live s --once --exec -- script -qec 'esdb-sub list' /dev/null"
    assert_line --regexp ' live +[0-9]+@'
}

@test "the summary of a repeated import does not claim to have appended" {
    seq 30 | sed 's/.*/{"event_type":"T","event_id":"e&"}/' >input
    head -n 20 input | esdb-append -q --batch 10 s
    run at_terminal 'esdb-append --idempotent --batch 10 s <input'
    assert_output 'esdb-append: 10 events appended; 20 were already in the store'
}

@test "names of 20 characters are told apart, and a long name does not hide the last column" {
    events 1 customer-orders-1001 | esdb-append -q
    run at_terminal 'esdb-read --all'
    assert_output --partial ' customer-orders-1001 '
    esdb-sub create "$(printf 'n%.0s' {1..60})" customer-orders-1001
    run at_terminal 'esdb-sub list'
    assert_line --index 0 --regexp ' holder$'
    assert_line --index 1 --regexp 'n  -$'
}
